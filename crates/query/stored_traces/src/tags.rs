//! Lists the names and values of attributes, for editors and filters.
//!
//! The newest row groups are read first, and a list ends when it is full.

pub(crate) mod values;

use crate::error::{ReadResult, column_error};
use crate::scan::part_set::PartSet;
use crate::source::TraceSource;
use crate::visit::{SpanVisitor, scan_spans, scan_spans_of_traces};
use eval::source::SourceError;
use model::{TimeRange, lock};
use spans::{ColumnResult, NumberField, RowLevel, SpanTable, row_starts};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use traceql::SpansetPipeline;

/// The most text in a list. It keeps an answer below the 4 MiB that gRPC clients accept.
const MAX_LIST_BYTES: usize = 2 << 20;
/// The bytes that an entry of a list takes besides its text.
const TAG_OVERHEAD_BYTES: usize = 16;

#[derive(Debug, Clone, Copy)]
pub struct TagOptions<'p> {
    /// Only the spans that it selects count.
    pub filter: Option<&'p SpansetPipeline>,
    /// Only the spans that start in it count.
    pub range: TimeRange,
    /// The maximum number of values, or of names for each level.
    pub limit: usize,
}

/// Reads the spans that [`TagOptions`] select.
struct TagScan<'s> {
    parts: PartSet<'s>,
    options: &'s TagOptions<'s>,
    needs_whole_traces: bool,
}

impl<'s> TagScan<'s> {
    fn open(source: &'s dyn TraceSource, options: &'s TagOptions<'s>, is_trace_tag: bool) -> ReadResult<TagScan<'s>> {
        let needs_whole_traces = is_trace_tag || options.filter.is_some_and(SpansetPipeline::needs_whole_traces);
        let open = if needs_whole_traces { PartSet::for_traces } else { PartSet::for_spans };
        Ok(TagScan { parts: open(source, options.range)?, options, needs_whole_traces })
    }

    fn run(&self, visit: &SpanVisitor<'_>) -> ReadResult<()> {
        let scan = if self.needs_whole_traces { scan_spans_of_traces } else { scan_spans };
        scan(&self.parts, self.options.filter, self.options.range, visit)
    }

    fn stop(&self) {
        self.parts.cutoff.raise(i64::MAX);
    }
}

/// Returns the names of the attributes of each level that has any.
pub fn tag_names(
    source: &dyn TraceSource,
    options: &TagOptions<'_>,
) -> Result<BTreeMap<RowLevel, BTreeSet<String>>, SourceError> {
    let scan = TagScan::open(source, options, false)?;
    let list = Mutex::new(TagNameList { limit: options.limit, names: BTreeMap::new(), bytes: 0 });
    scan.run(&|table, spans| {
        let keys = table.attribute_keys();
        // Most row groups have no new name, and none of their columns is read.
        let new_levels: BTreeSet<RowLevel> = {
            let list = lock(&list);
            keys.iter().filter(|key| list.wants(key.level, &key.name)).map(|key| key.level).collect()
        };
        for level in new_levels {
            let used = used_keys(table, level, spans).map_err(column_error)?;
            let mut list = lock(&list);
            used.into_iter().for_each(|key| list.add(level, &keys[key as usize].name));
        }
        Ok(())
    })?;
    Ok(list.into_inner().unwrap_or_else(PoisonError::into_inner).names)
}

struct TagNameList {
    limit: usize,
    names: BTreeMap<RowLevel, BTreeSet<String>>,
    bytes: usize,
}

impl TagNameList {
    fn wants(&self, level: RowLevel, name: &str) -> bool {
        let names = self.names.get(&level);
        let has_room = names.map_or(0, BTreeSet::len) < self.limit && self.bytes + name.len() <= MAX_LIST_BYTES;
        has_room && names.is_none_or(|names| !names.contains(name))
    }

    fn add(&mut self, level: RowLevel, name: &str) {
        if self.wants(level, name) {
            self.bytes += name.len() + TAG_OVERHEAD_BYTES;
            self.names.entry(level).or_default().insert(name.to_owned());
        }
    }
}

/// Returns the positions of the keys that some spans have on a level.
fn used_keys(table: &dyn SpanTable, level: RowLevel, spans: &[u32]) -> ColumnResult<BTreeSet<u32>> {
    let shapes = table.shapes(level)?;
    let mut is_used = vec![false; shapes.shapes.len()];
    level_rows(table, level, spans)?.into_iter().for_each(|row| is_used[shapes.codes[row as usize] as usize] = true);
    Ok(shapes.shapes.iter().zip(is_used).filter(|(_, is_used)| *is_used).flat_map(|(keys, _)| keys).copied().collect())
}

/// Returns the rows of a level that belong to some spans. A resource or scope is repeated.
fn level_rows(table: &dyn SpanTable, level: RowLevel, spans: &[u32]) -> ColumnResult<Vec<u32>> {
    let referenced = |field| -> ColumnResult<Vec<u32>> {
        let references = table.numbers(field)?;
        Ok(spans.iter().map(|span| references[*span as usize] as u32).collect())
    };
    let contained = |count| -> ColumnResult<Vec<u32>> {
        let starts = row_starts(table.numbers(count)?);
        Ok(spans.iter().flat_map(|span| starts[*span as usize]..starts[*span as usize + 1]).collect())
    };
    match level {
        RowLevel::Span => Ok(spans.to_vec()),
        RowLevel::Resource => referenced(NumberField::Resource),
        RowLevel::Scope => referenced(NumberField::Scope),
        RowLevel::Event => contained(NumberField::EventCount),
        RowLevel::Link => contained(NumberField::LinkCount),
    }
}
