//! Judges applications, and keeps what tenants say about their errors and tiles. The crate `insights` has the rules;
//! this one reads what they need. All calls are methods of [`ApplicationJudge`].
//!
//! A module uses only those listed below it.
//!
//! - `listing` lists the applications of many tenants.
//! - `verdicts` judges one tenant for a round, with its objectives.
//! - `statuses` shortens the verdicts for these two, or reads those that a ruler has stored.
//! - `reports` answers Home and "What changed?", with `field_samples` and `trace_operations`.
//! - `public_states` says what a status page may show.
//! - `service_verdicts` adds declared services, and the trouble of visitors and probes.
//! - `outages` stores what rulers have found.
//! - `judgment` adds the new rows to the records of a tenant, and gives the verdicts that all others show.
//! - `selected_applications` narrows it to a selector, and `record_storage` loads and saves its records.
//! - `deleted_lines` finds the marks that a delete request removes. `marks` and `dismissals` are documents.
//! - `error_history` reads the earlier errors, and `check_ins` the runs of scheduled jobs.
//! - `reader` reads summaries, metrics and events within one query.
//! - `application_judge`, `records` and `error` have the shared types.

mod application_judge;
mod check_ins;
mod deleted_lines;
mod dismissals;
mod error;
mod error_history;
mod field_samples;
mod judgment;
mod listing;
mod marks;
mod outages;
mod public_states;
mod reader;
mod record_storage;
mod records;
mod reports;
mod selected_applications;
mod service_verdicts;
mod statuses;
mod trace_operations;
mod verdicts;

pub use application_judge::ApplicationJudge;
pub use dismissals::{DismissalChange, DismissalTimes};
pub use error::JudgeError;
pub use field_samples::SampledFieldReport;
pub use listing::HealthListing;
pub use marks::{ErrorStatus, MarkChange};
pub use public_states::PublicStates;
pub use reports::{ChangeOptions, ReportSelection};
pub use trace_operations::{OperationSelection, TraceOperationListing};
