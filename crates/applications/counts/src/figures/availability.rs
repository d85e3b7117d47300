//! The one definition of availability.

use serde::{Deserialize, Serialize};

/// For readers who do not know Ouro. Every page that shows an availability offers this text.
pub const AVAILABILITY_EXPLANATION: &str = "Availability is the share of time in which an application worked. A minute \
    counts as down if the application was failing or unusually silent, and answered no request. The other minutes of \
    an hour count by the share of that hour's requests that did not end in a server error. Time without data is \
    unknown: it counts neither for nor against the application.";

/// The parts of an availability. They add up over times and over applications.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AvailabilityParts {
    /// The time that the figures are about, without the future.
    pub elapsed_seconds: f64,
    /// The part of it that has data.
    pub known_seconds: f64,
    /// The part of the known time that was lost. It is what an objective's budget is spent on.
    pub unavailable_seconds: f64,
}

/// What is known of one application in an hour, or in a shorter time.
#[derive(Debug, Clone, Copy, Default)]
pub struct AvailabilityEvidence {
    pub elapsed_seconds: f64,
    /// Only those whose outcome is known.
    pub requests: u64,
    pub failed_requests: u64,
    /// The time with a verdict that rests on data, or on its unusual absence.
    pub judged_seconds: f64,
    /// The part of it that was failing or silent, and had no request.
    pub down_seconds: f64,
}

impl AvailabilityParts {
    /// See [`AVAILABILITY_EXPLANATION`].
    pub fn from_evidence(evidence: AvailabilityEvidence) -> AvailabilityParts {
        let AvailabilityEvidence { elapsed_seconds, requests, failed_requests, .. } = evidence;
        let known_seconds = if requests > 0 { elapsed_seconds } else { evidence.judged_seconds.min(elapsed_seconds) };
        let down_seconds = evidence.down_seconds.min(known_seconds);
        let failed_share = failed_requests.min(requests) as f64 / requests.max(1) as f64;
        let unavailable_seconds = down_seconds + (known_seconds - down_seconds) * failed_share;
        AvailabilityParts { elapsed_seconds, known_seconds, unavailable_seconds }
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
    fn an_hour_is_judged_by_requests_and_verdicts() {
        for (requests, failed_requests, judged_minutes, down_minutes, expected) in [
            (0, 0, 0.0, 0.0, (None, 0.0)),
            (8, 2, 0.0, 0.0, (Some(0.75), 1.0)),
            (0, 0, 30.0, 0.0, (Some(1.0), 0.5)),
            // A site that is down logs nothing.
            (0, 0, 60.0, 60.0, (Some(0.0), 1.0)),
            (8, 0, 60.0, 30.0, (Some(0.5), 1.0)),
            (8, 4, 60.0, 30.0, (Some(0.25), 1.0)),
            // A client can push any numbers.
            (1, 9, 900.0, 0.0, (Some(0.0), 1.0)),
            (0, 0, 900.0, 9000.0, (Some(0.0), 1.0)),
        ] {
            let evidence = AvailabilityEvidence {
                elapsed_seconds: 3600.0,
                requests,
                failed_requests,
                judged_seconds: judged_minutes * 60.0,
                down_seconds: down_minutes * 60.0,
            };
            let parts = AvailabilityParts::from_evidence(evidence);
            assert_eq!((parts.availability(), parts.coverage()), expected, "{evidence:?}");
        }
    }
}
