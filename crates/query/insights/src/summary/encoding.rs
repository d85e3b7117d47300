//! Encodes summaries, so that they can be stored with their row groups. FORMAT.md of the crate `logs` describes the
//! bytes.

use super::folded_stream::FoldedStream;
use super::request_durations::RequestDurations;
use super::{CountSeries, DurationCount, LogSummary, StreamSummary};
use crate::statistics::DURATION_BUCKETS;
use crate::steps::{SECOND_NS, to_seconds};
use encoding::cursor::ByteCursor;
use encoding::protobuf::read_varint;
use encoding::varint::{put_bytes, put_varint};
use line_reading::{LinePattern, LineSeverity, MaskedValues, PatternKind, PrecedingError};
use model::{Labels, TimeRange};

/// Raise it when the encoding changes, or when a line gets another pattern or duration.
pub const SUMMARY_VERSION: u8 = 6;

/// Begins the structure.
const VERSION_MARK: [u8; 2] = [0, 3];

/// By their codes.
const KINDS: [PatternKind; 6] = [
    PatternKind::Exception,
    PatternKind::AttachedException,
    PatternKind::Message,
    PatternKind::Request,
    PatternKind::Untitled,
    PatternKind::Check,
];

/// By the bits above the lowest of a pattern's flags.
const PRECEDING_ERRORS: [Option<PrecedingError>; 3] = [None, Some(PrecedingError::Header), Some(PrecedingError::Cause)];

/// Values of one kind are stored together, because that compresses better.
#[derive(Default)]
struct SummaryColumns<T> {
    texts: T,
    /// Lengths of lists and texts, and the numbers of patterns.
    structure: T,
    times: T,
    /// Distances between the times or buckets of consecutive counts.
    gaps: T,
    counts: T,
}

impl LogSummary {
    /// Returns columns of bytes that should be compressed separately. The labels of streams are left out.
    pub fn encode(&self) -> Vec<Vec<u8>> {
        let mut encoder = SummaryEncoder { out: SummaryColumns::default(), scale: self.time_scale() };
        encoder.add_summary(self);
        let SummaryColumns { texts, structure, times, gaps, counts } = encoder.out;
        let mut columns = vec![texts, structure, times, gaps, counts];

        if !self.folded.is_empty() {
            let mut folded = Vec::new();
            self.folded.iter().for_each(|stream| stream.encode(&mut folded));
            columns.push(folded);
        }
        columns
    }

    /// Decodes the columns of a summary with these [`stream_labels`](LogSummary::stream_labels). Returns `None` if they
    /// are malformed.
    pub fn decode(columns: &[Vec<u8>], streams: Vec<Labels>) -> Option<LogSummary> {
        let [texts, structure, times, gaps, counts, rest @ ..] = columns else { return None };
        let structure = structure.strip_prefix(&VERSION_MARK)?;
        let mut input = SummaryColumns::<&[u8]> { texts, structure, times, gaps, counts };
        let resolution = read_number(&mut input.structure).filter(|seconds| *seconds > 0)?;
        let scale = TimeScale { resolution, first_second: read_number(&mut input.times)? };
        let summary = SummaryDecoder { input, scale }.read_summary(streams)?;

        let [folded] = rest else { return rest.is_empty().then_some(summary) };
        let mut cursor = ByteCursor::new(folded);
        let folded = summary.streams.iter().map(|stream| {
            let count_lengths = stream.series.iter().map(|series| series.counts.len());
            FoldedStream::decode(&mut cursor, count_lengths, summary.streams.len()).ok()
        });
        let folded = folded.collect::<Option<_>>()?;
        Some(summary.with_folded(folded))
    }

    fn time_scale(&self) -> TimeScale {
        let resolution = self.resolution_seconds as u32;
        let first_second = u32::try_from(to_seconds(self.times.min)).unwrap_or(0);
        TimeScale { resolution, first_second }
    }
}

/// Times are stored relative to the first second of a summary, and those of counts in units of its resolution.
#[derive(Clone, Copy)]
struct TimeScale {
    resolution: u32,
    first_second: u32,
}

impl TimeScale {
    fn base_ns(self) -> i64 {
        i64::from(self.first_second) * SECOND_NS
    }

    fn round_down(self, second: u32) -> u32 {
        second - second % self.resolution
    }

    /// Returns the second that is `gap` units after `second`.
    fn advance(self, second: u32, gap: u32) -> Option<u32> {
        second.checked_add(gap.checked_mul(self.resolution)?)
    }
}

struct SummaryEncoder {
    out: SummaryColumns<Vec<u8>>,
    scale: TimeScale,
}

impl SummaryEncoder {
    fn add_summary(&mut self, summary: &LogSummary) {
        self.out.structure.extend(VERSION_MARK);
        put_varint(&mut self.out.structure, self.scale.resolution.into());
        put_varint(&mut self.out.times, self.scale.first_second.into());
        self.add_len(summary.patterns.len());
        for pattern in &summary.patterns {
            let preceded_by = pattern.preceded_by.map_or(0, |error| error as u8 + 1);
            let flags = preceded_by << 1 | u8::from(pattern.has_level);
            self.out.structure.extend([pattern.severity as u8, pattern.kind as u8, flags]);
            self.add_text(&pattern.title);
            self.add_text(&pattern.endpoint);
        }
        for stream in &summary.streams {
            self.add_len(stream.series.len());
            stream.series.iter().for_each(|series| self.add_series(series));
            self.add_len(stream.releases.len());
            for (name, times) in &stream.releases {
                self.add_text(name);
                self.add_times(*times);
            }
            self.add_request_durations(&stream.durations);
        }
    }

    fn add_request_durations(&mut self, all: &[RequestDurations]) {
        self.add_len(all.len());
        let mut previous = self.scale.round_down(self.scale.first_second);
        for durations in all {
            self.add_time_gap(&mut previous, durations.time);
            put_bytes(&mut self.out.counts, &durations.encoded);
        }
    }

    fn add_series(&mut self, series: &CountSeries) {
        put_varint(&mut self.out.structure, series.pattern.into());
        self.add_times(series.times);
        self.add_len(series.counts.len());
        let mut counts = series.counts.clone();
        counts.sort_unstable();
        let mut previous = self.scale.round_down(to_seconds(series.times.min) as u32);
        for (time, count) in counts {
            self.add_time_gap(&mut previous, time);
            put_varint(&mut self.out.counts, count.into());
        }
        self.add_durations(&series.durations);
        self.out.structure.push(series.has_guessed_unit.into());
        self.add_text(&series.values.0);
    }

    fn add_durations(&mut self, durations: &[DurationCount]) {
        let mut durations = durations.to_vec();
        durations.sort_unstable_by_key(|duration| (duration.time, duration.bucket));
        self.add_len(durations.len());
        let mut previous_time = self.scale.round_down(self.scale.first_second);
        for histogram in durations.chunk_by(|a, b| a.time == b.time) {
            self.add_time_gap(&mut previous_time, histogram[0].time);
            self.add_len(histogram.len());
            let mut previous_bucket = 0;
            for duration in histogram {
                self.out.gaps.push(duration.bucket - previous_bucket);
                put_varint(&mut self.out.counts, duration.count.into());
                previous_bucket = duration.bucket;
            }
        }
    }

    fn add_time_gap(&mut self, previous: &mut u32, time: u32) {
        put_varint(&mut self.out.gaps, ((time - *previous) / self.scale.resolution).into());
        *previous = time;
    }

    fn add_times(&mut self, times: TimeRange) {
        put_varint(&mut self.out.times, times.min.wrapping_sub(self.scale.base_ns()) as u64);
        put_varint(&mut self.out.times, times.max.wrapping_sub(times.min) as u64);
    }

    fn add_text(&mut self, text: &str) {
        self.add_len(text.len());
        self.out.texts.extend_from_slice(text.as_bytes());
    }

    fn add_len(&mut self, len: usize) {
        put_varint(&mut self.out.structure, len as u64);
    }
}

/// Checks what tallies rely on: that patterns and buckets exist, and that counts lie within the times of their series.
struct SummaryDecoder<'c> {
    input: SummaryColumns<&'c [u8]>,
    scale: TimeScale,
}

impl SummaryDecoder<'_> {
    fn read_summary(mut self, labels: Vec<Labels>) -> Option<LogSummary> {
        let patterns = self.read_list(self.input.structure.len(), Self::read_pattern)?;
        let streams = labels.into_iter().map(|labels| self.read_stream(labels, patterns.len()));
        let streams: Vec<StreamSummary> = streams.collect::<Option<_>>()?;
        let summary = LogSummary::new(self.scale.resolution.into(), patterns, streams);
        self.input.structure.is_empty().then_some(summary)
    }

    fn read_pattern(&mut self) -> Option<LinePattern> {
        let severity = *LineSeverity::ALL.get(read_number::<usize>(&mut self.input.structure)?)?;
        let kind = *KINDS.get(read_number::<usize>(&mut self.input.structure)?)?;
        let flags = read_number::<usize>(&mut self.input.structure)?;
        let has_level = flags & 1 == 1;
        let preceded_by = *PRECEDING_ERRORS.get(flags >> 1)?;
        Some(LinePattern {
            severity,
            kind,
            has_level,
            preceded_by,
            title: self.read_text()?,
            endpoint: self.read_text()?,
        })
    }

    fn read_stream(&mut self, labels: Labels, pattern_count: usize) -> Option<StreamSummary> {
        let series = self.read_list(self.input.counts.len(), |decoder| decoder.read_series(pattern_count))?;
        let read_release = |decoder: &mut Self| Some((decoder.read_text()?, decoder.read_times()?));
        let releases = self.read_list(self.input.times.len(), read_release)?;
        Some(StreamSummary { labels, series, releases, durations: self.read_request_durations()? })
    }

    fn read_request_durations(&mut self) -> Option<Vec<RequestDurations>> {
        let mut time = self.scale.round_down(self.scale.first_second);
        self.read_list(self.input.counts.len(), |decoder| {
            time = decoder.scale.advance(time, read_number(&mut decoder.input.gaps)?)?;
            let len: usize = read_number(&mut decoder.input.counts)?;
            Some(RequestDurations { time, encoded: decoder.input.counts.split_off(..len)?.into() })
        })
    }

    fn read_series(&mut self, pattern_count: usize) -> Option<CountSeries> {
        let pattern = read_number(&mut self.input.structure).filter(|id| (*id as usize) < pattern_count)?;
        let times = self.read_times()?;
        let last_second = u32::try_from(to_seconds(times.max)).ok()?;
        let mut time = self.scale.round_down(u32::try_from(to_seconds(times.min)).ok()?);
        let counts = self.read_list(self.input.counts.len(), |decoder| {
            time = decoder.scale.advance(time, read_number(&mut decoder.input.gaps)?)?;
            Some((time, read_number(&mut decoder.input.counts)?))
        })?;
        let durations = self.read_durations()?;
        let has_guessed_unit = read_number::<usize>(&mut self.input.structure)? > 0;
        let values = MaskedValues(self.read_text()?.into());
        (time <= last_second).then_some(CountSeries { pattern, times, counts, durations, has_guessed_unit, values })
    }

    fn read_durations(&mut self) -> Option<Vec<DurationCount>> {
        let len = self.read_len(self.input.counts.len())?;
        let mut durations = Vec::with_capacity(len);
        let mut time = self.scale.round_down(self.scale.first_second);
        while durations.len() < len {
            time = self.scale.advance(time, read_number(&mut self.input.gaps)?)?;
            let mut bucket = 0u8;
            for _ in 0..self.read_len(len - durations.len())? {
                bucket = bucket.checked_add(read_number(&mut self.input.gaps)?)?;
                durations.push(DurationCount { time, bucket, count: read_number(&mut self.input.counts)? });
            }
            if usize::from(bucket) >= DURATION_BUCKETS {
                return None;
            }
        }
        Some(durations)
    }

    fn read_times(&mut self) -> Option<TimeRange> {
        let min = self.scale.base_ns().wrapping_add(read_number::<u64>(&mut self.input.times)? as i64);
        let max = min.checked_add_unsigned(read_number(&mut self.input.times)?)?;
        Some(TimeRange::new(min, max))
    }

    fn read_text(&mut self) -> Option<String> {
        let len = self.read_len(self.input.texts.len())?;
        let text = self.input.texts.split_off(..len)?;
        std::str::from_utf8(text).ok().map(str::to_owned)
    }

    /// `max_len` bounds the memory that is reserved: it is the length of a column of which each item takes a byte.
    fn read_list<T>(&mut self, max_len: usize, mut read_item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let len = self.read_len(max_len)?;
        let mut items = Vec::with_capacity(len);
        for _ in 0..len {
            items.push(read_item(self)?);
        }
        Some(items)
    }

    fn read_len(&mut self, max_len: usize) -> Option<usize> {
        read_number(&mut self.input.structure).filter(|len| *len <= max_len)
    }
}

#[inline]
fn read_number<T: TryFrom<u64>>(column: &mut &[u8]) -> Option<T> {
    T::try_from(read_varint(column).ok()?).ok()
}

#[cfg(test)]
mod tests;
