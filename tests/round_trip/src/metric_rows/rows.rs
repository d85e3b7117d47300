//! The plain model of stored metrics. Floats are kept as bits, so that NaNs compare.

use super::Part;
use crate::choices::RandomChoices;
use model::{Histogram, Labels, Matcher, MetricMetadata, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
pub struct MetricRows {
    pub series: BTreeMap<Labels, ExpectedSeries>,
    pub metadata: BTreeSet<MetricMetadata>,
}

#[derive(Debug, Clone, Default)]
pub struct ExpectedSeries {
    /// By time.
    pub samples: BTreeMap<i64, SampleRow>,
    /// Sorted by time.
    pub exemplars: Vec<DrawnExemplar>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SampleRow {
    pub start: i64,
    pub value: DrawnValue,
}

#[derive(Debug, Clone, PartialEq)]
pub enum DrawnValue {
    Float(u64),
    Histogram(Arc<Histogram>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct DrawnExemplar {
    pub time: i64,
    pub bits: u64,
    pub labels: Labels,
}

impl MetricRows {
    /// Reads parts that have no sample in common.
    pub fn read(parts: &[Part], matchers: &[Matcher], range: TimeRange) -> MetricRows {
        let mut rows = MetricRows::default();
        for part in parts {
            for series in part.select(matchers, range).expect("selects") {
                let series = series.expect("decodes");
                assert_eq!(series.times.len(), series.values.len());
                assert!(series.times.is_sorted() && series.histograms.is_sorted_by_key(|sample| sample.time));
                let own = rows.series.entry(series.labels()).or_default();
                for (at, (time, value)) in series.times.iter().zip(&series.values).enumerate() {
                    let start = if series.starts.is_empty() { 0 } else { series.starts[at] };
                    own.add_read(*time, start, DrawnValue::Float(value.to_bits()));
                }
                for sample in series.histograms {
                    own.add_read(sample.time, sample.start, DrawnValue::Histogram(sample.value));
                }
            }
            for (labels, exemplars) in part.exemplars(matchers, range).expect("decodes") {
                let own = &mut rows.series.entry(labels).or_default().exemplars;
                for exemplar in exemplars {
                    own.push(DrawnExemplar {
                        time: exemplar.time,
                        bits: exemplar.value.to_bits(),
                        labels: exemplar.labels,
                    });
                }
            }
            rows.metadata.extend(part.metadata().expect("decodes"));
        }
        rows
    }

    /// Of two samples with the same time, the older one stays.
    pub fn add_newer(&mut self, newer: MetricRows) {
        for (labels, series) in newer.series {
            let own = self.series.entry(labels).or_default();
            for (time, sample) in series.samples {
                own.samples.entry(time).or_insert(sample);
            }
            own.exemplars.extend(series.exemplars);
            own.exemplars.sort_by_key(|exemplar| exemplar.time);
        }
        self.metadata.extend(newer.metadata);
    }

    /// Metadata has neither labels nor a time, so all of it stays.
    pub fn select(&self, matchers: &[Matcher], range: TimeRange) -> MetricRows {
        let mut selected = MetricRows { series: BTreeMap::new(), metadata: self.metadata.clone() };
        for (labels, series) in self.series.iter().filter(|(labels, _)| Matcher::all_match(matchers, *labels)) {
            let mut series = series.clone();
            series.samples.retain(|time, _| range.contains(*time));
            series.exemplars.retain(|exemplar| range.contains(exemplar.time));
            if !series.is_empty() {
                selected.series.insert(labels.clone(), series);
            }
        }
        selected
    }

    /// Returns the time of some sample, or 0.
    pub fn draw_time(&self, choices: &mut RandomChoices) -> i64 {
        let Some(series) = self.series.values().nth(choices.below(self.series.len().max(1))) else { return 0 };
        series.samples.keys().nth(choices.below(series.samples.len().max(1))).copied().unwrap_or(0)
    }

    /// Names the first difference.
    pub fn assert_equals(&self, want: &MetricRows) {
        assert_eq!(Vec::from_iter(self.series.keys()), Vec::from_iter(want.series.keys()));
        for ((labels, got), want) in self.series.iter().zip(want.series.values()) {
            for (got, want) in got.samples.iter().zip(&want.samples) {
                assert_eq!(got, want, "a sample of {labels}");
            }
            assert_eq!(got.samples.len(), want.samples.len(), "the samples of {labels}");
            assert_eq!(got.exemplars, want.exemplars, "the exemplars of {labels}");
        }
        assert_eq!(self.metadata, want.metadata);
    }
}

impl ExpectedSeries {
    pub fn is_empty(&self) -> bool {
        self.samples.is_empty() && self.exemplars.is_empty()
    }

    fn add_read(&mut self, time: i64, start: i64, value: DrawnValue) {
        assert!(self.samples.insert(time, SampleRow { start, value }).is_none(), "two samples at {time}");
    }
}
