//! Errors in the structure of a document.

use std::fmt;

pub type JsonResult<T> = Result<T, JsonSyntaxError>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JsonSyntaxError {
    pub expected: JsonExpected,
    pub offset: usize,
}

/// What a document lacks at the place of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonExpected {
    Object,
    Name,
    Colon,
    ObjectEnd,
    Array,
    ArrayEnd,
    ClosingQuote,
    Escape,
    HexDigits,
    Value,
    /// A byte after a number, which shows that no digit is missing.
    Delimiter,
    FewerLevels,
    End,
}

impl fmt::Display for JsonSyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let expected = match self.expected {
            JsonExpected::Object => "an object",
            JsonExpected::Name => "a name in quotes",
            JsonExpected::Colon => "':'",
            JsonExpected::ObjectEnd => "',' or '}'",
            JsonExpected::Array => "an array",
            JsonExpected::ArrayEnd => "',' or ']'",
            JsonExpected::ClosingQuote => "a closing quote",
            JsonExpected::Escape => "one of JSON's escapes",
            JsonExpected::HexDigits => "\\u with four hexadecimal digits",
            JsonExpected::Value => "a value",
            JsonExpected::Delimiter => "a delimiter",
            JsonExpected::FewerLevels => "a value with fewer levels",
            JsonExpected::End => "the end",
        };
        write!(f, "{expected} is expected at byte {}", self.offset)
    }
}

impl std::error::Error for JsonSyntaxError {}
