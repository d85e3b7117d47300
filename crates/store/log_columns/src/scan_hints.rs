//! What a query tells the store about the rows that it can use.

use crate::scan_stats::ScanStats;
use crate::stored_rows::{ReadFailed, StoredRows};
use crate::used_columns::UsedColumns;
use std::fmt;
use std::sync::Arc;

/// A source may ignore all hints.
#[derive(Clone, Default)]
pub struct ScanHints {
    /// All rows that the query can use meet this.
    pub condition: Option<Arc<TextCondition>>,
    /// Selects rows before their lines are built.
    pub filter: Option<RowFilterFactory>,
    /// Set if the query only counts rows by their labels and times.
    pub counted_labels: Option<CountedLabels>,
    /// Set if the query uses only the number and the bytes of rows, by their times, these labels and their stored
    /// classes. It then accepts such sums instead of rows.
    pub summed_labels: Option<CountedLabels>,
    /// Set if the query builds so many lines that their levels should come from stored classes, with their version.
    pub class_version: Option<u8>,
    pub stats: Arc<ScanStats>,
    /// The store fills this, and prefetches these columns of later row groups.
    pub used_columns: Arc<UsedColumns>,
}

/// The names of the labels, or `None` for all.
#[derive(Clone)]
pub struct CountedLabels(pub Option<Arc<[String]>>);

/// Returns a filter for one thread.
pub type RowFilterFactory = Arc<dyn Fn() -> RowFilter + Send + Sync>;

/// Returns, in ascending order, at least those rows of a batch that the query can use.
pub type RowFilter = Box<dyn FnMut(&mut dyn StoredRows) -> Result<Vec<u32>, ReadFailed> + Send>;

impl fmt::Debug for ScanHints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScanHints").field("condition", &self.condition).finish_non_exhaustive()
    }
}

/// Texts that a row has, in a form that an index can look up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TextCondition {
    Has(RequiredText),
    All(Vec<TextCondition>),
    Any(Vec<TextCondition>),
    /// The row meets the condition once the colour codes of terminals are removed from its line.
    WithoutColors(Box<TextCondition>),
}

/// A text within the line of a row or a value of its structured metadata: in any case, and perhaps with JSON's escapes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequiredText {
    pub text: String,
    pub ends: TextEnds,
    /// It may be within the value of a stream label instead.
    pub may_be_in_stream: bool,
}

/// What is known about the characters before and after a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextEnds {
    Open,
    /// Neither end lies between two [word characters](is_word_character), or at a full stop between two digits.
    Words,
    /// Like `Words`, and no dash follows it, as with the value of a field.
    Value,
}

/// Letters, digits, and all characters beyond ASCII except common punctuation. Stored keys depend on this.
pub fn is_word_character(letter: char) -> bool {
    match letter {
        '\0'..='\u{7f}' => letter.is_ascii_alphanumeric(),
        'ª' | 'µ' | 'º' => true,
        '\u{80}'..='\u{bf}' | '\u{2000}'..='\u{206f}' | '\u{3000}'..='\u{3003}' | char::REPLACEMENT_CHARACTER => false,
        _ => true,
    }
}

impl TextCondition {
    /// Combines conditions that must all hold. `None` stands for one that any row meets.
    pub fn all(parts: impl IntoIterator<Item = Option<TextCondition>>) -> Option<TextCondition> {
        let mut parts: Vec<_> = parts.into_iter().flatten().collect();
        if parts.len() > 1 { Some(TextCondition::All(parts)) } else { parts.pop() }
    }

    /// Combines conditions of which one must hold. `None` stands for one that any row meets.
    pub fn any(parts: impl IntoIterator<Item = Option<TextCondition>>) -> Option<TextCondition> {
        let mut parts: Vec<_> = parts.into_iter().collect::<Option<_>>()?;
        if parts.len() > 1 { Some(TextCondition::Any(parts)) } else { parts.pop() }
    }
}

impl fmt::Display for TextCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (parts, operator) = match self {
            TextCondition::Has(required) => return write!(f, "{:?}", required.text),
            TextCondition::WithoutColors(inner) => return write!(f, "{inner}"),
            TextCondition::All(parts) => (parts, " and "),
            TextCondition::Any(parts) => (parts, " or "),
        };
        let show = |part: &TextCondition| match part {
            TextCondition::Has(_) => part.to_string(),
            TextCondition::WithoutColors(inner) if matches!(**inner, TextCondition::Has(_)) => part.to_string(),
            _ => format!("({part})"),
        };
        f.write_str(&parts.iter().map(show).collect::<Vec<_>>().join(operator))
    }
}
