//! Keeps one loop running for each target of a changing set.

use super::http::{REDIRECTS, describe_trial, is_same_answer};
use super::outcome::{CERTIFICATE_EXPIRY, ProbeFailure, ProbeValues};
use super::target::{ProbeCheck, ProbeTarget};
use super::tcp::connect_to_any;
use crate::pod_metrics::series::{ObjectSeriesSet, SeriesKey, SeriesWriter};
use crate::scraper::schedule::ScrapeSchedule;
use agent_core::context::SourceContext;
use model::clock::unix_millis;
use model::lock;
use outbound::AddressPolicy;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// A site that fails at random can seem to refuse the mark once.
const MAX_MARK_REFUSALS: u8 = 3;
/// The rules of a site change.
const MARK_TRIAL_INTERVAL: Duration = Duration::from_hours(24);

/// Dropping it ends the loops but not their series, which another agent may continue.
pub struct ProbePool {
    /// Is dropped before `running`, so that no loop takes its target as removed.
    loops: JoinSet<()>,
    running: HashMap<SeriesKey, watch::Sender<ProbeTarget>>,
    context: SourceContext,
    pub sends_up: bool,
}

impl ProbePool {
    pub fn new(context: &SourceContext) -> ProbePool {
        ProbePool { loops: JoinSet::new(), running: HashMap::new(), context: context.clone(), sends_up: false }
    }

    /// Of the targets with the same tenant and labels, the first is probed.
    pub fn update(&mut self, targets: Vec<ProbeTarget>) {
        while self.loops.try_join_next().is_some() {}

        let mut previous = std::mem::take(&mut self.running);
        for target in targets {
            let key = (target.tenant.clone(), target.labels.clone());
            if let Some(sender) = previous.remove(&key) {
                sender.send_replace(target);
                self.running.insert(key, sender);
                continue;
            }
            self.running.entry(key).or_insert_with(|| {
                let (sender, receiver) = watch::channel(target);
                self.loops.spawn(probe_until_removed(self.context.clone(), receiver, self.sends_up));
                sender
            });
        }
    }
}

/// Finds out whether the mark changes what one target answers. A signed URL refuses it, and must not seem to be down for
/// that. A rule for one address may not match it with a query, so that the probe would pass on another page.
#[derive(Default)]
pub struct MarkTrial {
    /// When the mark was last found to change nothing. From then on a failure is not repeated without the mark.
    passed_at: Option<Instant>,
    /// How often in a row the mark has changed the answer.
    refusals: u8,
}

impl MarkTrial {
    /// Returns the outcome of the last of up to two attempts.
    pub async fn probe(&mut self, target: &ProbeTarget) -> (ProbeValues, Result<(), ProbeFailure>) {
        if !target.marks_requests() || self.passed_at.is_some_and(|time| time.elapsed() < MARK_TRIAL_INTERVAL) {
            return probe_once(target).await;
        }
        let unmarked = target.without_mark();
        if self.refusals == MAX_MARK_REFUSALS {
            return probe_once(&unmarked).await;
        }

        let (marked_values, marked) = probe_once(target).await;
        let needs_comparison = match &marked {
            Ok(()) => !target.is_front_page(),
            Err(failure) => failure.may_depend_on_query(),
        };
        if !needs_comparison {
            if marked.is_ok() {
                self.note_pass();
            }
            return (marked_values, marked);
        }

        let (values, result) = probe_once(&unmarked).await;
        if marked.is_ok() && result.is_ok() && is_same_answer(&marked_values, &values) {
            self.note_pass();
        } else if marked.is_ok() || result.is_ok() {
            self.refusals += 1;
        }
        if self.refusals == MAX_MARK_REFUSALS {
            let instance = target.labels.value("instance");
            tracing::info!(instance, "the mark changes the target's answer; probing it without the mark");
        }
        // The repetition may have met a rate limit.
        let is_overloaded = result.as_ref().is_err_and(|failure| !failure.may_depend_on_query());
        let trial = describe_trial(&values);
        let (mut values, result) =
            if marked.is_ok() && is_overloaded { (marked_values, marked) } else { (values, result) };
        values.extend(trial);
        (values, result)
    }

    fn note_pass(&mut self) {
        *self = MarkTrial { passed_at: Some(Instant::now()), refusals: 0 };
    }
}

async fn probe_until_removed(context: SourceContext, updates: watch::Receiver<ProbeTarget>, sends_up: bool) {
    let ProbeTarget { labels, timing, .. } = updates.borrow().clone();
    // Only the operator can mend what keeps the agent from probing, so the status has no tenant.
    let status = context.status.register("probe", labels.value("job"), labels.value("instance"), None);
    let identity = [labels.packed(), context.external_labels.packed()].concat();
    let mut schedule = ScrapeSchedule::with_identity(&identity, timing.interval, unix_millis());
    let mut writer = SeriesWriter::new(&context);
    let mut trial = MarkTrial::default();

    loop {
        let time = schedule.wait().await;
        if updates.has_changed().is_err() {
            writer.write_all(ObjectSeriesSet::default(), time).await;
            return;
        }

        let target = updates.borrow().clone();
        // An attempt needs a large future, which a waiting target should not keep.
        let (mut values, result) = Box::pin(trial.probe(&target)).await;
        if let Err(ProbeFailure::NotAttempted(why)) = result {
            status.record_error(why);
            continue;
        }
        if sends_up {
            values.insert("up", 1.0);
        }
        status.record_success(writer.write_all(list_series(&target, values, result), time).await);
    }
}

pub async fn probe_once(target: &ProbeTarget) -> (ProbeValues, Result<(), ProbeFailure>) {
    let begun = Instant::now();
    let deadline = begun + target.timing.timeout;
    let mut values = ProbeValues::new();
    let mut expiry = None;

    let (result, duration) = match &target.check {
        ProbeCheck::Http(check) => {
            let redirects = Arc::new(Mutex::new(Vec::new()));
            let result = timeout_at(deadline, check.run(&mut values, Arc::clone(&redirects))).await;
            let duration = begun.elapsed();
            let redirects = lock(&redirects).clone();
            values.insert(REDIRECTS, redirects.len() as f64);
            expiry = check.read_expiry(redirects, deadline).await;
            (result, duration)
        }
        ProbeCheck::Tcp(check) => {
            let result = timeout_at(deadline, check.run(AddressPolicy::Any, &mut values)).await;
            let duration = begun.elapsed();
            if matches!(&result, Ok(Err(failure)) if failure.is_of_certificate()) {
                expiry = timeout_at(deadline, check.clone().read_expiry(AddressPolicy::Any)).await.unwrap_or_default();
            }
            (result, duration)
        }
        ProbeCheck::Pods(addresses) if addresses.is_empty() => (Ok(Err(ProbeFailure::NoReadyPod)), begun.elapsed()),
        ProbeCheck::Pods(addresses) => {
            let result = timeout_at(deadline, async { connect_to_any(addresses).await.map(drop) }).await;
            (result, begun.elapsed())
        }
    };

    values.insert("probe_duration_seconds", duration.as_secs_f64());
    if let Some(expiry) = expiry {
        values.insert(CERTIFICATE_EXPIRY, expiry);
    }
    (values, result.unwrap_or(Err(ProbeFailure::Timeout)))
}

fn list_series(target: &ProbeTarget, values: ProbeValues, result: Result<(), ProbeFailure>) -> ObjectSeriesSet {
    let mut set = ObjectSeriesSet::default();
    let mut series = set.object(target.tenant.clone(), &target.labels.iter().collect::<Vec<_>>());
    series.add("probe_success", &[], result.is_ok());
    for (name, value) in values {
        series.add(name, &[], value);
    }
    if let Err(failure) = result {
        series.add("probe_failure_info", &[("reason", &failure.to_string())], 1);
    }
    set
}
