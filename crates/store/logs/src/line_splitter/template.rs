//! Line templates: literal texts with slots between them. Where a slot ends depends on the line.

use crate::column::TextSpan;
use json_scanner::{JsonScanner, find_closing_quote};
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
    /// Slots with equal keys share a column.
    pub key: u64,
}

/// The slots of a parsed line, in order. The text between them is literal.
#[derive(Default)]
pub struct TemplateDraft {
    slots: Vec<(TextSpan, LearnedSlot)>,
}

impl TemplateDraft {
    pub fn clear(&mut self) {
        self.slots.clear();
    }

    pub fn add_slot(&mut self, start: usize, end: usize, kind: SlotKind, key: u64) {
        self.slots.push(((start as u32, end as u32), LearnedSlot { kind, key }));
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }

    pub fn set_key(&mut self, at: usize, key: u64) {
        self.slots[at].1.key = key;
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

pub struct LearnedTemplate {
    pub hash: u64,
    /// The literals, concatenated: one before each slot, and one at the end.
    literals: Vec<u8>,
    literal_ends: Vec<u32>,
    pub slots: Vec<LearnedSlot>,
    /// The row group that used the template last, and in it: the template's number, columns and uses.
    pub epoch: u32,
    pub local_number: u32,
    pub columns: Vec<u32>,
    pub uses: u32,
}

impl LearnedTemplate {
    pub fn new(line: &[u8], draft: &TemplateDraft, hash: u64) -> LearnedTemplate {
        let mut literals = Vec::new();
        let mut literal_ends = Vec::new();
        let mut start = 0;
        for ((slot, end), _) in &draft.slots {
            literals.extend_from_slice(&line[start..*slot as usize]);
            literal_ends.push(literals.len() as u32);
            start = *end as usize;
        }
        literals.extend_from_slice(&line[start..]);
        literal_ends.push(literals.len() as u32);
        let slots = draft.slots.iter().map(|(_, slot)| *slot).collect();
        LearnedTemplate { hash, literals, literal_ends, slots, epoch: 0, local_number: 0, columns: Vec::new(), uses: 0 }
    }

    /// The literals in order. There is one more than slots.
    pub fn literals(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        (0..self.literal_ends.len()).map(|at| {
            let start = if at == 0 { 0 } else { self.literal_ends[at - 1] as usize };
            &self.literals[start..self.literal_ends[at] as usize]
        })
    }

    /// Returns whether a line matches this template. If so, `spans` has the values of its slots.
    pub fn match_line(&self, line: &[u8], spans: &mut Vec<TextSpan>) -> bool {
        spans.clear();
        let mut at = 0usize;
        let mut literal = 0usize;
        for (slot, end) in self.slots.iter().zip(&self.literal_ends) {
            let text = &self.literals[literal..*end as usize];
            literal = *end as usize;
            if !has_text_at(line, at, text) {
                return false;
            }
            at += text.len();
            let Some(stop) = slot.kind.find_end(line, at) else { return false };
            spans.push((at as u32, stop as u32));
            at = stop;
        }
        line[at..] == self.literals[literal..]
    }
}

#[inline]
fn has_text_at(line: &[u8], at: usize, text: &[u8]) -> bool {
    match line.get(at..at + text.len()) {
        Some(part) => are_equal(part, text),
        None => false,
    }
}

/// Compares two slices of equal length. Literals are short, so a call of `memcmp` costs more than this loop.
#[inline]
fn are_equal(a: &[u8], b: &[u8]) -> bool {
    let (a_chunks, a_rest) = a.as_chunks::<8>();
    let (b_chunks, b_rest) = b.as_chunks::<8>();
    for (a, b) in a_chunks.iter().zip(b_chunks) {
        if u64::from_le_bytes(*a) != u64::from_le_bytes(*b) {
            return false;
        }
    }
    match (a.last_chunk::<8>(), b.last_chunk::<8>()) {
        (Some(a), Some(b)) => u64::from_le_bytes(*a) == u64::from_le_bytes(*b),
        _ => a_rest.iter().zip(b_rest).all(|(a, b)| a == b),
    }
}

impl SlotKind {
    /// Returns where a slot that starts at `at` ends.
    #[inline]
    pub fn find_end(self, line: &[u8], at: usize) -> Option<usize> {
        match self {
            SlotKind::Quoted => find_closing_quote(line, at),
            SlotKind::Bare => {
                // A string or an array in this position belongs to another template.
                if matches!(line.get(at), Some(b'"' | b'[' | b'{')) {
                    return None;
                }
                let len = line[at..].iter().position(|b| BARE_ENDS[usize::from(*b)]).unwrap_or(line.len() - at);
                (len > 0).then_some(at + len)
            }
            SlotKind::Array => array_end(line, at),
            SlotKind::Word => {
                let len = line[at..].iter().position(|b| WORD_DELIMITERS[usize::from(*b)]).unwrap_or(line.len() - at);
                (len > 0).then_some(at + len)
            }
            SlotKind::Time => {
                let len = crate::column::form::TimeForm::prefix_len(&line[at..]);
                (len > 0).then_some(at + len)
            }
            SlotKind::Rest => Some(line.len()),
        }
    }
}

/// Returns the position after the bracket that closes the array at `at`.
fn array_end(line: &[u8], at: usize) -> Option<usize> {
    let rest = line.get(at..).filter(|rest| rest.starts_with(b"["))?;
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

/// Bytes that end a JSON number or name.
pub const BARE_ENDS: [bool; 256] = byte_set(b",]} \t\r\n");
/// Bytes between the words of a text.
pub const WORD_DELIMITERS: [bool; 256] = byte_set(b" \t\r\n\"'()[]{}<>=,;|");
