//! Finds and opens the parts from which the crate `stored_traces` answers queries.
//!
//! Leaders encode their pending spans when they are asked, so heads, segments and blocks are all read as parts.

pub mod inline_part;
pub mod shared_scans;
pub mod trace_reader;

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_reads::map_tenants;
use crate::rows::tenant_rows::TenantScope;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use eval::threads::SpareThreads;
use model::{QueryMemory, TimeRange, lock};
use spans::TraceId;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stored_traces::{TraceBudget, TracePart, TraceSource};
use trace_reader::TraceReader;

const UNWEIGHED_SPANS: &str =
    "traces that sampling has dropped are not counted, because limits.traces.sampling.share was 0 or was not recorded";

/// The spans of one or several tenants. Spans of different tenants with the same trace id form one trace.
#[derive(Clone)]
pub struct TraceRows {
    tenants: Vec<TraceReader>,
    budget: Arc<ReadBudget>,
    spare_threads: Arc<SpareThreads>,
    /// A query that looks up many traces asks the heads only once, unless period indexes narrow each lookup.
    opened: Arc<Mutex<Option<OpenedParts>>>,
}

#[derive(Clone)]
struct OpenedParts {
    range: TimeRange,
    parts: Vec<Arc<TracePart>>,
}

impl TraceRows {
    pub fn new(scopes: &[TenantScope], budget: Arc<ReadBudget>, spare_threads: Arc<SpareThreads>) -> TraceRows {
        let tenants = scopes.iter().cloned().map(TraceReader::new).collect();
        TraceRows { tenants, budget, spare_threads, opened: Arc::default() }
    }

    /// Must be called before a query runs again, since one of its parts could not be read.
    pub fn forget_parts(&self) {
        *lock(&self.opened) = None;
    }

    fn open_parts(&self, range: TimeRange, trace: Option<TraceId>) -> Result<Vec<Arc<TracePart>>, SourceError> {
        let opened = lock(&self.opened).clone();
        let range = opened.as_ref().map_or(range, |opened| opened.range.union(range));
        if let Some(opened) = opened.filter(|opened| opened.range == range) {
            return Ok(opened.parts);
        }

        let selected = self.map_tenants(range, |tenant| tenant.select_parts(range, trace))?;
        let is_narrowed = selected.iter().any(|own| own.is_narrowed);
        let parts: Vec<_> = selected.into_iter().flat_map(|own| own.parts).collect();
        if !is_narrowed {
            *lock(&self.opened) = Some(OpenedParts { range, parts: parts.clone() });
        }
        Ok(parts)
    }

    /// Returns whether figures from the rows of a range need the weights of sampling. If some lack them, the answer is
    /// partial.
    pub fn check_sampling(&self, parts: &[Arc<TracePart>], starts: TimeRange) -> Result<bool, SourceError> {
        if parts.iter().any(|part| part.unweighed.overlaps(starts)) {
            self.tenants.iter().try_for_each(|tenant| tenant.rows().partial.add_accepted_loss(UNWEIGHED_SPANS))?;
        }
        Ok(parts.iter().any(|part| part.is_sampled()))
    }

    /// Calls `read` for each tenant, and returns the results in their order. See [`map_tenants`].
    pub fn map_tenants<'r, T: Send>(
        &'r self,
        range: TimeRange,
        read: impl Fn(&'r TraceReader) -> Result<T, QueryError> + Sync,
    ) -> Result<Vec<T>, QueryError> {
        map_tenants(&Vec::from_iter(&self.tenants), TraceReader::rows, range, read)
    }

    /// Returns the warnings about spans that the query has left out so far.
    pub fn warnings(&self) -> Vec<String> {
        let all: BTreeSet<String> = self.tenants.iter().flat_map(|tenant| tenant.rows().partial.warnings()).collect();
        all.into_iter().collect()
    }
}

impl TraceSource for TraceRows {
    fn parts(&self, range: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError> {
        self.open_parts(range, None)
    }

    fn parts_of_trace(&self, id: TraceId, range: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError> {
        self.open_parts(range, Some(id))
    }

    fn max_trace_duration(&self) -> Duration {
        self.tenants.iter().map(|tenant| tenant.rows().limits.traces.max_duration).max().unwrap_or_default()
    }

    fn budget(&self) -> Arc<dyn TraceBudget> {
        self.budget.clone()
    }

    fn eval_budget(&self) -> EvalBudget<'_> {
        self.budget.eval_budget()
    }

    fn spare_threads(&self) -> &SpareThreads {
        &*self.spare_threads
    }
}

impl TraceBudget for ReadBudget {
    fn check(&self) -> Result<(), SourceError> {
        Ok(ReadBudget::check(self)?)
    }

    fn account(&self) -> &Arc<QueryMemory> {
        ReadBudget::account(self)
    }
}
