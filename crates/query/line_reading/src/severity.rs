//! How severe a line is, by its level.

use crate::detected_level::level_in_words;
use model::Labels;
use serde::{Deserialize, Serialize};

/// The most severe comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LineSeverity {
    Error,
    Warning,
    #[default]
    Info,
    Debug,
}

impl LineSeverity {
    /// In the order of their discriminants.
    pub const ALL: [LineSeverity; 4] =
        [LineSeverity::Error, LineSeverity::Warning, LineSeverity::Info, LineSeverity::Debug];

    pub fn name(self) -> &'static str {
        ["error", "warning", "info", "debug"][self as usize]
    }

    /// The numbers are those of pino and Bunyan.
    pub(crate) fn parse(level: &str) -> Option<LineSeverity> {
        let has = |prefix: &str| level.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
        let (severity, is_match) = match level.as_bytes().first()?.to_ascii_lowercase() {
            b'i' | b'n' | b'3' => (LineSeverity::Info, has("inf") || has("notice") || has("30")),
            b'd' | b't' | b'1' | b'2' => {
                (LineSeverity::Debug, ["debug", "dbg", "trace", "10", "20"].into_iter().any(has))
            }
            b'w' | b'4' => (LineSeverity::Warning, has("warn") || has("wrn") || has("40")),
            _ => (
                LineSeverity::Error,
                ["err", "fatal", "crit", "panic", "emerg", "alert", "severe", "50", "60"].into_iter().any(has),
            ),
        };
        is_match.then_some(severity)
    }

    /// The level that stream labels or structured metadata state. `detected_level` is only a guess.
    pub fn of_labels(labels: &Labels) -> Option<LineSeverity> {
        labels.iter().find_map(|(name, value)| LineSeverity::of_label(name, value))
    }

    #[inline]
    pub(crate) fn of_label(name: &str, value: &str) -> Option<LineSeverity> {
        if matches!(name, "level" | "severity" | "severity_text") { LineSeverity::parse(value) } else { None }
    }

    /// The level in the `E0301 ` with which Kubernetes' programs begin a line.
    pub fn of_klog(text: &str) -> Option<LineSeverity> {
        let [letter, b'0' | b'1', b'0'..=b'9', b'0'..=b'3', b'0'..=b'9', rest @ ..] = text.as_bytes() else {
            return None;
        };
        match (letter, rest) {
            (b'E' | b'F', [] | [b' ', ..]) => Some(LineSeverity::Error),
            (b'W', [] | [b' ', ..]) => Some(LineSeverity::Warning),
            (b'I', [] | [b' ', ..]) => Some(LineSeverity::Info),
            _ => None,
        }
    }

    /// The first level in a text: as Loki finds it, or as nginx, PostgreSQL, Java and Celery write it.
    pub(crate) fn of_words(text: &str) -> Option<LineSeverity> {
        let mut words = text.as_bytes().split(|byte| *byte == b' ');
        let stated = words.find_map(|word| match word.strip_suffix(b"/<_>]").unwrap_or(word) {
            b"ERROR" | b"ERROR:" | b"CRITICAL" | b"[emerg]" | b"[alert]" | b"[crit]" | b"PANIC:" | b"SEVERE"
            | b"SEVERE:" => Some(LineSeverity::Error),
            b"WARN" | b"WARNING" | b"WARNING:" => Some(LineSeverity::Warning),
            b"INFO" | b"INFO:" | b"[notice]" | b"LOG:" | b"STATEMENT:" => Some(LineSeverity::Info),
            b"DEBUG" => Some(LineSeverity::Debug),
            _ => None,
        });
        stated.or_else(|| LineSeverity::parse(level_in_words(text)))
    }
}
