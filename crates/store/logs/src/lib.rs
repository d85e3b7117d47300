//! Log lines inside the store: the recent rows of a shard, their encoding as one tenant's part of a segment, and the
//! reader of such a part.
//!
//! In the order in which a row passes through them: [`LogHead`] indexes batches whose bodies stay in the journal. An
//! encoder splits their lines into templates and typed columns, one row group at a time, and the head keeps these as
//! parts for queries. [`FrozenLogs`] is what a flush takes from the head. [`LogPartReader`] returns the lines byte for
//! byte. [`repeats`] finds the rows that are stored twice, and [`LogMerge`] merges several parts into one.
//! FORMAT.md beside this crate describes the format.

mod annotator;
mod column;
mod detected_levels;
mod encoder;
mod error;
mod format;
mod frozen;
mod group_rows;
mod head;
mod index;
mod line_splitter;
mod member_order;
mod merge;
mod metadata_text;
mod page_templates;
mod reader;
pub mod repeats;
mod row_classes;
mod row_counts;
mod row_group;
mod row_numbers;
mod search_keys;
mod selection;
mod settings;
mod short_text;
mod sorted_streams;
mod summary_section;
mod view;

pub use annotator::*;
pub use detected_levels::add_detected_levels;
pub use encoder::release_idle_buffers;
pub use error::LogStoreError;
pub use frozen::{FrozenLogs, LogPartIter};
pub use head::{LogHead, LogHeadCounts, LogHeadStats, PartTask, StoredPayload, stream_key};
pub use merge::{LogMerge, LogPageFilter};
pub use reader::{
    LayoutCache, LogPageIter, LogPartReader, RepeatedRows, RowGroupRange, StreamRun, StreamSpan, VisitedRows,
    measure_lines,
};
pub use search_keys::{FINGERPRINT_KEYS, LOG_INDEX_KIND, REPLACED_LOG_INDEX_KINDS, period_query};
pub use selection::LineSelection;
pub use settings::LogStoreSettings;
pub use view::{HeadPages, HeadReadControl, LogHeadView, UnflushedLines, head_page_rank, head_part_rank};
