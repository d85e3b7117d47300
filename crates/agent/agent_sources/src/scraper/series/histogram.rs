//! Limits the resolution of a native histogram, and encodes it for remote write 1.0.

use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use model::Histogram;
use std::borrow::Cow;
use wire::prometheus::write::put_histogram_as;

const MIN_SCHEMA: i32 = -4;
const MAX_SCHEMA: i32 = 8;

/// Appends a field of `TimeSeries`. `time` is in Unix milliseconds.
pub fn put_histogram(
    out: &mut Vec<u8>,
    time: i64,
    histogram: &Histogram,
    settings: &ScrapeSettings,
) -> Result<(), ScrapeError> {
    let histogram = limit_resolution(histogram, settings)?;
    put_histogram_as(out, time, &histogram, histogram.integer);
    Ok(())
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
    use encoding::protobuf::put_bytes;
    use model::histogram::BucketSpan;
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
