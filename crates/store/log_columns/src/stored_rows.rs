//! A batch of rows in the form in which it is stored.

use crate::value_shape::ValueShape;
use model::{Labels, LogPage};
use std::ops::Range;

/// Rows of one stream and page. Nothing is read or decoded before it is asked for.
///
/// Arguments named `rows` are ascending positions in the batch. Where a method also takes a column, the templates of
/// all these rows must have that column.
pub trait StoredRows {
    fn labels(&self) -> &Labels;

    /// The time of each row in nanoseconds, sorted.
    fn times(&self) -> &[i64];

    /// Equal for batches that number their templates, columns and classes in the same way.
    fn numbering(&self) -> u64;

    /// The number of the template of each row's line.
    fn line_templates(&mut self) -> Result<&[u32], ReadFailed>;

    /// Returns at least the templates that the lines have, if that is cheaper than `line_templates`.
    fn used_line_templates(&mut self) -> Result<Option<&[u32]>, ReadFailed>;

    /// Returns `None` if the lines of this template can only be read whole.
    fn line_template(&self, number: u32) -> Option<LineTemplate<'_>>;

    /// Whether any row of this numbering may have structured metadata with a name that passes `test`.
    fn may_have_metadata(&self, test: &dyn Fn(&str) -> bool) -> bool;

    /// The number of the template of each row's structured metadata.
    fn metadata_templates(&mut self) -> Result<&[u32], ReadFailed>;

    /// The names of a template with their columns, whose values have `\` before each `"` and `\`. Returns `None` if
    /// the metadata of this template can only be read whole.
    fn metadata_template(&self, number: u32) -> Option<Vec<(String, ColumnId)>>;

    fn value_shape(&self, column: ColumnId) -> ValueShape;

    fn read_values(&mut self, column: ColumnId, rows: &[u32]) -> Result<TextColumn, ReadFailed>;

    /// Returns the float nearest to each value, or `None` unless all are stored as decimal numbers.
    fn read_numbers(&mut self, column: ColumnId, rows: &[u32]) -> Result<Option<Vec<f64>>, ReadFailed>;

    /// Returns `None` if no row of the page has the column.
    fn read_codes(&mut self, column: ColumnId) -> Result<Option<ValueCodes>, ReadFailed>;

    /// Appends the values of some of a column's [`DictionaryCodes`]. Returns false if it finds one that is not UTF-8.
    fn read_entries(&mut self, column: ColumnId, codes: Range<u32>, out: &mut TextSpans) -> Result<bool, ReadFailed>;

    /// Returns all rows of the batch that have a matching value in a column.
    fn search_values(&mut self, column: ColumnId, search: &dyn ValueSearch) -> Result<Vec<u32>, ReadFailed>;

    /// The labels that were derived from the rows when they were encoded, if they have this version.
    fn classes(&mut self, version: u8) -> Result<Option<RowClasses<'_>>, ReadFailed>;

    /// The length of each row's line in bytes, if it is stored.
    fn line_lengths(&mut self) -> Result<Option<&[u32]>, ReadFailed>;

    /// Whether rows without the structured metadata `detected_level` get it.
    fn detects_levels(&self) -> bool;

    /// The level that each row gets. It means nothing for a row that has one.
    fn detect_levels(&mut self, class_version: u8, rows: &[u32]) -> Result<TextColumn, ReadFailed>;

    fn read_lines(&mut self, rows: &[u32]) -> Result<TextColumn, ReadFailed>;

    /// The structured metadata as it is stored.
    fn read_metadata(&mut self, rows: &[u32]) -> Result<Vec<Labels>, ReadFailed>;

    /// Times, lines and structured metadata, with detected levels.
    fn read_rows(&mut self, rows: &[u32]) -> Result<LogPage, ReadFailed>;
}

/// Stored rows cannot be read. The store keeps the cause, and ends the scan with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadFailed;

/// A column of lines or of structured metadata. The columns of a numbering are counted from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ColumnId(pub u32);

/// What similar lines have in common: literal texts, and between them slots whose values are stored in columns.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LineTemplate<'t> {
    /// For each slot, the text before it and its column.
    pub slots: Vec<(&'t str, ColumnId)>,
    /// The text after the last slot.
    pub suffix: &'t str,
    /// The members of the JSON object that begins at the first brace may have any order in a line. Their names differ.
    pub is_sorted: bool,
}

/// One text for each of some rows. Equal texts may share a code.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TextColumn {
    pub codes: Vec<u32>,
    /// The texts of all codes, concatenated, and the end of each.
    pub text: String,
    pub ends: Vec<u32>,
}

impl TextColumn {
    /// Returns the values of a label. `codes` has a position in `sets` for each row.
    pub fn of_label(name: &str, sets: &[Labels], mut codes: Vec<u32>) -> TextColumn {
        const COMPARED_TEXTS: u32 = 8;
        let mut column = TextColumn::default();
        let mut code_of_set = vec![None; sets.len()];
        for code in &mut codes {
            *code = *code_of_set[*code as usize].get_or_insert_with(|| {
                let value = sets[*code as usize].value(name);
                // An empty text has a dangling pointer, for which `memcmp` with AVX-512 is very slow.
                let is_value = |text: &str| text.len() == value.len() && (text.is_empty() || text == value);
                let known = (0..COMPARED_TEXTS.min(column.ends.len() as u32)).find(|code| is_value(column.get(*code)));
                known.unwrap_or_else(|| column.add_text(value))
            });
        }
        TextColumn { codes, ..column }
    }

    #[inline]
    pub fn get(&self, code: u32) -> &str {
        let start = if code == 0 { 0 } else { self.ends[code as usize - 1] as usize };
        &self.text[start..self.ends[code as usize] as usize]
    }

    /// Returns the code of the new text.
    #[inline]
    pub fn add_text(&mut self, text: &str) -> u32 {
        self.text.push_str(text);
        self.ends.push(self.text.len() as u32);
        self.ends.len() as u32 - 1
    }
}

/// Texts in UTF-8. Other bytes may lie between them, so that a piece of a dictionary is copied at once.
#[derive(Default)]
pub struct TextSpans {
    bytes: Vec<u8>,
    spans: Vec<(u32, u32)>,
}

impl TextSpans {
    pub fn len(&self) -> usize {
        self.spans.len()
    }

    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    #[inline]
    pub fn get(&self, position: usize) -> &[u8] {
        let (start, end) = self.spans[position];
        &self.bytes[start as usize..end as usize]
    }

    #[inline]
    pub fn push(&mut self, text: &str) {
        let start = self.bytes.len() as u32;
        self.bytes.extend_from_slice(text.as_bytes());
        self.spans.push((start, self.bytes.len() as u32));
    }

    /// Appends the texts with these starts and ends in `bytes`. They must be ascending.
    pub fn extend(&mut self, bytes: &[u8], spans: &[(u32, u32)]) {
        let (Some((first, _)), Some((_, last))) = (spans.first(), spans.last()) else { return };
        let offset = self.bytes.len() as u32;
        self.bytes.extend_from_slice(&bytes[*first as usize..*last as usize]);
        self.spans.extend(spans.iter().map(|(start, end)| (start - first + offset, end - first + offset)));
    }

    pub fn truncate(&mut self, len: usize) {
        self.spans.truncate(len);
        self.bytes.truncate(self.spans.last().map_or(0, |(_, end)| *end as usize));
    }

    pub fn memory_bytes(&self) -> usize {
        self.bytes.capacity() + size_of::<(u32, u32)>() * self.spans.capacity()
    }
}

/// Numbers for the values of a column. Within a numbering, equal codes stand for equal values.
pub struct ValueCodes {
    /// All codes are below this. It is the same for all batches of a numbering.
    pub count: u32,
    /// For each row of the batch: a code, or one of the two constants.
    pub rows: Vec<u32>,
    /// Set if the codes are the entries of a dictionary.
    pub dictionary: Option<DictionaryCodes>,
}

/// The entries of a dictionary that a batch can have.
pub struct DictionaryCodes {
    /// Any batch of the numbering can have the codes below this.
    pub repeated: u32,
    /// Each of these is the value of one row.
    pub singles: Range<u32>,
}

impl ValueCodes {
    /// The row's template lacks the column.
    pub const NO_VALUE: u32 = u32::MAX - 1;
    /// Only entries of a dictionary and small numbers have codes.
    pub const UNKNOWN: u32 = u32::MAX;
}

/// A test for the values of columns.
pub trait ValueSearch {
    /// Tells the searches of one scan apart, so that their results can be cached.
    fn id(&self) -> usize;

    /// Returns ascending offsets in concatenated values, of which each matching value has at least one. `None` if any
    /// value may match.
    fn find_candidates(&self, values: &[u8]) -> Option<Vec<usize>>;

    /// Whether a value of this shape can match.
    fn may_match(&self, shape: &ValueShape) -> bool;

    /// Each matching value has at least this many digits in a row.
    fn min_digit_run(&self) -> usize;

    fn matches(&self, value: &str) -> bool;
}

/// Labels that follow from a row alone, such as its level. Few combinations of them occur.
pub struct RowClasses<'r> {
    pub labels: &'r [Labels],
    /// For each row of the batch, a position in `labels`.
    pub rows: &'r [u32],
}
