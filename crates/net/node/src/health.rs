//! The current faults of a process, and whether it is ready. Each fault appears in the log, in the metric `ouro_fault`
//! and in the answer of `/ready`.

use crate::job_monitor::{JobMonitor, JobStatus};
use model::lock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use telemetry::Exposition;
use tokio::time::Instant;

/// A fault that is reported repeatedly is logged once in this time.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A lasting condition that needs an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProcessFault {
    ControlLost,
    NoMajority,
    StopDelayed,
    JournalFailed,
    JournalDamaged,
    JournalFull,
    NoMembers,
    OldMembers,
    ObjectStore,
    BucketOwner,
    Heartbeat,
    Upload,
    UnsavedChanges,
    InvalidLimits,
}

impl ProcessFault {
    const ALL: [ProcessFault; 14] = [
        Self::ControlLost,
        Self::NoMajority,
        Self::StopDelayed,
        Self::JournalFailed,
        Self::JournalDamaged,
        Self::JournalFull,
        Self::NoMembers,
        Self::OldMembers,
        Self::ObjectStore,
        Self::BucketOwner,
        Self::Heartbeat,
        Self::Upload,
        Self::UnsavedChanges,
        Self::InvalidLimits,
    ];

    fn label(self) -> &'static str {
        match self {
            Self::ControlLost => "control_lost",
            Self::NoMajority => "no_majority",
            Self::StopDelayed => "stop_delayed",
            Self::JournalFailed => "journal_failed",
            Self::JournalDamaged => "journal_damaged",
            Self::JournalFull => "journal_full",
            Self::NoMembers => "no_members",
            Self::OldMembers => "old_members",
            Self::ObjectStore => "object_store",
            Self::BucketOwner => "bucket_owner",
            Self::Heartbeat => "heartbeat",
            Self::Upload => "upload",
            Self::UnsavedChanges => "unsaved_changes",
            Self::InvalidLimits => "invalid_limits",
        }
    }

    /// Whether the cause names only shards, so that anyone may see it.
    fn has_public_cause(self) -> bool {
        matches!(self, Self::NoMajority | Self::StopDelayed | Self::JournalDamaged)
    }

    fn summary(self) -> &'static str {
        match self {
            Self::ControlLost => {
                "most voters of the control group have lost their disks, or objects.url names the bucket of another \
                 cluster. If the disks are gone for good, run `ouro recover`"
            }
            Self::NoMajority => {
                "most replicas of some shards are absent, so these accept no writes and no reads of recent rows. \
                 Start the ingesters that `ouro shards` names; if they are gone for good, run `ouro recover`"
            }
            Self::StopDelayed => {
                "this ingester was asked to stop, and waits until its shards have a majority without it \
                 (ingester.stop_timeout)"
            }
            Self::JournalFailed => "the journal has failed; check the disk and restart this process",
            Self::JournalDamaged => "the journal is damaged; check the disk",
            Self::JournalFull => "the journal is full, so writes are refused",
            Self::NoMembers => "no other member of the cluster is reachable (cluster.seeds)",
            Self::OldMembers => {
                "members of a release before 0.4.0 are refused, because a rolling upgrade from it is impossible. Stop \
                 all members, and then start the new ones"
            }
            Self::ObjectStore => "the object store is unavailable",
            Self::BucketOwner => {
                "the object store does not match this installation, so nothing is written to it or deleted from it; \
                 check objects.url"
            }
            Self::Heartbeat => "the heartbeat in the object store fails, so a new installation could take the bucket",
            Self::Upload => "flushes cannot write to the object store; their rows stay in the journal",
            Self::UnsavedChanges => {
                "changes of tokens, people, rules or delete requests are not in the object store yet; losing all disks \
                 would undo them"
            }
            Self::InvalidLimits => "the settings file is invalid, so earlier settings stay in effect",
        }
    }
}

/// A fault that a process has now.
pub struct CurrentFault {
    /// The label of `ouro_fault`.
    pub name: &'static str,
    pub summary: &'static str,
    pub cause: String,
}

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct ProcessHealth(Arc<Mutex<HealthState>>);

#[derive(Default)]
struct HealthState {
    faults: BTreeMap<ProcessFault, RaisedFault>,
    unready_reason: Option<String>,
    jobs: BTreeMap<&'static str, JobMonitor>,
}

struct RaisedFault {
    cause: String,
    since: Instant,
    logged: Option<Instant>,
}

impl ProcessHealth {
    /// Raises a fault with this cause, or clears it if there is none.
    pub fn report(&self, fault: ProcessFault, cause: Option<String>) {
        let faults = &mut lock(&self.0).faults;
        let now = Instant::now();
        let Some(cause) = cause else {
            if let Some(raised) = faults.remove(&fault) {
                tracing::info!(fault = fault.label(), seconds = (now - raised.since).as_secs(), "fault cleared");
            }
            return;
        };
        let raised = faults.entry(fault).or_insert(RaisedFault { cause: String::new(), since: now, logged: None });
        // Invalid limits are reported only once for each edit of the file.
        if fault == ProcessFault::InvalidLimits || raised.logged.is_none_or(|at| now - at >= MIN_LOG_INTERVAL) {
            tracing::error!(fault = fault.label(), cause, "{}", fault.summary());
            raised.logged = Some(now);
        }
        raised.cause = cause;
    }

    pub fn has_fault(&self, fault: ProcessFault) -> bool {
        lock(&self.0).faults.contains_key(&fault)
    }

    /// Sets what the process waits for after its start. Anyone can read the text.
    pub fn set_unready_reason(&self, reason: Option<String>) {
        lock(&self.0).unready_reason = reason;
    }

    /// Why the process should get no requests. Most faults are no reason: they hit all members alike, and each can
    /// still do part of its work.
    pub fn unready_reason(&self) -> Option<String> {
        match self.has_fault(ProcessFault::JournalFailed) {
            true => Some("rows cannot be stored".to_owned()),
            false => lock(&self.0).unready_reason.clone(),
        }
    }

    pub fn current_faults(&self) -> Vec<CurrentFault> {
        let describe = |(fault, raised): (&ProcessFault, &RaisedFault)| CurrentFault {
            name: fault.label(),
            summary: fault.summary(),
            cause: raised.cause.clone(),
        };
        lock(&self.0).faults.iter().map(describe).collect()
    }

    /// Returns a line for each fault. Causes name buckets, files and addresses.
    pub fn describe_faults(&self, shows_causes: bool) -> Vec<String> {
        let describe = |(fault, raised): (&ProcessFault, &RaisedFault)| {
            let cause = if shows_causes || fault.has_public_cause() { &raised.cause } else { "see the log" };
            format!("{} (for {} s): {cause}\n", fault.summary(), raised.since.elapsed().as_secs())
        };
        lock(&self.0).faults.iter().map(describe).collect()
    }

    /// Returns the monitor of a periodic job, which the process reports from now on.
    pub fn job_monitor(&self, name: &'static str) -> JobMonitor {
        lock(&self.0).jobs.entry(name).or_default().clone()
    }

    pub fn job_statuses(&self) -> Vec<JobStatus> {
        lock(&self.0).jobs.iter().map(|(name, monitor)| monitor.status(name)).collect()
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        for job in self.job_statuses() {
            job.write_metrics(out);
        }
        for fault in ProcessFault::ALL {
            let help = "1 while the process has this fault; its log has the cause.";
            out.gauge("ouro_fault", help, &[("fault", fault.label())], self.has_fault(fault).into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_fault_has_its_first_time_and_its_last_cause() {
        let health = ProcessHealth::default();
        for cause in ["first", "last"] {
            health.report(ProcessFault::ObjectStore, Some(cause.into()));
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
        assert_eq!(health.describe_faults(true), ["the object store is unavailable (for 4 s): last\n"]);
        assert_eq!(health.describe_faults(false), ["the object store is unavailable (for 4 s): see the log\n"]);
        health.report(ProcessFault::ObjectStore, None);
        assert!(health.describe_faults(true).is_empty());
    }

    #[test]
    fn only_a_failed_journal_ends_readiness() {
        for fault in ProcessFault::ALL {
            let health = ProcessHealth::default();
            health.report(fault, Some(String::new()));
            assert_eq!(health.unready_reason().is_some(), fault == ProcessFault::JournalFailed, "{fault:?}");
        }
    }
}
