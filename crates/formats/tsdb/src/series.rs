//! A series as its source has it, and its conversion to samples.

use crate::error::{SourceDamage, TsdbError, check_size};
use model::histogram::ResetHint;
use model::rows::HistogramSample;
use model::{ByteSize, Histogram, Labels, SeriesSamples, TimeRange};
use std::sync::Arc;
use wire::prometheus::chunk::{ChunkSamples, DecodedChunk, decode_samples};

/// Eight million floats.
const MAX_DECODED_BYTES: ByteSize = ByteSize::mib(128);

/// What one block or one frame of a response has of a series.
pub struct SourceSeries {
    pub labels: Labels,
    /// The name of the block or endpoint.
    pub(crate) origin: Arc<str>,
    pub(crate) chunks: Vec<SourceChunk>,
    pub(crate) deleted: Vec<TimeRange>,
}

impl SourceSeries {
    /// `samples` are Unix milliseconds and values, the oldest first.
    pub fn of_floats(labels: Labels, origin: Arc<str>, samples: Vec<(i64, f64)>) -> SourceSeries {
        SourceSeries {
            labels,
            origin,
            chunks: vec![SourceChunk::Decoded(ChunkSamples::Floats(samples))],
            deleted: Vec::new(),
        }
    }

    pub fn memory_bytes(&self) -> usize {
        let chunks: usize = self.chunks.iter().map(SourceChunk::memory_bytes).sum();
        size_of::<SourceSeries>() + self.labels.packed().len() + chunks
    }
}

pub(crate) enum SourceChunk {
    Encoded { kind: u64, data: Box<[u8]> },
    Decoded(ChunkSamples),
}

impl SourceChunk {
    pub fn memory_bytes(&self) -> usize {
        let content = match self {
            SourceChunk::Encoded { data, .. } => data.len(),
            SourceChunk::Decoded(samples) => sample_bytes(samples),
        };
        size_of::<SourceChunk>() + content
    }
}

fn sample_bytes(samples: &ChunkSamples) -> usize {
    match samples {
        ChunkSamples::Floats(floats) => size_of_val(&floats[..]),
        ChunkSamples::Histograms(histograms) => histograms.iter().map(|(_, value)| value.memory_bytes()).sum(),
    }
}

struct DecodedSample<T> {
    time: i64,
    /// The start timestamp, or 0.
    start: i64,
    value: T,
}

pub struct SeriesDecoder {
    range: TimeRange,
    floats: Vec<DecodedSample<f64>>,
    histograms: Vec<DecodedSample<Histogram>>,
    series_bytes: u64,
    /// The samples in the range so far, including repeated and deleted ones.
    pub read_samples: u64,
    pub damage: SourceDamage,
}

impl SeriesDecoder {
    pub fn new(range: TimeRange) -> SeriesDecoder {
        let damage = SourceDamage::new();
        SeriesDecoder { range, floats: Vec::new(), histograms: Vec::new(), series_bytes: 0, read_samples: 0, damage }
    }

    /// Joins the copies of one series. Of the samples with one time, the first float stays, or else the first histogram.
    pub fn decode(&mut self, copies: &[SourceSeries]) -> SeriesSamples {
        self.floats.clear();
        self.series_bytes = 0;
        for copy in copies {
            for chunk in &copy.chunks {
                if let Err(error) = self.add_chunk(chunk, &copy.deleted) {
                    self.damage.entry(copy.origin.clone()).or_insert(error);
                }
            }
        }

        drop_repeats(&mut self.floats);
        drop_repeats(&mut self.histograms);

        let times: Vec<i64> = self.floats.iter().map(|sample| sample.time).collect();
        let values = self.floats.iter().map(|sample| sample.value).collect();
        let has_starts = self.floats.iter().any(|sample| sample.start != 0);
        let starts = if has_starts { self.floats.iter().map(|sample| sample.start).collect() } else { Vec::new() };
        let histograms = self.histograms.drain(..).filter(|sample| times.binary_search(&sample.time).is_err());
        SeriesSamples {
            labels: copies.first().map(|copy| copy.labels.clone()),
            histograms: histograms.map(to_stored_histogram).collect(),
            times: times.into(),
            values,
            starts,
            ..SeriesSamples::default()
        }
    }

    fn add_chunk(&mut self, chunk: &SourceChunk, deleted: &[TimeRange]) -> Result<(), TsdbError> {
        check_size("one decoded day of a series", self.series_bytes, MAX_DECODED_BYTES)?;
        let DecodedChunk { samples, starts } = match chunk {
            SourceChunk::Encoded { kind, data } => decode_samples(*kind, data)?,
            SourceChunk::Decoded(samples) => samples.clone().into(),
        };
        self.series_bytes += sample_bytes(&samples) as u64;
        self.read_samples += match samples {
            ChunkSamples::Floats(floats) => append_kept(&mut self.floats, floats, &starts, self.range, deleted),
            ChunkSamples::Histograms(histograms) => {
                append_kept(&mut self.histograms, histograms, &starts, self.range, deleted)
            }
        };
        Ok(())
    }
}

/// Returns the number of samples in the range.
fn append_kept<T>(
    out: &mut Vec<DecodedSample<T>>,
    samples: Vec<(i64, T)>,
    starts: &[i64],
    range: TimeRange,
    deleted: &[TimeRange],
) -> u64 {
    let mut count = 0;
    for (index, (time, value)) in samples.into_iter().enumerate() {
        if !range.contains(time) {
            continue;
        }
        count += 1;
        if !deleted.iter().any(|deleted| deleted.contains(time)) {
            out.push(DecodedSample { time, start: starts.get(index).copied().unwrap_or(0), value });
        }
    }
    count
}

fn drop_repeats<T>(samples: &mut Vec<DecodedSample<T>>) {
    if !samples.is_sorted_by(|a, b| a.time < b.time) {
        samples.sort_by_key(|sample| sample.time);
        samples.dedup_by_key(|sample| sample.time);
    }
}

/// A hint about a reset refers to the sample before it in its chunk, which need not precede it any more.
fn to_stored_histogram(sample: DecodedSample<Histogram>) -> HistogramSample {
    let DecodedSample { time, start, mut value } = sample;
    if value.reset != ResetHint::Gauge {
        value.reset = ResetHint::Unknown;
    }
    HistogramSample { time, start, value: Arc::new(value) }
}

#[cfg(test)]
mod tests;
