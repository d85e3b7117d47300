//! Evaluates the rules of one group, writes recorded series, updates alerts, and writes stale markers for series that
//! have ended.
//!
//! Samples have the time of the evaluation, which is the same on every clock. If two rulers evaluate
//! a group for a moment, as when a stopped ruler continues, equal samples are stored once. If they differ, the first
//! one is stored and the second one is rejected.
//!
//! To write stale markers, a ruler needs the series of the previous evaluation. It keeps them in memory. After a
//! restart or on another ruler it queries the rule's expression over the last minutes, as long as series without a
//! stale marker are visible. So these series are not saved anywhere, and the next ruler can end the series of its
//! predecessor.

mod alert_event;
mod alert_texts;
mod deferred_samples;
mod evaluator;
mod group_reads;
mod group_writes;

pub use evaluator::RuleEvaluator;

use crate::alert::{self, AlertState};
use crate::counters::increment;
use crate::error::RulerError;
use crate::group::{AlertingSpec, ReadMetrics, RuleGroup, RuleSpec};
use crate::memory::{self, CheckpointDetail, GroupMemory, RuleMemory};
use crate::record::{self, RecordedValue};
use crate::settings::RulerSettings;
use crate::slot_lease::SlotLease;
use crate::view;
use alerting::notifications::PostedAlert;
use deferred_samples::DeferredSamples;
use group_reads::GroupReads;
use group_writes::{GroupWrites, SampleOwner};
use model::duration::saturating_millis;
use model::{Labels, RuleLanguage, TenantId};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use telemetry::traces::TaskFrequency;
use telemetry::{child_span, task_span};
use tokio::time::Instant;
use tracing::Instrument;
use tracing::field::{Empty, display};

/// The lookback of queries in milliseconds: how long a series without a stale marker is visible.
pub const LOOKBACK_MS: i64 = 5 * 60 * 1000;
const REFUSED_CHECKPOINT_DELAY_MS: i64 = 60_000;
/// For an entry of a set of series.
const SERIES_OVERHEAD_BYTES: usize = 64;
/// The error of a rule can quote its query or its result.
const MAX_ERROR_CHARS: usize = 2000;

#[derive(Debug, Default)]
pub struct EvaluationOutcome {
    /// The alerts to send.
    pub due_alerts: Vec<PostedAlert>,
    /// Whether a recording rule failed for a reason that may pass.
    pub has_gap: bool,
}

/// An evaluation of a group.
pub struct GroupEvaluation<'r> {
    pub evaluator: &'r RuleEvaluator,
    pub group: &'r RuleGroup,
    /// `None` in unit tests of rules, which save nothing.
    pub lease: Option<&'r SlotLease>,
    pub memory: &'r mut GroupMemory,
    /// The state of the alerts as it was last saved.
    pub saved_checkpoint: &'r mut Option<Arc<str>>,
}

/// The requests and the interim results of one evaluation.
struct EvaluationRound<'r> {
    reads: GroupReads<'r>,
    writes: GroupWrites<'r>,
    deferred: DeferredSamples,
    /// The series of the previous evaluation. Those that this one lacks get stale markers.
    previous_series: HashSet<Labels>,
}

impl EvaluationRound<'_> {
    /// Remembers the series that a rule has now.
    fn replace_series(&mut self, last_series: &mut Option<HashSet<Labels>>, given: HashSet<Labels>) {
        let previous = last_series.take().unwrap_or_default();
        self.deferred.add_ended(previous.difference(&given));
        self.previous_series.extend(previous);
        *last_series = Some(given);
    }

    /// Adds the deferred samples of these metrics to the next push. A batch was evaluated without them, so its remaining
    /// results are dropped.
    async fn release_deferred(&mut self, metrics: &ReadMetrics, memory: &GroupMemory) {
        let samples = self.deferred.take(metrics, memory);
        if !samples.is_empty() {
            self.reads.drop_results();
            self.writes.add(SampleOwner::AlertsAndMarkers, samples).await;
        }
    }
}

impl<'r> GroupEvaluation<'r> {
    /// Evaluates all rules at `time`, in Unix milliseconds.
    ///
    /// # Errors
    /// [`RulerError::LeaseLost`]: another ruler evaluates the group. Other errors are logged and shown with their rule.
    pub async fn evaluate(&mut self, time: i64) -> Result<EvaluationOutcome, RulerError> {
        let RuleGroup { tenant, file, name, .. } = self.group;
        let span = task_span!(TaskFrequency::Frequent, "evaluate rule group", %tenant, file, group = name);
        self.evaluate_rules(time).instrument(span).await
    }

    async fn evaluate_rules(&mut self, time: i64) -> Result<EvaluationOutcome, RulerError> {
        let group = self.group;
        let rules: Vec<usize> = (0..group.rules.len()).collect();
        let mut round = self.begin_round(&rules, time);
        let mut has_gap = false;
        for n in 0..group.rules.len() {
            let querier_time = self.prepare_read(&mut round, n).await;
            let begun = Instant::now();
            let evaluated = self.evaluate_rule(&mut round, n, time).await;
            increment(&self.evaluator.counters.evaluations);
            let remembered = &mut self.memory.rules[n];
            let took = (querier_time + begun.elapsed()).as_secs_f64();
            let alerts = view::alert_views(&remembered.alerts);
            remembered.view = view::RuleView { took, evaluated: time, error: None, alerts };
            if let Err(error) = evaluated {
                has_gap |= self.fail_rule(n, error)?;
            }
        }
        self.check_lease()?;
        if self.memory.encode_checkpoint(CheckpointDetail::ProgressOnly) != *self.saved_checkpoint {
            // Recorded samples must not wait for the control group.
            round.writes.flush().await;
            // Save the alerts before they are sent, so that the next ruler knows at least as much as the receivers.
            self.save_checkpoint(time).await?;
        }
        self.memory.ended_reservation = None;
        let (mut ended, failures) = self.finish_round(round).await;
        for (owner, error) in failures {
            match (owner, error) {
                (SampleOwner::Rule(n), error) => has_gap |= self.fail_rule(n, error)?,
                (SampleOwner::AlertsAndMarkers, RulerError::LeaseLost) => return Err(RulerError::LeaseLost),
                (SampleOwner::AlertsAndMarkers, error) => {
                    self.report_failure("ALERTS and markers", &error);
                    // Without their markers, the series stay visible for the lookback of queries.
                    if self.evaluator.reserve(group, &mut self.memory.ended_reservation, series_bytes(&ended)).is_ok() {
                        self.memory.ended_series = std::mem::take(&mut ended);
                    }
                }
            }
        }
        self.check_lease()?;
        Ok(EvaluationOutcome { due_alerts: self.take_due_alerts(time), has_gap })
    }

    async fn evaluate_rule(&mut self, round: &mut EvaluationRound<'_>, n: usize, time: i64) -> Result<(), RulerError> {
        let rule = &self.group.rules[n];
        let span = child_span!("evaluate rule", rule = rule.name, error = Empty);
        let evaluated = match &rule.alerting {
            None => self.evaluate_recording(round, n).instrument(span.clone()).await,
            Some(alerting) => self.evaluate_alerting(round, n, alerting, time).instrument(span.clone()).await,
        };
        span.record("error", evaluated.as_ref().err().map(display));
        evaluated
    }

    /// Evaluates the recording rules for a time that was missed. Returns false if it is worth another attempt. Other
    /// errors are not reported: another ruler may have written some of the samples already.
    pub async fn backfill(&mut self, time: i64) -> bool {
        let rules: Vec<usize> =
            (0..self.group.rules.len()).filter(|n| self.group.rules[*n].alerting.is_none()).collect();
        let mut round = self.begin_round(&rules, time);
        for &n in &rules {
            self.prepare_read(&mut round, n).await;
            match self.evaluate_recording(&mut round, n).await {
                Ok(()) => {}
                Err(error) if error.is_transient() => {
                    self.memory.ended_series = round.previous_series;
                    return false;
                }
                Err(error) => tracing::debug!(%error, "failed to backfill a rule"),
            }
        }
        let (ended, failures) = self.finish_round(round).await;
        let must_repeat = failures.iter().any(|(_, error)| error.is_transient());
        if must_repeat {
            self.memory.ended_series = ended;
        }
        !must_repeat
    }

    fn begin_round<'n>(&mut self, rules: &'n [usize], time: i64) -> EvaluationRound<'n>
    where
        'r: 'n,
    {
        let at = time - saturating_millis(self.group.query_offset);
        EvaluationRound {
            reads: GroupReads::new(self.evaluator, self.group, self.memory, rules, at),
            writes: GroupWrites::new(&self.evaluator.storage, &self.group.tenant, self.lease, at),
            deferred: DeferredSamples::default(),
            previous_series: std::mem::take(&mut self.memory.ended_series),
        }
    }

    /// Makes sure that a rule reads what earlier ones have recorded. Returns its time in a batch, if it is in one.
    async fn prepare_read(&mut self, round: &mut EvaluationRound<'_>, n: usize) -> Duration {
        round.release_deferred(&self.group.rules[n].reads, self.memory).await;
        if round.reads.needs_stored_series(n) {
            round.writes.flush().await;
        }
        round.reads.prefetch(n, self.memory).await
    }

    /// Writes the remaining samples and the stale markers. Returns the series that have ended, and all failed writes.
    async fn finish_round(&self, round: EvaluationRound<'_>) -> (HashSet<Labels>, Vec<(SampleOwner, RulerError)>) {
        let EvaluationRound { mut writes, deferred, previous_series: mut ended, .. } = round;
        self.memory.remove_current(&mut ended);
        let mut samples = deferred.into_samples();
        samples.extend(ended.iter().map(|labels| (labels.clone(), RecordedValue::stale())));
        writes.add(SampleOwner::AlertsAndMarkers, samples).await;
        (ended, writes.finish().await)
    }

    /// Shows an error with its rule. Returns whether it leaves a gap that a backfill may close.
    fn fail_rule(&mut self, n: usize, error: RulerError) -> Result<bool, RulerError> {
        if matches!(error, RulerError::LeaseLost) {
            return Err(error);
        }
        let rule = &self.group.rules[n];
        self.memory.rules[n].view.error = Some(self.report_failure(&rule.name, &error));
        Ok(rule.alerting.is_none() && error.is_transient())
    }

    fn check_lease(&self) -> Result<(), RulerError> {
        self.lease.map_or(Ok(()), SlotLease::check)
    }

    /// Writes stale markers for all series of a deleted group.
    pub async fn end_series(&mut self, time: i64) {
        let mut round = self.begin_round(&[], time);
        let rules = std::mem::take(self.memory).rules;
        round.previous_series.extend(rules.into_iter().filter_map(|rule| rule.last_series).flatten());
        for (_, error) in self.finish_round(round).await.1 {
            self.report_failure("markers", &error);
        }
        if self.saved_checkpoint.is_some()
            && let Err(error) = self.save_checkpoint(time).await
        {
            tracing::debug!(%error, "failed to remove the saved alerts of a deleted group; will retry");
        }
    }

    fn report_failure(&self, rule: &str, error: &RulerError) -> String {
        increment(&self.evaluator.counters.failures);
        let tenant = &self.group.tenant;
        let group = &self.group.name;
        let error = format!("{:.MAX_ERROR_CHARS$}", error.to_string());
        tracing::warn!(%tenant, group, rule, %error, "rule evaluation failed");
        error
    }

    async fn evaluate_recording(&mut self, round: &mut EvaluationRound<'_>, n: usize) -> Result<(), RulerError> {
        let evaluator = self.evaluator;
        let group = self.group;
        let rule = &group.rules[n];
        if self.memory.rules[n].last_series.is_none() {
            let previous = self.previous_series(rule, round.reads.at).await?;
            evaluator.reserve(group, &mut self.memory.rules[n].reservation, series_bytes(&previous))?;
            self.memory.rules[n].last_series = Some(previous);
        }
        let result_memory = &mut evaluator.result_memory(group);
        let found = round.reads.take_result(n, result_memory).await?;
        result_memory.grow(found.len() * rule.added_label_bytes())?;
        let series = record::recorded_series(rule, found, group.limit)?;
        let given: HashSet<Labels> = series.iter().map(|(labels, _)| labels.clone()).collect();
        let RuleMemory { last_series, reservation, .. } = &mut self.memory.rules[n];
        let ending = last_series.iter().flat_map(|before| before.difference(&given));
        if evaluator.reserve(group, reservation, series_bytes(given.iter().chain(ending))).is_err() {
            // Go on without stale markers.
            (*last_series, *reservation) = (Some(HashSet::new()), None);
            evaluator.reserve(group, reservation, series_bytes(&given))?;
        }
        // Even if the push fails, some samples may have been stored and need stale markers later.
        round.replace_series(last_series, given);
        round.writes.add(SampleOwner::Rule(n), series).await;
        Ok(())
    }

    /// Returns the series that earlier evaluations recorded and that are still visible.
    async fn previous_series(&self, rule: &RuleSpec, at: i64) -> Result<HashSet<Labels>, RulerError> {
        let interval = saturating_millis(self.group.interval);
        let first = at - (LOOKBACK_MS - 1) / interval * interval;
        if first >= at {
            return Ok(HashSet::new());
        }
        // Range queries have a maximum number of steps.
        let steps = [first, at - interval, interval.max(1000)];
        let storage = &self.evaluator.storage;
        let memory = &mut self.evaluator.result_memory(self.group);
        let found = storage.query_earlier_series(self.group.into(), rule.language, &rule.expr, steps, memory).await?;
        memory.grow(found.len() * rule.added_label_bytes())?;
        Ok(found.iter().map(|metric| record::recorded_labels(rule, metric)).collect())
    }

    async fn evaluate_alerting(
        &mut self,
        round: &mut EvaluationRound<'_>,
        n: usize,
        alerting: &AlertingSpec,
        time: i64,
    ) -> Result<(), RulerError> {
        let evaluator = self.evaluator;
        let group = self.group;
        let rule = &group.rules[n];
        let mut result_memory = evaluator.result_memory(group);
        let samples = round.reads.take_result(n, &mut result_memory).await?;
        if !samples.is_empty() && alert_texts::may_query(rule, alerting) {
            round.release_deferred(&ReadMetrics::Any, self.memory).await;
            round.writes.flush().await;
        }
        let at = round.reads.at;
        let found = alert_texts::build_alerts(evaluator, group, rule, alerting, at, samples, result_memory).await?;
        let memory = &mut self.memory.rules[n];
        alert::advance_alerts(&mut memory.alerts, alerting, found, time);
        self.evaluator
            .admit_alerts(self.group, rule, memory)
            .inspect_err(|_| (memory.alerts, memory.reservation) = Default::default())?;
        let mut given = HashSet::new();
        for (labels, alert) in memory.alerts.iter().filter(|(_, alert)| alert.is_active()) {
            let state = if alert.progress.state == AlertState::Firing { "firing" } else { "pending" };
            let since = alert.progress.active_at.div_euclid(1000) as f64;
            for (series, value) in
                [(memory::alerts_series(labels, state), 1.0), (memory::for_state_series(labels), since)]
            {
                given.insert(series.clone());
                round.deferred.add_sample(series, RecordedValue::Float(value));
            }
        }
        round.replace_series(&mut memory.last_series, given);
        Ok(())
    }

    /// Saves the alerts in the control group if their state has changed. Evaluations continue if that fails.
    async fn save_checkpoint(&mut self, time: i64) -> Result<(), RulerError> {
        let Some(lease) = self.lease else { return Ok(()) };
        let progress = self.memory.encode_checkpoint(CheckpointDetail::ProgressOnly);
        // A checkpoint that is refused has still passed through the log of the control group, which all tenants share.
        let is_large = progress.as_ref().is_some_and(|checkpoint| checkpoint.len() > memory::MAX_SAVED_TEXT_BYTES);
        let was_refused =
            self.memory.checkpoint_refused_at.is_some_and(|at| (at..at + REFUSED_CHECKPOINT_DELAY_MS).contains(&time));
        if progress == *self.saved_checkpoint || (is_large && was_refused) {
            return Ok(());
        }
        let mut saved =
            lease.save_checkpoint(self.group.key(), self.memory.encode_checkpoint(CheckpointDetail::WithTexts)).await;
        if matches!(saved, Err(RulerError::CheckpointsFull { .. })) {
            saved = lease.save_checkpoint(self.group.key(), progress.clone()).await;
        }
        self.memory.checkpoint_refused_at = matches!(saved, Err(RulerError::CheckpointsFull { .. })).then_some(time);
        match saved {
            Ok(()) => *self.saved_checkpoint = progress,
            Err(RulerError::LeaseLost) => return Err(RulerError::LeaseLost),
            Err(error) => {
                increment(&self.evaluator.counters.unsaved_checkpoints);
                let tenant = &self.group.tenant;
                let group = &self.group.name;
                tracing::warn!(%tenant, group, %error, "failed to save alerts; another ruler would not know their state");
            }
        }
        Ok(())
    }

    /// Returns the alerts that are due. Alerts of a failed rule are not sent again, so Alertmanagers resolve them at
    /// their last `endsAt` unless the rule recovers earlier.
    fn take_due_alerts(&mut self, time: i64) -> Vec<PostedAlert> {
        let settings = &self.evaluator.settings;
        let group = self.group;
        let until = time + 4 * saturating_millis(settings.resend_delay.max(group.interval));
        let mut due = Vec::new();
        let evaluated =
            self.memory.rules.iter_mut().zip(&group.rules).filter(|(memory, _)| memory.view.error.is_none());
        for (memory, rule) in evaluated {
            for (labels, alert) in memory.alerts.iter_mut().filter(|(_, a)| a.is_due(time, settings.resend_delay)) {
                alert.sent_at = Some(time);
                due.push(PostedAlert {
                    labels: outgoing_labels(settings, &group.tenant, labels),
                    annotations: alert.annotations.clone(),
                    starts_at: alert.progress.fired_at.unwrap_or(time),
                    ends_at: alert.progress.resolved_at.unwrap_or(until),
                    generator_url: graph_link(settings, &group.tenant, rule),
                });
            }
        }
        due
    }
}

/// The series of two evaluations are held at once.
fn series_bytes<'l>(series: impl IntoIterator<Item = &'l Labels>) -> usize {
    series.into_iter().map(|labels| 2 * (labels.packed().len() + SERIES_OVERHEAD_BYTES)).sum()
}

/// Returns the labels of an alert that are sent to Alertmanagers.
pub fn outgoing_labels(settings: &RulerSettings, tenant: &TenantId, labels: &Labels) -> BTreeMap<String, String> {
    let mut all = settings.external_labels.clone();
    all.extend(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
    all.extend(settings.tenant_labels(tenant));
    all
}

/// Links to the expression in the web interface. For metrics, the address is the one that Prometheus has.
fn graph_link(settings: &RulerSettings, tenant: &TenantId, rule: &RuleSpec) -> String {
    let expr = model::percent::encode_query(&rule.expr);
    let base = settings.link_base();
    let is_named = !settings.tenant_label.is_empty() && *tenant != TenantId::anonymous();
    let tenant = if is_named { format!("&tenant={tenant}") } else { String::new() };
    match rule.language {
        RuleLanguage::PromQl => format!("{base}/graph?g0.expr={expr}&g0.tab=1{tenant}"),
        RuleLanguage::LogQl => format!("{base}/ui/logs?query={expr}{tenant}"),
    }
}

#[cfg(test)]
mod tests;
