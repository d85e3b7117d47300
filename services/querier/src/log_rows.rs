//! Log lines of heads and objects: in the order of a query, or all of them by row group.

pub mod detected_levels;
mod duplicate_rows;
mod group_share;
mod head_pages;
mod log_pushdown;
pub mod log_reader;
pub mod log_task;
mod ordered_pages;
mod partial_cache;
mod row_group_ranges;
mod row_group_view;
mod search_queue;
pub mod search_task;
pub mod seen_rows;
pub mod shared_search;
mod stream_index;
pub mod summaries;
pub mod tail_start;
mod visible_rows;
