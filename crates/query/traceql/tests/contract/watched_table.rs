//! A table that records which columns are read, and that knows exactly which texts it has.

use spans::fixture::{PlainSpan, encode_request, table_of};
use spans::{
    AttributeColumn, AttributeKey, AttributeShapes, ColumnResult, DictionaryColumn, GatheredSpans, NumberField,
    RowLevel, SpanColumns, SpanTable, SpanTree, TextField, TraceFragment,
};
use std::sync::Mutex;

pub struct WatchedTable {
    table: GatheredSpans,
    request: Vec<u8>,
    reads: Mutex<Vec<String>>,
}

impl WatchedTable {
    pub fn new(spans: &[PlainSpan]) -> WatchedTable {
        WatchedTable { table: table_of(spans), request: encode_request(spans), reads: Mutex::default() }
    }

    /// Returns the columns that were read since the last call, in their order.
    pub fn take_reads(&self) -> String {
        std::mem::take(&mut *self.reads.lock().expect("no thread panics")).join(" ")
    }

    fn record(&self, column: String) -> &GatheredSpans {
        self.reads.lock().expect("no thread panics").push(column);
        &self.table
    }
}

impl SpanColumns for WatchedTable {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        self.table.row_count(level)
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        self.record(format!("{field:?}")).numbers(field)
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        self.record(format!("{field:?}")).texts(field)
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        self.table.attribute_keys()
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        let AttributeKey { name, value_type, .. } = &self.attribute_keys()[key];
        self.record(format!("{name}:{value_type:?}")).attribute(key)
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        self.record("shapes".into()).shapes(level)
    }

    fn may_have_text(&self, text: &str) -> ColumnResult<bool> {
        Ok(self.request.windows(text.len()).any(|bytes| bytes == text.as_bytes()))
    }
}

impl SpanTable for WatchedTable {
    fn fragments(&self) -> ColumnResult<&[TraceFragment]> {
        self.table.fragments()
    }

    fn tree(&self) -> ColumnResult<&SpanTree> {
        self.record("tree".into()).tree()
    }
}
