//! The frames of one source: computed from its part, or copied from another rollup.

use super::directory::{PerSection, RollupSection, RollupSpan};
use super::frame::{EncodedFrame, FrameLimit, MAX_SOURCE_BYTES};
use super::row_scan::scan_rows;
use super::summary_frame::encode_summary;
use super::sums::encode_sums;
use crate::summaries::read_or_compute_summary;
use block::codecs::frame;
use insights::{SummaryDetail, SummaryFold};
use logs::{LogPartReader, LogStoreError};
use model::TimeRange;
use std::ops::Range;

/// A frame may have this many stored bytes, and one for each row. Reading a larger one would save little.
const FREE_FRAME_BYTES: u64 = 256 << 10;

pub struct RollupSource {
    pub(super) times: TimeRange,
    pub(super) rows: u64,
    pub(super) frames: PerSection<Option<EncodedFrame>>,
}

impl RollupSource {
    /// Leaves out the frames that would be too large.
    pub fn compute(reader: &LogPartReader) -> Result<RollupSource, LogStoreError> {
        RollupSource::compute_within(reader, FrameLimit::default())
    }

    /// Like [`Self::compute`], with less memory.
    pub fn compute_within(reader: &LogPartReader, limit: FrameLimit) -> Result<RollupSource, LogStoreError> {
        let (list, mut table) = scan_rows(reader, limit)?;
        let times = list.streams.iter().fold(TimeRange::EMPTY, |all, (_, extent)| all.union(extent.times));
        let mut source = RollupSource { times, rows: reader.rows(), frames: Default::default() };
        source.add_frame(RollupSection::Streams, list.encode()?);
        for &interval in table.intervals() {
            source.add_frame(RollupSection::Sums(interval), encode_sums(&mut table.series, interval)?);
        }
        drop(table);

        for mut fold in fold_summaries(reader, limit)? {
            if fold.detail() == SummaryDetail::Full {
                source.add_summary(fold.clone())?;
                fold.reduce_to_patterns();
            }
            source.add_summary(fold)?;
        }
        Ok(source)
    }

    /// Takes a source from another rollup, and verifies its checksums.
    pub fn copy(
        span: &RollupSpan,
        mut read: impl FnMut(RollupSection, Range<u64>) -> Result<Vec<u8>, LogStoreError>,
    ) -> Result<RollupSource, LogStoreError> {
        let mut source = RollupSource { times: span.times, rows: span.rows, frames: Default::default() };
        for section in RollupSection::ALL {
            let Some(entry) = span.frame(section) else { continue };
            let bytes = read(section, entry.range.clone())?;
            frame::open(&bytes)?;
            source.add_frame(section, EncodedFrame { bytes, memory_bytes: entry.memory_bytes });
        }
        Ok(source)
    }

    fn add_summary(&mut self, fold: SummaryFold) -> Result<(), LogStoreError> {
        self.add_frame(RollupSection::Summary(fold.detail()), encode_summary(&fold.finish())?);
        Ok(())
    }

    fn add_frame(&mut self, section: RollupSection, frame: EncodedFrame) {
        let max_bytes = FREE_FRAME_BYTES.saturating_add(self.rows);
        if frame.memory_bytes <= MAX_SOURCE_BYTES && frame.bytes.len() as u64 <= max_bytes {
            self.frames[section.position()] = Some(frame);
        }
    }
}

/// Folds the summaries of all row groups, as far as that fits into memory. A full fold also stands for the patterns.
fn fold_summaries(reader: &LogPartReader, limit: FrameLimit) -> Result<Vec<SummaryFold>, LogStoreError> {
    let mut folds = Vec::from([SummaryDetail::Full, SummaryDetail::Habits].map(SummaryFold::new));
    for group in 0..reader.group_count() {
        let summary = read_or_compute_summary(reader, group)?;
        for fold in &mut folds {
            fold.add(&summary);
            if fold.detail() == SummaryDetail::Full && fold.memory_bytes() > limit.0 {
                fold.reduce_to_patterns();
            }
        }
        folds.retain(|fold| fold.memory_bytes() <= limit.0);
    }
    Ok(folds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_frame_is_left_out() {
        for (extra_bytes, memory_bytes, is_kept) in
            [(7, MAX_SOURCE_BYTES, true), (8, 0, false), (0, MAX_SOURCE_BYTES + 1, false)]
        {
            let mut source = RollupSource { times: TimeRange::EMPTY, rows: 7, frames: Default::default() };
            let bytes = vec![0; FREE_FRAME_BYTES as usize + extra_bytes];
            source.add_frame(RollupSection::Streams, EncodedFrame { bytes, memory_bytes });
            assert_eq!(source.frames.iter().any(Option::is_some), is_kept);
        }
    }
}
