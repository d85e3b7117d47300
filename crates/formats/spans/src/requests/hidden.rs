//! Removes spans from a request by a filter that works on columns, so that it decides as it does for stored spans.

use crate::otlp::span_field;
use crate::requests::copy::{MEMBERS_FIELD, RequestSpan, SpanRequestWriter, all_spans, copy_origin};
use crate::requests::head::SpanHead;
use crate::{ColumnResult, NumberField, SpanBatch, SpanColumnError, SpanColumns, SpanRun, SpanTable};
use encoding::protobuf::{put_message, put_uint};
use model::TimeRange;

/// These bound the columns that exist at a time.
const MAX_CHUNK_SPANS: u32 = 32_768;
const MAX_CHUNK_BYTES: usize = 8 << 20;

/// What is left of a request from which spans were removed.
#[derive(Debug, Clone, PartialEq)]
pub struct RemainingSpans {
    pub body: Vec<u8>,
    pub spans: u32,
    /// Unix nanoseconds.
    pub starts: TimeRange,
    /// The start of the first span that was removed.
    pub removed_start: i64,
}

/// Removes the spans that start within `starts` and that `visible_runs` leaves out, from a request that has passed the
/// check. Returns `None` if there are none, as `visible_runs` does for a table.
pub fn remove_hidden(
    body: &[u8],
    starts: TimeRange,
    visible_runs: impl Fn(&dyn SpanTable) -> ColumnResult<Option<Vec<SpanRun>>>,
) -> ColumnResult<Option<RemainingSpans>> {
    let mut is_hidden = Vec::new();
    let mut chunk = SpanChunk::default();
    for (position, span) in all_spans(body).enumerate() {
        is_hidden.push(false);
        if starts.contains(SpanHead::read(span.message).start) {
            chunk.add_span(&span, position);
        }
        if chunk.is_full() {
            std::mem::take(&mut chunk).mark_hidden(&visible_runs, &mut is_hidden)?;
        }
    }
    chunk.mark_hidden(&visible_runs, &mut is_hidden)?;
    Ok(is_hidden.contains(&true).then(|| copy_visible(body, &is_hidden)))
}

fn copy_visible(body: &[u8], is_hidden: &[bool]) -> RemainingSpans {
    let mut writer = SpanRequestWriter::default();
    let mut removed_start = None;
    for (span, is_hidden) in all_spans(body).zip(is_hidden) {
        let start = SpanHead::read(span.message).start;
        if *is_hidden {
            removed_start = removed_start.or(Some(start));
        } else {
            writer.copy_span(&span, start);
        }
    }
    let removed_start = removed_start.unwrap_or_default();
    RemainingSpans { body: writer.body, spans: writer.spans, starts: writer.starts, removed_start }
}

/// Spans that become one table.
///
/// A table has its own order, and ids need not be unique. Each span therefore carries its position in the request as its
/// count of dropped links, which no filter can read.
#[derive(Default)]
struct SpanChunk {
    writer: SpanRequestWriter,
    /// The first span with its resource does not count, or a large resource would be copied for each of its spans.
    first_span_bytes: usize,
}

impl SpanChunk {
    fn add_span(&mut self, span: &RequestSpan<'_>, position: usize) {
        self.writer.add_span(span, copy_origin, |out| {
            put_message(out, MEMBERS_FIELD, |out| {
                out.extend_from_slice(span.message);
                put_uint(out, span_field::DROPPED_LINKS, position as u64);
            });
        });
        if self.writer.spans == 1 {
            self.first_span_bytes = self.writer.body.len();
        }
    }

    fn is_full(&self) -> bool {
        self.writer.spans >= MAX_CHUNK_SPANS || self.writer.body.len() - self.first_span_bytes >= MAX_CHUNK_BYTES
    }

    fn mark_hidden(
        self,
        visible_runs: &impl Fn(&dyn SpanTable) -> ColumnResult<Option<Vec<SpanRun>>>,
        is_hidden: &mut [bool],
    ) -> ColumnResult<()> {
        if self.writer.spans == 0 {
            return Ok(());
        }
        let table = SpanBatch::table_of(&self.writer.body).map_err(|error| SpanColumnError(error.into()))?;
        let Some(visible) = visible_runs(&table)? else { return Ok(()) };
        let positions = table.numbers(NumberField::DroppedLinks)?;
        for position in positions {
            is_hidden[*position as usize] = true;
        }
        for row in visible.into_iter().flat_map(|run| run.rows) {
            is_hidden[positions[row as usize] as usize] = false;
        }
        Ok(())
    }
}
