//! What scrapes, probes and container runtimes say about an application. None of it depends on its wording.

use super::activity::MINUTE_SECONDS;
use super::measured::{ProcessSeries, ProcessSignal};
use super::restarts::MAX_PAUSE_MINUTES;
use super::{HealthFinding, RECENT_ERROR_MINUTES, TroubleKind};

/// A check is down if it failed now, and this often in the last five minutes. A deploy takes less.
const MIN_FAILED_CHECKS: usize = 3;
const CHECKED_MINUTES: usize = 5;
const MIN_LOOP_RESTARTS: f64 = 3.0;
/// A start time is computed from the boot time, which moves with the clock.
const START_JITTER_SECONDS: f64 = 3.0;
const RECENT_SECONDS: i64 = RECENT_ERROR_MINUTES as i64 * MINUTE_SECONDS;
/// A process runs for a while between the pauses of its back-off.
const MAX_LOOP_PAUSE_SECONDS: i64 = 2 * MAX_PAUSE_MINUTES as i64 * MINUTE_SECONDS;

impl ProcessSeries {
    /// Since when it has shown lasting trouble, if it still does at the Unix second `now`.
    pub fn trouble_since(&self, now: i64) -> Option<i64> {
        self.down_since(now).or_else(|| Some(self.restart_loop(now)?.0))
    }

    pub(super) fn is_current(&self, now: i64) -> bool {
        self.points.last().is_some_and(|(time, _)| now - time < MINUTE_SECONDS)
    }

    fn is_bad(&self, value: f64) -> bool {
        match self.signal {
            ProcessSignal::Scrape | ProcessSignal::Probe => value == 0.0,
            ProcessSignal::Waiting => value > 0.0,
            _ => false,
        }
    }

    fn recent_failures(&self) -> usize {
        self.points.iter().rev().take(CHECKED_MINUTES).filter(|(_, value)| self.is_bad(*value)).count()
    }

    fn down_since(&self, now: i64) -> Option<i64> {
        let (since, _) = self.points.iter().rev().take_while(|(_, value)| self.is_bad(*value)).last()?;
        (self.is_current(now) && self.recent_failures() >= MIN_FAILED_CHECKS).then_some(*since)
    }

    /// The times and numbers of its restarts or kills.
    fn restarts(&self) -> Vec<(i64, f64)> {
        let mut restarts = Vec::new();
        // The workers of a server take turns to answer scrapes, so only a later start than all before is new.
        let mut latest_start = f64::MIN;
        for (&(_, before), &(time, value)) in self.points.iter().zip(self.points.iter().skip(1)) {
            latest_start = latest_start.max(before);
            let is_fresh = value > latest_start + START_JITTER_SECONDS && value > (time - RECENT_SECONDS) as f64;
            match self.signal {
                ProcessSignal::StartTime if is_fresh => restarts.push((time, 1.0)),
                ProcessSignal::Restarts | ProcessSignal::MemoryKills if value > before => {
                    restarts.push((time, value - before));
                }
                _ => {}
            }
        }
        restarts
    }

    /// The start of the loop that goes on, and its number of restarts.
    fn restart_loop(&self, now: i64) -> Option<(i64, f64)> {
        let restarts = self.restarts();
        let chain = restarts.chunk_by(|a, b| b.0 - a.0 <= MAX_LOOP_PAUSE_SECONDS).next_back()?;
        let count = chain.iter().map(|(_, count)| count).sum();
        let [.., (previous, _), (last, _)] = chain else { return None };
        let goes_on = now - last <= (last - previous + MINUTE_SECONDS).max(MAX_LOOP_PAUSE_SECONDS / 2);
        (goes_on && count >= MIN_LOOP_RESTARTS).then_some((chain[0].0, count))
    }

    fn has_restarted(&self, now: i64) -> bool {
        self.restarts().last().is_some_and(|(time, _)| now - time <= RECENT_SECONDS)
    }

    fn describe_failure(&self) -> String {
        let target = self.target();
        match self.signal {
            ProcessSignal::Waiting => format!("{target} cannot start: {}", self.labels.value("reason")),
            _ => format!("{target} does not answer ({} is 0)", self.metric),
        }
    }
}

pub fn find_restart_loop(all: &[&ProcessSeries], now: i64) -> Option<HealthFinding> {
    let loops = all.iter().filter_map(|series| Some((series, series.restart_loop(now)?)));
    let (series, (since, count)) = loops.max_by_key(|(_, (_, count))| *count as u64)?;
    let text = format!("it has restarted {count:.0} times{}", describe_cause(all, series, now));
    Some(HealthFinding::new(TroubleKind::Restarts, since, text))
}

fn describe_cause(all: &[&ProcessSeries], restarted: &ProcessSeries, now: i64) -> &'static str {
    let lacks_memory = |series: &&ProcessSeries| match series.signal {
        ProcessSignal::MemoryKills => series.has_restarted(now),
        ProcessSignal::EndedByMemory => series.is_current(now) && series.points.last().is_some_and(|last| last.1 > 0.0),
        _ => false,
    };
    let mut related = all.iter().filter(|series| series.target() == restarted.target());
    if related.any(lacks_memory) { "; it ran out of memory" } else { "" }
}

/// A failed scrape is an outage only if nothing else shows that the application works: the scraper may be at fault.
pub fn find_outage(all: &[&ProcessSeries], now: i64, has_served_since: impl Fn(i64) -> bool) -> Option<HealthFinding> {
    let is_passing = |series: &&ProcessSeries| {
        series.signal.is_check() && series.is_current(now) && series.down_since(now).is_none()
    };
    let has_passing_check = all.iter().any(is_passing);

    let down = all.iter().filter_map(|series| Some((series.down_since(now)?, series)));
    let outages = down.filter(|(since, series)| {
        series.signal != ProcessSignal::Scrape || !(has_passing_check || has_served_since(*since))
    });
    let (since, series) = outages.min_by_key(|(since, _)| *since)?;
    Some(HealthFinding::new(TroubleKind::Errors, since, series.describe_failure()))
}

/// Describes trouble that is too short or too partial for a finding.
pub fn find_incident(all: &[&ProcessSeries], now: i64) -> Option<String> {
    let is_failing = |series: &ProcessSeries| series.points.last().is_some_and(|(_, value)| series.is_bad(*value));
    let mut current = all.iter().filter(|series| series.is_current(now));
    if let Some(series) = current.find(|series| is_failing(series) || series.recent_failures() > 1) {
        let target = series.target();
        return Some(if is_failing(series) { series.describe_failure() } else { format!("{target} was just down") });
    }

    // A deploy changes start times too, but leaves the counters alone.
    let series = all.iter().find(|series| series.signal != ProcessSignal::StartTime && series.has_restarted(now))?;
    Some(format!("{} has restarted{}", series.target(), describe_cause(all, series, now)))
}
