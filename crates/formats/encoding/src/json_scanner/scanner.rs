//! The scanner. It is tolerant, so that one invalid value does not make a whole body or line invalid.

use crate::json_scanner::error::{JsonExpected, JsonResult, JsonSyntaxError};
use crate::json_scanner::strings::{decode_escape, find_closing_quote, find_quote_or_backslash, scan_string};
use std::borrow::Cow;
use std::ops::Range;

/// The maximum nesting depth. Deeper values are refused.
const MAX_DEPTH: u32 = 128;

/// A position in a document.
///
/// Only the structure must be valid. Strings may contain control characters, invalid UTF-8 and unpaired surrogates
/// (replaced by U+FFFD), and the caller decides how to handle a value of an unexpected type.
#[derive(Debug, Clone)]
pub struct JsonScanner<'a> {
    bytes: &'a [u8],
    offset: usize,
    depth: u32,
}

/// A string as written. Its escapes are not checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawString {
    /// The offsets of the bytes between the quotes.
    pub range: Range<usize>,
    pub has_escapes: bool,
}

impl<'a> JsonScanner<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8]) -> JsonScanner<'a> {
        JsonScanner { bytes, offset: 0, depth: 0 }
    }

    #[inline]
    pub fn offset(&self) -> usize {
        self.offset
    }

    /// Moves to an offset: back to read a value again, or past one that the caller has read itself.
    #[inline]
    pub fn seek(&mut self, offset: usize) {
        self.offset = offset;
    }

    /// Returns an error at the current offset.
    #[inline]
    pub fn error(&self, expected: JsonExpected) -> JsonSyntaxError {
        JsonSyntaxError { expected, offset: self.offset }
    }

    /// Skips white space and returns the first byte of the next value, which determines its type.
    #[inline]
    pub fn peek(&mut self) -> Option<u8> {
        loop {
            let byte = *self.bytes.get(self.offset)?;
            if !matches!(byte, b' ' | b'\t' | b'\n' | b'\r') {
                return Some(byte);
            }
            self.offset += 1;
        }
    }

    /// Skips the next value if it is `null`, and returns whether it was.
    #[inline]
    pub fn take_null(&mut self) -> bool {
        let found = self.peek() == Some(b'n') && self.rest().starts_with(b"null");
        self.offset += if found { 4 } else { 0 };
        found
    }

    /// Fails unless only white space follows.
    #[inline]
    pub fn expect_end(&mut self) -> JsonResult<()> {
        match self.peek() {
            None => Ok(()),
            Some(_) => Err(self.error(JsonExpected::End)),
        }
    }

    /// Reads an object. `each` is called for every name and must read its value.
    pub fn read_object(&mut self, each: impl FnMut(&mut Self, Cow<'a, str>) -> JsonResult<()>) -> JsonResult<()> {
        self.read_members(Self::read_string, each)
    }

    /// Like [`read_object`](Self::read_object), but leaves the names as they are written.
    pub fn read_raw_object(&mut self, each: impl FnMut(&mut Self, RawString) -> JsonResult<()>) -> JsonResult<()> {
        self.read_members(Self::read_raw_string, each)
    }

    fn read_members<Name>(
        &mut self,
        read_name: impl Fn(&mut Self) -> JsonResult<Name>,
        mut each: impl FnMut(&mut Self, Name) -> JsonResult<()>,
    ) -> JsonResult<()> {
        self.expect_byte(b'{', JsonExpected::Object)?;
        self.read_items(b'}', JsonExpected::ObjectEnd, |scanner| {
            if scanner.peek() != Some(b'"') {
                return Err(scanner.error(JsonExpected::Name));
            }
            let name = read_name(scanner)?;
            scanner.expect_byte(b':', JsonExpected::Colon)?;
            each(scanner, name)
        })
    }

    /// Reads an array. `each` is called for every element and must read it.
    pub fn read_array(&mut self, each: impl FnMut(&mut Self) -> JsonResult<()>) -> JsonResult<()> {
        self.expect_byte(b'[', JsonExpected::Array)?;
        self.read_items(b']', JsonExpected::ArrayEnd, each)
    }

    /// Reads items with commas between them, and the closing bracket.
    fn read_items(
        &mut self,
        bracket: u8,
        expected: JsonExpected,
        mut each: impl FnMut(&mut Self) -> JsonResult<()>,
    ) -> JsonResult<()> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(self.error(JsonExpected::FewerLevels));
        }
        if self.peek() != Some(bracket) {
            loop {
                each(self)?;
                if !self.take_byte(b',') {
                    break;
                }
            }
        }
        self.depth -= 1;
        self.expect_byte(bracket, expected)
    }

    /// Reads any value as text: a string without its quotes and escapes, any other value as written.
    #[inline]
    pub fn read_text(&mut self) -> JsonResult<Cow<'a, str>> {
        match self.peek() {
            Some(b'"') => self.read_string(),
            _ => self.skip_value().map(String::from_utf8_lossy),
        }
    }

    /// Checks and skips a value, and returns its bytes.
    pub fn skip_value(&mut self) -> JsonResult<&'a [u8]> {
        let first = self.peek();
        let start = self.offset;
        match first {
            Some(b'{') => self.read_object(|scanner, _| scanner.skip_value().map(drop))?,
            Some(b'[') => self.read_array(|scanner| scanner.skip_value().map(drop))?,
            Some(b'"') => drop(self.read_string()?),
            _ => self.skip_literal()?,
        }
        Ok(&self.bytes[start..self.offset])
    }

    /// Skips an object or array, and returns its offsets. Only counts the brackets outside of strings, so it is
    /// quicker than [`skip_value`](Self::skip_value) and takes any depth.
    pub fn skip_nested(&mut self) -> JsonResult<Range<usize>> {
        let unclosed = match self.peek() {
            Some(b'{') => JsonExpected::ObjectEnd,
            Some(b'[') => JsonExpected::ArrayEnd,
            _ => return Err(self.error(JsonExpected::Value)),
        };
        let start = self.offset;
        let mut offset = start + 1;
        let mut depth = 1_usize;
        while depth > 0 {
            match self.bytes.get(offset) {
                Some(b'"') => offset = find_closing_quote(self.bytes, offset + 1).ok_or(self.unclosed_string())?,
                Some(b'{' | b'[') => depth += 1,
                Some(b'}' | b']') => depth -= 1,
                Some(_) => {}
                None => return Err(JsonSyntaxError { expected: unclosed, offset }),
            }
            offset += 1;
        }
        self.offset = offset;
        Ok(start..offset)
    }

    /// Reads the bytes that can be part of a number, `true`, `false` or `null`, and returns their offsets.
    #[inline]
    pub fn read_word(&mut self) -> Range<usize> {
        let start = self.offset;
        let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
        self.offset += self.rest().iter().take_while(is_part).count();
        start..self.offset
    }

    /// Skips a number, `true`, `false` or `null`. Also accepts `NaN` and `Infinity`, which Python writes.
    fn skip_literal(&mut self) -> JsonResult<()> {
        let error = self.error(JsonExpected::Value);
        let word = std::str::from_utf8(&self.bytes[self.read_word()]).unwrap_or("");
        if matches!(word, "true" | "false" | "null") || word.parse::<f64>().is_ok() { Ok(()) } else { Err(error) }
    }

    /// Reads the string whose opening quote [`peek`](Self::peek) has found.
    #[inline]
    pub fn read_raw_string(&mut self) -> JsonResult<RawString> {
        let start = self.offset + 1;
        let (end, has_escapes) = scan_string(self.bytes, start).ok_or(self.unclosed_string())?;
        self.offset = end + 1;
        Ok(RawString { range: start..end, has_escapes })
    }

    /// Decodes the string whose opening quote is at the current offset.
    fn read_string(&mut self) -> JsonResult<Cow<'a, str>> {
        self.offset += 1;
        let plain = self.read_plain()?;
        if self.bytes[self.offset] == b'"' {
            self.offset += 1;
            // The lossy conversion reads byte by byte.
            return Ok(str::from_utf8(plain).map_or_else(|_| String::from_utf8_lossy(plain), Cow::Borrowed));
        }

        // Finding the end first is faster than growing the text.
        let rest_len = find_closing_quote(self.rest(), 0).unwrap_or(0);
        let mut text = Vec::with_capacity(plain.len() + rest_len);
        text.extend_from_slice(plain);
        while self.bytes[self.offset] == b'\\' {
            let (decoded, len) = decode_escape(self.rest()).map_err(|expected| self.error(expected))?;
            match decoded {
                '\0'..='\x7f' => text.push(decoded as u8),
                _ => text.extend_from_slice(decoded.encode_utf8(&mut [0; 4]).as_bytes()),
            }
            self.offset += len;
            text.extend_from_slice(self.read_plain()?);
        }
        self.offset += 1;
        Ok(Cow::Owned(String::from_utf8(text).unwrap_or_else(|e| String::from_utf8_lossy(e.as_bytes()).into_owned())))
    }

    /// Reads up to the next quote or backslash.
    #[inline]
    fn read_plain(&mut self) -> JsonResult<&'a [u8]> {
        let start = self.offset;
        self.offset = find_quote_or_backslash(self.bytes, start).ok_or(self.unclosed_string())?;
        Ok(&self.bytes[start..self.offset])
    }

    #[inline]
    fn unclosed_string(&self) -> JsonSyntaxError {
        JsonSyntaxError { expected: JsonExpected::ClosingQuote, offset: self.bytes.len() }
    }

    #[inline]
    fn expect_byte(&mut self, byte: u8, expected: JsonExpected) -> JsonResult<()> {
        if self.take_byte(byte) { Ok(()) } else { Err(self.error(expected)) }
    }

    #[inline]
    fn take_byte(&mut self, byte: u8) -> bool {
        // Most documents have no white space.
        let found = self.bytes.get(self.offset) == Some(&byte) || self.peek() == Some(byte);
        self.offset += usize::from(found);
        found
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.offset..).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests;
