//! Reports on a month, a quarter or a year: what projects served, used and cost. The caller checks the rights for their tenants.
//!
//! A module uses only those listed below it.
//!
//! - `closing` makes a draft or a closed report. `sharing` shows the latter to whoever has the link.
//! - `collect` reads the figures of its projects. `counting_once` leaves out the requests that were recorded twice, and
//!   `included` adds the projects of other installations.
//! - `archive` keeps the finished files, so a later release serves the same bytes.
//! - `page` and `csv` render the report's `content`.
//! - `hosting` gives the `totals` of a project their market value.
//! - A `definition` names a `period` and its projects.
//! - `error` says why a report cannot be made or read.

mod archive;
mod closing;
mod collect;
mod content;
mod counting_once;
mod csv;
mod definition;
mod error;
mod hosting;
mod included;
mod page;
mod period;
mod sharing;
#[cfg(test)]
mod tests;
mod totals;

pub use archive::{ClosedReport, ReportArchive, ReportFiles, ReportId, StoredReport, add_report, delete_report};
pub use closing::{ReportDraft, close_report, draft_report, render_empty_report};
pub use collect::ReportBackends;
pub use definition::ReportDefinition;
pub use error::ReportError;
pub use included::PublishedTotals;
pub use sharing::{SharedReports, share_report, withdraw_link};
