//! Bounds, counts and parallelizes the reads of one query.

pub mod parallel_reads;
pub mod partial_response;
pub mod read_budget;
pub mod read_counters;
