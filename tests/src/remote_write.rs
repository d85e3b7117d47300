//! Encodes bodies of Prometheus remote write, versions 1.0 and 2.0.

use encoding::protobuf::{put_bytes, put_double, put_uint};
use encoding::varint::{put_varint, zigzag};

/// Label names and values, in the order in which they are sent.
pub type LabelPairs = Vec<(String, String)>;

/// One series of a request.
#[derive(Debug, Clone, Default)]
pub struct WriteSeries {
    /// All labels, including `__name__`.
    pub labels: LabelPairs,
    /// Times in Unix milliseconds, and values.
    pub samples: Vec<(i64, f64)>,
    pub histograms: Vec<WriteHistogram>,
    /// Labels, value, and time in Unix milliseconds.
    pub exemplars: Vec<(LabelPairs, f64, i64)>,
    /// Type code, help and unit. Version 2.0 sends them with the series, and 1.0 in a separate list.
    pub metadata: Option<(u64, String, String)>,
}

/// An integer native histogram of schema 0, whose buckets are (0.5, 1], (1, 2], … The first of `buckets` is number
/// `offset`.
#[derive(Debug, Clone)]
pub struct WriteHistogram {
    pub time: i64,
    pub sum: f64,
    pub offset: i32,
    pub buckets: Vec<i64>,
}

/// Copies label pairs.
pub fn to_label_pairs(pairs: &[(&str, &str)]) -> LabelPairs {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

impl WriteSeries {
    pub fn new(pairs: &[(&str, &str)], samples: &[(i64, f64)]) -> WriteSeries {
        let mut labels = to_label_pairs(pairs);
        labels.sort();
        WriteSeries { labels, samples: samples.to_vec(), ..WriteSeries::default() }
    }
}

/// Encodes a `prometheus.WriteRequest`, uncompressed.
pub fn encode_v1(all: &[WriteSeries]) -> Vec<u8> {
    let mut body = Vec::new();
    for series in all {
        let mut message = Vec::new();
        series.labels.iter().for_each(|pair| put_bytes(&mut message, 1, &encode_label(pair)));
        series.samples.iter().for_each(|sample| put_bytes(&mut message, 2, &encode_sample(*sample)));
        for (labels, value, time) in &series.exemplars {
            let mut out = Vec::new();
            labels.iter().for_each(|pair| put_bytes(&mut out, 1, &encode_label(pair)));
            put_double(&mut out, 2, *value);
            put_uint(&mut out, 3, *time as u64);
            put_bytes(&mut message, 3, &out);
        }
        series.histograms.iter().for_each(|histogram| put_bytes(&mut message, 4, &histogram.encode()));
        put_bytes(&mut body, 1, &message);
    }
    for series in all {
        let Some((kind, help, unit)) = &series.metadata else { continue };
        let family = series.labels.iter().find(|(name, _)| name == "__name__").map_or("", |(_, value)| value.as_str());
        let mut out = Vec::new();
        put_uint(&mut out, 1, *kind);
        put_bytes(&mut out, 2, family.as_bytes());
        put_bytes(&mut out, 4, help.as_bytes());
        put_bytes(&mut out, 5, unit.as_bytes());
        put_bytes(&mut body, 3, &out);
    }
    body
}

/// Encodes an `io.prometheus.write.v2.Request`, uncompressed.
pub fn encode_v2(all: &[WriteSeries]) -> Vec<u8> {
    let mut symbols = vec![String::new()];
    let messages: Vec<Vec<u8>> = all.iter().map(|series| encode_series_v2(series, &mut symbols)).collect();
    let mut body = Vec::new();
    symbols.iter().for_each(|symbol| put_bytes(&mut body, 4, symbol.as_bytes()));
    messages.iter().for_each(|message| put_bytes(&mut body, 5, message));
    body
}

fn encode_series_v2(series: &WriteSeries, symbols: &mut Vec<String>) -> Vec<u8> {
    let mut message = Vec::new();
    put_bytes(&mut message, 1, &encode_references(&series.labels, symbols));
    series.samples.iter().for_each(|sample| put_bytes(&mut message, 2, &encode_sample(*sample)));
    series.histograms.iter().for_each(|histogram| put_bytes(&mut message, 3, &histogram.encode()));
    for (labels, value, time) in &series.exemplars {
        let mut out = Vec::new();
        put_bytes(&mut out, 1, &encode_references(labels, symbols));
        put_double(&mut out, 2, *value);
        put_uint(&mut out, 3, *time as u64);
        put_bytes(&mut message, 4, &out);
    }
    if let Some((kind, help, unit)) = &series.metadata {
        let mut out = Vec::new();
        put_uint(&mut out, 1, *kind);
        put_uint(&mut out, 3, intern_symbol(help, symbols));
        put_uint(&mut out, 4, intern_symbol(unit, symbols));
        put_bytes(&mut message, 5, &out);
    }
    message
}

fn encode_references(labels: &[(String, String)], symbols: &mut Vec<String>) -> Vec<u8> {
    let mut out = Vec::new();
    for (name, value) in labels {
        put_varint(&mut out, intern_symbol(name, symbols));
        put_varint(&mut out, intern_symbol(value, symbols));
    }
    out
}

fn intern_symbol(text: &str, symbols: &mut Vec<String>) -> u64 {
    let at = symbols.iter().position(|symbol| symbol == text).unwrap_or_else(|| {
        symbols.push(text.to_owned());
        symbols.len() - 1
    });
    at as u64
}

fn encode_label((name, value): &(String, String)) -> Vec<u8> {
    let mut out = Vec::new();
    put_bytes(&mut out, 1, name.as_bytes());
    put_bytes(&mut out, 2, value.as_bytes());
    out
}

fn encode_sample((time, value): (i64, f64)) -> Vec<u8> {
    let mut out = Vec::new();
    put_double(&mut out, 1, value);
    put_uint(&mut out, 2, time as u64);
    out
}

impl WriteHistogram {
    pub fn count(&self) -> i64 {
        self.buckets.iter().sum()
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut span = Vec::new();
        let mut differences = Vec::new();
        put_uint(&mut out, 1, self.count() as u64);
        put_double(&mut out, 3, self.sum);
        put_double(&mut out, 5, 1e-9);
        put_uint(&mut span, 1, zigzag(i64::from(self.offset)));
        put_uint(&mut span, 2, self.buckets.len() as u64);
        put_bytes(&mut out, 11, &span);
        let mut last = 0;
        for count in &self.buckets {
            put_varint(&mut differences, zigzag(count - last));
            last = *count;
        }
        put_bytes(&mut out, 12, &differences);
        put_uint(&mut out, 15, self.time as u64);
        out
    }
}
