//! Checks the structure of one JSON value, which may come in parts.
//!
//! It accepts any word and any escape, such as `-` or `\x1b`, because these do not move the end of a value.

use memchr::memchr2;

#[derive(Debug, Clone, Default)]
pub struct ValueScanner {
    /// The closing bracket of each open object and array.
    closers: Vec<u8>,
    /// What follows the current token.
    expected: ExpectedToken,
    token: OpenToken,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum ExpectedToken {
    #[default]
    Value,
    Key,
    Colon,
    Comma,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum OpenToken {
    #[default]
    None,
    Word,
    Text,
    Escape,
}

pub enum ScanOutcome {
    /// The value ends after this many bytes.
    Complete(usize),
    /// The byte at this index cannot continue the value.
    Invalid(usize),
    Open,
}

impl ValueScanner {
    /// `max_depth` gives the deepest nesting that is valid at an index.
    pub fn scan(&mut self, bytes: &[u8], max_depth: impl Fn(usize) -> usize) -> ScanOutcome {
        let mut at = 0;
        while let Some(&byte) = bytes.get(at) {
            match self.token {
                OpenToken::Text => {
                    let Some(len) = memchr2(b'"', b'\\', &bytes[at..]) else { break };
                    self.token = if bytes[at + len] == b'"' { OpenToken::None } else { OpenToken::Escape };
                    at += len + 1;
                }
                OpenToken::Escape => {
                    self.token = OpenToken::Text;
                    at += 1;
                }
                OpenToken::Word if is_word_byte(byte) => at += 1,
                OpenToken::Word => self.token = OpenToken::None,
                OpenToken::None => {
                    if !self.accept_token(byte) || self.closers.len() > max_depth(at) {
                        return ScanOutcome::Invalid(at);
                    }
                    at += 1;
                }
            }
            if self.closers.is_empty() && self.token == OpenToken::None {
                return ScanOutcome::Complete(at);
            }
        }
        ScanOutcome::Open
    }

    /// Reads the first byte of a token, and returns whether it can stand here.
    #[inline]
    fn accept_token(&mut self, byte: u8) -> bool {
        use ExpectedToken::{Colon, Comma, Key, Value};
        self.expected = match (self.expected, byte) {
            (Key | Value, b'"') => {
                self.token = OpenToken::Text;
                if self.expected == Key { Colon } else { Comma }
            }
            (Comma, b',') if self.closers.last() == Some(&b'}') => Key,
            (Comma, b',') | (Colon, b':') => Value,
            (Value, b'{') => {
                self.closers.push(b'}');
                Key
            }
            (Value, b'[') => {
                self.closers.push(b']');
                Value
            }
            (Key | Comma, b'}') | (Value | Comma, b']') if self.closers.last() == Some(&byte) => {
                self.closers.pop();
                Comma
            }
            (Value, _) if is_word_byte(byte) => {
                self.token = OpenToken::Word;
                Comma
            }
            _ => return byte.is_ascii_whitespace(),
        };
        true
    }
}

#[inline]
fn is_word_byte(byte: u8) -> bool {
    !matches!(byte, b'"' | b'\\' | b',' | b':' | b'[' | b']' | b'{' | b'}') && !byte.is_ascii_whitespace()
}
