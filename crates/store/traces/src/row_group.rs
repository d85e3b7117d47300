//! Row groups: the columns of one table of spans, with a header that locates them and a filter of their texts.

mod column_id;
mod encoded;
mod encoder;
mod header;
mod meta;
mod stored_spans;
#[cfg(test)]
mod tests;
mod text_filter;
mod verify;

pub use encoded::EncodedRowGroup;
pub use encoder::encode_row_group;
pub use meta::{SpanGroupEntry, SpanGroupMeta};
pub use stored_spans::{DecodedColumns, StoredSpans};
pub use text_filter::SpanTextFilter;
pub use verify::check_meta;
