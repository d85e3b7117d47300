//! Reads the series of a page one by one, and decodes only what is needed.

use super::frame;
use super::numbers;
use super::page_writer::flag;
use super::series_iter::SeriesProjection;
use super::time_vectors::MAX_TIMES;
use super::values::{EncodedValues, ValueKind};
use crate::error::{MetricStoreError, corrupt};
use crate::histogram;
use bytes::Bytes;
use model::rows::HistogramSample;
use model::{SeriesSamples, SharedTimes, TimeRange};
use std::ops::Range;
use std::sync::Arc;
use wire::cursor::ByteCursor;

/// Maximum number of values in one stream of a page. Pages end once they are full, so only the last series can exceed
/// the page size.
const MAX_STREAM_NUMBERS: usize = MAX_TIMES + (1 << 20);

/// An opened page. A stream is decoded when the first of its series is read.
pub struct PageReader {
    all_series: Vec<PageSeries>,
    streams: Vec<NumberStream>,
    histograms: PageHistograms,
    /// Position after the last series whose floats were decoded.
    next: usize,
    buffers: PageBuffers,
}

/// Buffers that the next page reuses.
#[derive(Default)]
pub struct PageBuffers {
    /// For the numbers of a stream.
    numbers: Vec<i64>,
    /// Decimals of the last series that was read.
    wholes: Vec<i64>,
    values: Vec<f64>,
}

impl PageBuffers {
    fn memory_bytes(&self) -> usize {
        8 * (self.numbers.capacity() + self.wholes.capacity() + self.values.capacity())
    }
}

struct PageSeries {
    times: Option<u32>,
    encoding: Option<EncodedValues>,
    stream: u8,
    /// Position of its residuals in the stream.
    stream_offset: usize,
    starts: Vec<(usize, i64)>,
    histogram_times: Option<u32>,
    histogram_starts: Vec<(usize, i64)>,
}

impl PageSeries {
    fn has_residuals(&self) -> bool {
        self.encoding.as_ref().is_some_and(|shape| shape.kind.has_residuals())
    }

    fn may_need_previous(&self) -> bool {
        // A series without floats keeps the decimals of the series before it.
        self.encoding.as_ref().is_none_or(|shape| shape.kind == ValueKind::Bucket)
    }
}

struct NumberStream {
    method: u8,
    data: Bytes,
    /// Decoded for the first series that needs it, freed after the last one.
    numbers: Option<Vec<i64>>,
    last_series: usize,
}

/// The histograms of all series of a page, one after the other.
struct PageHistograms {
    packed: Bytes,
    unpacked: Option<Vec<u8>>,
    /// The next series, and the position of its histograms.
    next_series: usize,
    offset: usize,
}

/// Access to time vectors by number.
pub trait TimeVectors {
    fn get(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError>;

    /// Returns the length of a vector, if possible without decoding it.
    fn time_count(&mut self, number: u32) -> Result<usize, MetricStoreError>;
}

impl PageReader {
    /// Reads the series descriptions of a page. `count` is the number of series by the directory.
    pub fn open(
        data: &Bytes,
        count: u32,
        mut buffers: PageBuffers,
        vectors: &mut impl TimeVectors,
    ) -> Result<PageReader, MetricStoreError> {
        let mut cursor = ByteCursor::new(data);
        let meta = frame::open(cursor.read_bytes()?)?;
        let mut meta = ByteCursor::new(&meta);
        if count as usize > meta.len() {
            return corrupt("a page has fewer series than the directory says");
        }
        let mut times = Vec::with_capacity(count as usize);
        let mut last = 0i64;
        for _ in 0..count {
            last = last.wrapping_add(meta.read_signed()?);
            times.push(u32::try_from(last).or(corrupt("a page refers to an invalid time vector"))?);
        }
        let flags = meta.read_slice(count as usize)?;
        let has = |times: u32, flag: u8, flags: u8| times > 0 && flags & flag != 0;
        let with = |flag: u8| times.iter().zip(flags).filter(|(times, flags)| has(**times, flag, **flags)).count();
        let mut scales = meta.read_slice(with(flag::SCALED))?.iter().copied();
        let mut shifts = meta.read_slice(with(flag::SHIFTED))?.iter().copied();
        let streams = usize::from(meta.read_u8()?);
        let lens = times.iter().map(|&times| if times > 0 { vectors.time_count(times - 1) } else { Ok(0) });
        let lens = lens.collect::<Result<Vec<usize>, MetricStoreError>>()?;
        let residuals = |at: usize| -> Result<usize, MetricStoreError> {
            let with = times[at] > 0 && ValueKind::from_code(flags[at] & flag::KIND)?.has_residuals();
            Ok(if with { lens[at].saturating_sub(1) } else { 0 })
        };
        let mut counts = vec![0usize; streams.max(1)];
        let mut positions = Vec::with_capacity(lens.len());
        for at in 0..lens.len() {
            let n = residuals(at)?;
            let stream = if streams > 1 && n > 0 { meta.read_u8()? } else { 0 };
            let Some(filled) = counts.get_mut(usize::from(stream)) else {
                return corrupt("a series refers to an unknown stream");
            };
            positions.push((stream, *filled));
            *filled = filled.saturating_add(n);
            if *filled > MAX_STREAM_NUMBERS || (n > 0 && streams == 0) {
                return corrupt("a page has too many numbers");
            }
        }
        let mut all_series = Vec::with_capacity(lens.len());
        for (at, (stream, position)) in positions.into_iter().enumerate() {
            let flags = flags[at];
            let encoding = if times[at] > 0 {
                let scale = if flags & flag::SCALED != 0 { scales.next().unwrap_or(0) } else { 0 };
                let shift = if flags & flag::SHIFTED != 0 { shifts.next().unwrap_or(0) } else { 0 };
                Some(EncodedValues::read(
                    &mut meta,
                    ValueKind::from_code(flags & flag::KIND)?,
                    scale,
                    shift,
                    flags & flag::SPECIAL != 0,
                )?)
            } else {
                None
            };
            let times = times[at].checked_sub(1);
            all_series.push(PageSeries {
                times,
                encoding,
                stream,
                stream_offset: position,
                starts: Vec::new(),
                histogram_times: None,
                histogram_starts: Vec::new(),
            });
        }
        let mut last = 0i64;
        for (at, series) in all_series.iter_mut().enumerate() {
            if flags[at] & flag::STARTS != 0 {
                series.starts = read_runs(&mut meta, lens[at])?;
            }
            if flags[at] & flag::HISTOGRAMS != 0 {
                last = last.wrapping_add(meta.read_signed()?);
                let number = u32::try_from(last).ok().and_then(|n| n.checked_sub(1));
                let number =
                    number.ok_or(MetricStoreError::Corrupt { why: "a page refers to an invalid time vector" })?;
                series.histogram_times = Some(number);
                if meta.read_varint()? != 0 {
                    series.histogram_starts = read_runs(&mut meta, vectors.time_count(number)?)?;
                }
            }
        }
        let mut stream = |count: &usize| {
            let (method, run) = numbers::read_run(&mut cursor, *count)?;
            Ok(NumberStream { method, data: data.slice_ref(run), numbers: None, last_series: 0 })
        };
        let mut streams = counts[..streams].iter().map(&mut stream).collect::<Result<Vec<_>, MetricStoreError>>()?;
        for (at, series) in all_series.iter().enumerate().filter(|(_, series)| series.has_residuals()) {
            if let Some(stream) = streams.get_mut(usize::from(series.stream)) {
                stream.last_series = at;
            }
        }
        let packed = data.slice_ref(cursor.rest());
        let histograms = PageHistograms { packed, unpacked: None, next_series: 0, offset: 0 };
        // The first series has no previous one.
        buffers.wholes.clear();
        Ok(PageReader { all_series, streams, histograms, next: 0, buffers })
    }

    /// Returns the samples of a series within `range`, as far as the projection needs them, without labels. Series must
    /// be read in ascending order, always with the same projection.
    pub fn read_series(
        &mut self,
        position: u32,
        range: TimeRange,
        projection: &SeriesProjection,
        vectors: &mut impl TimeVectors,
    ) -> Result<SeriesSamples, MetricStoreError> {
        let position = position as usize;
        let encoding = self.all_series.get(position).and_then(|opened| opened.encoding.as_ref());
        if projection.presence_only && encoding.is_none_or(EncodedValues::knows_stale_markers) {
            return self.read_presence(position, range, projection, vectors);
        }

        let Some(opened) = self.all_series.get(position) else { return corrupt("a page has no such series") };
        let has_starts = !opened.starts.is_empty();
        let histograms = self.histograms.read_series(&self.all_series, position, vectors)?;
        let mut series = SeriesSamples { histograms, ..SeriesSamples::default() };
        series.histograms.retain(|h| range.contains(h.time));

        let Some(number) = opened.times else { return Ok(series) };
        let times = vectors.get(number)?;
        let within = projected_range(&times, range, projection);
        if within.is_empty() {
            return Ok(series);
        }

        // A bucket is stored relative to the series before it, which may be a bucket too.
        let mut from = position;
        while from > self.next && self.all_series.get(from).is_some_and(PageSeries::may_need_previous) {
            from -= 1;
        }
        for at in from..position {
            let Some(number) = self.all_series.get(at).filter(|s| s.encoding.is_some()).and_then(|s| s.times) else {
                continue;
            };
            let n = vectors.time_count(number)?;
            self.decode_stream_of(at, vectors)?;
            let Some((encoding, residuals)) = series_residuals(&self.all_series, &self.streams, at, n)? else {
                continue;
            };
            encoding.decode_wholes(n, residuals, &mut self.buffers.wholes)?;
        }
        self.next = position + 1;

        self.decode_stream_of(position, vectors)?;
        let Some((encoding, residuals)) = series_residuals(&self.all_series, &self.streams, position, times.len())?
        else {
            return Ok(series);
        };
        let PageBuffers { numbers, wholes, values } = &mut self.buffers;
        values.clear();
        encoding.decode(times.len(), residuals, wholes, values)?;
        let Range { start: from, end: to } = within;
        let stream = usize::from(self.all_series[position].stream);
        if let Some(stream) = self.streams.get_mut(stream).filter(|stream| stream.last_series <= position) {
            // Keep the larger buffer.
            let done = stream.numbers.take().unwrap_or_default();
            if done.capacity() > numbers.capacity() {
                *numbers = done;
            }
        }
        if from < to && to <= values.len() {
            series.times = SharedTimes::shared(&times, from..to);
            series.values = match to - from == values.len() {
                true => std::mem::take(values),
                false => values[from..to].to_vec(),
            };
            if has_starts {
                series.starts = expand_runs(&self.all_series[position].starts, times.len())[from..to].to_vec();
            }
        }
        Ok(series)
    }

    /// Returns the series with 0 for each float that is not a stale marker, without decoding any stream.
    fn read_presence(
        &mut self,
        position: usize,
        range: TimeRange,
        projection: &SeriesProjection,
        vectors: &mut impl TimeVectors,
    ) -> Result<SeriesSamples, MetricStoreError> {
        let Some(opened) = self.all_series.get(position) else { return corrupt("a page has no such series") };
        let mut series = SeriesSamples::default();
        if opened.histogram_times.is_some() {
            series.histograms = self.histograms.read_series(&self.all_series, position, vectors)?;
            series.histograms.retain(|h| range.contains(h.time));
        }
        let Some((number, encoding)) = opened.times.zip(opened.encoding.as_ref()) else { return Ok(series) };
        let times = vectors.get(number)?;
        let within = projected_range(&times, range, projection);
        series.values = encoding.presence_values(within.clone());
        series.times = SharedTimes::shared(&times, within);
        Ok(series)
    }

    /// Memory used by the page, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let numbers: usize = self.streams.iter().filter_map(|stream| stream.numbers.as_ref()).map(Vec::capacity).sum();
        let histograms = self.histograms.unpacked.as_ref().map_or(0, Vec::capacity);
        self.all_series.len() * size_of::<PageSeries>() + 8 * numbers + histograms + self.buffers.memory_bytes()
    }

    /// Releases the buffers for the next page.
    pub fn into_buffers(self) -> PageBuffers {
        self.buffers
    }

    /// Decodes the stream of a series unless that is done.
    fn decode_stream_of(&mut self, position: usize, vectors: &mut impl TimeVectors) -> Result<(), MetricStoreError> {
        let opened = &self.all_series[position];
        let number = opened.stream;
        let Some(stream) = self.streams.get_mut(usize::from(number)).filter(|_| opened.has_residuals()) else {
            return Ok(());
        };
        if stream.numbers.is_none() {
            let mut lengths = Vec::new();
            for other in self.all_series.iter().filter(|other| other.stream == number && other.has_residuals()) {
                if let Some(times) = other.times {
                    lengths.push(vectors.time_count(times)?.saturating_sub(1));
                }
            }
            let mut numbers = std::mem::take(&mut self.buffers.numbers);
            numbers::decode_run((stream.method, &stream.data), &lengths, &mut numbers)?;
            stream.numbers = Some(numbers);
        }
        Ok(())
    }
}

/// Returns the indexes of the times within the range that the projection needs.
fn projected_range(times: &[i64], range: TimeRange, projection: &SeriesProjection) -> Range<usize> {
    let to = times.partition_point(|&t| t <= range.max);
    let from = times.partition_point(|&t| t < range.min).min(to);
    if projection.newest_only && from < to { to - 1..to } else { from..to }
}

/// Returns the encoding of a series of `n` floats and its residuals. The stream must be decoded.
fn series_residuals<'p>(
    series: &'p [PageSeries],
    streams: &'p [NumberStream],
    position: usize,
    n: usize,
) -> Result<Option<(&'p EncodedValues, &'p [i64])>, MetricStoreError> {
    let Some((opened, encoding)) = series.get(position).and_then(|s| Some((s, s.encoding.as_ref()?))) else {
        return Ok(None);
    };
    if !encoding.kind.has_residuals() || n < 2 {
        return Ok(Some((encoding, &[])));
    }
    let Some(stream) = streams.get(usize::from(opened.stream)) else {
        return corrupt("a series refers to an unknown stream");
    };
    let all = stream.numbers.as_deref().unwrap_or_default();
    match all.get(opened.stream_offset..opened.stream_offset + n - 1) {
        Some(own) => Ok(Some((encoding, own))),
        None => corrupt("a stream is too short"),
    }
}

impl PageHistograms {
    /// Returns the histograms of a series. Series must be read in ascending order.
    fn read_series(
        &mut self,
        all: &[PageSeries],
        position: usize,
        vectors: &mut impl TimeVectors,
    ) -> Result<Vec<HistogramSample>, MetricStoreError> {
        if all[position].histogram_times.is_none() {
            return Ok(Vec::new());
        }
        let opened = match self.unpacked.take() {
            Some(opened) => opened,
            None => frame::open(&self.packed)?.into_owned(),
        };
        let data = self.unpacked.insert(opened);
        let mut cursor = ByteCursor::new(data.get(self.offset..).unwrap_or_default());
        let mut samples = Vec::new();
        while self.next_series <= position {
            let series = &all[self.next_series];
            let is_wanted = self.next_series == position;
            self.next_series += 1;
            let Some(number) = series.histogram_times else { continue };
            let times = vectors.get(number)?;
            let starts = if is_wanted { expand_runs(&series.histogram_starts, times.len()) } else { Vec::new() };
            for (at, &time) in times.iter().enumerate() {
                let value = histogram::decode(&mut cursor)?;
                if is_wanted {
                    let start = starts.get(at).copied().unwrap_or(0);
                    samples.push(HistogramSample { time, start, value: Arc::new(value) });
                }
            }
        }
        self.offset = data.len() - cursor.len();
        Ok(samples)
    }
}

/// Reads runs of start timestamps until they cover `n` samples.
fn read_runs(cursor: &mut ByteCursor<'_>, n: usize) -> Result<Vec<(usize, i64)>, MetricStoreError> {
    let mut all = 0usize;
    let mut start = 0i64;
    let mut runs = Vec::new();
    while all < n {
        let len = cursor.read_varint()? as usize;
        start = start.wrapping_add(cursor.read_signed()?);
        all = all.saturating_add(len);
        if len == 0 || all > n {
            return corrupt("the start timestamps of a series do not match its samples");
        }
        runs.push((len, start));
    }
    Ok(runs)
}

fn expand_runs(runs: &[(usize, i64)], n: usize) -> Vec<i64> {
    let mut starts = Vec::with_capacity(n);
    runs.iter().for_each(|&(len, start)| starts.extend(std::iter::repeat_n(start, len)));
    starts
}
