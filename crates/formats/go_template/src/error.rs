//! Errors of parsing and of running a template. `Display` gives the position and the reason: `1:14: …`.

use std::fmt;

/// A position in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextPosition {
    /// From 1.
    pub line: u32,
    /// In characters, from 1.
    pub column: u32,
    /// The bytes before it in its line, which Go's messages name instead of the column.
    pub offset_bytes: u32,
}

impl TextPosition {
    pub(crate) const START: TextPosition = TextPosition { line: 1, column: 1, offset_bytes: 0 };

    /// Returns the position after a character at this one.
    pub(crate) fn after(self, c: char) -> TextPosition {
        match c {
            '\n' => TextPosition { line: self.line + 1, ..TextPosition::START },
            _ => {
                TextPosition { column: self.column + 1, offset_bytes: self.offset_bytes + c.len_utf8() as u32, ..self }
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{position}: {reason}")]
pub struct TemplateSyntaxError {
    pub position: TextPosition,
    pub reason: String,
    /// Go's words for the error, where `reason` has more helpful ones.
    pub go_reason: Option<&'static str>,
}

impl TemplateSyntaxError {
    pub(crate) fn new(position: TextPosition, reason: impl Into<String>) -> TemplateSyntaxError {
        TemplateSyntaxError { position, reason: reason.into(), go_reason: None }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{position}: {reason}")]
pub struct TemplateRunError {
    pub position: TextPosition,
    pub part: FailedPart,
    pub reason: String,
}

/// What a template was evaluating when it failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailedPart {
    Function(&'static str),
    /// A field or method.
    Member(String),
    /// `range` or `template`.
    Keyword(&'static str),
    /// Nothing in particular: the template as a whole is too costly, or a command is malformed.
    Other,
}

impl fmt::Display for TextPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}

/// Why a function, a method or the printing of a value has failed. The engine adds the position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("the text is longer than {max_mib} MiB")]
    TooLong { max_mib: usize },
    #[error("{0}")]
    Failed(String),
}

impl<T: Into<String>> From<T> for ValueError {
    fn from(reason: T) -> ValueError {
        ValueError::Failed(reason.into())
    }
}
