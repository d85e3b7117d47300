//! What a parser reports.

use crate::label_buffer::LabelBuffer;
use crate::series::ServedSeries;
use model::Histogram;
use std::ops::Range;

#[derive(Debug, Clone, Copy)]
pub enum ExpositionItem<'a> {
    Sample(&'a ServedSample<'a>),
    /// Follows the samples that belong to a family.
    FamilyEnd(&'a MetricFamily),
}

#[derive(Debug)]
pub struct ServedSample<'a> {
    pub series: ServedSeries<'a>,
    pub value: ExposedValue<'a>,
    /// Unix milliseconds.
    pub time: Option<i64>,
    /// The type of its family; `None` if it belongs to none.
    pub kind: Option<MetricKind>,
    pub exemplars: &'a ExemplarList,
}

#[derive(Debug, Clone, Copy)]
pub enum ExposedValue<'a> {
    Float(f64),
    Histogram(&'a Histogram),
}

/// The numbers are those of remote write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MetricKind {
    #[default]
    Unknown = 0,
    Counter = 1,
    Gauge = 2,
    Histogram = 3,
    GaugeHistogram = 4,
    Summary = 5,
    Info = 6,
    StateSet = 7,
}

#[derive(Debug, Default)]
pub struct MetricFamily {
    pub name: String,
    pub kind: MetricKind,
    pub help: String,
    pub unit: String,
}

impl MetricFamily {
    pub(crate) fn clear(&mut self) {
        self.name.clear();
        self.kind = MetricKind::Unknown;
        self.help.clear();
        self.unit.clear();
    }
}

/// The exemplars of a sample. Only a native histogram can have several.
#[derive(Debug, Default)]
pub struct ExemplarList {
    pub(crate) labels: LabelBuffer,
    exemplars: Vec<(Range<usize>, f64, Option<i64>)>,
}

impl ExemplarList {
    pub fn is_empty(&self) -> bool {
        self.exemplars.is_empty()
    }

    /// The labels as served, the value, and the time in Unix milliseconds.
    pub fn iter(&self) -> impl Iterator<Item = (impl Iterator<Item = (&str, &str)>, f64, Option<i64>)> {
        self.exemplars.iter().map(|(labels, value, time)| (self.labels.range(labels.clone()), *value, *time))
    }

    pub(crate) fn clear(&mut self) {
        self.labels.clear();
        self.exemplars.clear();
    }

    /// Adds an exemplar with the labels that were added since the last one.
    pub(crate) fn push(&mut self, value: f64, time: Option<i64>) {
        let start = self.exemplars.last().map_or(0, |(labels, ..)| labels.end);
        self.exemplars.push((start..self.labels.len(), value, time));
    }
}
