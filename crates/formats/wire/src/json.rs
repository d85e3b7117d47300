//! A tolerant JSON reader that works value by value, so that one invalid value does not make a whole body invalid.
//!
//! Only the structure must be valid. Strings may contain control characters, invalid UTF-8 and unpaired surrogates
//! (replaced by U+FFFD), and the caller decides how to handle a value of an unexpected type.

use std::borrow::Cow;

/// The maximum nesting depth. Deeper values are refused.
const MAX_DEPTH: u32 = 128;

/// An error in the structure of a JSON body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{expected} is expected at byte {at}")]
pub struct JsonSyntaxError {
    expected: &'static str,
    at: usize,
}

type JsonResult<T> = std::result::Result<T, JsonSyntaxError>;

/// A position before a value, or after the last one.
#[derive(Debug, Clone)]
pub struct JsonReader<'a> {
    bytes: &'a [u8],
    offset: usize,
    depth: u32,
}

impl<'a> JsonReader<'a> {
    pub fn new(bytes: &'a [u8]) -> JsonReader<'a> {
        JsonReader { bytes, offset: 0, depth: 0 }
    }

    /// Returns the first byte of the next value, which determines its type.
    pub fn peek(&mut self) -> Option<u8> {
        let spaces = self.bytes[self.offset..].iter().take_while(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
        self.offset += spaces.count();
        self.bytes.get(self.offset).copied()
    }

    /// Skips the next value if it is `null`, and returns whether it was.
    pub fn take_null(&mut self) -> bool {
        let found = self.peek() == Some(b'n') && self.bytes[self.offset..].starts_with(b"null");
        self.offset += if found { 4 } else { 0 };
        found
    }

    /// Fails unless only white space follows.
    pub fn expect_end(&mut self) -> JsonResult<()> {
        match self.peek() {
            None => Ok(()),
            Some(_) => Err(self.syntax_error("the end")),
        }
    }

    /// Reads an object. `each` is called for every name and must read its value.
    pub fn read_object(&mut self, mut each: impl FnMut(&mut Self, Cow<'a, str>) -> JsonResult<()>) -> JsonResult<()> {
        self.expect_byte(b'{', "an object")?;
        self.enter_nested()?;
        if self.peek() != Some(b'}') {
            loop {
                let name = self.read_string("a name in quotes")?;
                self.expect_byte(b':', "':'")?;
                each(self, name)?;
                if self.peek() != Some(b',') {
                    break;
                }
                self.offset += 1;
            }
        }
        self.depth -= 1;
        self.expect_byte(b'}', "',' or '}'")
    }

    /// Reads an array. `each` is called for every element and must read it.
    pub fn read_array(&mut self, mut each: impl FnMut(&mut Self) -> JsonResult<()>) -> JsonResult<()> {
        self.expect_byte(b'[', "an array")?;
        self.enter_nested()?;
        if self.peek() != Some(b']') {
            loop {
                each(self)?;
                if self.peek() != Some(b',') {
                    break;
                }
                self.offset += 1;
            }
        }
        self.depth -= 1;
        self.expect_byte(b']', "',' or ']'")
    }

    /// Reads any value as text: a string without its quotes and escapes, any other value as written.
    pub fn read_text(&mut self) -> JsonResult<Cow<'a, str>> {
        match self.peek() {
            Some(b'"') => self.read_string("a string"),
            _ => self.skip_value().map(String::from_utf8_lossy),
        }
    }

    /// Skips a value and returns its bytes.
    pub fn skip_value(&mut self) -> JsonResult<&'a [u8]> {
        let first = self.peek();
        let start = self.offset;
        match first {
            Some(b'{') => self.read_object(|reader, _| reader.skip_value().map(drop))?,
            Some(b'[') => self.read_array(|reader| reader.skip_value().map(drop))?,
            Some(b'"') => drop(self.read_string("a string")?),
            _ => self.skip_literal()?,
        }
        Ok(&self.bytes[start..self.offset])
    }

    /// Skips a number, `true`, `false` or `null`. Also accepts `NaN` and `Infinity`, which Python writes.
    fn skip_literal(&mut self) -> JsonResult<()> {
        let rest = &self.bytes[self.offset..];
        let len = rest.iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte)).count();
        let word = std::str::from_utf8(&rest[..len]).unwrap_or("");
        if !matches!(word, "true" | "false" | "null") && word.parse::<f64>().is_err() {
            return Err(self.syntax_error("a value"));
        }
        self.offset += len;
        Ok(())
    }

    fn read_string(&mut self, expected: &'static str) -> JsonResult<Cow<'a, str>> {
        self.expect_byte(b'"', expected)?;
        let plain = self.read_plain()?;
        if self.bytes[self.offset] == b'"' {
            self.offset += 1;
            return Ok(String::from_utf8_lossy(plain));
        }
        let mut text = plain.to_vec();
        while self.bytes[self.offset] == b'\\' {
            self.read_escape(&mut text)?;
            text.extend_from_slice(self.read_plain()?);
        }
        self.offset += 1;
        Ok(Cow::Owned(String::from_utf8(text).unwrap_or_else(|e| String::from_utf8_lossy(e.as_bytes()).into_owned())))
    }

    /// Reads up to the next quote or backslash.
    fn read_plain(&mut self) -> JsonResult<&'a [u8]> {
        let rest = &self.bytes[self.offset..];
        let end = JsonSyntaxError { expected: "a closing quote", at: self.bytes.len() };
        let len = memchr::memchr2(b'"', b'\\', rest).ok_or(end)?;
        self.offset += len;
        Ok(&rest[..len])
    }

    fn read_escape(&mut self, text: &mut Vec<u8>) -> JsonResult<()> {
        let letter = self.bytes.get(self.offset + 1).copied();
        let byte = match letter {
            Some(letter @ (b'"' | b'\\' | b'/')) => letter,
            Some(b'b') => 8,
            Some(b'f') => 12,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'u') => {
                let c = self.read_unicode()?;
                text.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                return Ok(());
            }
            _ => return Err(self.syntax_error("one of JSON's escapes")),
        };
        text.push(byte);
        self.offset += 2;
        Ok(())
    }

    /// Reads `\u1234`, or a surrogate pair of two such escapes.
    fn read_unicode(&mut self) -> JsonResult<char> {
        let high = self.peek_code_unit().ok_or_else(|| self.syntax_error("\\u with four hexadecimal digits"))?;
        self.offset += 6;
        if let (0xd800..0xdc00, Some(low @ 0xdc00..0xe000)) = (high, self.peek_code_unit()) {
            self.offset += 6;
            return Ok(char::from_u32(0x1_0000 + ((high - 0xd800) << 10 | (low - 0xdc00))).unwrap_or('\u{fffd}'));
        }
        Ok(char::from_u32(high).unwrap_or('\u{fffd}'))
    }

    /// Returns the value of a `\u1234` at the current position without consuming it.
    fn peek_code_unit(&self) -> Option<u32> {
        let digits = self.bytes.get(self.offset..self.offset + 6)?.strip_prefix(b"\\u")?;
        digits.iter().try_fold(0, |value, digit| Some(value << 4 | char::from(*digit).to_digit(16)?))
    }

    fn expect_byte(&mut self, byte: u8, expected: &'static str) -> JsonResult<()> {
        if self.peek() != Some(byte) {
            return Err(self.syntax_error(expected));
        }
        self.offset += 1;
        Ok(())
    }

    fn enter_nested(&mut self) -> JsonResult<()> {
        self.depth += 1;
        if self.depth > MAX_DEPTH { Err(self.syntax_error("a value with fewer levels")) } else { Ok(()) }
    }

    fn syntax_error(&self, expected: &'static str) -> JsonSyntaxError {
        JsonSyntaxError { expected, at: self.offset }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::Value;

    /// Reads an array of one element and returns the element as text.
    fn text(json: &[u8]) -> JsonResult<String> {
        let mut reader = JsonReader::new(json);
        let mut found = String::new();
        reader.read_array(|reader| reader.read_text().map(|text| found = text.into_owned()))?;
        reader.expect_end().map(|()| found)
    }

    #[test]
    fn values_are_read_as_text() {
        for (json, want) in [
            (&br#"["a\"\\\/\b\f\n\r\tb"]"#[..], "a\"\\/\u{8}\u{c}\n\r\tb"),
            (br#" [ "\u00e4\ud83d\ude00" ] "#, "ä😀"),
            (br#"["\ud83d!\ude00"]"#, "\u{fffd}!\u{fffd}"),
            (b"[\"a\xff\tb\nc\"]", "a\u{fffd}\tb\nc"),
            (b"[\"\\n\xff\"]", "\n\u{fffd}"),
            (b"[12345678901234567890.10]", "12345678901234567890.10"),
            (b"[-1e3]", "-1e3"),
            (b"[true]", "true"),
            (b"[NaN]", "NaN"),
            (br#"[{"a": [1, "]"]}]"#, r#"{"a": [1, "]"]}"#),
            (b"[]", ""),
        ] {
            assert_eq!(text(json).as_deref(), Ok(want), "{}", String::from_utf8_lossy(json));
        }
    }

    #[test]
    fn errors_have_a_position() {
        for (json, want) in [
            ("", "an array is expected at byte 0"),
            ("{}", "an array is expected at byte 0"),
            ("[1 2]", "',' or ']' is expected at byte 3"),
            ("[1,]", "a value is expected at byte 3"),
            ("[x]", "a value is expected at byte 1"),
            ("[1] 2", "the end is expected at byte 4"),
            ("[\"a]", "a closing quote is expected at byte 4"),
            (r#"["\q"]"#, "one of JSON's escapes is expected at byte 2"),
            (r#"["\u12"]"#, "\\u with four hexadecimal digits is expected at byte 2"),
            ("[{a:1}]", "a name in quotes is expected at byte 2"),
            ("[{\"a\" 1}]", "':' is expected at byte 6"),
            ("[{\"a\":1", "',' or '}' is expected at byte 7"),
        ] {
            assert_eq!(text(json.as_bytes()).map_err(|error| error.to_string()), Err(want.to_owned()), "{json}");
        }
        assert!(text("[".repeat(100_000).as_bytes()).is_err_and(|error| error.to_string().contains("fewer levels")));
    }

    fn values() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<f64>().prop_map(Value::from),
            any::<String>().prop_map(Value::from),
        ];
        leaf.prop_recursive(5, 40, 5, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                prop::collection::btree_map(any::<String>(), inner, 0..5)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn valid_json_is_read(value in values(), pretty: bool, cut in any::<prop::sample::Index>()) {
            let written = if pretty { format!("{value:#}") } else { value.to_string() };
            let json = format!("[{written}]");
            let want = value.as_str().map_or(written, str::to_owned);
            prop_assert_eq!(text(json.as_bytes()), Ok(want));
            prop_assert!(text(&json.as_bytes()[..cut.index(json.len())]).is_err());
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = text(&bytes);
            let _ = JsonReader::new(&bytes).skip_value();
        }
    }
}
