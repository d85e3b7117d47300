//! Compares the usual lines of an application before and after the minute in which a complaint began.

use super::activity::{ApplicationActivity, MinuteActivity};
use super::messages::{MIN_RECURRING_MINUTES, MessageHistory};
use super::minute_counts::{MinuteCounts, longest_pause};
use super::wording::{MessageTone, reports_success};
use line_reading::GOOD_OUTCOME;
use std::ops::Range;

/// On either side. Later minutes only show whether the work is back, so a verdict does not fade.
const COMPARED_MINUTES: usize = 60;
pub const RECENT_MINUTES: usize = 10;
/// A line is usual if it was logged in this many minutes.
const MIN_USUAL_MINUTES: usize = 5;
/// Work is steady if this many minutes had lines, with none missing between them.
const MIN_STEADY_MINUTES: usize = 20;
/// A line is gone if less than this part of it is left.
const LEFT_FRACTION: f64 = 0.15;
/// A complaint can follow the last good line this much later, after a timeout.
const MAX_DELAY_MINUTES: usize = 3;

/// Rates are lines in a minute.
#[derive(Default)]
pub struct WorkChange {
    pub before: Range<usize>,
    /// Without the first minute, which also has older lines, and the present one, which is not over.
    pub after: Range<usize>,
    /// The former rates of the usual lines that are still gone.
    pub lost_rates: Vec<f64>,
    /// Whether one of them came in each minute.
    pub was_steady: bool,
    /// The rate of harmless messages that are new, as after a release that rewords them.
    pub new_rate: f64,
    /// The rate of the most frequent usual message that goes on.
    pub kept_rate: f64,
    /// The same before the onset, without what retries and further clients add.
    pub former_kept_rate: f64,
    /// Whether a message that reports a success goes on as usual.
    pub still_succeeds: bool,
}

/// Returns the minutes with which those since `onset` are compared.
pub fn baseline_of(history: &MessageHistory<'_>, onset: usize) -> Range<usize> {
    onset.saturating_sub(COMPARED_MINUTES).max(history.first)..onset
}

impl WorkChange {
    /// Only messages that are milder than the `tone` of the complaint count as work.
    pub fn measure(
        activity: &ApplicationActivity<'_>,
        history: &MessageHistory<'_>,
        onset: usize,
        tone: MessageTone,
    ) -> WorkChange {
        let before = baseline_of(history, onset);
        let after = onset + 1..(history.end - 1).clamp(onset + 1, onset + COMPARED_MINUTES);
        let mut change = WorkChange { before: before.clone(), after: after.clone(), ..WorkChange::default() };

        for message in history.messages.iter().filter(|message| message.tone() < tone.min(MessageTone::Failure)) {
            let counts = &message.counts;
            let rate = counts.rate(&after);
            if counts.within(&before).len() < MIN_USUAL_MINUTES {
                if message.tone() == MessageTone::Neutral && counts.within(&after).len() > 1 {
                    change.new_rate += rate;
                }
            } else if !change.add_if_lost(counts, history.end) {
                let is_success = message.pattern.outcome() == GOOD_OUTCOME || reports_success(&message.pattern.title);
                change.kept_rate = change.kept_rate.max(rate);
                change.former_kept_rate = change.former_kept_rate.max(counts.rate(&before));
                change.still_succeeds |= is_success && 2.0 * rate >= counts.rate(&before);
            }
        }

        // Requests are work too, and so are messages that never repeat.
        for total in [count_successes, |minute: &MinuteActivity| minute.routine_lines] {
            if change.lost_rates.is_empty() {
                let counts = (before.start..history.end).map(|at| (at, total(&activity.minutes[at]) as u32));
                change.add_if_lost(&MinuteCounts::new(counts.collect()), history.end);
            }
        }
        change
    }

    pub fn lost_rate(&self) -> f64 {
        self.lost_rates.iter().sum()
    }

    /// Whether harmless messages have taken the place of the lost ones.
    pub fn may_be_reworded(&self) -> bool {
        2.0 * self.new_rate >= self.lost_rate()
    }

    /// A line is lost if it was usual until the onset, and has been gone for twice its longest pause.
    fn add_if_lost(&mut self, counts: &MinuteCounts, end: usize) -> bool {
        let usual = counts.within(&self.before);
        if usual.len() < MIN_USUAL_MINUTES {
            return false;
        }

        let pause = usual_pause(usual);
        let last = usual[usual.len() - 1].0;
        let was_current = self.before.end - last <= pause + MAX_DELAY_MINUTES;
        let is_overdue = self.after.len() >= MIN_RECURRING_MINUTES.max(2 * pause);

        let rate = counts.rate(&(usual[0].0..self.before.end));
        let recent = end.saturating_sub(RECENT_MINUTES).max(self.after.start)..end;
        let left_rate = counts.rate(&(self.after.start..end)).max(counts.rate(&recent));
        let is_lost = was_current && is_overdue && left_rate < LEFT_FRACTION * rate;
        if is_lost {
            self.lost_rates.push(rate);
            self.was_steady |= pause == 1 && usual.len() >= MIN_STEADY_MINUTES;
        }
        is_lost
    }
}

/// A single pause in steady work was an earlier outage.
fn usual_pause(counts: &[(usize, u32)]) -> usize {
    let pauses = counts.windows(2).filter(|pair| pair[1].0 - pair[0].0 > 1).count();
    if pauses == 1 && counts.len() >= MIN_STEADY_MINUTES { 1 } else { longest_pause(counts) }
}

pub fn count_successes(minute: &MinuteActivity) -> f32 {
    (minute.requests.served() - minute.requests.failed).max(0.0)
}
