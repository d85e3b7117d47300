//! Work that stops ending well. A complaint at any level is judged by what became of the usual lines when it began.
//! The milder its words, the more of them must be gone.

use super::activity::{ApplicationActivity, MinuteActivity};
use super::episode::{MAX_RECOVERY_MINUTES, RECOVERY_MINUTES};
use super::failures::{MIN_FAILING_FRACTION, MOST};
use super::messages::{LoggedMessage, MIN_RECURRING_MINUTES, MessageHistory};
use super::minute_counts::longest_pause;
use super::restarts::MAX_PAUSE_MINUTES;
use super::wording::{MessageSubject, MessageTone, announces_exit, is_objection, names_disk_fault};
use super::work_change::{RECENT_MINUTES, WorkChange, baseline_of, count_successes};
use super::{HealthFinding, QuotedLine, TroubleKind};
use crate::statistics::g_squared;
use crate::steps::to_seconds;
use line_reading::LineSeverity;
use std::cmp::Reverse;
use std::ops::Range;

/// The work is compared for this many complaints, and for this many that each has taken over from.
const MAX_SUSPECTS: usize = 16;
const MAX_PREDECESSORS: usize = 4;
const MIN_RISE_FACTOR: f64 = 2.5;
/// Rates are alike if the smaller is this part of the larger.
const ALIKE_FRACTION: f64 = 0.75;
/// One piece of work may log its most frequent message this often.
const MAX_REPEATS: f64 = 4.0;
/// A program that waits for its disk says so again within this time.
const MAX_DISK_WAIT_MINUTES: usize = 15;

pub struct ComplaintJudge<'a> {
    pub activity: &'a ApplicationActivity<'a>,
    pub history: &'a MessageHistory<'a>,
    pub is_probed: bool,
}

impl<'a> ComplaintJudge<'a> {
    pub fn find_failure(&self) -> Option<HealthFinding> {
        let messages = &self.history.messages;
        let ongoing = messages.iter().filter(|message| self.goes_on(message) && message.tone() > MessageTone::Neutral);
        for message in choose_suspects(ongoing) {
            if let Some(onset) = self.find_outage_start(message) {
                return Some(self.quote("it keeps logging", message, onset));
            }
        }

        // Some programs report a fault only once.
        for message in messages {
            if let Some(onset) = self.find_disk_wait(message) {
                return Some(self.quote("its work stopped after", message, onset));
            }
        }
        let suspects = choose_suspects(messages.iter().filter(|message| self.is_first_report(message)));
        let report = suspects.into_iter().find(|message| self.has_ended_work(message) || self.is_exit(message))?;
        Some(self.quote("its work stopped after", report, report.chain.first))
    }

    /// Describes a complaint that no error counts, and that casts doubt on a green tile.
    pub fn find_doubt(&self) -> Option<String> {
        let doubtful = self.history.recurring().filter(|message| {
            let is_grave = message.tone() == MessageTone::SystemFault;
            let is_new = !message.is_routine() && !message.pattern.is_exception() && self.history.is_new(message);
            (is_grave || is_new) && !message.pattern.is_error() && message.subject() != MessageSubject::ClientMistake
        });
        Some(format!("it keeps logging \"{}\"", choose_suspects(doubtful).first()?.headline()))
    }

    /// Whether clients have caused nearly all errors since a Unix second, while the usual work went on.
    pub fn blames_clients(&self, since: i64) -> bool {
        let Some(onset) = self.activity.minute_of(since).filter(|onset| *onset > self.history.first) else {
            return false;
        };
        let recent = self.recent_minutes(onset);
        let change = WorkChange::measure(self.activity, self.history, onset, MessageTone::Failure);

        let mut rate = 0.0;
        for message in self.history.messages.iter().filter(|message| message.pattern.is_error()) {
            let is_guessed = !message.pattern.has_level && !message.pattern.is_exception();
            let is_blamed = match message.subject() {
                MessageSubject::ClientMistake => true,
                MessageSubject::Client => is_guessed && change.kept_rate > 0.0,
                MessageSubject::Other => change.kept_rate > 0.0 && self.may_answer_probes(message, &change),
                MessageSubject::Resource => false,
            };
            if is_blamed {
                rate += message.counts.rate(&recent);
            }
        }
        rate > ALIKE_FRACTION * self.mean(&recent, |minute| minute.errors) && !has_lost_work(&change, true)
    }

    /// A job that fails at each run has not recovered between them.
    fn goes_on(&self, message: &LoggedMessage<'_>) -> bool {
        let Some(latest) = message.counts.all().last_chunk::<MIN_RECURRING_MINUTES>() else { return false };
        self.history.quiet_minutes(message)
            <= (2 * longest_pause(latest)).clamp(MAX_PAUSE_MINUTES, MAX_RECOVERY_MINUTES)
    }

    /// Also follows the complaints that a message has taken over from, because the words can change during an outage.
    fn find_outage_start(&self, mut message: &'a LoggedMessage<'a>) -> Option<usize> {
        let mut start = None;
        for _ in 0..=MAX_PREDECESSORS {
            let predecessors = self.list_predecessors(message);
            let former_wording = predecessors.iter().find(|earlier| is_rewording(earlier, message));
            if former_wording.is_none() {
                start = self.judge_complaint(message).or(start);
            }
            let Some(earlier) = former_wording.or(predecessors.first()) else { break };
            message = earlier;
        }
        start
    }

    /// The complaints that ended when a new one began.
    fn list_predecessors(&self, message: &LoggedMessage<'_>) -> Vec<&'a LoggedMessage<'a>> {
        let start = message.chain.first;
        choose_suspects(self.history.messages.iter().filter(|other| {
            other.chain.first + MIN_RECURRING_MINUTES <= start
                && (start.saturating_sub(MAX_PAUSE_MINUTES)..=start + 1).contains(&other.chain.last)
                && other.tone() > MessageTone::Neutral
                && self.history.is_unusual(message)
        }))
    }

    /// Returns the first minute of the outage that a complaint shows.
    fn judge_complaint(&self, message: &LoggedMessage<'_>) -> Option<usize> {
        let mut onsets = vec![message.counts.all()[0].0];
        // A known setback, such as a timeout, can be what a program logs while it is idle.
        if message.tone() > MessageTone::Setback || self.history.is_unusual(message) {
            onsets.extend([message.chain.first, self.find_surge(message)]);
        }
        onsets.dedup();

        for onset in onsets {
            if !self.has_risen(message, onset) {
                continue;
            }
            let change = WorkChange::measure(self.activity, self.history, onset, message.tone());
            if self.replaces_work(message, &change)
                || (onset == message.chain.first && self.spoils_work(message, &change))
            {
                return Some(onset);
            }
        }
        None
    }

    /// Returns the minute of its latest chain since which a message is most clearly more frequent.
    fn find_surge(&self, message: &LoggedMessage<'_>) -> usize {
        let first = self.history.first;
        let end = message.chain.last + 1;
        let total = message.counts.sum(&(first..end));
        let mut since = 0.0;
        let mut best = (0.0, message.chain.first);
        for &(minute, count) in message.counts.within(&(message.chain.first.max(first + 1)..end)).iter().rev() {
            since += f64::from(count);
            let ratio = (end - minute) as f64 / (minute - first) as f64;
            if since > MIN_RISE_FACTOR * ratio * (total - since) {
                let score = g_squared(since, total - since, ratio);
                if score > best.0 {
                    best = (score, minute);
                }
            }
        }
        best.1
    }

    /// Whether a message has outlasted a restart, and is still far more frequent than before.
    fn has_risen(&self, message: &LoggedMessage<'_>, onset: usize) -> bool {
        let before = baseline_of(self.history, onset);
        let since = onset..message.chain.last + 1;
        let latest = since.end.saturating_sub(RECENT_MINUTES).max(onset)..since.end;
        let is_back = onset == message.chain.first && self.history.is_unusual(message);
        before.len() >= MIN_RECURRING_MINUTES
            && since.len() > MIN_RECURRING_MINUTES
            && message.counts.within(&since).len() >= MIN_RECURRING_MINUTES
            && (is_back || message.counts.rate(&latest) >= MIN_RISE_FACTOR * message.counts.rate(&before))
    }

    /// Whether a usual line is gone, and the complaint has taken its place.
    fn replaces_work(&self, message: &LoggedMessage<'_>, change: &WorkChange) -> bool {
        if !has_lost_work(change, message.is_about_clients()) {
            return false;
        }
        let rate = rate_while_logged(message, &change.after);
        let is_as_frequent = change.lost_rates.iter().any(|lost| rate >= MOST * lost);

        if message.subject() == MessageSubject::ClientMistake {
            // A scanner can arrive when the last visitor leaves. The statuses of requests tell these apart better.
            let has_requests = self.mean(&change.after, |minute| minute.requests.all) > 0.0;
            let is_in_step =
                message.tone() > MessageTone::Setback && change.lost_rates.iter().any(|lost| are_alike(rate, *lost));
            return change.was_steady
                && !has_requests
                && if change.may_be_reworded() { is_in_step } else { is_as_frequent };
        }
        if change.may_be_reworded() || self.is_serving(change) {
            return is_as_frequent && message.tone() > MessageTone::Setback;
        }
        // A program that retries can complain far less often than it worked.
        let is_retrying = message.counts.chains().any(|chain| chain.first == change.before.end && chain.is_loop());
        is_as_frequent || (is_retrying && !self.is_drowned(message, change))
    }

    /// Whether a new complaint is grave or frequent enough by itself, although no usual line is gone.
    fn spoils_work(&self, message: &LoggedMessage<'_>, change: &WorkChange) -> bool {
        if !message.chain.is_loop() || !self.history.is_unusual(message) || self.is_serving(change) {
            return false;
        }
        let rate = rate_while_logged(message, &change.after);
        let all_lines = self.mean(&change.after, |minute| minute.events);
        let is_stated_error = message.pattern.is_error() && message.pattern.has_level;

        match (message.subject(), message.tone()) {
            (MessageSubject::ClientMistake, _) => false,
            (_, MessageTone::SystemFault) => true,
            (MessageSubject::Client, _) => false,
            _ if change.still_succeeds || self.is_drowned(message, change) => false,
            (MessageSubject::Other, _) if self.may_answer_probes(message, change) => false,
            _ if is_stated_error => true,
            (MessageSubject::Resource, MessageTone::Failure | MessageTone::Complaint) => {
                MAX_REPEATS * rate >= change.kept_rate
            }
            (_, MessageTone::Failure) => rate >= ALIKE_FRACTION * change.kept_rate,
            _ => is_objection(message.pattern) && rate >= all_lines && !self.sends_samples(change.before.end),
        }
    }

    /// Many servers complain about each probe that connects and sends nothing. Such lines come by the clock.
    fn may_answer_probes(&self, message: &LoggedMessage<'_>, change: &WorkChange) -> bool {
        let counts = message.counts.within(&change.after);
        let changes = counts.windows(2).filter(|pair| pair[0].1 != pair[1].1).count();
        self.is_probed && !message.pattern.is_exception() && 3 * changes < counts.len()
    }

    /// Returns the minute of a report of a full disk that no ordinary line has followed for a while.
    fn find_disk_wait(&self, message: &LoggedMessage<'_>) -> Option<usize> {
        if message.pattern.severity > LineSeverity::Warning
            || self.history.quiet_minutes(message) > MAX_DISK_WAIT_MINUTES
            || !names_disk_fault(&message.pattern.title)
        {
            return None;
        }

        let has_work = |minute: &MinuteActivity| minute.routine_lines + count_successes(minute) > 0.0;
        let last_work = self.activity.minutes.iter().rposition(has_work).unwrap_or(0);
        let (onset, _) = *message.counts.within(&(last_work..self.history.end)).first()?;
        (onset + RECOVERY_MINUTES < self.history.end).then_some(onset)
    }

    /// A burst of work makes everyday errors recur, but they stay a small part of its lines.
    fn is_drowned(&self, message: &LoggedMessage<'_>, change: &WorkChange) -> bool {
        let minutes = change.after.start..change.after.end.min(message.chain.last + 1);
        message.counts.rate(&minutes) < MIN_FAILING_FRACTION * self.mean(&minutes, |minute| minute.events)
    }

    /// Whether a message names a failure of the program's own that it never had before.
    fn is_first_report(&self, message: &LoggedMessage<'_>) -> bool {
        self.activity.minute_of(to_seconds(message.first_ns)) == Some(message.chain.first)
            && message.chain.first + RECOVERY_MINUTES < self.history.end
            && message.tone() >= MessageTone::Failure
            && !message.is_about_clients()
    }

    /// Whether most of the steady work has been gone since a message.
    fn has_ended_work(&self, message: &LoggedMessage<'_>) -> bool {
        let onset = message.chain.first;
        let change = WorkChange::measure(self.activity, self.history, onset, message.tone());
        let usual_rate = self.mean(&change.before, |minute| minute.routine_lines);
        if !change.was_steady || change.lost_rate() < MOST * usual_rate || self.is_serving(&change) {
            return false;
        }

        // The old process can complain as it ends, and the new one can log other lines, or fewer.
        let has_started = self.activity.minutes[onset..].iter().any(|minute| minute.has_start)
            || self.history.has_start_after(message.example.0);
        let is_grave = message.pattern.severity <= LineSeverity::Warning && message.tone() == MessageTone::SystemFault;
        let is_silent = change.new_rate + change.kept_rate <= 0.0 && self.is_last(message);
        is_silent || (!has_started && (is_grave || !change.may_be_reworded()))
    }

    fn is_exit(&self, message: &LoggedMessage<'_>) -> bool {
        announces_exit(&message.pattern.title)
            && self.is_last(message)
            && self.history.quiet_minutes(message) >= RECOVERY_MINUTES
            && !self.sends_samples(message.chain.last + MIN_RECURRING_MINUTES)
    }

    /// Whether only errors and warnings have followed a message.
    fn is_last(&self, message: &LoggedMessage<'_>) -> bool {
        self.activity.last_line <= Some(to_seconds(message.example.0) + 1)
            && !self.history.messages.iter().any(|other| other.example.0 > message.example.0 && other.is_routine())
    }

    /// Whether requests went on succeeding, or do so again.
    fn is_serving(&self, change: &WorkChange) -> bool {
        self.mean(&(change.after.start..self.history.end), count_successes) > 0.0
    }

    fn sends_samples(&self, onset: usize) -> bool {
        self.mean(&self.recent_minutes(onset + 1), |minute| minute.has_samples.into()) > 0.0
    }

    fn recent_minutes(&self, earliest: usize) -> Range<usize> {
        self.history.end.saturating_sub(RECENT_MINUTES).max(earliest)..self.history.end
    }

    fn mean(&self, minutes: &Range<usize>, count: fn(&MinuteActivity) -> f32) -> f64 {
        let minutes = self.activity.minutes.get(minutes.clone()).unwrap_or_default();
        minutes.iter().map(|minute| f64::from(count(minute))).sum::<f64>() / minutes.len().max(1) as f64
    }

    fn quote(&self, introduction: &str, message: &LoggedMessage<'_>, onset: usize) -> HealthFinding {
        let headline = message.headline();
        let mut text = format!("{introduction} \"{headline}\"");
        if let Some(outcome) = message.bad_outcome {
            text += &format!(" with the result {outcome}");
        }

        let (time_ns, stream) = message.example;
        let quote =
            Some(QuotedLine { headline, title: message.pattern.title.clone(), time_ns, stream: stream.clone() });
        let finding = HealthFinding::new(TroubleKind::Errors, self.activity.start_of(onset), text);
        HealthFinding { names_cause: true, quote, ..finding }
    }
}

/// Returns the gravest messages. Among equals, the one that each failure logs first is more often the cause.
fn choose_suspects<'a>(messages: impl Iterator<Item = &'a LoggedMessage<'a>>) -> Vec<&'a LoggedMessage<'a>> {
    let mut suspects = Vec::from_iter(messages);
    suspects
        .sort_by_key(|one| (Reverse(one.tone()), one.pattern.severity, Reverse(one.chain.count.ilog2()), one.first_ns));
    suspects.truncate(MAX_SUSPECTS);
    suspects
}

/// Clients come and go, so a complaint about them needs the loss of a line that most connections had.
fn has_lost_work(change: &WorkChange, is_about_clients: bool) -> bool {
    let least_fraction = if is_about_clients { 1.0 / MAX_REPEATS } else { MIN_FAILING_FRACTION };
    change.lost_rate() > least_fraction * change.former_kept_rate
}

fn rate_while_logged(message: &LoggedMessage<'_>, minutes: &Range<usize>) -> f64 {
    message.counts.rate(&(minutes.start..minutes.end.min(message.chain.last + 1)))
}

fn are_alike(rate: f64, other: f64) -> bool {
    rate.min(other) >= ALIKE_FRACTION * rate.max(other)
}

/// Whether a message is as grave as an earlier one, and no more frequent.
fn is_rewording(earlier: &LoggedMessage<'_>, later: &LoggedMessage<'_>) -> bool {
    let [old_rate, new_rate] = [earlier, later].map(|one| one.counts.rate(&(one.chain.first..one.chain.last + 1)));
    let is_new_fault = later.subject() == MessageSubject::Resource && earlier.is_about_clients();
    earlier.tone() == later.tone()
        && earlier.pattern.severity == later.pattern.severity
        && new_rate < MIN_RISE_FACTOR * old_rate
        && !is_new_fault
}
