//! Reads the row groups of several parts.
//!
//! - [`whole_traces`] passes each trace of a range once, with all its spans.
//! - [`join_plan`] divides such traces into batches of bounded memory, and [`joined_fragments`] makes a table of a batch.
//! - [`part_set`] opens row groups and divides work among threads.

pub(crate) mod join_plan;
pub(crate) mod joined_fragments;
pub(crate) mod part_set;
pub(crate) mod whole_traces;
