//! Lets the query crates derive data from each row while it is encoded. This crate stores the results.

use model::Labels;

/// Stored parts with up to this many rows have no summaries. Queriers count their lines by the second, in a few
/// milliseconds.
pub const MAX_UNSUMMARIZED_ROWS: u64 = 10_000;

/// Creates the annotator of a part.
pub type AnnotatorFactory = fn() -> Box<dyn RowAnnotator>;

/// Sees the rows of a row group once, in stored order. Is reused for later row groups, also those of other tenants.
pub trait RowAnnotator: Send {
    /// Begins a row group. Discards what an earlier one has left.
    fn begin_group(&mut self);

    fn begin_stream(&mut self, labels: &Labels);

    /// Returns the class of a row: a position in [`ClassTable::labels`].
    fn add_row(&mut self, row: &SplitRow<'_>) -> u32;

    /// Returns the classes of the row group, after its last row.
    fn take_classes(&mut self) -> ClassTable;

    /// Returns the columns of the row group's summary, after its last row. `None` if it is not worth one.
    fn take_summary(&mut self) -> Option<Vec<Vec<u8>>>;

    /// The version of the summaries' contents.
    fn summary_version(&self) -> u8;
}

pub struct SplitRow<'r> {
    /// Unix nanoseconds.
    pub time: i64,
    pub line: &'r str,
    /// The structured metadata, sorted by name.
    pub metadata: &'r [(&'r str, &'r str)],
    /// Lines of a row group with the same template differ only within their slots. Template 0 is a single slot.
    pub template: u32,
    /// The start and end of each slot in the line.
    pub slots: &'r [(u32, u32)],
    /// If the line ends with a JSON object, the first slot within it. Each slot from there on is one whole value: the
    /// contents of a string, an array, or any other text up to a comma, closing bracket or white space.
    pub first_json_slot: Option<usize>,
}

#[derive(Debug, Default, PartialEq)]
pub struct ClassTable {
    /// Changes whenever a row gets other labels.
    pub version: u8,
    /// The fields in which the label `detected_level` was looked for.
    pub level_fields: Vec<String>,
    pub labels: Vec<Labels>,
}
