//! An application that has been quiet for much longer than its habits explain.

use super::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, MinuteActivity, to_minute};
use super::rhythm::Rhythm;
use super::{HealthFinding, TroubleKind};
use serde::{Deserialize, Serialize};

/// What a process sends in this time after its start says nothing about its later habits.
const START_MINUTES: i64 = 2;

/// Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SilenceRecord {
    samples: WatchedSignal,
    lines: WatchedSignal,
    requests: WatchedSignal,
    last_sample: Option<i64>,
    /// Of a line or a measured request.
    last_work: Option<i64>,
    /// Including those that were rejected.
    last_request: Option<i64>,
    /// False in a record of 0.4.0, whose habits include the requests of probes and of some health checks.
    counts_only_visitors: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct WatchedSignal {
    rhythm: Rhythm,
    /// A deploy that no event has followed yet. It may have switched the events off.
    deploy: Option<Minute>,
}

impl WatchedSignal {
    fn is_overdue(&self, minute: Minute) -> bool {
        let since = self.rhythm.last().map(|last| (last + 1) * MINUTE_SECONDS);
        since.is_some_and(|since| self.rhythm.find_unusual_pause(since, minute * MINUTE_SECONDS).is_some())
    }

    fn add(&mut self, minute: Minute, count: f32) {
        if count > 0.0 && self.deploy.take_if(|deploy| minute >= *deploy + START_MINUTES).is_some() {
            // The new release has other habits.
            if self.is_overdue(minute) {
                self.rhythm = Rhythm::default();
            }
        }
        self.rhythm.add(minute, count);
    }

    /// A deploy does not explain a silence that was unusual before it.
    fn note_deploy(&mut self, minute: Minute) {
        if !self.is_overdue(minute) && self.rhythm.last() < Some(minute + START_MINUTES) {
            self.deploy = Some(minute);
        }
    }
}

impl SilenceRecord {
    /// The starts of a server in a loop are no habit, so the lines of a minute with one do not count.
    pub fn add(&mut self, minute: Minute, activity: &MinuteActivity, has_start: bool) {
        self.samples.add(minute, f32::from(activity.last_sample.is_some()));
        self.lines.add(minute, if has_start { 0.0 } else { activity.routine_lines });
        self.requests.add(minute, activity.requests.served());

        let end = (minute + 1) * MINUTE_SECONDS;
        self.last_sample = activity.last_sample.or(self.last_sample);
        self.last_work =
            self.last_work.max(if activity.measured_requests > 0.0 { Some(end) } else { activity.last_line });
        if activity.requests.all > 0.0 {
            self.last_request = Some(end);
        }
    }

    pub fn note_start(&mut self, minute: Minute) {
        for signal in [&mut self.samples, &mut self.lines, &mut self.requests] {
            signal.note_deploy(minute);
        }
    }

    /// The requests that a record of 0.4.0 expects may have been checks alone. As after a deploy, their end is no silence.
    pub fn excuse_former_checks(&mut self, minute: Minute, is_probed: bool) {
        if !self.counts_only_visitors && self.requests.rhythm.last().is_some() {
            if is_probed {
                self.note_start(minute);
            } else {
                self.requests.note_deploy(minute);
            }
        }
        self.counts_only_visitors = true;
    }

    /// Messages that began in this minute may be an access log in a format that is not recognised.
    pub fn note_new_messages(&mut self, minute: Minute) {
        self.requests.note_deploy(minute);
    }

    pub fn served_requests(&self) -> &Rhythm {
        &self.requests.rhythm
    }

    pub fn last_sample(&self) -> Option<i64> {
        self.last_sample
    }

    /// Returns the name of each overdue signal, the start of its silence, its usual pause, and its deploy.
    fn list_overdue(&self, last_seen: i64, now: i64) -> impl Iterator<Item = (&str, i64, i64, Option<Minute>)> {
        let signals = [
            ("lines or metrics", &self.samples, Some(last_seen)),
            ("lines", &self.lines, self.last_work),
            ("requests", &self.requests, self.last_request),
        ];
        signals.into_iter().filter_map(move |(name, signal, since)| {
            Some((name, since?, signal.rhythm.find_unusual_pause(since?, now)?, signal.deploy))
        })
    }

    pub fn find_silence(&self, last_seen: i64, now: i64) -> Option<HealthFinding> {
        let (name, since, usual, _) = self.list_overdue(last_seen, now).find(|(.., deploy)| deploy.is_none())?;
        let text = format!("no {name}; usual pauses last up to {}", format_minutes(usual));
        Some(HealthFinding::new(TroubleKind::Silence, since, text))
    }

    /// A release that logs less cannot be told from one that gets no work. A server also sends no samples until its
    /// first request.
    pub fn find_doubt(&self, last_seen: i64, now: i64) -> Option<String> {
        let mut overdue = self.list_overdue(last_seen, now).skip_while(|(name, ..)| *name == "lines or metrics");
        let (name, .., deploy) = overdue.next()?;
        if to_minute(now) - deploy? > DAY_MINUTES {
            return None;
        }
        Some(format!("no {name} since it was started or changed; it may only log less"))
    }
}

fn format_minutes(minutes: i64) -> String {
    match minutes {
        ..=1 => "a minute".to_owned(),
        2..120 => format!("{minutes} minutes"),
        _ => format!("{} hours", (minutes + 59) / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::RequestsByOutcome;

    #[test]
    fn the_checks_that_an_old_record_took_for_visitors_leave_no_silence() {
        const END: Minute = 30_000_000;
        for is_old in [false, true] {
            let mut record = SilenceRecord { counts_only_visitors: !is_old, ..SilenceRecord::default() };
            for minute in END - 2 * DAY_MINUTES..END {
                let mut activity = MinuteActivity { last_sample: Some(minute * 60), ..MinuteActivity::default() };
                activity.requests.add(RequestsByOutcome::one(200), 2.0);
                record.add(minute, &activity, false);
            }
            record.excuse_former_checks(END, true);
            assert_eq!(record.find_silence(END * 60, (END + 120) * 60).is_none(), is_old);
        }
    }
}
