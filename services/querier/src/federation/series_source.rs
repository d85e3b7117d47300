//! The series of one or several tenants for the PromQL engine, and their metadata and exemplars.

use crate::error::QueryError;
use crate::federation::tenant_selection::TenantSelection;
use crate::federation::{FederatedRows, series_plans};
use crate::metric_rows::count_history::RuleSamples;
use crate::metric_rows::series_partitions::MinSizeIter;
use crate::metric_rows::series_reader::SeriesReader;
use crate::promql_range_query::ClosedSource;
use crate::result_cache::SourceObjects;
use crate::rows::tenant_reads::MAX_PARALLEL_TENANTS;
use crate::uncounted_lines::UncountedReader;
use eval::source::{LabelTask, LocalRows, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use futures::stream::{self, StreamExt, TryStreamExt};
use model::{Exemplar, Labels, Matcher, MetricMetadata, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl FederatedRows<SeriesReader> {
    /// Returns the series that tenants have pushed, without those that are computed from spans.
    pub fn without_span_series(&self) -> FederatedRows<SeriesReader> {
        FederatedRows { tenants: self.tenants.iter().map(SeriesReader::without_span_series).collect(), ..self.clone() }
    }

    pub fn with_rule_samples(&self, samples: RuleSamples) -> FederatedRows<SeriesReader> {
        FederatedRows {
            tenants: self.tenants.iter().map(|own| own.with_rule_samples(samples)).collect(),
            ..self.clone()
        }
    }

    /// See [`crate::QueryOptions::adds_uncounted_lines`].
    pub fn with_uncounted_lines(&self, uncounted: UncountedReader) -> FederatedRows<SeriesReader> {
        let uncounted = Arc::new(uncounted);
        let tenants = self.tenants.iter().map(|reader| reader.with_uncounted_lines(uncounted.clone())).collect();
        FederatedRows { tenants, ..self.clone() }
    }

    /// See [`crate::FloatAnswer::lacks_lines`].
    pub fn lacks_uncounted_lines(&self) -> bool {
        self.tenants.iter().any(|reader| !reader.list_lacking_metrics().is_empty())
    }

    /// Returns the part of a range before the first selected sample that may get uncounted lines. Blocks.
    pub fn before_uncounted_lines(&self, selectors: &[&[Matcher]], mut range: TimeRange) -> TimeRange {
        for reader in &self.tenants {
            for matchers in selectors {
                if let Some(time_ms) = reader.find_first_uncounted(matchers, range) {
                    range.max = time_ms - 1;
                }
            }
        }
        range
    }

    /// Whether a selector may match series that are computed from spans. Blocks.
    pub fn may_have_span_series(&self, selectors: &[&[Matcher]], range: TimeRange) -> Result<bool, QueryError> {
        for matchers in selectors {
            if series_plans::may_have_span_series(&self.tenants, matchers, range)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the closed part of these rows within a range, or `None` if that is not known for a tenant. Blocks.
    pub fn restrict_to_closed(&self, range: TimeRange) -> Result<Option<FederatedRows<SeriesReader>>, QueryError> {
        let requests = stream::iter(&self.tenants).map(|reader| reader.restrict_to_closed(range));
        let readers: Vec<_> = self.runtime.block_on(requests.buffered(MAX_PARALLEL_TENANTS).try_collect())?;
        let tenants: Option<Vec<SeriesReader>> = readers.into_iter().collect();
        Ok(tenants.map(|tenants| FederatedRows { tenants, ..self.clone() }))
    }

    /// Returns the same rows, of which a selection fails if a head has more than `max_bytes` for it.
    pub fn with_head_limit(&self, max_bytes: u64) -> FederatedRows<SeriesReader> {
        let tenants = self.tenants.iter().map(|reader| reader.with_head_limit(max_bytes)).collect();
        FederatedRows { tenants, ..self.clone() }
    }

    /// Returns the metadata of metric families, merged over all tenants.
    pub fn metadata(&self) -> Result<BTreeMap<String, BTreeSet<MetricMetadata>>, QueryError> {
        let mut all: BTreeMap<String, BTreeSet<MetricMetadata>> = BTreeMap::new();
        for (family, entries) in self.map_tenants(TimeRange::ALL, SeriesReader::metadata)?.into_iter().flatten() {
            all.entry(family).or_default().extend(entries);
        }
        Ok(all)
    }

    pub fn exemplars(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<BTreeMap<Labels, Vec<Exemplar>>, QueryError> {
        let tenants = TenantSelection::new(&self.tenants, matchers);
        let found = tenants.map(range, |reader| Ok((reader, reader.exemplars(tenants.stored_matchers(), range)?)))?;
        let mut all = BTreeMap::new();
        for (reader, series) in found {
            for (stored, exemplars) in series {
                if let Some(labels) = tenants.label_if_matching(stored, reader) {
                    all.insert(labels, exemplars);
                }
            }
        }
        Ok(all)
    }

    /// Returns runs that count their series, and stop when the query is cancelled.
    fn count_series<'a>(&'a self, runs: Vec<SeriesIter<'a>>) -> Vec<SeriesIter<'a>> {
        let count = |run: SeriesIter<'a>| -> SeriesIter<'a> {
            let min_size = run.size_hint().0;
            Box::new(MinSizeIter::new(min_size, self.counters.counting_series(self.budget.check_each(run))))
        };
        runs.into_iter().map(count).collect()
    }
}

impl ClosedSource for FederatedRows<SeriesReader> {
    fn source_objects(&self, selectors: &[&[Matcher]], range: TimeRange) -> Option<SourceObjects> {
        self.tenants().map(|reader| reader.source_names(selectors, range)).collect()
    }
}

impl SeriesSource for FederatedRows<SeriesReader> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        Ok(self.count_series(series_plans::select_runs(&self.tenants, selection, ways)?))
    }

    fn push_down(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        let plan = series_plans::push_down(&self.tenants, selection, task)?;
        let local = plan.local.map(|divide| -> LocalRows<'_, SeriesIter<'_>> {
            Box::new(move |ways| Ok(self.count_series(divide(ways)?)))
        });
        Ok(Some(PushdownPlan { local, ..plan }))
    }

    fn divide_by_label(&self, task: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(series_plans::divide_by_label(&self.tenants, task)?)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        series_plans::pushdown_start(&self.tenants, matchers, range)
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        Ok(series_plans::slice_end(&self.tenants, matchers, range)?)
    }
}
