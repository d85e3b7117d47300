//! Decodes the samples that generations have of a series. Chunks are copied under a lock and decoded without it.

use super::MetricGeneration;
use super::series_chunks::{ChunkMemory, OwnedSample, SeriesChunks};
use crate::chunk::{ChunkValue, for_each_sample};
use crate::histogram::{self, HistogramPool, TotalsDecoder};
use encoding::cursor::ByteCursor;
use hashbrown::HashSet;
use model::rows::HistogramSample;
use model::{SeriesSamples, SharedTimes, TimeRange};
use std::sync::Arc;

/// Maximum number of times in the vectors that are kept for reuse.
const MAX_KEPT_TIMES: usize = 1 << 16;

/// Reads series one after the other. Series with equal times share them.
#[derive(Default)]
pub struct SampleReader {
    copied: CopiedSamples,
    decoded: DecodedSamples,
}

/// A copy of samples of one series in one generation.
#[derive(Default)]
pub struct CopiedSamples {
    /// Bytes of chunks.
    pub main: Vec<u8>,
    pub late: Vec<u8>,
    /// Sorted by time.
    pub single: Vec<(i64, OwnedSample)>,
}

/// Collects ascending samples.
#[derive(Default)]
struct DecodedSamples {
    times: Vec<i64>,
    values: Vec<f64>,
    starts: Vec<i64>,
    histograms: Vec<HistogramSample>,
    known_times: KnownTimes,
    /// Takes the histograms if only their totals are needed.
    totals: Option<TotalsDecoder>,
    pool: HistogramPool,
    /// Whether samples were added to a series that had later ones.
    has_interleaved: bool,
}

/// Recently returned time vectors.
#[derive(Default)]
struct KnownTimes {
    last: Arc<[i64]>,
    all: HashSet<Arc<[i64]>>,
    count: usize,
}

impl SampleReader {
    /// Returns the samples of a series within `ranges`, and possibly others between them, without labels. Ranges must
    /// be ascending and must not overlap. Of two samples with the same time, that of the earlier generation wins.
    pub fn read(&mut self, generations: &[Arc<MetricGeneration>], series: u32, ranges: &[TimeRange]) -> SeriesSamples {
        let mut all = SeriesSamples::default();
        let (Some(first), Some(last)) = (ranges.first(), ranges.last()) else { return all };
        let span = first.union(*last);
        let SampleReader { copied, decoded } = self;
        for generation in generations {
            copied.fill(generation, series, |chunks, memory, out| chunks.copy_samples(memory, ranges, out));
            for bytes in [&copied.main, &copied.late] {
                for_each_sample(bytes, span.max, |time, start, value| {
                    if time >= span.min {
                        decoded.push(time, start, value);
                    }
                });
                decoded.move_to(&mut all);
            }
            copied.single.iter().for_each(|(time, sample)| decoded.push(*time, sample.start, sample.value()));
            decoded.move_to(&mut all);
        }
        all
    }

    /// Like `read`, with [`SeriesProjection::totals_only`](crate::SeriesProjection::totals_only).
    pub fn read_totals(
        &mut self,
        generations: &[Arc<MetricGeneration>],
        series: u32,
        range: TimeRange,
    ) -> SeriesSamples {
        self.decoded.totals = Some(TotalsDecoder::default());
        self.decoded.has_interleaved = false;
        self.decoded.pool.rewind();
        let totals = self.join_totals(generations, series, range);
        self.decoded.totals = None;
        totals.unwrap_or_else(|| self.read(generations, series, &[range]))
    }

    /// Returns `None` if late samples may lie between others. Finding resets then needs all buckets.
    fn join_totals(
        &mut self,
        generations: &[Arc<MetricGeneration>],
        series: u32,
        range: TimeRange,
    ) -> Option<SeriesSamples> {
        let mut all = SeriesSamples::default();
        let mut newest = None;
        for generation in generations {
            let stripe = generation.read(MetricGeneration::stripe_of(series));
            let Some(chunks) = stripe.samples_of(series) else { continue };
            let Some(times) = chunks.times().filter(|times| times.overlaps(range)) else { continue };
            if newest.replace(times.max).is_some_and(|newest| times.min <= newest) {
                return None;
            }

            if let Some(totals) = chunks.totals() {
                all.histograms.append(&mut totals.samples(range, &mut self.decoded.pool).ok()?);
            } else {
                drop(stripe);
                // Samples may arrive meanwhile, so only the checked times are read.
                all.merge(self.read(std::slice::from_ref(generation), series, &[range.intersect(times)]));
            }
        }
        (!self.decoded.has_interleaved).then_some(all)
    }

    /// Like `read`, but returns only the newest sample within `range`.
    pub fn read_newest(
        &mut self,
        generations: &[Arc<MetricGeneration>],
        series: u32,
        range: TimeRange,
    ) -> SeriesSamples {
        let mut all = SeriesSamples::default();
        let SampleReader { copied, decoded } = self;
        for generation in generations {
            copied.fill(generation, series, |chunks, memory, out| chunks.copy_newest(memory, range, out));
            if let Some((time, start, value)) = copied.newest_until(range.max)
                && time >= range.min
                && (all.is_empty() || time > all.last_time())
            {
                all = SeriesSamples::default();
                decoded.push(time, start, value);
                decoded.move_to(&mut all);
            }
        }
        all
    }
}

impl CopiedSamples {
    /// Replaces the content with what `copy` takes of a series.
    fn fill(
        &mut self,
        generation: &MetricGeneration,
        series: u32,
        copy: impl FnOnce(&SeriesChunks, &ChunkMemory, &mut CopiedSamples),
    ) {
        self.main.clear();
        self.late.clear();
        self.single.clear();
        let stripe = generation.read(MetricGeneration::stripe_of(series));
        if let Some(chunks) = stripe.samples_of(series) {
            copy(chunks, &stripe.memory, self);
        }
    }

    fn newest_until(&self, until: i64) -> Option<(i64, i64, ChunkValue<'_>)> {
        let last_of = |bytes| {
            let mut last = None;
            for_each_sample(bytes, until, |time, start, value| last = Some((time, start, value)));
            last
        };
        let single = self.single.last().map(|(time, sample)| (*time, sample.start, sample.value()));
        // Of equal times, `max_by_key` returns the last.
        [single, last_of(&self.late), last_of(&self.main)].into_iter().flatten().max_by_key(|(time, ..)| *time)
    }
}

impl DecodedSamples {
    #[inline(always)]
    fn push(&mut self, time: i64, start: i64, value: ChunkValue<'_>) {
        match value {
            ChunkValue::Float(bits) => {
                if start != 0 {
                    if self.starts.len() < self.times.len() {
                        self.starts.resize(self.times.len(), 0);
                    }
                    self.starts.push(start);
                }
                self.times.push(time);
                self.values.push(f64::from_bits(bits));
            }
            ChunkValue::Histogram(bytes) => self.push_histogram(time, start, bytes),
        }
    }

    #[inline(never)]
    fn push_histogram(&mut self, time: i64, start: i64, bytes: &[u8]) {
        // This process wrote the bytes, so they are valid.
        if let Some(totals) = &mut self.totals {
            let _ = totals.push(time, start, &mut ByteCursor::new(bytes));
        } else if let Ok(value) = histogram::decode(&mut ByteCursor::new(bytes)) {
            self.histograms.push(HistogramSample { time, start, value: Arc::new(value) });
        }
    }

    /// Moves the samples to `series`, except those whose time it already has a sample for.
    fn move_to(&mut self, series: &mut SeriesSamples) {
        if let Some(totals) = &mut self.totals {
            self.histograms = totals.finish().samples(TimeRange::ALL, &mut self.pool).unwrap_or_default();
        }
        if self.times.is_empty() && self.histograms.is_empty() {
            return;
        }
        if !self.starts.is_empty() {
            self.starts.resize(self.times.len(), 0);
        }
        let more = SeriesSamples {
            labels: None,
            times: self.known_times.share(&self.times),
            values: self.values.clone(),
            starts: self.starts.clone(),
            histograms: std::mem::take(&mut self.histograms),
            repeat_ms: 0,
        };
        self.times.clear();
        self.values.clear();
        self.starts.clear();
        if series.is_empty() {
            *series = more;
        } else {
            let mut first_times =
                more.times.first().into_iter().chain(more.histograms.first().map(|sample| &sample.time));
            self.has_interleaved |= first_times.any(|time| *time <= series.last_time());
            series.merge(more);
        }
    }
}

impl KnownTimes {
    fn share(&mut self, times: &[i64]) -> SharedTimes {
        if *self.last != *times {
            self.last = match self.all.get(times) {
                Some(known) => known.clone(),
                None => self.add(times),
            };
        }
        SharedTimes::shared(&self.last, 0..times.len())
    }

    fn add(&mut self, times: &[i64]) -> Arc<[i64]> {
        if self.count > MAX_KEPT_TIMES {
            self.all.clear();
            self.count = 0;
        }
        let shared: Arc<[i64]> = times.into();
        self.count += times.len();
        self.all.insert(shared.clone());
        shared
    }
}
