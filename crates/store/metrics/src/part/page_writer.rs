//! Writes pages, which have the samples of consecutive series. Series with similar numbers share a stream.

use super::frame::FrameWriter;
use super::numbers::NumberEncoder;
use super::values::{self, EncodedValues, ValueEncoder, estimate_bits};
use crate::error::MetricStoreError;
use crate::histogram;
use block::EncodingForm;
use bytes::Bytes;
use encoding::varint::{put_bytes, put_signed, put_varint};
use model::{SeriesSamples, TimeRange};

/// Flags of a series in a page.
pub mod flag {
    pub const KIND: u8 = 7;
    pub const SPECIAL: u8 = 1 << 3;
    pub const STARTS: u8 = 1 << 4;
    pub const HISTOGRAMS: u8 = 1 << 5;
    pub const SCALED: u8 = 1 << 6;
    pub const SHIFTED: u8 = 1 << 7;
}

/// A stream takes series of similar residual sizes until it has this many numbers.
const MIN_STREAM_NUMBERS: usize = 1024;
/// A stream number takes one byte.
const MAX_STREAMS: usize = 255;

/// Encodes one page after the other, with reused buffers.
pub struct PageWriter {
    form: EncodingForm,
    value_encoder: ValueEncoder,
    series: Vec<UnwrittenSeries>,
    residuals: Vec<i64>,
    scratch: Vec<i64>,
    histograms: Vec<u8>,
    times: TimeRange,
}

impl Default for PageWriter {
    fn default() -> PageWriter {
        PageWriter {
            form: EncodingForm::Compact,
            value_encoder: ValueEncoder::default(),
            series: Vec::new(),
            residuals: Vec::new(),
            scratch: Vec::new(),
            histograms: Vec::new(),
            times: TimeRange::EMPTY,
        }
    }
}

struct UnwrittenSeries {
    /// One more than the number of the time vector of the floats, or 0 without floats.
    times: u32,
    encoding: Option<EncodedValues>,
    /// Average size of a residual in bits.
    residual_bits: u8,
    /// Range in the residuals of the page.
    residuals: std::ops::Range<usize>,
    starts: Vec<(u64, i64)>,
    histogram_times: u32,
    histogram_starts: Vec<(u64, i64)>,
}

/// Length, checksum, series and times of a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageEntry {
    pub series: u32,
    pub times: TimeRange,
    pub len: u64,
    pub crc: u32,
}

impl PageWriter {
    /// Starts an empty page.
    pub fn start(&mut self, form: EncodingForm) {
        self.form = form;
        self.value_encoder.start_page();
        self.series.clear();
        self.residuals.clear();
        self.histograms.clear();
        self.times = TimeRange::EMPTY;
    }

    /// Adds the next series. `times` and `histogram_times` are the numbers of its time vectors, if it has such samples.
    pub fn push(&mut self, series: &SeriesSamples, times: Option<u32>, histogram_times: Option<u32>) {
        let from = self.residuals.len();
        let encoding = times.map(|times| match self.form {
            EncodingForm::Compact => self.value_encoder.encode(&series.values, times, &mut self.scratch),
            EncodingForm::Plain => values::encode_plainly(&series.values, &mut self.scratch),
        });
        let mut residual_bits = 0;
        if let Some(encoding) = encoding.as_ref().filter(|encoding| encoding.kind.has_residuals()) {
            let count = self.scratch.len().max(1) as u64;
            if self.form == EncodingForm::Compact {
                residual_bits = (estimate_bits(&self.scratch).div_ceil(count)) as u8;
            }
            debug_assert_eq!(self.scratch.len() + 1, series.values.len(), "{:?}", encoding.kind);
            self.residuals.extend_from_slice(&self.scratch);
        }
        for sample in &series.histograms {
            match self.form {
                EncodingForm::Compact => histogram::encode(&sample.value, &mut self.histograms),
                EncodingForm::Plain => histogram::encode_plainly(&sample.value, &mut self.histograms),
            }
        }
        let number = |times: Option<u32>| times.map_or(0, |number| number + 1);
        self.series.push(UnwrittenSeries {
            times: number(times),
            encoding,
            residual_bits,
            residuals: from..self.residuals.len(),
            starts: start_runs(series.starts.iter().copied()),
            histogram_times: number(histogram_times),
            histogram_starts: start_runs(series.histograms.iter().map(|h| h.start)),
        });
        let covered = &mut self.times;
        series.times.first().into_iter().chain(series.times.last()).for_each(|&time| covered.include(time));
        let histograms = &series.histograms;
        histograms.first().into_iter().chain(histograms.last()).for_each(|h| covered.include(h.time));
    }

    pub fn finish(
        &mut self,
        frames: &mut FrameWriter,
        numbers: &mut NumberEncoder,
    ) -> Result<(PageEntry, Bytes), MetricStoreError> {
        let mut out = Vec::new();
        let (stream_of, streams) = self.assign_streams();
        let meta = self.encode_meta(&stream_of, streams.len());
        let mut packed = Vec::with_capacity(meta.len() / 2);
        frames.put(&meta, self.form, &mut packed)?;
        put_bytes(&mut out, &packed);
        for members in &streams {
            self.scratch.clear();
            let mut groups = Vec::with_capacity(members.len());
            for &member in members {
                let own = &self.residuals[self.series[member].residuals.clone()];
                self.scratch.extend_from_slice(own);
                groups.push(own.len());
            }
            numbers.put(&self.scratch, &groups, self.form, &mut out)?;
        }
        if !self.histograms.is_empty() {
            frames.put(&self.histograms, self.form, &mut out)?;
        }
        let series = self.series.len() as u32;
        Ok((PageEntry { series, times: self.times, len: out.len() as u64, crc: crc32c::crc32c(&out) }, out.into()))
    }

    /// Returns the stream of each series, and the series of each stream in order.
    fn assign_streams(&self) -> (Vec<u8>, Vec<Vec<usize>>) {
        let mut by_class: Vec<usize> =
            (0..self.series.len()).filter(|&at| !self.series[at].residuals.is_empty()).collect();
        by_class.sort_by_key(|&at| self.series[at].residual_bits);
        let mut streams: Vec<Vec<usize>> = Vec::new();
        let mut filled = usize::MAX;
        let mut class = 0;
        for at in by_class {
            let series = &self.series[at];
            let full = filled >= MIN_STREAM_NUMBERS && series.residual_bits != class || filled == usize::MAX;
            if full && streams.len() < MAX_STREAMS {
                streams.push(Vec::new());
                filled = 0;
            }
            if let Some(stream) = streams.last_mut() {
                stream.push(at);
            }
            filled += series.residuals.len();
            class = series.residual_bits;
        }
        let mut stream_of = vec![0; self.series.len()];
        for (number, stream) in (0u8..).zip(&mut streams) {
            stream.sort_unstable();
            stream.iter().for_each(|&at| stream_of[at] = number);
        }
        (stream_of, streams)
    }

    fn encode_meta(&self, stream_of: &[u8], streams: usize) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.series.len() * 12);
        let mut last = 0;
        let mut last_histogram = 0;
        for series in &self.series {
            put_signed(&mut out, i64::from(series.times) - last);
            last = i64::from(series.times);
        }
        out.extend(self.series.iter().map(UnwrittenSeries::flags));
        let encodings = || self.series.iter().filter_map(|series| series.encoding.as_ref());
        out.extend(encodings().map(|encoding| encoding.scale).filter(|&scale| scale > 0));
        out.extend(encodings().map(|encoding| encoding.shift).filter(|&shift| shift > 0));
        out.push(streams as u8);
        if streams > 1 {
            let with = self.series.iter().zip(stream_of).filter(|(series, _)| !series.residuals.is_empty());
            out.extend(with.map(|(_, &stream)| stream));
        }
        encodings().for_each(|encoding| encoding.write(&mut out));
        for series in &self.series {
            put_runs(&mut out, &series.starts);
            if series.histogram_times > 0 {
                put_signed(&mut out, i64::from(series.histogram_times) - last_histogram);
                last_histogram = i64::from(series.histogram_times);
                put_varint(&mut out, u64::from(!series.histogram_starts.is_empty()));
                put_runs(&mut out, &series.histogram_starts);
            }
        }
        out
    }
}

impl UnwrittenSeries {
    fn flags(&self) -> u8 {
        let mut flags = 0;
        if let Some(encoding) = &self.encoding {
            flags |= encoding.kind as u8;
            flags |= if encoding.special.is_empty() { 0 } else { flag::SPECIAL };
            flags |= if encoding.scale > 0 { flag::SCALED } else { 0 };
            flags |= if encoding.shift > 0 { flag::SHIFTED } else { 0 };
        }
        flags |= if self.starts.is_empty() { 0 } else { flag::STARTS };
        flags | if self.histogram_times > 0 { flag::HISTOGRAMS } else { 0 }
    }
}

/// Groups equal start timestamps into runs. Returns none if all are 0.
fn start_runs(starts: impl Iterator<Item = i64>) -> Vec<(u64, i64)> {
    let mut runs: Vec<(u64, i64)> = Vec::new();
    for start in starts {
        match runs.last_mut() {
            Some((len, last)) if *last == start => *len += 1,
            _ => runs.push((1, start)),
        }
    }
    if matches!(runs[..], [(_, 0)]) { Vec::new() } else { runs }
}

fn put_runs(out: &mut Vec<u8>, runs: &[(u64, i64)]) {
    let mut last = 0i64;
    for &(len, start) in runs {
        put_varint(out, len);
        put_signed(out, start.wrapping_sub(last));
        last = start;
    }
}
