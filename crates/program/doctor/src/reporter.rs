//! Describes this process, mostly from its metrics.

mod certificates;
mod history;

use crate::facts::{ClockSpan, DamagedPart, MetricValues, ProcessReport, ReportedFault};
use access::gate::AccessGate;
use history::MetricHistory;
use http_server::HttpTlsSettings;
use identity::TlsSettings;
use mesh::{ReportEncoder, StatusPages};
use model::lock;
use node::{CurrentFault, ProcessHealth, ProcessNode};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use telemetry::Exposition;
use tenancy::{RefusalEntry, RequestCaller};

/// The metrics that the checks read.
const REPORTED_METRICS: &[&str] = &[
    "ouro_access_copy_age_seconds",
    "ouro_access_open",
    "ouro_backup_age_limit_seconds",
    "ouro_backup_age_seconds",
    "ouro_backup_recorded",
    "ouro_compactor_damaged_merges",
    "ouro_compactor_failures_total",
    "ouro_compactor_held_bytes",
    "ouro_compactor_held_remaining_seconds",
    "ouro_compactor_held_rows",
    "ouro_control_state_bytes",
    "ouro_control_state_limit_bytes",
    "ouro_data_disk_bytes",
    "ouro_data_disk_free_bytes",
    "ouro_encoder_fallbacks_total",
    "ouro_flush_segments_total",
    "ouro_head_memory_bytes",
    "ouro_head_memory_limit_bytes",
    "ouro_head_rows",
    "ouro_ingester_draining",
    "ouro_journal_bytes",
    "ouro_journal_capacity_bytes",
    "ouro_notification_configs_older_key",
    "ouro_counts_failing",
    "ouro_counts_lag_seconds",
    "ouro_notification_configs_unencrypted",
    "ouro_notification_configs_unreadable",
];
/// Older refusals are not reported. The alert `OuroTenantLimited` has the same window.
const MAX_REFUSAL_AGE: Duration = Duration::from_mins(5);
const MAX_TENANTS_PER_REASON: usize = 100;

pub struct ReportSources {
    /// Returns all metrics of the process.
    pub exposition: Box<dyn Fn() -> Exposition + Send + Sync>,
    /// `None` for a single process.
    pub member: Option<StatusPages>,
    pub gate: Arc<AccessGate>,
    pub member_tls: TlsSettings,
    pub http_tls: HttpTlsSettings,
    pub is_open_to_network: bool,
    /// `ingester.placement.replicas`, if the process is an ingester in a cluster.
    pub wanted_replicas: Option<usize>,
}

pub struct ProcessReporter {
    pub(crate) sources: ReportSources,
    health: ProcessHealth,
    history: Mutex<MetricHistory>,
}

impl ProcessReporter {
    /// Starts to sample the metrics.
    pub fn start(sources: ReportSources, node: &ProcessNode) -> Arc<ProcessReporter> {
        let reporter = Arc::new(ProcessReporter { sources, health: node.health().clone(), history: Mutex::default() });
        let sampler = reporter.clone();
        node.spawn_until_stop("doctor: history", async move {
            loop {
                let values = select_metrics(&(sampler.sources.exposition)());
                lock(&sampler.history).record(values);
                tokio::time::sleep(history::SAMPLE_INTERVAL).await;
            }
        });
        reporter
    }

    /// For `Mesh::serve_report`.
    pub fn encoder(self: &Arc<Self>) -> Arc<ReportEncoder> {
        let reporter = self.clone();
        Arc::new(move || serde_json::to_vec(&reporter.report()).unwrap_or_default())
    }

    /// Blocks while it reads the certificate files.
    pub(crate) fn report(&self) -> ProcessReport {
        let start_ms = model::clock::unix_millis();
        let sources = &self.sources;
        let exposition = (sources.exposition)();
        let metrics = select_metrics(&exposition);
        let increases = lock(&self.history).increases(&metrics);
        let is_flush_stalled = lock(&self.history).is_flush_stalled(&metrics);
        ProcessReport {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            unready_reason: self.unready_reason(),
            faults: self.health.current_faults().into_iter().map(describe_fault).collect(),
            damaged_parts: list_damaged_parts(&exposition),
            metrics,
            increases,
            is_flush_stalled,
            jobs: self.health.job_statuses(),
            certificates: certificates::read_expiries(sources, &exposition),
            certificate_errors: certificates::check_files(sources),
            refusals: keep_recent(list_refusals(&sources.gate), model::clock::unix_seconds()),
            is_open_to_network: sources.is_open_to_network && sources.http_tls.client_ca.is_none(),
            wanted_replicas: sources.wanted_replicas,
            clock: ClockSpan::since(start_ms),
        }
    }

    fn unready_reason(&self) -> Option<String> {
        let lacks_shards = |pages: &&StatusPages| pages.table.borrow().writable().total() == 0;
        let waits = self.sources.member.as_ref().filter(lacks_shards).map(|_| "no shard is known yet".to_owned());
        self.health.unready_reason().or(waits)
    }
}

fn select_metrics(exposition: &Exposition) -> MetricValues {
    let mut values = MetricValues::new();
    for metric in exposition.metrics().iter().filter(|metric| REPORTED_METRICS.contains(&metric.name)) {
        *values.entry(metric.name.to_owned()).or_default() += metric.value;
    }
    values
}

fn list_damaged_parts(exposition: &Exposition) -> Vec<DamagedPart> {
    let mut parts = Vec::new();
    for metric in exposition.metrics().iter().filter(|metric| metric.name == "ouro_damaged_object_rows") {
        let mut labels: HashMap<_, _> = metric.labels.iter().cloned().collect();
        let mut label = |name: &str| labels.remove(name).unwrap_or_default();
        parts.push(DamagedPart {
            object: label("object"),
            tenant: label("tenant"),
            signal: label("signal"),
            from: label("from"),
            to: label("to"),
            condition: label("condition"),
            unreadable_rows: metric.value as u64,
        });
    }
    parts
}

fn describe_fault(fault: CurrentFault) -> ReportedFault {
    ReportedFault { name: fault.name.to_owned(), summary: fault.summary.to_owned(), cause: fault.cause }
}

fn list_refusals(gate: &AccessGate) -> Vec<RefusalEntry> {
    let mut entries = Vec::new();
    for tenant in gate.refusals.tenants() {
        let caller = RequestCaller::trusted_for(tenant.as_str());
        for admitted in tenancy::admit_reads(gate.store.limits(), &caller).unwrap_or_default() {
            entries.extend(gate.refusals.list(&admitted, SystemTime::now()));
        }
    }
    entries
}

/// Keeps the tenants with the most refused pushes for each reason, so that no reason displaces another.
fn keep_recent(mut entries: Vec<RefusalEntry>, now_seconds: u64) -> Vec<RefusalEntry> {
    entries.retain(|entry| now_seconds.saturating_sub(entry.last_seen) <= MAX_REFUSAL_AGE.as_secs());
    entries.sort_by_key(|entry| Reverse(entry.pushes));
    let mut counts = HashMap::<String, usize>::new();
    entries.retain(|entry| {
        let count = counts.entry(entry.reason.clone()).or_default();
        *count += 1;
        *count <= MAX_TENANTS_PER_REASON
    });
    entries
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TenantId;

    #[test]
    fn refusals_are_recent_and_bounded_for_each_reason() {
        let entry = |reason: &str, pushes, last_seen| RefusalEntry {
            tenant: TenantId::anonymous(),
            reason: reason.to_owned(),
            pushes,
            rows: 0,
            last_seen,
            example: String::new(),
        };
        let mut entries: Vec<_> = (10..1000).map(|pushes| entry("frequent", pushes, 1000)).collect();
        entries.extend([entry("rare", 1, 700), entry("old", 5000, 699)]);
        let kept = keep_recent(entries, 1000);
        assert_eq!(kept.len(), MAX_TENANTS_PER_REASON + 1);
        assert_eq!((kept[0].pushes, kept[MAX_TENANTS_PER_REASON].reason.as_str()), (999, "rare"));
    }
}
