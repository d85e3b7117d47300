//! The one definition of availability.

use requests::HourMinutes;
use serde::{Deserialize, Serialize};

/// For readers who do not know Ouro. Every page that shows an availability offers this text.
pub const AVAILABILITY_EXPLANATION: &str = "Availability is the share of time in which a service worked, measured by the \
    minute. A minute loses the share of its requests that ended in a server error, or the share of its probes from outside \
    that failed, whichever is greater. Health checks and the mistakes of clients do not count. A minute without a probe or a \
    request is unknown: it counts neither for nor against the service.";

/// The parts of an availability. They add up over times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AvailabilityParts {
    /// The time that the figures are about, without the future.
    pub elapsed_seconds: f64,
    /// The part of it that has data.
    pub known_seconds: f64,
    /// The part of the known time that was lost. It is what an objective's budget is spent on.
    pub unavailable_seconds: f64,
}

/// What an hour has added to an availability, with its minutes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct HourAvailability {
    /// Unix milliseconds.
    pub start_ms: i64,
    pub(super) parts: AvailabilityParts,
    /// An hour that release 0.3.0 counted has none.
    pub(super) minutes: HourMinutes,
}

impl HourAvailability {
    /// Leaves out the minutes with a bit in `excluded`. Bit 0 is the first minute.
    pub fn without_minutes(&self, excluded: u64) -> AvailabilityParts {
        if self.minutes.known & excluded == 0 {
            return self.parts;
        }
        AvailabilityParts::of_minutes(&self.minutes.without(excluded), self.parts.elapsed_seconds)
    }
}

impl AvailabilityParts {
    /// `elapsed_seconds` of their hour have passed.
    pub(super) fn of_minutes(minutes: &HourMinutes, elapsed_seconds: f64) -> AvailabilityParts {
        // The current minute counts as far as it has passed, and later ones not at all.
        let current = (elapsed_seconds / 60.0).min(60.0) as u32;
        let past = minutes.without(u64::MAX << current);
        let begun = minutes.without(u64::MAX << (current + 1));
        let passed_share = elapsed_seconds / 60.0 - f64::from(current);
        let between = |past: f64, begun: f64| past + passed_share * (begun - past);
        AvailabilityParts {
            elapsed_seconds,
            known_seconds: between(past.known_seconds(), begun.known_seconds()),
            unavailable_seconds: between(past.lost_seconds, begun.lost_seconds),
        }
    }

    /// Joins the same time of several services, each with its requests. A service weighs by its requests, so that an idle
    /// one does not outweigh a busy one. One with only a probe weighs as if it had a visitor each minute.
    pub fn weigh(services: impl IntoIterator<Item = (AvailabilityParts, u64)>) -> AvailabilityParts {
        let mut elapsed_seconds: f64 = 0.0;
        let [mut all_weight, mut covered_weight, mut known_weight, mut lost_weight] = [0.0; 4];
        for (parts, requests) in services {
            let weight = (requests as f64).max(parts.known_seconds / 60.0);
            elapsed_seconds = elapsed_seconds.max(parts.elapsed_seconds);
            all_weight += weight;
            covered_weight += weight * parts.coverage();
            if let Some(availability) = parts.availability() {
                known_weight += weight;
                lost_weight += weight * (1.0 - availability);
            }
        }
        if known_weight <= 0.0 {
            return AvailabilityParts { elapsed_seconds, ..AvailabilityParts::default() };
        }
        let known_seconds = elapsed_seconds * covered_weight / all_weight;
        AvailabilityParts {
            elapsed_seconds,
            known_seconds,
            unavailable_seconds: known_seconds * lost_weight / known_weight,
        }
    }

    pub fn add(&mut self, other: &AvailabilityParts) {
        self.elapsed_seconds += other.elapsed_seconds;
        self.known_seconds += other.known_seconds;
        self.unavailable_seconds += other.unavailable_seconds;
    }

    /// From 0 to 1, or `None` if no time is known.
    pub fn availability(&self) -> Option<f64> {
        if self.known_seconds <= 0.0 {
            return None;
        }
        Some((1.0 - self.unavailable_seconds / self.known_seconds).clamp(0.0, 1.0))
    }

    /// The share of the time that is known, from 0 to 1.
    pub fn coverage(&self) -> f64 {
        if self.elapsed_seconds > 0.0 { (self.known_seconds / self.elapsed_seconds).min(1.0) } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_current_minute_counts_in_part() {
        for (down, elapsed_seconds, expected) in [
            (0b0011, 195.0, (195.0, 120.0)),
            (0b1100, 195.0, (195.0, 75.0)),
            (0b1100, 240.0, (240.0, 120.0)),
            (0b1100, 3600.0, (240.0, 120.0)),
        ] {
            let minutes = HourMinutes { known: 0b1111, down, lost_seconds: 120.0 };
            let parts = AvailabilityParts::of_minutes(&minutes, elapsed_seconds);
            assert_eq!((parts.known_seconds, parts.unavailable_seconds), expected, "{down:b} {elapsed_seconds}");
        }
    }

    #[test]
    fn services_weigh_by_their_requests() {
        let service = |known_seconds, unavailable_seconds, requests| {
            (AvailabilityParts { elapsed_seconds: 6000.0, known_seconds, unavailable_seconds }, requests)
        };
        for (services, expected) in [
            (vec![], (None, 0.0)),
            (vec![service(0.0, 0.0, 9)], (None, 0.0)),
            (vec![service(3000.0, 750.0, 9)], (Some(0.75), 0.5)),
            // A log of errors beside that of all requests.
            (vec![service(6000.0, 0.0, 700), service(6000.0, 6000.0, 100)], (Some(0.875), 1.0)),
            (vec![service(6000.0, 0.0, 300), service(6000.0, 6000.0, 0)], (Some(0.75), 1.0)),
            // Downloads without a status.
            (vec![service(6000.0, 1500.0, 100), service(0.0, 0.0, 300)], (Some(0.75), 0.25)),
        ] {
            let parts = AvailabilityParts::weigh(services);
            assert_eq!((parts.availability(), parts.coverage()), expected, "{parts:?}");
        }
    }
}
