//! The end of a rollup, which lists the frames of its sources and totals.

use super::frame::{MAX_FRAME_BYTES, malformed, put_times, read_times};
use super::sums::SumInterval;
use block::codecs::frame;
use encoding::cursor::ByteCursor;
use encoding::varint::put_varint;
use insights::SummaryDetail;
use logs::LogStoreError;
use model::TimeRange;
use std::ops::Range;

const MAGIC: &[u8] = b"OUROROL1";
/// The length of the directory, and the magic.
const TRAILER_BYTES: u64 = 12;
const MAX_DIRECTORY_BYTES: u64 = 16 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollupSection {
    Streams,
    Sums(SumInterval),
    Summary(SummaryDetail),
}

/// One value for each of [`RollupSection::ALL`].
pub type PerSection<T> = [T; RollupSection::ALL.len()];

impl RollupSection {
    /// In their stored order. Small ones come last, where the read of the directory often includes them.
    pub const ALL: [RollupSection; 6] = [
        RollupSection::Sums(SumInterval::Second),
        RollupSection::Summary(SummaryDetail::Patterns),
        RollupSection::Summary(SummaryDetail::Full),
        RollupSection::Sums(SumInterval::Minute),
        RollupSection::Summary(SummaryDetail::Habits),
        RollupSection::Streams,
    ];

    /// Its position in [`RollupSection::ALL`].
    pub fn position(self) -> usize {
        RollupSection::ALL.iter().take_while(|section| **section != self).count()
    }
}

#[derive(Debug, Clone, Default)]
pub struct FrameEntry {
    /// Within the object. Empty if the frame is absent.
    pub range: Range<u64>,
    /// About the size of its decoded contents.
    pub memory_bytes: usize,
}

/// One source, or the total of several.
#[derive(Debug, Clone)]
pub struct RollupSpan {
    /// Positions in the rollup's list of sources.
    pub sources: Range<usize>,
    pub times: TimeRange,
    /// Includes duplicates.
    pub rows: u64,
    pub(super) frames: PerSection<FrameEntry>,
}

impl RollupSpan {
    pub fn frame(&self, section: RollupSection) -> Option<&FrameEntry> {
        Some(&self.frames[section.position()]).filter(|entry| !entry.range.is_empty())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_varint(out, self.sources.len() as u64);
        put_times(out, self.times);
        put_varint(out, self.rows);
        for FrameEntry { range, memory_bytes } in &self.frames {
            put_varint(out, range.start);
            put_varint(out, range.end - range.start);
            put_varint(out, *memory_bytes as u64);
        }
    }
}

pub struct RollupDirectory {
    pub sources: Vec<RollupSpan>,
    /// Each source is in one. The total of a single source has no frames.
    pub totals: Vec<RollupSpan>,
}

impl RollupDirectory {
    /// Reads the directory of an object with `size` bytes. All ranges that `read` gets, and those of all frames, are
    /// within the object.
    ///
    /// # Errors
    /// `read` fails, the directory is damaged, or it does not have `source_count` sources.
    pub fn read<B: AsRef<[u8]>, E: From<LogStoreError>>(
        size: u64,
        source_count: usize,
        read: impl Fn(Range<u64>) -> Result<B, E>,
    ) -> Result<RollupDirectory, E> {
        let end = size.checked_sub(TRAILER_BYTES).ok_or_else(malformed)?;
        let trailer = read(end..size)?;
        let length = trailer.as_ref().strip_suffix(MAGIC).and_then(<[u8]>::first_chunk);
        let length = length.map(|length| u64::from(u32::from_le_bytes(*length)));
        let start =
            end - length.filter(|length| (1..=end.min(MAX_DIRECTORY_BYTES)).contains(length)).ok_or_else(malformed)?;

        let sealed = read(start..end)?;
        let mut cursor = ByteCursor::new(frame::open(sealed.as_ref()).map_err(LogStoreError::from)?);
        let sources = decode_spans(&mut cursor, source_count, start)?;
        let totals = decode_spans(&mut cursor, source_count, start)?;
        if sources.len() != source_count || !cursor.is_empty() {
            return Err(malformed().into());
        }
        Ok(RollupDirectory { sources, totals })
    }

    /// Appends the directory and the trailer.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let start = out.len();
        self.sources.iter().chain(&self.totals).for_each(|span| span.encode(out));
        frame::seal(out, start);
        let length = (out.len() - start) as u32;
        out.extend(length.to_le_bytes());
        out.extend(MAGIC);
    }
}

/// Reads consecutive spans until they have all sources.
fn decode_spans(
    cursor: &mut ByteCursor<'_>,
    source_count: usize,
    frames_end: u64,
) -> Result<Vec<RollupSpan>, LogStoreError> {
    let mut spans = Vec::new();
    let mut next = 0;
    while next < source_count {
        let sources = next..next + cursor.read_at_most(source_count - next)?;
        let times = read_times(cursor)?;
        let rows = cursor.read_varint()?;
        let mut frames = PerSection::<FrameEntry>::default();
        for entry in &mut frames {
            let start = cursor.read_varint()?;
            entry.range = start..start.saturating_add(cursor.read_at_most(MAX_FRAME_BYTES)? as u64);
            entry.memory_bytes = cursor.read_u32()? as usize;
        }

        if sources.is_empty() || frames.iter().any(|entry| entry.range.end > frames_end) {
            return Err(malformed());
        }
        next = sources.end;
        spans.push(RollupSpan { sources, times, rows, frames });
    }
    Ok(spans)
}
