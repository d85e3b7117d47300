//! The rows of a tenant from heads, segments and blocks, each exactly once.

pub mod federation;
pub mod head_series;
pub mod hidden_rows;
pub mod identity_index;
pub mod merged_series;
pub mod series_partitions;
pub mod shard_heads;
pub mod tenant_rows;
