//! Measures the hours that have rows which are not flushed or not counted yet. A read lays them over the stored ones.

use super::answer::{DAY_MS, FigureQuery, HOUR_MS};
use super::changes::update_source;
use super::definitions::built_in_counts;
use super::grid::FigureGrid;
use super::hours::{APPLICATION_LABEL, ApplicationHours, group_by_application};
use super::pending::{PendingRows, times_in_millis};
use super::step::are_samples_kept;
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::step_context::{NANOS_PER_MILLI, parse_query};
use control::catalog::Catalog;
use control::catalog::counts::CountSource;
use eval::value::QueryValue;
use logql::AdditiveQuery;
use model::labels::METRIC_NAME;
use model::{MatchOp, Matcher, SeriesSamples, Signal, TenantId, TimeRange};
use querier::figure_names::{FigureMetric, LINE_COUNT, SourceMetric};
use querier::{QueryContext, QueryError, QueryOptions};
use requests::{COUNTER_LOOKBACK_MS, LINE_SOURCE, MAX_SAMPLE_GAP_MS, MeasuredSources, MeasuringPlan, SourceKey};
use requests::{SPAN_SOURCE, end_of_hour, times_of_hours};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::timeout;

/// The stored figures must be readable while ingesters are away. A later read goes on from the cached partial results.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Hours before the previous one are measured only if they have few rows. One late line must not cost a month of them.
const MAX_EARLIER_ROWS: u64 = 20_000_000;
const MAX_LINE_AGE_MS: i64 = 366 * DAY_MS;
/// The default of `ingester.flush.age`.
pub(super) const USUAL_FLUSH_AGE_MS: i64 = 15 * 60_000;
/// Counters are read in one piece.
const MAX_SAMPLE_AGE_MS: i64 = 2 * DAY_MS;

pub struct OpenHours {
    /// The ends of the hours whose lines were measured, and of those whose samples and spans were.
    line_ends: TimeRange,
    sample_ends: TimeRange,
    /// Queries hide earlier lines, which a count may still get.
    first_visible_line: i64,
    /// Whether no sample of its hours is gone, so that their requests can fall.
    has_all_samples: bool,
    /// Heads may have rows since then that it lacks.
    pub unmeasured_since_ms: i64,
    pub sources: MeasuredSources,
    /// The samples that the count of lines will have, by application. `sources` stand for those of requests.
    line_sums: BTreeMap<String, Vec<SeriesSamples>>,
}

/// A query, with its metric and its static labels.
type LabelledQuery = (AdditiveQuery, BTreeMap<String, String>);

struct OpenHourPlan {
    line_ends: TimeRange,
    sample_ends: TimeRange,
    applications: Option<BTreeSet<String>>,
    line_queries: Vec<LabelledQuery>,
}

impl Default for OpenHours {
    fn default() -> OpenHours {
        OpenHours {
            line_ends: TimeRange::EMPTY,
            sample_ends: TimeRange::EMPTY,
            first_visible_line: i64::MIN,
            has_all_samples: false,
            unmeasured_since_ms: i64::MAX,
            sources: MeasuredSources::new(),
            line_sums: BTreeMap::new(),
        }
    }
}

impl CountKeeper {
    /// Returns no hours if their rows cannot be read in time. The figures then say until when they are counted.
    pub(super) async fn measure_open_hours(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        grid: FigureGrid,
    ) -> OpenHours {
        if !self.options.keeps_figures || query.is_stored_only {
            return OpenHours::default();
        }
        match timeout(TIMEOUT, self.try_measuring(access, query, grid)).await {
            Ok(Ok(open)) => open,
            outcome => {
                let error = outcome.ok().and_then(Result::err);
                tracing::debug!(tenant = %access.tenant(), ?error, "failed to measure the open hours of figures");
                OpenHours { unmeasured_since_ms: grid.now_ms - USUAL_FLUSH_AGE_MS, ..OpenHours::default() }
            }
        }
    }

    async fn try_measuring(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        grid: FigureGrid,
    ) -> Result<OpenHours, CountError> {
        // The heads are asked first, so a row that is flushed meanwhile is in the catalog.
        let tenant = access.tenant();
        let find_unflushed = |signal| self.querier.find_unflushed_times(tenant, signal);
        let (lines, samples, spans) = tokio::try_join!(
            find_unflushed(Signal::Logs),
            find_unflushed(Signal::Metrics),
            find_unflushed(Signal::Traces)
        )?;
        let catalog = self.catalog().await?;

        let choose = |signal, unflushed| choose_ends(&catalog, tenant, signal, unflushed, grid);
        let plan = OpenHourPlan {
            line_ends: choose(Signal::Logs, lines),
            sample_ends: choose(Signal::Metrics, samples).union(choose(Signal::Traces, spans)),
            applications: query.applications.clone().map(BTreeSet::from_iter),
            line_queries: list_line_queries(query.applications.as_deref())?,
        };
        let mut unmeasured_since_ms = i64::MAX;
        let shown = TimeRange::new(grid.start_ms + HOUR_MS, grid.end_ms.min(end_of_hour(grid.now_ms)));
        for (signal, unflushed, ends) in
            [(Signal::Logs, lines, plan.line_ends), (Signal::Metrics, samples, plan.sample_ends)]
        {
            let changed = find_changed_ends(unflushed, signal).intersect(shown);
            if !changed.is_empty() && changed.min < ends.min {
                unmeasured_since_ms = unmeasured_since_ms.min(changed.min - HOUR_MS);
            }
        }
        if plan.line_ends.is_empty() && plan.sample_ends.is_empty() {
            return Ok(OpenHours { unmeasured_since_ms, ..OpenHours::default() });
        }

        let options = QueryOptions { needs_heads: true, require_complete: true, ..QueryOptions::default() };
        let work = move |context: &QueryContext| plan.measure(context);
        let (mut open, _) = self.querier.run_query(vec![access.clone().for_own_reads()], options, work).await?;
        let retention = &self.limits.tenant_limits(tenant).retention;
        let shorter = delete_filter::expired_requests(retention, Signal::Logs, grid.now_ms);
        let hidden_ends = shorter.iter().map(|request| request.end);
        open.first_visible_line = hidden_ends.fold(retention.oldest_time(Signal::Logs, grid.now_ms), i64::max);
        open.has_all_samples = !open.sample_ends.is_empty()
            && are_samples_kept(&catalog, tenant, retention, grid.now_ms, open.sample_ends);
        Ok(OpenHours { unmeasured_since_ms, ..open })
    }
}

/// Returns the ends of the hours that some rows change.
fn find_changed_ends(times: TimeRange, signal: Signal) -> TimeRange {
    if times.is_empty() {
        return times;
    }
    // A line at the full hour belongs to the hour that begins then.
    if signal == Signal::Logs {
        let end_of = |time_ns: i64| end_of_hour(time_ns.div_euclid(NANOS_PER_MILLI) + 1);
        return TimeRange::new(end_of(times.min), end_of(times.max));
    }
    // A sample tells of the minutes before it.
    let times = times_in_millis(times, signal);
    TimeRange::new(end_of_hour(times.min.saturating_sub(MAX_SAMPLE_GAP_MS)), end_of_hour(times.max))
}

fn choose_ends(
    catalog: &Catalog,
    tenant: &TenantId,
    signal: Signal,
    unflushed: TimeRange,
    grid: FigureGrid,
) -> TimeRange {
    let uncounted = match PendingRows::find(catalog, tenant) {
        Some(pending) => pending.sources,
        None => catalog.count_sources(tenant, signal).collect(),
    };
    let max_age_ms = if signal == Signal::Logs { MAX_LINE_AGE_MS } else { MAX_SAMPLE_AGE_MS };
    let current_end_ms = end_of_hour(grid.now_ms + 1);
    let allowed = TimeRange::new(current_end_ms - max_age_ms, current_end_ms)
        .intersect(TimeRange::new(grid.start_ms + HOUR_MS, grid.end_ms));

    let mut ends = TimeRange::EMPTY;
    for times in uncounted.iter().filter(|source| source.signal == signal).map(|source| source.times).chain([unflushed])
    {
        let changed = find_changed_ends(times, signal).intersect(allowed);
        if !changed.is_empty() {
            ends = ends.union(changed);
        }
    }

    // A late sample takes a part of a counter's increase from the next one.
    if signal == Signal::Metrics && !ends.is_empty() {
        ends.max = allowed.max.min(ends.max + COUNTER_LOOKBACK_MS);
    }

    let earlier = ends.intersect(TimeRange::new(i64::MIN, current_end_ms - 2 * HOUR_MS));
    if !earlier.is_empty() {
        let stored = catalog.count_sources(tenant, signal);
        let overlapping = stored.filter(|source| find_changed_ends(source.times, signal).overlaps(earlier));
        if overlapping.map(|source| source.rows).sum::<u64>() > MAX_EARLIER_ROWS {
            ends.min = current_end_ms - HOUR_MS;
        }
    }
    if ends.is_empty() { TimeRange::EMPTY } else { ends }
}

fn list_line_queries(applications: Option<&[String]>) -> Result<Vec<LabelledQuery>, CountError> {
    let mut narrowing = logql::ast::LogExpr { matchers: Vec::new(), stages: Vec::new() };
    if let Some(names) = applications {
        let pattern = Vec::from_iter(names.iter().map(|name| regex::escape(name))).join("|");
        let matcher = Matcher::new(APPLICATION_LABEL, MatchOp::Regex, pattern);
        narrowing.matchers.push(matcher.map_err(|error| QueryError::bad_input(error.to_string()))?);
    }

    let definition = &built_in_counts()[LINE_COUNT];
    let metrics = [FigureMetric::Lines.name(), FigureMetric::LineBytes.name(), SourceMetric::Bytes.name()];
    let mut queries = Vec::new();
    for output in definition.outputs.iter().filter(|output| metrics.contains(&output.record.as_str())) {
        let mut labels = output.labels.clone();
        labels.insert(METRIC_NAME.to_owned(), output.record.clone());
        queries.push((parse_query(definition, output)?.narrowed_to(&narrowing), labels));
    }
    Ok(queries)
}

impl OpenHourPlan {
    fn measure(&self, context: &QueryContext) -> Result<OpenHours, QueryError> {
        let plan = MeasuringPlan {
            samples: times_of_hours(self.sample_ends),
            counter_lookback_ms: Some(COUNTER_LOOKBACK_MS),
            lines: TimeRange::EMPTY,
            line_applications: None,
        };
        let mut sources = plan.measure(context)?;
        let line_sums = if self.line_ends.is_empty() { Vec::new() } else { self.sum_lines(context)? };

        // Minutes take memory for each step, so days without lines are left out.
        let mut days: BTreeMap<i64, TimeRange> = BTreeMap::new();
        for end_ms in line_sums.iter().flat_map(|series| series.times.iter()) {
            days.entry((end_ms - 1).div_euclid(DAY_MS)).or_insert(TimeRange::EMPTY).include(*end_ms);
        }
        for ends in days.into_values() {
            let plan = MeasuringPlan::for_lines(times_of_hours(ends), self.applications.clone());
            let mut found = plan.measure(context)?;
            // The requests of a router that found no backend can be in another application.
            if self.applications.is_some() && found.keys().any(|key| !key.router.is_empty()) {
                found = MeasuringPlan::for_lines(plan.lines, None).measure(context)?;
            }
            for (key, mut hours) in found {
                sources.entry(key).or_default().append(&mut hours);
            }
        }
        requests::share_minutes_of_routers(&mut sources);

        Ok(OpenHours {
            line_ends: self.line_ends,
            sample_ends: self.sample_ends,
            sources,
            line_sums: group_by_application(line_sums),
            ..OpenHours::default()
        })
    }

    fn sum_lines(&self, context: &QueryContext) -> Result<Vec<SeriesSamples>, QueryError> {
        let [start, end, step] = [self.line_ends.min, self.line_ends.max, HOUR_MS].map(|ms| ms * NANOS_PER_MILLI);
        let options = logql::LogqlOptions { max_series: usize::MAX, caches_partials: true, ..context.logql_options() };
        let mut all = Vec::new();
        for (query, static_labels) in &self.line_queries {
            let answer = logql::evaluate_range(&context.lines(), &query.to_expr(1), start, end, step, &options)?;
            let QueryValue::Matrix(found) = answer else { continue };
            for series in found {
                let labels =
                    static_labels.iter().fold(series.labels(), |labels, (name, value)| labels.with(name, value));
                let (times, values): (Vec<i64>, Vec<f64>) = series.points.into_iter().unzip();
                all.push(SeriesSamples { times: times.into(), values, ..SeriesSamples::new(labels) });
            }
        }
        Ok(all)
    }
}

impl OpenHours {
    /// Whether it has all that the counts will take from an object.
    pub fn has_rows_of(&self, source: &CountSource<'_>) -> bool {
        let changed = find_changed_ends(source.times, source.signal);
        let ends = if source.signal == Signal::Logs { self.line_ends } else { self.sample_ends };
        let is_visible = source.signal != Signal::Logs || source.times.min >= self.first_visible_line;
        is_visible && ends.contains(changed.min) && ends.contains(changed.max)
    }

    pub fn has_lines_of(&self, end_ms: i64) -> bool {
        self.line_ends.contains(end_ms)
    }

    pub fn overlaps(&self, ends: TimeRange) -> bool {
        self.line_ends.overlaps(ends) || self.sample_ends.overlaps(ends)
    }

    /// Returns the end of the first hour with figures.
    pub fn first_end(&self) -> Option<i64> {
        let of_sources = self.sources.values().filter_map(|hours| hours.keys().next());
        let of_lines = self.line_sums.values().flatten().filter_map(|series| series.times.first());
        of_sources.chain(of_lines).min().copied()
    }

    /// A name can be listed more than once.
    pub fn list_applications(&self) -> impl Iterator<Item = &String> {
        self.line_sums.keys().chain(self.sources.keys().map(|key| &key.application))
    }

    /// Changes the stored hours with these ends as the next steps will. What has seen fewer rows than they have is
    /// ignored, because rows may have expired.
    pub fn apply(&self, name: &str, hours: &mut ApplicationHours, ends: TimeRange) {
        if !self.overlaps(ends) {
            return;
        }
        let sums = ApplicationHours::new(name, self.line_sums.get(name).map_or(&[], Vec::as_slice), ends);
        let is_former = Vec::from_iter((0..hours.own.len()).map(|at| hours.is_former(at)));
        for (stored, found) in hours.own.iter_mut().zip(&sums.own) {
            if found.value(FigureMetric::Lines) > stored.value(FigureMetric::Lines) {
                for metric in [FigureMetric::Lines, FigureMetric::LineBytes] {
                    stored.set(metric, found.get(metric));
                }
            }
        }

        let own = self.sources.range(SourceKey::new(name, "")..).take_while(|(key, _)| key.application == name);
        for (key, measured) in own {
            for (end_ms, hour) in measured.range(ends.min..=ends.max) {
                let at = ((end_ms - ends.min) / HOUR_MS) as usize;
                if is_former[at] {
                    continue;
                }
                let found = hour.to_source_hour(key);
                let stored = &mut hours.source_mut(key.clone())[at];
                let stored_lines = stored.value(SourceMetric::Requests) + stored.value(SourceMetric::Checks);
                if key.source == LINE_SOURCE && found.requests + found.checks > stored_lines {
                    stored.set_totals(&found);
                    let bytes = sums.sources.get(key).and_then(|hours| hours[at].get(SourceMetric::Bytes));
                    stored.set(SourceMetric::Bytes, bytes);
                }
                update_source(stored, key, &found, self.has_all_samples && key.source != SPAN_SOURCE);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::MeasuredHour;

    #[test]
    fn a_line_at_the_full_hour_changes_the_hour_that_begins() {
        let times = TimeRange::new(HOUR_MS * NANOS_PER_MILLI - 1, 2 * HOUR_MS * NANOS_PER_MILLI);
        assert_eq!(find_changed_ends(times, Signal::Logs), TimeRange::new(HOUR_MS, 3 * HOUR_MS));
    }

    #[test]
    fn an_open_hour_replaces_a_stored_one_unless_it_has_seen_less() {
        let key = SourceKey::new("shop", LINE_SOURCE);
        let ends = TimeRange::new(HOUR_MS, HOUR_MS);
        for (requests, expected) in [(9.0, (9.0, Some(2.0))), (3.0, (5.0, Some(0.0)))] {
            let mut hour = MeasuredHour::default();
            hour.totals.requests = requests;
            hour.totals.failed = Some(2.0);
            let sources = [(key.clone(), [(HOUR_MS, hour)].into())].into();
            let open = OpenHours { line_ends: ends, sources, ..OpenHours::default() };

            let mut hours = ApplicationHours::new("shop", &[], ends);
            hours.source_mut(key.clone())[0].set(SourceMetric::Requests, Some(5.0));
            open.apply("shop", &mut hours, ends);
            let found = hours.sources[&key][0].read(&key);
            assert_eq!((found.requests, found.failed), expected);
        }
    }
}
