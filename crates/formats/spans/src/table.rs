//! What the holders of spans offer.

use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes};
use crate::dictionary::DictionaryColumn;
use crate::fields::{NumberField, RowLevel, TextField};
use crate::ids::TraceId;
use model::TimeRange;
use std::error::Error;
use std::ops::Range;
use std::sync::OnceLock;

/// A column could not be read. It has the error of the store.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct SpanColumnError(pub Box<dyn Error + Send + Sync>);

pub type ColumnResult<T> = Result<T, SpanColumnError>;

/// Spans in any order. A column may be read and decoded when it is first requested, so these calls may block.
///
/// All that is returned is consistent: lengths agree, and every code and row number is in range. A reader of stored
/// bytes checks that, so users can index without checks.
pub trait SpanColumns: Send + Sync {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize>;

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]>;

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn>;

    /// Distinct and in any order. A key's column can be empty.
    fn attribute_keys(&self) -> &[AttributeKey];

    /// Returns the column of the key at this position.
    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn>;

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes>;

    /// False only if no name, status message or attribute of any level is this text or has it in an array. Costs less
    /// than a column.
    fn may_have_text(&self, _text: &str) -> ColumnResult<bool> {
        Ok(true)
    }
}

/// Spans in the order of their traces, with each span before its descendants.
pub trait SpanTable: SpanColumns {
    /// They cover all rows in order, have distinct ids, and are sorted by their start and then by their id.
    fn fragments(&self) -> ColumnResult<&[TraceFragment]>;

    fn tree(&self) -> ColumnResult<&SpanTree>;
}

/// The spans of a trace in one table. Other tables may have more of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceFragment {
    pub id: TraceId,
    /// Not empty.
    pub rows: Range<u32>,
    /// This many rows come first, and are roots or descend from one. The others lack an ancestor, or form a loop.
    pub rooted_rows: u32,
    /// From the earliest start to the latest end, in Unix nanoseconds.
    pub times: TimeRange,
}

/// The rows below row `i` are `i + 1 ..= i + descendants[i]`. Siblings are ordered by their start.
///
/// A server span that has the id of a client span, as in Zipkin, is its child, and the parent of the spans that name
/// that id. A loop is opened at one of its spans.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpanTree {
    /// For each span, an earlier row of its fragment, or [`SpanTree::NO_PARENT`].
    pub parents: Vec<u32>,
    pub descendants: Vec<u32>,
}

impl SpanTree {
    pub const NO_PARENT: u32 = u32::MAX;

    /// Every parent must be an earlier row.
    pub fn from_parents(parents: Vec<u32>) -> SpanTree {
        let mut descendants = vec![0; parents.len()];
        for (row, parent) in parents.iter().enumerate().rev().filter(|(_, parent)| **parent != SpanTree::NO_PARENT) {
            descendants[*parent as usize] += descendants[row] + 1;
        }
        SpanTree { parents, descendants }
    }
}

/// Returns the value of a cell, after loading it if needed. An error is not remembered.
pub fn get_or_load<T, E>(cell: &OnceLock<T>, load: impl FnOnce() -> Result<T, E>) -> Result<&T, E> {
    if let Some(value) = cell.get() {
        return Ok(value);
    }
    let value = load()?;
    Ok(cell.get_or_init(|| value))
}
