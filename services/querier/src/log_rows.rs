//! Log lines of heads and objects: in the order of a query, or all of them by row group.

pub mod detected_levels;
mod duplicate_rows;
mod group_share;
mod head_pages;
pub mod line_counts;
mod log_pushdown;
pub mod log_reader;
pub mod log_task;
mod object_plan;
mod ordered_pages;
mod partial_cache;
mod rollups;
mod row_group_ranges;
mod row_group_view;
mod search_queue;
pub mod search_task;
pub mod seen_rows;
pub mod shared_search;
mod stream_index;
pub mod summaries;
mod summary_history;
pub mod summary_request;
pub mod tail_start;
mod time_slices;
mod visible_rows;
