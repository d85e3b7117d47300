//! Finds the minutes in which something has been going wrong, if it still is.

use std::ops::Range;

/// Without a bad event for this long, an application has recovered, unless its bad events were always further apart.
pub const RECOVERY_MINUTES: usize = 5;
pub const MAX_RECOVERY_MINUTES: usize = 120;
/// The evidence of good events, in units of one bad event, that separates two episodes.
const MAX_SETBACK: f64 = 5.0;
/// A deploy breaks requests for some seconds, which can lie on both sides of a minute's end.
pub const BLIP_MINUTES: usize = 2;

/// The bad events of a minute, and all of them.
#[derive(Clone, Copy, Default)]
pub struct MinuteShare {
    pub bad: f64,
    pub all: f64,
}

impl MinuteShare {
    pub fn new(bad: f32, all: f32) -> MinuteShare {
        MinuteShare { bad: bad.into(), all: all.max(bad).into() }
    }

    pub fn sum(minutes: &[MinuteShare]) -> MinuteShare {
        MinuteShare { bad: minutes.iter().map(|one| one.bad).sum(), all: minutes.iter().map(|one| one.all).sum() }
    }

    pub fn good(self) -> f64 {
        self.all - self.bad
    }

    pub fn fraction(self) -> f64 {
        self.bad / self.all.max(f64::MIN_POSITIVE)
    }
}

/// Returns the minutes up to the last in which more than `least_fraction` of the events, and more than `usual_count`
/// in a minute, were bad.
pub fn find_episode(minutes: &[MinuteShare], least_fraction: f64, usual_count: f64) -> Option<Range<usize>> {
    let last_bad = minutes.iter().rposition(|minute| minute.bad > 0.0)?;
    let excess = |minute: &MinuteShare| minute.bad - (least_fraction * minute.all).max(usual_count);
    let start = last_bad + 1 - length_of_excess(minutes[..=last_bad].iter().rev().map(excess))?;
    let quiet_minutes = minutes.len() - 1 - last_bad;
    let latest = MinuteShare::sum(&minutes[last_bad.saturating_sub(BLIP_MINUTES).max(start)..]);
    let goes_on = quiet_minutes <= recovery_minutes(&minutes[start..=last_bad]) && latest.fraction() >= least_fraction;
    goes_on.then_some(start..minutes.len())
}

/// Returns how many of the first values have the largest sum, if that is positive.
pub fn length_of_excess(values: impl Iterator<Item = f64>) -> Option<usize> {
    let mut sum = 0.0;
    let mut best = (0.0, None);
    for (at, value) in values.enumerate() {
        sum += value;
        if sum > best.0 {
            best = (sum, Some(at + 1));
        } else if sum < best.0 - MAX_SETBACK {
            break;
        }
    }
    best.1
}

/// A job that fails every hour has not recovered between its runs.
fn recovery_minutes(episode: &[MinuteShare]) -> usize {
    let longest_pause = episode.split(|minute| minute.bad > 0.0).rev().take(4).map(<[_]>::len).max().unwrap_or(0);
    (longest_pause * 3 / 2).clamp(RECOVERY_MINUTES, MAX_RECOVERY_MINUTES)
}

/// Returns an episode without its worst consecutive minutes.
pub fn without_blip(episode: &[MinuteShare], blip_minutes: usize) -> Vec<MinuteShare> {
    let bad_events = episode.windows(blip_minutes).map(|blip| MinuteShare::sum(blip).bad);
    let Some((worst, _)) = bad_events.enumerate().max_by(|a, b| a.1.total_cmp(&b.1)) else { return Vec::new() };
    [&episode[..worst], &episode[worst + blip_minutes..]].concat()
}

/// Whether the bad events are more than those of a second blip: there are hardly any good ones, or they are spread out.
pub fn is_lasting(minutes: &[MinuteShare]) -> bool {
    count_bad_minutes(minutes) > BLIP_MINUTES || MinuteShare::sum(minutes).fraction() > 0.9
}

pub fn count_bad_minutes(minutes: &[MinuteShare]) -> usize {
    minutes.iter().filter(|minute| minute.bad > 0.0).count()
}
