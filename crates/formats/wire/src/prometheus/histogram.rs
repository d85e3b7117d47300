//! Reads the native histograms of remote write. Their message is the same in both versions, except for the start time.

use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use encoding::varint::unzigzag;
use model::Histogram;
use model::histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint};
use std::ops::RangeInclusive;

/// A histogram sample.
#[derive(Debug, Clone, PartialEq)]
pub struct HistogramSample {
    /// Unix milliseconds.
    pub time: i64,
    /// Unix milliseconds. 0 means that there is none, as always in version 1.0.
    pub start: i64,
    pub value: Histogram,
}

/// The highest resolution that is stored.
const MAX_STORED_SCHEMA: i32 = 8;

/// Higher resolutions that senders may use. Their buckets are merged, as in Prometheus.
const FINER_SCHEMAS: RangeInclusive<i32> = MAX_STORED_SCHEMA + 1..=52;

/// The positive or negative buckets as sent: integer counts as differences, or float counts.
#[derive(Default)]
struct BucketSide {
    spans: Vec<BucketSpan>,
    /// Integer counts, converted from differences.
    integers: Vec<f64>,
    last_count: i64,
    floats: Vec<f64>,
}

fn invalid_histogram(why: &'static str) -> DecodeError {
    DecodeError::Histogram { why }
}

/// Reads a histogram, converts differences to absolute counts, and checks the invariants of `model::Histogram`.
pub(super) fn read_histogram(mut fields: ProtobufFields<'_>, has_start: bool) -> Result<HistogramSample, DecodeError> {
    let mut value = Histogram::default();
    let mut time = 0;
    let mut start = 0;
    let mut negative = BucketSide::default();
    let mut positive = BucketSide::default();
    let mut integer = None;
    let mut custom = Vec::new();
    while let Some(field) = fields.read()? {
        match field.number {
            1 => (integer, value.count) = (Some(true), field.varint()? as f64),
            2 => (integer, value.count) = (Some(false), field.double()?),
            3 => value.sum = field.double()?,
            4 => value.schema = field.sint32()?,
            5 => value.zero_threshold = field.double()?,
            6 => value.zero_count = field.varint()? as f64,
            7 => value.zero_count = field.double()?,
            8 => negative.spans.push(read_span(&field)?),
            9 => negative.add_differences(&field)?,
            10 => field.doubles(|count| negative.floats.push(count))?,
            11 => positive.spans.push(read_span(&field)?),
            12 => positive.add_differences(&field)?,
            13 => field.doubles(|count| positive.floats.push(count))?,
            14 => value.reset = ResetHint::from_code(field.varint()?),
            15 => time = field.int()?,
            16 => field.doubles(|bound| custom.push(bound))?,
            17 if has_start => start = field.int()?,
            _ => {}
        }
    }
    value.integer = integer.unwrap_or(negative.floats.is_empty() && positive.floats.is_empty());
    (value.negative_spans, value.negative) = negative.finish(value.integer)?;
    (value.positive_spans, value.positive) = positive.finish(value.integer)?;
    value.custom_values = custom.into();
    if FINER_SCHEMAS.contains(&value.schema) {
        value.reduce_schema(MAX_STORED_SCHEMA);
    }
    check_histogram(&value)?;
    Ok(HistogramSample { time, start, value })
}

fn read_span(field: &ProtobufField<'_>) -> Result<BucketSpan, DecodeError> {
    let mut span = BucketSpan { offset: 0, length: 0 };
    for part in field.message()? {
        let part = part?;
        match part.number {
            1 => span.offset = part.sint32()?,
            2 => span.length = part.uint32()?,
            _ => {}
        }
    }
    Ok(span)
}

impl BucketSide {
    fn add_differences(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        field.varints(|difference| {
            self.last_count = self
                .last_count
                .checked_add(unzigzag(difference))
                .ok_or(invalid_histogram("a bucket's count overflows"))?;
            self.integers.push(self.last_count as f64);
            Ok(())
        })
    }

    fn finish(self, integer: bool) -> Result<(Vec<BucketSpan>, Vec<f64>), DecodeError> {
        let (counts, others) = if integer { (self.integers, self.floats) } else { (self.floats, self.integers) };
        if !others.is_empty() {
            return Err(invalid_histogram("its count and its buckets have different types (integer, float)"));
        }
        let named: u64 = self.spans.iter().map(|span| u64::from(span.length)).sum();
        if named != counts.len() as u64 {
            return Err(invalid_histogram("its spans have a different number of buckets than it has counts"));
        }
        check_spans(&self.spans)?;
        if counts.iter().any(|count| *count < 0.0) {
            return Err(invalid_histogram("a bucket's count is negative"));
        }
        Ok((self.spans, counts))
    }
}

pub(super) fn check_spans(spans: &[BucketSpan]) -> Result<(), DecodeError> {
    // The first offset is an index and may be negative. The others are gaps.
    if spans.iter().skip(1).any(|span| span.offset < 0) {
        return Err(invalid_histogram("a span begins before the one that precedes it ends"));
    }
    let last = spans.iter().map(|span| i64::from(span.offset) + i64::from(span.length)).sum::<i64>();
    if i32::try_from(last).is_err() {
        return Err(invalid_histogram("its spans reach past the last bucket index"));
    }
    Ok(())
}

pub(super) fn check_histogram(histogram: &Histogram) -> Result<(), DecodeError> {
    if histogram.count < 0.0 || histogram.zero_count < 0.0 {
        return Err(invalid_histogram("its count or zero count is negative"));
    }
    let custom = &histogram.custom_values;
    match histogram.schema {
        -4..=8 if custom.is_empty() => Ok(()),
        -4..=8 => Err(invalid_histogram("it has custom values, but its schema is not -53")),
        CUSTOM_BUCKETS => {
            if !histogram.negative.is_empty() || histogram.zero_count != 0.0 {
                return Err(invalid_histogram("it has custom buckets, and so may have no negative or zero bucket"));
            }
            if custom.iter().any(|bound| bound.is_nan() || *bound == f64::INFINITY)
                || !custom.is_sorted_by(|a, b| a < b)
            {
                return Err(invalid_histogram("its custom values are not ascending finite bounds"));
            }
            let mut end = 0i64;
            for span in &histogram.positive_spans {
                end += i64::from(span.offset);
                if end < 0 {
                    return Err(invalid_histogram("a custom bucket has a negative index"));
                }
                end += i64::from(span.length);
            }
            match end > custom.len() as i64 + 1 {
                true => Err(invalid_histogram("its spans reach past its custom values")),
                false => Ok(()),
            }
        }
        _ => Err(invalid_histogram("its schema is not -4 to 52 or -53")),
    }
}
