//! Connects the stored parts of the crate `logs` with the query crates, which know no storage format.
//!
//! - [`new_annotator`] derives the classes of rows and the summaries of row groups while they are encoded.
//! - [`row_batches`] passes the rows of a part to an engine as templates and columns.
//! - [`added_labels`] gives rows their tenant and their level. A [`task_envelope`] asks another member to do that.
//! - [`summaries`] reads the stored summaries for the crate `insights`.
//! - [`rollup`] keeps the streams, counts and summaries of many parts in one object.

pub mod added_labels;
mod annotator;
pub mod rollup;
pub mod row_batches;
pub mod summaries;
pub mod task_envelope;
#[cfg(test)]
mod test_parts;

pub use annotator::new_annotator;
