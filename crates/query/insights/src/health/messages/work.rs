//! Compares the usual lines of an application before and after the minute in which a complaint began.

use super::book::{MessageBook, MessageKey};
use super::habit::LineChain;
use super::presence::Presence;
use super::traits::MessageSign;
use super::wording::MessageTone;
use crate::health::minutes::Minute;
use serde::{Deserialize, Serialize};

/// A line is usual if it was logged in this many minutes.
const MIN_USUAL_MINUTES: u32 = 5;

/// Lines that show an application at work.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum UsualWork {
    Message(MessageKey),
    Requests,
    Successes,
    HarmlessLines,
}

impl UsualWork {
    pub fn presence(self, book: &MessageBook) -> Option<&Presence> {
        match self {
            UsualWork::Message(key) => book.habits.get(&key).map(|habit| &habit.presence),
            UsualWork::Requests => Some(&book.requests),
            UsualWork::Successes => Some(&book.successes),
            UsualWork::HarmlessLines => Some(&book.harmless),
        }
    }

    pub fn presence_mut(self, book: &mut MessageBook) -> Option<&mut Presence> {
        match self {
            UsualWork::Message(key) => book.habits.get_mut(&key).map(|habit| &mut habit.presence),
            UsualWork::Requests => Some(&mut book.requests),
            UsualWork::Successes => Some(&mut book.successes),
            UsualWork::HarmlessLines => Some(&mut book.harmless),
        }
    }

    pub fn is_success(self, book: &MessageBook) -> bool {
        match self {
            UsualWork::Message(key) => {
                book.habits.get(&key).is_some_and(|habit| habit.traits.has(MessageSign::Success))
            }
            UsualWork::Requests | UsualWork::Successes => true,
            UsualWork::HarmlessLines => false,
        }
    }

    /// Returns the usual lines for which `find_loss` has the complaints, and those for the most frequent of them. Only
    /// messages that are milder than the `tone` of the complaint count as work.
    pub fn find_lost(
        book: &MessageBook,
        tone: MessageTone,
        find_loss: impl Fn(&Presence) -> Option<LineChain>,
    ) -> Option<(Vec<UsualWork>, LineChain)> {
        let messages = book.habits.iter().filter(|(_, habit)| habit.traits.tone < tone.min(MessageTone::Failure));
        let messages = messages.map(|(key, habit)| (UsualWork::Message(*key), &habit.presence));
        let totals = [
            (UsualWork::Requests, &book.requests),
            (UsualWork::Successes, &book.successes),
            (UsualWork::HarmlessLines, &book.harmless),
        ];

        let mut lost = Vec::new();
        let mut main: Option<(f64, LineChain)> = None;
        for (work, presence) in messages.chain(totals).filter(|(_, presence)| presence.minutes >= MIN_USUAL_MINUTES) {
            // Any line would bring this total back, so it stands in only for messages that never repeat.
            if work == UsualWork::HarmlessLines && !lost.is_empty() {
                break;
            }
            let Some(chain) = find_loss(presence) else { continue };
            lost.push(work);
            if main.is_none_or(|(rate, _)| presence.rate() > rate) {
                main = Some((presence.rate(), chain));
            }
        }
        Some((lost, main?.1))
    }
}

/// Rates are lines in a minute, of the most frequent message of their kind.
#[derive(Default)]
pub struct WorkChange {
    pub lost_rate: f64,
    pub least_lost_rate: f64,
    /// Of the usual messages that go on.
    pub kept_rate: f64,
    /// Of the harmless messages that are new, as after a release that rewords them.
    pub new_rate: f64,
    /// Whether one of these reports a success.
    pub succeeds_anew: bool,
    /// Whether requests have succeeded after the first minute, which also has older lines.
    pub is_serving: bool,
}

impl WorkChange {
    pub fn measure(book: &MessageBook, tone: MessageTone, onset: Minute, lost: &[UsualWork]) -> WorkChange {
        let lost_rates = lost.iter().filter_map(|work| work.presence(book)).map(Presence::rate);
        let mut change = WorkChange {
            lost_rate: lost_rates.clone().fold(0.0, f64::max),
            least_lost_rate: lost_rates.fold(f64::INFINITY, f64::min),
            is_serving: book.requests.is_after(onset) && !lost.contains(&UsualWork::Requests),
            ..WorkChange::default()
        };

        for habit in book.habits.values().filter(|habit| habit.traits.tone < tone.min(MessageTone::Failure)) {
            let presence = &habit.presence;
            let is_new = presence.first >= onset - 1;
            let is_success = habit.traits.has(MessageSign::Success);
            // The one run of a job since the onset is all that it can show.
            change.succeeds_anew |= is_new && is_success && presence.last.minute >= book.time.minute - 1;
            if !presence.is_after(onset) {
                continue;
            }
            if !is_new {
                change.kept_rate = change.kept_rate.max(presence.rate());
            } else if !habit.traits.is_complaint() && presence.minutes > 2 {
                change.new_rate = change.new_rate.max(presence.rate());
            }
        }
        change
    }

    /// Whether harmless messages have taken the place of the lost ones.
    pub fn is_reworded(&self) -> bool {
        2.0 * self.new_rate >= self.lost_rate
    }
}
