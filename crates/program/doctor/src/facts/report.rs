//! What a process reports about itself.

use super::clock::ClockSpan;
use node::JobStatus;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tenancy::RefusalEntry;

/// Metrics by name, each summed over its labels.
pub type MetricValues = BTreeMap<String, f64>;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessReport {
    pub release: String,
    /// When the process made this report.
    pub clock: ClockSpan,
    pub unready_reason: Option<String>,
    pub faults: Vec<ReportedFault>,
    pub damaged_parts: Vec<DamagedPart>,
    pub metrics: MetricValues,
    /// How much the counters among `metrics` rose in the last hour.
    pub increases: MetricValues,
    /// Whether it has had rows to flush for an hour, and has flushed none.
    pub is_flush_stalled: bool,
    pub jobs: Vec<JobStatus>,
    pub certificates: Vec<CertificateExpiry>,
    /// Why the certificate files could not be loaded now.
    pub certificate_errors: Vec<String>,
    /// The refusals of the last minutes. Their counts cover `tenancy::REFUSAL_HOURS`.
    pub refusals: Vec<RefusalEntry>,
    pub is_open_to_network: bool,
    /// `ingester.placement.replicas` of an ingester in a cluster.
    pub wanted_replicas: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedFault {
    /// The label of `ouro_fault`.
    pub name: String,
    pub summary: String,
    pub cause: String,
}

/// A series of the metric of damaged objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedPart {
    pub object: String,
    pub tenant: String,
    pub signal: String,
    pub from: String,
    pub to: String,
    pub condition: String,
    pub unreadable_rows: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateExpiry {
    pub used_for: CertificateUse,
    /// Negative after the end.
    pub remaining_seconds: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CertificateUse {
    Member,
    /// The first to end of the authorities above the member's certificate.
    Authority,
    /// The first to end in the chain of the HTTP port.
    Https,
}
