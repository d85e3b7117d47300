//! The troubles of hosts, certificates and pods that do not start.
//!
//! This runs each minute for every tenant. The queries therefore return only series in trouble, and read history only
//! if there is one now.

use crate::reader::{HISTORY_SECONDS, MetricReader};
use insights::HostSignal::{DiskSpace, FailedUnit, Inodes, Memory, ReadOnly};
use insights::ProcessSignal::{CertificateLifetime, Host, Probe, StartFailure, Waiting};
use insights::{ProcessSeries, ProcessSignal, SecondsInterval};
use model::{Labels, MatchOp, Matcher};
use querier::QueryError;
use std::collections::{BTreeSet, HashMap};

/// For each condition. The worst are kept.
const MAX_TROUBLED_SERIES: usize = 100;
const RECENT_SECONDS: i64 = 15 * 60;
/// Trouble that pauses for longer begins anew.
const MAX_GAP_SECONDS: i64 = 180;

const READ_ONLY: &str = "node_filesystem_readonly";
const CERTIFICATE_EXPIRY: &str = "probe_ssl_earliest_cert_expiry";
const START_FAILURE: &str = "kube_pod_start_failure_info";
const PROBE_FAILURE: &str = "probe_failure_info";
const PROBE_STATUS: &str = "probe_http_status_code";

/// Images are always full, and FUSE drivers invent their sizes.
const REAL_DISKS: &str = r#"fstype!~"squashfs|iso9660|erofs|udf|cramfs|efivarfs|fuse\\..*", "#;
/// The kernel makes these read-only after an error.
const LOCAL_DISKS: &str = r#"fstype=~"ext[234]|xfs|btrfs|f2fs|jfs|zfs|vfat|exfat|ntfs3|", "#;

/// A metric that the query needs, the meaning of its result, and matchers for all its selectors.
type MetricCondition = (&'static str, ProcessSignal, &'static str);

const CONDITIONS: [MetricCondition; 7] = [
    ("node_filesystem_avail_bytes", Host(DiskSpace), REAL_DISKS),
    ("node_filesystem_files_free", Host(Inodes), REAL_DISKS),
    (READ_ONLY, Host(ReadOnly), LOCAL_DISKS),
    ("node_memory_MemAvailable_bytes", Host(Memory), ""),
    ("node_systemd_unit_state", Host(FailedUnit), r#"state="failed", "#),
    (CERTIFICATE_EXPIRY, CertificateLifetime, ""),
    (START_FAILURE, StartFailure, ""),
];

pub struct ConditionReader<'r> {
    pub metrics: &'r MetricReader<'r>,
    /// Includes those of [`list_metrics`] that the tenant has.
    pub existing: &'r BTreeSet<Box<str>>,
}

pub fn list_metrics() -> impl Iterator<Item = &'static str> {
    CONDITIONS.iter().map(|(metric, ..)| *metric).chain([PROBE_FAILURE, PROBE_STATUS])
}

impl ConditionReader<'_> {
    pub fn add_troubled_series(&self, all: &mut Vec<ProcessSeries>) -> Result<(), QueryError> {
        let now = self.metrics.now;
        for condition in CONDITIONS {
            let troubled = self.find_troubled(condition)?;
            let recent = self.read_series(condition, &troubled, RECENT_SECONDS)?;

            // The sentence of a red tile says when its trouble began.
            let mut lasting = Vec::new();
            for series in recent {
                if series.trouble_since(now).is_some_and(|since| since <= now - RECENT_SECONDS + MAX_GAP_SECONDS) {
                    lasting.push(series.labels);
                } else {
                    all.push(series);
                }
            }
            all.extend(self.read_series(condition, &lasting, HISTORY_SECONDS)?);
        }
        Ok(())
    }

    fn find_troubled(&self, condition: MetricCondition) -> Result<Vec<Labels>, QueryError> {
        let (metric, signal, filter) = condition;
        let mut found = self.read_if_exists(metric, &format_query(condition, ""))?;

        // A mount that was writable only for an upgrade is meant to be read-only.
        if signal == Host(ReadOnly) && !found.is_empty() {
            let mounts: BTreeSet<_> = found.iter().map(|(labels, _)| labels.value("mountpoint")).collect();
            let mounts = match_any("mountpoint", mounts.into_iter().take(MAX_TROUBLED_SERIES))?;
            let selector = format!("{metric}{{{filter}{mounts}}}");
            found = self.metrics.read_instant(&format!("{selector} == 1 and avg_over_time({selector}[1d]) < 0.95"))?;
        }

        found.sort_by(|a, b| a.1.total_cmp(&b.1).then_with(|| a.0.cmp(&b.0)));
        Ok(found.into_iter().take(MAX_TROUBLED_SERIES).map(|(labels, _)| labels).collect())
    }

    /// Returns the last stretch of trouble of each wanted series.
    fn read_series(
        &self,
        condition: MetricCondition,
        wanted: &[Labels],
        seconds: i64,
    ) -> Result<Vec<ProcessSeries>, QueryError> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let mut matchers = String::new();
        for name in ["instance", "mountpoint", "name", "pod"] {
            let values: BTreeSet<_> = wanted.iter().map(|labels| labels.value(name)).collect();
            if !values.contains("") {
                matchers += &match_any(name, values.into_iter())?;
            }
        }

        let (metric, signal, _) = condition;
        let range = SecondsInterval { start: self.metrics.now - seconds, end: self.metrics.now };
        let mut all = Vec::new();
        for found in self.metrics.read_range(&format_query(condition, &matchers), range, 60)? {
            let labels = found.labels();
            if !wanted.contains(&labels) {
                continue;
            }
            let stretch = found.points.chunk_by(|a, b| b.0 - a.0 <= MAX_GAP_SECONDS * 1000).next_back();
            let points = in_seconds(stretch.unwrap_or_default());
            self.metrics.context.hold(labels.packed().len() + size_of_val(&*points))?;
            let is_of_container = signal == StartFailure;
            all.push(ProcessSeries { metric, signal, is_of_container, labels, points, cause: None });
        }
        Ok(all)
    }

    /// Says why the probes and pods fail that do so now.
    pub fn add_causes(&self, all: &mut [ProcessSeries]) -> Result<(), QueryError> {
        let is_failing_probe = |series: &ProcessSeries| series.signal == Probe && series.is_failing();
        let mut of_probes = HashMap::new();
        if all.iter().any(is_failing_probe) {
            of_probes = self.read_probe_causes()?;
        }
        let mut of_pods = HashMap::new();
        if all.iter().any(|series| series.signal == StartFailure) {
            for (labels, _) in self.metrics.read_instant(START_FAILURE)? {
                of_pods.insert(identify_pod(&labels), labels.value("reason").to_owned());
            }
        }

        for series in all.iter_mut().filter(|series| series.is_failing()) {
            series.cause = match series.signal {
                Probe => of_probes.get(&identify_probe(&series.labels)).cloned(),
                Waiting | StartFailure => of_pods.get(&identify_pod(&series.labels)).cloned(),
                _ => None,
            };
            self.metrics.context.hold(series.cause.as_ref().map_or(0, String::len))?;
        }
        Ok(())
    }

    /// Only Ouro's agent states a reason. Blackbox exporter stops reporting a certificate when it expires.
    fn read_probe_causes(&self) -> Result<HashMap<Labels, String>, QueryError> {
        let mut causes = HashMap::new();
        let expired = format!("last_over_time({CERTIFICATE_EXPIRY}[1h]) < time()");
        for (labels, _) in self.read_if_exists(CERTIFICATE_EXPIRY, &expired)? {
            causes.insert(identify_probe(&labels), "expired certificate".to_owned());
        }
        for (labels, status) in self.read_if_exists(PROBE_STATUS, &format!("{PROBE_STATUS} >= 300"))? {
            causes.insert(identify_probe(&labels), format!("status {status}"));
        }
        for (labels, _) in self.read_if_exists(PROBE_FAILURE, PROBE_FAILURE)? {
            causes.insert(identify_probe(&labels), labels.value("reason").to_owned());
        }
        Ok(causes)
    }

    fn read_if_exists(&self, metric: &str, query: &str) -> Result<Vec<(Labels, f64)>, QueryError> {
        if self.existing.contains(metric) { self.metrics.read_instant(query) } else { Ok(Vec::new()) }
    }
}

/// On a large disk or host, a small fraction is still plenty, so there are also bounds in bytes.
fn format_query((metric, signal, filter): MetricCondition, more_matchers: &str) -> String {
    let matchers = format!("{{{filter}{more_matchers}}}");
    let series = format!("{metric}{matchers}");
    let if_writable = format!("unless {READ_ONLY}{matchers} == 1");
    match signal {
        Host(DiskSpace) => format!("({series} < 20e9) / node_filesystem_size_bytes{matchers} < 0.05 {if_writable}"),
        Host(Inodes) => format!("{series} / node_filesystem_files{matchers} < 0.05 {if_writable}"),
        Host(Memory) => format!("({series} < 2e9) / node_memory_MemTotal_bytes{matchers} < 0.05"),
        CertificateLifetime => format!("({series} > 0) - time() < 14 * 86400"),
        // The reason alternates between an error and its back-off.
        StartFailure => format!("max by (namespace, pod, service_name) ({series}) == 1"),
        _ => format!("{series} == 1"),
    }
}

/// Formats a matcher, followed by a comma.
fn match_any<'v>(name: &str, values: impl Iterator<Item = &'v str>) -> Result<String, QueryError> {
    let pattern = values.map(regex::escape).collect::<Vec<_>>().join("|");
    let matcher =
        Matcher::new(name, MatchOp::Regex, pattern).map_err(|error| QueryError::bad_input(error.to_string()))?;
    Ok(format!("{matcher}, "))
}

fn identify_probe(labels: &Labels) -> Labels {
    Labels::from_pairs(labels.iter().filter(|(name, _)| !matches!(*name, "__name__" | "reason")))
}

fn identify_pod(labels: &Labels) -> Labels {
    Labels::from_pairs(labels.iter().filter(|(name, _)| matches!(*name, "namespace" | "pod")))
}

pub fn in_seconds(points: &[(i64, f64)]) -> Vec<(i64, f64)> {
    points.iter().filter(|(_, value)| value.is_finite()).map(|(time_ms, value)| (time_ms / 1000, *value)).collect()
}
