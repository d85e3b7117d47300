//! The rows of one or several tenants as one source that also counts what it returns.
//!
//! With several tenants, every row gets the label `__tenant_id__`, which matchers can select on. A label that already
//! has that name becomes `original___tenant_id__`, as in Mimir. Only tenants that the request was admitted for are
//! queried, and only if the matchers allow them.

pub mod combined_limits;
mod incomplete_counts;
pub mod series_plans;
mod series_source;
mod tenant_selection;

use crate::error::QueryError;
use crate::federation::tenant_selection::TenantSelection;
use crate::log_execution::read_observers::ReadObservers;
use crate::log_reader::{LogReader, PlannedLogs};
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_reads::map_tenants;
use crate::rows::tenant_rows::TenantScope;
use eval::tenant_label::{ORIGINAL_TENANT_LABEL, TENANT_LABEL};
use model::{Labels, Matcher, TimeRange};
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
        let has_other_tenants = scopes.len() > 1;
        let tenants = scopes.iter().map(|scope| R::new(TenantScope { has_other_tenants, ..scope.clone() })).collect();
        FederatedRows { tenants, counters, runtime: Handle::current(), budget }
    }

    pub fn tenants(&self) -> impl Iterator<Item = &R> {
        self.tenants.iter()
    }

    /// Calls `read` for each tenant, and returns the results in their order. See [`map_tenants`].
    pub fn map_tenants<T: Send>(
        &self,
        range: TimeRange,
        read: impl Fn(&R) -> Result<T, QueryError> + Sync,
    ) -> Result<Vec<T>, QueryError> {
        map_tenants(&Vec::from_iter(&self.tenants), R::rows, range, read)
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
        let tenants = TenantSelection::new(&self.tenants, matchers);
        let mut found = tenants.map(range, |reader| {
            let stored = reader.series(tenants.stored_matchers(), range)?;
            if !tenants.adds_label {
                return Ok(stored);
            }
            Ok(stored.into_iter().filter_map(|labels| tenants.label_if_matching(labels, reader)).collect())
        })?;
        let mut all = found.pop().unwrap_or_default();
        all.extend(found.into_iter().flatten());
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

    /// Returns the values in any order, and some several times.
    fn matching_values(&self, name: &str, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Box<str>>, QueryError> {
        let tenants = TenantSelection::new(&self.tenants, matchers);
        if tenants.adds_label && (name == ORIGINAL_TENANT_LABEL || tenants.split.filters_rows()) {
            // That label comes from either of two stored ones, so only whole label sets show it.
            let found = self.series(matchers, range)?;
            let mut values = HashSet::new();
            for labels in &found {
                match name {
                    "" => values.extend(labels.iter().map(|(name, _)| name)),
                    name => values.extend(labels.get(name)),
                }
            }
            return Ok(values.into_iter().map(Box::from).collect());
        }

        let read = |reader: &R| {
            let stored_values = |name| reader.label_values(name, tenants.stored_matchers(), range);
            match name {
                "" if tenants.adds_label => Ok(add_tenant_name(stored_values("")?)),
                TENANT_LABEL if tenants.adds_label => {
                    let has_series = !stored_values("")?.is_empty();
                    Ok(if has_series { vec![reader.rows().tenant.as_str().into()] } else { Vec::new() })
                }
                name => stored_values(name),
            }
        };
        Ok(tenants.map(range, read)?.into_iter().flatten().collect())
    }
}

impl FederatedRows<LogReader> {
    /// Returns the lines of all tenants, for the LogQL engine.
    pub fn lines(&self) -> PlannedLogs {
        let tenants = self.tenants.iter().map(|reader| reader.rows().clone()).collect();
        PlannedLogs {
            tenants,
            observers: ReadObservers { counters: self.counters.clone(), ..ReadObservers::default() },
        }
    }
}

/// Returns the names that labels have once the tenant's label is added to their series.
fn add_tenant_name(mut names: Vec<Box<str>>) -> Vec<Box<str>> {
    if names.iter().any(|name| &**name == TENANT_LABEL) {
        names.push(ORIGINAL_TENANT_LABEL.into());
    } else if !names.is_empty() {
        names.push(TENANT_LABEL.into());
    }
    names
}

/// Returns all values sorted, without duplicates.
fn merge_values(mut lists: Vec<Vec<Box<str>>>) -> Vec<Box<str>> {
    let mut all = lists.pop().unwrap_or_default();
    lists.into_iter().for_each(|list| all.extend(list));
    all.sort_unstable();
    all.dedup();
    all
}
