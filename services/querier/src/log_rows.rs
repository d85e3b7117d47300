//! Access to the log lines of heads and objects. `log_plan` decides which of them a query reads.

pub mod detected_levels;
pub mod duplicate_rows;
pub mod group_share;
pub mod head_pages;
pub mod hidden_times;
pub mod line_counts;
pub mod pending_object;
pub mod query_comparison;
pub mod rollups;
pub mod row_group_ranges;
pub mod row_mask;
pub mod summaries;
mod summary_history;
pub mod summary_repeats;
pub mod summary_request;
