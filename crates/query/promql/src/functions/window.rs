//! A window of samples, and the annotations of functions.

use eval::{annotation::with_metric_name, binary::OwnedCell, histogram::NativeHistogram};
use std::sync::Arc;

/// The samples of one series in one window. Floats and histograms are separate, both ascending, without duplicate
/// times.
#[derive(Debug, Clone, Copy)]
pub struct SampleWindow<'a> {
    /// Milliseconds.
    pub times: &'a [i64],
    /// The number of floats of the series before this window.
    pub offset: usize,
    pub values: &'a [f64],
    /// Start times, one per float, 0 if unknown. Can be empty.
    pub starts: &'a [i64],
    /// If it is not 0, repeated floats are left out; see [`model::SeriesSamples::repeat_ms`].
    pub repeat_ms: i64,
    /// The value before each decrease, if the decreases are known.
    pub drops: Option<&'a [f64]>,
    pub histograms: &'a [HistogramPoint],
    /// The start of the window in milliseconds, exclusive.
    pub start: i64,
    /// The end of the window in milliseconds, inclusive.
    pub end: i64,
}

#[derive(Debug, Clone)]
pub struct HistogramPoint {
    pub time: i64,
    /// 0 if unknown.
    pub start: i64,
    pub value: Arc<NativeHistogram>,
    /// How many histograms right before this one are known to lead up to it as one counter: without a reset, and with
    /// the same schema and start time.
    pub steady_run: usize,
}

/// A float or a histogram.
#[derive(Debug, Clone, Copy)]
pub enum SamplePoint<'a> {
    Float(f64),
    Histogram(&'a Arc<NativeHistogram>),
}

impl SamplePoint<'_> {
    pub fn to_cell(self) -> OwnedCell {
        match self {
            SamplePoint::Float(value) => OwnedCell::Float(value),
            SamplePoint::Histogram(histogram) => OwnedCell::Histogram(Arc::clone(histogram)),
        }
    }
}

impl<'a> SampleWindow<'a> {
    pub fn len(&self) -> usize {
        self.times.len() + self.histograms.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns how many samples a float stands for: itself, and its repetitions that are left out.
    #[inline]
    pub fn weight(&self, at: usize) -> usize {
        let is_repeated = self.repeat_ms > 0 && self.starts.get(at + 1) == self.starts.get(at);
        if is_repeated { ((self.times[at + 1] - self.times[at]) / self.repeat_ms) as usize } else { 1 }
    }

    /// Returns the number of samples, including those that are left out.
    pub fn sample_count(&self) -> usize {
        if self.repeat_ms == 0 {
            return self.len();
        }
        let mut count = 0;
        let mut first = 0;
        while let Some(start) = self.starts.get(first) {
            let end = first + self.starts[first..].partition_point(|other| other == start).max(1);
            count += 1 + (self.times[end - 1] - self.times[first]) / self.repeat_ms;
            first = end;
        }
        count as usize
    }

    /// Returns the times and values of the floats, including those that are left out.
    pub fn floats(&self) -> impl Iterator<Item = (i64, f64)> {
        (0..self.times.len()).flat_map(move |at| {
            (0..self.weight(at) as i64).map(move |repeat| (self.times[at] + repeat * self.repeat_ms, self.values[at]))
        })
    }

    /// Returns the first sample: time, start time and value.
    pub fn first(&self) -> Option<(i64, i64, SamplePoint<'a>)> {
        self.points_from(0, 0).next()
    }

    pub fn last(&self) -> Option<(i64, i64, SamplePoint<'a>)> {
        let floats = self.times.len().saturating_sub(1);
        let histograms = self.histograms.len().saturating_sub(1);
        let mut points = self.points_from(floats, histograms);
        let last = points.next();
        points.next().or(last)
    }

    /// Returns the last two samples, if there are two.
    pub fn last_two(&self) -> Option<[(i64, i64, SamplePoint<'a>); 2]> {
        let floats = self.times.len().saturating_sub(2);
        let histograms = self.histograms.len().saturating_sub(2);
        let mut found = None;
        let mut before = None;
        for point in self.points_from(floats, histograms) {
            found = before.map(|before| [before, point]);
            before = Some(point);
        }
        found
    }

    /// Returns all samples by time: time, start time and value.
    pub fn points(&self) -> impl Iterator<Item = (i64, i64, SamplePoint<'a>)> + use<'a> {
        self.points_from(0, 0)
    }

    /// Returns the samples by time, without the first `floats` floats and `histograms` histograms.
    fn points_from(
        &self,
        mut floats: usize,
        mut histograms: usize,
    ) -> impl Iterator<Item = (i64, i64, SamplePoint<'a>)> + use<'a> {
        let window = *self;
        std::iter::from_fn(move || {
            let float = window.times.get(floats);
            let histogram = window.histograms.get(histograms);
            if float.is_some_and(|t| histogram.is_none_or(|h| *t < h.time)) {
                let at = floats;
                floats += 1;
                let start = window.starts.get(at).copied().unwrap_or(0);
                return Some((window.times[at], start, SamplePoint::Float(window.values[at])));
            }
            let histogram = histogram?;
            histograms += 1;
            Some((histogram.time, histogram.start, SamplePoint::Histogram(&histogram.value)))
        })
    }

    pub fn is_mixed(&self) -> bool {
        !self.times.is_empty() && !self.histograms.is_empty()
    }
}

/// Collects the annotations of a function for one series.
pub struct WindowAnnotations<'a> {
    /// The metric name of the series.
    pub metric: &'a str,
    pub items: Vec<WindowAnnotation>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WindowAnnotation {
    pub is_info: bool,
    pub text: String,
}

pub const MIXED_SAMPLES: &str = "encountered a mix of histograms and floats";
pub const MIXED_SCHEMAS: &str = "vector contains a mix of histograms with exponential and custom buckets schemas";
pub const IGNORED_HISTOGRAMS: &str = "ignored histograms in a range containing both floats and histograms";

impl<'a> WindowAnnotations<'a> {
    pub fn new(metric: &'a str) -> WindowAnnotations<'a> {
        WindowAnnotations { metric, items: Vec::new() }
    }

    fn push(&mut self, remark: WindowAnnotation) {
        if !self.items.contains(&remark) {
            self.items.push(remark);
        }
    }

    pub fn warn(&mut self, text: impl Into<String>) {
        self.push(WindowAnnotation { is_info: false, text: text.into() });
    }

    pub fn inform(&mut self, text: impl Into<String>) {
        self.push(WindowAnnotation { is_info: true, text: text.into() });
    }

    /// Adds a warning that ends with the metric name.
    pub fn warn_about_metric(&mut self, text: &str) {
        self.warn(with_metric_name(text, self.metric));
    }

    pub fn inform_about_metric(&mut self, text: &str) {
        self.inform(with_metric_name(text, self.metric));
    }

    pub fn warn_not_counter(&mut self) {
        self.warn(format!("this native histogram metric is not a counter: {:?}", self.metric));
    }

    pub fn warn_not_gauge(&mut self) {
        self.warn(format!("this native histogram metric is not a gauge: {:?}", self.metric));
    }

    pub fn inform_bounds_reconciled(&mut self, during: &'static str) {
        self.inform(eval::annotation::EvalAnnotation::BoundsReconciled { during }.text());
    }
}
