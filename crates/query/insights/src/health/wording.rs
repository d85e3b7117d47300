//! What the words of a message suggest, in any program. A verdict also needs the message to recur.

use line_reading::{LinePattern, LineSeverity, is_client_fault};

const START_VERBS: [&str; 7] = ["starting", "started", "start", "startup", "booting", "ready", "initializing"];
const START_NOUNS: [&str; 7] = ["server", "daemon", "application", "version", "port", "connections", "up"];
const SERVING_VERBS: [&str; 3] = ["listening", "serving", "running"];
const FAILURE_WORDS: [&str; 14] = [
    "error",
    "fatal",
    "failed",
    "failure",
    "cannot",
    "can't",
    "couldn't",
    "unable",
    "denied",
    "timed",
    "unavailable",
    "killed",
    "crashed",
    "aborted",
];
/// Texts and codes of the operating system for what a program itself lacks. No client causes them.
const SYSTEM_FAULTS: [&str; 16] = [
    "connection refused",
    "econnrefused",
    "no route to host",
    "no such host",
    "name or service not known",
    "enotfound",
    "address already in use",
    "eaddrinuse",
    "no space left",
    "enospc",
    "read-only file system",
    "too many open files",
    "out of memory",
    "cannot allocate memory",
    "segmentation fault",
    "input/output error",
];
const FAILURE_PHRASES: [&str; 2] = ["could not ", "no such file"];

/// The gravest comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageTone {
    Neutral,
    ServerStart,
    Complaint,
    SystemFault,
}

pub fn tone_of(pattern: &LinePattern) -> MessageTone {
    let text = pattern.title.to_ascii_lowercase();
    let words = text.split([' ', '"']).map(|word| word.trim_matches(['.', ',', ':', ';', '!']));
    let words: Vec<&str> = words.collect();
    let has_word = |wanted: &[&str]| words.iter().any(|word| wanted.contains(word));
    let has_phrase = |wanted: &[&str]| wanted.iter().any(|phrase| text.contains(phrase));
    let names_address = |pair: &[&str]| SERVING_VERBS.contains(&pair[0]) && matches!(pair[1], "on" | "at");

    let is_handled = pattern.is_exception() && !pattern.is_error() && !has_phrase(&SYSTEM_FAULTS);
    if pattern.severity == LineSeverity::Debug || is_handled || is_client_fault(&pattern.title) {
        MessageTone::Neutral
    } else if has_phrase(&SYSTEM_FAULTS) {
        MessageTone::SystemFault
    } else if pattern.severity <= LineSeverity::Warning || has_word(&FAILURE_WORDS) || has_phrase(&FAILURE_PHRASES) {
        MessageTone::Complaint
    } else if (has_word(&START_VERBS) && has_word(&START_NOUNS)) || words.windows(2).any(names_address) {
        MessageTone::ServerStart
    } else {
        MessageTone::Neutral
    }
}
