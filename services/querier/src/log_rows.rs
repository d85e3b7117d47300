//! Access to the log lines of heads and objects. `log_plan` decides which of them a query reads.

pub mod detected_levels;
pub mod duplicate_rows;
pub mod group_share;
pub mod head_pages;
pub mod line_counts;
pub mod pending_object;
mod repeated_runs;
pub mod rollups;
pub mod row_group_ranges;
pub mod row_mask;
mod shared_times;
pub mod stored_runs;
pub mod stream_index;
pub mod summaries;
mod summary_history;
pub mod summary_request;
