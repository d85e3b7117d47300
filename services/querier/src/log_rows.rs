//! Log lines of heads and objects: in the order of a query, or all of them by row group.

pub mod detected_levels;
pub mod duplicate_rows;
pub mod log_reader;
pub mod ordered_pages;
pub mod partial_cache;
pub mod row_group_ranges;
pub mod seen_rows;
mod stream_index;
pub mod summaries;
pub mod tail_start;
pub mod visible_rows;
