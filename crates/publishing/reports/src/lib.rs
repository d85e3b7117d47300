//! Reports on a month, a quarter or a year: what projects served, used and cost. The caller checks the rights for their tenants.
//!
//! A `definition` names a `period` and its projects. `collect` reads their `totals` into the report's `content`, which
//! `page` and `csv` render. `closing` makes a report of these two files, and the `archive` keeps it, so a later release
//! serves the same bytes. `sharing` shows them to whoever has the link. `hosting` gives the totals their market value.
//! `counting_once` keeps requests that were recorded twice out of the totals. `included` adds the projects of other
//! installations.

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
