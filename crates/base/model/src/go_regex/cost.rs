//! Estimates the memory of an expression without spending it. The same expression has the same cost on every member.

use super::syntax::TranslatedRegex;
use regex_syntax::hir::{Class, ClassUnicodeRange, Hir, HirKind};
use regex_syntax::utf8::Utf8Sequences;

/// What a budget and the cache keep of every expression.
pub(super) const ENTRY_BYTES: u64 = 256;
/// A state of an automaton, for searching forwards and backwards.
const STATE_BYTES: u64 = 48;
/// What the smallest compiled expression takes with its search state.
const BASE_BYTES: u64 = 16 << 10;
/// The position of one group in one state during a search.
const GROUP_SLOT_BYTES: u64 = 32;
/// The syntax trees of one byte of an expression.
const PARSED_CHAR_BYTES: u64 = 32;
const UNICODE_CLASS_BYTES: u64 = 16 << 10;
/// Folding the case of a wide class takes as long as compiling this much.
const FOLDED_CLASS_BYTES: u64 = 1 << 20;

pub(super) fn parsing_bytes(translated: &TranslatedRegex) -> u64 {
    translated.pattern.len() as u64 * PARSED_CHAR_BYTES
        + translated.unicode_classes as u64 * UNICODE_CLASS_BYTES
        + translated.folded_classes as u64 * FOLDED_CLASS_BYTES
}

/// `has_groups`: whether searches report the positions of groups.
pub(super) fn automaton_bytes(hir: &Hir, has_groups: bool) -> u64 {
    let states = count_states(hir);
    let groups = if has_groups { hir.properties().explicit_captures_len() as u64 } else { 0 };
    // A search is in few states of a class at once, so counting all of them is generous.
    let slots = states.saturating_mul(groups * GROUP_SLOT_BYTES) / 2;
    states.saturating_mul(STATE_BYTES).saturating_add(slots).saturating_add(BASE_BYTES)
}

/// Returns the most work that a search does for a byte of text, in visits of a state. `bytes` is the result of
/// [`automaton_bytes`].
pub(super) fn steps_per_byte(bytes: u64) -> u64 {
    (bytes - BASE_BYTES) / STATE_BYTES
}

fn count_states(hir: &Hir) -> u64 {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => 1,
        HirKind::Literal(literal) => literal.0.len() as u64,
        HirKind::Class(Class::Bytes(class)) => 1 + class.ranges().len() as u64 / 4,
        HirKind::Class(Class::Unicode(class)) if class.is_ascii() => 1 + class.ranges().len() as u64 / 4,
        HirKind::Class(Class::Unicode(class)) => class.iter().map(count_utf8_states).sum::<u64>().div_ceil(2),
        HirKind::Capture(capture) => count_states(&capture.sub).saturating_add(2),
        HirKind::Repetition(repetition) => {
            let copies = repetition.max.unwrap_or(repetition.min).max(1);
            count_states(&repetition.sub).saturating_add(1).saturating_mul(copies.into())
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(count_states).fold(1, u64::saturating_add)
        }
    }
}

/// Counts the byte ranges that encode a range of characters. The compiler shares about half of them.
fn count_utf8_states(range: &ClassUnicodeRange) -> u64 {
    Utf8Sequences::new(range.start(), range.end()).map(|sequence| sequence.len() as u64).sum()
}
