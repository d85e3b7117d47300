//! Chooses what a count tries to heal, and how often.
//!
//! A pass tries each damaged block and each incomplete interval once. New ones are tried at once, and the others again
//! after a pause that grows with the number of passes and with their cost. Intervals that would give the same result
//! again are left out.

use crate::planner::CountStep;
use crate::step_context::{StepContext, interval_at};
use crate::steps::lines::MAX_STEP_ROWS;
use crate::steps::recount::{estimate_lines, unit_at};
use control::catalog::counts::{CountProgress, IncompleteCause, TimeSet};
use control::catalog::usage::DAY_MS;
use model::{Signal, TimeRange};
use std::collections::BTreeSet;
use std::mem::take;
use std::time::Duration;
use tokio::time::Instant;

/// Queriers examine a damaged object again after the same time.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const MAX_DOUBLED_PAUSE: Duration = Duration::from_mins(15);
/// Counting a line takes about half a microsecond, so futile passes take about a fiftieth of a core.
const PAUSE_PER_ROW: Duration = Duration::from_micros(25);
const MAX_STEP_INTERVALS: i64 = 4096;

/// What a count has tried. A restart forgets it, and so begins a pass.
#[derive(Default)]
pub struct HealingPass {
    tried_blocks: BTreeSet<String>,
    tried_intervals: TimeSet,
    read_rows: u64,
    /// Set when the pass first runs out of work, so that new marks cannot put off the next one.
    next_pass: Option<Instant>,
    /// The intervals of which a recount has read all remaining lines, in this pass or an earlier one.
    exhausted: TimeSet,
    earlier_passes: u32,
    /// The limit under which the intervals were tried.
    max_series: u64,
    /// How often the size of its steps is halved.
    pub halvings: u32,
}

impl HealingPass {
    pub fn plan_step(&mut self, context: &StepContext) -> Option<CountStep> {
        let progress = context.progress()?;
        let max_series = context.limits.rules.max_exact_series;
        if max_series != self.max_series {
            *self = HealingPass { max_series, ..HealingPass::default() };
        }

        let healable = find_healable(context, progress);
        self.exhausted = self.exhausted.intersect(&healable);
        if !self.exhausted.is_empty() {
            self.exhausted = self.exhausted.without(&find_changeable(context, progress));
        }
        let wanted = healable.without(&self.exhausted);
        let mut blocks =
            progress.recount.damaged_blocks.keys().filter(|name| context.catalog.contains(name)).peekable();
        if wanted.is_empty() && blocks.peek().is_none() {
            *self = HealingPass { max_series, exhausted: take(&mut self.exhausted), ..HealingPass::default() };
            return None;
        }

        if let Some(name) = blocks.find(|name| !self.tried_blocks.contains(*name)) {
            return Some(CountStep::TakeBackBlock(name.clone()));
        }
        self.tried_intervals = self.tried_intervals.intersect(&wanted);
        let untried = wanted.without(&self.tried_intervals);
        if !untried.is_empty() {
            return Some(CountStep::Recount(self.choose_intervals(context, progress, &untried)));
        }
        self.begin_next_pass_if_due();
        None
    }

    /// Call this after a step, whether or not it has succeeded.
    pub fn record_attempt(&mut self, context: &StepContext, step: &CountStep) {
        let Some(progress) = context.progress() else { return };
        match step {
            CountStep::TakeBackBlock(name) => {
                self.tried_blocks.insert(name.clone());
                if let Some(missing) = progress.recount.damaged_blocks.get(name) {
                    self.tried_intervals = self.tried_intervals.without(missing);
                }
            }
            CountStep::Recount(intervals) => {
                self.tried_intervals.extend(intervals.ranges());
                // The measured figures have no outputs. They read few series, so the doubled pause bounds their cost.
                let queries = progress.definition.outputs.len() as u64;
                self.read_rows += queries * estimate_lines(context, progress, intervals.bounds());
            }
            _ => {}
        }
    }

    /// Call this after any step of the count that has succeeded.
    pub fn record_success(&mut self, context: &StepContext, step: &CountStep) {
        match step {
            CountStep::Recount(intervals) if context.progress().is_some_and(|own| own.definition.counts_lines()) => {
                self.exhausted.extend(intervals.ranges());
            }
            // Both can bring an interval below the limit of series.
            CountStep::Start(_) | CountStep::SubtractLines(_) => self.exhausted = TimeSet::default(),
            _ => {}
        }
    }

    fn begin_next_pass_if_due(&mut self) {
        let now = Instant::now();
        let pause = self.pause();
        if *self.next_pass.get_or_insert(now + pause) <= now {
            let exhausted = take(&mut self.exhausted);
            let HealingPass { earlier_passes, max_series, halvings, .. } = *self;
            *self = HealingPass {
                earlier_passes: earlier_passes + 1,
                max_series,
                halvings,
                exhausted,
                ..HealingPass::default()
            };
        }
    }

    fn pause(&self) -> Duration {
        let doubled = FIRST_PAUSE.saturating_mul(2u32.saturating_pow(self.earlier_passes)).min(MAX_DOUBLED_PAUSE);
        doubled.max(PAUSE_PER_ROW.mul_f64(self.read_rows as f64))
    }

    /// The oldest come first, because their lines expire first.
    fn choose_intervals(&self, context: &StepContext, progress: &CountProgress, untried: &TimeSet) -> TimeSet {
        let definition = &progress.definition;
        let first = unit_at(progress, untried.bounds().min);
        let mut times = interval_at(first.max, DAY_MS >> self.halvings).union(first);
        if definition.counts_lines() {
            let length_ms = definition.interval_ms * (MAX_STEP_INTERVALS >> self.halvings);
            times = TimeRange::new(first.min, first.min + length_ms - 1);
            while times.max > first.max && estimate_lines(context, progress, times) > MAX_STEP_ROWS >> self.halvings {
                times.max = times.min.midpoint(times.max);
            }
        }

        let chosen = untried.within(times.union(first));
        chosen.ranges().map(|own| unit_at(progress, own.min).union(unit_at(progress, own.max))).collect()
    }
}

/// Returns the incomplete intervals that a recount may improve.
fn find_healable(context: &StepContext, progress: &CountProgress) -> TimeSet {
    let mut wanted = progress.recount.damaged_times();
    for range in &progress.incomplete {
        match range.cause {
            // The same lines would fail again.
            IncompleteCause::PipelineError => {}
            IncompleteCause::Expired => wanted.insert(keep_unexpired(context, progress, range.times())),
            _ => wanted.insert(range.times()),
        }
    }
    wanted.extend(progress.recount.maybe_too_high.ranges());
    if wanted.is_empty() {
        return wanted;
    }

    let StepContext { catalog, tenant, limits, now_ms, .. } = context;
    let definition = &progress.definition;
    let mut stored = TimeRange::EMPTY;
    for signal in [Signal::Logs, Signal::Metrics, Signal::Traces] {
        if signal == Signal::Logs || !definition.counts_lines() {
            let all = catalog.count_sources(tenant, signal).map(|source| definition.intervals_of(signal, source.times));
            stored = all.fold(stored, TimeRange::union);
        }
    }
    let oldest_sample_ms = limits.retention.oldest_time(Signal::Metrics, *now_ms);
    let with_lines = TimeRange::new(stored.min.max(oldest_sample_ms), stored.max.max(*now_ms));
    wanted.within(with_lines.intersect(progress.intervals()))
}

/// Returns the intervals that can become complete even after a futile recount, because their mark may be newer.
fn find_changeable(context: &StepContext, progress: &CountProgress) -> TimeSet {
    let mut changeable = progress.recount.damaged_times();
    changeable.extend(progress.recount.maybe_too_high.ranges());
    for cause in [IncompleteCause::Expired, IncompleteCause::NotSubtracted, IncompleteCause::DeleteCancelled] {
        changeable.extend(progress.marked_times(cause).ranges());
    }
    changeable.without(&context.find_depleted_intervals(&progress.definition, Signal::Logs))
}

/// A longer retention can show lines again that were hidden when they were counted.
fn keep_unexpired(context: &StepContext, progress: &CountProgress, intervals: TimeRange) -> TimeRange {
    let definition = &progress.definition;
    let oldest_line = context.limits.retention.oldest_time(Signal::Logs, context.now_ms);
    if !definition.counts_lines() || intervals.max <= definition.sample_time(oldest_line) {
        return TimeRange::EMPTY;
    }
    let Ok(first_line) = context.first_unexpired_line(definition, context.now_ms) else { return TimeRange::EMPTY };
    intervals.intersect(TimeRange::new(definition.sample_time(first_line) + 1, i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::counts::{CountChange, CountCommand, CountDefinition, CountOutput};
    use control::catalog::{Catalog, CatalogCommand, SegmentEntry, TenantEntry};
    use model::{ShardId, TenantId};
    use std::sync::Arc;

    /// The first three days are marked, and only the last two of them still have lines.
    fn new_context(cause: IncompleteCause, rows: u64) -> StepContext {
        let tenant = TenantId::anonymous();
        let output = CountOutput { record: "lines".into(), labels: Default::default(), expr: String::new() };
        let mut progress =
            CountProgress { cursor: 2, ..CountProgress::new(CountDefinition::new(DAY_MS, vec![output]), 0) };
        progress.mark_incomplete(TimeRange::new(DAY_MS, 3 * DAY_MS), cause);

        let TimeRange { min, max } = progress.definition.lines_of(TimeRange::new(DAY_MS + 1, 3 * DAY_MS));
        let segment = SegmentEntry {
            name: "1".into(),
            shard: ShardId::new(Signal::Logs, 0),
            level: 0,
            after: 0,
            through: 1,
            term: 1,
            created: 0,
            order: 0,
            rows,
            raw_bytes: 1,
            bytes: 1,
            tenants: vec![TenantEntry { tenant: tenant.clone(), rows, min, max, size: Default::default() }],
        };
        let change = CountChange {
            name: "lines".into(),
            revision: None,
            fork_count: 0,
            progress,
            is_last: false,
            sources: Vec::new(),
            removed: Vec::new(),
            added: Vec::new(),
            epoch: None,
        };
        let mut catalog = Catalog::default();
        catalog.apply(&CatalogCommand::Add { segment }.encode());
        let command = CountCommand::Commit(Box::new(change));
        catalog.apply(&CatalogCommand::Count { tenant: tenant.clone(), command }.encode());
        StepContext {
            tenant,
            name: "lines".into(),
            catalog: Arc::new(catalog),
            limits: Arc::default(),
            now_ms: 4 * DAY_MS,
            failures: 0,
            halvings: 0,
        }
    }

    #[test]
    fn a_pass_tries_each_interval_with_lines_once_and_then_pauses() {
        let cases: [(_, _, &[(i64, i64)], _); 3] = [
            (IncompleteCause::Unreadable, 100, &[(1, 3)], 5),
            (IncompleteCause::TooCostly, 100_000_000, &[(1, 2), (2, 3)], 2500),
            (IncompleteCause::PipelineError, 100, &[], 5),
        ];
        for (cause, rows, days, pause_seconds) in cases {
            let context = new_context(cause, rows);
            let mut pass = HealingPass::default();
            for (start, end) in days {
                let step = pass.plan_step(&context).expect("a step");
                assert_eq!(step, CountStep::Recount(TimeRange::new(start * DAY_MS + 1, end * DAY_MS).into()));
                pass.record_attempt(&context, &step);
            }
            assert_eq!(pass.pause().as_secs_f64().round(), f64::from(pause_seconds));
            assert_eq!(pass.plan_step(&context), None);
        }
    }

    /// Takes the only step of a pass, and returns whether the next pass takes it again.
    fn is_repeated(context: &StepContext, pass: &mut HealingPass, has_succeeded: bool) -> bool {
        let step = pass.plan_step(context).expect("a step");
        pass.record_attempt(context, &step);
        if has_succeeded {
            pass.record_success(context, &step);
        }
        pass.next_pass = Some(Instant::now());
        assert_eq!(pass.plan_step(context), None);
        pass.plan_step(context).is_some()
    }

    #[test]
    fn a_recount_is_repeated_only_if_it_can_give_another_result() {
        for (cause, is_destroyed, has_succeeded, want) in [
            (IncompleteCause::SeriesLimit, false, true, false),
            (IncompleteCause::SeriesLimit, false, false, true),
            (IncompleteCause::RuleChanged, false, true, false),
            (IncompleteCause::NotSubtracted, false, true, true),
            (IncompleteCause::NotSubtracted, true, true, false),
        ] {
            let mut context = new_context(cause, 100);
            let command = CountCommand::ReportDamage { object: "1".into(), is_given_up: is_destroyed };
            let command = CatalogCommand::Count { tenant: context.tenant.clone(), command };
            Arc::make_mut(&mut context.catalog).apply(&command.encode());
            let mut pass = HealingPass::default();
            assert_eq!(is_repeated(&context, &mut pass, has_succeeded), want, "{cause:?}");

            Arc::make_mut(&mut context.limits).rules.max_exact_series += 1;
            assert!(pass.plan_step(&context).is_some());
        }
    }

    #[test]
    fn later_attempts_do_not_put_off_the_next_pass() {
        let context = new_context(IncompleteCause::Unreadable, 1_000_000);
        let mut pass = HealingPass::default();
        let step = pass.plan_step(&context).expect("a step");
        let [first, second] = [(); 2].map(|()| {
            pass.record_attempt(&context, &step);
            assert_eq!(pass.plan_step(&context), None);
            pass.next_pass.expect("a time")
        });
        assert_eq!(first, second);
    }

    #[test]
    fn futile_passes_become_rare() {
        let pauses = [0, 3, 99].map(|earlier_passes| HealingPass { earlier_passes, ..HealingPass::default() }.pause());
        assert_eq!(pauses, [FIRST_PAUSE, 8 * FIRST_PAUSE, MAX_DOUBLED_PAUSE]);
    }
}
