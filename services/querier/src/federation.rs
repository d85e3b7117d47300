//! The rows of one or several tenants as one source that also counts what it returns.
//!
//! With several tenants, every row gets the label `__tenant_id__`, which matchers can select on. A label that already
//! has that name becomes `original___tenant_id__`, as in Mimir. Only tenants that the request was admitted for are
//! queried, and only if the matchers allow them.

pub mod combined_limits;
mod log_source;
mod series_source;

use crate::error::QueryError;
use crate::read_control::parallel_reads::{ItemSender, MAX_PARALLEL_SOURCES, ParallelReads, map_in_parallel};
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::TenantScope;
use eval::source::SourceError;
use eval::tenant_label::{ORIGINAL_TENANT_LABEL, SplitMatchers, TENANT_LABEL};
use model::{Labels, Matcher, TenantId, TimeRange};
use std::collections::HashSet;
use std::sync::Arc;
use tokio::runtime::Handle;

/// The rows of one signal that a query can read. With a single tenant, rows get no additional label.
#[derive(Clone)]
pub struct FederatedRows<R> {
    tenants: Vec<R>,
    counters: Arc<ReadCounters>,
    runtime: Handle,
    budget: Arc<ReadBudget>,
}

impl<R: SignalReader> FederatedRows<R> {
    /// Must be called within the Tokio runtime.
    pub fn new(scopes: &[TenantScope], budget: Arc<ReadBudget>, counters: Arc<ReadCounters>) -> FederatedRows<R> {
        let tenants = scopes.iter().cloned().map(R::new).collect();
        FederatedRows { tenants, counters, runtime: Handle::current(), budget }
    }

    pub fn tenants(&self) -> impl Iterator<Item = &R> {
        self.tenants.iter()
    }

    /// Returns the tenant if there is only one: its rows need no label.
    fn single_tenant(&self) -> Option<&R> {
        match &*self.tenants {
            [only] => Some(only),
            _ => None,
        }
    }

    fn matching_tenants(&self, split: &SplitMatchers) -> Vec<&R> {
        self.tenants.iter().filter(|reader| split.may_match_tenant(&reader.rows().tenant)).collect()
    }

    /// Reads several tenants concurrently with `read`.
    fn read_tenants<T: Send + 'static>(
        &self,
        tenants: Vec<&R>,
        read: impl Fn(&R, &ItemSender<T>) + Send + Sync + 'static,
    ) -> ParallelReads<R, T> {
        let runtime = self.runtime.clone();
        ParallelReads::new(runtime, tenants.into_iter().cloned(), read)
    }

    /// Calls `read` for a few tenants at a time, and passes the results to `add` in their order.
    fn query_tenants<T: Send>(
        &self,
        tenants: Vec<&R>,
        read: impl Fn(&R) -> Result<T, QueryError> + Sync,
        mut add: impl FnMut(&TenantId, T),
    ) -> Result<(), QueryError> {
        let read_in_runtime = |reader: &&R| {
            let _within = self.runtime.enter();
            Ok(read(reader))
        };
        for round in tenants.chunks(MAX_PARALLEL_SOURCES) {
            for (reader, found) in round.iter().zip(map_in_parallel(round, |_| true, read_in_runtime)?) {
                add(&reader.rows().tenant, found?);
            }
        }
        Ok(())
    }

    /// Returns the label sets that match any of the selectors and have rows within the range. Without selectors, all
    /// match.
    pub fn matching_series(&self, selectors: &[Vec<Matcher>], range: TimeRange) -> Result<HashSet<Labels>, QueryError> {
        let all: &[Vec<Matcher>] = if selectors.is_empty() { &[Vec::new()] } else { selectors };
        let mut found = HashSet::new();
        for matchers in all {
            found.extend(self.series(matchers, range)?);
        }
        Ok(found)
    }

    /// Returns the label sets that have rows within the range.
    pub fn series(&self, matchers: &[Matcher], range: TimeRange) -> Result<HashSet<Labels>, QueryError> {
        if let Some(only) = self.single_tenant() {
            return only.series(matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        let read = |reader: &R| reader.series(&split.stored, range);
        let mut all = HashSet::new();
        self.query_tenants(self.matching_tenants(&split), read, |tenant, found| {
            all.extend(found.iter().filter_map(|labels| split.label_if_matching(labels, tenant)));
        })?;
        Ok(all)
    }

    /// Returns the sorted values of a label in series that match any of the selectors. Without selectors, all match. An
    /// empty `name` returns the names of all labels.
    pub fn label_values(
        &self,
        name: &str,
        selectors: &[Vec<Matcher>],
        range: TimeRange,
    ) -> Result<Vec<Box<str>>, QueryError> {
        let selectors = if selectors.is_empty() { &[Vec::new()][..] } else { selectors };
        let all = selectors.iter().map(|matchers| self.matching_values(name, matchers, range));
        Ok(merge_values(all.collect::<Result<_, _>>()?))
    }

    fn matching_values(&self, name: &str, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Box<str>>, QueryError> {
        if let Some(only) = self.single_tenant() {
            return only.label_values(name, matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        if name.is_empty() {
            let found = self.series(matchers, range)?;
            let names: HashSet<&str> = found.iter().flat_map(Labels::iter).map(|(name, _)| name).collect();
            return Ok(merge_values(vec![names.into_iter().map(Box::from).collect()]));
        }
        if name == TENANT_LABEL || name == ORIGINAL_TENANT_LABEL || split.filters_rows() {
            let found = self.series(matchers, range)?;
            return Ok(merge_values(vec![found.iter().filter_map(|labels| labels.get(name).map(Box::from)).collect()]));
        }

        let read = |reader: &R| reader.label_values(name, &split.stored, range);
        let mut lists = Vec::new();
        self.query_tenants(self.matching_tenants(&split), read, |_, values| lists.push(values))?;
        Ok(merge_values(lists))
    }
}

/// Returns all values sorted, without duplicates.
fn merge_values(mut lists: Vec<Vec<Box<str>>>) -> Vec<Box<str>> {
    let mut all = lists.pop().unwrap_or_default();
    lists.into_iter().for_each(|list| all.extend(list));
    all.sort_unstable();
    all.dedup();
    all
}

/// Sends one tenant's rows until the receiver is dropped.
fn send_rows<T>(rows: Result<impl Iterator<Item = Result<T, SourceError>>, SourceError>, sender: &ItemSender<T>) {
    match rows {
        Err(error) => sender.send(Err(error.into())),
        Ok(mut rows) => rows.all(|row| sender.send(row.map_err(QueryError::from))),
    };
}
