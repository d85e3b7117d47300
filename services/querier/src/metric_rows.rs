//! Series of heads and objects, merged and divided into partitions.

pub mod closed_range;
pub mod head_series;
pub mod identity_index;
pub mod merged_series;
pub mod series_partitions;
pub mod series_pushdown;
