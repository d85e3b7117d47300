//! Parts of queries that run on the members that have the rows.

pub mod head_pushdown;
pub mod peer_tasks;
