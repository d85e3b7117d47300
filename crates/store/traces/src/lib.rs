//! Spans inside the store: their encoding as one tenant's part of a segment or block, and the reader of such a part.
//!
//! [`encode_row_group`] turns a table of spans into a row group, and [`TracePartWriter`] joins row groups into a part.
//! [`TracePartReader`] finds the row groups of a trace, and opens each as [`StoredSpans`], which decodes a column when it
//! is first requested. Both writers read their results back. FORMAT.md beside this crate describes the format.
//!
//! [`TraceHead`] has the spans of a shard until they are flushed. [`FragmentJoiner`] and [`RowGroupPacker`] merge parts.

mod broken_encoder;
mod column;
mod error;
mod head;
mod merge;
mod part;
mod row_group;
mod sections;
mod settings;

pub use error::TraceStoreError;
pub use head::{
    FrozenSpans, PendingSpans, ReadSpanPayload, SpanCounter, SpanEncoder, SpanGroupTask, SpanHeadCounts, TraceHead,
    TraceHeadView,
};
pub use merge::{FragmentJoiner, JoinedTraces, RowGroupPacker, SelectKeptRuns};
pub use part::{TraceIndex, TracePartReader, TracePartWriter, add_span_counts};
pub use row_group::{DecodedColumns, EncodedRowGroup, SpanGroupMeta, SpanTextFilter, StoredSpans, encode_row_group};
pub use sections::{SPAN_COUNTS_SECTION, SpanSection, WEIGHED_SECTION};
pub use settings::TraceStoreSettings;
