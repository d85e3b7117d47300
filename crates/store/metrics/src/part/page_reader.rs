//! Reads the series of a page one by one, and decodes only what is needed.

use super::frame;
use super::numbers;
use super::page_cache::{PagePiece, PartPieces};
use super::page_layout::{PageLayout, PageSeries, TimeVectors};
use super::series_iter::SeriesProjection;
use super::values::EncodedValues;
use crate::error::{MetricStoreError, corrupt};
use crate::histogram::{self, HistogramPool, HistogramTotals, TotalsDecoder};
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use model::rows::HistogramSample;
use model::{SeriesSamples, SharedTimes, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// An opened page. A stream is decoded when the first of its series is read.
pub struct PageReader {
    data: Bytes,
    layout: Arc<PageLayout>,
    /// Decoded for the first series that needs them, freed after the last one.
    streams: Vec<Option<Arc<Vec<i64>>>>,
    caching: PageCaching,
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
    histograms: HistogramPool,
}

impl PageBuffers {
    fn memory_bytes(&self) -> usize {
        8 * (self.numbers.capacity() + self.wholes.capacity() + self.values.capacity()) + self.histograms.memory_bytes()
    }
}

/// How a page uses the cache.
#[derive(Default)]
pub struct PageCaching {
    pub pieces: PartPieces,
    pub page: usize,
    /// Whether decoded streams are added to it.
    pub keeps_streams: bool,
}

/// The histograms of all series of a page, one after the other.
struct PageHistograms {
    packed: Bytes,
    unpacked: Option<Vec<u8>>,
    /// By series, if only these are needed, and their size in bytes.
    totals: Option<Arc<(Vec<HistogramTotals>, usize)>>,
    /// The next series, and the position of its histograms.
    next_series: usize,
    offset: usize,
}

impl PageReader {
    /// Reads the series descriptions of a page. `count` is the number of series by the directory.
    pub fn open(
        data: &Bytes,
        count: u32,
        mut buffers: PageBuffers,
        caching: PageCaching,
        vectors: &mut impl TimeVectors,
    ) -> Result<PageReader, MetricStoreError> {
        let piece = PagePiece::Layout { page: caching.page };
        let layout = caching
            .pieces
            .get_or_decode(piece, PageLayout::memory_bytes, || PageLayout::decode(data, count, vectors))?;
        let streams = vec![None; layout.streams.len()];
        let packed = data.slice(layout.histograms_offset..);
        let histograms = PageHistograms { packed, unpacked: None, totals: None, next_series: 0, offset: 0 };
        // The first series has no previous one.
        buffers.wholes.clear();
        Ok(PageReader { data: data.clone(), layout, streams, caching, histograms, next: 0, buffers })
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
        let encoding = self.layout.all_series.get(position).and_then(|opened| opened.encoding.as_ref());
        if projection.presence_only && encoding.is_none_or(EncodedValues::knows_stale_markers) {
            return self.read_presence(position, range, projection, vectors);
        }

        let Some(opened) = self.layout.all_series.get(position) else { return corrupt("a page has no such series") };
        let has_starts = !opened.starts.is_empty();
        let histograms = if projection.totals_only && opened.histogram_times.is_some() {
            let totals = self.histograms.totals(&self.layout.all_series, &self.caching, vectors)?;
            self.buffers.histograms.rewind();
            totals[position].samples(range, &mut self.buffers.histograms)?
        } else {
            self.histograms.read_series(&self.layout.all_series, position, vectors)?
        };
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
        while from > self.next && self.layout.all_series.get(from).is_some_and(PageSeries::may_need_previous) {
            from -= 1;
        }
        for at in from..position {
            let Some(number) = self.layout.all_series.get(at).filter(|s| s.encoding.is_some()).and_then(|s| s.times)
            else {
                continue;
            };
            let n = vectors.time_count(number)?;
            self.decode_stream_of(at, vectors)?;
            let Some((encoding, residuals)) = series_residuals(&self.layout.all_series, &self.streams, at, n)? else {
                continue;
            };
            encoding.decode_wholes(n, residuals, &mut self.buffers.wholes)?;
        }
        self.next = position + 1;

        self.decode_stream_of(position, vectors)?;
        let Some((encoding, residuals)) =
            series_residuals(&self.layout.all_series, &self.streams, position, times.len())?
        else {
            return Ok(series);
        };
        let PageBuffers { numbers, wholes, values, .. } = &mut self.buffers;
        values.clear();
        encoding.decode(times.len(), residuals, wholes, values)?;
        let Range { start: from, end: to } = within;
        let stream = usize::from(self.layout.all_series[position].stream);
        if self.layout.streams.get(stream).is_some_and(|stream| stream.last_series <= position) {
            // Keep the larger buffer.
            let done = self.streams[stream].take().and_then(Arc::into_inner).unwrap_or_default();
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
                series.starts = expand_runs(&self.layout.all_series[position].starts, times.len())[from..to].to_vec();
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
        let Some(opened) = self.layout.all_series.get(position) else { return corrupt("a page has no such series") };
        let mut series = SeriesSamples::default();
        if opened.histogram_times.is_some() {
            series.histograms = self.histograms.read_series(&self.layout.all_series, position, vectors)?;
            series.histograms.retain(|h| range.contains(h.time));
        }
        let Some((number, encoding)) = opened.times.zip(opened.encoding.as_ref()) else { return Ok(series) };
        let times = vectors.get(number)?;
        let within = projected_range(&times, range, projection);
        series.values = encoding.presence_values(within.clone());
        series.times = SharedTimes::shared(&times, within);
        Ok(series)
    }

    pub fn into_layout(self) -> Arc<PageLayout> {
        self.layout
    }

    /// Memory used by the page, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let numbers: usize = self.streams.iter().flatten().map(|numbers| numbers.capacity()).sum();
        let histograms = self.histograms.unpacked.as_ref().map_or(0, Vec::capacity)
            + self.histograms.totals.as_ref().map_or(0, |totals| totals.1);
        self.layout.all_series.len() * size_of::<PageSeries>() + 8 * numbers + histograms + self.buffers.memory_bytes()
    }

    /// Releases the buffers for the next page.
    pub fn into_buffers(self) -> PageBuffers {
        self.buffers
    }

    /// Decodes the stream of a series unless that is done.
    fn decode_stream_of(&mut self, position: usize, vectors: &mut impl TimeVectors) -> Result<(), MetricStoreError> {
        let opened = &self.layout.all_series[position];
        let number = opened.stream;
        let Some(stream) = self.layout.streams.get(usize::from(number)).filter(|_| opened.has_residuals()) else {
            return Ok(());
        };
        let piece = PagePiece::Stream { page: self.caching.page, stream: number };
        let decoded = &mut self.streams[usize::from(number)];
        if decoded.is_none() {
            *decoded = self.caching.pieces.get(piece);
        }

        if decoded.is_none() {
            let mut lengths = Vec::new();
            for other in self.layout.all_series.iter().filter(|other| other.stream == number && other.has_residuals()) {
                if let Some(times) = other.times {
                    lengths.push(vectors.time_count(times)?.saturating_sub(1));
                }
            }
            let mut numbers = std::mem::take(&mut self.buffers.numbers);
            numbers::decode_run((stream.method, &self.data[stream.bytes.clone()]), &lengths, &mut numbers)?;
            let numbers = decoded.insert(Arc::new(numbers));
            if self.caching.keeps_streams {
                self.caching.pieces.insert(piece, numbers, size_of::<i64>() * numbers.capacity());
            }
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
    streams: &'p [Option<Arc<Vec<i64>>>],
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
    let from = opened.stream_offset as usize;
    match stream.as_ref().and_then(|all| all.get(from..from + n - 1)) {
        Some(own) => Ok(Some((encoding, own))),
        None => corrupt("a stream is too short"),
    }
}

impl PageHistograms {
    /// Returns the totals of each series.
    fn totals(
        &mut self,
        all: &[PageSeries],
        caching: &PageCaching,
        vectors: &mut impl TimeVectors,
    ) -> Result<&[HistogramTotals], MetricStoreError> {
        let piece = PagePiece::Totals { page: caching.page };
        let totals = match self.totals.take() {
            Some(totals) => totals,
            None => caching.pieces.get_or_decode(piece, |(_, bytes)| *bytes, || self.decode_totals(all, vectors))?,
        };
        Ok(&self.totals.insert(totals).0)
    }

    fn decode_totals(
        &self,
        all: &[PageSeries],
        vectors: &mut impl TimeVectors,
    ) -> Result<(Vec<HistogramTotals>, usize), MetricStoreError> {
        let data = frame::open(&self.packed)?;
        let mut cursor = ByteCursor::new(&data);
        let mut decoder = TotalsDecoder::default();
        let mut totals = Vec::with_capacity(all.len());
        for series in all {
            if let Some(number) = series.histogram_times {
                let times = vectors.get(number)?;
                let starts = expand_runs(&series.histogram_starts, times.len());
                for (at, &time) in times.iter().enumerate() {
                    decoder.push(time, starts.get(at).copied().unwrap_or(0), &mut cursor)?;
                }
            }
            totals.push(decoder.finish());
        }

        let bytes = totals.iter().map(HistogramTotals::memory_bytes).sum();
        Ok((totals, bytes))
    }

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

fn expand_runs(runs: &[(usize, i64)], n: usize) -> Vec<i64> {
    let mut starts = Vec::with_capacity(n);
    runs.iter().for_each(|&(len, start)| starts.extend(std::iter::repeat_n(start, len)));
    starts
}
