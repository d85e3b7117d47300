//! The counts that every application has.
//!
//! - `definitions` has the two built-in counts: one of lines, and one of everything else.
//! - `hours` has their samples, and chooses the source of an hour's requests.
//! - `pending` finds the hours that have new rows, and `step` measures them. `losses` handles rows that are gone.
//! - `reader` adds the hours up to an `answer`, with their `availability`.
//! - `listing` has the answers of several tenants, as clients get them.

mod answer;
mod availability;
mod definitions;
mod hours;
mod listing;
mod losses;
pub(crate) mod pending;
mod reader;
mod step;

pub use answer::{
    ApplicationFigures, DAY_MS, FigureQuery, FigureStep, HOUR_MS, PeriodFigures, RequestSource, TenantFigures,
};
pub use availability::{AVAILABILITY_EXPLANATION, AvailabilityEvidence, AvailabilityParts};
pub(crate) use definitions::built_in_counts;
pub use listing::{FigureListing, parse_days};
