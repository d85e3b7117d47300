//! Makes one line of an element that was printed on several.

use memchr::memchr2;

/// Removes line breaks between tokens, and the indentation after them.
#[derive(Debug, Default)]
pub struct LineJoiner {
    is_in_string: bool,
    is_escaped: bool,
    is_in_indentation: bool,
}

impl LineJoiner {
    /// Calls `keep` with the runs of bytes that remain.
    pub fn join_part(&mut self, text: &[u8], mut keep: impl FnMut(&[u8])) {
        for run in text.split(|byte| self.removes(*byte)) {
            keep(run);
        }
    }

    /// Like [`Self::join_part`], for the end of an element.
    pub fn join_rest(mut self, text: &[u8], mut keep: impl FnMut(&[u8])) {
        if self.is_in_indentation || memchr2(b'\n', b'\r', text).is_some() {
            self.join_part(text, keep);
        } else {
            keep(text);
        }
    }

    fn removes(&mut self, byte: u8) -> bool {
        if self.is_in_string {
            self.is_in_string = self.is_escaped || byte != b'"';
            self.is_escaped = !self.is_escaped && byte == b'\\';
            return false;
        }
        self.is_in_string = byte == b'"';
        self.is_in_indentation =
            matches!(byte, b'\n' | b'\r') || self.is_in_indentation && matches!(byte, b' ' | b'\t');
        self.is_in_indentation
    }
}
