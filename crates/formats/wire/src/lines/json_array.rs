//! Splits a JSON array of any length into its elements.

use memchr::memchr2;

/// An array of objects is only detected if the first object starts within this many bytes.
const MAX_ARRAY_HEAD_BYTES: usize = 256;

/// Scans arrays byte by byte.
#[derive(Debug, Default)]
pub(super) struct ArrayScanner {
    position: ArrayPosition,
    /// The number of open objects and arrays in the current element.
    depth: u32,
    in_string: bool,
    escaped: bool,
    /// After a line break between tokens: the indentation that follows is skipped.
    skips_indentation: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum ArrayPosition {
    /// Before or after an array.
    #[default]
    Outside,
    /// Between elements.
    BetweenElements,
    InElement,
}

/// How a byte belongs to the current element.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ScanStep {
    Skip,
    Take,
    /// The last byte of the element.
    TakeAndEnd,
    /// The previous byte was the last one of the element.
    End,
    /// No array starts here. This byte and all that follow are plain lines.
    NotArray,
}

impl ArrayScanner {
    pub fn step(&mut self, byte: u8) -> ScanStep {
        match self.position {
            ArrayPosition::Outside => match byte {
                b'[' => self.move_to(ArrayPosition::BetweenElements, ScanStep::Skip),
                byte if byte.is_ascii_whitespace() => ScanStep::Skip,
                _ => ScanStep::NotArray,
            },
            ArrayPosition::BetweenElements => match byte {
                b']' => self.move_to(ArrayPosition::Outside, ScanStep::Skip),
                byte if byte == b',' || byte.is_ascii_whitespace() => ScanStep::Skip,
                _ => {
                    *self = ArrayScanner { position: ArrayPosition::InElement, ..ArrayScanner::default() };
                    self.scan_element(byte)
                }
            },
            ArrayPosition::InElement => self.scan_element(byte),
        }
    }

    /// Returns how many of these bytes are in a string and need no call to `step`.
    pub fn string_len(&self, bytes: &[u8]) -> usize {
        match self.in_string && !self.escaped {
            true => memchr2(b'"', b'\\', bytes).unwrap_or(bytes.len()),
            false => 0,
        }
    }

    fn move_to(&mut self, place: ArrayPosition, step: ScanStep) -> ScanStep {
        self.position = place;
        step
    }

    fn scan_element(&mut self, byte: u8) -> ScanStep {
        if self.in_string {
            match (self.escaped, byte) {
                (true, _) => self.escaped = false,
                (_, b'\\') => self.escaped = true,
                (_, b'"') => self.in_string = false,
                _ => {}
            }
            let ends = !self.in_string && self.depth == 0;
            return if ends {
                self.move_to(ArrayPosition::BetweenElements, ScanStep::TakeAndEnd)
            } else {
                ScanStep::Take
            };
        }
        match byte {
            byte if self.depth == 0 && byte.is_ascii_whitespace() => {
                return self.move_to(ArrayPosition::BetweenElements, ScanStep::End);
            }
            b'\n' | b'\r' => {
                self.skips_indentation = true;
                return ScanStep::Skip;
            }
            b' ' | b'\t' if self.skips_indentation => return ScanStep::Skip,
            b'"' => self.in_string = true,
            b'{' | b'[' => self.depth += 1,
            b']' if self.depth == 0 => return self.move_to(ArrayPosition::Outside, ScanStep::End),
            b',' if self.depth == 0 => return self.move_to(ArrayPosition::BetweenElements, ScanStep::End),
            b'}' | b']' => {
                self.depth = self.depth.saturating_sub(1);
                if self.depth == 0 {
                    return self.move_to(ArrayPosition::BetweenElements, ScanStep::TakeAndEnd);
                }
            }
            _ => {}
        }
        self.skips_indentation = false;
        ScanStep::Take
    }
}

/// Whether a text begins with an array of JSON objects; `None` if more bytes are needed.
pub(super) fn starts_with_array(head: &[u8], complete: bool) -> Option<bool> {
    let head = &head[..head.len().min(MAX_ARRAY_HEAD_BYTES)];
    let mut rest = head;
    for wanted in [&b"["[..], b"{", b"\"}"] {
        rest = rest.trim_ascii_start();
        let Some((first, behind)) = rest.split_first() else {
            return if complete || head.len() == MAX_ARRAY_HEAD_BYTES { Some(false) } else { None };
        };
        if !wanted.contains(first) {
            return Some(false);
        }
        rest = behind;
    }
    Some(true)
}
