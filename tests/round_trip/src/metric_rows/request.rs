//! Writes rows as a request of remote write 2.0, which alone has start timestamps.

use super::rows::{DrawnValue, MetricRows, SampleRow};
use crate::choices::RandomChoices;
use encoding::protobuf::{ProtobufFields, put_bytes, put_fixed64, put_message, put_uint};
use encoding::varint::put_varint;
use model::Labels;
use std::collections::HashMap;

/// In the order of their codes.
pub const METRIC_KINDS: [&str; 8] =
    ["unknown", "counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset"];

/// The samples of some series come out of order. The field numbers are those of `io.prometheus.write.v2.Request`.
pub fn encode_request(rows: &MetricRows, choices: &mut RandomChoices) -> Vec<u8> {
    let mut symbols = DrawnSymbols::default();
    symbols.intern("");
    let mut of_rows = choices.fork();
    let mut all_series = Vec::from_iter(&rows.series);
    of_rows.shuffle(&mut all_series);

    let mut body = Vec::new();
    for (labels, series) in all_series {
        let mut message = Vec::new();
        symbols.put_labels(&mut message, labels);
        let mut samples = Vec::from_iter(&series.samples);
        if of_rows.one_in(8) {
            of_rows.shuffle(&mut samples);
        }
        for (time, sample) in samples {
            put_sample(&mut message, *time, sample);
        }
        for exemplar in &series.exemplars {
            put_message(&mut message, 4, |out| {
                symbols.put_labels(out, &exemplar.labels);
                put_fixed64(out, 2, exemplar.bits);
                put_uint(out, 3, exemplar.time as u64);
            });
        }
        if let Some(metadata) = rows.metadata.iter().find(|metadata| metadata.family == labels.metric_name()) {
            let kind = METRIC_KINDS.iter().position(|kind| *kind == metadata.kind).expect("a known kind");
            put_message(&mut message, 5, |out| {
                put_uint(out, 1, kind as u64);
                put_uint(out, 3, symbols.intern(&metadata.help));
                put_uint(out, 4, symbols.intern(&metadata.unit));
            });
        }
        put_bytes(&mut body, 5, &message);
    }
    [symbols.fields, body].concat()
}

fn put_sample(out: &mut Vec<u8>, time: i64, sample: &SampleRow) {
    match &sample.value {
        DrawnValue::Float(bits) => put_message(out, 2, |out| {
            put_fixed64(out, 1, *bits);
            put_uint(out, 2, time as u64);
            put_uint(out, 3, sample.start as u64);
        }),
        DrawnValue::Histogram(histogram) => {
            // Version 1.0 has the same message in another field, without the start.
            let mut old = Vec::new();
            wire::prometheus::write::put_histogram_as(&mut old, time, histogram, histogram.integer);
            let field = ProtobufFields::new(&old).next().expect("a field").expect("is valid");
            put_message(out, 3, |out| {
                out.extend_from_slice(field.bytes().expect("a message"));
                put_uint(out, 17, sample.start as u64);
            });
        }
    }
}

#[derive(Default)]
struct DrawnSymbols<'a> {
    numbers: HashMap<&'a str, u64>,
    fields: Vec<u8>,
}

impl<'a> DrawnSymbols<'a> {
    fn intern(&mut self, text: &'a str) -> u64 {
        let next = self.numbers.len() as u64;
        let number = *self.numbers.entry(text).or_insert(next);
        if number == next {
            put_bytes(&mut self.fields, 4, text.as_bytes());
        }
        number
    }

    fn put_labels(&mut self, out: &mut Vec<u8>, labels: &'a Labels) {
        let mut references = Vec::new();
        for (name, value) in labels {
            put_varint(&mut references, self.intern(name));
            put_varint(&mut references, self.intern(value));
        }
        put_bytes(out, 1, &references);
    }
}
