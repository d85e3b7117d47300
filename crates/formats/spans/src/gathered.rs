//! A table of chosen rows of other columns. It copies a column only when that is requested.

mod copying;
mod ordering;

use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes, row_starts};
use crate::dictionary::DictionaryColumn;
use crate::fields::{NumberField, RowLevel, TextField};
use crate::ids::TraceId;
use crate::table::{ColumnResult, SpanColumns, SpanTable, SpanTree, TraceFragment, get_or_load};
use copying::{ABSENT, SourceRow};
use hashbrown::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

const LEVELS: usize = RowLevel::ALL.len();

/// Consecutive spans of one trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpanRun {
    /// The position of the columns that have them.
    pub source: u32,
    pub trace_id: TraceId,
    pub rows: Range<u32>,
}

impl SpanRun {
    pub fn of_fragment(source: u32, fragment: &TraceFragment) -> SpanRun {
        SpanRun { source, trace_id: fragment.id, rows: fragment.rows.clone() }
    }
}

pub struct GatheredSpans {
    sources: Vec<Arc<dyn SpanColumns>>,
    fragments: Vec<TraceFragment>,
    tree: SpanTree,
    spans: Vec<SourceRow>,
    keys: Vec<AttributeKey>,
    /// For each source, the position in `keys` of each of its keys.
    own_keys: Vec<Vec<u32>>,
    /// For each key, the sources that have it and its position there.
    source_keys: Vec<Vec<(u32, u32)>>,
    /// For the levels other than spans.
    selections: [OnceLock<LevelSelection>; LEVELS],
    /// For each level and source, the row here of each of its rows, or [`ABSENT`].
    own_rows: [OnceLock<Vec<Vec<u32>>>; LEVELS],
    numbers: [OnceLock<Vec<i64>>; NumberField::ALL.len()],
    texts: [OnceLock<DictionaryColumn>; TextField::ALL.len()],
    attributes: Vec<OnceLock<AttributeColumn>>,
    shapes: [OnceLock<AttributeShapes>; LEVELS],
}

#[derive(Default)]
struct LevelSelection {
    rows: Vec<SourceRow>,
    /// For resources and scopes, the row of each span's.
    span_references: Vec<i64>,
}

impl GatheredSpans {
    /// Joins the runs of each trace into one fragment. Spans that are equal in all fields are kept once.
    ///
    /// # Panics
    /// If a run names a source or a row that does not exist.
    pub fn new(sources: Vec<Arc<dyn SpanColumns>>, runs: Vec<SpanRun>) -> ColumnResult<GatheredSpans> {
        let ordering::OrderedSpans { spans, parents, fragments } = ordering::order_spans(&sources, &runs)?;
        let mut positions: HashMap<&AttributeKey, u32> = HashMap::new();
        let mut keys = Vec::new();
        let mut source_keys: Vec<Vec<(u32, u32)>> = Vec::new();
        let mut own_keys = vec![Vec::new(); sources.len()];
        for (source, columns) in sources.iter().enumerate() {
            for (source_key, key) in columns.attribute_keys().iter().enumerate() {
                let own = *positions.entry(key).or_insert_with(|| {
                    keys.push(key.clone());
                    source_keys.push(Vec::new());
                    keys.len() as u32 - 1
                });
                source_keys[own as usize].push((source as u32, source_key as u32));
                own_keys[source].push(own);
            }
        }
        drop(positions);
        Ok(GatheredSpans {
            attributes: keys.iter().map(|_| OnceLock::new()).collect(),
            tree: SpanTree::from_parents(parents),
            selections: Default::default(),
            own_rows: Default::default(),
            numbers: Default::default(),
            texts: Default::default(),
            shapes: Default::default(),
            sources,
            fragments,
            spans,
            keys,
            own_keys,
            source_keys,
        })
    }

    /// Replaces the flags of all spans.
    pub fn set_flags(&mut self, flags: Vec<i64>) {
        self.numbers[NumberField::Flags as usize] = flags.into();
    }

    /// Returns the source of a span, and its row there.
    pub fn source_of(&self, row: u32) -> (u32, u32) {
        let SourceRow { source, row } = self.spans[row as usize];
        (source, row)
    }

    fn each_source<'s, T>(&'s self, read: impl Fn(&'s dyn SpanColumns) -> ColumnResult<T>) -> ColumnResult<Vec<T>> {
        self.sources.iter().map(|source| read(&**source)).collect()
    }

    fn rows(&self, level: RowLevel) -> ColumnResult<&[SourceRow]> {
        if level == RowLevel::Span { Ok(&self.spans) } else { Ok(&self.selection(level)?.rows) }
    }

    fn selection(&self, level: RowLevel) -> ColumnResult<&LevelSelection> {
        get_or_load(&self.selections[level as usize], || match level {
            RowLevel::Span => Ok(LevelSelection::default()),
            RowLevel::Event => self.select_children(NumberField::EventCount),
            RowLevel::Link => self.select_children(NumberField::LinkCount),
            RowLevel::Resource => self.select_origins(NumberField::Resource, NumberField::ResourceHash),
            RowLevel::Scope => self.select_origins(NumberField::Scope, NumberField::ScopeHash),
        })
    }

    fn select_children(&self, count: NumberField) -> ColumnResult<LevelSelection> {
        let starts = self.each_source(|source| Ok(row_starts(source.numbers(count)?)))?;
        let mut selection = LevelSelection::default();
        for &SourceRow { source, row } in &self.spans {
            let starts = &starts[source as usize];
            selection
                .rows
                .extend((starts[row as usize]..starts[row as usize + 1]).map(|row| SourceRow { source, row }));
        }
        Ok(selection)
    }

    /// Selects the resources or scopes that the spans refer to, equal ones once.
    fn select_origins(&self, reference: NumberField, hash: NumberField) -> ColumnResult<LevelSelection> {
        let references = self.each_source(|source| source.numbers(reference))?;
        let hashes = self.each_source(|source| source.numbers(hash))?;
        let mut by_hash = HashMap::new();
        let mut own_rows: Vec<Vec<u32>> = hashes.iter().map(|hashes| vec![ABSENT; hashes.len()]).collect();
        let mut selection = LevelSelection::default();
        for &SourceRow { source, row } in &self.spans {
            let row = references[source as usize][row as usize] as u32;
            let own = &mut own_rows[source as usize][row as usize];
            if *own == ABSENT {
                *own = *by_hash.entry(hashes[source as usize][row as usize]).or_insert_with(|| {
                    selection.rows.push(SourceRow { source, row });
                    selection.rows.len() as u32 - 1
                });
            }
            selection.span_references.push(i64::from(*own));
        }
        Ok(selection)
    }

    fn own_rows(&self, level: RowLevel) -> ColumnResult<&Vec<Vec<u32>>> {
        get_or_load(&self.own_rows[level as usize], || {
            let mut own_rows = self.each_source(|source| Ok(vec![ABSENT; source.row_count(level)?]))?;
            for (own, from) in self.rows(level)?.iter().enumerate() {
                own_rows[from.source as usize][from.row as usize] = own as u32;
            }
            Ok(own_rows)
        })
    }
}

impl SpanColumns for GatheredSpans {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        Ok(self.rows(level)?.len())
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        Ok(match field {
            NumberField::Resource => &self.selection(RowLevel::Resource)?.span_references,
            NumberField::Scope => &self.selection(RowLevel::Scope)?.span_references,
            _ => get_or_load(&self.numbers[field as usize], || {
                let columns = self.each_source(|source| source.numbers(field))?;
                ColumnResult::Ok(copying::copy_numbers(&columns, self.rows(field.level())?))
            })?,
        })
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        get_or_load(&self.texts[field as usize], || {
            let columns = self.each_source(|source| source.texts(field))?;
            Ok(copying::copy_dictionary(&columns, self.rows(field.level())?))
        })
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        &self.keys
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        get_or_load(&self.attributes[key], || {
            let AttributeKey { level, value_type, .. } = self.keys[key];
            let own_rows = self.own_rows(level)?;
            let mut columns = Vec::new();
            for &(source, source_key) in &self.source_keys[key] {
                let column = self.sources[source as usize].attribute(source_key as usize)?;
                columns.push((column, &own_rows[source as usize][..]));
            }
            Ok(copying::copy_attribute(value_type, &columns))
        })
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        get_or_load(&self.shapes[level as usize], || {
            let shapes = self.each_source(|source| source.shapes(level))?;
            Ok(copying::copy_shapes(&shapes, &self.own_keys, self.rows(level)?))
        })
    }
}

impl SpanTable for GatheredSpans {
    fn fragments(&self) -> ColumnResult<&[TraceFragment]> {
        Ok(&self.fragments)
    }

    fn tree(&self) -> ColumnResult<&SpanTree> {
        Ok(&self.tree)
    }
}
