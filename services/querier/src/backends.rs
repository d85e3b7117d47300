//! The components from which all queries of a querier read.

pub mod shard_heads;
pub mod split_thresholds;
pub mod summary_cache;
