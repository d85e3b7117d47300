//! A stored row group that charges the columns which it decodes to the query, and leaves them in the cache.

use super::TracePart;
use super::readahead::SectionReadahead;
use crate::error::ReadResult;
use model::MemoryReservation;
use spans::{
    AttributeColumn, AttributeKey, AttributeShapes, ColumnResult, DictionaryColumn, NumberField, RowLevel,
    SpanColumnError, SpanColumns, SpanTable, SpanTree, TextField, TraceFragment,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use traces::{SpanSection, StoredSpans};

pub(super) struct ChargedRowGroup {
    part: Arc<TracePart>,
    group: usize,
    spans: Arc<StoredSpans>,
    memory: MemoryReservation,
    /// What the cache had when this was opened. It is not charged.
    cached_bytes: usize,
    readahead: Arc<SectionReadahead>,
    /// A bit for each section that had to be read.
    read_sections: AtomicU8,
}

impl ChargedRowGroup {
    pub fn open(part: Arc<TracePart>, group: usize, readahead: Arc<SectionReadahead>) -> ReadResult<ChargedRowGroup> {
        readahead.count_row_group();
        let cached = part.key.as_ref().and_then(|key| part.scope.cache.columns(key, group));
        let cached_bytes = cached.as_ref().map_or(0, |columns| columns.memory_bytes());
        let spans = match cached {
            Some(columns) => part.reader.row_group_with(columns),
            None => {
                readahead.count_read(SpanSection::Headers);
                part.reader.row_group(group).map_err(|error| part.read_error(error))?
            }
        };
        let memory = MemoryReservation::new(part.scope.budget.account());
        memory.add(spans.memory_bytes().saturating_sub(cached_bytes))?;
        Ok(ChargedRowGroup { part, group, spans, memory, cached_bytes, readahead, read_sections: AtomicU8::new(0) })
    }

    /// Accounts for a column of `section` that was just requested.
    fn charge<T>(&self, section: SpanSection, column: ColumnResult<T>) -> ColumnResult<T> {
        let column = column.map_err(|error| self.part.read_error(error.into()));
        let charged = column.and_then(|column| self.charge_growth(section).map(|()| column));
        charged.map_err(|error| SpanColumnError(Box::new(error)))
    }

    fn charge_growth(&self, section: SpanSection) -> ReadResult<()> {
        let growth = self.spans.memory_bytes().saturating_sub(self.cached_bytes + self.memory.bytes());
        if growth == 0 {
            return Ok(());
        }
        let bit = 1 << section as u8;
        if self.read_sections.fetch_or(bit, Relaxed) & bit == 0 {
            self.readahead.count_read(section);
        }
        self.part.scope.budget.check()?;
        Ok(self.memory.add(growth)?)
    }
}

impl Drop for ChargedRowGroup {
    fn drop(&mut self) {
        if let Some(key) = self.part.key.as_ref().filter(|_| self.spans.decoded().memory_bytes() > self.cached_bytes) {
            self.part.scope.cache.insert_columns(key, self.group, self.spans.decoded());
        }
    }
}

/// Returns the section that has the attributes of a level.
fn attribute_section(level: RowLevel) -> SpanSection {
    match level {
        RowLevel::Resource | RowLevel::Scope => SpanSection::Core,
        RowLevel::Span | RowLevel::Event | RowLevel::Link => SpanSection::Details,
    }
}

impl SpanColumns for ChargedRowGroup {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        self.spans.row_count(level)
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        let section = match (field, field.level()) {
            (NumberField::SpanId | NumberField::ParentId, _) => SpanSection::SpanIds,
            (_, RowLevel::Span) => SpanSection::Core,
            (_, level) => attribute_section(level),
        };
        self.charge(section, self.spans.numbers(field))
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        let column = self.spans.texts(field);
        // All metrics read the trace states. If these are equal, the header has them, and no details need prefetching.
        let is_inline = field == TextField::TraceState && column.as_ref().is_ok_and(|states| states.values.len() <= 1);
        let section =
            if field == TextField::Name || is_inline { SpanSection::Core } else { attribute_section(field.level()) };
        self.charge(section, column)
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        self.spans.attribute_keys()
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        self.charge(attribute_section(self.attribute_keys()[key].level), self.spans.attribute(key))
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        self.charge(attribute_section(level), self.spans.shapes(level))
    }

    fn may_have_text(&self, text: &str) -> ColumnResult<bool> {
        self.charge(SpanSection::Filters, self.spans.may_have_text(text))
    }
}

impl SpanTable for ChargedRowGroup {
    fn fragments(&self) -> ColumnResult<&[TraceFragment]> {
        self.charge(SpanSection::Core, self.spans.fragments())
    }

    fn tree(&self) -> ColumnResult<&SpanTree> {
        self.charge(SpanSection::Core, self.spans.tree())
    }
}
