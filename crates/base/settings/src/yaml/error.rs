//! What is wrong with a YAML text, and where.

use super::limits::MAX_DEPTH;
use granit_parser::{ErrorKind, ScanError};
use std::fmt;

/// A longer list of the valid keys would bury the name of the unknown one.
const MAX_LISTED_KEYS: usize = 12;

/// Both count from 1.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub struct YamlPosition {
    pub line: u32,
    pub column: u32,
}

impl YamlPosition {
    /// Returns where a text ends that starts here.
    pub(super) fn after(mut self, text: &str) -> YamlPosition {
        let mut previous = ' ';
        for character in text.chars() {
            match character {
                '\n' if previous == '\r' => {}
                '\n' | '\r' => self = YamlPosition { line: self.line.saturating_add(1), column: 1 },
                _ => self.column = self.column.saturating_add(1),
            }
            previous = character;
        }
        self
    }
}

impl Default for YamlPosition {
    fn default() -> YamlPosition {
        YamlPosition { line: 1, column: 1 }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum YamlProblem {
    #[error("{0}")]
    Invalid(String),
    #[error("{}", .0.info())]
    Syntax(ScanError),
    #[error("`{key}` is in line {first} and again in line {second}: merge them into one")]
    RepeatedKey { key: String, first: u32, second: u32 },
    #[error("it nests deeper than {MAX_DEPTH} levels")]
    TooDeep,
    #[error("it has more than {0} keys and values")]
    TooManyValues(usize),
    #[error("its values have more than {0} bytes")]
    TooMuchText(usize),
    #[error("with its aliases expanded, the file has more than {0} bytes")]
    TooLarge(usize),
}

/// Boxed, because derived deserializers have code to move it for each field.
#[derive(Debug, thiserror::Error)]
pub struct YamlError(Box<PlacedProblem>);

#[derive(Debug)]
struct PlacedProblem {
    problem: YamlProblem,
    /// Such as `.receivers[0]`.
    path: String,
    position: Option<YamlPosition>,
}

impl YamlError {
    pub fn problem(&self) -> &YamlProblem {
        &self.0.problem
    }

    pub fn position(&self) -> YamlPosition {
        self.0.position.unwrap_or_default()
    }

    pub(super) fn invalid(why: impl Into<String>) -> YamlError {
        YamlProblem::Invalid(why.into()).into()
    }

    /// The first position stays, which is that of the innermost node.
    pub(super) fn at(mut self, position: YamlPosition) -> YamlError {
        self.0.position.get_or_insert(position);
        self
    }

    pub(super) fn below_key(mut self, key: &str) -> YamlError {
        self.0.path.insert_str(0, &format!(".{key}"));
        self
    }

    pub(super) fn below_item(mut self, index: usize) -> YamlError {
        self.0.path.insert_str(0, &format!("[{index}]"));
        self
    }
}

impl From<YamlProblem> for YamlError {
    fn from(problem: YamlProblem) -> YamlError {
        YamlError(Box::new(PlacedProblem { problem, path: String::new(), position: None }))
    }
}

impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PlacedProblem { problem, path, position } = &*self.0;
        if !path.is_empty() {
            write!(f, "{}: ", path.strip_prefix('.').unwrap_or(path))?;
        }
        match (problem, position) {
            (YamlProblem::RepeatedKey { .. }, _) | (_, None) => write!(f, "{problem}"),
            (_, Some(YamlPosition { line, column })) => write!(f, "{problem} at line {line} column {column}"),
        }
    }
}

impl From<ScanError> for YamlError {
    fn from(error: ScanError) -> YamlError {
        let position = YamlPosition { line: error.marker().line() as u32, column: error.marker().col() as u32 + 1 };
        let problem = match error.kind() {
            ErrorKind::RecursionLimitExceeded => YamlProblem::TooDeep,
            _ => YamlProblem::Syntax(error),
        };
        YamlError::from(problem).at(position)
    }
}

impl serde::de::Error for YamlError {
    fn custom<T: fmt::Display>(why: T) -> YamlError {
        YamlError::invalid(why.to_string())
    }

    fn unknown_field(key: &str, known: &'static [&'static str]) -> YamlError {
        match known.len() {
            1..=MAX_LISTED_KEYS => YamlError::invalid(format!("unknown field `{key}` (known: {})", known.join(", "))),
            _ => YamlError::invalid(format!("unknown field `{key}`")),
        }
    }
}
