//! The result of a query.

use crate::column::{ColumnCell, SeriesColumn, StepGrid, is_absent};
use model::{Histogram, Labels};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::sync::Arc;

/// The value of a query. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq)]
pub enum QueryValue {
    /// One float per step. An instant query has one step.
    Scalar(Vec<(i64, f64)>),
    String {
        time_ms: i64,
        text: String,
    },
    Vector(Vec<InstantSample>),
    Matrix(Vec<SeriesPoints>),
}

impl QueryValue {
    /// The approximate size in bytes until the answer is sent. The text of a matrix is written while it is sent, so
    /// only the text of other values counts.
    pub fn size(&self) -> usize {
        match self {
            QueryValue::Scalar(points) => 64 * points.len(),
            QueryValue::String { text, .. } => 2 * text.len(),
            QueryValue::Vector(samples) => samples.iter().map(|sample| 192 + 2 * sample.labels.packed().len()).sum(),
            QueryValue::Matrix(series) => series.iter().map(SeriesPoints::size).sum(),
        }
    }
}

/// One series of an instant vector.
#[derive(Debug, Clone, PartialEq)]
pub struct InstantSample {
    pub labels: Labels,
    pub time_ms: i64,
    pub value: SampleValue,
}

#[derive(Debug, Clone, PartialEq)]
pub enum SampleValue {
    Float(f64),
    Histogram(Arc<Histogram>),
}

/// One series of a matrix. Floats and histograms are separate, each ascending by time.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SeriesPoints {
    pub labels: Option<Labels>,
    pub points: Vec<(i64, f64)>,
    pub histograms: Vec<(i64, Arc<Histogram>)>,
}

impl SeriesPoints {
    pub fn labels(&self) -> Labels {
        self.labels.clone().unwrap_or_else(Labels::empty)
    }

    /// The approximate size in memory in bytes, for budgets.
    pub fn size(&self) -> usize {
        let buckets = |h: &Histogram| 8 * (h.positive.len() + h.negative.len() + h.positive_spans.len());
        let histograms: usize = self.histograms.iter().map(|(_, h)| 208 + buckets(h)).sum();
        80 + 16 * self.points.len() + histograms
    }

    pub fn compare_labels(&self, other: &SeriesPoints) -> Ordering {
        self.labels.cmp(&other.labels)
    }

    /// Converts the steps that have a value to points.
    pub fn from_column(column: &SeriesColumn, grid: StepGrid) -> SeriesPoints {
        let floats = column.floats().iter().filter(|value| !is_absent(**value)).count();
        let points = Vec::with_capacity(floats);
        let mut series = SeriesPoints { labels: Some(column.labels.clone()), points, histograms: Vec::new() };
        for step in 0..grid.steps {
            match column.get(step) {
                ColumnCell::Absent => {}
                ColumnCell::Float(value) => series.points.push((grid.time(step), value)),
                ColumnCell::Histogram(h) => series.histograms.push((grid.time(step), Arc::new(h.to_model()))),
            }
        }
        series
    }
}

impl InstantSample {
    /// Converts the first step of a series. Returns `None` if it has no value.
    pub fn from_column(column: &SeriesColumn, time_ms: i64) -> Option<InstantSample> {
        let value = match column.get(0) {
            ColumnCell::Absent => return None,
            ColumnCell::Float(value) => SampleValue::Float(value),
            ColumnCell::Histogram(h) => SampleValue::Histogram(Arc::new(h.to_model())),
        };
        Some(InstantSample { labels: column.labels.clone(), time_ms, value })
    }
}

/// The maximum number of infos. Each new one is compared with all others, and a query can have one for every metric.
const MAX_INFOS: usize = 1000;

/// Warnings and infos of a query, each once, in the order in which they appeared. Only the first 1,000 infos are kept.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct QueryAnnotations {
    pub warnings: Vec<String>,
    pub infos: Vec<String>,
}

impl QueryAnnotations {
    pub fn add_warning(&mut self, text: String) {
        if !self.warnings.contains(&text) {
            self.warnings.push(text);
        }
    }

    pub fn add_info(&mut self, text: String) {
        if self.infos.len() < MAX_INFOS && !self.infos.contains(&text) {
            self.infos.push(text);
        }
    }

    /// Adds the annotations of another evaluation.
    pub fn extend(&mut self, other: QueryAnnotations) {
        other.warnings.into_iter().for_each(|text| self.add_warning(text));
        other.infos.into_iter().for_each(|text| self.add_info(text));
    }

    pub fn is_empty(&self) -> bool {
        self.warnings.is_empty() && self.infos.is_empty()
    }
}

/// The value of a query and its annotations.
#[derive(Debug, Clone, PartialEq)]
pub struct QueryAnswer {
    pub value: QueryValue,
    pub annotations: QueryAnnotations,
}
