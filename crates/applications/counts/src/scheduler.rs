//! Runs the steps of all counts that this querier owns.
//!
//! It needs no lease. If two queriers take the same step, the catalog accepts one of them.

use crate::blocks::SampleChange;
use crate::error::CountError;
use crate::figures::built_in_counts;
use crate::figures::pending::PendingRows;
use crate::healing::HealingPass;
use crate::keeper::CountKeeper;
use crate::planner::{CountStep, plan_step};
use crate::step_context::{StepContext, StepPacing, StepResult};
use crate::steps::definitions::{end_count, start_count};
use crate::steps::lines::LineStep;
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinitions, CountProgress, TimeSet, rest_after_writing};
use model::TenantId;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use node::ProcessNode;
use scheduler::{JobPolicy, NextTurn, PeriodicJob, start_job};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// How often the catalog is fetched. Queries of this querier see the steps of others after the same time.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A tenant takes one step at a time on each querier, so a slow rule delays no other tenant.
const MAX_RUNNING_STEPS: usize = 4;
const MAX_RUNNING_RETRIES: usize = 2;
const MAX_OPEN_DELAY: Duration = Duration::from_mins(30);
const RETRY_PAUSE_STEP: Duration = Duration::from_secs(1);
const MAX_RETRY_PAUSE: Duration = Duration::from_mins(1);
const MAX_HALVINGS: u32 = 8;
/// A count tries steps of twice the size after this many good ones.
const STEPS_PER_DOUBLING: u32 = 8;
const FAILURES_BEFORE_REPORT: u32 = 2;
const MAX_ERROR_CHARS: usize = 300;

/// What the last steps of a count mean for its next one.
#[derive(Default)]
struct StepHistory {
    ended: Option<Instant>,
    /// After a failure, no step is taken for this time. Otherwise only a full one.
    pause: Duration,
    failures: u32,
    /// In units of `STEPS_PER_DOUBLING`, how often the size of steps is halved.
    penalty: u32,
    healing: HealingPass,
}

/// The counts of a tenant pause separately, so that one that fails does not hold up the others.
#[derive(Default)]
struct TenantSteps {
    histories: BTreeMap<String, StepHistory>,
    planned: Option<(StepContext, CountStep)>,
}

struct CountJob {
    keeper: CountKeeper,
    built_in: CountDefinitions,
    /// The planned or running steps that try something again.
    retries: AtomicUsize,
    /// One interval after the start, so that the first queries and the replay of logs come first.
    first_round: Instant,
}

impl CountKeeper {
    /// Counts until the process stops.
    pub fn start(self, node: &ProcessNode) {
        node.spawn_until_stop("counts: findings of queries", self.clone().watch_query_findings());

        let policy = JobPolicy {
            max_concurrent_turns: MAX_RUNNING_STEPS,
            // A step keeps its samples in memory.
            slow_turn: None,
            max_retry_pause: ROUND_INTERVAL,
            // `report_failure` logs the failures of each count.
            failures_before_warning: 0,
            has_costly_plans: true,
            ..JobPolicy::new("counts", ROUND_INTERVAL)
        };
        let built_in = if self.options.keeps_figures { built_in_counts() } else { CountDefinitions::new() };
        let first_round = Instant::now() + ROUND_INTERVAL;
        let job = CountJob { keeper: self, built_in, retries: AtomicUsize::new(0), first_round };
        // The job lists only its own tenants, so the scheduler needs no ring.
        start_job(node, None, policy, job);
    }

    /// Runs beside the rounds, which a slow store must not delay.
    async fn watch_query_findings(self) {
        loop {
            node::sleep_aligned(ROUND_INTERVAL).await;
            self.report_query_findings(&self.querier.last_catalog()).await;
        }
    }

    /// Returns how many samples the step has written.
    async fn take_step(&self, context: &StepContext, step: &CountStep) -> Result<u64, CountError> {
        let work = async {
            let context = self.with_applied_retention(context).await?;
            let result = self.compute_step(&context, step.clone()).await?;
            let has_no_news = result.change.is_empty() && current_progress(&context).as_ref() == Some(&result.progress);
            let has_unread_lines = result.has_unread_lines;
            let written = if step.is_healing() && has_no_news { 0 } else { self.commit(&context, result).await? };
            if has_unread_lines { Err(CountError::UnreadableLines) } else { Ok(written) }
        };
        let outcome = querier::run_in_background(work).await;
        match &outcome {
            Ok(_) | Err(CountError::Outdated) => {}
            // The intervals are reported already, and new lines are still counted.
            Err(error) if step.is_healing() => {
                tracing::warn!(tenant = %context.tenant, count = context.name, %error, "recounting failed, retrying later");
            }
            Err(error) => self.report_failure(context, error).await,
        }
        // If this fails, the next step is planned from an old catalog, and is refused.
        let _ = self.catalog().await;
        outcome
    }

    async fn compute_step(&self, context: &StepContext, step: CountStep) -> Result<StepResult, CountError> {
        let progress = || current_progress(context).ok_or(CountError::Outdated);
        let lines = || -> Result<LineStep<'_>, CountError> {
            Ok(LineStep { context, keeper: self, admitted: context.admit(&self.limits)?, progress: progress()? })
        };
        match step {
            CountStep::Start(definition) => start_count(self, context, definition).await,
            CountStep::End => Ok(end_count(context, progress()?)),
            CountStep::SubtractLines(request) => lines()?.subtract_lines(&request).await,
            CountStep::AddLines => lines()?.add_lines().await,
            CountStep::MeasureFigures => self.measure_figures(context, progress()?).await,
            CountStep::Recount(intervals) if progress()?.definition.counts_lines() => {
                lines()?.recount_lines(&intervals).await
            }
            CountStep::Recount(hours) => self.measure_again(context, progress()?, &hours).await,
            CountStep::TakeBackBlock(name) => self.take_back_block(context, progress()?, &name).await,
            CountStep::JoinSlices(times) => {
                Ok(StepResult::new(progress()?, SampleChange { joined: Some(times), ..SampleChange::default() }))
            }
        }
    }

    /// Shows a lasting error in the status of its count. A limit rarely goes away by itself, so it shows at once.
    async fn report_failure(&self, context: &StepContext, error: &CountError) {
        if context.failures < FAILURES_BEFORE_REPORT && !error.is_too_costly() {
            return;
        }
        tracing::warn!(tenant = %context.tenant, count = context.name, %error, "counting failed, retrying");
        if let Some(progress) = context.progress().filter(|progress| progress.error.is_none()) {
            let error = Some(error.to_string().chars().take(MAX_ERROR_CHARS).collect());
            let result = StepResult::new(CountProgress { error, ..progress.clone() }, SampleChange::default());
            // The next failure tries again.
            let _ = self.commit(context, result).await;
        }
    }
}

/// Returns the progress without its error, finished requests, and changes that the measured figures have seen.
fn current_progress(context: &StepContext) -> Option<CountProgress> {
    let mut progress = CountProgress { error: None, ..context.progress()?.clone() };
    progress.enable_recounts();
    // It may have started under a clock that was ahead.
    progress.started_ms = progress.started_ms.min(context.now_ms);
    let requests = context.catalog.deletes().tenant_requests(&context.tenant);
    progress.subtracted.retain(|(version, _)| requests.iter().any(|own| own.version == *version && own.is_open()));
    if !progress.recount.changed.is_empty()
        && PendingRows::find(&context.catalog, &context.tenant).is_none_or(|pending| !pending.have_lines_changed())
    {
        progress.recount.changed = TimeSet::default();
    }
    Some(progress)
}

fn is_retry(context: &StepContext, step: &CountStep) -> bool {
    context.failures > 0 || step.is_healing()
}

impl PeriodicJob for CountJob {
    type Subject = TenantId;
    type State = TenantSteps;
    type Error = CountError;

    fn owner_key(_: &TenantId) -> Option<&str> {
        None
    }

    async fn list_subjects(&self) -> Result<Vec<TenantId>, CountError> {
        tokio::time::sleep_until(self.first_round).await;
        let catalog = self.keeper.catalog().await?;
        let mut tenants = BTreeSet::from_iter(catalog.all_counts().map(|(tenant, _)| tenant));
        if !self.built_in.is_empty() {
            tenants.extend(catalog.tenants());
        }
        tenants.retain(|tenant| !self.list_own_counts(&catalog, tenant).is_empty());
        Ok(tenants.into_iter().cloned().collect())
    }

    fn plan_turn(&self, tenant: &TenantId, state: &mut TenantSteps) -> NextTurn {
        state.planned = self.plan_tenant(tenant, &mut state.histories);
        let Some((context, step)) = &state.planned else { return NextTurn::AfterListing };
        if is_retry(context, step) {
            self.retries.fetch_add(1, Ordering::Relaxed);
        }
        NextTurn::NOW
    }

    async fn run_turn(&self, _tenant: &TenantId, state: &mut TenantSteps) -> Result<NextTurn, CountError> {
        let Some((context, step)) = state.planned.take() else { return Ok(NextTurn::AfterListing) };
        let outcome = self.keeper.take_step(&context, &step).await;
        if is_retry(&context, &step) {
            self.retries.fetch_sub(1, Ordering::Relaxed);
        }
        state.histories.entry(context.name.clone()).or_default().record_step(&context, &step, &outcome);

        match outcome {
            Ok(_) => Ok(NextTurn::NOW),
            Err(CountError::Outdated) => Ok(NextTurn::AfterListing),
            // New lines are still counted, and healing has its own passes.
            Err(_) if step.is_healing() => Ok(NextTurn::AfterListing),
            Err(error) => Err(error),
        }
    }
}

impl CountJob {
    /// Returns the names of the counts of this querier that are wanted, or have not ended yet.
    fn list_own_counts<'c>(&self, catalog: &'c Catalog, tenant: &TenantId) -> Vec<&'c str> {
        let counts = catalog.tenant_counts(tenant).map(Arc::as_ref);
        let mut names = self.keeper.owners.list_own(tenant, counts);
        names.retain(|name| {
            self.built_in.contains_key(*name)
                || counts.is_some_and(|own| own.rules.contains_key(*name) || own.progress.contains_key(*name))
        });
        names
    }

    /// The count that has waited longest comes first.
    fn plan_tenant(
        &self,
        tenant: &TenantId,
        histories: &mut BTreeMap<String, StepHistory>,
    ) -> Option<(StepContext, CountStep)> {
        let CountKeeper { querier, limits, options, .. } = &self.keeper;
        let catalog = querier.last_catalog();
        if catalog.is_counting_paused(tenant) {
            return None;
        }
        let counts = catalog.tenant_counts(tenant).cloned().unwrap_or_default();
        let names = BTreeSet::from_iter(self.list_own_counts(&catalog, tenant));
        histories.retain(|name, _| names.contains(name.as_str()));
        let last_step = |name: &str| histories.get(name).and_then(|history| history.ended);
        let by_wait = BTreeSet::from_iter(names.into_iter().map(|name| (last_step(name), name)));

        let retries = self.retries.load(Ordering::Relaxed);
        let max_delay = MAX_OPEN_DELAY.min(options.segment_age / 2);
        for (_, name) in by_wait {
            let history = histories.entry(name.to_owned()).or_default();
            let StepHistory { ended, pause, failures, penalty, .. } = *history;
            let elapsed = ended.map_or(Duration::MAX, |ended| ended.elapsed());
            if failures > 0 && (elapsed < pause || retries >= MAX_RUNNING_RETRIES) {
                continue;
            }

            let context = StepContext {
                tenant: tenant.clone(),
                name: name.to_owned(),
                catalog: catalog.clone(),
                limits: limits.tenant_limits(tenant),
                now_ms: unix_millis(),
                failures,
                halvings: penalty.div_ceil(STEPS_PER_DOUBLING),
            };
            let pacing =
                StepPacing { max_delay_ms: saturating_millis(max_delay), is_resting: elapsed < pause.min(max_delay) };
            let wanted = self.built_in.get(name).or(counts.rules.get(name));
            if let Some(step) = plan_step(&context, wanted, pacing) {
                return Some((context, step));
            }
            if retries < MAX_RUNNING_RETRIES
                && let Some(step) = history.healing.plan_step(&context)
            {
                return Some((StepContext { halvings: history.healing.halvings, ..context }, step));
            }
        }
        None
    }
}

impl StepHistory {
    fn record_step(&mut self, context: &StepContext, step: &CountStep, outcome: &Result<u64, CountError>) {
        let last_ended = self.ended.replace(Instant::now());
        if outcome.is_ok() {
            self.healing.record_success(context, step);
        }
        let remaining_rest = self.pause.saturating_sub(last_ended.map_or(Duration::MAX, |ended| ended.elapsed()));
        if step.is_healing() {
            // Healing must not prolong the rest that new lines wait for.
            self.pause = remaining_rest;
            match outcome {
                Err(CountError::Outdated) => return,
                Err(error) if error.is_too_costly() => {
                    self.healing.halvings = MAX_HALVINGS.min(self.healing.halvings + 1);
                }
                _ => {}
            }
            return self.healing.record_attempt(context, step);
        }

        match outcome {
            Ok(samples) => {
                self.failures = 0;
                self.penalty = self.penalty.saturating_sub(1);
                // A join writes the samples of many intervals. Resting after it would only delay new lines.
                let is_join = matches!(step, CountStep::JoinSlices(_));
                self.pause = if is_join { remaining_rest } else { rest_after_writing(*samples) };
            }
            // A smaller step is less likely to be overtaken by a merge, and needs less memory and time.
            Err(error) => {
                self.failures += u32::from(!matches!(error, CountError::Outdated));
                self.penalty = (self.penalty + STEPS_PER_DOUBLING).min(MAX_HALVINGS * STEPS_PER_DOUBLING);
                self.pause = MAX_RETRY_PAUSE.min(RETRY_PAUSE_STEP * self.failures);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::new_context;
    use model::TimeRange;

    #[tokio::test(start_paused = true)]
    async fn a_join_neither_prolongs_nor_ends_the_rest_of_a_count() {
        let context = new_context(1);
        let mut history = StepHistory::default();
        history.record_step(&context, &CountStep::AddLines, &Ok(500_000));
        assert_eq!(history.pause, Duration::from_secs(20));

        tokio::time::advance(Duration::from_secs(5)).await;
        history.record_step(&context, &CountStep::JoinSlices(TimeRange::ALL), &Ok(4_000_000));
        assert_eq!(history.pause, Duration::from_secs(15));
    }
}
