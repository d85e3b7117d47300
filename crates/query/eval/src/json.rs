//! Writes JSON directly into a buffer, because responses can have millions of points.

use crate::histogram::buckets::HistogramBucket;
use crate::value::{InstantSample, SampleValue, SeriesPoints};
use model::{Histogram, Labels, MemoryError, QueryMemory};
use std::fmt::Write;

pub use encoding::json_string::write_string;

/// `{"name":"value",…}`.
pub fn write_labels(out: &mut String, labels: &Labels) {
    write_pairs(out, labels);
}

/// Writes an object from any names and values.
pub fn write_pairs<'a>(out: &mut String, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) {
    out.push('{');
    for (at, (name, value)) in pairs.into_iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        write_string(out, name);
        out.push(':');
        write_string(out, value);
    }
    out.push('}');
}

/// `["a","b"]`.
pub fn write_strings<'a>(out: &mut String, all: impl IntoIterator<Item = &'a str>) {
    write_list(out, all, write_string);
}

/// Adds the field `warnings` to a finished object, unless there are none.
pub fn add_warnings(object: &mut String, warnings: &[String]) {
    if !warnings.is_empty() && object.pop() == Some('}') {
        object.push_str(if object.ends_with('{') { "\"warnings\":" } else { ",\"warnings\":" });
        write_strings(object, warnings.iter().map(String::as_str));
        object.push('}');
    }
}

/// Writes `,"objects":{…}` for the statistics: requests to the object store, bytes read by them, and bytes read from
/// caches.
pub fn write_object_stats(out: &mut String, [requests, bytes, cached]: [u64; 3]) {
    // Writing to a string cannot fail.
    let _ = write!(out, ",\"objects\":{{\"requests\":{requests},\"bytes\":{bytes},\"bytesCached\":{cached}}}");
}

/// Writes `[…]`, each item with `write`.
pub fn write_list<T>(out: &mut String, all: impl IntoIterator<Item = T>, mut write: impl FnMut(&mut String, T)) {
    out.push('[');
    for (at, item) in all.into_iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        write(out, item);
    }
    out.push(']');
}

/// Like [`write_list`], for a list whose size only the stored rows bound. Charges each item when it is written.
pub fn write_charged_list<T>(
    out: &mut String,
    memory: &QueryMemory,
    all: impl IntoIterator<Item = T>,
    mut write: impl FnMut(&mut String, T),
) -> Result<(), MemoryError> {
    out.push('[');
    for (at, item) in all.into_iter().enumerate() {
        let start = out.len();
        out.extend((at > 0).then_some(','));
        write(out, item);
        memory.charge((out.len() - start) as u64)?;
    }
    out.push(']');
    Ok(())
}

/// Writes Unix milliseconds as seconds, like Prometheus: with three decimals unless they are zero.
pub fn write_seconds(out: &mut String, millis: i64) {
    let whole = millis / 1000;
    let rest = (millis % 1000).abs();
    if millis < 0 && whole == 0 {
        out.push('-');
    }
    out.push_str(itoa::Buffer::new().format(whole));
    if rest != 0 {
        let digits = [rest / 100, rest / 10 % 10, rest % 10].map(|digit| char::from(b'0' + digit as u8));
        out.push('.');
        out.extend(digits);
    }
}

/// Writes a float like Prometheus writes sample values: the shortest exact text in quotes, never with an exponent.
pub fn write_float(out: &mut String, value: f64) {
    out.push('"');
    crate::number::push_float(out, value);
    out.push('"');
}

/// `[seconds,"value"]`.
pub fn write_point(out: &mut String, millis: i64, value: f64) {
    out.push('[');
    write_seconds(out, millis);
    out.push(',');
    write_float(out, value);
    out.push(']');
}

/// `[[seconds,"value"],…]`.
pub fn write_points(out: &mut String, points: &[(i64, f64)]) {
    write_list(out, points, |out, (time, value)| write_point(out, *time, *value));
}

pub fn write_instant_sample(out: &mut String, sample: &InstantSample) {
    out.push_str("{\"metric\":");
    write_labels(out, &sample.labels);
    match &sample.value {
        SampleValue::Float(value) => {
            out.push_str(",\"value\":");
            write_point(out, sample.time_ms, *value);
        }
        SampleValue::Histogram(histogram) => {
            out.push_str(",\"histogram\":[");
            write_seconds(out, sample.time_ms);
            out.push(',');
            write_histogram(out, histogram);
            out.push(']');
        }
    }
    out.push('}');
}

/// Writes a series, starting with sample `at`. Returns false if `out` reaches `max_bytes` before the end of the series.
pub fn write_series(out: &mut String, series: &SeriesPoints, at: &mut usize, max_bytes: usize) -> bool {
    let floats = series.points.len();
    if *at == 0 {
        out.push_str("{\"metric\":");
        write_labels(out, &series.labels());
    }
    while *at < floats + series.histograms.len() {
        if *at > 0 && out.len() >= max_bytes {
            return false;
        }
        match *at {
            0 if floats > 0 => out.push_str(",\"values\":["),
            first if first == floats => out.push_str(",\"histograms\":["),
            _ => out.push(','),
        }
        match series.points.get(*at) {
            Some((time, value)) => write_point(out, *time, *value),
            None => {
                let (time, histogram) = &series.histograms[*at - floats];
                out.push('[');
                write_seconds(out, *time);
                out.push(',');
                write_histogram(out, histogram);
                out.push(']');
            }
        }
        *at += 1;
        if *at == floats || *at == floats + series.histograms.len() {
            out.push(']');
        }
    }
    out.push('}');
    true
}

/// Writes a native histogram like Prometheus: count, sum, and the non-empty buckets as `[boundary rule, lower, upper,
/// count]`.
fn write_histogram(out: &mut String, h: &Histogram) {
    out.push_str("{\"count\":");
    write_float(out, h.count);
    out.push_str(",\"sum\":");
    write_float(out, h.sum);
    let native = crate::histogram::NativeHistogram::from_model(h);
    let buckets = native.buckets();
    if !buckets.is_empty() {
        out.push_str(",\"buckets\":");
        // Like Prometheus, leave out a zero bucket that became negative by subtraction, but no other negative bucket.
        let custom = native.is_custom();
        let shown = |b: &&HistogramBucket| b.count != 0.0 && !(b.count < 0.0 && !custom && is_zero_bucket(b));
        write_list(out, buckets.iter().filter(shown), |out, bucket| {
            let _ = write!(out, "[{},", boundary_rule(bucket, custom));
            for (at, value) in [bucket.lower, bucket.upper, bucket.count].into_iter().enumerate() {
                if at > 0 {
                    out.push(',');
                }
                write_float(out, value);
            }
            out.push(']');
        });
    }
    out.push('}');
}

/// Returns which bounds belong to the bucket: 0 for the upper, 1 for the lower, 3 for both.
fn boundary_rule(bucket: &HistogramBucket, custom: bool) -> u8 {
    match bucket {
        b if custom && b.lower == f64::NEG_INFINITY => 3,
        _ if custom => 0,
        b if is_zero_bucket(b) => 3,
        b if b.lower < 0.0 => 1,
        _ => 0,
    }
}

/// Whether a bucket of an exponential histogram is its zero bucket.
fn is_zero_bucket(bucket: &HistogramBucket) -> bool {
    bucket.lower <= 0.0 && bucket.upper >= 0.0
}

#[cfg(test)]
mod tests;
