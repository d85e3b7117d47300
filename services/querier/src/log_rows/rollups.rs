//! Answers from a tenant's rollups (`stored_logs::rollup`), so that their sources are not opened.
//!
//! Each use removes from a query's objects those for which a rollup has the exact answer. The rest is read as usual,
//! and so are the sources of whatever cannot be read.

pub mod source_runs;
mod streams;
mod summaries;

pub use streams::visit_streams;
pub use summaries::{FoldedSummary, take_summaries};
