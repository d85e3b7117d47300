//! What metrics say about an application. Times are Unix seconds.

use super::hosts::HostSignal;
use model::Labels;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default)]
pub struct MeasuredApplication {
    /// For the range that is shown.
    pub figures: RequestFigures,
    /// What its owner should mend, if one of its counters of requests cannot be trusted.
    pub counter_problem: Option<&'static str>,
    pub requests: Vec<MeasuredRequests>,
    /// Consumer spans, whether `requests` has them or not.
    pub tasks: Vec<MeasuredRequests>,
    /// Whether `requests` are all consumer spans, such as those of a Celery worker.
    pub has_only_tasks: bool,
    pub is_of_spans: bool,
    /// If it is a site: the application whose lines have its requests.
    pub proxy: Option<String>,
    /// Further applications whose lines have them: beside that proxy, or in a chain with it.
    pub other_proxies: Vec<String>,
    /// If it is the part of an application that runs in one namespace: that application, which has its requests too.
    pub whole: Option<String>,
    /// Whether that application has had requests in another namespace at the same time.
    pub has_namesake: bool,
    /// Its access lines that probes have caused although they look like visits, and the failed part of these.
    pub probe_lines: u64,
    pub failed_probe_lines: u64,
    /// By route. Only those that have failed lately.
    pub failing_routes: BTreeMap<String, Vec<MeasuredRequests>>,
    /// A time in each minute in which it sent samples.
    pub heartbeats: Vec<i64>,
    /// By route. Routes that cannot be slow may be left out.
    pub durations: BTreeMap<String, Vec<DurationSample>>,
}

impl MeasuredApplication {
    /// Most applications run in one namespace, and are then judged only as a whole.
    pub fn needs_record(&self) -> bool {
        !self.requests.is_empty() && (self.whole.is_none() || self.has_namesake)
    }

    /// Without a status, requests do not show failures.
    pub fn has_statuses(&self) -> bool {
        self.requests.iter().any(|requests| requests.status > 0)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct RequestFigures {
    pub requests: Option<u64>,
    /// Those with a server error, or the spans with an error.
    pub failed_requests: Option<u64>,
    pub p95_seconds: Option<f64>,
    pub is_of_spans: bool,
    /// Whether the metrics of a proxy count, which also have the requests that never reach the program.
    #[serde(skip)]
    pub has_failures_of_proxy: bool,
}

/// The requests of one minute and status.
#[derive(Debug, Clone, Copy)]
pub struct MeasuredRequests {
    pub time: i64,
    /// 0 if it is unknown.
    pub status: u16,
    pub count: f32,
}

/// The requests of one minute whose duration lies between two bounds.
#[derive(Debug, Clone, Copy)]
pub struct DurationSample {
    pub time: i64,
    pub low_seconds: f32,
    pub high_seconds: f32,
    pub count: f32,
}

/// A series about one target, container or host.
#[derive(Debug, Clone)]
pub struct ProcessSeries {
    pub metric: &'static str,
    pub signal: ProcessSignal,
    /// Whether an exporter reports it for a container other than its own.
    pub is_of_container: bool,
    pub labels: Labels,
    /// A time and a value for each minute that has one, in ascending order.
    pub points: Vec<(i64, f64)>,
    /// Why it fails now, if another metric tells.
    pub cause: Option<String>,
}

/// What the values of a [`ProcessSeries`] mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessSignal {
    /// 0 if the scrape of its metrics failed.
    Scrape,
    /// 0 if the service itself did not answer.
    Probe,
    /// 1 while it cannot start, for the cause in the label `reason`.
    Waiting,
    StartTime,
    /// A counter.
    Restarts,
    /// A counter of kills for lack of memory.
    MemoryKills,
    /// 1 if its last run ended with such a kill.
    EndedByMemory,
    /// 1 while Kubernetes gives a reason why a pod does not start. That includes waiting for a node or a volume.
    StartFailure,
    /// The seconds until a certificate expires, once they are few.
    CertificateLifetime,
    Host(HostSignal),
}

impl ProcessSignal {
    pub(super) fn is_of_probe(self) -> bool {
        matches!(self, ProcessSignal::Probe | ProcessSignal::CertificateLifetime)
    }

    pub fn is_check(self) -> bool {
        matches!(self, ProcessSignal::Scrape | ProcessSignal::Probe)
    }
}

impl ProcessSeries {
    pub(super) fn probed_url(&self) -> Option<&str> {
        self.labels.get("instance").filter(|url| self.signal.is_of_probe() && url.contains("://"))
    }

    pub(super) fn target(&self) -> &str {
        // The other labels of a probe may be those of its exporter.
        if let Some(url) = self.probed_url() {
            return url;
        }
        ["exported_pod", "pod", "name", "instance"].iter().find_map(|name| self.labels.get(name)).unwrap_or("it")
    }
}
