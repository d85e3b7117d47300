//! Parses and formats Loki's label text, `{name="value", …}`.

use model::{Labels, LabelsBuilder, quote};

/// An error in a label text, with its byte offset.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LabelTextError {
    #[error("expected {expected} at byte {at}")]
    Expected { expected: &'static str, at: usize },
    #[error("the string that begins at byte {at} has no end")]
    Unterminated { at: usize },
    #[error("the escape at byte {at} is not one of Go's")]
    Escape { at: usize },
    #[error("the value that begins at byte {at} is not valid UTF-8")]
    Utf8 { at: usize },
    #[error("label {name:?} occurs twice, again at byte {at}")]
    Duplicate { name: String, at: usize },
    #[error("there are more than {MAX_LABELS} labels")]
    TooMany,
}

/// The limit of labels regardless of a tenant's settings. Building a set takes quadratic time in their number.
pub const MAX_LABELS: usize = 1024;

/// Parses `{name="value", …}`. Labels may be in any order, with spaces between the tokens and a trailing comma. Values
/// may be in double quotes with Go's escapes, in single quotes or in backquotes. Labels with an empty value are
/// omitted, because they are equivalent to missing ones.
pub fn parse_labels(raw: &str) -> Result<Labels, LabelTextError> {
    let mut reader = LabelTextReader { text: raw.as_bytes(), offset: 0 };
    let mut builder = LabelsBuilder::default();
    let mut names: Vec<&str> = Vec::with_capacity(16);
    reader.expect_byte(b'{', "'{'")?;
    while !reader.take_byte(b'}') {
        let at = reader.skip_spaces();
        let name = reader.read_name()?;
        if names.len() == MAX_LABELS {
            return Err(LabelTextError::TooMany);
        }
        let place =
            names.binary_search(&name).err().ok_or_else(|| LabelTextError::Duplicate { name: name.into(), at })?;
        names.insert(place, name);
        reader.expect_byte(b'=', "'='")?;
        builder.set(name, reader.read_value()?);
        if !reader.take_byte(b',') {
            reader.expect_byte(b'}', "',' or '}'")?;
            break;
        }
    }
    match reader.skip_spaces() {
        at if at < raw.len() => Err(LabelTextError::Expected { expected: "the end", at }),
        _ => Ok(builder.build()),
    }
}

struct LabelTextReader<'a> {
    text: &'a [u8],
    offset: usize,
}

impl<'a> LabelTextReader<'a> {
    fn skip_spaces(&mut self) -> usize {
        while self.text.get(self.offset).is_some_and(|b| b.is_ascii_whitespace()) {
            self.offset += 1;
        }
        self.offset
    }

    fn take_byte(&mut self, byte: u8) -> bool {
        self.skip_spaces();
        let found = self.text.get(self.offset) == Some(&byte);
        self.offset += usize::from(found);
        found
    }

    fn expect_byte(&mut self, byte: u8, expected: &'static str) -> Result<(), LabelTextError> {
        match self.take_byte(byte) {
            true => Ok(()),
            false => Err(LabelTextError::Expected { expected, at: self.offset }),
        }
    }

    /// Reads `[a-zA-Z_][a-zA-Z0-9_]*`.
    fn read_name(&mut self) -> Result<&'a str, LabelTextError> {
        let start = self.skip_spaces();
        let rest = &self.text[start..];
        let len = rest.iter().position(|b| !b.is_ascii_alphanumeric() && *b != b'_').unwrap_or(rest.len());
        let error = LabelTextError::Expected { expected: "a label name", at: start };
        if len == 0 || rest[0].is_ascii_digit() {
            return Err(error);
        }
        self.offset += len;
        std::str::from_utf8(&rest[..len]).map_err(|_| error)
    }

    fn read_value(&mut self) -> Result<String, LabelTextError> {
        let start = self.skip_spaces();
        let mut value = Vec::new();
        let mark = match self.text.get(start) {
            Some(mark @ (b'"' | b'\'' | b'`')) => *mark,
            _ => return Err(LabelTextError::Expected { expected: "a quoted value", at: start }),
        };
        self.offset += 1;
        loop {
            let rest = &self.text[self.offset..];
            let plain = match mark {
                b'`' => memchr::memchr(b'`', rest),
                mark => memchr::memchr3(mark, b'\\', b'\n', rest),
            };
            let plain = plain.ok_or(LabelTextError::Unterminated { at: start })?;
            value.extend_from_slice(&rest[..plain]);
            self.offset += plain;
            match self.text[self.offset] {
                b'\\' => {
                    let len = model::quoting::read_escape(&rest[plain + 1..], b"\"'", &mut value);
                    self.offset += 1 + len.ok_or(LabelTextError::Escape { at: self.offset })?;
                }
                b'\n' => return Err(LabelTextError::Unterminated { at: start }),
                _ => break self.offset += 1,
            }
        }
        String::from_utf8(value).map_err(|_| LabelTextError::Utf8 { at: start })
    }
}

/// Formats a label text. `pairs` must be sorted, so that a label set always has the same text and the same key.
pub fn label_text<'p>(pairs: impl Iterator<Item = (&'p str, &'p str)>) -> String {
    let mut text = String::new();
    write_label_text(pairs, &mut text);
    text
}

/// Replaces `text` with what [`label_text`] returns.
pub(super) fn write_label_text<'p>(pairs: impl Iterator<Item = (&'p str, &'p str)>, text: &mut String) {
    text.clear();
    text.push('{');
    for (name, value) in pairs {
        if text.len() > 1 {
            text.push_str(", ");
        }
        text.push_str(name);
        text.push('=');
        quote(text, value);
    }
    text.push('}');
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(raw: &str, want: Result<&[(&str, &str)], LabelTextError>) {
        let want = want.map(|pairs| Labels::from_pairs(pairs.iter().copied()));
        assert_eq!(parse_labels(raw), want, "{raw}");
    }

    #[test]
    fn label_texts_are_parsed() {
        check("{}", Ok(&[]));
        check(" { } ", Ok(&[]));
        check(r#"{a="1"}"#, Ok(&[("a", "1")]));
        check(r#"{ b = "2" ,a="1", }"#, Ok(&[("a", "1"), ("b", "2")]));
        check("{a=`raw \\n\n\"`}", Ok(&[("a", "raw \\n\n\"")]));
        check(r#"{a='it"s',b="it's"}"#, Ok(&[("a", "it\"s"), ("b", "it's")]));
        check(r#"{a="\a\b\f\n\r\t\v\\\"\'"}"#, Ok(&[("a", "\x07\x08\x0c\n\r\t\x0b\\\"'")]));
        check(r#"{a="\x41\102\u00e4\U0001F600\xc3\xa4"}"#, Ok(&[("a", "ABä😀ä")]));
        check(r#"{a="",b="x"}"#, Ok(&[("b", "x")]));
        check(r#"{a="äö{},="}"#, Ok(&[("a", "äö{},=")]));
    }

    #[test]
    fn errors_have_a_position() {
        let expected = |expected, at| Err(LabelTextError::Expected { expected, at });
        check("", expected("'{'", 0));
        check("a", expected("'{'", 0));
        check("{", expected("a label name", 1));
        check("{,}", expected("a label name", 1));
        check("{1a=\"\"}", expected("a label name", 1));
        check("{ä=\"\"}", expected("a label name", 1));
        check("{a}", expected("'='", 2));
        check("{a=}", expected("a quoted value", 3));
        check("{a=b}", expected("a quoted value", 3));
        check("{a=\"b\" c=\"d\"}", expected("',' or '}'", 7));
        check("{a=\"b\"", expected("',' or '}'", 6));
        check("{a=\"b\"} x", expected("the end", 8));
        check("{a=\"b}", Err(LabelTextError::Unterminated { at: 3 }));
        check("{a=\"b\n\"}", Err(LabelTextError::Unterminated { at: 3 }));
        check("{a=`b}", Err(LabelTextError::Unterminated { at: 3 }));
        for escape in [r"\q", r"\x4", r"\xgg", r"\400", r"\18", r"\ud800", r"\U00110000", r"\u12", r"\`"] {
            check(&format!("{{a=\"{escape}\"}}"), Err(LabelTextError::Escape { at: 4 }));
        }
        check(r#"{a="\"#, Err(LabelTextError::Escape { at: 4 }));
        check(r#"{a="\xff"}"#, Err(LabelTextError::Utf8 { at: 3 }));
        let many: String = (0..=MAX_LABELS).map(|n| format!("a{n}=\"\",")).collect();
        check(&format!("{{{many}}}"), Err(LabelTextError::TooMany));
        check(r#"{a="1",a=""}"#, Err(LabelTextError::Duplicate { name: "a".into(), at: 7 }));
    }

    proptest! {
        #[test]
        fn quoted_values_are_parsed_back(value: String) {
            let mut raw = String::from("{a=");
            quote(&mut raw, &value);
            raw.push('}');
            let labels = parse_labels(&raw).expect("parses");
            prop_assert_eq!(labels.value("a"), value);
        }

        #[test]
        fn any_text_is_parsed_or_refused(raw: String) {
            let _ = parse_labels(&raw);
            let _ = parse_labels(&format!("{{a=\"{raw}"));
        }
    }
}
