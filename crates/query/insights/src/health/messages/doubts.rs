//! Messages that cast doubt on a green tile, although no error counts them.

use super::book::{MessageBook, MessageKey};
use super::habit::{MIN_RECURRING_MINUTES, MessageHabit};
use super::traits::MessageSign;
use super::wording::{MessageSubject, MessageTone};
use crate::health::minutes::Minute;
use line_reading::LineSeverity;
use std::cmp::Reverse;
use std::ops::RangeInclusive;

/// A step of the work is missed for this time, if this many of its lines are.
const MISSING_MINUTES: RangeInclusive<i64> = 5..=180;
const MIN_MISSING_LINES: f64 = 50.0;
/// Two messages come in step if their rates differ by less.
const MAX_RATE_DIFFERENCE: f64 = 0.15;
/// After this time, a new warning is a habit.
const NEW_MINUTES: i64 = 30 * 60;

#[derive(Clone, Copy)]
pub enum MessageDoubt {
    Recurs(MessageKey),
    /// Work still begins, but no longer ends.
    IsMissing(MessageKey),
}

impl MessageDoubt {
    pub fn key(self) -> MessageKey {
        let (MessageDoubt::Recurs(key) | MessageDoubt::IsMissing(key)) = self;
        key
    }
}

pub fn find_doubt(book: &MessageBook, now: Minute) -> Option<MessageDoubt> {
    let recurring = book.habits.iter().filter(|(_, habit)| is_doubtful(habit, book, now));
    if let Some((key, _)) = recurring.min_by_key(|(_, habit)| (Reverse(habit.traits.tone), habit.first_ns)) {
        return Some(MessageDoubt::Recurs(*key));
    }
    let (key, _) = book.habits.iter().find(|(_, habit)| is_missing_step(habit, book, now))?;
    Some(MessageDoubt::IsMissing(*key))
}

fn is_doubtful(habit: &MessageHabit, book: &MessageBook, now: Minute) -> bool {
    let MessageHabit { traits, burst, .. } = habit;
    if burst.minutes < MIN_RECURRING_MINUTES
        || !burst.goes_on(now)
        || traits.is_error()
        || traits.subject == MessageSubject::ClientMistake
    {
        return false;
    }
    let is_new = burst.span() < NEW_MINUTES && habit.has_new_burst(book.first_usual_minute());
    traits.tone == MessageTone::SystemFault || (is_new && !traits.is_routine() && !traits.has(MessageSign::Exception))
}

/// Two timers have equal rates without belonging together.
fn is_missing_step(habit: &MessageHabit, book: &MessageBook, now: Minute) -> bool {
    let MessageHabit { traits, presence: own, .. } = habit;
    let missing_minutes = now - own.last.minute;
    let is_step = traits.severity == LineSeverity::Info && traits.is_routine() && !traits.is_start() && own.varies;
    if !is_step
        || !MISSING_MINUTES.contains(&missing_minutes)
        || own.longest_gap().0 > 1.0
        || own.rate() * (missing_minutes.min(own.minutes.into()) as f64) < MIN_MISSING_LINES
    {
        return false;
    }

    let ongoing = book.habits.values().map(|other| &other.presence).filter(|other| other.is_after(now - 2));
    let mut has_partner = false;
    for other in ongoing {
        // A release can reword a message.
        if other.first >= own.last.minute && other.minutes >= MIN_RECURRING_MINUTES {
            return false;
        }
        has_partner |= other.first <= own.first + 1 && (other.rate() / own.rate() - 1.0).abs() <= MAX_RATE_DIFFERENCE;
    }
    has_partner
}
