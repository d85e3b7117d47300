//! The series of one or several tenants for the PromQL engine, and their metadata and exemplars.

use crate::error::QueryError;
use crate::federation::{FederatedRows, send_rows};
use crate::metric_rows::series_partitions::MinSizeIter;
use crate::metric_rows::series_reader::SeriesReader;
use crate::promql_range_query::ClosedSource;
use crate::read_control::parallel_reads::MAX_PARALLEL_SOURCES;
use crate::result_cache::SourceObjects;
use crate::rows::signal_reader::SignalReader;
use eval::source::{PushdownPlan, SelectHints, SeriesIter, SeriesSource, SourceError};
use eval::tenant_label::SplitMatchers;
use futures::stream::{self, StreamExt, TryStreamExt};
use model::{Exemplar, Labels, Matcher, MetricMetadata, TimeRange};
use std::collections::{BTreeMap, BTreeSet};

impl FederatedRows<SeriesReader> {
    /// Returns the series that tenants have pushed, without those that are computed from spans.
    pub fn without_span_series(&self) -> FederatedRows<SeriesReader> {
        FederatedRows { tenants: self.tenants.iter().map(SeriesReader::without_span_series).collect(), ..self.clone() }
    }

    /// Whether a selector may match series that are computed from spans. Blocks.
    pub fn may_have_span_series(&self, selectors: &[&[Matcher]], range: TimeRange) -> Result<bool, QueryError> {
        for matchers in selectors {
            let split = SplitMatchers::new(matchers);
            let matchers: &[Matcher] = if self.single_tenant().is_some() { matchers } else { &split.stored };
            for reader in &self.tenants {
                if reader.may_have_span_series(matchers, range)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the closed part of these rows within a range, or `None` if that is not known for a tenant. Blocks.
    pub fn restrict_to_closed(&self, range: TimeRange) -> Result<Option<FederatedRows<SeriesReader>>, QueryError> {
        let requests = stream::iter(&self.tenants).map(|reader| reader.restrict_to_closed(range));
        let readers: Vec<_> = self.runtime.block_on(requests.buffered(MAX_PARALLEL_SOURCES).try_collect())?;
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
        self.query_tenants(self.tenants.iter().collect(), SeriesReader::metadata, |_, found| {
            for (family, entries) in found {
                all.entry(family).or_default().extend(entries);
            }
        })?;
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
        let read = |reader: &SeriesReader| reader.exemplars(&split.stored, range);
        let mut all = BTreeMap::new();
        self.query_tenants(self.matching_tenants(&split), read, |tenant, found| {
            all.extend(
                found.into_iter().filter_map(|(labels, of)| Some((split.label_if_matching(&labels, tenant)?, of))),
            );
        })?;
        Ok(all)
    }

    fn count_series<'a>(&'a self, series: SeriesIter<'a>) -> SeriesIter<'a> {
        let least = series.size_hint().0;
        Box::new(MinSizeIter::new(least, self.counters.counting_series(self.budget.check_each(series))))
    }
}

impl ClosedSource for FederatedRows<SeriesReader> {
    fn source_objects(&self, range: TimeRange) -> Option<SourceObjects> {
        self.tenants().map(|reader| reader.source_names(range)).collect()
    }
}

impl SeriesSource for FederatedRows<SeriesReader> {
    fn push_down(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        // With several tenants, labels are added here, so nothing can be pushed down.
        let Some(only) = self.single_tenant() else { return Ok(None) };
        only.push_down(matchers, range, task)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        self.single_tenant()?.pushdown_start(matchers, range)
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        if let Some(only) = self.single_tenant() {
            return only.slice_end(matchers, range);
        }
        let split = SplitMatchers::new(matchers);
        let mut earliest = range.max;
        for reader in self.matching_tenants(&split) {
            let Some(end) = reader.slice_end(&split.stored, range)? else { return Ok(None) };
            earliest = earliest.min(end);
        }
        Ok(Some(earliest))
    }

    fn select_runs(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else { return Ok(vec![self.select(matchers, range)?]) };
        Ok(only.select_runs(matchers, range, ways)?.into_iter().map(|run| self.count_series(run)).collect())
    }

    fn select_runs_with_hints(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
        hints: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else { return self.select_runs(matchers, range, ways) };
        Ok(only
            .select_runs_with_hints(matchers, range, ways, hints)?
            .into_iter()
            .map(|run| self.count_series(run))
            .collect())
    }

    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let series: SeriesIter<'_> = match self.single_tenant() {
            Some(only) => only.select(matchers, range)?,
            None => {
                let split = SplitMatchers::new(matchers);
                let stored = split.stored.clone();
                let tenants = self.read_tenants(self.matching_tenants(&split), move |reader, sender| {
                    send_rows(reader.select(&stored, range), sender);
                });
                Box::new(tenants.filter_map(move |found| match found {
                    Ok((reader, mut series)) => {
                        series.labels = Some(split.label_if_matching(&series.labels(), &reader.rows().tenant)?);
                        Some(Ok(series))
                    }
                    Err(error) => Some(Err(error.into())),
                }))
            }
        };
        Ok(self.count_series(series))
    }
}
