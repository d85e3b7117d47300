//! Limits the resolution of a native histogram, and encodes it for remote write 1.0.

use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use encoding::protobuf::{put_bytes, put_double, put_doubles, put_sint, put_uint};
use encoding::varint::put_signed;
use model::Histogram;
use model::histogram::BucketSpan;
use std::borrow::Cow;

const MIN_SCHEMA: i32 = -4;
const MAX_SCHEMA: i32 = 8;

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
const SPAN_OFFSET: u32 = 1;
const SPAN_LENGTH: u32 = 2;

/// Appends a field of `TimeSeries`. `time` is in Unix milliseconds.
pub fn put_histogram(
    out: &mut Vec<u8>,
    time: i64,
    histogram: &Histogram,
    settings: &ScrapeSettings,
) -> Result<(), ScrapeError> {
    let histogram = limit_resolution(histogram, settings)?;
    let mut message = Vec::with_capacity(256);
    if histogram.integer {
        put_uint(&mut message, INTEGER_COUNT, histogram.count as u64);
        put_uint(&mut message, INTEGER_ZERO_COUNT, histogram.zero_count as u64);
    } else {
        put_double(&mut message, FLOAT_COUNT, histogram.count);
        put_double(&mut message, FLOAT_ZERO_COUNT, histogram.zero_count);
    }
    put_double(&mut message, SUM, histogram.sum);
    put_sint(&mut message, SCHEMA, histogram.schema.into());
    put_double(&mut message, ZERO_THRESHOLD, histogram.zero_threshold);
    put_side(&mut message, NEGATIVE_FIELDS, &histogram.negative_spans, &histogram.negative, histogram.integer);
    put_side(&mut message, POSITIVE_FIELDS, &histogram.positive_spans, &histogram.positive, histogram.integer);
    put_uint(&mut message, RESET_HINT, histogram.reset.code().into());
    put_uint(&mut message, TIME, time as u64);
    put_bytes(out, SERIES_HISTOGRAM, &message);
    Ok(())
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

fn limit_resolution<'a>(served: &'a Histogram, settings: &ScrapeSettings) -> Result<Cow<'a, Histogram>, ScrapeError> {
    let bucket_limit = settings.limits.native_histogram_bucket_limit;
    let max_schema = max_schema(settings.native_histogram_min_bucket_factor);
    let mut histogram = Cow::Borrowed(served);
    while histogram.schema > max_schema || histogram.positive.len() + histogram.negative.len() > bucket_limit {
        if histogram.schema <= MIN_SCHEMA {
            return Err(ScrapeError::BucketCount(bucket_limit));
        }
        let coarser = histogram.to_mut();
        coarser.reduce_schema(coarser.schema - 1);
    }
    Ok(histogram)
}

/// From one bucket to the next, the bounds grow by the factor 2^(2^-schema).
fn max_schema(min_bucket_factor: f64) -> i32 {
    if min_bucket_factor > 1.0 {
        ((-min_bucket_factor.log2().log2()).floor() as i32).clamp(MIN_SCHEMA, MAX_SCHEMA)
    } else {
        MAX_SCHEMA
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::prometheus::{RemoteWriteVersion, series};

    fn served() -> Histogram {
        Histogram {
            schema: 3,
            count: 16.0,
            zero_count: 1.0,
            integer: true,
            positive_spans: vec![BucketSpan { offset: -1, length: 3 }, BucketSpan { offset: 5, length: 1 }],
            positive: vec![2.0, 1.0, 4.0, 3.0],
            negative_spans: vec![BucketSpan { offset: -9, length: 1 }],
            negative: vec![5.0],
            ..Histogram::default()
        }
    }

    fn received(histogram: &Histogram, bucket_limit: usize, factor: f64) -> Result<Histogram, ScrapeError> {
        let mut settings = ScrapeSettings { native_histogram_min_bucket_factor: factor, ..ScrapeSettings::default() };
        settings.limits.native_histogram_bucket_limit = bucket_limit;
        let mut message = Vec::new();
        put_histogram(&mut message, 7, histogram, &settings)?;
        let mut request = Vec::new();
        put_bytes(&mut request, 1, &message);
        let series = series(&request, RemoteWriteVersion::V1).next().unwrap().unwrap();
        Ok(series.histograms().next().unwrap().unwrap().value)
    }

    #[test]
    fn histograms_arrive_as_served() {
        for histogram in [served(), Histogram { integer: false, zero_count: 0.5, ..served() }] {
            assert_eq!(received(&histogram, 5, 0.0).unwrap(), histogram);
        }
    }

    #[test]
    fn limits_lower_the_resolution() {
        let coarser = Histogram {
            schema: 2,
            positive_spans: vec![BucketSpan { offset: 0, length: 2 }, BucketSpan { offset: 2, length: 1 }],
            positive: vec![3.0, 4.0, 3.0],
            negative_spans: vec![BucketSpan { offset: -4, length: 1 }],
            ..served()
        };
        assert_eq!(received(&served(), 4, 0.0).unwrap(), coarser);
        assert_eq!(received(&served(), 5, 1.1).unwrap(), coarser);
        assert!(matches!(received(&served(), 2, 0.0), Err(ScrapeError::BucketCount(2))));
    }
}
