//! A tenant's part of a segment or block: row groups, an index of them, an index of traces, and span counts.

mod damage;
mod index;
mod reader;
mod trace_index;
mod writer;

pub use reader::TracePartReader;
pub use trace_index::TraceIndex;
pub use writer::{TracePartWriter, add_span_counts};
