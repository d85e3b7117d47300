//! Caches results in memory, within `querier.results`. Entries do not expire.
//!
//! - Answers of PromQL range queries for past periods, with the names of the objects that they were computed from. The
//!   caller ([`crate::promql_range_query`]) uses an entry only if these are still the current objects.
//! - Partial results of LogQL metric queries for row groups, which never change (`log_plan::partial_cache`).

use crate::settings::QuerierSettings;
use eval::value::{QueryAnnotations, SeriesPoints};
use model::{TenantId, TimeRange};
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use stored_logs::added_labels::AddedLabels;
use telemetry::Exposition;

/// For each tenant, the names of the objects that have all rows of a range, oldest first, followed by the delete
/// requests that hide some.
pub type SourceObjects = Vec<Vec<String>>;

/// What the answer for a period depends on, besides the rows.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PeriodKey {
    pub query: Arc<QueryKey>,
    /// Unix milliseconds.
    pub start: i64,
}

/// What all periods of a query have in common. Times are milliseconds.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct QueryKey {
    /// All tenants, as the request names them.
    pub tenants: String,
    /// The query as [`promql::PromqlExpr`] is displayed.
    pub text: String,
    pub step: i64,
    /// The time of each step modulo `step`.
    pub phase: i64,
    pub lookback: i64,
    pub experimental: bool,
    pub delayed_name_removal: bool,
}

/// All or some steps of one period.
#[derive(Debug)]
pub struct CachedPeriod {
    /// The times of the first and last step.
    pub first: i64,
    pub last: i64,
    pub objects: SourceObjects,
    pub series: Vec<SeriesPoints>,
    pub warnings: QueryAnnotations,
    /// The query as the client wrote it. Annotations refer to positions in it.
    pub query_text: String,
}

impl CachedPeriod {
    fn size(&self) -> usize {
        let names: usize = self.objects.iter().flatten().map(|name| name.len() + 24).sum();
        let texts = self.warnings.warnings.iter().chain(&self.warnings.infos);
        let series: usize = self.series.iter().map(series_bytes).sum();
        names
            + texts.map(|text| text.len() + 24).sum::<usize>()
            + series
            + self.query_text.len()
            + size_of::<CachedPeriod>()
    }
}

/// Returns the bytes of a series and its labels.
pub fn series_bytes(series: &SeriesPoints) -> usize {
    series.size() + series.labels.as_ref().map_or(0, |labels| labels.packed().len())
}

/// What the partial results of a LogQL range aggregation depend on, besides the rows.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct PartialQueryKey {
    pub tenant: TenantId,
    /// See [`eval::source::PartialSpec::key`].
    pub aggregation: Arc<[u8]>,
    pub added_labels: AddedLabels,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartialKey {
    pub query: Arc<PartialQueryKey>,
    pub object: Arc<str>,
    pub groups: Range<usize>,
}

/// What a LogQL range aggregation computed from some row groups.
pub struct CachedPartial {
    /// It has all their selected rows within this range.
    pub covered: TimeRange,
    pub encoded: Arc<[u8]>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum ResultKey {
    Period(PeriodKey),
    Partial(PartialKey),
}

#[derive(Clone)]
enum CachedResult {
    Period(Arc<CachedPeriod>),
    Partial(Arc<CachedPartial>),
}

/// Evicts the least used entries to stay below `querier.results`.
pub struct ResultCache {
    /// `querier.align_steps`.
    pub aligns_steps: bool,
    entries: Cache<ResultKey, CachedResult, ResultWeighter>,
    /// Queries that had annotations when several periods were evaluated together.
    annotated_queries: Cache<Arc<QueryKey>, ()>,
    lookups: AtomicU64,
    hits: AtomicU64,
    /// Row groups whose partial result was looked up, and found.
    row_group_lookups: AtomicU64,
    row_group_hits: AtomicU64,
}

#[derive(Clone)]
struct ResultWeighter;

impl Weighter<ResultKey, CachedResult> for ResultWeighter {
    fn weight(&self, key: &ResultKey, result: &CachedResult) -> u64 {
        let key_bytes = match key {
            ResultKey::Period(PeriodKey { query, .. }) => {
                query.text.len() + query.tenants.len() + size_of::<QueryKey>()
            }
            ResultKey::Partial(key) => key.query.aggregation.len() + key.object.len() + PARTIAL_ENTRY_BYTES,
        };
        let result_bytes = match result {
            CachedResult::Period(period) => period.size(),
            CachedResult::Partial(partial) => partial.encoded.len(),
        };
        (key_bytes + result_bytes) as u64
    }
}

/// An estimate for the fixed parts of a partial result, its key and its place in the cache.
const PARTIAL_ENTRY_BYTES: usize = 512;
/// The typical size of an entry, from which the cache derives its capacity.
const TYPICAL_PERIOD_BYTES: u64 = 32 << 10;
/// How many queries with annotations are remembered.
const MAX_ANNOTATED_QUERIES: usize = 1000;

impl ResultCache {
    /// Returns `None` if `querier.results` is 0.
    pub fn new(settings: &QuerierSettings) -> Option<Arc<ResultCache>> {
        let bytes = settings.results.0;
        let cache = ResultCache {
            aligns_steps: settings.align_steps,
            entries: Cache::with_weighter((bytes / TYPICAL_PERIOD_BYTES) as usize + 1, bytes, ResultWeighter),
            annotated_queries: Cache::new(MAX_ANNOTATED_QUERIES),
            lookups: AtomicU64::new(0),
            hits: AtomicU64::new(0),
            row_group_lookups: AtomicU64::new(0),
            row_group_hits: AtomicU64::new(0),
        };
        (bytes > 0).then(|| Arc::new(cache))
    }

    /// Returns the entry for a period if `holds` accepts it.
    pub fn get(&self, key: &PeriodKey, holds: impl FnOnce(&CachedPeriod) -> bool) -> Option<Arc<CachedPeriod>> {
        self.lookups.fetch_add(1, Relaxed);
        let CachedResult::Period(period) = self.entries.get(&ResultKey::Period(key.clone()))? else { return None };
        let period = holds(&period).then_some(period)?;
        self.hits.fetch_add(1, Relaxed);
        Some(period)
    }

    pub fn insert(&self, key: PeriodKey, period: Arc<CachedPeriod>) {
        self.entries.insert(ResultKey::Period(key), CachedResult::Period(period));
    }

    /// Returns a partial result that covers the `wanted` times.
    pub fn get_partial(&self, key: &PartialKey, wanted: TimeRange) -> Option<Arc<CachedPartial>> {
        let CachedResult::Partial(partial) = self.entries.get(&ResultKey::Partial(key.clone()))? else { return None };
        (partial.covered.min <= wanted.min && wanted.max <= partial.covered.max).then_some(partial)
    }

    pub fn insert_partial(&self, key: PartialKey, partial: CachedPartial) {
        self.entries.insert(ResultKey::Partial(key), CachedResult::Partial(Arc::new(partial)));
    }

    /// Drops the partial results of other objects than those for which `keeps` is true.
    pub fn retain_partials(&self, keeps: impl Fn(&str) -> bool) {
        self.entries.retain(|key, _| match key {
            ResultKey::Period(_) => true,
            ResultKey::Partial(key) => keeps(&key.object),
        });
    }

    /// Counts row groups for which a query could use a partial result.
    pub fn count_row_groups(&self, row_groups: usize, is_cached: bool) {
        self.row_group_lookups.fetch_add(row_groups as u64, Relaxed);
        self.row_group_hits.fetch_add(if is_cached { row_groups as u64 } else { 0 }, Relaxed);
    }

    /// Records that a query has annotations, which must be assigned to periods.
    pub fn mark_annotated(&self, query: &Arc<QueryKey>) {
        self.annotated_queries.insert(query.clone(), ());
    }

    /// Whether periods of a query must be evaluated separately, so that each gets its own annotations.
    pub fn is_annotated(&self, query: &Arc<QueryKey>) -> bool {
        self.annotated_queries.get(query).is_some()
    }

    pub fn bytes(&self) -> u64 {
        self.entries.weight()
    }

    /// Returns the number of lookups and hits.
    #[cfg(test)]
    pub fn lookup_counts(&self) -> (u64, u64) {
        (self.lookups.load(Relaxed), self.hits.load(Relaxed))
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let asked = self.lookups.load(Relaxed);
        let found = self.hits.load(Relaxed);
        out.counter(
            "ouro_querier_result_days_total",
            "Periods of range queries looked up in the result cache.",
            &[],
            asked,
        );
        out.counter(
            "ouro_querier_result_day_hits_total",
            "Periods of range queries answered from the result cache.",
            &[],
            found,
        );
        out.counter(
            "ouro_querier_result_row_groups_total",
            "Row groups of LogQL metric queries looked up in the result cache.",
            &[],
            self.row_group_lookups.load(Relaxed),
        );
        out.counter(
            "ouro_querier_result_row_group_hits_total",
            "Row groups of LogQL metric queries answered from the result cache.",
            &[],
            self.row_group_hits.load(Relaxed),
        );
        let bytes = self.bytes() as f64;
        out.gauge("ouro_querier_results_bytes", "Bytes of answers in the result cache.", &[], bytes);
        let limit = self.entries.capacity() as f64;
        out.gauge("ouro_querier_results_limit_bytes", "Size limit of the result cache (querier.results).", &[], limit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ByteSize;

    #[test]
    fn partial_results_belong_to_one_tenant_and_stay_within_the_limit() {
        let settings = QuerierSettings { results: ByteSize::mib(1), ..QuerierSettings::default() };
        let cache = ResultCache::new(&settings).expect("not off");
        let key = |tenant: &str, group: usize| {
            let tenant = TenantId::new(tenant).expect("a name");
            let query = PartialQueryKey { tenant, aggregation: [1].into(), added_labels: AddedLabels::default() };
            PartialKey { query: Arc::new(query), object: "shared".into(), groups: group..group + 1 }
        };
        let partial = |bytes: usize| CachedPartial { covered: TimeRange::new(10, 20), encoded: vec![0; bytes].into() };
        cache.insert_partial(key("a", 0), partial(100));
        for (tenant, min, max, want) in
            [("a", 10, 20, true), ("b", 10, 20, false), ("a", 9, 20, false), ("a", 10, 21, false)]
        {
            assert_eq!(cache.get_partial(&key(tenant, 0), TimeRange::new(min, max)).is_some(), want);
        }
        for (group, bytes) in [0, 10_000, 2 << 20].into_iter().cycle().take(3_000).enumerate() {
            cache.insert_partial(key("a", group), partial(bytes));
            assert!(cache.entries.weight() <= 1 << 20);
        }
    }
}
