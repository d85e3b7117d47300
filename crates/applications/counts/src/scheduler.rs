//! Runs the steps of all counts whose tenant the ring gives this querier.
//!
//! It needs no lease. If two queriers take the same step, the catalog accepts one of them.

use crate::blocks::SampleChange;
use crate::error::CountError;
use crate::figures::built_in_counts;
use crate::figures::pending::PendingRows;
use crate::healing::HealingPass;
use crate::keeper::CountKeeper;
use crate::planner::{CountStep, StepPacing, plan_step};
use crate::steps::definitions::{end_count, start_count};
use crate::steps::lines::LineStep;
use crate::steps::{StepContext, StepResult};
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinitions, CountProgress, TimeSet, rest_after_writing};
use control::state::FeatureVersion;
use futures::future::BoxFuture;
use futures::{StreamExt, stream::FuturesUnordered};
use model::TenantId;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often the catalog is fetched. Queries of this querier see the steps of others after the same time.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A tenant takes one step at a time, so a slow rule delays no other tenant.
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

/// A step, and how many samples it has written.
type FinishedStep = (StepContext, CountStep, Result<u64, CountError>);

struct CountScheduler {
    keeper: CountKeeper,
    built_in: CountDefinitions,
    may_recount: bool,
    histories: HashMap<TenantId, BTreeMap<String, StepHistory>>,
    /// The tenants that this round has still to look at.
    waiting: VecDeque<TenantId>,
    /// For each tenant with a running step, whether that tries something again.
    busy: BTreeMap<TenantId, bool>,
    running: FuturesUnordered<BoxFuture<'static, FinishedStep>>,
}

impl CountKeeper {
    /// Never ends.
    pub fn run(self) -> BoxFuture<'static, ()> {
        let built_in = if self.options.keeps_figures { built_in_counts() } else { CountDefinitions::new() };
        let scheduler = CountScheduler {
            keeper: self,
            built_in,
            may_recount: false,
            histories: HashMap::new(),
            waiting: VecDeque::new(),
            busy: BTreeMap::new(),
            running: FuturesUnordered::new(),
        };
        let findings = scheduler.keeper.clone().watch_query_findings();
        Box::pin(async move {
            tokio::join!(scheduler.run(), findings);
        })
    }

    /// Runs beside the rounds, which a slow store must not delay.
    async fn watch_query_findings(self) {
        self.wait_for_feature(FeatureVersion::RECOUNTS).await;
        loop {
            node::sleep_aligned(ROUND_INTERVAL).await;
            self.report_query_findings(&self.querier.last_catalog()).await;
        }
    }

    async fn wait_for_feature(&self, version: FeatureVersion) {
        while self.directory.feature_version().await < version {
            tokio::time::sleep(ROUND_INTERVAL).await;
        }
    }

    async fn take_step(self, context: StepContext, step: CountStep) -> FinishedStep {
        let work = async {
            let context = self.with_applied_retention(&context).await?;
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
            Err(error) => self.report_failure(&context, error).await,
        }
        // If this fails, the next step is planned from an old catalog, and is refused.
        let _ = self.catalog().await;
        (context, step, outcome)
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
    if context.may_recount {
        progress.enable_recounts();
    }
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

impl CountScheduler {
    async fn run(mut self) {
        self.keeper.wait_for_feature(FeatureVersion::EXACT_COUNTS).await;

        let mut round = Box::pin(wait_for_round(self.keeper.clone(), false));
        loop {
            tokio::select! {
                (catalog, may_recount) = &mut round => {
                    self.may_recount = may_recount;
                    round.set(wait_for_round(self.keeper.clone(), may_recount));
                    self.begin_round(&catalog);
                }
                Some(finished) = self.running.next() => self.finish_step(finished),
            }
            node::run_blocking(|| self.start_steps());
        }
    }

    fn begin_round(&mut self, catalog: &Catalog) {
        let mut tenants = BTreeSet::from_iter(catalog.all_counts().map(|(tenant, _)| tenant));
        if !self.built_in.is_empty() {
            tenants.extend(catalog.tenants());
        }
        tenants.retain(|tenant| self.keeper.querier.is_assigned(tenant));
        self.histories.retain(|tenant, _| tenants.contains(tenant));

        for known in self.waiting.iter().chain(self.busy.keys()) {
            tenants.remove(known);
        }
        self.waiting.extend(tenants.into_iter().cloned());
    }

    fn start_steps(&mut self) {
        while self.running.len() < MAX_RUNNING_STEPS
            && let Some(tenant) = self.waiting.pop_front()
        {
            if let Some((context, step)) = self.plan_tenant(&tenant) {
                self.busy.insert(tenant, context.failures > 0 || step.is_healing());
                self.running.push(Box::pin(self.keeper.clone().take_step(context, step)));
            }
        }
    }

    /// The count that has waited longest comes first.
    fn plan_tenant(&mut self, tenant: &TenantId) -> Option<(StepContext, CountStep)> {
        let CountKeeper { querier, limits, options, .. } = &self.keeper;
        let catalog = querier.last_catalog();
        if catalog.is_counting_paused(tenant) || !querier.is_assigned(tenant) {
            return None;
        }
        let counts = catalog.tenant_counts(tenant).cloned().unwrap_or_default();
        let names = BTreeSet::from_iter(self.built_in.keys().chain(counts.rules.keys()).chain(counts.progress.keys()));
        let histories = self.histories.entry(tenant.clone()).or_default();
        histories.retain(|name, _| names.contains(name));
        let last_step = |name: &String| histories.get(name).and_then(|history| history.ended);
        let by_wait = BTreeSet::from_iter(names.into_iter().map(|name| (last_step(name), name)));

        let retries = self.busy.values().filter(|is_retry| **is_retry).count();
        let max_delay = MAX_OPEN_DELAY.min(options.segment_age / 2);
        for (_, name) in by_wait {
            let history = histories.entry(name.clone()).or_default();
            let StepHistory { ended, pause, failures, penalty, .. } = *history;
            let elapsed = ended.map_or(Duration::MAX, |ended| ended.elapsed());
            if failures > 0 && (elapsed < pause || retries >= MAX_RUNNING_RETRIES) {
                continue;
            }

            let context = StepContext {
                tenant: tenant.clone(),
                name: name.clone(),
                catalog: catalog.clone(),
                limits: limits.tenant_limits(tenant),
                now_ms: unix_millis(),
                failures,
                halvings: penalty.div_ceil(STEPS_PER_DOUBLING),
                may_recount: self.may_recount,
            };
            let pacing =
                StepPacing { max_delay_ms: saturating_millis(max_delay), is_resting: elapsed < pause.min(max_delay) };
            if let Some(step) = plan_step(&context, self.built_in.get(name).or(counts.rules.get(name)), pacing) {
                return Some((context, step));
            }
            if self.may_recount
                && retries < MAX_RUNNING_RETRIES
                && let Some(step) = history.healing.plan_step(&context)
            {
                return Some((StepContext { halvings: history.healing.halvings, ..context }, step));
            }
        }
        None
    }

    fn finish_step(&mut self, (context, step, outcome): FinishedStep) {
        let tenant = context.tenant.clone();
        let history = self.histories.entry(tenant.clone()).or_default().entry(context.name.clone()).or_default();
        let last_ended = history.ended.replace(Instant::now());
        self.busy.remove(&tenant);

        if outcome.is_ok() {
            history.healing.record_success(&context, &step);
        }
        if step.is_healing() {
            // Healing must not prolong the rest that new lines wait for.
            history.pause = history.pause.saturating_sub(last_ended.map_or(Duration::MAX, |ended| ended.elapsed()));
            match outcome {
                Ok(_) => self.waiting.push_back(tenant),
                Err(CountError::Outdated) => return,
                Err(error) if error.is_too_costly() => {
                    history.healing.halvings = MAX_HALVINGS.min(history.healing.halvings + 1);
                }
                Err(_) => {}
            }
            return history.healing.record_attempt(&context, &step);
        }

        match outcome {
            Ok(samples) => {
                history.failures = 0;
                history.penalty = history.penalty.saturating_sub(1);
                history.pause = rest_after_writing(samples);
                self.waiting.push_back(tenant);
            }
            // A smaller step is less likely to be overtaken by a merge, and needs less memory and time.
            Err(error) => {
                history.failures += u32::from(!matches!(error, CountError::Outdated));
                history.penalty = (history.penalty + STEPS_PER_DOUBLING).min(MAX_HALVINGS * STEPS_PER_DOUBLING);
                history.pause = MAX_RETRY_PAUSE.min(RETRY_PAUSE_STEP * history.failures);
            }
        }
    }
}

/// Returns the newest catalog after a pause, and whether the cluster supports recounts.
async fn wait_for_round(keeper: CountKeeper, may_recount: bool) -> (Arc<Catalog>, bool) {
    loop {
        tokio::time::sleep(ROUND_INTERVAL).await;
        if let Ok(catalog) = keeper.catalog().await {
            return (catalog, may_recount || keeper.directory.feature_version().await >= FeatureVersion::RECOUNTS);
        }
    }
}
