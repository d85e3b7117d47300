//! The requests of an application in the windows of burn rates.

use super::activity::DAY_MINUTES;
use crate::summary::RequestsByOutcome;

/// The shortest window grows until it has this many requests, so that one success does not look like a recovery.
const MIN_LATEST_REQUESTS: f64 = 10.0;

/// The windows end with the last request. So late lines leave no gap in them, and missing data changes nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct RecentRequests {
    /// Since the last request, or `None` if it had none for a day.
    pub idle_minutes: Option<usize>,
    /// At least five minutes.
    pub latest: RequestWindow,
    pub half_hour: RequestWindow,
    pub hour: RequestWindow,
    pub six_hours: RequestWindow,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct RequestWindow {
    /// Without those that any client can cause to be rejected.
    pub all: f64,
    pub failed: f64,
}

impl RecentRequests {
    /// Takes the successes and failures of each minute, from the current one backwards.
    pub fn from_outcomes(minutes: impl Iterator<Item = (f32, f32)>) -> RecentRequests {
        let to_requests =
            |(succeeded, failed)| RequestsByOutcome { all: succeeded + failed, failed, ..Default::default() };
        RecentRequests::count(minutes.map(to_requests))
    }

    /// Takes the requests of each minute, from the current one backwards.
    pub(crate) fn count(minutes: impl Iterator<Item = RequestsByOutcome>) -> RecentRequests {
        let mut recent = RecentRequests::default();
        for (age, requests) in minutes.take(DAY_MINUTES).enumerate() {
            if requests.served() <= 0.0 {
                continue;
            }
            let distance = age - *recent.idle_minutes.get_or_insert(age);
            if distance < 5 || recent.latest.all < MIN_LATEST_REQUESTS {
                recent.latest.add(requests);
            }
            for (length, window) in [(30, &mut recent.half_hour), (60, &mut recent.hour), (360, &mut recent.six_hours)]
            {
                if distance < length {
                    window.add(requests);
                }
            }
        }
        recent
    }
}

impl RequestWindow {
    fn add(&mut self, requests: RequestsByOutcome) {
        self.all += f64::from(requests.served());
        self.failed += f64::from(requests.failed);
    }

    pub fn failed_share(&self) -> f64 {
        if self.all > 0.0 { self.failed / self.all } else { 0.0 }
    }
}
