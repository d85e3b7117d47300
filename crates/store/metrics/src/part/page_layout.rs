//! Decodes the descriptions of the series of a page, and finds its streams.

use super::frame;
use super::numbers;
use super::page_writer::flag;
use super::values::{EncodedValues, ValueKind};
use crate::error::{MetricStoreError, corrupt};
use encoding::cursor::ByteCursor;
use std::ops::Range;
use std::sync::Arc;

/// Access to time vectors by number.
pub trait TimeVectors {
    fn get(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError>;

    /// Returns the length of a vector, if possible without decoding it.
    fn time_count(&mut self, number: u32) -> Result<usize, MetricStoreError>;
}

pub struct PageLayout {
    pub all_series: Vec<PageSeries>,
    pub streams: Vec<NumberStream>,
    /// Position of the frame of histograms in the page.
    pub histograms_offset: usize,
}

/// Numbers of consecutive samples, and their start timestamp.
type StartRuns = Box<[(usize, i64)]>;

pub struct PageSeries {
    pub times: Option<u32>,
    pub encoding: Option<EncodedValues>,
    pub stream: u8,
    /// Position of its residuals in the stream.
    pub stream_offset: u32,
    pub starts: StartRuns,
    pub histogram_times: Option<u32>,
    pub histogram_starts: StartRuns,
}

impl PageSeries {
    pub fn has_residuals(&self) -> bool {
        self.encoding.as_ref().is_some_and(|shape| shape.kind.has_residuals())
    }

    pub fn may_need_previous(&self) -> bool {
        // A series without floats keeps the decimals of the series before it.
        self.encoding.as_ref().is_none_or(|shape| shape.kind == ValueKind::Bucket)
    }
}

pub struct NumberStream {
    pub method: u8,
    /// Its place in the page.
    pub bytes: Range<usize>,
    pub last_series: usize,
}

impl PageLayout {
    /// `count` is the number of series by the directory.
    pub fn decode(data: &[u8], count: u32, vectors: &mut impl TimeVectors) -> Result<PageLayout, MetricStoreError> {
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
        let mut all_numbers = 0usize;
        let mut positions = Vec::with_capacity(lens.len());
        for at in 0..lens.len() {
            let n = residuals(at)?;
            let stream = if streams > 1 && n > 0 { meta.read_u8()? } else { 0 };
            let Some(filled) = counts.get_mut(usize::from(stream)) else {
                return corrupt("a series refers to an unknown stream");
            };
            positions.push((stream, *filled));
            *filled = filled.saturating_add(n);
            all_numbers = all_numbers.saturating_add(n);
            if all_numbers > numbers::max_page_numbers(data.len()) || (n > 0 && streams == 0) {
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
                stream_offset: position as u32,
                starts: Box::default(),
                histogram_times: None,
                histogram_starts: Box::default(),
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
            let end = data.len() - cursor.len();
            Ok(NumberStream { method, bytes: end - run.len()..end, last_series: 0 })
        };
        let mut streams = counts[..streams].iter().map(&mut stream).collect::<Result<Vec<_>, MetricStoreError>>()?;
        for (at, series) in all_series.iter().enumerate().filter(|(_, series)| series.has_residuals()) {
            if let Some(stream) = streams.get_mut(usize::from(series.stream)) {
                stream.last_series = at;
            }
        }
        Ok(PageLayout { all_series, streams, histograms_offset: data.len() - cursor.len() })
    }

    pub fn memory_bytes(&self) -> usize {
        let series_bytes = |series: &PageSeries| {
            let special = series.encoding.as_ref().map_or(0, |encoding| size_of_val(&encoding.special[..]));
            size_of::<PageSeries>() + special + size_of_val(&*series.starts) + size_of_val(&*series.histogram_starts)
        };
        self.all_series.iter().map(series_bytes).sum::<usize>() + size_of_val(&self.streams[..])
    }
}

/// Reads runs of start timestamps until they cover `n` samples.
fn read_runs(cursor: &mut ByteCursor<'_>, n: usize) -> Result<StartRuns, MetricStoreError> {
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
    Ok(runs.into())
}
