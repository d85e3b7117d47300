//! One tenant's spans in a head part, segment or block, as one query sees them.

mod equal_spans;
pub(crate) mod index_lookup;
pub(crate) mod readahead;
pub(crate) mod repeats;
mod row_group;

use crate::budget::TraceBudget;
use crate::cache::{PartRow, TraceCache, TracePartKey};
use crate::error::{ReadResult, column_error};
use delete_filter::HiddenSpans;
use eval::source::SourceError;
use model::{TenantId, TimeRange};
use readahead::SectionReadahead;
use row_group::ChargedRowGroup;
use spans::{GatheredSpans, SpanColumns, SpanTable};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use traces::{SpanGroupMeta, TracePartReader, TraceStoreError};

/// What the parts of one tenant share within a query.
pub struct TracePartScope {
    pub tenant: TenantId,
    pub cache: Arc<TraceCache>,
    pub budget: Arc<dyn TraceBudget>,
    /// The spans that delete requests and shorter retentions select.
    pub hidden: HiddenSpans,
    /// Spans that start outside of this have passed the retention.
    pub retained: TimeRange,
}

#[derive(Clone)]
pub struct TracePart {
    /// `None` for a part that a leader has sent in a message. Nothing of it is cached.
    key: Option<Arc<TracePartKey>>,
    /// Is the same in all queries if it has a name, unless damaged row groups are left out.
    id: u64,
    reader: TracePartReader,
    /// The starts of its spans.
    starts: TimeRange,
    times: TimeRange,
    /// The starts of spans that sampling may have dropped without giving weights to others. Mostly empty.
    pub unweighed: TimeRange,
    scope: Arc<TracePartScope>,
    /// Sorted rows that are left out, because another row group has their spans.
    repeats: Vec<PartRow>,
}

impl TracePart {
    /// `object` names the head part, segment or block.
    pub fn new(object: Option<&str>, reader: TracePartReader, scope: Arc<TracePartScope>) -> TracePart {
        let key = object.map(|object| Arc::new(TracePartKey { object: object.into(), tenant: scope.tenant.clone() }));
        let starts = reader.row_groups().iter().map(|meta| meta.starts).fold(TimeRange::EMPTY, TimeRange::union);
        let times = reader.row_groups().iter().map(|meta| meta.times).fold(TimeRange::EMPTY, TimeRange::union);
        let id = match object {
            Some(name) => repeats::hash_of((name, reader.row_groups().len())),
            None => RandomState::new().hash_one(0),
        };
        TracePart { key, id, reader, starts, times, unweighed: TimeRange::EMPTY, scope, repeats: Vec::new() }
    }

    /// Returns the name of its object, or `None` if it was sent in a message.
    pub fn name(&self) -> Option<&str> {
        self.key.as_ref().map(|key| &*key.object)
    }

    /// Its rows include hidden ones.
    pub fn reader(&self) -> &TracePartReader {
        &self.reader
    }

    pub fn hidden(&self) -> &HiddenSpans {
        &self.scope.hidden
    }

    /// Returns the range of the starts of its spans.
    pub fn starts(&self) -> TimeRange {
        self.starts
    }

    /// Returns the range from the first start to the last end of its spans.
    pub fn times(&self) -> TimeRange {
        self.times
    }

    pub fn is_sampled(&self) -> bool {
        self.reader.is_weighed() || !self.unweighed.is_empty()
    }

    pub fn row_groups(&self) -> &[SpanGroupMeta] {
        self.reader.row_groups()
    }

    /// Opens the visible spans of a row group. Its columns are charged to the query until the table is dropped.
    pub fn row_group(self: &Arc<Self>, group: usize) -> Result<Arc<dyn SpanTable>, SourceError> {
        self.open_row_group(group, &Arc::default())
    }

    pub(crate) fn open_row_group(
        self: &Arc<Self>,
        group: usize,
        readahead: &Arc<SectionReadahead>,
    ) -> ReadResult<Arc<dyn SpanTable>> {
        let TracePartScope { budget, hidden, retained, .. } = &*self.scope;
        budget.check()?;
        let stored = Arc::new(ChargedRowGroup::open(self.clone(), group, readahead.clone())?);
        let starts = self.row_groups()[group].starts;
        let repeats = self.repeats_in(group);
        if starts.intersect(*retained) == starts && !hidden.may_hide(starts) && repeats.is_empty() {
            return Ok(stored);
        }

        let runs = hidden.visible_runs_without(&*stored, *retained, repeats.iter().map(|repeat| repeat.row));
        let Some(runs) = runs.map_err(column_error)? else { return Ok(stored) };
        let source: Arc<dyn SpanColumns> = stored;
        Ok(Arc::new(GatheredSpans::new(vec![source], runs).map_err(column_error)?))
    }

    /// Attributes an error of its reader to its object, so that the query can run again without it.
    pub fn read_error(&self, error: TraceStoreError) -> SourceError {
        let text = match self.name() {
            Some(name) if error.object().is_none() => format!("segment {name}: {error}"),
            _ => error.to_string(),
        };
        SourceError { reason: error.reason(), text, object: self.key.as_ref().map(|key| key.object.clone()) }
    }
}
