//! Detects counter resets between two histogram samples.

use crate::histogram::{NativeHistogram, buckets, common_bounds, merge_into_bounds, same_bounds};
use model::histogram::ResetHint;

impl NativeHistogram {
    /// Whether a count decreased since `previous`, or the layout changed in a way that only a restart explains.
    pub fn is_reset_after(&self, previous: &NativeHistogram) -> bool {
        match self.reset {
            ResetHint::Yes => return true,
            ResetHint::No | ResetHint::Gauge => return false,
            ResetHint::Unknown => {}
        }
        if self.count < previous.count {
            return true;
        }
        if self.is_custom() != previous.is_custom() {
            return true;
        }
        if self.is_custom() {
            if same_bounds(&self.custom, &previous.custom) {
                return has_decreased(&self.positive, &previous.positive);
            }
            let common = common_bounds(&self.custom, &previous.custom);
            return has_decreased(
                &merge_into_bounds(&self.positive, &self.custom, &common),
                &merge_into_bounds(&previous.positive, &previous.custom, &common),
            );
        }
        if self.schema > previous.schema || self.zero_threshold < previous.zero_threshold {
            return true;
        }
        let (zero, threshold) = previous.zero_count_within(self.zero_threshold);
        if threshold != self.zero_threshold || self.zero_count < zero {
            return true;
        }
        has_decreased(&self.positive, &buckets::in_layout_of(self, &previous.positive, previous.schema))
            || has_decreased(&self.negative, &buckets::in_layout_of(self, &previous.negative, previous.schema))
    }
}

/// Whether any bucket has a lower count than before.
fn has_decreased(now: &[(i32, f64)], before: &[(i32, f64)]) -> bool {
    let mut at = 0;
    before.iter().any(|(index, count)| {
        while now.get(at).is_some_and(|bucket| bucket.0 < *index) {
            at += 1;
        }
        let found = now.get(at).filter(|bucket| bucket.0 == *index).map_or(0.0, |bucket| bucket.1);
        found < *count
    })
}
