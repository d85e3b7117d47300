//! Opens the counted or the other samples of an exact rule's metric. See [`RuleSamples`].

use super::SeriesReader;
use crate::error::QueryError;
use crate::metric_rows::count_history::{CountHistory, RuleSamples, find_count_history, snapshot_of_counts};
use crate::metric_rows::greater_imports::{GreaterImports, GreaterSample};
use crate::metric_rows::open_series::OpenSeries;
use control::catalog::Catalog;
use control::catalog::imports::MONTH_TOTAL_LABEL;
use eval::source::{SampleSelection, SelectHints, SeriesIter};
use metrics::SeriesMerge;
use model::{Matcher, TimeRange};
use std::sync::Arc;

impl SeriesReader {
    pub(super) fn open_other_series(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let history = find_count_history(&*self.catalog_of_counts()?, &self.rows.tenant, selection.matchers);
        let until_ms = history.map_or(i64::MAX, |history| history.imported_until_ms);
        let range = selection.range.intersect(TimeRange::new(i64::MIN, until_ms));
        if range.is_empty() {
            return Ok(OpenSeries::of_objects(&self.rows, Vec::new(), selection.range, &SelectHints::default()));
        }
        self.open_all_series(&SampleSelection { range, ..selection.clone() })
    }

    fn catalog_of_counts(&self) -> Result<Arc<Catalog>, QueryError> {
        match &self.closed {
            Some(closed) => Ok(closed.catalog.clone()),
            // No head is asked, which would name the version that has all delete requests.
            None => Ok(self.rows.runtime.block_on(self.rows.backends.catalog.newest())?),
        }
    }

    /// Reads only the blocks of counts for the time that they cover, and all stored series for other times.
    pub(super) fn open_counted_series(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let matchers = selection.matchers;
        let catalog = self.catalog_of_counts()?;
        let Some(mut history) = find_count_history(&catalog, &self.rows.tenant, matchers) else {
            return self.open_all_series(selection);
        };

        let range = self.rows.retention.clip(selection.range);
        if self.rule_samples == RuleSamples::Counted {
            history = CountHistory { start_ms: i64::MIN, ..CountHistory::default() };
        }
        let greater = self.open_greater_imports(selection, &catalog, &history)?;
        // After the start, the totals of months are among the greater ones.
        let of_days = [matchers, &[Matcher::equal(MONTH_TOTAL_LABEL.0, "")]].concat();
        let mut uncounted = vec![(matchers, range.intersect(TimeRange::new(i64::MIN, history.start_ms)))];
        uncounted.extend(history.imported_gaps.iter().map(|gap| (of_days.as_slice(), range.intersect(*gap))));
        uncounted.retain(|(_, times)| !times.is_empty());

        let range = range.intersect(TimeRange::new(history.start_ms.saturating_add(1), i64::MAX));
        let snapshot = snapshot_of_counts(&self.rows, catalog, matchers, range)?;
        let sorted = self.without_span_series();
        if !(uncounted.is_empty() && greater.is_empty()) && !selection.hints.sums_only {
            // A series can have samples in several parts, and only a sum may get it twice. The first part wins.
            let mut parts = greater;
            for (matchers, times) in uncounted {
                parts.push(self.stored_samples(matchers, times)?);
            }
            parts.push(sorted.open_snapshot(snapshot, &SampleSelection::new(matchers, range))?.into_series()?);
            let mut joined = OpenSeries::of_objects(&self.rows, Vec::new(), range, &SelectHints::default());
            joined.computed = Some(Box::new(SeriesMerge::new(parts)));
            return Ok(joined);
        }

        let mut counted = self.open_with_hints(snapshot, SampleSelection { range, ..selection.clone() })?;
        let mut parts = greater;
        for (matchers, times) in uncounted {
            let own = SampleSelection { matchers, range: times, hints: selection.hints.clone() };
            parts.push(sorted.open_all_series(&own)?.into_series()?);
        }
        if !parts.is_empty() {
            counted.computed = Some(Box::new(parts.into_iter().flatten()));
        }
        Ok(counted)
    }

    /// Returns a part for each run of days that have both counted and imported samples, and for each imported month.
    fn open_greater_imports(
        &self,
        selection: &SampleSelection<'_>,
        catalog: &Arc<Catalog>,
        history: &CountHistory,
    ) -> Result<Vec<SeriesIter<'static>>, QueryError> {
        let matchers = selection.matchers;
        let range = self.rows.retention.clip(selection.range);
        let others = self.with_rule_samples(RuleSamples::Other);

        let mut parts: Vec<SeriesIter<'static>> = Vec::new();
        let day_form = if selection.hints.sums_only { GreaterSample::DayDifference } else { GreaterSample::DayTotal };
        for days in &history.shared_days {
            let days = range.intersect(*days);
            if !days.is_empty() && !history.daily_names.is_empty() {
                let imported = others.stored_samples(matchers, days)?;
                let counted = self.counted_samples(catalog, matchers, days)?.peekable();
                let counted_names = history.daily_names.clone();
                parts.push(Box::new(GreaterImports { imported, counted, counted_names, form: day_form }));
            }
        }

        let of_months = [matchers, &[Matcher::equal(MONTH_TOTAL_LABEL.0, MONTH_TOTAL_LABEL.1)]].concat();
        for month in history.imported_months.iter().filter(|month| range.contains(month.times.max)) {
            let imported = others.stored_samples(&of_months, TimeRange::new(month.times.max, month.times.max))?;
            if month.counted_ms.is_none() {
                parts.push(imported);
                continue;
            }
            let counted = self.counted_samples(catalog, matchers, self.rows.retention.clip(month.times))?.peekable();
            let counted_names = history.daily_names.clone();
            parts.push(Box::new(GreaterImports {
                imported,
                counted,
                counted_names,
                form: GreaterSample::MonthDifference,
            }));
        }
        Ok(parts)
    }

    /// Returns the series of counts in the order of their labels.
    fn counted_samples(
        &self,
        catalog: &Arc<Catalog>,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<SeriesIter<'static>, QueryError> {
        let snapshot = snapshot_of_counts(&self.rows, catalog.clone(), matchers, range)?;
        self.without_span_series().open_snapshot(snapshot, &SampleSelection::new(matchers, range))?.into_series()
    }
}
