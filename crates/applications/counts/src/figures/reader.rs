//! Reads the stored figures. It opens only the blocks of the built-in counts, so a client cannot push figures.

use super::answer::{ApplicationFigures, DAY_MS, FigureQuery, FigureStep, HOUR_MS, PeriodFigures, TenantFigures};
use super::availability::AvailabilityParts;
use super::definitions::SERIES_HISTORY_MS;
use super::hours::{APPLICATION_LABEL, HourSamples, group_by_application, list_hours, with_previous_hour};
use super::pending::{PendingRows, times_in_millis};
use crate::keeper::CountKeeper;
use control::catalog::counts::{IncompleteRange, changes_counts};
use control::catalog::{BlockEntry, Catalog};
use control::deletes::DeleteProgress;
use integrity::loss_marker::is_loss_marker;
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{MatchOp, Matcher, QueryMemory, SeriesSamples, Signal, TenantId, TimeRange};
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT, METRIC_NAMES};
use querier::{CountBlockReader, QueryError};
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// A year of hours.
const MAX_STEPS: i64 = 366 * 24;
/// The year 2262, where times in nanoseconds end.
const MAX_TIME_MS: i64 = i64::MAX / 1_000_000;
/// Samples are decoded for this time at once.
const WINDOW_MS: i64 = 16 * DAY_MS;
/// A step, with its set of sources.
const STEP_BYTES: usize = size_of::<PeriodFigures>() + 32;

/// The steps of an answer.
#[derive(Debug, Clone, Copy)]
struct FigureGrid {
    start_ms: i64,
    end_ms: i64,
    step_ms: i64,
    now_ms: i64,
}

struct FigureRead {
    catalog: Arc<Catalog>,
    blocks: Vec<Arc<BlockEntry>>,
    grid: FigureGrid,
    applications: Option<Vec<String>>,
}

impl CountKeeper {
    /// Returns the figures of a tenant's applications. The empty name has the series that belong to none.
    ///
    /// # Errors
    /// The range is invalid, a block cannot be read, or the answer exceeds the memory of a query.
    pub async fn read_figures_with_unnamed(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantFigures, QueryError> {
        let grid = FigureGrid::new(query, unix_millis())?;
        let tenant = access.tenant();
        let catalog = self.querier.newest_catalog().await?;
        let blocks = catalog.tenant_blocks(tenant, Signal::Metrics).iter().filter(|block| may_have_figures(block));
        let mut blocks = Vec::from_iter(blocks.cloned());
        blocks.sort_by_key(|block| (block.place, catalog.is_set_aside(block)));

        let first_counted_ms = blocks.iter().map(|block| block.min - HOUR_MS).min();
        // A damaged block does not matter for the hours that were counted again.
        let hours = TimeRange::new(grid.start_ms + 1, grid.end_ms);
        for progress in [LINE_COUNT, MEASURED_COUNT].iter().filter_map(|name| catalog.count_progress(tenant, name)) {
            let damaged = &progress.recount.damaged_blocks;
            blocks.retain(|block| damaged.get(&block.name).is_none_or(|missing| missing.overlaps(hours)));
        }
        let incomplete = list_incomplete(&catalog, tenant, grid);
        let counted_until_ms =
            if self.options.keeps_figures { find_counted_until(&catalog, tenant, grid.now_ms) } else { None };

        let started_ms = catalog.count_progress(tenant, MEASURED_COUNT).map_or(0, |progress| progress.started_ms);
        let oldest_ms = self.limits.tenant_limits(tenant).retention.oldest_time(Signal::Metrics, grid.now_ms);
        let series_since_ms = oldest_ms.max(started_ms - SERIES_HISTORY_MS);

        let read = FigureRead { catalog, blocks, grid, applications: query.applications.clone() };
        let admitted = access.clone().for_own_reads();
        let applications = self.querier.read_count_blocks(admitted, move |reader| read.run(reader)).await?;
        let FigureGrid { start_ms, end_ms, step_ms, .. } = grid;
        Ok(TenantFigures {
            start_ms,
            end_ms,
            step_ms,
            applications,
            incomplete,
            first_counted_ms,
            series_since_ms,
            counted_until_ms,
        })
    }

    /// Like [`Self::read_figures_with_unnamed`], for applications alone. A failed or partial read is an error.
    pub async fn read_figures(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantFigures, QueryError> {
        let mut figures = self.read_figures_with_unnamed(access, query).await?;
        figures.applications.remove("");
        Ok(figures)
    }
}

/// A rebuilt catalog may not know the count of a block.
fn may_have_figures(block: &BlockEntry) -> bool {
    let is_built_in = match &block.counts {
        Some(cell) => [LINE_COUNT, MEASURED_COUNT].contains(&cell.count.as_str()),
        None => block.has_counts(),
    };
    is_built_in && !is_loss_marker(&block.name)
}

fn list_incomplete(catalog: &Catalog, tenant: &TenantId, grid: FigureGrid) -> Vec<IncompleteRange> {
    let mut all = Vec::new();
    for name in [LINE_COUNT, MEASURED_COUNT] {
        let Some(mut progress) = catalog.count_progress(tenant, name).cloned() else { continue };
        catalog.mark_open_losses(tenant, name, &mut progress);
        catalog.mark_lag(tenant, name, &mut progress, grid.now_ms);
        for range in &progress.incomplete {
            let start_ms = range.start_ms.max(grid.start_ms);
            let end_ms = range.end_ms.min(grid.end_ms);
            if start_ms < end_ms {
                all.push(IncompleteRange { start_ms, end_ms, ..*range });
            }
        }
    }
    all.sort_by_key(|range| range.start_ms);
    all.dedup();
    all
}

fn find_counted_until(catalog: &Catalog, tenant: &TenantId, now_ms: i64) -> Option<i64> {
    let Some(pending) = PendingRows::find(catalog, tenant) else {
        let has_rows = catalog.tenants().into_iter().any(|other| other == tenant);
        return if has_rows { None } else { Some(now_ms) };
    };

    let mut until_ms = now_ms;
    for source in &pending.sources {
        until_ms = until_ms.min(times_in_millis(source.times, source.signal).min - 1);
    }
    for request in catalog.deletes().tenant_requests(tenant) {
        let has_begun = changes_counts(request) && request.progress == DeleteProgress::Begun;
        if has_begun && !pending.lines.has_subtracted(request.version) {
            until_ms = until_ms.min(times_in_millis(request.range(), Signal::Logs).min - 1);
        }
    }
    Some(until_ms.max(0))
}

impl FigureRead {
    fn run(&self, reader: &CountBlockReader<'_>) -> Result<BTreeMap<String, ApplicationFigures>, QueryError> {
        let grid = self.grid;
        let matchers = self.build_matchers()?;
        let mut all = BTreeMap::new();
        for name in self.applications.iter().flatten() {
            all.insert(name.clone(), grid.new_application(name, reader.memory())?);
        }

        for start_ms in (grid.start_ms..grid.end_ms).step_by(WINDOW_MS as usize) {
            let ends = TimeRange::new(start_ms + HOUR_MS, grid.end_ms.min(start_ms + WINDOW_MS));
            let times = with_previous_hour(ends);
            let blocks = self.blocks.iter().filter(|block| TimeRange::new(block.min, block.max).overlaps(times));
            let blocks = Vec::from_iter(blocks.map(|block| block.name.clone()));
            if blocks.is_empty() {
                continue;
            }

            let (series, _reservation) = reader.select(&self.catalog, &blocks, &matchers, times)?;
            for (name, series) in group_by_application(series) {
                let has_samples = series.iter().any(|own| own.times.last() >= Some(&ends.min));
                if self.applications.is_none() && has_samples && !all.contains_key(&name) {
                    all.insert(name.clone(), grid.new_application(&name, reader.memory())?);
                }
                if let Some(application) = all.get_mut(&name) {
                    grid.add_hours(&series, ends, &mut application.steps);
                }
            }
        }

        for ApplicationFigures { total, steps } in all.values_mut() {
            for step in steps {
                total.add(step);
            }
        }
        Ok(all)
    }

    fn build_matchers(&self) -> Result<Vec<Matcher>, QueryError> {
        let any_of = |label: &str, pattern: String| {
            Matcher::new(label, MatchOp::Regex, pattern).map_err(|error| QueryError::bad_input(error.to_string()))
        };
        let mut matchers = vec![any_of(METRIC_NAME, METRIC_NAMES[..FigureMetric::Requests as usize].join("|"))?];
        if let Some(names) = &self.applications {
            let names = Vec::from_iter(names.iter().map(|name| regex::escape(name)));
            matchers.push(any_of(APPLICATION_LABEL, names.join("|"))?);
        }
        Ok(matchers)
    }
}

impl FigureGrid {
    fn new(query: &FigureQuery, now_ms: i64) -> Result<FigureGrid, QueryError> {
        if query.start_ms < 0 || query.end_ms < query.start_ms || query.end_ms > MAX_TIME_MS {
            return Err(QueryError::bad_input("the range of figures must run forward, between 1970 and 2262"));
        }
        let unit_ms = if query.step == FigureStep::Day { DAY_MS } else { HOUR_MS };
        let start_ms = query.start_ms / unit_ms * unit_ms;
        let end_ms = ((query.end_ms + unit_ms - 1) / unit_ms * unit_ms).max(start_ms + unit_ms);
        let step_ms = if query.step == FigureStep::Whole { end_ms - start_ms } else { unit_ms };

        let steps = (end_ms - start_ms) / step_ms;
        if steps > MAX_STEPS {
            let text = format!("the figures have {steps} steps; the limit is {MAX_STEPS}. Use a longer step");
            return Err(QueryError::bad_input(text));
        }
        Ok(FigureGrid { start_ms, end_ms, step_ms, now_ms })
    }

    fn elapsed_seconds(&self, start_ms: i64, length_ms: i64) -> f64 {
        (self.now_ms - start_ms).clamp(0, length_ms) as f64 / 1000.0
    }

    fn new_application(&self, name: &str, memory: &QueryMemory) -> Result<ApplicationFigures, QueryError> {
        let count = ((self.end_ms - self.start_ms) / self.step_ms) as usize;
        memory.charge((name.len() + (count + 1) * STEP_BYTES) as u64)?;

        let mut steps = Vec::with_capacity(count);
        for position in 0..count as i64 {
            let elapsed_seconds = self.elapsed_seconds(self.start_ms + position * self.step_ms, self.step_ms);
            let parts = AvailabilityParts { elapsed_seconds, ..AvailabilityParts::default() };
            steps.push(PeriodFigures { parts, ..PeriodFigures::default() });
        }
        Ok(ApplicationFigures { total: PeriodFigures::default(), steps })
    }

    fn add_hours(&self, series: &[SeriesSamples], ends: TimeRange, steps: &mut [PeriodFigures]) {
        let times = with_previous_hour(ends);
        for (pair, start_ms) in list_hours(series, times).windows(2).zip((times.min..).step_by(HOUR_MS as usize)) {
            if pair[1] != HourSamples::default() {
                let step = &mut steps[((start_ms - self.start_ms) / self.step_ms) as usize];
                pair[1].add_to(step, &pair[0], self.elapsed_seconds(start_ms, HOUR_MS));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, MemoryPool};

    #[test]
    fn the_sample_at_midnight_belongs_to_the_day_before_and_other_time_is_unknown() {
        let query = FigureQuery::new(DAY_MS + 5, 3 * DAY_MS + 5, FigureStep::Day);
        let grid = FigureGrid::new(&query, 2 * DAY_MS + HOUR_MS / 2).expect("a range");
        let series = SeriesSamples {
            times: vec![DAY_MS, 2 * DAY_MS, 2 * DAY_MS + HOUR_MS].into(),
            values: vec![1.0, 2.0, 4.0],
            ..SeriesSamples::new(Labels::from_pairs([(METRIC_NAME, FigureMetric::LoggedRequests.name())]))
        };

        let mut steps = grid.new_application("shop", &MemoryPool::unlimited().new_query()).expect("memory").steps;
        grid.add_hours(&[series], TimeRange::new(DAY_MS + HOUR_MS, 4 * DAY_MS), &mut steps);
        let found = Vec::from_iter(steps.iter().map(|step| (step.requests, step.availability, step.coverage)));
        assert_eq!(found, [(2, Some(1.0), 1.0 / 24.0), (4, Some(1.0), 1.0), (0, None, 0.0)]);
    }

    #[test]
    fn ranges_and_answers_are_bounded() {
        let grid_of = |start_ms, end_ms| FigureGrid::new(&FigureQuery::new(start_ms, end_ms, FigureStep::Hour), 0);
        for (start_ms, end_ms) in [(i64::MIN, 0), (0, i64::MAX), (2, 1), (0, 367 * DAY_MS)] {
            assert!(grid_of(start_ms, end_ms).is_err(), "{start_ms} to {end_ms}");
        }
        let memory = QueryMemory::with_limit(model::ByteSize(100_000));
        assert!(grid_of(0, 366 * DAY_MS).expect("a year").new_application("shop", &memory).is_err());
    }
}
