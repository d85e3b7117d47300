//! A server that starts again and again, or that has given up.

use super::activity::{ApplicationActivity, DAY_MINUTES};
use super::minute_counts::MinuteCounts;
use super::{HealthFinding, TroubleKind};

/// Kubernetes waits up to five minutes before it starts a container again.
pub const MAX_PAUSE_MINUTES: usize = 6;
/// A loop has starts in this many minutes, or many starts in a few. Servers with several processes log one for each.
const SLOW_LOOP_MINUTES: usize = 5;
const FAST_LOOP_MINUTES: usize = 3;
const FAST_LOOP_STARTS: u32 = 10;
/// An application that started in more minutes of the day before is started on demand.
const MAX_USUAL_STARTS: usize = 48;

/// Events with short pauses between them. `first` and `last` are positions among the minutes of an activity.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventChain {
    pub first: usize,
    pub last: usize,
    /// Those with events.
    pub minutes: usize,
    pub count: u32,
}

impl EventChain {
    /// Returns the chain that goes on. Each event is a minute and a count.
    pub fn ongoing(activity: &ApplicationActivity<'_>, events: Vec<(usize, u32)>) -> Option<EventChain> {
        let chain = MinuteCounts::new(events).chains().next_back()?;
        (activity.minutes.len() - 1 - chain.last <= MAX_PAUSE_MINUTES).then_some(chain)
    }

    pub fn is_loop(&self) -> bool {
        self.minutes >= SLOW_LOOP_MINUTES || (self.minutes >= FAST_LOOP_MINUTES && self.count >= FAST_LOOP_STARTS)
    }
}

/// Each stream is looked at by itself, because a rolling update starts many servers once.
pub fn find_restart_loop(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let chains = activity.starts.values().filter_map(|starts| {
        let events = starts.iter().filter_map(|&(time, count)| Some((activity.minute_of(time.into())?, count)));
        EventChain::ongoing(activity, events.collect())
    });
    let chain = chains.filter(EventChain::is_loop).min()?;

    let day_before = &activity.minutes[chain.first.saturating_sub(DAY_MINUTES)..chain.first];
    (day_before.iter().filter(|minute| minute.has_start).count() <= MAX_USUAL_STARTS)
        .then(|| restart_finding(activity, chain))
}

pub fn restart_finding(activity: &ApplicationActivity<'_>, starts: EventChain) -> HealthFinding {
    let text = format!("it has restarted {} times", starts.count);
    HealthFinding::new(TroubleKind::Restarts, activity.start_of(starts.first), text)
}

/// After a day, the application is judged like any other that sends nothing.
pub fn find_failed_start(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let since = activity.last_failed_start.filter(|failed| Some(*failed) >= activity.last_start)?;
    let later = &activity.minutes[activity.minute_of(since)? + 1..];
    // Metrics of the server that it replaced count for two more minutes.
    let is_serving = later.iter().skip(2).any(|minute| minute.has_samples || minute.requests.all > 0.0);
    (later.len() < DAY_MINUTES && !is_serving)
        .then(|| HealthFinding::new(TroubleKind::Errors, since, "its server failed to start".into()))
}
