//! A short notation for series and results: `m{l="a"} 0+10x5`, `m{l="a"} 50`.

use eval::{
    source::{MemorySeries, SeriesIter, SourceError},
    value::{QueryValue, SampleValue},
};
use model::{
    Histogram, Labels, LabelsBuilder, Matcher, SeriesSamples, TimeRange,
    histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint},
    labels::METRIC_NAME,
    rows::{DELTA_START, HistogramSample, STALE_NAN_BITS},
};
use std::sync::Arc;

pub struct TestSeries {
    series: Vec<SeriesSamples>,
    /// The time of the last sample.
    pub last: i64,
}

/// Parses series with samples one minute apart from 0 on. `0+10x5` means 0 10 20 30 40 50, `_` no sample, `stale` a
/// stale marker, `7/30` the value 7 with a start time of 30 s, `7/delta` a delta, and `<…>` a histogram (see
/// [`parse_histogram`]).
pub fn parse_series(lines: &[&str]) -> TestSeries {
    let mut few = TestSeries { series: Vec::new(), last: 0 };
    for line in lines {
        let name_end = line.find(['{', ' ']).expect("a name");
        let labels_end = line.find('}').map_or(name_end, |at| at + 1);
        let mut labels = LabelsBuilder::default();
        labels.set(METRIC_NAME, &line[..name_end]);
        for pair in line[name_end..labels_end].trim_matches(['{', '}']).split(',').filter(|p| !p.is_empty()) {
            let (name, value) = pair.split_once('=').expect("a label");
            labels.set(name.trim(), value.trim_matches('"'));
        }
        let mut series = SeriesSamples::new(labels.build());
        for (minute, sample) in line[labels_end..].split_whitespace().flat_map(parse_samples).enumerate() {
            let time = minute as i64 * 60_000;
            few.last = few.last.max(time);
            match sample {
                WrittenSample::Missing => {}
                WrittenSample::Float(value) => {
                    series.times.push(time);
                    series.values.push(value);
                }
                WrittenSample::Started { value, start } => {
                    series.starts.resize(series.times.len(), 0);
                    series.starts.push(start);
                    series.times.push(time);
                    series.values.push(value);
                }
                WrittenSample::Histogram(value) => series.histograms.push(HistogramSample { time, start: 0, value }),
            }
        }
        if !series.starts.is_empty() {
            series.starts.resize(series.times.len(), 0);
        }
        few.series.push(series);
    }
    few
}

enum WrittenSample {
    Missing,
    Float(f64),
    Started { value: f64, start: i64 },
    Histogram(Arc<Histogram>),
}

fn number(text: &str) -> f64 {
    text.parse().unwrap_or_else(|_| panic!("{text} is not a number"))
}

fn parse_samples(word: &str) -> Vec<WrittenSample> {
    if let Some((value, start)) = word.split_once('/') {
        let start = if start == "delta" { DELTA_START } else { number(start) as i64 * 1000 };
        return vec![WrittenSample::Started { value: number(value), start }];
    }
    match (word, word.split_once('+').and_then(|(start, rest)| Some((start, rest.split_once('x')?)))) {
        ("_", _) => vec![WrittenSample::Missing],
        ("stale", _) => vec![WrittenSample::Float(f64::from_bits(STALE_NAN_BITS))],
        _ if word.starts_with('<') => vec![WrittenSample::Histogram(Arc::new(parse_histogram(word)))],
        (_, Some((start, (step, times)))) => (0..=times.parse::<u32>().expect("a count"))
            .map(|i| WrittenSample::Float(number(start) + f64::from(i) * number(step)))
            .collect(),
        _ => vec![WrittenSample::Float(number(word))],
    }
}

/// Parses `<sum=5;positive=1,2>`. The count is that of all buckets, plus `nan`. Exponential buckets begin just above 1 and just
/// below -1. With `bounds`, the buckets are custom ones.
fn parse_histogram(word: &str) -> Histogram {
    let mut histogram = Histogram::default();
    for field in word.trim_matches(['<', '>']).split(';') {
        let (name, list) = field.split_once('=').unwrap_or((field, "0"));
        let numbers: Vec<f64> = list.split(',').map(number).collect();
        match name {
            "sum" => histogram.sum = numbers[0],
            "schema" => histogram.schema = numbers[0] as i32,
            "zero" => histogram.zero_count = numbers[0],
            "threshold" => histogram.zero_threshold = numbers[0],
            "positive" => histogram.positive = numbers,
            "negative" => histogram.negative = numbers,
            "gauge" => histogram.reset = ResetHint::Gauge,
            "nan" => histogram.count = numbers[0],
            "reset" => histogram.reset = ResetHint::Yes,
            "no_reset" => histogram.reset = ResetHint::No,
            "stale" => histogram.sum = f64::from_bits(STALE_NAN_BITS),
            "bounds" => {
                histogram.schema = CUSTOM_BUCKETS;
                histogram.custom_values = numbers.into();
            }
            _ => panic!("a histogram has no field {name}"),
        }
    }
    let offset = if histogram.schema == CUSTOM_BUCKETS { 0 } else { 1 };
    let spans = |counts: &[f64]| match counts.len() {
        0 => Vec::new(),
        length => vec![BucketSpan { offset, length: length as u32 }],
    };
    histogram.positive_spans = spans(&histogram.positive);
    histogram.negative_spans = spans(&histogram.negative);
    histogram.count += histogram.zero_count + histogram.positive.iter().chain(&histogram.negative).sum::<f64>();
    histogram
}

impl TestSeries {
    /// Adds a series of histograms, one minute apart from 0 on.
    pub fn add_histograms(&mut self, line: &str, kinds: &[&str]) {
        let mut series = parse_series(&[&format!("{line} ")]).series.remove(0);
        for (minute, kind) in kinds.iter().enumerate() {
            let time = minute as i64 * 60_000;
            self.last = self.last.max(time);
            series.histograms.push(HistogramSample { time, start: 0, value: Arc::new(histogram(kind)) });
        }
        self.series.push(series);
    }

    /// Appends the histograms of another source to the first series, from a minute on.
    #[allow(dead_code)]
    pub fn append_histograms(&mut self, other: &TestSeries, minute: i64) {
        let later = other.series[0].histograms.iter().filter(|h| h.time >= minute * 60_000);
        self.series[0].histograms.extend(later.cloned());
        self.last = self.last.max(other.last);
    }
}

fn histogram(kind: &str) -> Histogram {
    let spans = vec![BucketSpan { offset: -1, length: 2 }, BucketSpan { offset: 1, length: 1 }];
    let exponential = Histogram {
        count: 12.0,
        sum: 18.0,
        zero_count: 2.0,
        zero_threshold: 0.001,
        positive_spans: spans.clone(),
        positive: vec![1.0, 2.0, 3.0],
        negative_spans: spans.clone(),
        negative: vec![1.0, 2.0, 1.0],
        ..Histogram::default()
    };
    let custom = Histogram {
        schema: CUSTOM_BUCKETS,
        count: 6.0,
        sum: 9.0,
        positive_spans: vec![BucketSpan { offset: 0, length: 3 }],
        positive: vec![1.0, 2.0, 3.0],
        custom_values: [1.0, 2.0].into(),
        ..Histogram::default()
    };
    match kind {
        "finer" => Histogram { schema: 3, ..exponential },
        "custom" => custom,
        "other custom" => Histogram { custom_values: [0.5, 2.0, 9.0].into(), ..custom },
        "gauge" => Histogram { reset: ResetHint::Gauge, ..exponential },
        "reset" => Histogram { reset: ResetHint::Yes, count: 1.0, ..exponential },
        "wide zero" => Histogram { zero_threshold: 3.0, ..exponential },
        "broken" => Histogram {
            schema: 99,
            zero_threshold: f64::NAN,
            count: f64::NEG_INFINITY,
            sum: f64::NAN,
            positive_spans: vec![
                BucketSpan { offset: i32::MAX, length: u32::MAX },
                BucketSpan { offset: i32::MIN, length: 3 },
            ],
            positive: vec![f64::NAN, -1.0, f64::INFINITY],
            negative_spans: vec![BucketSpan { offset: i32::MIN, length: 2 }],
            ..exponential
        },
        _ => exponential,
    }
}

impl MemorySeries for TestSeries {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let matchers = matchers.to_vec();
        let chosen = self.series.iter().filter(move |s| Matcher::all_match(&matchers, &s.labels()));
        Ok(Box::new(chosen.filter_map(move |series| {
            let mut cut = SeriesSamples { labels: series.labels.clone(), ..SeriesSamples::default() };
            for (index, time) in series.times.iter().enumerate().filter(|(_, time)| range.contains(**time)) {
                cut.times.push(*time);
                cut.values.push(series.values[index]);
                cut.starts.extend(series.starts.get(index));
            }
            cut.histograms = series.histograms.iter().filter(|h| range.contains(h.time)).cloned().collect();
            (!cut.is_empty()).then_some(Ok(cut))
        })))
    }
}

/// Rounds to six digits, which is enough to compare results.
pub fn text(value: f64) -> String {
    if value.is_nan() {
        return "NaN".into();
    }
    let rounded: f64 = format!("{value:.5e}").parse().expect("a number");
    rounded.to_string()
}

fn name(labels: &Labels) -> String {
    let rest = labels.with(METRIC_NAME, "");
    let braces = if rest.is_empty() { String::new() } else { rest.to_string() };
    format!("{}{braces}", labels.metric_name())
}

/// Formats each series of a result as a line. Points of a matrix have their time in seconds.
pub fn format_answer(value: &QueryValue) -> Vec<String> {
    let at = |(time, value): &(i64, f64)| format!("{}@{}", text(*value), time / 1000);
    match value {
        QueryValue::Scalar(points) => points.iter().map(|p| text(p.1)).collect(),
        QueryValue::String { text, .. } => vec![text.clone()],
        QueryValue::Vector(samples) => samples
            .iter()
            .map(|s| match &s.value {
                SampleValue::Float(value) => format!("{} {}", name(&s.labels), text(*value)),
                SampleValue::Histogram(h) => format!("{} histogram of {}", name(&s.labels), text(h.count)),
            })
            .collect(),
        QueryValue::Matrix(series) => {
            let line = |points: &[(i64, f64)]| points.iter().map(at).collect::<Vec<_>>().join(" ");
            series.iter().map(|s| format!("{} {}", name(&s.labels()), line(&s.points))).collect()
        }
    }
}
