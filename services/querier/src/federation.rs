//! The rows of one or several tenants as one source that also counts what it returns.
//!
//! With several tenants, every row gets the label `__tenant_id__`, which matchers can select on. A label that already
//! has that name becomes `original___tenant_id__`, as in Mimir. Only tenants that the request was admitted for are
//! queried, and only if the matchers allow them.

use crate::error::QueryError;
use crate::metric_rows::closed_range::ClosedRange;
use crate::metric_rows::series_partitions::MinSizeIter;
use crate::read_control::parallel_reads::{ItemSender, MAX_PARALLEL_SOURCES, ParallelReads};
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantRows;
use eval::source::{
    LocalRows, LogSelection, LogSource, PageIter, PageScans, PushdownPlan, RemoteResults, RemoteTasks, RowProducer,
    SelectHints, SeriesIter, SeriesSource, SourceError, produce_pages,
};
use futures::stream::{self, StreamExt, TryStreamExt};
use model::{Exemplar, Labels, LabelsBuilder, Matcher, MetricMetadata, Signal, TenantId, TimeRange};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess, TenantLimits};
use tokio::runtime::Handle;

/// The label with a row's tenant.
const TENANT_LABEL: &str = "__tenant_id__";
/// The new name of a row's own label of that name.
const ORIGINAL_TENANT_LABEL: &str = "original___tenant_id__";

/// The rows that one query can read. With a single tenant, rows get no additional label.
#[derive(Clone)]
pub struct FederatedRows {
    tenants: Vec<TenantRows>,
    pub counters: Arc<ReadCounters>,
    runtime: Handle,
    budget: Arc<ReadBudget>,
}

/// A selector, split into matchers that the store evaluates and matchers on the labels added here.
struct SplitMatchers {
    stored: Vec<Matcher>,
    added: Vec<Matcher>,
}

impl SplitMatchers {
    fn new(matchers: &[Matcher]) -> SplitMatchers {
        let is_added = |m: &&Matcher| m.name == TENANT_LABEL || m.name == ORIGINAL_TENANT_LABEL;
        let (added, stored) = matchers.iter().partition::<Vec<&Matcher>, _>(is_added);
        let owned = |all: Vec<&Matcher>| all.into_iter().cloned().collect();
        SplitMatchers { stored: owned(stored), added: owned(added) }
    }

    fn may_match_tenant(&self, tenant: &TenantId) -> bool {
        self.added.iter().filter(|m| m.name == TENANT_LABEL).all(|m| m.matches(tenant.as_str()))
    }

    /// Returns the labels with the tenant's label, if they match the matchers on added labels.
    fn label_if_matching(&self, labels: &Labels, tenant: &TenantId) -> Option<Labels> {
        let labels = add_tenant_label(labels, tenant);
        Matcher::all_match(&self.added, &labels).then_some(labels)
    }

    /// Whether the added labels must be checked for each row, and not only for each tenant.
    fn filters_rows(&self) -> bool {
        self.added.iter().any(|m| m.name == ORIGINAL_TENANT_LABEL)
    }
}

fn add_tenant_label(labels: &Labels, tenant: &TenantId) -> Labels {
    let mut builder = LabelsBuilder::from(labels);
    if let Some(own) = labels.get(TENANT_LABEL) {
        builder.set(ORIGINAL_TENANT_LABEL, own);
    }
    builder.set(TENANT_LABEL, tenant.as_str());
    builder.build()
}

/// Combines the limits of all tenants of a query: the strictest value of each limit.
pub fn combine_limits(admitted: &[TenantAccess<ReadAccess>]) -> Arc<TenantLimits> {
    let all = || admitted.iter().map(|admitted| &**admitted.limits());
    let (Some(first), true) = (admitted.first(), admitted.len() > 1) else {
        return admitted.first().map(|only| only.limits().clone()).unwrap_or_default();
    };
    let mut limits = (**first.limits()).clone();
    for other in all() {
        limits.query_memory = limits.query_memory.min(other.query_memory);
        limits.query_bytes = limits.query_bytes.min(other.query_bytes);
        limits.query_timeout = limits.query_timeout.min(other.query_timeout);
        limits.max_query_range = limits.max_query_range.into_iter().chain(other.max_query_range).min();
        limits.max_log_rows = limits.max_log_rows.min(other.max_log_rows);
    }
    limits.promql_experimental = all().all(|limits| limits.promql_experimental);
    limits.delayed_name_removal = all().all(|limits| limits.delayed_name_removal);
    Arc::new(limits)
}

impl FederatedRows {
    /// Must be called within the Tokio runtime.
    pub fn new(tenants: Vec<TenantRows>, budget: Arc<ReadBudget>) -> FederatedRows {
        FederatedRows { tenants, counters: Arc::default(), runtime: Handle::current(), budget }
    }

    /// Returns these rows with detected levels for lines without one.
    pub fn with_levels(&self) -> FederatedRows {
        let mut rows = self.clone();
        rows.tenants.iter_mut().for_each(|rows| rows.add_levels = true);
        rows
    }

    /// Returns the number of requests to the object store so far, the bytes read by them, and the bytes read from
    /// caches.
    pub fn object_read_counts(&self) -> [u64; 3] {
        let tally = self.budget.tally();
        [tally.requests(), tally.bytes(), tally.cached_bytes()]
    }

    /// Returns the names of all tenants in the format of `X-Scope-OrgID`.
    pub fn tenant_names(&self) -> String {
        self.tenants.iter().map(|rows| rows.tenant.as_str()).collect::<Vec<_>>().join("|")
    }

    pub fn tenants(&self) -> impl Iterator<Item = &TenantRows> {
        self.tenants.iter()
    }

    /// Returns the closed part of these rows within a range, or `None` if that is not known for a tenant. Blocks.
    pub fn restrict_to_closed(&self, range: TimeRange) -> Result<Option<FederatedRows>, QueryError> {
        let asked =
            stream::iter(&self.tenants).map(|rows| rows.find_closed_range(range)).buffered(MAX_PARALLEL_SOURCES);
        let found: Vec<Option<ClosedRange>> = self.runtime.block_on(asked.try_collect())?;
        let mut tenants = Vec::with_capacity(self.tenants.len());
        for (rows, closed) in self.tenants.iter().zip(found) {
            let Some(closed) = closed else { return Ok(None) };
            tenants.push(TenantRows { closed: Some(Arc::new(closed)), ..rows.clone() });
        }
        let counters = self.counters.clone();
        let runtime = self.runtime.clone();
        let budget = self.budget.clone();
        Ok(Some(FederatedRows { tenants, counters, runtime, budget }))
    }

    /// Returns the tenant if there is only one: its rows need no label.
    fn single_tenant(&self) -> Option<&TenantRows> {
        match &*self.tenants {
            [only] => Some(only),
            _ => None,
        }
    }

    fn matching_tenants(&self, split: &SplitMatchers) -> Vec<&TenantRows> {
        self.tenants.iter().filter(|rows| split.may_match_tenant(&rows.tenant)).collect()
    }

    fn count_series<'a>(&'a self, series: SeriesIter<'a>) -> SeriesIter<'a> {
        let least = series.size_hint().0;
        Box::new(MinSizeIter::new(least, self.counters.counting_series(self.budget.check_each(series))))
    }

    fn count_pages<'a>(&'a self, pages: PageIter<'a>) -> PageIter<'a> {
        Box::new(self.budget.check_each(pages).inspect(|page| self.counters.count_page(page)))
    }

    fn wrap_producers<'a>(&'a self, runs: Vec<RowProducer<'a>>) -> Vec<RowProducer<'a>> {
        runs.into_iter().map(|run| self.counters.wrap_producer(run, &self.budget)).collect()
    }

    /// Reads several tenants concurrently with `read`.
    fn read_tenants<T: Send + 'static>(
        &self,
        tenants: Vec<&TenantRows>,
        read: impl Fn(&TenantRows, &ItemSender<T>) + Send + Sync + 'static,
    ) -> ParallelReads<TenantRows, T> {
        let runtime = self.runtime.clone();
        ParallelReads::new(runtime, tenants.into_iter().cloned(), read)
    }

    /// Returns the result of `read` for each tenant, computed concurrently.
    fn query_tenants<T: Send + 'static>(
        &self,
        tenants: Vec<&TenantRows>,
        read: impl Fn(&TenantRows) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> ParallelReads<TenantRows, T> {
        self.read_tenants(tenants, move |rows, taker| {
            taker.send(read(rows));
        })
    }

    /// Returns the label sets that match any of the selectors and have rows within the range. Without selectors, all
    /// match.
    pub fn matching_series(
        &self,
        signal: Signal,
        selectors: &[Vec<Matcher>],
        range: TimeRange,
    ) -> Result<HashSet<Labels>, QueryError> {
        let all: &[Vec<Matcher>] = if selectors.is_empty() { &[Vec::new()] } else { selectors };
        let mut found = HashSet::new();
        for matchers in all {
            found.extend(self.series(signal, matchers, range)?);
        }
        Ok(found)
    }

    /// Returns the label sets that have rows within the range.
    pub fn series(
        &self,
        signal: Signal,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<HashSet<Labels>, QueryError> {
        if let Some(only) = self.single_tenant() {
            return only.series(signal, matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        let stored = split.stored.clone();
        let mut all = HashSet::new();
        for found in self.query_tenants(self.matching_tenants(&split), move |rows| rows.series(signal, &stored, range))
        {
            let (rows, found) = found?;
            all.extend(found.iter().filter_map(|labels| split.label_if_matching(labels, &rows.tenant)));
        }
        Ok(all)
    }

    /// Returns the sorted values of a label in series that match any of the selectors. Without selectors, all match. An
    /// empty `name` returns the names of all labels.
    pub fn label_values(
        &self,
        signal: Signal,
        name: &str,
        selectors: &[Vec<Matcher>],
        range: TimeRange,
    ) -> Result<Vec<Box<str>>, QueryError> {
        let selectors = if selectors.is_empty() { &[Vec::new()][..] } else { selectors };
        let all = selectors.iter().map(|matchers| self.matching_values(signal, name, matchers, range));
        Ok(merge_values(all.collect::<Result<_, _>>()?))
    }

    fn matching_values(
        &self,
        signal: Signal,
        name: &str,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Vec<Box<str>>, QueryError> {
        if let Some(only) = self.single_tenant() {
            return only.label_values(signal, name, matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        if name.is_empty() {
            let found = self.series(signal, matchers, range)?;
            return Ok(merge_values(vec![found.iter().flat_map(Labels::iter).map(|(name, _)| name.into()).collect()]));
        }
        if name == TENANT_LABEL || name == ORIGINAL_TENANT_LABEL || split.filters_rows() {
            let found = self.series(signal, matchers, range)?;
            return Ok(merge_values(vec![found.iter().filter_map(|labels| labels.get(name).map(Box::from)).collect()]));
        }
        let name = name.to_owned();
        let stored = split.stored.clone();
        let found = self
            .query_tenants(self.matching_tenants(&split), move |rows| rows.label_values(signal, &name, &stored, range));
        Ok(merge_values(found.map(|found| found.map(|(_, values)| values)).collect::<Result<_, _>>()?))
    }

    /// Returns the metadata of metric families, merged over all tenants.
    pub fn metadata(&self) -> Result<BTreeMap<String, BTreeSet<MetricMetadata>>, QueryError> {
        let mut all: BTreeMap<String, BTreeSet<MetricMetadata>> = BTreeMap::new();
        for found in self.query_tenants(self.tenants.iter().collect(), TenantRows::metadata) {
            for (family, entries) in found?.1 {
                all.entry(family).or_default().extend(entries);
            }
        }
        Ok(all)
    }

    pub fn exemplars(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<BTreeMap<Labels, Vec<Exemplar>>, QueryError> {
        if let Some(only) = self.single_tenant() {
            return only.exemplars(matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        let stored = split.stored.clone();
        let mut all = BTreeMap::new();
        for found in self.query_tenants(self.matching_tenants(&split), move |rows| rows.exemplars(&stored, range)) {
            let (rows, found) = found?;
            all.extend(
                found
                    .into_iter()
                    .filter_map(|(labels, of)| Some((split.label_if_matching(&labels, &rows.tenant)?, of))),
            );
        }
        Ok(all)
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
fn send_rows<T>(rows: Result<impl Iterator<Item = Result<T, SourceError>>, SourceError>, taker: &ItemSender<T>) {
    let failed = |e: SourceError| QueryError::new(e.reason, e.text);
    match rows {
        Err(error) => taker.send(Err(failed(error))),
        Ok(mut rows) => rows.all(|row| taker.send(row.map_err(failed))),
    };
}

impl SeriesSource for FederatedRows {
    fn push_down(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        // With several tenants, labels are added here, so nothing can be pushed down.
        let Some(only) = self.single_tenant() else { return Ok(None) };
        SeriesSource::push_down(only, matchers, range, task)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        self.single_tenant()?.pushdown_start(matchers, range)
    }

    fn select_runs(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else { return Ok(vec![SeriesSource::select(self, matchers, range)?]) };
        Ok(only.select_runs(matchers, range, ways)?.into_iter().map(|run| self.count_series(run)).collect())
    }

    fn select_runs_with_hints(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
        interest: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else { return self.select_runs(matchers, range, ways) };
        Ok(only
            .select_runs_with_hints(matchers, range, ways, interest)?
            .into_iter()
            .map(|run| self.count_series(run))
            .collect())
    }

    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let series: SeriesIter<'_> = match self.single_tenant() {
            Some(only) => SeriesSource::select(only, matchers, range)?,
            None => {
                let split = SplitMatchers::new(matchers);
                let stored = split.stored.clone();
                let tenants = self.read_tenants(self.matching_tenants(&split), move |rows, taker| {
                    send_rows(SeriesSource::select(rows, &stored, range), taker);
                });
                Box::new(tenants.filter_map(move |found| match found {
                    Ok((rows, mut series)) => {
                        series.labels = Some(split.label_if_matching(&series.labels(), &rows.tenant)?);
                        Some(Ok(series))
                    }
                    Err(error) => Some(Err(error.into())),
                }))
            }
        };
        Ok(self.count_series(series))
    }
}

impl LogSource for FederatedRows {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let pages: PageIter<'_> = match self.single_tenant() {
            Some(only) => LogSource::select(only, selection)?,
            None => {
                let split = SplitMatchers::new(&selection.matchers);
                // Rows that are removed here would be missing from the limit.
                let limit = selection.limit.filter(|_| !split.filters_rows());
                let stored = LogSelection { matchers: split.stored.clone(), limit, ..selection.clone() };
                let tenants = self.read_tenants(self.matching_tenants(&split), move |rows, taker| {
                    send_rows(LogSource::select(rows, &stored), taker);
                });
                Box::new(tenants.filter_map(move |found| match found {
                    Ok((rows, mut page)) => {
                        page.labels = split.label_if_matching(&page.labels, &rows.tenant)?;
                        Some(Ok(page))
                    }
                    Err(error) => Some(Err(error.into())),
                }))
            }
        };
        Ok(self.count_pages(pages))
    }

    fn select_scans(&self, selection: &LogSelection) -> Result<PageScans<'_>, SourceError> {
        let Some(only) = self.single_tenant() else {
            return Ok(Box::new(std::iter::once(LogSource::select(self, selection))));
        };
        let scans = self.budget.check_each(only.select_scans(selection)?);
        Ok(Box::new(scans.map(|scan| Ok(self.count_pages(scan?)))))
    }

    /// With a single tenant, rows are returned as they are stored; with several, as lines.
    fn select_rows(
        &self,
        selection: &LogSelection,
        as_templates: bool,
        ways: usize,
    ) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else {
            return Ok(vec![produce_pages(LogSource::select(self, selection)?)]);
        };
        Ok(self.wrap_producers(only.select_rows(selection, as_templates, ways)?))
    }

    fn push_down(
        &self,
        selection: &LogSelection,
        as_templates: bool,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_, RowProducer<'_>>>, SourceError> {
        let Some(only) = self.single_tenant() else { return Ok(None) };
        let Some(plan) = LogSource::push_down(only, selection, as_templates, task)? else { return Ok(None) };
        // Counts the rows of each part.
        plan.finished.iter().for_each(|result| self.counters.add_partial_result(result));
        let local = plan.local.map(|divide| -> LocalRows<'_, RowProducer<'_>> {
            Box::new(move |ways| Ok(self.wrap_producers(divide(ways)?)))
        });
        let remote = plan.remote.map(|wait| -> RemoteTasks<'_, RowProducer<'_>> {
            Box::new(move || {
                let RemoteResults { results, declined } = wait()?;
                results.iter().for_each(|result| self.counters.add_partial_result(result));
                Ok(RemoteResults { results, declined: self.wrap_producers(declined) })
            })
        });
        Ok(Some(PushdownPlan { local, finished: plan.finished, remote }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::MatchOp;
    use std::time::Duration;
    use tenancy::{LimitOverrides, LimitTable};

    fn split_matchers(matchers: &[(&str, MatchOp, &str)]) -> SplitMatchers {
        let made = matchers.iter().map(|(name, op, value)| Matcher::new(*name, *op, *value).expect("a matcher"));
        SplitMatchers::new(&made.collect::<Vec<_>>())
    }

    #[test]
    fn the_tenant_becomes_a_label_and_an_existing_one_is_renamed() {
        let tenant = TenantId::new("a").expect("a name");
        let check = |pairs: &[(&str, &str)], want: &str| {
            assert_eq!(add_tenant_label(&Labels::from_pairs(pairs.iter().copied()), &tenant).to_string(), want);
        };
        check(&[("job", "x")], r#"{__tenant_id__="a", job="x"}"#);
        check(&[(TENANT_LABEL, "b")], r#"{__tenant_id__="a", original___tenant_id__="b"}"#);
        check(
            &[(TENANT_LABEL, "b"), (ORIGINAL_TENANT_LABEL, "c")],
            r#"{__tenant_id__="a", original___tenant_id__="b"}"#,
        );
        check(&[(ORIGINAL_TENANT_LABEL, "c")], r#"{__tenant_id__="a", original___tenant_id__="c"}"#);
    }

    #[test]
    fn matchers_select_tenants() {
        let check = |matchers: &[(&str, MatchOp, &str)], want: [bool; 2]| {
            let split = split_matchers(matchers);
            let may = ["a", "b"].map(|name| split.may_match_tenant(&TenantId::new(name).expect("a name")));
            assert_eq!(may, want, "{matchers:?}");
        };
        check(&[("job", MatchOp::Equal, "x")], [true, true]);
        check(&[(TENANT_LABEL, MatchOp::Equal, "a")], [true, false]);
        check(&[(TENANT_LABEL, MatchOp::NotEqual, "a")], [false, true]);
        check(&[(TENANT_LABEL, MatchOp::Regex, "a|b")], [true, true]);
        check(&[(TENANT_LABEL, MatchOp::Equal, "")], [false, false]);
        check(&[(TENANT_LABEL, MatchOp::Regex, "a.*"), (TENANT_LABEL, MatchOp::NotRegex, ".*a")], [false, false]);
    }

    #[test]
    fn the_strictest_of_each_limit_applies() {
        let mut overrides = LimitOverrides::default();
        for (name, own) in
            [("a", r#"{"max_log_rows": 10}"#), ("b", r#"{"max_query_range": "1h", "promql_experimental": true}"#)]
        {
            let tenant = TenantId::new(name).expect("a name");
            overrides.set(tenant, serde_json::from_str(own).expect("a map")).expect("limits");
        }
        let table = LimitTable::new(&overrides);
        let of = |org: &str| {
            combine_limits(&tenancy::admit_reads(&table, &tenancy::RequestCaller::trusted_for(org)).expect("admitted"))
        };
        assert_eq!((of("a|b").max_log_rows, of("a|b").max_query_range), (10, Some(Duration::from_secs(3600))));
        assert!(of("b").promql_experimental && !of("a|b").promql_experimental);
        assert_eq!((of("b").max_log_rows, of("a").max_query_range), (TenantLimits::default().max_log_rows, None));
    }

    #[test]
    fn matchers_on_added_labels_are_not_sent_to_the_store() {
        let split = split_matchers(&[
            ("job", MatchOp::Equal, "x"),
            (TENANT_LABEL, MatchOp::Equal, "a"),
            (ORIGINAL_TENANT_LABEL, MatchOp::Equal, "b"),
        ]);
        assert_eq!(split.stored, [Matcher::equal("job", "x")]);
        assert!(split.filters_rows());
        let tenant = TenantId::new("a").expect("a name");
        assert!(split.label_if_matching(&Labels::from_pairs([(TENANT_LABEL, "b")]), &tenant).is_some());
        assert!(split.label_if_matching(&Labels::from_pairs([(TENANT_LABEL, "c")]), &tenant).is_none());
    }
}
