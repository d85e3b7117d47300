//! Writes remote write bodies of versions 1.0 and 2.0.

use encoding::varint::{put_varint, zigzag};
use model::{Exemplar, Histogram, Labels, MetricMetadata};
use wire::batch::BodyFormat;

#[derive(Debug, Clone)]
pub enum SentValue {
    Float(f64),
    Histogram(Histogram),
}

/// A series as sent: labels in any order; samples as time, start timestamp (2.0 only) and value.
#[derive(Debug, Clone, Default)]
pub struct SentSeries {
    pub labels: Vec<(String, String)>,
    pub samples: Vec<(i64, i64, SentValue)>,
    pub exemplars: Vec<Exemplar>,
    /// 2.0 only: metadata of the metric family, without its name.
    pub metadata: Option<MetricMetadata>,
}

impl SentSeries {
    pub fn new(labels: &Labels) -> SentSeries {
        SentSeries { labels: labels.iter().map(|(n, v)| (n.into(), v.into())).collect(), ..SentSeries::default() }
    }

    pub fn float(mut self, time: i64, value: f64) -> SentSeries {
        self.samples.push((time, 0, SentValue::Float(value)));
        self
    }
}

fn put_tag(out: &mut Vec<u8>, number: u32, kind: u32) {
    put_varint(out, u64::from(number << 3 | kind));
}

fn put_bytes(out: &mut Vec<u8>, number: u32, data: &[u8]) {
    put_tag(out, number, 2);
    put_varint(out, data.len() as u64);
    out.extend_from_slice(data);
}

fn put_int(out: &mut Vec<u8>, number: u32, n: i64) {
    put_tag(out, number, 0);
    put_varint(out, n as u64);
}

fn put_double(out: &mut Vec<u8>, number: u32, value: f64) {
    put_tag(out, number, 1);
    out.extend_from_slice(&value.to_bits().to_le_bytes());
}

fn encode_histogram(time: i64, start: i64, h: &Histogram) -> Vec<u8> {
    let mut out = Vec::new();
    put_double(&mut out, 2, h.count);
    put_double(&mut out, 3, h.sum);
    put_tag(&mut out, 4, 0);
    put_varint(&mut out, zigzag(i64::from(h.schema)));
    put_double(&mut out, 5, h.zero_threshold);
    put_double(&mut out, 7, h.zero_count);
    for span in &h.positive_spans {
        let mut one = Vec::new();
        put_tag(&mut one, 1, 0);
        put_varint(&mut one, zigzag(i64::from(span.offset)));
        put_int(&mut one, 2, i64::from(span.length));
        put_bytes(&mut out, 11, &one);
    }
    let counts: Vec<u8> = h.positive.iter().flat_map(|c| c.to_bits().to_le_bytes()).collect();
    put_bytes(&mut out, 13, &counts);
    put_int(&mut out, 15, time);
    if start != 0 {
        put_int(&mut out, 17, start);
    }
    out
}

/// The symbol table of 2.0. Version 1.0 has none.
#[derive(Default)]
struct TextTable(Vec<String>);

impl TextTable {
    fn intern(&mut self, text: &str) -> u64 {
        if self.0.is_empty() {
            self.0.push(String::new());
        }
        let at = self.0.iter().position(|known| known == text).unwrap_or_else(|| {
            self.0.push(text.into());
            self.0.len() - 1
        });
        at as u64
    }
}

/// Encodes a body with these series. `families` is the metadata of 1.0.
pub fn encode_body(format: BodyFormat, all: &[SentSeries], families: &[MetricMetadata]) -> Vec<u8> {
    let is_v2 = format == BodyFormat::PromV2;
    let mut table = TextTable::default();
    let mut out = Vec::new();
    for sent in all {
        let one = encode_series(is_v2, sent, &mut table);
        put_bytes(&mut out, if is_v2 { 5 } else { 1 }, &one);
    }
    for family in families {
        let mut one = Vec::new();
        put_int(&mut one, 1, if family.kind == "counter" { 1 } else { 2 });
        put_bytes(&mut one, 2, family.family.as_bytes());
        put_bytes(&mut one, 4, family.help.as_bytes());
        put_bytes(&mut one, 5, family.unit.as_bytes());
        put_bytes(&mut out, 3, &one);
    }
    if is_v2 {
        table.intern("");
        table.0.iter().for_each(|text| put_bytes(&mut out, 4, text.as_bytes()));
    }
    out
}

fn put_labels<'a>(
    is_v2: bool,
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    table: &mut TextTable,
    out: &mut Vec<u8>,
) {
    let mut references = Vec::new();
    for (name, value) in pairs {
        if is_v2 {
            put_varint(&mut references, table.intern(name));
            put_varint(&mut references, table.intern(value));
        } else {
            let mut one = Vec::new();
            put_bytes(&mut one, 1, name.as_bytes());
            put_bytes(&mut one, 2, value.as_bytes());
            put_bytes(out, 1, &one);
        }
    }
    if is_v2 {
        put_bytes(out, 1, &references);
    }
}

fn encode_series(is_v2: bool, sent: &SentSeries, table: &mut TextTable) -> Vec<u8> {
    let mut out = Vec::new();
    put_labels(is_v2, sent.labels.iter().map(|(n, v)| (n.as_str(), v.as_str())), table, &mut out);
    for (time, start, value) in &sent.samples {
        let start = if is_v2 { *start } else { 0 };
        match value {
            SentValue::Float(value) => {
                let mut one = Vec::new();
                put_double(&mut one, 1, *value);
                put_int(&mut one, 2, *time);
                if start != 0 {
                    put_int(&mut one, 3, start);
                }
                put_bytes(&mut out, 2, &one);
            }
            SentValue::Histogram(h) => {
                put_bytes(&mut out, if is_v2 { 3 } else { 4 }, &encode_histogram(*time, start, h))
            }
        }
    }
    for exemplar in &sent.exemplars {
        let mut one = Vec::new();
        put_labels(is_v2, exemplar.labels.iter(), table, &mut one);
        put_double(&mut one, 2, exemplar.value);
        put_int(&mut one, 3, exemplar.time);
        put_bytes(&mut out, if is_v2 { 4 } else { 3 }, &one);
    }
    if let Some(metadata) = sent.metadata.as_ref().filter(|_| is_v2) {
        let mut one = Vec::new();
        put_int(&mut one, 1, if metadata.kind == "histogram" { 3 } else { 1 });
        put_int(&mut one, 3, table.intern(&metadata.help) as i64);
        put_int(&mut one, 4, table.intern(&metadata.unit) as i64);
        put_bytes(&mut out, 5, &one);
    }
    out
}
