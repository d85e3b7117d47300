//! The answer of `GET /doctor`. Releases exchange these types as JSON, so a new field needs a default.

mod clock;
mod report;
mod ring;
mod tenants;

pub use clock::{ClockOffset, ClockSpan};
pub use report::{CertificateExpiry, CertificateUse, DamagedPart, MetricValues, ProcessReport, ReportedFault};
pub use ring::{GroupFacts, MemberFacts, RingFacts};
pub use tenants::{AgentReading, AgentSymptom, AgentSymptomKind, CatalogFacts, SeriesUsage, TenantAgents, TenantFacts};

use model::Role;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InstallationFacts {
    /// `None` for a single process.
    pub ring: Option<RingFacts>,
    /// The live members, or the single process.
    pub processes: Vec<ProcessFacts>,
    /// The error says why the catalog was not read.
    pub catalog: Result<CatalogFacts, String>,
    /// The error says why the tenants were not searched.
    pub tenants: Result<TenantFacts, String>,
    /// When the server worked on the request.
    pub clock: ClockSpan,
    /// The command's clock against the server's. The command sets it.
    #[serde(skip)]
    pub caller_clock: ClockOffset,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProcessFacts {
    pub name: String,
    /// `None` for a single process.
    pub role: Option<Role>,
    pub report: Result<ProcessReport, MissingReport>,
    /// Its clock against that of the process that collected the facts.
    pub clock: ClockOffset,
}

/// Why a live member has sent no report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MissingReport {
    StartingOrStopping,
    NoAnswer(String),
}

impl InstallationFacts {
    /// The name and report of each process that has sent one.
    pub fn reports(&self) -> impl Iterator<Item = (&str, &ProcessReport)> {
        self.processes.iter().filter_map(|process| Some((process.name.as_str(), process.report.as_ref().ok()?)))
    }

    /// The name and value of each process that has this metric.
    pub fn metric(&self, metric: &str) -> impl Iterator<Item = (&str, f64)> {
        self.reports().filter_map(move |(name, report)| Some((name, *report.metrics.get(metric)?)))
    }

    /// The processes that do the work of one of these roles.
    pub fn with_roles(&self, roles: &[Role]) -> impl Iterator<Item = &ProcessFacts> {
        self.processes.iter().filter(|process| process.role.is_none_or(|role| roles.contains(&role)))
    }

    /// The setting `ingester.placement.replicas`, if an ingester has reported it.
    pub fn wanted_replicas(&self) -> Option<usize> {
        self.reports().filter_map(|(_, report)| report.wanted_replicas).max()
    }
}
