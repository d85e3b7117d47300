//! What is probed, and how.

use crate::pod_metrics::timing::read_interval;
use agent_core::config::ConfigValue;
use ipnet::IpNet;
use model::{GoRegex, Labels, TenantId};
use outbound::{ConnectionConfig, TlsClientConfig};
use reqwest::Method;
use std::net::SocketAddr;
use std::time::Duration;
use url::Url;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(30);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
pub struct ProbeTarget {
    pub tenant: Option<TenantId>,
    /// They include `job` and `instance`.
    pub labels: Labels,
    pub timing: ProbeTiming,
    pub check: ProbeCheck,
}

#[derive(Debug, Clone, Copy)]
pub struct ProbeTiming {
    pub interval: Duration,
    pub timeout: Duration,
}

#[derive(Debug, Clone)]
pub enum ProbeCheck {
    Http(Box<HttpCheck>),
    Tcp(Box<TcpCheck>),
    /// One of these ready pods must accept a connection.
    Pods(Vec<SocketAddr>),
}

#[derive(Debug, Clone)]
pub struct HttpCheck {
    pub url: Url,
    pub method: Method,
    /// Whether the query gets a parameter that tells the probe from visitors.
    pub marks_requests: bool,
    pub connection: ConnectionConfig,
    pub valid_statuses: Vec<u16>,
    /// The body must match all of these.
    pub body_patterns: Vec<GoRegex>,
    /// If set, only these networks and public addresses are contacted.
    pub allowed_networks: Option<Vec<IpNet>>,
}

#[derive(Debug, Clone)]
pub struct TcpCheck {
    pub host: String,
    pub port: u16,
    pub tls: TlsClientConfig,
    pub steps: Vec<DialogStep>,
}

#[derive(Debug, Clone)]
pub enum DialogStep {
    /// Reads until a line matches.
    Expect(GoRegex),
    Send(String),
    StartTls,
}

impl ProbeTarget {
    pub fn marks_requests(&self) -> bool {
        matches!(&self.check, ProbeCheck::Http(check) if check.marks_requests)
    }

    /// Every site has links to its front page with a query, so no rule for that page refuses one.
    pub fn is_front_page(&self) -> bool {
        matches!(&self.check, ProbeCheck::Http(check) if check.url.path() == "/" && check.url.query().is_none())
    }

    pub fn without_mark(&self) -> ProbeTarget {
        let mut target = self.clone();
        if let ProbeCheck::Http(check) = &mut target.check {
            check.marks_requests = false;
        }
        target
    }
}

impl ProbeTiming {
    pub fn read(section: &ConfigValue<'_>) -> ProbeTiming {
        let interval = read_interval(&section.get("interval"), DEFAULT_INTERVAL);
        ProbeTiming { interval, timeout: read_interval(&section.get("timeout"), DEFAULT_TIMEOUT.min(interval)) }
    }
}
