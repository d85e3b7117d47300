//! The buckets of `histogram_over_time` and `quantile_over_time`. Each ends at a power of two, and includes its end.
//!
//! Bucket 0 has zero and all negative numbers.

const MIN_EXPONENT: i32 = -62;
pub(super) const BUCKET_COUNT: usize = 128;

const MANTISSA_BITS: u32 = f64::MANTISSA_DIGITS - 1;
const EXPONENT_BIAS: i32 = f64::MAX_EXP - 1;

#[inline]
pub(super) fn bucket_of(value: f64) -> usize {
    if value <= 0.0 {
        return 0;
    }
    // A power of two has a mantissa of zeros, so subtracting 1 lowers its exponent and no other.
    bucket_of_exponent(((value.to_bits() - 1) >> MANTISSA_BITS) as i32 - EXPONENT_BIAS + 1)
}

/// Returns the bucket that ends at 2 to this power. The outermost buckets also take what is beyond them.
#[inline]
pub(super) fn bucket_of_exponent(exponent: i32) -> usize {
    (exponent - MIN_EXPONENT + 1).clamp(1, BUCKET_COUNT as i32 - 1) as usize
}

pub(super) fn upper_bound(bucket: usize) -> f64 {
    if bucket == 0 { 0.0 } else { 2f64.powi(bucket as i32 - 1 + MIN_EXPONENT) }
}

/// Takes ascending buckets with their counts. Values are assumed to be spread evenly over a bucket on a logarithmic
/// scale. Without values, the quantile is 0.
pub(super) fn quantile(fraction: f64, counts: &[(usize, f64)]) -> f64 {
    let total: f64 = counts.iter().map(|(_, count)| count).sum();
    let rank = (fraction * total).ceil().max(1.0).min(total);
    let mut below = 0.0;
    for (bucket, count) in counts.iter().filter(|(_, count)| *count > 0.0) {
        if below + count >= rank {
            return upper_bound(*bucket) * ((rank - below) / count - 1.0).exp2();
        }
        below += count;
    }
    0.0
}
