//! Decides whether a complaint is an outage. Its words only say how much evidence it needs: what became of the usual work.

use super::book::{MessageBook, MessageKey, VARIED_ERRORS};
use super::habit::{ComplaintHistory, LineChain, MAX_PAUSE_MINUTES, MIN_RECURRING_MINUTES, MessageHabit};
use super::outage::OutageSign;
use super::presence::Presence;
use super::traits::{MessageSign, MessageTraits};
use super::wording::{MessageSubject, MessageTone};
use super::work::{UsualWork, WorkChange};
use crate::health::minutes::{Minute, RECOVERY_MINUTES};
use crate::health::requests::{MIN_FAILING_FRACTION, MOST, is_in_pace};
use crate::statistics::{CONVINCING_SCORE, g_squared};
use crate::steps::SECOND_NS;
use line_reading::LineSeverity;
use std::cmp::Reverse;

/// The work is compared for this many complaints.
const MAX_SUSPECTS: usize = 16;
const MIN_RISE_FACTOR: f64 = 2.5;
/// Rates are alike if the smaller is this part of the larger.
const ALIKE_FRACTION: f64 = 0.75;
/// One piece of work may log its most frequent message this often.
const MAX_REPEATS: f64 = 4.0;
/// Absences need this much [`Presence::surprise`]: for a grave complaint, for a mild one, and for one that proves nothing.
const GRAVE_SURPRISE: f64 = 3.5;
const MILD_SURPRISE: f64 = 5.0;
const FULL_SURPRISE: f64 = CONVINCING_SCORE / 2.0;
/// A process that is stopped can raise an exception in each thread.
const MAX_SHUTDOWN_SECONDS: i64 = 10;
/// An exception is new for this long.
const NEW_MINUTES: i64 = 60;
/// An exception with this many messages has names in them.
const MAX_MESSAGES_OF_A_TYPE: usize = 12;
/// The last line of a run can take this long to arrive.
const RUN_MARGIN_MINUTES: i64 = 2;

pub struct Diagnosis {
    pub cause: MessageKey,
    pub sign: OutageSign,
    pub failures: LineChain,
    pub lost: Vec<UsualWork>,
}

struct Suspect<'b> {
    book: &'b MessageBook,
    key: MessageKey,
    habit: &'b MessageHabit,
    traits: MessageTraits,
    history: &'b ComplaintHistory,
    now: Minute,
    last_deploy: Option<Minute>,
}

/// Asks the gravest complaints first. Among equals, the one that each failure logs first is more often the cause.
pub fn diagnose(book: &MessageBook, now: Minute, last_deploy: Option<Minute>) -> Option<Diagnosis> {
    let mut suspects = Vec::new();
    for (&key, habit) in &book.habits {
        let Some(history) = &habit.history else { continue };
        let suspect = Suspect { book, key, habit, traits: habit.traits, history, now, last_deploy };
        if suspect.is_current() {
            suspects.push(suspect);
        }
    }

    // All rules but the last need work that has stopped, and most minutes of a server have answered requests.
    let latest = suspects.iter().map(|suspect| suspect.habit.burst.last).fold(now, Minute::max);
    let is_serving = book.requests.is_after(latest - 1);
    if is_serving && !suspects.iter().any(|suspect| suspect.traits.has(MessageSign::Crash)) {
        return None;
    }

    suspects.sort_by_cached_key(|Suspect { key, habit, traits, .. }| {
        let size = (habit.burst.lines as u64).max(1).ilog2();
        (*key == VARIED_ERRORS, Reverse(traits.tone), traits.severity, Reverse(size), habit.first_ns)
    });
    suspects.truncate(MAX_SUSPECTS);

    if !is_serving {
        for rule in [Suspect::replaces_work, Suspect::spoils_work, Suspect::fails_run, Suspect::ends_work] {
            if let Some(diagnosis) = suspects.iter().find_map(rule) {
                return Some(diagnosis);
            }
        }
    }
    suspects.iter().find_map(Suspect::is_new_exception)
}

impl Suspect<'_> {
    /// Whether anything can still be learned about its last line: the work has not gone on for long.
    fn is_current(&self) -> bool {
        let later_attempts = self.book.time.attempts - self.habit.presence.last.attempts;
        self.history.last() == Some(self.habit.burst.last) && later_attempts <= 180.0
    }

    fn diagnosis(&self, sign: OutageSign, failures: LineChain, lost: Vec<UsualWork>) -> Option<Diagnosis> {
        Some(Diagnosis { cause: self.key, sign, failures, lost })
    }

    /// Whether it says that the program itself is at fault.
    fn is_grave(&self) -> bool {
        let traits = self.traits;
        let is_own = traits.has(MessageSign::StatedError) || traits.subject == MessageSubject::Resource;
        traits.tone == MessageTone::SystemFault
            || traits.has(MessageSign::Crash)
            || (is_own && traits.tone >= MessageTone::Complaint && !traits.is_about_clients())
    }

    /// The pauses of a chain are as long as those between a few attempts.
    fn latest_chain(&self) -> Option<LineChain> {
        self.history.latest_chain(MAX_PAUSE_MINUTES.max(3 * self.book.pace as i64))
    }

    fn goes_on(&self, chain: LineChain) -> bool {
        let later_attempts = self.book.time.attempts - self.habit.presence.last.attempts;
        chain.recurs() && later_attempts <= (2 * chain.span() / i64::from(chain.minutes)) as f64
    }

    /// Returns its lines since a usual line was last seen, if they have taken that line's place.
    fn chain_instead_of(&self, work: &Presence) -> Option<LineChain> {
        if self.now - work.last.minute <= MIN_RECURRING_MINUTES.into() {
            return None;
        }
        let book = self.book;
        let chain = self.history.chain_since(work.last.minute).filter(|chain| self.goes_on(*chain))?;
        let (longest_minutes, longest_attempts) = work.longest_gap();

        // A line that stopped long before the complaint began says nothing about it. But nights do not count.
        let mut times_longest = 0.0;
        if (chain.first - work.last.minute) as f64 <= longest_minutes + 3.0 {
            // Nor does the silence after the complaint.
            times_longest = (self.now.min(chain.last + MAX_PAUSE_MINUTES) - work.last.minute) as f64 / longest_minutes;
        }
        let missed_attempts = book.time.attempts - work.last.attempts;
        let is_an_attempt = self.traits.tone >= MessageTone::Complaint && !self.traits.is_about_clients();
        if is_an_attempt && missed_attempts <= 2.0 * f64::from(chain.minutes) + longest_attempts {
            times_longest = (missed_attempts / longest_attempts).max(times_longest);
        }
        let needed = match self.traits.subject {
            // A scanner or a client that retries has a pace of its own.
            MessageSubject::ClientMistake if !is_in_pace(chain.rate(), work.rate()) => FULL_SURPRISE,
            _ if self.is_grave() => GRAVE_SURPRISE,
            _ => MILD_SURPRISE,
        };
        if work.surprise(times_longest) < needed {
            return None;
        }

        // An everyday complaint can come several times in a row by chance.
        let usual_rate = self.history.usual_rate(chain, book.first_usual_minute());
        let is_convincing = usual_rate <= 0.0
            || f64::from(chain.minutes) * (1.0 + work.rate() / usual_rate).ln() >= FULL_SURPRISE * ALIKE_FRACTION;
        (is_convincing && chain.rate() >= MIN_RISE_FACTOR * usual_rate).then_some(chain)
    }

    /// A usual line is gone, and the complaint has taken its place.
    fn replaces_work(&self) -> Option<Diagnosis> {
        // Most complaints are over before they recur, and most usual lines have been logged since.
        let latest_start = self.history.latest_recurring_start()?;
        let find_loss =
            |work: &Presence| if work.last.minute > latest_start { None } else { self.chain_instead_of(work) };
        let (lost, chain) = UsualWork::find_lost(self.book, self.traits.tone, find_loss)?;
        let change = WorkChange::measure(self.book, self.traits.tone, chain.first, &lost);

        // Clients come and go, so a complaint about them needs the loss of a line that most connections had.
        let least_fraction = if self.traits.is_about_clients() { 1.0 / MAX_REPEATS } else { MIN_FAILING_FRACTION };
        if change.is_serving || change.lost_rate <= least_fraction * change.kept_rate || self.follows_raised_level() {
            return None;
        }

        let is_as_frequent = chain.rate() >= MOST * change.least_lost_rate;
        let is_in_step = chain.rate().min(change.lost_rate) >= ALIKE_FRACTION * chain.rate().max(change.lost_rate);
        let is_outage = match (self.traits.subject, change.is_reworded()) {
            // A scanner can arrive when the last visitor leaves. The statuses of requests tell these apart better.
            (MessageSubject::ClientMistake, _) if self.book.requests.minutes > 0 => false,
            (MessageSubject::ClientMistake, false) => is_as_frequent,
            // A program that retries can complain far less often than it worked.
            (_, false) => is_as_frequent || (chain.is_loop() && !self.is_drowned()),
            _ if change.succeeds_anew || self.traits.tone == MessageTone::Setback => false,
            // If no usual line is left, a release has changed them all.
            _ if change.kept_rate <= 0.0 => self.is_grave() && is_as_frequent,
            (MessageSubject::ClientMistake, true) => is_in_step,
            (_, true) => is_as_frequent,
        };
        if !is_outage {
            return None;
        }
        self.diagnosis(OutageSign::Complaints, chain, lost)
    }

    /// A release that logs only warnings loses all usual lines at its start.
    fn follows_raised_level(&self) -> bool {
        let is_mild = self.traits.severity == LineSeverity::Warning && self.traits.tone < MessageTone::Failure;
        is_mild && !self.is_grave() && self.has_deploy_since(self.book.harmless.last.minute - 1)
    }

    /// No usual line is gone, but none reports a success, and a new complaint is grave or frequent enough by itself.
    fn spoils_work(&self) -> Option<Diagnosis> {
        let book = self.book;
        let chain = self.latest_chain().filter(|chain| chain.is_loop() && self.goes_on(*chain))?;
        if !self.is_rare(chain) || self.history.is_daily(chain) {
            return None;
        }
        let change = WorkChange::measure(book, MessageTone::Failure, chain.first, &[]);
        // Housekeeping by the clock also succeeds while the work fails.
        let successes = &book.successes;
        let least_rate =
            if successes.keeps_time() { MOST * chain.rate() } else { chain.rate().min(change.kept_rate) / MAX_REPEATS };
        let reports_successes =
            successes.is_after(chain.first) && successes.minutes > 1 && successes.rate() >= least_rate;

        let is_outage = match (self.traits.subject, self.traits.tone) {
            (MessageSubject::ClientMistake, _) => false,
            _ if change.is_serving => false,
            (_, MessageTone::SystemFault) => true,
            (MessageSubject::Client, _) => false,
            _ if reports_successes || self.is_drowned() || self.may_answer_probes() => false,
            _ if self.traits.has(MessageSign::StatedError) || self.traits.has(MessageSign::Crash) => true,
            // A release has made it log more.
            _ if change.new_rate >= MOST * chain.rate() => false,
            (MessageSubject::Resource, MessageTone::Failure | MessageTone::Complaint) => {
                MAX_REPEATS * chain.rate() >= change.kept_rate
            }
            (_, MessageTone::Failure) => chain.rate() >= ALIKE_FRACTION * change.kept_rate,
            _ => self.traits.has(MessageSign::Objection) && self.is_alone_since(chain.first),
        };
        if !is_outage {
            return None;
        }
        self.diagnosis(OutageSign::Complaints, chain, Vec::new())
    }

    fn is_rare(&self, chain: LineChain) -> bool {
        chain.is_unlikely(self.history.count_before(chain.first).0, self.book.first_usual_minute())
    }

    /// A burst of work makes everyday errors recur, but they stay a small part of its lines.
    fn is_drowned(&self) -> bool {
        self.habit.burst.lines < MIN_FAILING_FRACTION * (self.book.routine_count - self.habit.routine_before_burst)
    }

    /// Many servers complain about each probe that connects and sends nothing. Such lines come by the clock.
    fn may_answer_probes(&self) -> bool {
        let is_timer = !self.habit.presence.varies && !self.traits.has(MessageSign::Exception);
        self.book.is_probed && is_timer && self.traits.subject == MessageSubject::Other
    }

    fn is_alone_since(&self, minute: Minute) -> bool {
        let mut others = self.book.habits.iter().filter(|(key, _)| **key != self.key && **key != VARIED_ERRORS);
        !others.any(|(_, habit)| habit.presence.is_after(minute))
    }

    fn has_deploy_since(&self, minute: Minute) -> bool {
        self.last_deploy.is_some_and(|deploy| deploy >= minute)
    }

    /// Whether only errors and warnings have followed it.
    fn is_last(&self) -> bool {
        self.habit.last_ns >= self.book.last_routine_ns && !self.book.harmless.is_after(self.habit.burst.last)
    }

    /// A job by the clock has one attempt in each run: the run lacks a usual line, or ends with an error.
    fn fails_run(&self) -> Option<Diagnosis> {
        let book = self.book;
        let failed = self.habit.burst;
        let earlier_failures = self.history.count_before(failed.first).0;
        let is_mild = self.traits.tone < MessageTone::Complaint || self.traits.subject == MessageSubject::ClientMistake;
        // A shell's "not found" is mild, but it is all that is left of the run.
        let is_only_line = earlier_failures == 0.0 && !book.harmless.is_after(failed.first - MAX_PAUSE_MINUTES);
        let is_excused = is_mild && !(is_only_line && book.run_start >= failed.first);
        if is_excused || self.key == VARIED_ERRORS || book.requests.is_after(failed.first - 1) {
            return None;
        }

        let mut lost = Vec::new();
        let mut has_run = false;
        for (&key, habit) in book.habits.iter().filter(|(_, habit)| !habit.traits.is_complaint()) {
            let work = &habit.presence;
            let Some(period) = work.find_period(book.lines.minutes) else { continue };
            let runs = (failed.last - work.last.minute + period.minutes / 2).div_euclid(period.minutes);
            let due = work.last.minute + runs * period.minutes;
            let is_of_run = (0..=3).contains(&runs) && (failed.last - due).abs() <= (period.minutes / 10).max(2);
            if !is_of_run || 2.0 * earlier_failures > f64::from(work.minutes) {
                continue;
            }

            if runs == 0 {
                has_run = true;
            } else if self.now < due.max(failed.last) + period.jitter + RUN_MARGIN_MINUTES {
                return None;
            } else if !self.has_deploy_since(work.last.minute + 1) {
                lost.push(UsualWork::Message(key));
            }
        }

        let is_error = self.traits.has(MessageSign::Crash) || self.traits.has(MessageSign::StatedError);
        let is_over = self.now >= failed.last + RUN_MARGIN_MINUTES;
        let ends_badly = has_run && is_error && is_over && self.is_last() && !book.successes.is_after(failed.last - 1);
        let succeeds_anew = WorkChange::measure(book, self.traits.tone, failed.first, &lost).succeeds_anew;
        if !ends_badly && (lost.is_empty() || succeeds_anew) {
            return None;
        }
        self.diagnosis(OutageSign::FailedRun, failed, lost)
    }

    /// Some programs report a fault only once, and then stop, wait, or go on without their work.
    fn ends_work(&self) -> Option<Diagnosis> {
        let book = self.book;
        if self.traits.tone < MessageTone::Failure || self.traits.is_about_clients() || self.key == VARIED_ERRORS {
            return None;
        }
        let report = self.habit.burst;
        if self.now - report.first <= RECOVERY_MINUTES || book.requests.is_after(report.first) {
            return None;
        }
        let is_last = self.is_last() && !book.harmless.is_after(report.first);
        if self.traits.has(MessageSign::Final) && is_last && book.last_sample < report.last + 3 {
            return self.diagnosis(OutageSign::LastWords, report, Vec::new());
        }
        if report.recurs() || self.history.count_before(report.first).0 > 0.0 {
            return None;
        }

        let find_loss = |work: &Presence| {
            let longest = work.longest_gap().0;
            let is_at_report = (-1.0..=longest + 3.0).contains(&((report.first - work.last.minute) as f64));
            let surprise = work.surprise((self.now - work.last.minute.max(report.first)) as f64 / longest);
            // The last task before a pause fails as often as any other.
            let needed = if self.traits.tone == MessageTone::SystemFault { FULL_SURPRISE } else { 2.0 * FULL_SURPRISE };
            (is_at_report && longest <= 3.0 && surprise >= needed).then_some(report)
        };
        let (lost, _) = UsualWork::find_lost(book, self.traits.tone, find_loss)?;
        let change = WorkChange::measure(book, self.traits.tone, report.first, &lost);

        // The old process can complain as it ends, and the new one can log other lines, or fewer.
        let is_explained = self.has_deploy_since(report.first)
            || change.succeeds_anew
            || (change.is_reworded() && self.traits.tone < MessageTone::SystemFault);
        if !is_last && (is_explained || change.lost_rate < MOST * change.kept_rate) {
            return None;
        }
        self.diagnosis(OutageSign::LastWords, report, lost)
    }

    /// An exception is itself a failed attempt. This one is too frequent to have been missing by chance.
    fn is_new_exception(&self) -> Option<Diagnosis> {
        let book = self.book;
        if !self.traits.has(MessageSign::Crash) {
            return None;
        }
        let chain = self.history.chain_since(self.now - NEW_MINUTES)?;
        let is_shutdown = self.habit.last_ns - self.habit.first_ns <= MAX_SHUTDOWN_SECONDS * SECOND_NS
            && (self.has_deploy_since(chain.first) || book.last_routine_ns > self.habit.last_ns);
        if chain.lines < MIN_RECURRING_MINUTES.into()
            || self.history.count_before(chain.first).0 > 0.0
            || !chain.goes_on(self.now)
            || is_shutdown
            || self.has_names()
        {
            return None;
        }

        // A rare exception shows when there is much more work than usual.
        let routine_before = self.history.routine_lines_before;
        let by_work = (book.routine_count - routine_before) / routine_before.max(1.0);
        let by_time = chain.span() as f64 / (chain.first - book.known_since).max(1) as f64;
        let is_convincing = g_squared(chain.lines, 0.0, by_time.max(by_work.min(1.0))) >= CONVINCING_SCORE;
        let has_never_worked =
            book.requests.minutes + book.successes.minutes == 0 && book.error_count >= book.routine_count;
        if !is_convincing && !has_never_worked {
            return None;
        }
        self.diagnosis(OutageSign::NewException, chain, Vec::new())
    }

    fn has_names(&self) -> bool {
        let exceptions = self.book.habits.values().filter(|habit| habit.traits.has(MessageSign::Crash));
        exceptions.filter(|habit| habit.words.first() == self.habit.words.first()).count() > MAX_MESSAGES_OF_A_TYPE
    }
}
