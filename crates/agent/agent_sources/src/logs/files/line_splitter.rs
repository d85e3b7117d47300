//! Splits text into lines, whatever the chunks in which it arrives.

use crate::logs::files::encoding::wide_newline;
use agent_core::context::MAX_LINE_BYTES;
use encoding_rs::Encoding;
use serde::{Deserialize, Serialize};

/// It is saved with the position, so a line may span files and restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineSplitter {
    /// The start of a line whose end has not come yet.
    rest: Vec<u8>,
    /// The bytes of that line that are beyond the limit.
    cut_bytes: u64,
    is_at_file_start: bool,
    /// Of the file; `None` while it is unknown.
    #[serde(skip)]
    pub encoding: Option<&'static Encoding>,
}

impl LineSplitter {
    /// Calls `take_line` with each complete line, and the number of bytes that were cut from its end.
    ///
    /// Zeros at the start of a line or a file are dropped, and others in a row become one. They fill the holes that
    /// truncations and crashes leave, and most of a binary file such as `lastlog`.
    pub fn feed(&mut self, text: &[u8], mut take_line: impl FnMut(&[u8], u64)) {
        if let Some(newline) = self.encoding.and_then(wide_newline) {
            return self.feed_wide(text, newline, take_line);
        }
        let mut text = text;
        if self.is_at_file_start {
            text = skip_zeros(text);
            self.is_at_file_start = text.is_empty();
        }
        let without_holes;
        if memchr::memchr(0, text).is_some() {
            without_holes = shorten_zeros(text, self.rest.last().copied());
            text = &without_holes;
        }

        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', text) {
            let piece = &text[start..end];
            start = end + 1;
            if self.rest.is_empty() && piece.len() <= MAX_LINE_BYTES {
                take_line(skip_zeros(piece), 0);
            } else {
                self.hold(piece);
                self.release(&mut take_line);
            }
        }
        self.hold(&text[start..]);
    }

    pub fn start_file(&mut self) {
        self.is_at_file_start = true;
    }

    /// Yields a last line that has no newline.
    pub fn finish(&mut self, mut take_line: impl FnMut(&[u8], u64)) {
        if !self.rest.is_empty() {
            self.release(&mut take_line);
        }
    }

    pub fn held_bytes(&self) -> u64 {
        self.rest.len() as u64
    }

    /// For UTF-16, in which other characters have the byte of a newline too.
    fn feed_wide(&mut self, text: &[u8], newline: [u8; 2], mut take_line: impl FnMut(&[u8], u64)) {
        for byte in text {
            self.rest.push(*byte);
            let length = self.rest.len();
            let Some(unit) = self.rest.last_chunk::<2>().copied().filter(|_| length.is_multiple_of(2)) else {
                continue;
            };
            if unit == newline {
                self.rest.truncate(length - 2);
                self.release(&mut take_line);
            } else if unit == [0, 0] {
                self.rest.truncate(length - 2);
            } else if length > MAX_LINE_BYTES {
                self.rest.truncate(length - 2);
                self.cut_bytes += 2;
            }
        }
    }

    fn hold(&mut self, piece: &[u8]) {
        let piece = if self.rest.is_empty() { skip_zeros(piece) } else { piece };
        let kept = piece.len().min(MAX_LINE_BYTES.saturating_sub(self.rest.len()));
        self.rest.extend_from_slice(&piece[..kept]);
        self.cut_bytes += (piece.len() - kept) as u64;
    }

    fn release(&mut self, take_line: &mut impl FnMut(&[u8], u64)) {
        take_line(&std::mem::take(&mut self.rest), std::mem::take(&mut self.cut_bytes));
    }
}

fn shorten_zeros(text: &[u8], mut previous: Option<u8>) -> Vec<u8> {
    let mut kept = Vec::new();
    for &byte in text {
        if byte != 0 || previous != Some(0) {
            kept.push(byte);
        }
        previous = Some(byte);
    }
    kept
}

fn skip_zeros(bytes: &[u8]) -> &[u8] {
    &bytes[bytes.iter().position(|byte| *byte != 0).unwrap_or(bytes.len())..]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &[u8], chunk_bytes: usize) -> Vec<(Vec<u8>, u64)> {
        let mut lines = Vec::new();
        let mut splitter = LineSplitter::default();
        for chunk in text.chunks(chunk_bytes) {
            splitter.feed(chunk, |line, cut| lines.push((line.to_vec(), cut)));
            assert!(splitter.held_bytes() <= MAX_LINE_BYTES as u64);
        }
        splitter.finish(|line, cut| lines.push((line.to_vec(), cut)));
        lines
    }

    #[test]
    fn lines_do_not_depend_on_chunks() {
        let expected = [&b"one"[..], b"", b"t\0wo\r", b"", b"last"].map(|line| (line.to_vec(), 0));
        for chunk_bytes in 1..30 {
            assert_eq!(split(b"\0\0one\n\n\0t\0\0\0wo\r\n\0\nlast", chunk_bytes), expected, "{chunk_bytes}");
        }
    }

    #[test]
    fn utf16_is_split_between_characters() {
        let encode = |text: &str| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<_>>();
        for chunk_bytes in 1..8 {
            let mut lines = Vec::new();
            let mut splitter = LineSplitter { encoding: Some(encoding_rs::UTF_16BE), ..LineSplitter::default() };
            for chunk in encode("\0a上一ਅ\nb\n").chunks(chunk_bytes) {
                splitter.feed(chunk, |line, _| lines.push(line.to_vec()));
            }
            assert_eq!(lines, ["a上一ਅ", "b"].map(encode));
        }
    }

    #[test]
    fn a_long_line_is_cut_and_the_next_is_whole() {
        let text = [&vec![b'x'; 3 * MAX_LINE_BYTES][..], b"\nnext\n"].concat();
        let expected = [(vec![b'x'; MAX_LINE_BYTES], 2 * MAX_LINE_BYTES as u64), (b"next".to_vec(), 0)];
        assert!(split(&text, 1000) == expected && split(&text, usize::MAX) == expected);
    }
}
