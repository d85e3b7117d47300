//! Line templates: literal texts with slots between them. Where a slot ends depends on the line.

use super::words::{classify_value, mix_hash};
use crate::column::TextSpan;
use crate::member_order::ORDER_MARK;
use crate::short_text::{VECTOR_BYTES, are_equal, find_in_vector};
use encoding::json_scanner::{JsonScanner, find_closing_quote};
use hashbrown::HashMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How the end of a slot is found. Any end preserves the line, because a slot holds the text between two literals
/// unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SlotKind {
    /// Inside a JSON string: up to the next quote that is not escaped.
    Quoted,
    /// A JSON number or name: up to a comma, bracket or space.
    Bare,
    /// A JSON array with its contents.
    Array,
    /// All that is between the braces of a JSON object.
    Members,
    /// A string in double quotes within a text, unless it is the first line of an HTTP request.
    Phrase,
    /// Up to the next single quote.
    SingleQuoted,
    /// Up to white space or a double quote.
    Token,
    /// Digits.
    Number,
    /// A word of a text: up to a delimiter.
    Word,
    /// A date and time of day.
    Time,
    /// The rest of the line.
    Rest,
}

#[derive(Clone, Copy, Debug)]
pub struct LearnedSlot {
    pub kind: SlotKind,
    /// Slots with equal keys share a column. In a draft, it is a hash of the slot's name, or 0.
    pub key: u64,
    /// A hash of the literals and the kinds of slots up to this one. 0 in a draft.
    pub beginning: u64,
    /// Whether slots with a frequent beginning share it too. Otherwise they have columns of their own.
    pub is_always_shared: bool,
}

/// The slots of a parsed line, in order. The text between them is literal.
#[derive(Default)]
pub struct TemplateDraft {
    slots: Vec<(TextSpan, LearnedSlot)>,
    pub first_json_slot: Option<usize>,
    pub has_deep_objects: bool,
}

impl TemplateDraft {
    pub fn clear(&mut self) {
        self.slots.clear();
        self.first_json_slot = None;
        self.has_deep_objects = false;
    }

    pub fn add_slot(&mut self, start: usize, end: usize, kind: SlotKind, key: u64) {
        let is_always_shared = key != 0 || kind == SlotKind::Time;
        self.slots.push(((start as u32, end as u32), LearnedSlot { kind, key, beginning: 0, is_always_shared }));
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the slots with keys that differ from each other. Those of a text also depend on the kind of their value.
    fn keyed_slots(&self, line: &[u8]) -> Vec<LearnedSlot> {
        let mut slots: Vec<LearnedSlot> = Vec::with_capacity(self.len());
        let mut beginning = 0u64;
        let mut literal_start = 0;
        for ((start, end), mut slot) in self.slots.iter().copied() {
            beginning =
                xxh3_64_with_seed(&line[literal_start..start as usize], beginning.wrapping_add(slot.kind as u64 + 1));
            literal_start = end as usize;
            slot.beginning = beginning;
            if self.first_json_slot.is_none_or(|first| slots.len() < first) {
                slot.key = mix_hash(slot.key, classify_value(slot, &line[start as usize..end as usize]));
            }
            while slots.iter().any(|earlier| earlier.key == slot.key) {
                slot.key = slot.key.wrapping_add(4);
            }
            slots.push(slot);
        }
        slots
    }

    /// Hashes the literals and the kinds of the slots.
    pub fn hash(&self, line: &[u8]) -> u64 {
        let mut hash = 0u64;
        let mut start = 0;
        for ((slot, end), what) in &self.slots {
            hash = xxh3_64_with_seed(&line[start..*slot as usize], hash.wrapping_add(what.kind as u64 + 1));
            start = *end as usize;
        }
        xxh3_64_with_seed(&line[start..], hash)
    }
}

/// Numbers the beginnings of templates, by the number of the beginning before, a literal and the slot after it. Unlike
/// equal hashes, equal numbers prove that two templates begin alike.
pub type BeginningNumbers = HashMap<(Option<u32>, Box<[u8]>, SlotKind), u32>;

pub struct LearnedTemplate {
    pub hash: u64,
    /// The literal before each slot, and the slot's kind.
    steps: Vec<(Box<[u8]>, SlotKind)>,
    last_literal: Box<[u8]>,
    /// For each step, the number of the beginning that ends with it.
    beginnings: Vec<u32>,
    pub slots: Vec<LearnedSlot>,
    /// See [`crate::SplitRow::first_json_slot`].
    pub first_json_slot: Option<usize>,
    /// Whether it is for lines with sorted members.
    pub is_sorted: bool,
    /// How many of the sampled lines of the current row group have it.
    pub sampled: u32,
    /// The row group that used the template last, and in it: the template's number, columns and uses.
    pub epoch: u32,
    pub local_number: u32,
    pub columns: Vec<u32>,
    pub uses: u32,
}

impl LearnedTemplate {
    pub fn new(line: &[u8], draft: &TemplateDraft, hash: u64, numbers: &mut BeginningNumbers) -> LearnedTemplate {
        let mut beginnings = Vec::with_capacity(draft.len());
        let mut steps: Vec<(Box<[u8]>, SlotKind)> = Vec::with_capacity(draft.len());
        let mut literal_start = 0;
        for ((start, end), slot) in &draft.slots {
            let literal = &line[literal_start..*start as usize];
            let next = numbers.len() as u32;
            beginnings.push(*numbers.entry((beginnings.last().copied(), literal.into(), slot.kind)).or_insert(next));
            steps.push((literal.into(), slot.kind));
            literal_start = *end as usize;
        }

        let slots = draft.keyed_slots(line);
        let first_json_slot = draft.first_json_slot.filter(|_| slots.iter().all(|slot| slot.kind != SlotKind::Members));
        LearnedTemplate {
            hash,
            is_sorted: steps.last().is_some_and(|(literal, _)| literal.ends_with(&[ORDER_MARK])),
            steps,
            last_literal: line[literal_start..].into(),
            beginnings,
            slots,
            first_json_slot,
            sampled: 0,
            epoch: 0,
            local_number: 0,
            columns: Vec::new(),
            uses: 0,
        }
    }

    /// The literals in order. There is one more than slots.
    pub fn literals(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        (0..self.steps.len() + 1).map(|at| &**self.steps.get(at).map_or(&self.last_literal, |(literal, _)| literal))
    }

    /// Returns whether a line matches this template, of whose slots `spans` has the first `matched` already. It gets the
    /// values of the others, as far as they match.
    pub fn match_line(&self, line: &[u8], matched: usize, spans: &mut Vec<TextSpan>) -> bool {
        self.match_slots(line, matched, self.steps.len(), spans)
            .is_some_and(|at| are_equal(&line[at..], &self.last_literal))
    }

    /// Returns whether a line matches up to its first brace, which must be in the literal after so many `slots`.
    /// `spans` gets their values.
    pub fn match_before_brace(&self, line: &[u8], brace: usize, slots: usize, spans: &mut Vec<TextSpan>) -> bool {
        let end = self.match_slots(line, 0, slots, spans);
        end.and_then(|at| line.get(at..=brace))
            .is_some_and(|text| !text.is_empty() && self.steps[slots].0.starts_with(text))
    }

    /// Returns where the last of the first `slots` ends, if they all match.
    #[inline(always)]
    fn match_slots(&self, line: &[u8], mut matched: usize, slots: usize, spans: &mut Vec<TextSpan>) -> Option<usize> {
        spans.resize(slots, (0, 0));
        let mut at = spans[..matched].last().map_or(0, |(_, end)| *end as usize);
        for ((literal, kind), span) in self.steps[matched..].iter().zip(&mut spans[matched..]) {
            let start = at + literal.len();
            if !line.get(at..start).is_some_and(|part| are_equal(part, literal)) {
                break;
            }
            let Some(end) = kind.find_end(line, start) else { break };
            *span = (start as u32, end as u32);
            at = end;
            matched += 1;
        }
        spans.truncate(matched);
        if matched == slots { Some(at) } else { None }
    }

    /// Returns how many of the `spans` with which another template has failed hold for this one too, or `None` if the
    /// line cannot match. Templates often differ only near their ends, and their common beginning is read only once.
    #[inline]
    pub fn resume_after(&self, failed: &LearnedTemplate, line: &[u8], spans: &[TextSpan]) -> Option<usize> {
        // Most templates have the step at which the other has failed, or differ shortly before it.
        let pairs = self.beginnings.iter().zip(&failed.beginnings);
        let common = pairs.take(spans.len() + 1).rposition(|(own, other)| own == other).map_or(0, |last| last + 1);

        let at = spans.get(..common)?.last().map_or(0, |(_, end)| *end as usize);
        let literal = self.steps.get(common).map_or(&self.last_literal, |(literal, _)| literal);
        are_equal(line.get(at..at + literal.len())?, literal).then_some(common)
    }
}

impl SlotKind {
    /// Returns where a slot that starts at `at` ends.
    #[inline(always)]
    pub fn find_end(self, line: &[u8], at: usize) -> Option<usize> {
        match self {
            SlotKind::Quoted => quoted_end(line, at),
            SlotKind::Bare => {
                // A string or an array in this position belongs to another template.
                if matches!(line.get(at), Some(b'"' | b'[' | b'{')) {
                    return None;
                }
                end_of_value(line, at, &BARE_ENDS, |byte| !byte.is_ascii_digit())
            }
            SlotKind::Array => nested_end(line, at, b'['),
            SlotKind::Members => Some(nested_end(line, at.checked_sub(1)?, b'{')? - 1),
            SlotKind::Phrase => phrase_end(line, at),
            SlotKind::SingleQuoted => Some(at + memchr::memchr(b'\'', &line[at..])?),
            SlotKind::Token => end_of_value(line, at, &TOKEN_ENDS, |byte| byte <= b'"'),
            SlotKind::Number => end_of_run(line, at, |byte| byte.is_ascii_digit()),
            SlotKind::Word => end_of_value(line, at, &WORD_DELIMITERS, may_end_word),
            SlotKind::Time => {
                let len = crate::column::form::TimeForm::prefix_len(&line[at..]);
                (len > 0).then_some(at + len)
            }
            SlotKind::Rest => Some(line.len()),
        }
    }
}

/// Three ranges that have all [`WORD_DELIMITERS`], and few other bytes.
#[inline(always)]
fn may_end_word(byte: u8) -> bool {
    (byte <= b',') | (byte.wrapping_sub(b';') <= b'>' - b';') | ((byte | 0x20).wrapping_sub(b'{') <= b'}' - b'{')
}

#[inline]
fn end_of_run(line: &[u8], at: usize, is_part: impl Fn(u8) -> bool) -> Option<usize> {
    let len = line[at..].iter().position(|byte| !is_part(*byte)).unwrap_or(line.len() - at);
    (len > 0).then_some(at + len)
}

/// Like `end_of_run`, but skips the first bytes a vector at a time. `may_end` is true for all `ends`.
#[inline(always)]
fn end_of_value(line: &[u8], start: usize, ends: &[bool; 256], may_end: impl Fn(u8) -> bool) -> Option<usize> {
    let mut at = start;
    while let Some(bytes) = line.get(at..at + VECTOR_BYTES) {
        if let Some(found) = find_in_vector(|at| may_end(bytes[at])) {
            at += found;
            if at > start && ends[usize::from(bytes[found])] {
                return Some(at);
            }
            break;
        }
        at += VECTOR_BYTES;
    }
    end_of_run(line, at, |byte| !ends[usize::from(byte)]).or((at > start).then_some(at))
}

/// Like [`find_closing_quote`], but does not stop at each escape: values often contain JSON. A quote precedes `start`.
#[inline(always)]
fn quoted_end(line: &[u8], start: usize) -> Option<usize> {
    let mut at = start;
    while let Some(bytes) = line.get(at.wrapping_sub(1)..).and_then(<[u8]>::first_chunk::<{ VECTOR_BYTES + 1 }>) {
        let Some(found) = find_in_vector(|at| bytes[at + 1] == if bytes[at] == b'\\' { b'\\' } else { b'"' }) else {
            at += VECTOR_BYTES;
            continue;
        };
        at += found;
        if bytes[found + 1] == b'"' {
            return Some(at);
        }
        break;
    }
    // Up to here, no backslash is escaped itself.
    find_closing_quote(line, at - usize::from(line[start..at].ends_with(b"\\")))
}

fn phrase_end(line: &[u8], at: usize) -> Option<usize> {
    let is_request = |end: &usize| matches!(line[at..*end], [.., b' ', b'H', b'T', b'T', b'P', b'/', _, b'.', _]);
    quoted_end(line, at).filter(|end| !is_request(end))
}

/// Returns the position after the bracket that closes the one at `at`.
fn nested_end(line: &[u8], at: usize, bracket: u8) -> Option<usize> {
    let rest = line.get(at..).filter(|rest| rest.first() == Some(&bracket))?;
    Some(at + JsonScanner::new(rest).skip_nested().ok()?.end)
}

const fn byte_set(bytes: &[u8]) -> [bool; 256] {
    let mut table = [false; 256];
    let mut at = 0;
    while at < bytes.len() {
        table[bytes[at] as usize] = true;
        at += 1;
    }
    table
}

const TOKEN_ENDS: [bool; 256] = byte_set(b" \t\r\n\"");
/// Bytes that end a JSON number or name.
pub const BARE_ENDS: [bool; 256] = byte_set(b",]} \t\r\n");
/// Bytes between the words of a text.
pub const WORD_DELIMITERS: [bool; 256] = byte_set(b" \t\r\n\"'()[]{}<>=,;|");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line_splitter::json::NestedObjects;
    use crate::line_splitter::words::{TextSkeletons, draft_template};

    fn learn(line: &str, numbers: &mut BeginningNumbers) -> LearnedTemplate {
        let mut draft = TemplateDraft::default();
        assert!(draft_template(line.as_bytes(), NestedObjects::Split, &mut draft, &mut TextSkeletons::default()));
        LearnedTemplate::new(line.as_bytes(), &draft, 0, numbers)
    }

    #[test]
    fn a_failed_template_rules_out_only_those_that_fail_too() {
        let lines = ["a 1 b 2", "a 1 b 2 c", "a 1 b 2 c 3", "a 1 c 2", "a 1 b x/y", "a 1", "b 1", "b"];
        let mut numbers = BeginningNumbers::new();
        let templates = lines.map(|line| learn(line, &mut numbers));
        let mut ruled_out = 0;
        for line in lines.map(str::as_bytes) {
            for failed in &templates {
                let mut spans = Vec::new();
                if failed.match_line(line, 0, &mut spans) {
                    continue;
                }
                for other in &templates {
                    let mut expected = Vec::new();
                    let matches = other.match_line(line, 0, &mut expected);
                    let Some(common) = other.resume_after(failed, line, &spans) else {
                        assert!(!matches, "{}", String::from_utf8_lossy(line));
                        ruled_out += 1;
                        continue;
                    };
                    let mut resumed = spans.clone();
                    assert_eq!(other.match_line(line, common, &mut resumed), matches);
                    assert_eq!(resumed, expected);
                }
            }
        }
        assert!(ruled_out > 200, "{ruled_out}");
    }

    #[test]
    fn words_end_at_delimiters_only() {
        for byte in 0..=u8::MAX {
            let mut line = [b'a'; 40];
            line[20] = byte;
            let end = if WORD_DELIMITERS[usize::from(byte)] { 20 } else { 40 };
            assert_eq!(SlotKind::Word.find_end(&line, 0), Some(end), "{byte}");
        }
    }

    proptest::proptest! {
        #[test]
        fn values_end_at_their_first_delimiter(line in "[0-9]{0,20}[a.!é]{0,20}[ ,}]?[0-9 ]{0,20}") {
            for (kind, ends) in [(SlotKind::Bare, BARE_ENDS), (SlotKind::Token, TOKEN_ENDS)] {
                let expected = end_of_run(line.as_bytes(), 0, |byte| !ends[usize::from(byte)]);
                assert_eq!(kind.find_end(line.as_bytes(), 0), expected);
            }
        }

        #[test]
        fn quoted_values_end_as_in_json(line in r#""(x{1,9}|\\"|\\"|\\n|\\\\){0,12}"?[x"\\]{0,20}"#) {
            assert_eq!(quoted_end(line.as_bytes(), 1), find_closing_quote(line.as_bytes(), 1));
        }
    }
}
