//! The requests of an application in the windows of burn rates.

use crate::health::minutes::{DAY_MINUTES, Minute};
use crate::summary::RequestsByOutcome;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The shortest window grows until it has this many requests, so that one success does not look like a recovery.
const MIN_LATEST_REQUESTS: f64 = 10.0;
const LONGEST_WINDOW_MINUTES: usize = 360;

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

/// The minutes that the windows need, with their requests and failures.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RequestLog(VecDeque<(Minute, f32, f32)>);

impl RequestLog {
    pub(crate) fn add(&mut self, minute: Minute, requests: RequestsByOutcome) {
        if requests.served() <= 0.0 {
            return;
        }
        self.0.push_back((minute, requests.served(), requests.failed));
        while self.0.len() > MIN_LATEST_REQUESTS as usize && minute - self.0[0].0 >= LONGEST_WINDOW_MINUTES as i64 {
            self.0.pop_front();
        }
    }

    pub fn count_windows(&self, now: Minute) -> RecentRequests {
        RecentRequests::count(self.0.iter().rev().map(|&(minute, all, failed)| ((now - minute) as usize, all, failed)))
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.len() * size_of::<(Minute, f32, f32)>()
    }
}

impl RecentRequests {
    /// Takes the successes and failures of each minute, from the current one backwards.
    pub fn from_outcomes(minutes: impl Iterator<Item = (f32, f32)>) -> RecentRequests {
        RecentRequests::count(minutes.enumerate().map(|(age, (succeeded, failed))| (age, succeeded + failed, failed)))
    }

    /// Takes the age, the requests and the failures of minutes, the latest first.
    fn count(minutes: impl Iterator<Item = (usize, f32, f32)>) -> RecentRequests {
        let mut recent = RecentRequests::default();
        for (age, all, failed) in minutes.take_while(|(age, ..)| *age < DAY_MINUTES as usize) {
            if all <= 0.0 {
                continue;
            }
            let distance = age - *recent.idle_minutes.get_or_insert(age);
            if distance < 5 || recent.latest.all < MIN_LATEST_REQUESTS {
                recent.latest.add(all, failed);
            }
            let RecentRequests { half_hour, hour, six_hours, .. } = &mut recent;
            for (length, window) in [(30, half_hour), (60, hour), (LONGEST_WINDOW_MINUTES, six_hours)] {
                if distance < length {
                    window.add(all, failed);
                }
            }
        }
        recent
    }
}

impl RequestWindow {
    fn add(&mut self, all: f32, failed: f32) {
        self.all += f64::from(all);
        self.failed += f64::from(failed);
    }

    pub fn failed_share(&self) -> f64 {
        if self.all > 0.0 { self.failed / self.all } else { 0.0 }
    }
}
