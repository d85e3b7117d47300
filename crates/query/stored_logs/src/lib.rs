//! Connects the stored parts of the crate `logs` with the query crates, which know no storage format.
//!
//! - [`templated_rows`] passes the rows of a part to an engine as templates and columns.
//! - [`summaries`] stores the summaries of the crate `insights` in a part, and reads them back.

pub mod summaries;
pub mod templated_rows;
