//! Encodes samples as chunks of Prometheus' storage: XOR chunks for floats, and float histogram chunks for all
//! histograms.
//!
//! Format: Prometheus' `tsdb/docs/format/chunks.md`.

mod bit_writer;

use bit_writer::{BitWriter, XorEncoder};
use encoding::protobuf::{put_bytes, put_uint};
use model::histogram::{BucketSpan, CUSTOM_BUCKETS, Histogram, ResetHint};
use model::rows::HistogramSample;
use model::{SeriesSamples, TimeRange};

/// The maximum number of samples in a chunk.
const MAX_CHUNK_SAMPLES: usize = 120;
/// Values of `prometheus.Chunk.Encoding`.
const XOR_ENCODING: u64 = 1;
const FLOAT_HISTOGRAM_ENCODING: u64 = 3;

/// Encodes the samples of a series within a range as `prometheus.Chunk` messages, sorted by their first time.
pub fn encode_chunks(series: &SeriesSamples, range: TimeRange) -> Vec<Vec<u8>> {
    let mut made: Vec<(i64, Vec<u8>)> = Vec::new();
    let within = |time: &i64| range.contains(*time);
    let floats: Vec<(i64, f64)> =
        series.times.iter().copied().zip(series.values.iter().copied()).filter(|(time, _)| within(time)).collect();
    let histograms: Vec<&HistogramSample> = series.histograms.iter().filter(|sample| within(&sample.time)).collect();
    // Chunks must not overlap: a chunk of floats ends before the next histogram, and the other way round.
    let histogram_within =
        |from, to| histograms.get(histograms.partition_point(|h| h.time <= from)).is_some_and(|h| h.time < to);
    let float_within = |from, to| floats.get(floats.partition_point(|f| f.0 <= from)).is_some_and(|f| f.0 < to);
    for run in split_runs(&floats, |(time, _)| *time, histogram_within) {
        made.extend(run.chunks(MAX_CHUNK_SAMPLES).map(|chunk| (chunk[0].0, encode_float_chunk(chunk))));
    }
    for run in split_runs(&histograms, |h| h.time, float_within) {
        made.extend(encode_histogram_chunks(run));
    }
    made.sort_by_key(|(time, _)| *time);
    made.into_iter().map(|(_, chunk)| chunk).collect()
}

/// Splits samples where a sample of the other kind lies between two of them.
fn split_runs<'s, T>(
    samples: &'s [T],
    time: impl Fn(&T) -> i64 + 's,
    between: impl Fn(i64, i64) -> bool + 's,
) -> impl Iterator<Item = &'s [T]> {
    samples.chunk_by(move |a, b| !between(time(a), time(b)))
}

fn encode_message(first: i64, last: i64, encoding: u64, data: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(data.len() + 24);
    put_uint(&mut out, 1, first as u64);
    put_uint(&mut out, 2, last as u64);
    put_uint(&mut out, 3, encoding);
    put_bytes(&mut out, 4, data);
    out
}

fn encode_float_chunk(samples: &[(i64, f64)]) -> Vec<u8> {
    let [(first, value), rest @ ..] = samples else { return Vec::new() };
    let mut out = BitWriter::from_bytes(&(samples.len() as u16).to_be_bytes());
    out.write_zigzag(*first);
    let mut xor = XorEncoder::write_first(&mut out, *value);
    let mut last = *first;
    let mut step = None;
    for (time, value) in rest {
        let now = time.wrapping_sub(last);
        match step {
            None => out.write_varint(now as u64),
            Some(before) => out.write_time_delta(now.wrapping_sub(before)),
        }
        (last, step) = (*time, Some(now));
        xor.write_next(&mut out, *value);
    }
    encode_message(*first, last, XOR_ENCODING, &out.into_bytes())
}

fn encode_histogram_chunks(mut samples: &[&HistogramSample]) -> Vec<(i64, Vec<u8>)> {
    let mut made = Vec::new();
    while let [first, ..] = samples {
        let len = samples
            .windows(2)
            .take(MAX_CHUNK_SAMPLES - 1)
            .take_while(|pair| can_share_chunk(&pair[0].value, &pair[1].value));
        let len = len.count() + 1;
        made.push((first.time, encode_histogram_chunk(&samples[..len])));
        samples = &samples[len..];
    }
    made
}

/// Whether a histogram can follow another one in a chunk. Readers assume that all histograms of a chunk have the same
/// buckets and that no counter was reset between them.
fn can_share_chunk(before: &Histogram, next: &Histogram) -> bool {
    let grows = || {
        let pairs = before.positive.iter().zip(&next.positive).chain(before.negative.iter().zip(&next.negative));
        let whole = [(&before.count, &next.count), (&before.zero_count, &next.zero_count)];
        pairs.chain(whole).all(|(before, next)| next >= before)
    };
    let is_one = match (before.reset == ResetHint::Gauge, next.reset) {
        (true, next) => next == ResetHint::Gauge,
        (false, ResetHint::No) => true,
        (false, ResetHint::Unknown) => grows(),
        (false, ResetHint::Yes | ResetHint::Gauge) => false,
    };
    // Readers expect no buckets in a staleness marker that follows another sample.
    is_one
        && next.sum.to_bits() != model::rows::STALE_NAN_BITS
        && before.schema == next.schema
        && before.zero_threshold.to_bits() == next.zero_threshold.to_bits()
        && before.positive_spans == next.positive_spans
        && before.negative_spans == next.negative_spans
        && before.custom_values == next.custom_values
}

fn encode_histogram_chunk(samples: &[&HistogramSample]) -> Vec<u8> {
    let [first, rest @ ..] = samples else { return Vec::new() };
    let [high, low] = (samples.len() as u16).to_be_bytes();
    let header = match first.value.reset {
        ResetHint::Unknown => 0,
        ResetHint::No => 0x40,
        ResetHint::Yes => 0x80,
        ResetHint::Gauge => 0xc0,
    };
    let mut out = BitWriter::from_bytes(&[high, low, header]);
    write_layout(&mut out, &first.value);
    out.write_varbit(first.time);
    let mut xors: Vec<XorEncoder> =
        histogram_numbers(&first.value).map(|number| XorEncoder::write_first(&mut out, number)).collect();
    let mut last = first.time;
    let mut step = 0i64;
    for sample in rest {
        let now = sample.time.wrapping_sub(last);
        out.write_varbit(now.wrapping_sub(step));
        (last, step) = (sample.time, now);
        xors.iter_mut()
            .zip(histogram_numbers(&sample.value))
            .for_each(|(xor, number)| xor.write_next(&mut out, number));
    }
    encode_message(first.time, last, FLOAT_HISTOGRAM_ENCODING, &out.into_bytes())
}

fn histogram_numbers(h: &Histogram) -> impl Iterator<Item = f64> {
    [h.count, h.zero_count, h.sum].into_iter().chain(h.positive.iter().chain(&h.negative).copied())
}

/// Writes the layout that all histograms of a chunk share.
fn write_layout(out: &mut BitWriter, h: &Histogram) {
    match h.zero_threshold {
        0.0 => out.write_bits(0, 8),
        threshold => {
            // A power of two between 2^-243 and 2^10 is stored as its exponent.
            let exponent = ((threshold.to_bits() >> 52) & 0x7ff) as i64 - 1022;
            let is_power = threshold.to_bits() & ((1 << 52) - 1) == 0 && threshold > 0.0;
            if is_power && (-242..=11).contains(&exponent) {
                out.write_bits((exponent + 243) as u64, 8);
            } else {
                out.write_bits(255, 8);
                out.write_bits(threshold.to_bits(), 64);
            }
        }
    }
    out.write_varbit(i64::from(h.schema));
    for spans in [&h.positive_spans, &h.negative_spans] {
        out.write_varbit_unsigned(spans.len() as u64);
        for BucketSpan { offset, length } in spans {
            out.write_varbit_unsigned(u64::from(*length));
            out.write_varbit(i64::from(*offset));
        }
    }
    if h.schema == CUSTOM_BUCKETS {
        out.write_varbit_unsigned(h.custom_values.len() as u64);
        for bound in h.custom_values.iter() {
            // A zero bit means that the full number follows.
            out.write_bits(0, 1);
            out.write_bits(bound.to_bits(), 64);
        }
    }
}

#[cfg(test)]
mod tests;
