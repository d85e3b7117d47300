//! Counts intervals again from the objects before the cursor. This heals incomplete ones, and applies an edit.

use super::lines::{LineChoice, LineStep, MAX_STEP_ROWS, list_samples, names_within};
use crate::blocks::layout::list_slices;
use crate::blocks::{CountSample, SampleChange, SampleEffect};
use crate::error::CountError;
use crate::figures::list_outputs;
use crate::step_context::record_change;
use crate::step_context::{NANOS_PER_MILLI, StepContext, StepResult, interval_at, parse_query, times_before};
use control::catalog::counts::{CountProgress, IncompleteCause, TimeSet};
use model::{Labels, Signal, TimeRange};
use querier::figure_names::LINE_COUNT;
use std::collections::{BTreeMap, HashMap};

/// Scattered intervals are read in this many ranges, together with those between them.
const MAX_READ_RANGES: usize = 8;
/// How much two sums of the same fractions can differ, relative to their size.
const ROUNDING_ERROR: f64 = 1e-9;

/// The samples of one unit, by labels and time. See [`unit_at`].
type UnitSamples = HashMap<(Labels, i64), f64>;
/// By the end of each unit.
type SamplesByUnit = BTreeMap<i64, UnitSamples>;

/// What the stored lines say about some intervals.
#[derive(Default)]
struct RecountedLines {
    samples: SamplesByUnit,
    /// The intervals with lines that are unreadable or gone.
    partial: TimeSet,
    /// The intervals with lines on which a stage fails.
    failed: TimeSet,
    /// See [`StepResult::has_unread_lines`].
    has_unread_lines: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum UnitAction {
    /// The stored samples and their marks stay.
    Keep,
    /// Samples only rise, and the marks stay.
    Raise,
    /// The stored samples are right, and the marks go.
    Confirm,
    Replace,
}

impl LineStep<'_> {
    pub async fn recount_lines(mut self, intervals: &TimeSet) -> Result<StepResult, CountError> {
        let (change, has_unread_lines) = self.recount(intervals).await?;
        Ok(StepResult { has_unread_lines, ..StepResult::new(self.progress, change) })
    }

    /// New sums cannot be added to those of a former definition, so their intervals are counted again instead.
    pub(super) async fn replace_former_samples(&mut self, change: &mut SampleChange) -> Result<(), CountError> {
        let progress = &self.progress;
        if progress.recount.former.is_empty() {
            return Ok(());
        }
        let former = change.samples.extract_if(.., |sample| progress.recount.former.contains(sample.time_ms));
        let intervals: TimeSet =
            node::run_blocking(|| former.map(|sample| unit_at(progress, sample.time_ms)).collect());

        match self.recount(&intervals).await {
            Ok((replacement, _)) => {
                change.cleared = replacement.cleared;
                change.samples.extend(replacement.samples);
            }
            Err(error) if error.is_too_costly() && self.context.accepts_losses() => {}
            Err(error) => return Err(error),
        }
        self.progress.mark_times(&intervals.without(&change.cleared), IncompleteCause::RuleChanged);
        Ok(())
    }

    /// `intervals` has whole units. Also returns whether lines were unreadable.
    async fn recount(&mut self, intervals: &TimeSet) -> Result<(SampleChange, bool), CountError> {
        let stored = self.read_stored(&intervals.without(&self.progress.recount.former)).await?;
        let mut found = self.read_lines(intervals).await?;
        found.partial.extend(self.find_below_reclaimed(intervals, &found.samples).await?.ranges());
        let has_unread_lines = found.has_unread_lines;
        let max_series = self.context.limits.rules.max_exact_series;
        let change = node::run_blocking(|| apply_recount(&mut self.progress, intervals, stored, found, max_series));

        if self.context.name == LINE_COUNT {
            record_change(&mut self.progress, &change);
        }
        Ok((change, has_unread_lines))
    }

    /// Returns the units that had more lines under a lost catalog.
    async fn find_below_reclaimed(&self, intervals: &TimeSet, found: &SamplesByUnit) -> Result<TimeSet, CountError> {
        let sum_of = |key: &(Labels, i64)| found.get(&unit_at(&self.progress, key.1).max)?.get(key).copied();
        let reclaimed =
            self.keeper.read_reclaimed(self.context, intervals.bounds(), |key| sum_of(key).is_some()).await?;

        let mut units = TimeSet::default();
        for (key, value) in reclaimed {
            if sum_of(&key).is_some_and(|sum| sum < value && !is_same_sum(sum, value)) {
                units.insert(unit_at(&self.progress, key.1));
            }
        }
        Ok(units)
    }

    async fn read_stored(&self, intervals: &TimeSet) -> Result<SamplesByUnit, CountError> {
        let StepContext { catalog, tenant, name, .. } = self.context;
        let mut stored = SamplesByUnit::new();
        for slice in list_slices(catalog, tenant, name) {
            if !intervals.overlaps(slice.stored_times()) {
                continue;
            }
            for block in &slice.blocks {
                let series = self.keeper.read_or_report(&block.entry, intervals.bounds()).await?;
                self.add_to_units(CountSample::from_series(series), intervals, &mut stored);
            }
        }
        Ok(stored)
    }

    async fn read_lines(&self, intervals: &TimeSet) -> Result<RecountedLines, CountError> {
        let LineStep { context, progress, .. } = self;
        let definition = &progress.definition;
        let counted = Vec::from_iter(context.sources().filter(|source| progress.has_counted(source)));
        let visible = self.lines_visible_at(context.now_ms);

        let mut found = RecountedLines { partial: self.find_depleted()?, ..RecountedLines::default() };
        for lines in self.split_into_queries(intervals) {
            let range = lines.intersect(visible.range);
            found.has_unread_lines |=
                context.catalog.gaps().any(|gap| gap.may_have_rows(&context.tenant, Signal::Logs, range));
            let choice = LineChoice { objects: names_within(&counted, range), range, ..visible.clone() };
            for (output, lines) in &list_outputs(progress) {
                let sums = self.query_lines(parse_query(definition, output)?, choice.within(*lines)).await?;
                for unreadable in &sums.unreadable {
                    found.has_unread_lines = true;
                    found.partial.insert(definition.intervals_of(Signal::Logs, *unreadable));
                }
                for end in &sums.failed_intervals {
                    found.failed.insert(interval_at(end / NANOS_PER_MILLI, definition.interval_ms));
                }
                self.add_to_units(list_samples(output, sums), intervals, &mut found.samples);
            }
        }
        Ok(found)
    }

    /// Returns the intervals that no longer have all their lines.
    fn find_depleted(&self) -> Result<TimeSet, CountError> {
        let LineStep { context, progress, .. } = self;
        let definition = &progress.definition;
        let mut depleted = context.find_depleted_intervals(definition, Signal::Logs);
        let first_line = context.first_unexpired_line(definition, context.now_ms)?.max(progress.first_kept_line);
        depleted.insert(definition.intervals_of(Signal::Logs, times_before(first_line)));

        // In counts that 0.3.0 stored, a closed gap left only its mark, which begins in 1970.
        depleted.extend(progress.marked_times(IncompleteCause::Unreadable).ranges().filter(|times| times.min <= 1));
        Ok(depleted)
    }

    /// Returns times of lines. A single interval can have more of them than a query may read.
    fn split_into_queries(&self, intervals: &TimeSet) -> Vec<TimeRange> {
        let mut coarse = intervals.clone();
        coarse.coarsen(MAX_READ_RANGES);

        let mut queries = Vec::new();
        for times in coarse.ranges() {
            let lines = self.progress.definition.lines_of(times);
            let rows = estimate_lines(self.context, &self.progress, times);
            let count = rows.div_ceil(MAX_STEP_ROWS >> self.context.halvings).max(1);
            let length = lines.max.abs_diff(lines.min) / count;
            for first in (lines.min..=lines.max).step_by(length as usize + 1) {
                queries.push(TimeRange::new(first, first.saturating_add_unsigned(length).min(lines.max)));
            }
        }
        queries
    }

    fn add_to_units(&self, samples: impl Iterator<Item = CountSample>, intervals: &TimeSet, units: &mut SamplesByUnit) {
        node::run_blocking(|| {
            for sample in samples.filter(|sample| intervals.contains(sample.time_ms)) {
                let unit = units.entry(unit_at(&self.progress, sample.time_ms).max).or_default();
                *unit.entry((sample.labels, sample.time_ms)).or_default() += sample.value;
            }
        });
    }
}

/// Returns the intervals around a time that are replaced together. They are several only if an edit has changed the
/// length of intervals.
pub fn unit_at(progress: &CountProgress, time_ms: i64) -> TimeRange {
    let is_former = progress.recount.former.contains(time_ms);
    let interval_ms = if is_former { progress.recount.former_interval_ms } else { progress.definition.interval_ms };
    interval_at(time_ms, interval_ms).intersect(progress.intervals())
}

/// Returns how many counted lines some intervals have, if those of each object are spread evenly.
pub fn estimate_lines(context: &StepContext, progress: &CountProgress, intervals: TimeRange) -> u64 {
    let lines = progress.definition.lines_of(intervals);
    let length = |times: TimeRange| times.max.abs_diff(times.min) as f64 + 1.0;
    let counted = context.sources().filter(|source| progress.has_counted(source) && source.times.overlaps(lines));
    counted.map(|own| (own.rows as f64 * length(own.times.intersect(lines)) / length(own.times)) as u64).sum()
}

/// Returns the change to the samples, and updates the marks.
fn apply_recount(
    progress: &mut CountProgress,
    intervals: &TimeSet,
    mut stored: SamplesByUnit,
    mut found: RecountedLines,
    max_series: u64,
) -> SampleChange {
    let mut change = SampleChange::default();
    let mut complete = TimeSet::default();
    for unit in list_units(progress, intervals) {
        let old = stored.remove(&unit.max).unwrap_or_default();
        let new = found.samples.remove(&unit.max).unwrap_or_default();
        match choose_action(progress, unit, &old, &new, found.partial.overlaps(unit), max_series) {
            UnitAction::Keep => {}
            UnitAction::Raise => change.samples.extend(list_increases(&old, new, max_series)),
            UnitAction::Confirm => complete.insert(unit),
            UnitAction::Replace => {
                complete.insert(unit);
                change.cleared.insert(unit);
                change.samples.extend(new.into_iter().map(|(key, value)| added_sample(key, value)));
            }
        }
    }

    progress.recount.former = progress.recount.former.without(&complete);
    progress.mark_complete(&complete);
    progress.mark_times(&found.failed.intersect(&complete), IncompleteCause::PipelineError);
    change
}

fn list_units(progress: &CountProgress, intervals: &TimeSet) -> Vec<TimeRange> {
    let mut units = Vec::new();
    for mut rest in intervals.ranges() {
        while !rest.is_empty() {
            let unit = unit_at(progress, rest.min);
            rest.min = unit.max + 1;
            units.push(unit);
        }
    }
    units
}

fn choose_action(
    progress: &CountProgress,
    unit: TimeRange,
    old: &UnitSamples,
    new: &UnitSamples,
    is_partial: bool,
    max_series: u64,
) -> UnitAction {
    // In these two cases, there are no stored samples to compare with.
    let state = &progress.recount;
    if state.former.overlaps(unit) {
        return if is_partial || new.is_empty() { UnitAction::Keep } else { UnitAction::Replace };
    }
    if state.damaged_blocks.values().any(|missing| missing.overlaps(unit)) {
        return if is_partial { UnitAction::Keep } else { UnitAction::Replace };
    }
    if is_partial {
        return UnitAction::Raise;
    }

    let is_confirmed = |key, value: f64| new.get(key).is_some_and(|found| is_same_sum(*found, value));
    if old.iter().all(|(key, value)| is_confirmed(key, *value)) {
        if old.len() == new.len() {
            return if state.maybe_given_up.overlaps(unit) { UnitAction::Keep } else { UnitAction::Confirm };
        }
        return if old.len() as u64 >= max_series { UnitAction::Keep } else { UnitAction::Replace };
    }

    // Without a known reason, a lower sum means that lines are gone.
    let falls = old.iter().any(|(key, value)| !is_confirmed(key, *value) && new.get(key) < Some(value));
    let may_fall =
        state.maybe_too_high.overlaps(unit) || progress.marked_times(IncompleteCause::NotSubtracted).overlaps(unit);
    // The limit has been lowered since, so a replacement would drop stored series.
    let is_over_limit = old.len().min(new.len()) as u64 > max_series;
    if (falls && !may_fall) || is_over_limit { UnitAction::Raise } else { UnitAction::Replace }
}

fn list_increases(old: &UnitSamples, new: UnitSamples, max_series: u64) -> Vec<CountSample> {
    let is_full = old.len() as u64 >= max_series;
    let mut increases = Vec::new();
    for (key, value) in new {
        match old.get(&key).copied() {
            Some(stored) if value > stored && !is_same_sum(value, stored) => {
                increases.push(added_sample(key, value - stored));
            }
            None if !is_full => increases.push(added_sample(key, value)),
            _ => {}
        }
    }
    increases
}

fn is_same_sum(one: f64, other: f64) -> bool {
    let has_fractions = one.fract() != 0.0 || other.fract() != 0.0;
    one == other
        || (one.is_nan() && other.is_nan())
        || (has_fractions && (one - other).abs() <= one.abs() * ROUNDING_ERROR)
}

fn added_sample((labels, time_ms): (Labels, i64), value: f64) -> CountSample {
    CountSample { labels, time_ms, value, effect: SampleEffect::Add }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::counts::CountDefinition;

    const INTERVAL: TimeRange = TimeRange { min: 1, max: 10 };
    const MAX_SERIES: u64 = 2;

    fn samples_of(values: &[u32]) -> SamplesByUnit {
        let key = |series: usize| (Labels::empty().with("series", &series.to_string()), INTERVAL.max);
        [(INTERVAL.max, values.iter().enumerate().map(|(series, value)| (key(series), f64::from(*value))).collect())]
            .into()
    }

    /// Recounts one marked interval. Returns its new total if anything is written, and whether it is still marked.
    fn recount(facts: &[&str], old: &[u32], new: &[u32]) -> (Option<u32>, bool) {
        let times_if = |fact| TimeSet::from(if facts.contains(&fact) { INTERVAL } else { TimeRange::EMPTY });
        let mut progress = CountProgress::new(CountDefinition::new(10, Vec::new()), 0);
        progress.mark_times(&TimeRange::new(1, 20).into(), IncompleteCause::SeriesLimit);
        progress.mark_times(&times_if("deleted"), IncompleteCause::NotSubtracted);
        progress.mark_times(&times_if("unreadable before the upgrade"), IncompleteCause::Unreadable);
        progress.enable_recounts();
        progress.mark_times(&times_if("unreadable"), IncompleteCause::Unreadable);
        progress.enable_recounts();
        progress.recount.former = times_if("former");
        progress.recount.former_interval_ms = 10;
        progress.recount.maybe_too_high = times_if("repeated");
        progress.recount.damaged_blocks.insert("block".into(), times_if("damaged"));

        let found = RecountedLines {
            samples: samples_of(new),
            partial: times_if("partial"),
            failed: times_if("failed"),
            has_unread_lines: false,
        };
        let change = apply_recount(&mut progress, &INTERVAL.into(), samples_of(old), found, MAX_SERIES);
        assert!(progress.marked_times(IncompleteCause::SeriesLimit).contains(20), "the next interval stays marked");

        let kept = if change.cleared.is_empty() { old.iter().sum() } else { 0 };
        let added: u32 = change.samples.iter().map(|sample| sample.value as u32).sum();
        let total = if change.is_empty() { None } else { Some(kept + added) };
        (total, progress.incomplete.iter().any(|range| range.times().overlaps(INTERVAL)))
    }

    #[test]
    fn all_lines_complete_an_interval() {
        assert_eq!(recount(&[], &[3], &[5, 1]), (Some(6), false));
        assert_eq!(recount(&["damaged"], &[], &[5]), (Some(5), false));
        assert_eq!(recount(&["repeated"], &[7], &[5]), (Some(5), false));
        assert_eq!(recount(&["deleted"], &[7], &[]), (Some(0), false));
        assert_eq!(recount(&["failed"], &[3], &[5]), (Some(5), true));
    }

    #[test]
    fn lines_that_are_gone_lower_nothing() {
        assert_eq!(recount(&["partial", "repeated"], &[7, 1], &[5, 2]), (Some(9), true));
        assert_eq!(recount(&[], &[7], &[5]), (None, true));
        assert_eq!(recount(&[], &[7], &[]), (None, true));
        assert_eq!(recount(&["partial", "damaged"], &[], &[5]), (None, true));
    }

    #[test]
    fn a_recount_without_news_writes_nothing() {
        assert_eq!(recount(&[], &[5], &[5]), (None, false));
        assert_eq!(recount(&["partial"], &[5], &[5]), (None, true));
        assert_eq!(recount(&[], &[1, 1], &[1, 1, 1]), (None, true));
    }

    #[test]
    fn a_loss_from_before_the_upgrade_heals_only_if_lines_return() {
        assert_eq!(recount(&["unreadable before the upgrade"], &[5], &[5]), (None, true));
        assert_eq!(recount(&["unreadable before the upgrade"], &[5], &[7]), (Some(7), false));
        assert_eq!(recount(&["unreadable"], &[5], &[5]), (None, false));
    }

    #[test]
    fn an_edit_replaces_only_whole_intervals_with_lines() {
        assert_eq!(recount(&["former"], &[7], &[5]), (Some(5), false));
        assert_eq!(recount(&["former"], &[7], &[]), (None, true));
        assert_eq!(recount(&["former", "partial"], &[7], &[9]), (None, true));
    }
}
