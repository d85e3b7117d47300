//! Evaluates the rules of one group, writes recorded series, updates alerts, and writes stale markers for series that
//! have ended.
//!
//! Samples have the time of the evaluation, which is a multiple of the interval on every clock. If two rulers evaluate
//! a group for a moment, as when a stopped ruler continues, equal samples are stored once. If they differ, the first
//! one is stored and the second one is rejected.
//!
//! To write stale markers, a ruler needs the series of the previous evaluation. It keeps them in memory. After a
//! restart or on another ruler it queries the rule's expression over the last minutes, as long as series without a
//! stale marker are visible. So these series are not saved anywhere, and the next ruler can end the series of its
//! predecessor.

mod alert_texts;

use crate::alert::{self, AlertState};
use crate::counters::{RulerCounters, increment};
use crate::error::RulerError;
use crate::group::{AlertingSpec, GroupSource, RuleGroup, RuleSpec};
use crate::memory::{self, CheckpointDetail, GroupMemory, RuleMemory};
use crate::memory_account::{MemoryAccount, MemoryReservation, TenantAccounts};
use crate::record::{self, RecordedValue};
use crate::runtime::{lock, millis};
use crate::settings::RulerSettings;
use crate::slot_lease::SlotLease;
use crate::storage::RuleStorage;
use crate::view;
use model::{ByteSize, Labels, RuleLanguage, TenantId};
use notifications::PostedAlert;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex};
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The lookback of queries in milliseconds: how long a series without a stale marker is visible.
const LOOKBACK_MS: i64 = 5 * 60 * 1000;
const REFUSED_CHECKPOINT_DELAY_MS: i64 = 60_000;
/// For each tenant on each ruler.
const MAX_ALERT_MIB: usize = 32;
/// An alert is also in its view, its saved state, its two series, and the queues for notifications. Most of these
/// copies have maps, which cost more than their texts.
const ALERT_COPIES: usize = 6;
const ALERT_OVERHEAD_BYTES: usize = 4 << 10;
const LABEL_OVERHEAD_BYTES: usize = 300;
/// For an entry of a set of series.
const SERIES_OVERHEAD_BYTES: usize = 64;
/// The error of a rule can quote its query or its result.
const MAX_ERROR_CHARS: usize = 2000;

/// The state that all groups of a ruler share.
pub struct RuleEvaluator {
    pub storage: RuleStorage,
    pub settings: RulerSettings,
    pub counters: Arc<RulerCounters>,
    /// The bytes that are left for the alerts of rules that tenants have saved.
    alert_memory: Mutex<HashMap<TenantId, Arc<Semaphore>>>,
    accounts: Mutex<HashMap<TenantId, TenantAccounts>>,
    account_limit: ByteSize,
}

impl RuleEvaluator {
    pub fn new(storage: RuleStorage, settings: RulerSettings, counters: Arc<RulerCounters>) -> RuleEvaluator {
        let (alert_memory, accounts) = Default::default();
        RuleEvaluator { storage, settings, counters, alert_memory, accounts, account_limit: ByteSize(u64::MAX) }
    }

    /// Lets the saved rules of each tenant use a fifth of the memory of the process in each of its accounts.
    pub fn with_memory(self, total: ByteSize) -> RuleEvaluator {
        RuleEvaluator { account_limit: ByteSize(total.0 / 5), ..self }
    }

    /// Returns an empty reservation for the evaluation of one rule.
    pub fn result_memory(&self, group: &RuleGroup) -> MemoryReservation {
        self.reservation(group, |accounts| &accounts.results)
    }

    /// Resizes a reservation for what stays between evaluations.
    fn reserve(&self, group: &RuleGroup, held: &mut Option<MemoryReservation>, bytes: usize) -> Result<(), RulerError> {
        held.get_or_insert_with(|| self.reservation(group, |accounts| &accounts.state)).resize(bytes)
    }

    /// The operator's rules have no limit.
    fn reservation(&self, group: &RuleGroup, choose: fn(&TenantAccounts) -> &Arc<MemoryAccount>) -> MemoryReservation {
        let GroupSource::Api(_) = group.source else { return MemoryReservation::default() };
        let mut accounts = lock(&self.accounts);
        choose(accounts.entry(group.tenant.clone()).or_insert_with(|| TenantAccounts::new(self.account_limit)))
            .reservation()
    }

    /// Checks the alerts of a rule against the limits of its group and its tenant.
    fn admit_alerts(&self, group: &RuleGroup, rule: &RuleSpec, memory: &mut RuleMemory) -> Result<(), RulerError> {
        memory.reserved_bytes = None;
        record::check_limit(alert::count_active(&memory.alerts), group.limit, "alerts")?;
        // Each alert is sent with a link to the expression.
        let mut bytes = 0;
        let mut overhead = 0;
        for (labels, alert) in &memory.alerts {
            bytes += labels.packed().len() + alert.size_bytes() + rule.expr.len();
            overhead += ALERT_OVERHEAD_BYTES + LABEL_OVERHEAD_BYTES * labels.iter().count();
        }
        if matches!(group.source, GroupSource::Api(_)) && !memory.alerts.is_empty() {
            let left = lock(&self.alert_memory)
                .entry(group.tenant.clone())
                .or_insert_with(|| Semaphore::new(MAX_ALERT_MIB << 20).into())
                .clone();
            let full = |_| {
                RulerError::Invalid(format!(
                    "the tenant's alerts need more than {MAX_ALERT_MIB} MiB; aggregate to fewer"
                ))
            };
            memory.reserved_bytes =
                Some(left.try_acquire_many_owned(bytes.try_into().unwrap_or(u32::MAX)).map_err(full)?);
        }
        self.reserve(group, &mut memory.reservation, ALERT_COPIES * bytes + overhead)
    }
}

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

impl GroupEvaluation<'_> {
    /// Evaluates all rules at `time`, in Unix milliseconds.
    ///
    /// # Errors
    /// [`RulerError::LeaseLost`]: another ruler evaluates the group. Other errors are logged and shown with their rule.
    pub async fn evaluate(&mut self, time: i64) -> Result<EvaluationOutcome, RulerError> {
        let at = time - millis(self.group.query_offset);
        let mut samples = Vec::new();
        let mut ended = std::mem::take(&mut self.memory.ended_series);
        let group = self.group;
        let mut has_gap = false;
        for (n, rule) in group.rules.iter().enumerate() {
            let begun = Instant::now();
            let given = match &rule.alerting {
                None => self.evaluate_recording(n, rule, at).await,
                Some(alerting) => self.evaluate_alerting(n, rule, alerting, at, time, &mut samples).await,
            };
            increment(&self.evaluator.counters.evaluations);
            has_gap |= rule.alerting.is_none() && given.as_ref().is_err_and(RulerError::is_transient);
            let error = match given {
                Ok(given) => {
                    let before = self.memory.rules[n].last_series.replace(given);
                    ended.extend(before.into_iter().flatten());
                    None
                }
                Err(RulerError::LeaseLost) => return Err(RulerError::LeaseLost),
                Err(error) => Some(self.report_failure(&rule.name, &error)),
            };
            let remembered = &mut self.memory.rules[n];
            remembered.view.alerts = view::alert_views(&remembered.alerts);
            (remembered.view.took, remembered.view.evaluated) = (begun.elapsed().as_secs_f64(), time);
            remembered.view.error = error;
        }
        // Save the alerts before anything is sent, so that the next ruler knows at least as much as the receivers.
        self.save_checkpoint(time).await?;
        self.memory.remove_current(&mut ended);
        samples.extend(ended.iter().map(|labels| (labels.clone(), RecordedValue::stale())));
        self.memory.ended_reservation = None;
        match self.push_series(&samples, at).await {
            Ok(()) => {}
            Err(RulerError::LeaseLost) => return Err(RulerError::LeaseLost),
            Err(error) => {
                self.report_failure("ALERTS and markers", &error);
                // Without their markers, the series stay visible for the lookback of queries.
                if self.evaluator.reserve(group, &mut self.memory.ended_reservation, series_bytes(&ended)).is_ok() {
                    self.memory.ended_series = ended;
                }
            }
        }
        self.check_lease()?;
        Ok(EvaluationOutcome { due_alerts: self.take_due_alerts(time), has_gap })
    }

    /// Evaluates the recording rules for a time that was missed. Returns false if it is worth another attempt. Other
    /// errors are not reported: another ruler may have written some of the samples already.
    pub async fn backfill(&mut self, time: i64) -> bool {
        let group = self.group;
        let at = time - millis(self.group.query_offset);
        let mut ended = HashSet::new();
        for (n, rule) in group.rules.iter().enumerate().filter(|(_, rule)| rule.alerting.is_none()) {
            match self.evaluate_recording(n, rule, at).await {
                Ok(given) => ended.extend(self.memory.rules[n].last_series.replace(given).into_iter().flatten()),
                Err(error) if error.is_transient() => return false,
                Err(error) => tracing::debug!(%error, "failed to backfill a rule"),
            }
        }
        self.memory.remove_current(&mut ended);
        let markers: Vec<_> = ended.into_iter().map(|labels| (labels, RecordedValue::stale())).collect();
        !self.push_series(&markers, at).await.is_err_and(|error| error.is_transient())
    }

    fn check_lease(&self) -> Result<(), RulerError> {
        self.lease.map_or(Ok(()), SlotLease::check)
    }

    /// Writes stale markers for all series of a deleted group.
    pub async fn end_series(&mut self, time: i64) {
        let memory = std::mem::take(self.memory);
        let given = memory.rules.into_iter().filter_map(|rule| rule.last_series).flatten();
        let markers: Vec<_> = given.chain(memory.ended_series).map(|labels| (labels, RecordedValue::stale())).collect();
        if let Err(error) = self.push_series(&markers, time - millis(self.group.query_offset)).await {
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

    /// Evaluates a recording rule. Returns the recorded series.
    async fn evaluate_recording(&mut self, n: usize, rule: &RuleSpec, at: i64) -> Result<HashSet<Labels>, RulerError> {
        let evaluator = self.evaluator;
        let group = self.group;
        if self.memory.rules[n].last_series.is_none() {
            let previous = self.previous_series(rule, at).await?;
            evaluator.reserve(group, &mut self.memory.rules[n].reservation, series_bytes(&previous))?;
            self.memory.rules[n].last_series = Some(previous);
        }
        let result_memory = &mut evaluator.result_memory(group);
        let found = evaluator.storage.query_instant(group.into(), rule.language, &rule.expr, at, result_memory).await?;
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
        let written = self.push_series(&series, at).await;
        if let (Err(_), Some(before)) = (&written, &mut self.memory.rules[n].last_series) {
            // Some samples may have been stored, so all series may need stale markers later.
            before.extend(given.iter().cloned());
        }
        written.map(|()| given)
    }

    /// Returns the series that earlier evaluations recorded and that are still visible.
    async fn previous_series(&self, rule: &RuleSpec, at: i64) -> Result<HashSet<Labels>, RulerError> {
        let interval = millis(self.group.interval);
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

    /// Evaluates an alerting rule. Adds the `ALERTS` series to `samples` and returns their labels.
    async fn evaluate_alerting(
        &mut self,
        n: usize,
        rule: &RuleSpec,
        alerting: &AlertingSpec,
        at: i64,
        time: i64,
        samples: &mut Vec<(Labels, RecordedValue)>,
    ) -> Result<HashSet<Labels>, RulerError> {
        let found = alert_texts::find_alerts(self.evaluator, self.group, rule, alerting, at).await?;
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
                samples.push((series, RecordedValue::Float(value)));
            }
        }
        Ok(given)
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

    async fn push_series(&self, series: &[(Labels, RecordedValue)], at: i64) -> Result<(), RulerError> {
        for chunk in series.chunks(record::MAX_SERIES_PER_PUSH) {
            self.check_lease()?;
            self.evaluator.storage.push(&self.group.tenant, chunk, at).await?;
        }
        Ok(())
    }

    /// Returns the alerts that are due. Alerts of a failed rule are not sent again, so Alertmanagers resolve them at
    /// their last `endsAt` unless the rule recovers earlier.
    fn take_due_alerts(&mut self, time: i64) -> Vec<PostedAlert> {
        let settings = &self.evaluator.settings;
        let group = self.group;
        let until = time + 4 * millis(settings.resend_delay.max(group.interval));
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
fn outgoing_labels(settings: &RulerSettings, tenant: &TenantId, labels: &Labels) -> BTreeMap<String, String> {
    let mut all = settings.external_labels.clone();
    all.extend(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
    all.extend(settings.tenant_labels(tenant));
    all
}

/// Links to the expression in the web interface. For metrics, the address is the one that Prometheus has.
fn graph_link(settings: &RulerSettings, tenant: &TenantId, rule: &RuleSpec) -> String {
    let expr: String = url::form_urlencoded::byte_serialize(rule.expr.as_bytes()).collect();
    let base = settings.external_url.trim_end_matches('/');
    let is_named = !settings.tenant_label.is_empty() && *tenant != TenantId::anonymous();
    let tenant = if is_named { format!("&tenant={tenant}") } else { String::new() };
    match rule.language {
        RuleLanguage::PromQl => format!("{base}/graph?g0.expr={expr}&g0.tab=1{tenant}"),
        RuleLanguage::LogQl => format!("{base}/ui/logs?query={expr}{tenant}"),
    }
}

#[cfg(test)]
mod tests;
