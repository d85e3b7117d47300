//! The interface between stored log lines and the engine that queries them. Neither depends on the other.
//!
//! - [`StoredRows`] gives the engine a batch of rows as templates and columns. A [`RowView`] hides some of them, or
//!   changes their labels, and notes what is read of them.
//! - [`ValueShape`] says what the values of a column have in common, so that most columns need not be read.
//! - A [`LineSelection`] tells the store what to read, and its [`ScanHints`] what to skip. [`ScanStats`] count what it
//!   did.

mod line_selection;
mod row_view;
mod scan_hints;
mod scan_stats;
mod stored_rows;
mod used_columns;
mod value_shape;

pub use line_selection::LineSelection;
pub use row_view::{RowInput, RowView};
pub use scan_hints::{
    CountedLabels, RequiredText, RowFilter, RowFilterFactory, ScanHints, TextCondition, TextEnds, is_word_character,
};
pub use scan_stats::{ScanCounts, ScanStats};
pub use stored_rows::{
    ColumnId, DictionaryCodes, LineTemplate, ReadFailed, RowClasses, StoredRows, TextColumn, TextSpans, ValueCodes,
    ValueSearch,
};
pub use used_columns::UsedColumns;
pub use value_shape::{ByteSet, ValueShape, ValueShapeBuilder};
