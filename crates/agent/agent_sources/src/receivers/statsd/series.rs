//! The aggregated value of one series.

use super::histogram::CumulativeHistogram;
use super::line::{Measurement, StatsdKind, StatsdLine};
use model::Histogram;
use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;
use wire::prometheus::write::{put_histogram, put_sample};

#[derive(Debug)]
pub enum SeriesValue {
    /// Since the series began.
    Counter(f64),
    Gauge(f64),
    /// The values of this interval, by their times in Unix milliseconds.
    TimedGauge(BTreeMap<i64, f64>),
    /// Hashes of the members of this interval.
    Set(HashSet<u64>),
    /// In seconds.
    Timer(Box<CumulativeHistogram>),
    Histogram(Box<CumulativeHistogram>),
}

impl SeriesValue {
    pub fn new(kind: StatsdKind) -> SeriesValue {
        match kind {
            StatsdKind::Counter => SeriesValue::Counter(0.0),
            StatsdKind::Gauge => SeriesValue::Gauge(0.0),
            StatsdKind::TimedGauge => SeriesValue::TimedGauge(BTreeMap::new()),
            StatsdKind::Set => SeriesValue::Set(HashSet::new()),
            StatsdKind::Timer => SeriesValue::Timer(Box::default()),
            StatsdKind::Histogram => SeriesValue::Histogram(Box::default()),
        }
    }

    pub fn kind(&self) -> StatsdKind {
        match self {
            SeriesValue::Counter(_) => StatsdKind::Counter,
            SeriesValue::Gauge(_) => StatsdKind::Gauge,
            SeriesValue::TimedGauge(_) => StatsdKind::TimedGauge,
            SeriesValue::Set(_) => StatsdKind::Set,
            SeriesValue::Timer(_) => StatsdKind::Timer,
            SeriesValue::Histogram(_) => StatsdKind::Histogram,
        }
    }

    /// How many values it holds until the end of the interval.
    pub fn held_values(&self) -> usize {
        match self {
            SeriesValue::TimedGauge(values) => values.len(),
            SeriesValue::Set(members) => members.len(),
            _ => 0,
        }
    }

    /// The line must be of the same kind.
    pub fn add(&mut self, line: &StatsdLine<'_>, has_gauge_deltas: bool) {
        for measurement in &line.measurements {
            match (&mut *self, *measurement) {
                (SeriesValue::Set(members), Measurement::Member(member)) => {
                    members.insert(members.hasher().hash_one(member));
                }
                (_, Measurement::Member(_)) => {}
                (_, Measurement::Number { value, weight, has_sign }) => match self {
                    SeriesValue::Counter(total) => *total += value * weight,
                    SeriesValue::Gauge(current) if has_sign && has_gauge_deltas => *current += value,
                    SeriesValue::Gauge(current) => *current = value,
                    SeriesValue::TimedGauge(values) => values.extend(line.time.map(|time| (time, value))),
                    SeriesValue::Timer(histogram) => histogram.observe(value / 1000.0, weight),
                    SeriesValue::Histogram(histogram) => histogram.observe(value, weight),
                    SeriesValue::Set(_) => {}
                },
            }
        }
    }

    /// Appends the samples of an interval to a `TimeSeries`, and returns their number. A cumulative series gets a zero
    /// at `start_time`, without which `increase()` would miss its first events.
    pub fn finish_interval(&mut self, out: &mut Vec<u8>, start_time: Option<i64>, time: i64) -> u64 {
        match self {
            SeriesValue::Counter(total) => {
                start_time.inspect(|start| put_sample(out, *start, 0.0));
                put_sample(out, time, *total);
                1 + u64::from(start_time.is_some())
            }
            SeriesValue::Timer(histogram) | SeriesValue::Histogram(histogram) => {
                let sample = histogram.to_sample();
                let Histogram { schema, zero_threshold, .. } = sample;
                let zero = || Histogram { schema, zero_threshold, ..Histogram::default() };
                start_time.inspect(|start| put_histogram(out, *start, &zero()));
                put_histogram(out, time, &sample);
                1 + u64::from(start_time.is_some())
            }
            SeriesValue::Gauge(current) => {
                put_sample(out, time, *current);
                1
            }
            SeriesValue::Set(members) => {
                put_sample(out, time, std::mem::take(members).len() as f64);
                1
            }
            SeriesValue::TimedGauge(values) => {
                let values = std::mem::take(values);
                values.iter().for_each(|(time, value)| put_sample(out, *time, *value));
                values.len() as u64
            }
        }
    }
}
