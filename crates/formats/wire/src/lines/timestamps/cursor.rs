//! Reads a text from left to right.

/// The unread part of a text. A method that returns `None` consumes nothing.
#[derive(Debug, Clone, Copy)]
pub(super) struct TextCursor<'t> {
    pub rest: &'t str,
}

impl<'t> TextCursor<'t> {
    /// Runs a parser, and goes back if it fails.
    pub fn attempt<T>(&mut self, parse: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let start = *self;
        let parsed = parse(self);
        if parsed.is_none() {
            *self = start;
        }
        parsed
    }

    /// Returns the byte `ahead` bytes from here, or 0 after the end.
    pub fn peek(&self, ahead: usize) -> u8 {
        self.rest.as_bytes().get(ahead).copied().unwrap_or(0)
    }

    /// Takes one of these ASCII characters.
    pub fn take_any(&mut self, bytes: &[u8]) -> Option<u8> {
        let byte = *self.rest.as_bytes().first().filter(|byte| bytes.contains(byte))?;
        self.rest = &self.rest[1..];
        Some(byte)
    }

    pub fn take_prefix(&mut self, prefix: &str) -> Option<()> {
        self.rest = self.rest.strip_prefix(prefix)?;
        Some(())
    }

    /// Takes the characters that `accept`, up to `most` of them.
    pub fn take_while(&mut self, most: usize, accept: impl Fn(char) -> bool) -> &'t str {
        let len = self.rest.chars().take(most).take_while(|c| accept(*c)).map(char::len_utf8).sum();
        let (taken, rest) = self.rest.split_at(len);
        self.rest = rest;
        taken
    }

    /// Takes a space, or two before a padded number.
    pub fn take_spaces(&mut self) -> Option<()> {
        self.take_any(b" ")?;
        self.take_any(b" ");
        Some(())
    }

    /// Counts the digits that follow, up to 20.
    pub fn count_digits(&self) -> usize {
        self.rest.bytes().take(20).take_while(u8::is_ascii_digit).count()
    }

    /// Takes a number with `least` to `most` digits, at most four, that is not followed by another digit.
    pub fn take_number(&mut self, least: usize, most: usize) -> Option<i16> {
        let len = self.count_digits();
        (least..=most).contains(&len).then(|| self.take_digits(len))?
    }

    /// Takes exactly `len` digits, at most four.
    pub fn take_digits(&mut self, len: usize) -> Option<i16> {
        let digits = self.rest.as_bytes().get(..len).filter(|digits| digits.iter().all(u8::is_ascii_digit))?;
        self.rest = &self.rest[len..];
        Some(digits.iter().fold(0, |number, digit| number * 10 + i16::from(digit - b'0')))
    }

    /// Whether a word or number ends here. The `.5` of a decimal number or of an address continues it.
    pub fn is_at_boundary(&self) -> bool {
        let is_decimal = self.peek(0) == b'.' && self.peek(1).is_ascii_digit();
        !self.peek(0).is_ascii_alphanumeric() && !is_decimal
    }
}
