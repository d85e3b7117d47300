//! How many spans a span stands for if its sender samples. OpenTelemetry puts a threshold into the trace state:
//! `ot=th:c` means that the spans were kept whose 56 random bits are at least `c0000000000000`.

const THRESHOLD_DIGITS: usize = 14;
/// All thresholds are below this.
pub const THRESHOLD_LIMIT: u64 = 1 << (4 * THRESHOLD_DIGITS);

/// Returns 0, which keeps every span, if the state has no valid threshold.
pub fn parse_threshold(trace_state: &str) -> u64 {
    let entry = trace_state.split(',').find_map(|entry| entry.trim().strip_prefix("ot="));
    let digits = entry.and_then(|entry| entry.split(';').find_map(|field| field.strip_prefix("th:"))).unwrap_or("");
    if digits.len() > THRESHOLD_DIGITS || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return 0;
    }
    u64::from_str_radix(digits, 16).map_or(0, |value| value << (4 * (THRESHOLD_DIGITS - digits.len())))
}

#[inline]
pub fn weight_of(threshold: u64) -> f64 {
    THRESHOLD_LIMIT as f64 / (THRESHOLD_LIMIT - threshold) as f64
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
            ("ot=th:ffffffffffffff", THRESHOLD_LIMIT as f64),
            ("ot=th:fffffffffffffff", 1.0),
            ("ot=th:+8", 1.0),
            ("ot=th:", 1.0),
            ("not=th:8", 1.0),
        ] {
            assert_eq!(weight_of(parse_threshold(state)), want, "{state}");
        }
    }
}
