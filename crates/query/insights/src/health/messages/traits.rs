//! All that a record keeps of a message: what it sounds like, and hashes by which it is known again.

use super::wording::{self, MessageSubject, MessageTone};
use crate::health::hash_text;
use crate::summary::{PatternRole, find_role};
use crate::variants::split_words;
use line_reading::{GOOD_OUTCOME, LinePattern, LineSeverity, TitleMeaning};
use serde::{Deserialize, Serialize};

/// Later words are not compared.
const MAX_WORDS: usize = 24;
/// Stands for a word that varies.
pub const ANY_WORD: u16 = 0;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageTraits {
    pub tone: MessageTone,
    pub subject: MessageSubject,
    pub severity: LineSeverity,
    /// A set of [`MessageSign`]s.
    signs: u16,
    /// A hash of its outcome or frame.
    detail: u32,
}

/// The numbers are stored.
#[derive(Clone, Copy)]
pub enum MessageSign {
    /// The program itself calls it an error.
    StatedError = 1,
    Exception = 2,
    /// An exception that was not handled as a warning, and that no client caused by leaving.
    Crash = 4,
    Success = 8,
    ServerStart = 16,
    LikelyStart = 32,
    FailedStart = 64,
    Objection = 128,
    /// The program ends or waits after it.
    Final = 256,
}

impl MessageTraits {
    pub fn read(pattern: &LinePattern) -> MessageTraits {
        let title = &pattern.title;
        let least_tone = if bad_outcome(pattern).is_some() { MessageTone::Complaint } else { MessageTone::Neutral };
        let tone = wording::tone_of(pattern).max(least_tone);
        let is_info = pattern.severity == LineSeverity::Info && tone < MessageTone::Failure;
        let role = find_role(pattern);
        let reports_success = pattern.outcome() == GOOD_OUTCOME || wording::reports_success(title);
        let waits_for_disk = pattern.severity <= LineSeverity::Warning && wording::names_disk_fault(title);

        let mut signs = 0;
        for (sign, applies) in [
            (MessageSign::StatedError, pattern.is_error() && pattern.has_level),
            (MessageSign::Exception, pattern.is_exception()),
            (MessageSign::Crash, role == Some(PatternRole::Exception) && !wording::is_hang_up(title)),
            (MessageSign::Success, tone == MessageTone::Neutral && reports_success),
            (MessageSign::ServerStart, role == Some(PatternRole::Start)),
            (MessageSign::LikelyStart, is_info && TitleMeaning::LikelyStart.is_in(title)),
            (MessageSign::FailedStart, role == Some(PatternRole::FailedStart)),
            (MessageSign::Objection, wording::is_objection(pattern)),
            (MessageSign::Final, tone >= MessageTone::Failure && (waits_for_disk || wording::announces_exit(title))),
        ] {
            signs |= if applies { sign as u16 } else { 0 };
        }
        let subject = wording::subject_of(pattern);
        MessageTraits { tone, subject, severity: pattern.severity, signs, detail: hash_text(&[&pattern.endpoint]) }
    }

    /// For errors whose text is unknown, or never the same.
    pub fn of_varied_errors() -> MessageTraits {
        MessageTraits {
            tone: MessageTone::Failure,
            subject: MessageSubject::Other,
            severity: LineSeverity::Error,
            signs: 0,
            detail: 0,
        }
    }

    pub fn has(self, sign: MessageSign) -> bool {
        self.signs & sign as u16 != 0
    }

    pub fn is_error(self) -> bool {
        self.severity == LineSeverity::Error
    }

    pub fn is_complaint(self) -> bool {
        self.tone > MessageTone::Neutral
    }

    /// Whether neither its level nor its words are alarming.
    pub fn is_routine(self) -> bool {
        self.severity > LineSeverity::Warning && self.tone < MessageTone::Failure
    }

    pub fn is_about_clients(self) -> bool {
        matches!(self.subject, MessageSubject::Client | MessageSubject::ClientMistake)
    }

    pub fn is_start(self) -> bool {
        self.has(MessageSign::ServerStart) || self.has(MessageSign::LikelyStart)
    }

    pub fn hash_with(self, words: &[u16]) -> u32 {
        let traits = [self.tone as u32, self.subject as u32, self.severity as u32, self.signs.into(), self.detail];
        let numbers = traits.into_iter().chain(words.iter().copied().map(u32::from));
        xxhash_rust::xxh3::xxh3_64(&Vec::from_iter(numbers.flat_map(u32::to_le_bytes))) as u32
    }
}

pub fn bad_outcome(pattern: &LinePattern) -> Option<&str> {
    Some(pattern.outcome()).filter(|outcome| !outcome.is_empty() && *outcome != GOOD_OUTCOME)
}

/// Each hash is too short to give its word away.
pub fn hash_words(title: &str) -> Vec<u16> {
    split_words(title).take(MAX_WORDS).map(|word| (hash_text(&[word]) as u16).max(ANY_WORD + 1)).collect()
}

/// Counts the words of a title that a known message does not allow. Both have the same number.
pub fn count_differences(known: &[u16], words: &[u16]) -> usize {
    known.iter().zip(words).filter(|(known, word)| **known != ANY_WORD && known != word).count()
}
