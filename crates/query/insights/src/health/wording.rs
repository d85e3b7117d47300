//! What the words of a message suggest, in any program. A verdict also needs the message to recur.

use line_reading::{LinePattern, LineSeverity, TitleMeaning, WILDCARD, is_client_fault};

/// The gravest comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageTone {
    Neutral,
    ServerStart,
    Complaint,
    SystemFault,
}

pub fn tone_of(pattern: &LinePattern) -> MessageTone {
    let means = |meaning: TitleMeaning| meaning.is_in(&pattern.title);
    let is_handled = pattern.is_exception() && !pattern.is_error() && !means(TitleMeaning::SystemFault);
    let is_fatal = pattern.is_error() && pattern.title.contains("FATAL");

    if pattern.severity == LineSeverity::Debug || is_handled || is_client_fault(&pattern.title) {
        MessageTone::Neutral
    } else if is_fatal || means(TitleMeaning::SystemFault) {
        MessageTone::SystemFault
    } else if pattern.severity <= LineSeverity::Warning || means(TitleMeaning::Complaint) {
        MessageTone::Complaint
    } else if means(TitleMeaning::LikelyStart) {
        MessageTone::ServerStart
    } else {
        MessageTone::Neutral
    }
}

/// Whether a message could be all that a program prints when it gives up before its logger is set up.
pub fn may_be_last_words(pattern: &LinePattern) -> bool {
    let means = |meaning: TitleMeaning| meaning.is_in(&pattern.title);
    !pattern.has_level
        && means(TitleMeaning::Objection)
        && !means(TitleMeaning::Visitor)
        && !is_client_fault(&pattern.title)
}

pub fn quote_message(text: &str) -> String {
    format!("\"{}\"", text.replace(WILDCARD, "…"))
}
