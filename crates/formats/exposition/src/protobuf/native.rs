//! Reads the native form of a message `Histogram`.

use super::series::read_exemplar;
use crate::error::ExpositionFault::{self, Invalid};
use crate::item::{ExemplarList, MetricKind};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use encoding::varint::unzigzag;
use model::Histogram;
use model::histogram::{BucketSpan, ResetHint};
use std::ops::RangeInclusive;

pub const COUNT: u32 = 1;
pub const SUM: u32 = 2;
pub const FLOAT_COUNT: u32 = 4;
const SCHEMA: u32 = 5;
const ZERO_THRESHOLD: u32 = 6;
const ZERO_COUNT: u32 = 7;
const FLOAT_ZERO_COUNT: u32 = 8;
const NEGATIVE_SPAN: u32 = 9;
const NEGATIVE_DELTA: u32 = 10;
const NEGATIVE_COUNT: u32 = 11;
const POSITIVE_SPAN: u32 = 12;
const POSITIVE_DELTA: u32 = 13;
const POSITIVE_COUNT: u32 = 14;
const EXEMPLAR: u32 = 16;
const SPAN_OFFSET: u32 = 1;
const SPAN_LENGTH: u32 = 2;
/// The server reduces those above 8.
const SCHEMAS: RangeInclusive<i32> = -4..=52;

/// A client marks a native histogram without observations by a zero threshold or by an empty span.
pub fn is_native(mut fields: ProtobufFields<'_>) -> Result<bool, DecodeError> {
    while let Some(field) = fields.read()? {
        let is_native = match field.number {
            NEGATIVE_SPAN | POSITIVE_SPAN => true,
            ZERO_THRESHOLD | FLOAT_ZERO_COUNT => field.double()? > 0.0,
            ZERO_COUNT => field.varint()? > 0,
            _ => false,
        };
        if is_native {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Replaces the content of `histogram`, and adds to `exemplars`.
pub fn read_histogram(
    mut fields: ProtobufFields<'_>,
    kind: MetricKind,
    histogram: &mut Histogram,
    exemplars: &mut ExemplarList,
) -> Result<(), ExpositionFault> {
    clear(histogram);
    histogram.reset = if kind == MetricKind::GaugeHistogram { ResetHint::Gauge } else { ResetHint::Unknown };
    while let Some(field) = fields.read()? {
        match field.number {
            EXEMPLAR => read_exemplar(field.message()?, exemplars)?,
            _ => read_field(&field, histogram)?,
        }
    }
    if !SCHEMAS.contains(&histogram.schema) {
        return Err(Invalid("the schema of a native histogram is not -4 to 52"));
    }
    check_buckets(&histogram.negative_spans, &histogram.negative)?;
    check_buckets(&histogram.positive_spans, &histogram.positive)
}

fn clear(histogram: &mut Histogram) {
    histogram.schema = 0;
    histogram.zero_threshold = 0.0;
    histogram.zero_count = 0.0;
    histogram.count = 0.0;
    histogram.sum = 0.0;
    histogram.integer = true;
    histogram.negative_spans.clear();
    histogram.negative.clear();
    histogram.positive_spans.clear();
    histogram.positive.clear();
}

fn read_field(field: &ProtobufField<'_>, histogram: &mut Histogram) -> Result<(), DecodeError> {
    match field.number {
        COUNT => histogram.count = field.varint()? as f64,
        SUM => histogram.sum = field.double()?,
        SCHEMA => histogram.schema = field.sint32()?,
        ZERO_THRESHOLD => histogram.zero_threshold = field.double()?,
        ZERO_COUNT => histogram.zero_count = field.varint()? as f64,
        NEGATIVE_SPAN => read_span(field.message()?, &mut histogram.negative_spans)?,
        POSITIVE_SPAN => read_span(field.message()?, &mut histogram.positive_spans)?,
        NEGATIVE_DELTA => add_deltas(field, &mut histogram.negative)?,
        POSITIVE_DELTA => add_deltas(field, &mut histogram.positive)?,
        _ => return read_float_field(field, histogram),
    }
    Ok(())
}

fn read_float_field(field: &ProtobufField<'_>, histogram: &mut Histogram) -> Result<(), DecodeError> {
    match field.number {
        FLOAT_COUNT if field.double()? > 0.0 => histogram.count = field.double()?,
        FLOAT_ZERO_COUNT if field.double()? > 0.0 => histogram.zero_count = field.double()?,
        NEGATIVE_COUNT => field.doubles(|count| histogram.negative.push(count))?,
        POSITIVE_COUNT => field.doubles(|count| histogram.positive.push(count))?,
        _ => return Ok(()),
    }
    histogram.integer = false;
    Ok(())
}

fn read_span(mut fields: ProtobufFields<'_>, spans: &mut Vec<BucketSpan>) -> Result<(), DecodeError> {
    let mut span = BucketSpan { offset: 0, length: 0 };
    while let Some(field) = fields.read()? {
        match field.number {
            SPAN_OFFSET => span.offset = field.sint32()?,
            SPAN_LENGTH => span.length = field.uint32()?,
            _ => {}
        }
    }
    if span.offset != 0 || span.length != 0 {
        spans.push(span);
    }
    Ok(())
}

fn add_deltas(field: &ProtobufField<'_>, counts: &mut Vec<f64>) -> Result<(), DecodeError> {
    field.varints(|delta| {
        counts.push(counts.last().unwrap_or(&0.0) + unzigzag(delta) as f64);
        Ok(())
    })
}

fn check_buckets(spans: &[BucketSpan], counts: &[f64]) -> Result<(), ExpositionFault> {
    let buckets: i64 = spans.iter().map(|span| i64::from(span.length)).sum();
    let end = buckets + spans.iter().map(|span| i64::from(span.offset)).sum::<i64>();
    let has_overlap = spans.iter().skip(1).any(|span| span.offset < 0);
    if buckets != counts.len() as i64 || has_overlap || i32::try_from(end).is_err() {
        return Err(Invalid("the spans of a native histogram do not match its buckets"));
    }
    if counts.iter().any(|count| *count < 0.0) {
        return Err(Invalid("a bucket of a native histogram has a negative count"));
    }
    Ok(())
}
