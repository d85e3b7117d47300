//! Why a span is refused.

use crate::requests::head::SpanHead;
use crate::requests::schema::SpanMessage;
use encoding::error::DecodeError;
use model::ByteSize;

/// How much of a span's name an error text quotes.
const MAX_QUOTED_BYTES: usize = 100;

/// The texts continue a sentence whose subject is a span, a resource or a scope.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SpanDefect {
    #[error("cannot be read: {0}")]
    Malformed(#[from] DecodeError),
    #[error("has no {owner} id, or one of zeros")]
    MissingId { owner: &'static str },
    #[error("has an id of {len} bytes instead of {expected}; JSON has ids as hexadecimal digits")]
    IdLength { len: usize, expected: usize },
    #[error("has a value that is nested more than {limit} times")]
    TooDeep { limit: u32 },
    #[error("has {count} events and links in {size}, so they lack their times and ids")]
    EmptyEvents { count: u64, size: ByteSize },
    #[error("has {size}, the limit is {limit} (limits.traces.max_span_size)")]
    TooLarge { size: ByteSize, limit: ByteSize },
    #[error("has more than {limit} attributes, which is the limit (limits.traces.max_attributes)")]
    TooManyAttributes { limit: u32 },
    #[error(
        "brings the push to more than {limit} attribute keys, which is the limit (limits.traces.max_attribute_keys)"
    )]
    TooManyKeys { limit: u32 },
    /// The caller's rule has refused this start, in Unix nanoseconds.
    #[error("starts at a time that is not accepted")]
    Start(i64),
}

#[derive(Debug, Clone, Copy)]
pub struct RefusedSpan<'a> {
    pub defect: &'a SpanDefect,
    /// The message that has the defect.
    pub(crate) source: SpanMessage,
    pub(crate) span: &'a [u8],
}

impl RefusedSpan<'_> {
    /// Returns an error text that names the span and its defect.
    pub fn explain(&self) -> String {
        let head = SpanHead::read(self.span);
        let name = String::from_utf8_lossy(&head.name[..head.name.len().min(MAX_QUOTED_BYTES)]);
        let trace = if head.trace().0 == 0 { String::new() } else { format!(" of trace {}", head.trace()) };
        format!("span {name:?}{trace} is refused: {} {}", self.source.subject(), self.defect)
    }
}
