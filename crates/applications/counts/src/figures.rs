//! The counts that every application has.
//!
//! - `definitions` has the two built-in counts: one of lines, and one of everything else.
//! - `hours` has their samples. Those of release 0.3.0 are read by the `former_method`.
//! - `pending` finds the hours that have new rows, and `step` measures them, which gives `changes`. `losses` handles rows
//!   that are gone.
//! - `open_hours` measures what is not stored yet, when it is read.
//! - `accounts` chooses among several accounts of the same requests.
//! - `reader` finds the hours of a read, and `sums` adds them up on a `grid` to an `answer`, with their `availability`.
//!   `sites` regroups them for a whole tenant.
//! - `resources` has the hours of namespaces and hosts.
//! - `listing` has the answers of several tenants, as clients get them.

mod accounts;
mod answer;
mod availability;
mod changes;
mod definitions;
mod former_method;
mod grid;
mod hours;
mod listing;
mod losses;
mod open_hours;
pub(crate) mod pending;
mod reader;
mod resources;
mod sites;
mod step;
mod sums;

pub use accounts::ServedHour;
pub use answer::{ApplicationFigures, DAY_MS, FigureQuery, FigureStep, HOUR_MS, PeriodFigures, TenantFigures};
pub use availability::{AVAILABILITY_EXPLANATION, AvailabilityParts};
pub(crate) use definitions::built_in_counts;
pub use former_method::FORMER_METHOD_EXPLANATION;
pub(crate) use former_method::{is_of_former_method, leave_former_method, list_outputs};
pub use grid::FigureGrid;
pub use listing::{FigureListing, parse_days};
pub use reader::is_recorded_by_rule;
pub use requests::{RequestSource, ResourceKind};
pub use resources::{ResourceSteps, TenantResources};
pub use sums::{SelectedHours, SourceTotal};
