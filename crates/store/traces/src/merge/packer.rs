//! Combines small tables and divides large ones, so that row groups have about the usual size.

use super::fragment_runs;
use super::owned_spans::OwnedSpans;
use crate::EncodedRowGroup;
use crate::settings::{MAX_GROUP_KEYS, TraceStoreSettings};
use spans::{AttributeKey, ColumnResult, GatheredSpans, RowLevel, SpanColumns, SpanRun, SpanTable};
use std::collections::HashSet;
use std::sync::Arc;

/// Never divides a fragment.
pub struct RowGroupPacker {
    settings: TraceStoreSettings,
    pending: Vec<Arc<OwnedSpans>>,
    pending_spans: u64,
    pending_bytes: u64,
    pending_keys: HashSet<AttributeKey>,
    duplicates: u64,
}

impl RowGroupPacker {
    pub fn new(settings: &TraceStoreSettings) -> RowGroupPacker {
        RowGroupPacker {
            settings: settings.clone(),
            pending: Vec::new(),
            pending_spans: 0,
            pending_bytes: 0,
            pending_keys: HashSet::new(),
            duplicates: 0,
        }
    }

    /// The number of spans that were dropped as equal to another.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Whether a stored row group is large enough to be copied as it is.
    pub fn is_worth_copying(&self, group: &EncodedRowGroup, table: &dyn SpanTable) -> bool {
        self.is_nearly_full(group.meta().spans.into(), group.meta().raw_bytes, table.attribute_keys().len())
    }

    fn is_nearly_full(&self, spans: u64, bytes: u64, keys: usize) -> bool {
        let nears = |used: u64, limit: u64| used >= limit - limit / 4;
        nears(spans, self.settings.group_rows.into())
            || nears(bytes, self.settings.row_group.0)
            || nears(keys as u64, MAX_GROUP_KEYS as u64)
    }

    /// Adds the spans of a table. Returns the row groups that are complete.
    pub fn push(&mut self, table: Arc<dyn SpanTable>) -> ColumnResult<Vec<Arc<dyn SpanTable>>> {
        let mut complete = Vec::new();
        for piece in self.divide(table)? {
            let copy = OwnedSpans::copy(&*piece)?;
            self.pending_spans += copy.span_count() as u64;
            self.pending_bytes += copy.memory_bytes();
            self.pending_keys.extend(copy.attribute_keys().iter().cloned());
            self.pending.push(Arc::new(copy));
            if self.is_nearly_full(self.pending_spans, self.pending_bytes, self.pending_keys.len()) {
                complete.extend(self.take_pending()?);
            }
        }
        Ok(complete)
    }

    /// Returns tables of similar size that are not empty.
    fn divide(&self, table: Arc<dyn SpanTable>) -> ColumnResult<Vec<Arc<dyn SpanTable>>> {
        let spans = table.row_count(RowLevel::Span)?;
        let group_rows = (self.settings.group_rows as usize).max(1);
        if spans <= group_rows + group_rows / 2 {
            return Ok(if spans == 0 { Vec::new() } else { vec![table] });
        }
        let piece_rows = spans.div_ceil(spans.div_ceil(group_rows)) as u32;
        let gather = |runs: &[SpanRun]| -> ColumnResult<Arc<dyn SpanTable>> {
            Ok(Arc::new(GatheredSpans::new(vec![table.clone()], runs.to_vec())?))
        };
        let runs = fragment_runs(&*table, 0)?;
        runs.chunk_by(|a, b| a.rows.start / piece_rows == b.rows.start / piece_rows).map(gather).collect()
    }

    /// Returns the spans that wait for more as one row group, if there are any.
    pub fn take_pending(&mut self) -> ColumnResult<Option<Arc<dyn SpanTable>>> {
        let pending = std::mem::take(&mut self.pending);
        let spans = std::mem::take(&mut self.pending_spans);
        self.pending_bytes = 0;
        self.pending_keys.clear();
        if pending.len() <= 1 {
            return Ok(pending.into_iter().next().map(|only| only as Arc<dyn SpanTable>));
        }
        let mut runs = Vec::new();
        for (source, table) in (0..).zip(&pending) {
            runs.extend(fragment_runs(&**table, source)?);
        }
        let sources = pending.into_iter().map(|table| table as Arc<dyn SpanColumns>).collect();
        let table = GatheredSpans::new(sources, runs)?;
        self.duplicates += spans - table.row_count(RowLevel::Span)? as u64;
        Ok(Some(Arc::new(table)))
    }
}
