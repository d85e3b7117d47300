//! How many spans a span stands for if its sender samples.

/// Weights are integers, so that their sums do not depend on the order.
pub const WEIGHT_UNITS_PER_SPAN: f64 = (1 << 24) as f64;

/// The dropped spans that a kept one stands for, in parts of a span; see [`WEIGHT_UNITS_PER_SPAN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExtraWeight(pub u64);

impl ExtraWeight {
    /// Is zero if the state has no valid threshold.
    pub fn of_trace_state(trace_state: &str) -> ExtraWeight {
        ExtraWeight((spans::dropped_by_sender(trace_state) * WEIGHT_UNITS_PER_SPAN).round() as u64)
    }

    /// Returns the duration of the dropped spans, if each took as long as the kept one.
    pub fn scale(self, nanos: u64) -> u64 {
        (self.0 as f64 / WEIGHT_UNITS_PER_SPAN * nanos as f64) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_follow_from_the_trace_state() {
        for (state, want) in [
            ("", 1.0),
            ("ot=th:0", 1.0),
            ("ot=th:8", 2.0),
            ("a=b, ot=rv:6e6d1a75832a2f;th:c", 4.0),
            ("ot=th:fc", 64.0),
            ("ot=th:ffffffffffffff", 2f64.powi(40) + 1.0),
            ("ot=th:fffffffffffffff", 1.0),
            ("ot=th:+8", 1.0),
            ("ot=th:", 1.0),
            ("not=th:8", 1.0),
        ] {
            assert_eq!(1.0 + ExtraWeight::of_trace_state(state).0 as f64 / WEIGHT_UNITS_PER_SPAN, want, "{state}");
        }
    }
}
