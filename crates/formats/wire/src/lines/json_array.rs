//! Splits a JSON array of any length into its elements.
//!
//! CDNs fill text templates, so an element can have stray quotes or brackets, or be cut off. `value_scanner` finds the
//! end of a sound element. If it meets an error, `boundaries` looks for the next element without trusting quotes. The
//! error can show only in a later element, so text is held until its element has ended.

mod boundaries;
mod line_joiner;
mod value_scanner;

pub(super) use line_joiner::LineJoiner;

use boundaries::{ArrayText, NeedsInput};
use value_scanner::{ScanOutcome, ValueScanner};

/// An array of objects is only detected if the first object starts within this many bytes.
const MAX_ARRAY_HEAD_BYTES: usize = 256;
/// No decision looks further ahead. Longer elements are passed on in parts.
const WINDOW_BYTES: usize = 1 << 20;
/// Bounds the memory of a scanner.
const MAX_DEPTH: usize = 1 << 20;
/// After an error, text is scanned again for each element that was open there. This keeps the time linear.
const MAX_RESCAN_DEPTH: usize = 32;

/// What can follow the bytes that have arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InputProgress {
    Flowing,
    /// More may follow, but elements that look complete must not wait for it.
    Paused,
    Ended,
}

pub(super) enum ArrayPiece<'a> {
    /// Text of an element that continues.
    Part(&'a [u8]),
    /// An element, or the rest of it.
    Element { text: &'a [u8], end_offset: u64, is_damaged: bool },
    /// No further array starts. This text and all that follows are plain lines.
    Lines { text: &'a [u8], offset: u64 },
}

#[derive(Debug, Default)]
pub(super) struct ArraySplitter {
    held: Vec<u8>,
    /// An undecided text is read again when it has doubled, so that small pieces take linear time too.
    retry_bytes: usize,
    cursor: ArrayCursor,
}

#[derive(Debug, Default)]
struct ArrayCursor {
    position: ArrayPosition,
    /// In the input.
    offset: u64,
    /// The furthest offset that the scan of a damaged element has reached.
    scanned_offset: u64,
    /// The first key of the last sound object.
    usual_key: Vec<u8>,
}

#[derive(Debug, Default)]
enum ArrayPosition {
    /// Before or after an array.
    #[default]
    Outside,
    BetweenElements,
    /// In an element that is longer than the window, and sound so far.
    InLongElement(ValueScanner),
    InLongDamage,
}

/// What the next bytes are, and their number.
enum SplitStep {
    Separator,
    Part(usize),
    Sound(usize),
    Damaged(usize),
    NotArray,
}

impl ArraySplitter {
    pub fn new(offset: u64) -> ArraySplitter {
        ArraySplitter { cursor: ArrayCursor { offset, ..ArrayCursor::default() }, ..ArraySplitter::default() }
    }

    /// Must not be called again after [`ArrayPiece::Lines`].
    pub fn feed(&mut self, bytes: &[u8], progress: InputProgress, mut each: impl FnMut(ArrayPiece<'_>)) {
        self.held.extend_from_slice(bytes);
        if progress == InputProgress::Flowing && self.held.len() < self.retry_bytes {
            return;
        }

        let mut rest = &self.held[..];
        while let Ok(step) = self.cursor.step(rest, progress) {
            let offset = self.cursor.offset;
            let len = match step {
                SplitStep::NotArray => return each(ArrayPiece::Lines { text: rest, offset }),
                SplitStep::Separator => 1,
                SplitStep::Part(len) => {
                    each(ArrayPiece::Part(&rest[..len]));
                    len
                }
                SplitStep::Sound(len) | SplitStep::Damaged(len) => {
                    let is_damaged = matches!(step, SplitStep::Damaged(_));
                    // A number or a word ends only with the byte after it.
                    let is_word = len < rest.len() && !matches!(rest[..len].last(), Some(b'}' | b']' | b'"'));
                    let end_offset = offset + len as u64 + u64::from(is_word && !is_damaged);
                    each(ArrayPiece::Element { text: &rest[..len], end_offset, is_damaged });
                    self.cursor.position = ArrayPosition::BetweenElements;
                    len
                }
            };
            self.cursor.offset += len as u64;
            rest = &rest[len..];
        }

        self.retry_bytes = WINDOW_BYTES.min(2 * rest.len());
        self.held.drain(..self.held.len() - rest.len());
    }
}

impl ArrayCursor {
    fn step(&mut self, rest: &[u8], progress: InputProgress) -> Result<SplitStep, NeedsInput> {
        let first = *rest.first().ok_or(NeedsInput)?;
        let is_full = rest.len() >= WINDOW_BYTES;
        let bytes = &rest[..rest.len().min(WINDOW_BYTES)];
        let text = ArrayText { bytes, is_complete: progress == InputProgress::Ended && !is_full };

        match &self.position {
            ArrayPosition::InLongElement(scanner) => return self.read_element(scanner.clone(), text, progress),
            ArrayPosition::InLongDamage => return self.read_damage(text, progress),
            _ if first.is_ascii_whitespace() => {}
            ArrayPosition::Outside if first == b'[' => self.position = ArrayPosition::BetweenElements,
            ArrayPosition::Outside => return Ok(SplitStep::NotArray),
            ArrayPosition::BetweenElements if first == b',' => {}
            ArrayPosition::BetweenElements if first == b']' && text.complete_if(is_full).closes_array(0)? => {
                self.position = ArrayPosition::Outside;
            }
            ArrayPosition::BetweenElements => return self.read_element(ValueScanner::default(), text, progress),
        }
        Ok(SplitStep::Separator)
    }

    /// `scanner` has read the parts of the element before `text`.
    fn read_element(
        &mut self,
        mut scanner: ValueScanner,
        text: ArrayText<'_>,
        progress: InputProgress,
    ) -> Result<SplitStep, NeedsInput> {
        let is_start = matches!(self.position, ArrayPosition::BetweenElements);
        let is_full = text.bytes.len() == WINDOW_BYTES;
        let rescanned_bytes = self.scanned_offset.saturating_sub(self.offset) as usize;
        let max_depth = |at| if at < rescanned_bytes { MAX_RESCAN_DEPTH } else { MAX_DEPTH };

        let scanned_bytes = match scanner.clone().scan(text.bytes, max_depth) {
            ScanOutcome::Complete(len) => {
                let is_further_array = match text.is_further_array(len) {
                    Err(NeedsInput) if is_full => false,
                    answer => is_start && answer?,
                };
                if !is_further_array
                    && text.complete_if(is_full || progress == InputProgress::Paused).ends_element(len)?
                {
                    if is_start && let Ok(Some(key)) = text.first_key(0) {
                        key.clone_into(&mut self.usual_key);
                    }
                    return Ok(SplitStep::Sound(len));
                }
                len
            }
            ScanOutcome::Invalid(at) => at,
            ScanOutcome::Open if text.is_complete => text.bytes.len(),
            ScanOutcome::Open if !is_full => return Err(NeedsInput),
            // An element that is cut off within a list seems to go on with all later ones.
            ScanOutcome::Open if is_start && text.lists_entries(&self.usual_key) => WINDOW_BYTES,
            ScanOutcome::Open => {
                // The other half stays, because an error shows after its cause.
                scanner.scan(&text.bytes[..WINDOW_BYTES / 2], max_depth);
                self.position = ArrayPosition::InLongElement(scanner);
                return Ok(SplitStep::Part(WINDOW_BYTES / 2));
            }
        };

        let opens_array = is_start && text.bytes[0] == b'[' && text.complete_if(is_full).first_key(0)?.is_some();
        let step = if opens_array { SplitStep::Separator } else { self.read_damage(text, progress)? };
        self.scanned_offset = self.scanned_offset.max(self.offset + scanned_bytes as u64);
        Ok(step)
    }

    fn read_damage(&mut self, text: ArrayText<'_>, progress: InputProgress) -> Result<SplitStep, NeedsInput> {
        let is_full = text.bytes.len() == WINDOW_BYTES;
        let looks_complete = progress == InputProgress::Paused && text.bytes.trim_ascii_end().ends_with(b"}]");
        let len = text.complete_if(is_full || looks_complete).find_end_of_damage(&self.usual_key)?;
        if len > WINDOW_BYTES / 2 {
            self.position = ArrayPosition::InLongDamage;
            return Ok(SplitStep::Part(WINDOW_BYTES / 2));
        }
        Ok(SplitStep::Damaged(len))
    }
}

/// Whether a text begins with an array of JSON objects; `None` if more bytes are needed.
pub(super) fn starts_with_array(head: &[u8], complete: bool) -> Option<bool> {
    let bytes = &head[..head.len().min(MAX_ARRAY_HEAD_BYTES)];
    ArrayText { bytes, is_complete: complete || bytes.len() == MAX_ARRAY_HEAD_BYTES }.starts_array().ok()
}

#[cfg(test)]
mod tests;
