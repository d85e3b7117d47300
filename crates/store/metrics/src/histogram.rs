//! Encodes native histograms. Counts are varints if all are integers, otherwise floats.

mod pool;
mod totals;

pub use pool::HistogramPool;
pub use totals::{HistogramTotals, TotalsDecoder};

use crate::error::{MetricStoreError, corrupt};
use crate::whole_numbers::as_int;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_signed, put_varint, unzigzag};
use model::Histogram;
use model::histogram::{BucketSpan, ResetHint};
use std::sync::Arc;

/// 2^-128, the zero threshold of nearly all histograms.
const DEFAULT_ZERO_THRESHOLD_BITS: u64 = (1023 - 128) << 52;

const FLAG_INTEGER: u8 = 1 << 2;
const FLAG_WHOLE_COUNTS: u8 = 1 << 3;
const FLAG_CUSTOM_BOUNDS: u8 = 1 << 4;
const FLAG_ZERO_THRESHOLD: u8 = 1 << 5;

thread_local! {
    /// Saves an allocation for each histogram. Threads would contend for the reference count of a single one.
    static NO_BOUNDS: Arc<[f64]> = Vec::new().into();
}

/// Appends a histogram, as FORMAT.md describes.
pub fn encode(histogram: &Histogram, out: &mut Vec<u8>) {
    let counts = [histogram.count, histogram.zero_count];
    let all = counts.iter().chain(&histogram.positive).chain(&histogram.negative);
    let whole = all.into_iter().all(|count| as_int(count.to_bits()).is_some());
    put_histogram(histogram, whole, out);
}

/// Like [`encode`], with all counts as floats.
pub fn encode_plainly(histogram: &Histogram, out: &mut Vec<u8>) {
    put_histogram(histogram, false, out);
}

fn put_histogram(histogram: &Histogram, whole: bool, out: &mut Vec<u8>) {
    let counts = [histogram.count, histogram.zero_count];
    let mut flags = histogram.reset.code();
    flags |= if histogram.integer { FLAG_INTEGER } else { 0 };
    flags |= if whole { FLAG_WHOLE_COUNTS } else { 0 };
    flags |= if histogram.custom_values.is_empty() { 0 } else { FLAG_CUSTOM_BOUNDS };
    flags |= if histogram.zero_threshold.to_bits() == DEFAULT_ZERO_THRESHOLD_BITS { 0 } else { FLAG_ZERO_THRESHOLD };
    out.push(flags);
    put_signed(out, i64::from(histogram.schema));
    if flags & FLAG_ZERO_THRESHOLD != 0 {
        put_float(out, histogram.zero_threshold);
    }
    put_float(out, histogram.sum);
    put_counts(out, &counts, whole);
    for (spans, buckets) in
        [(&histogram.positive_spans, &histogram.positive), (&histogram.negative_spans, &histogram.negative)]
    {
        put_varint(out, spans.len() as u64);
        for span in spans {
            put_signed(out, i64::from(span.offset));
            put_varint(out, u64::from(span.length));
        }
        put_varint(out, buckets.len() as u64);
        put_counts(out, buckets, whole);
    }
    if flags & FLAG_CUSTOM_BOUNDS != 0 {
        put_varint(out, histogram.custom_values.len() as u64);
        histogram.custom_values.iter().for_each(|&bound| put_float(out, bound));
    }
}

fn put_float(out: &mut Vec<u8>, value: f64) {
    out.extend_from_slice(&value.to_bits().to_le_bytes());
}

/// Neighbouring buckets have similar counts, so integer counts are stored as differences.
fn put_counts(out: &mut Vec<u8>, counts: &[f64], whole: bool) {
    let mut last = 0;
    for count in counts {
        match as_int(count.to_bits()).filter(|_| whole) {
            Some(count) => {
                put_signed(out, count - last);
                last = count;
            }
            None => put_float(out, *count),
        }
    }
}

/// Reads what `encode` wrote.
pub fn decode(cursor: &mut ByteCursor<'_>) -> Result<Histogram, MetricStoreError> {
    decode_reusing(cursor, Default::default())
}

/// The spans and the counts of the positive or the negative buckets.
type BucketSide = (Vec<BucketSpan>, Vec<f64>);

#[inline]
fn decode_reusing(
    cursor: &mut ByteCursor<'_>,
    [positive, negative]: [BucketSide; 2],
) -> Result<Histogram, MetricStoreError> {
    let flags = cursor.read_u8()?;
    let whole = flags & FLAG_WHOLE_COUNTS != 0;
    let schema = i32::try_from(cursor.read_signed()?).or(corrupt("a histogram's schema is too large"))?;
    let threshold = if flags & FLAG_ZERO_THRESHOLD != 0 { cursor.read_u64_le()? } else { DEFAULT_ZERO_THRESHOLD_BITS };
    let sum = f64::from_bits(cursor.read_u64_le()?);
    let mut counts = [0.0; 2];
    read_counts(cursor, whole, &mut counts)?;
    let (positive_spans, positive) = read_side(cursor, whole, positive)?;
    let (negative_spans, negative) = read_side(cursor, whole, negative)?;
    let mut custom_values = Vec::new();
    if flags & FLAG_CUSTOM_BOUNDS != 0 {
        for _ in 0..cursor.read_count(8)? {
            custom_values.push(f64::from_bits(cursor.read_u64_le()?));
        }
    }
    Ok(Histogram {
        schema,
        zero_threshold: f64::from_bits(threshold),
        zero_count: counts[1],
        count: counts[0],
        sum,
        reset: ResetHint::from_code(u64::from(flags & 3)),
        integer: flags & FLAG_INTEGER != 0,
        positive_spans,
        positive,
        negative_spans,
        negative,
        custom_values: if custom_values.is_empty() { NO_BOUNDS.with(Arc::clone) } else { custom_values.into() },
    })
}

#[inline(always)]
fn read_side(
    cursor: &mut ByteCursor<'_>,
    whole: bool,
    (mut spans, mut counts): BucketSide,
) -> Result<BucketSide, MetricStoreError> {
    let count = cursor.read_count(2)?;
    spans.clear();
    spans.reserve_exact(count);
    for _ in 0..count {
        let offset = i32::try_from(cursor.read_signed()?).or(corrupt("a histogram's span is too large"))?;
        spans.push(BucketSpan { offset, length: cursor.read_u32()? });
    }
    counts.resize(cursor.read_count(if whole { 1 } else { 8 })?, 0.0);
    read_counts(cursor, whole, &mut counts)?;
    Ok((spans, counts))
}

fn read_counts(cursor: &mut ByteCursor<'_>, whole: bool, counts: &mut [f64]) -> Result<(), MetricStoreError> {
    if !whole {
        for count in counts {
            *count = f64::from_bits(cursor.read_u64_le()?);
        }
        return Ok(());
    }

    let mut rest = cursor.rest();
    let mut last = 0i64;
    for group in counts.chunks_mut(4) {
        // Four varints of one byte need not wait for each other's lengths.
        if let Some((bytes, after)) = rest.split_first_chunk::<4>()
            && group.len() == 4
            && u32::from_le_bytes(*bytes) & 0x8080_8080 == 0
        {
            for (count, byte) in group.iter_mut().zip(bytes) {
                last = last.wrapping_add(unzigzag(u64::from(*byte)));
                *count = last as f64;
            }
            rest = after;
            continue;
        }

        for count in group {
            let difference = match *rest {
                // Varints of one and of two bytes alternate unpredictably, so both take the same branch.
                [low, high, ..] if (low & high) < 0x80 => {
                    let has_high = low >> 7;
                    rest = &rest[1 + usize::from(has_high)..];
                    unzigzag(u64::from(low & 0x7f) | (u64::from(high * has_high) << 7))
                }
                _ => {
                    let mut long = ByteCursor::new(rest);
                    let difference = long.read_signed()?;
                    rest = long.rest();
                    difference
                }
            };
            last = last.wrapping_add(difference);
            *count = last as f64;
        }
    }
    *cursor = ByteCursor::new(rest);
    Ok(())
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use proptest::prelude::*;

    fn any_count() -> impl Strategy<Value = f64> {
        prop_oneof![4 => (0u32..1000).prop_map(f64::from), 1 => any::<u64>().prop_map(f64::from_bits)]
    }

    fn any_spans() -> impl Strategy<Value = Vec<BucketSpan>> {
        prop::collection::vec(
            (any::<i32>(), any::<u32>()).prop_map(|(offset, length)| BucketSpan { offset, length }),
            0..4,
        )
    }

    /// Arbitrary histograms, also with fractional counts and with spans that do not match the buckets.
    pub fn any_histogram() -> impl Strategy<Value = Histogram> {
        let floats = (any_count(), any_count(), any::<f64>(), prop_oneof![Just(2f64.powi(-128)), any::<f64>()]);
        let sides = (
            any_spans(),
            prop::collection::vec(any_count(), 0..9),
            any_spans(),
            prop::collection::vec(any_count(), 0..3),
        );
        (any::<i32>(), any::<bool>(), 0u64..4, floats, sides, prop::collection::vec(any::<f64>(), 0..3)).prop_map(
            |(schema, integer, reset, (count, zero_count, sum, zero_threshold), sides, custom)| Histogram {
                schema,
                zero_threshold,
                zero_count,
                count,
                sum,
                reset: ResetHint::from_code(reset),
                integer,
                positive_spans: sides.0,
                positive: sides.1,
                negative_spans: sides.2,
                negative: sides.3,
                custom_values: custom.into(),
            },
        )
    }

    proptest! {
        #[test]
        fn histograms_round_trip(histogram in any_histogram()) {
            let mut out = Vec::new();
            encode(&histogram, &mut out);
            let mut cursor = ByteCursor::new(&out);
            prop_assert_eq!(decode(&mut cursor).expect("decodes"), histogram);
            prop_assert!(cursor.is_empty());
            for len in 0..out.len() {
                prop_assert!(decode(&mut ByteCursor::new(&out[..len])).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = decode(&mut ByteCursor::new(&bytes));
        }
    }
}
