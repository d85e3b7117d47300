//! Spans as columns: the form in which they are encoded, merged and queried.
//!
//! [`SpanColumns`] is what all holders of spans offer, and a [`SpanTable`] also has them ordered as trees.
//!
//! - [`otlp`] walks the spans of a request. [`SpanBatch`] turns them into columns in the order of arrival.
//! - [`GatheredSpans`] makes a table of chosen rows of other columns. That is how a batch is put in order, how stored
//!   rows are merged, and how a query joins the fragments of a trace.
//! - [`OtlpWriter`] turns rows back into the spans that came in.
//! - [`fixture`] writes requests for tests and load generators.
//! - [`requests`] checks and converts what clients push, and [`api`] has the formats in which they query.

pub mod api;
mod attribute_cache;
mod batch;
mod columns;
mod dictionary;
mod fields;
pub mod fixture;
mod gathered;
mod ids;
pub mod otlp;
pub mod requests;
mod shared_ids;
mod table;
mod weights;
mod writer;

pub use batch::SpanBatch;
pub use columns::{
    AttributeColumn, AttributeKey, AttributeShapes, AttributeType, AttributeValues, is_constant, row_starts,
};
pub use dictionary::{DictionaryBuilder, DictionaryColumn, PackedValues};
pub use fields::{NumberField, RowLevel, SpanKind, SpanStatus, TextField};
pub use gathered::{GatheredSpans, SpanRun};
pub use ids::{SpanId, TraceId};
pub use shared_ids::SharedSpanIds;
pub use table::{ColumnResult, SpanColumnError, SpanColumns, SpanTable, SpanTree, TraceFragment, get_or_load};
pub use weights::{SpanWeights, dropped_by_sender, weigh_flags};
pub use wire::otlp::AttributeValue;
pub use writer::OtlpWriter;

/// The attribute of a resource that names its service.
pub const SERVICE_NAME: &str = "service.name";
