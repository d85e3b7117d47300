//! Encodes `prometheus.TimeSeries`, the common part of remote write 1.0, responses to remote read, and
//! `prometheus.QueryResult`.

use encoding::protobuf::{put_bytes, put_double, put_doubles, put_header, put_sint, put_uint, varint_len};
use encoding::varint::put_signed;
use model::histogram::BucketSpan;
use model::{Histogram, Labels};

/// The media type of a `prometheus.QueryResult`, which is encoded like a remote write 1.0 with the same series.
pub const QUERY_RESULT_TYPE: &str = "application/x-protobuf;proto=prometheus.QueryResult";

const SERIES_HISTOGRAM: u32 = 4;
const INTEGER_COUNT: u32 = 1;
const FLOAT_COUNT: u32 = 2;
const SUM: u32 = 3;
const SCHEMA: u32 = 4;
const ZERO_THRESHOLD: u32 = 5;
const INTEGER_ZERO_COUNT: u32 = 6;
const FLOAT_ZERO_COUNT: u32 = 7;
/// The spans, integer deltas and float counts of each side.
const NEGATIVE_FIELDS: [u32; 3] = [8, 9, 10];
const POSITIVE_FIELDS: [u32; 3] = [11, 12, 13];
const RESET_HINT: u32 = 14;
const TIME: u32 = 15;
const CUSTOM_VALUES: u32 = 16;
const SPAN_OFFSET: u32 = 1;
const SPAN_LENGTH: u32 = 2;

pub fn put_labels(out: &mut Vec<u8>, labels: &Labels) {
    for (name, value) in labels {
        let mut pair = Vec::with_capacity(name.len() + value.len() + 8);
        put_bytes(&mut pair, 1, name.as_bytes());
        put_bytes(&mut pair, 2, value.as_bytes());
        put_bytes(out, 1, &pair);
    }
}

/// Writes a float sample. `time` is in Unix milliseconds.
pub fn put_sample(out: &mut Vec<u8>, time: i64, value: f64) {
    put_header(out, 2, 10 + varint_len(time as u64));
    put_double(out, 1, value);
    put_uint(out, 2, time as u64);
}

/// Writes a histogram with float counts, which can represent integer counts as well. `time` is in Unix milliseconds.
pub fn put_histogram(out: &mut Vec<u8>, time: i64, value: &Histogram) {
    put_histogram_as(out, time, value, false);
}

/// Like [`put_histogram`], with a choice between integer and float counts.
pub fn put_histogram_as(out: &mut Vec<u8>, time: i64, value: &Histogram, is_integer: bool) {
    let put_count = |out: &mut Vec<u8>, integer_field, float_field, count: f64| match is_integer {
        true => put_uint(out, integer_field, count as u64),
        false => put_double(out, float_field, count),
    };

    let mut message = Vec::with_capacity(256);
    put_count(&mut message, INTEGER_COUNT, FLOAT_COUNT, value.count);
    put_double(&mut message, SUM, value.sum);
    put_sint(&mut message, SCHEMA, value.schema.into());
    put_double(&mut message, ZERO_THRESHOLD, value.zero_threshold);
    put_count(&mut message, INTEGER_ZERO_COUNT, FLOAT_ZERO_COUNT, value.zero_count);
    put_side(&mut message, NEGATIVE_FIELDS, &value.negative_spans, &value.negative, is_integer);
    put_side(&mut message, POSITIVE_FIELDS, &value.positive_spans, &value.positive, is_integer);
    put_uint(&mut message, RESET_HINT, value.reset.code().into());
    put_uint(&mut message, TIME, time as u64);
    put_doubles(&mut message, CUSTOM_VALUES, &value.custom_values);
    put_bytes(out, SERIES_HISTOGRAM, &message);
}

fn put_side(out: &mut Vec<u8>, fields: [u32; 3], spans: &[BucketSpan], counts: &[f64], is_integer: bool) {
    let [span_field, delta_field, count_field] = fields;
    let mut part = Vec::new();
    for span in spans {
        put_sint(&mut part, SPAN_OFFSET, span.offset.into());
        put_uint(&mut part, SPAN_LENGTH, span.length.into());
        put_bytes(out, span_field, &part);
        part.clear();
    }
    if !is_integer || counts.is_empty() {
        return put_doubles(out, count_field, counts);
    }
    let mut previous = 0;
    for count in counts.iter().map(|count| *count as i64) {
        put_signed(&mut part, count.wrapping_sub(previous));
        previous = count;
    }
    put_bytes(out, delta_field, &part);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prometheus::{RemoteWriteVersion, series};
    use model::histogram::{CUSTOM_BUCKETS, ResetHint};

    fn check(value: Histogram) {
        let labels = Labels::from_pairs([("__name__", "h"), ("a", "")]);
        let mut message = Vec::new();
        let mut body = Vec::new();
        put_labels(&mut message, &labels);
        put_sample(&mut message, -7, -0.0);
        put_histogram(&mut message, 1_700_000_000_000, &value);
        put_bytes(&mut body, 1, &message);
        let read = series(&body, RemoteWriteVersion::V1).next().expect("a series").expect("reads");
        let pairs: Vec<_> = read.labels().map(|pair| pair.expect("a label")).collect();
        assert_eq!(Labels::from_pairs(pairs), labels);
        let sample = read.samples().next().expect("a sample").expect("reads");
        assert_eq!((sample.time, sample.value.to_bits()), (-7, (-0.0f64).to_bits()));
        let histogram = read.histograms().next().expect("a histogram").expect("reads");
        assert_eq!((histogram.time, histogram.value), (1_700_000_000_000, value));
    }

    #[test]
    fn series_are_decoded_as_encoded() {
        check(Histogram::default());
        check(Histogram {
            schema: -4,
            zero_threshold: 1e-128,
            zero_count: 0.5,
            count: 10.75,
            sum: f64::NEG_INFINITY,
            reset: ResetHint::Gauge,
            positive_spans: vec![BucketSpan { offset: -3, length: 2 }, BucketSpan { offset: 5, length: 1 }],
            positive: vec![1.5, 0.0, 4.0],
            negative_spans: vec![BucketSpan { offset: i32::MIN, length: 1 }],
            negative: vec![4.75],
            ..Histogram::default()
        });
        check(Histogram {
            schema: CUSTOM_BUCKETS,
            count: 3.0,
            positive_spans: vec![BucketSpan { offset: 1, length: 2 }],
            positive: vec![1.0, 2.0],
            custom_values: [-0.5, 0.25].into(),
            ..Histogram::default()
        });
    }
}
