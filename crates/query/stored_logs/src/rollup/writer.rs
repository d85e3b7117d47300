//! Lays out the frames of sources, and adds their totals.
//!
//! A query reads one section of many sources or totals. These frames are therefore collected, and written together.

use super::directory::{FrameEntry, PerSection, RollupDirectory, RollupSection, RollupSpan};
use super::frame::{EncodedFrame, FrameLimit, RUN_BYTES_FACTOR};
use super::source::RollupSource;
use super::streams::StreamList;
use super::summary_frame::{decode_summary, encode_summary};
use super::sums::{SumInterval, decode_sums, encode_sums};
use insights::SummaryFold;
use logs::LogStoreError;
use model::TimeRange;

/// With longer runs a query reads fewer totals, but more single sources at the ends of its range.
const MAX_RUN_SOURCES: usize = 32;
/// The frames of a section are written once they have one part in this many of the limit for a frame.
const WAITING_BYTES_DIVISOR: usize = 8;

/// The rollup consists of the bytes that the methods return, in order.
#[derive(Default)]
pub struct RollupWriter {
    sources: SpanList,
    totals: SpanList,
    /// The sources that are in no total yet.
    run: Vec<RollupSource>,
    written_bytes: u64,
    limit: FrameLimit,
}

#[derive(Default)]
struct SpanList {
    spans: Vec<RollupSpan>,
    waiting: PerSection<WaitingFrames>,
}

#[derive(Default)]
struct WaitingFrames {
    bytes: Vec<u8>,
    /// From this span on, the ranges of frames are relative to `bytes`.
    first_span: usize,
}

impl RollupWriter {
    pub fn new(limit: FrameLimit) -> RollupWriter {
        RollupWriter { limit, ..RollupWriter::default() }
    }

    pub fn add_source(&mut self, mut source: RollupSource) -> Result<Vec<u8>, LogStoreError> {
        self.sources.add(&source, 1);
        // Sources hardly share seconds, so this total would be no smaller.
        source.frames[RollupSection::Sums(SumInterval::Second).position()] = None;
        self.run.push(source);

        let frames = self.run.iter().flat_map(|source| source.frames.iter().flatten());
        let run_bytes: usize = frames.map(|frame| frame.memory_bytes).sum();
        if self.run.len() == MAX_RUN_SOURCES || run_bytes >= RUN_BYTES_FACTOR * self.limit.0 {
            self.end_run()?;
        }
        Ok(self.take_frames(self.limit.0 / WAITING_BYTES_DIVISOR))
    }

    pub fn finish(mut self) -> Result<Vec<u8>, LogStoreError> {
        if !self.run.is_empty() {
            self.end_run()?;
        }
        let mut out = self.take_frames(0);
        RollupDirectory { sources: self.sources.spans, totals: self.totals.spans }.encode(&mut out);
        Ok(out)
    }

    fn end_run(&mut self) -> Result<(), LogStoreError> {
        let run = std::mem::take(&mut self.run);
        let mut total = RollupSource {
            times: run.iter().fold(TimeRange::EMPTY, |all, source| all.union(source.times)),
            rows: run.iter().map(|source| source.rows).fold(0, u64::saturating_add),
            frames: Default::default(),
        };
        for (position, section) in RollupSection::ALL.into_iter().enumerate() {
            let frames: Option<Vec<_>> = run.iter().map(|source| source.frames[position].as_ref()).collect();
            if let Some(frames) = frames.filter(|frames| frames.len() > 1) {
                total.frames[position] = Some(merge_frames(section, &frames)?);
            }
        }
        self.totals.add(&total, run.len());
        Ok(())
    }

    /// Returns the waiting frames of the sections that have at least `min_bytes`.
    fn take_frames(&mut self, min_bytes: usize) -> Vec<u8> {
        let mut out = Vec::new();
        for SpanList { spans, waiting } in [&mut self.sources, &mut self.totals] {
            for (position, frames) in
                waiting.iter_mut().enumerate().filter(|(_, frames)| frames.bytes.len() >= min_bytes)
            {
                for span in &mut spans[frames.first_span..] {
                    let range = &mut span.frames[position].range;
                    *range = self.written_bytes + range.start..self.written_bytes + range.end;
                }
                self.written_bytes += frames.bytes.len() as u64;
                frames.first_span = spans.len();
                out.append(&mut frames.bytes);
            }
        }
        out
    }
}

impl SpanList {
    fn add(&mut self, contents: &RollupSource, source_count: usize) {
        let frames = std::array::from_fn(|position| {
            let Some(frame) = &contents.frames[position] else { return FrameEntry::default() };
            let waiting = &mut self.waiting[position].bytes;
            let start = waiting.len() as u64;
            waiting.extend(&frame.bytes);
            FrameEntry { range: start..waiting.len() as u64, memory_bytes: frame.memory_bytes }
        });
        let first = self.spans.last().map_or(0, |last| last.sources.end);
        let sources = first..first + source_count;
        self.spans.push(RollupSpan { sources, times: contents.times, rows: contents.rows, frames });
    }
}

fn merge_frames(section: RollupSection, frames: &[&EncodedFrame]) -> Result<EncodedFrame, LogStoreError> {
    let frames = frames.iter().map(|frame| &frame.bytes[..]);
    match section {
        RollupSection::Streams => StreamList::merge(frames.map(StreamList::decode).collect::<Result<_, _>>()?).encode(),
        RollupSection::Sums(interval) => {
            let mut all = Vec::new();
            for frame in frames {
                all.extend(decode_sums(frame, interval)?);
            }
            encode_sums(&mut all, interval)
        }
        RollupSection::Summary(detail) => {
            let mut fold = SummaryFold::new(detail);
            for frame in frames {
                fold.add(&decode_summary(frame)?);
            }
            encode_summary(&fold.finish())
        }
    }
}
