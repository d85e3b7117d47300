//! What a folded summary keeps beside its series, so that it gives the reports of the summaries that it replaces.

use encoding::cursor::{ByteCursor, CursorError};
use encoding::varint::{put_signed, put_varint};
use model::TimeRange;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct FoldedStream {
    /// From the stream's own first line to its last.
    pub times: TimeRange,
    /// Its own lines, by ascending Unix seconds that are rounded down to the resolution.
    pub lines: Vec<(u32, u32)>,
    /// One for each series that is listed under the stream.
    pub series: Vec<SeriesOrigin>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SeriesOrigin {
    /// The position of the stream that has the first line.
    pub first_stream: usize,
    /// For each count, the sum of the squares of the counts that were added up in it.
    pub squares: Vec<u64>,
}

impl FoldedStream {
    pub fn memory_bytes(&self) -> usize {
        let series = self.series.iter().map(|origin| size_of_val(origin) + size_of_val(&*origin.squares));
        size_of::<FoldedStream>() + size_of_val(&*self.lines) + series.sum::<usize>()
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        put_signed(out, self.times.min);
        put_signed(out, self.times.max);
        put_varint(out, self.lines.len() as u64);
        let mut previous = 0;
        for &(time, count) in &self.lines {
            put_varint(out, (time - previous).into());
            put_varint(out, count.into());
            previous = time;
        }

        for origin in &self.series {
            put_varint(out, origin.first_stream as u64);
            origin.squares.iter().for_each(|squares| put_varint(out, *squares));
        }
    }

    /// `count_lengths` has the number of counts of each series. The summary has `stream_count` streams.
    pub fn decode(
        cursor: &mut ByteCursor<'_>,
        count_lengths: impl Iterator<Item = usize>,
        stream_count: usize,
    ) -> Result<FoldedStream, CursorError> {
        let times = TimeRange::new(cursor.read_signed()?, cursor.read_signed()?);
        let mut lines = vec![(0, 0); cursor.read_count(2)?];
        let mut time = 0u32;
        for line in &mut lines {
            time = time.saturating_add(cursor.read_u32()?);
            *line = (time, cursor.read_u32()?);
        }

        let mut series = Vec::new();
        for length in count_lengths {
            let first_stream = cursor.read_at_most(stream_count - 1)?;
            let mut squares = vec![0; length];
            for sum in &mut squares {
                *sum = cursor.read_varint()?;
            }
            series.push(SeriesOrigin { first_stream, squares });
        }
        Ok(FoldedStream { times, lines, series })
    }
}
