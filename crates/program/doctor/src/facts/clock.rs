//! Compares two clocks through a request whose delays are unknown.

use serde::{Deserialize, Serialize};

/// The start and the end of some work on one clock, in Unix milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockSpan {
    pub start_ms: i64,
    pub end_ms: i64,
}

/// The bounds of how far one clock is ahead of another.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockOffset {
    pub min_ms: i64,
    pub max_ms: i64,
}

impl ClockSpan {
    /// The span from `start_ms` until now.
    pub fn since(start_ms: i64) -> ClockSpan {
        ClockSpan { start_ms, end_ms: model::clock::unix_millis() }
    }
}

impl ClockOffset {
    /// The server's clock against the client's. The server's work lies within the client's request.
    pub fn of_server(request: ClockSpan, work: ClockSpan) -> ClockOffset {
        ClockOffset {
            min_ms: work.end_ms.saturating_sub(request.end_ms),
            max_ms: work.start_ms.saturating_sub(request.start_ms),
        }
    }

    /// This clock against `other`, where both were compared with the same third clock.
    pub fn against(self, other: ClockOffset) -> ClockOffset {
        ClockOffset {
            min_ms: self.min_ms.saturating_sub(other.max_ms),
            max_ms: self.max_ms.saturating_sub(other.min_ms),
        }
    }

    /// The offset closest to zero that is within the bounds.
    pub fn certain_ms(self) -> i64 {
        self.min_ms.max(0).min(self.max_ms)
    }

    pub fn uncertainty_ms(self) -> u64 {
        self.max_ms.abs_diff(self.min_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_are_no_offset() {
        let request = ClockSpan { start_ms: 1000, end_ms: 9000 };
        for (start_ms, end_ms, certain_ms, uncertainty_ms) in [
            (1010, 8990, 0, 20),
            (8900, 8910, 0, 7990),
            (1010, 1020, 0, 7990),
            (61_010, 68_990, 59_990, 20),
            (-58_990, -51_010, -59_990, 20),
        ] {
            let offset = ClockOffset::of_server(request, ClockSpan { start_ms, end_ms });
            assert_eq!((offset.certain_ms(), offset.uncertainty_ms()), (certain_ms, uncertainty_ms), "{start_ms}");
        }
    }
}
