//! Splits bytes into lines, or into the elements of a JSON array, and reports the offset at which each ends.

use super::charset::TextCharset;
use super::json_array::{ArrayPiece, ArraySplitter, InputProgress, LineJoiner, starts_with_array};
use memchr::memchr2;

/// A line as received, without its line break.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RawLine<'a> {
    pub bytes: &'a [u8],
    /// The offset in the input after the line break.
    pub end_offset: u64,
    /// The number of bytes dropped because the line exceeds the limit.
    pub dropped_bytes: u64,
    /// The encoding, detected from the first bytes of the input.
    pub charset: TextCharset,
    /// Whether this is an element of an array, and its quotes or brackets are wrong.
    pub is_damaged_json: bool,
}

/// Splits input that arrives in pieces at `\n`, `\r\n` or `\r`.
pub(super) struct InputSplitter {
    mode: SplitMode,
    charset: TextCharset,
    /// Longer lines are truncated to this many bytes.
    max_line_bytes: usize,
    line: Vec<u8>,
    dropped_bytes: u64,
    /// Whether the last line ended with `\r`. A `\n` that follows belongs to it.
    after_return: bool,
    /// The number of bytes consumed.
    offset: u64,
}

enum SplitMode {
    /// The first bytes, until they determine the mode. The flag allows JSON arrays.
    Undecided(Vec<u8>, bool),
    Lines,
    Array(ArraySplitter, LineJoiner),
}

impl InputSplitter {
    pub fn new(charset: TextCharset, arrays: bool, max_line_bytes: usize) -> InputSplitter {
        InputSplitter {
            mode: SplitMode::Undecided(Vec::new(), arrays),
            charset,
            max_line_bytes,
            line: Vec::new(),
            dropped_bytes: 0,
            after_return: false,
            offset: 0,
        }
    }

    /// Continues in the middle of a file that begins with `head`.
    pub fn resume(charset: TextCharset, limit: usize, head: &[u8], offset: u64) -> InputSplitter {
        let charset = charset.detect(head, true).map_or(charset, |(found, _)| found);
        InputSplitter { mode: SplitMode::Lines, offset, ..InputSplitter::new(charset, false, limit) }
    }

    /// Whether no encoding is set, and the first bytes are still to come.
    pub fn is_charset_unknown(&self) -> bool {
        self.charset == TextCharset::Detect && matches!(&self.mode, SplitMode::Undecided(head, _) if head.is_empty())
    }

    pub fn feed(&mut self, mut bytes: &[u8], each: &mut impl FnMut(RawLine<'_>)) {
        if let SplitMode::Undecided(head, _) = &mut self.mode {
            head.extend_from_slice(bytes);
            if !self.determine_mode(false, each) {
                return;
            }
            bytes = &[];
        }
        self.split(bytes, each);
    }

    /// Called when the input pauses. If the first bytes are complete lines, reads them without waiting for more.
    pub fn flush_complete_lines(&mut self, each: &mut impl FnMut(RawLine<'_>)) {
        if matches!(&self.mode, SplitMode::Undecided(head, _) if head.ends_with(b"\n")) {
            self.determine_mode(true, each);
        }
        self.split_array(&[], InputProgress::Paused, each);
    }

    /// Reports all that is held back of an array.
    pub fn finish_array(&mut self, each: &mut impl FnMut(RawLine<'_>)) {
        self.split_array(&[], InputProgress::Ended, each);
    }

    /// Ends the input, including a last line without a line break.
    pub fn finish(&mut self, each: &mut impl FnMut(RawLine<'_>)) {
        self.determine_mode(true, each);
        self.finish_array(each);
        if !self.line.is_empty() {
            self.end_line(each);
        }
    }

    /// Determines the encoding and the mode, if there are enough bytes or the input is complete.
    fn determine_mode(&mut self, complete: bool, each: &mut impl FnMut(RawLine<'_>)) -> bool {
        let SplitMode::Undecided(head, arrays) = &mut self.mode else { return true };
        let Some((charset, mark)) = self.charset.detect(head, complete) else { return false };
        let array = match *arrays && charset.code_unit_bytes() == 1 {
            true => starts_with_array(&head[mark..], complete),
            false => Some(false),
        };
        let Some(array) = array else { return false };
        let head = std::mem::take(head);
        self.mode = if array {
            SplitMode::Array(ArraySplitter::new(mark as u64), LineJoiner::default())
        } else {
            SplitMode::Lines
        };
        self.charset = charset;
        self.offset = mark as u64;
        self.split(&head[mark..], each);
        true
    }

    fn split(&mut self, bytes: &[u8], each: &mut impl FnMut(RawLine<'_>)) {
        match &self.mode {
            SplitMode::Array(..) => self.split_array(bytes, InputProgress::Flowing, each),
            _ if self.charset.code_unit_bytes() == 2 => self.split_utf16(bytes, each),
            _ => self.split_lines(bytes, each),
        }
    }

    fn split_lines(&mut self, mut bytes: &[u8], each: &mut impl FnMut(RawLine<'_>)) {
        while !bytes.is_empty() {
            if std::mem::take(&mut self.after_return) && bytes[0] == b'\n' {
                self.offset += 1;
                bytes = &bytes[1..];
            }
            if self.line.is_empty() && self.dropped_bytes == 0 {
                // Skip zeros: `copytruncate` leaves them when a program continues to write at its old offset.
                let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
                self.offset += zeros as u64;
                bytes = &bytes[zeros..];
            }
            let Some(end) = memchr2(b'\n', b'\r', bytes) else {
                self.offset += bytes.len() as u64;
                return self.append_to_line(bytes);
            };
            self.offset += end as u64 + 1;
            if self.line.is_empty() && end <= self.max_line_bytes {
                each(RawLine {
                    bytes: &bytes[..end],
                    end_offset: self.offset,
                    dropped_bytes: 0,
                    charset: self.charset,
                    is_damaged_json: false,
                });
            } else {
                self.append_to_line(&bytes[..end]);
                self.end_line(each);
            }
            self.after_return = bytes[end] == b'\r';
            bytes = &bytes[end + 1..];
        }
    }

    /// Splits UTF-16. The first byte of an incomplete code unit waits at the end of `line`.
    fn split_utf16(&mut self, bytes: &[u8], each: &mut impl FnMut(RawLine<'_>)) {
        for byte in bytes {
            self.offset += 1;
            self.line.push(*byte);
            if !self.line.len().is_multiple_of(2) {
                continue;
            }
            let start = self.line.len() - 2;
            let after_return = std::mem::take(&mut self.after_return);
            match self.charset.ascii_of_unit(&self.line[start..]) {
                Some(b'\n') if after_return && start == 0 => self.line.clear(),
                Some(end @ (b'\n' | b'\r')) => {
                    self.line.truncate(start);
                    self.end_line(each);
                    self.after_return = end == b'\r';
                }
                _ if start >= self.max_line_bytes => {
                    self.line.truncate(start);
                    self.dropped_bytes += 2;
                }
                _ => {}
            }
        }
    }

    /// Does nothing in other modes.
    fn split_array(&mut self, bytes: &[u8], progress: InputProgress, each: &mut impl FnMut(RawLine<'_>)) {
        let mut mode = std::mem::replace(&mut self.mode, SplitMode::Lines);
        let mut has_plain_lines = false;
        if let SplitMode::Array(splitter, joiner) = &mut mode {
            splitter.feed(bytes, progress, |piece| match piece {
                ArrayPiece::Part(text) => joiner.join_part(text, |run| self.append_to_line(run)),
                ArrayPiece::Element { text, end_offset, is_damaged } => {
                    std::mem::take(joiner).join_rest(text, |run| self.append_to_line(run));
                    self.offset = end_offset;
                    self.end_line(&mut |line| each(RawLine { is_damaged_json: is_damaged, ..line }));
                }
                ArrayPiece::Lines { text, offset } => {
                    has_plain_lines = true;
                    self.offset = offset;
                    self.split_lines(text, each);
                }
            });
        }
        if !has_plain_lines {
            self.mode = mode;
        }
    }

    fn append_to_line(&mut self, bytes: &[u8]) {
        let (kept, cut) = bytes.split_at(bytes.len().min(self.max_line_bytes.saturating_sub(self.line.len())));
        self.line.extend_from_slice(kept);
        self.dropped_bytes += cut.len() as u64;
    }

    fn end_line(&mut self, each: &mut impl FnMut(RawLine<'_>)) {
        let dropped_bytes = std::mem::take(&mut self.dropped_bytes);
        each(RawLine {
            bytes: &self.line,
            end_offset: self.offset,
            dropped_bytes,
            charset: self.charset,
            is_damaged_json: false,
        });
        self.line.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn split(pieces: &[&[u8]], limit: usize) -> Vec<(Vec<u8>, u64, u64)> {
        let mut splitter = InputSplitter::new(TextCharset::Detect, true, limit);
        let mut lines = Vec::new();
        let mut each = |line: RawLine<'_>| lines.push((line.bytes.to_vec(), line.end_offset, line.dropped_bytes));
        pieces.iter().for_each(|piece| splitter.feed(piece, &mut each));
        splitter.finish(&mut each);
        lines
    }

    fn texts(bytes: &[u8]) -> Vec<String> {
        split(&[bytes], 100).iter().map(|(line, ..)| String::from_utf8_lossy(line).into_owned()).collect()
    }

    #[test]
    fn all_line_breaks_are_supported() {
        for (bytes, want) in [
            (&b"one\ntwo\n"[..], vec!["one", "two"]),
            (b"one\r\ntwo", vec!["one", "two"]),
            (b"one\rtwo\r", vec!["one", "two"]),
            (b"one\n\n\r\ntwo", vec!["one", "", "", "two"]),
            (b"\xef\xbb\xbfone\ntwo", vec!["one", "two"]),
            (b"\0\0\0\0\0one\n", vec!["one"]),
            (b"", vec![]),
            (b"a", vec!["a"]),
        ] {
            assert_eq!(texts(bytes), want, "{bytes:?}");
        }
        let utf_16: Vec<u8> = "\u{feff}one\r\n\u{a0a}two\n".encode_utf16().flat_map(u16::to_be_bytes).collect();
        assert_eq!(texts(&utf_16), ["\0o\0n\0e", "\n\n\0t\0w\0o"]);
    }

    #[test]
    fn array_elements_are_lines() {
        for (bytes, want) in [
            (r#"[{"a":1},{"b":"]},{\""}]"#, vec![r#"{"a":1}"#, r#"{"b":"]},{\""}"#]),
            ("[\n  {\n    \"a\": [1, 2]\n  },\n  {}\n]\n", vec![r#"{"a": [1, 2]}"#, "{}"]),
            (r#" [ {"a":1} , 5, "x", [7] ]"#, vec![r#"{"a":1}"#, "5", "\"x\"", "[7]"]),
            ("[{\"a\":1}]\n[{\"b\":2}]\nplain\n", vec![r#"{"a":1}"#, r#"{"b":2}"#, "plain"]),
            ("[{'a': 1}]\n", vec!["[{'a': 1}]"]),
            ("[info] text", vec!["[info] text"]),
            (r#"[{"a":1},{"cut":"#, vec![r#"{"a":1}"#, r#"{"cut":"#]),
        ] {
            assert_eq!(texts(bytes.as_bytes()), want, "{bytes}");
        }
    }

    #[test]
    fn long_lines_are_truncated() {
        let lines = split(&[b"one\n0123456", b"789\nthree"], 4);
        assert_eq!(lines, [(b"one".into(), 4, 0), (b"0123".into(), 15, 6), (b"thre".into(), 20, 1)]);
    }

    proptest! {
        #[test]
        fn the_result_does_not_depend_on_the_pieces(bytes in prop::collection::vec(prop_oneof![Just(b'\n'), Just(b'\r'), Just(0), Just(b'{'), Just(b'['), Just(b'"'), any::<u8>()], 0..80), cuts in prop::collection::vec(0usize..80, 0..5)) {
            let mut cuts: Vec<usize> = cuts.into_iter().map(|cut| cut.min(bytes.len())).collect();
            cuts.sort_unstable();
            let mut pieces = Vec::new();
            let mut start = 0;
            for cut in cuts {
                pieces.push(&bytes[start..cut]);
                start = cut;
            }
            pieces.push(&bytes[start..]);
            prop_assert_eq!(split(&pieces, 10), split(&[&bytes], 10));
        }
    }
}
