//! The classes by which durations are counted. Stored counts depend on them, so they never change.

/// The upper bounds of `traces_spanmetrics_latency`.
pub const LATENCY_BOUNDS: DoublingBounds = DoublingBounds { first_nanos: 2_000_000, len: 22 };
/// The upper bounds of the histograms of the service graph. The class of a call is its bucket.
pub const CALL_BOUNDS: DoublingBounds = DoublingBounds { first_nanos: 100_000_000, len: 8 };

/// All classes are below this.
pub const CLASS_COUNT: usize = 128;

/// The first latency bound is just below 2 to this power.
const FIRST_LATENCY_EXPONENT: u8 = 21;

/// Inclusive upper bounds, each twice the one before.
#[derive(Debug, Clone, Copy)]
pub struct DoublingBounds {
    first_nanos: u64,
    pub len: u8,
}

impl DoublingBounds {
    pub fn nanos(self, bucket: u8) -> u64 {
        self.first_nanos << bucket
    }

    /// Returns `len` for a duration above all bounds.
    pub fn bucket_of(self, nanos: u64) -> u8 {
        (0..self.len).find(|bucket| nanos <= self.nanos(*bucket)).unwrap_or(self.len)
    }
}

/// A span that ends before it starts took no time.
pub fn elapsed_nanos(duration: i64) -> u64 {
    duration.max(0) as u64
}

/// Returns twice the exponent of the next power of two. Where a latency bound divides the durations with that exponent,
/// those above it get one more.
pub fn span_class(nanos: u64) -> u8 {
    let exponent = (u64::BITS - nanos.saturating_sub(1).leading_zeros()) as u8;
    let bucket = exponent.wrapping_sub(FIRST_LATENCY_EXPONENT);
    2 * exponent + u8::from(bucket < LATENCY_BOUNDS.len && nanos > LATENCY_BOUNDS.nanos(bucket))
}

/// Returns the exponent of the power of two that a class of spans ends at, or before.
pub fn class_exponent(class: u8) -> u8 {
    class / 2
}

/// Returns about the geometric mean of the powers of two around a class of spans.
pub fn class_middle_nanos(class: u8) -> u64 {
    (f64::from(class_exponent(class)) - 0.5).exp2() as u64
}

/// Returns the bucket of [`LATENCY_BOUNDS`] that has a class of spans.
pub fn class_latency_bucket(class: u8) -> u8 {
    (class_exponent(class) + class % 2).saturating_sub(FIRST_LATENCY_EXPONENT).min(LATENCY_BOUNDS.len)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_give_both_kinds_of_buckets() {
        let bounds = (0..63).map(|exponent| 1 << exponent).chain((0..23).map(|bucket| LATENCY_BOUNDS.nanos(bucket)));
        for nanos in bounds.flat_map(|bound: u64| [bound - 1, bound, bound + 1]).chain([i64::MAX as u64]) {
            let class = span_class(nanos);
            assert!(usize::from(class) < CLASS_COUNT);
            assert_eq!(1 << class_exponent(class), nanos.next_power_of_two(), "{nanos}");
            assert_eq!(class_latency_bucket(class), LATENCY_BOUNDS.bucket_of(nanos), "{nanos}");
        }
    }
}
