//! Series of heads and objects, merged and divided into partitions.

pub mod closed_range;
pub mod count_history;
mod count_partitions;
mod count_subtotals;
mod greater_imports;
pub mod head_series;
mod identity_index;
mod label_bounds;
pub mod label_partitions;
pub mod label_task;
mod lacking_sums;
mod merged_series;
mod object_series;
pub mod open_series;
pub mod series_partitions;
pub mod series_pushdown;
pub mod series_reader;
pub mod series_task;
pub mod time_slices;
