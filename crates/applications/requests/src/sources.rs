//! The sources that tell of requests. Each is measured apart, because several may tell of the same ones.

use crate::conventions::{REQUEST_CONVENTIONS, RequestReporter, SPAN_SOURCE};
use crate::minutes::HourMinutes;
use serde::{Deserialize, Serialize};

/// Any other source than these and [`SPAN_SOURCE`] has the name of a request metric.
pub const LINE_SOURCE: &str = "lines";
pub const PROBE_SOURCE: &str = "probe";
/// An hour that release 0.3.0 counted. It has only the source that was chosen then.
pub const FORMER_SOURCE: &str = "former";

/// For the owner of a source with [`SourceHour::is_untrusted`].
pub const UNTRUSTED_ADVICE: &str = "Its counter falls without a restart, so several processes probably share one \
    series. Give each its own instance label or service.instance.id, or use the multiprocess mode of the client.";

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceKey {
    pub application: String,
    pub source: String,
    /// What a proxy has passed the requests to, or what a probe asks for.
    pub backend: String,
    /// The rule by which Traefik took the requests. Without a backend, its lines name only this.
    pub router: String,
}

/// Some of a tenant's sources that tell of different requests.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SourceSelection {
    pub source: String,
    /// An empty list selects all.
    pub applications: Vec<String>,
    /// Backends or routers. An empty list selects all.
    pub sites: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestSource {
    Lines,
    Metrics,
    Spans,
    Rule,
}

/// What a source says about an hour.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct SourceHour {
    pub requests: f64,
    /// `None` if the source has no status.
    pub failed: Option<f64>,
    pub bytes: Option<f64>,
    /// Health checks and probes, which are not among `requests`. Only lines count them.
    pub checks: f64,
    /// The part of `checks` whose lines look like those of visitors, and the failed part of that.
    pub probes: f64,
    pub failed_probes: f64,
    /// The size of the responses to `probes`, which is not among `bytes`.
    pub probe_bytes: f64,
    /// The part of `requests` that may belong to an earlier hour, where the sample before it lies.
    pub carried: f64,
    /// Whether a counter has fallen in a way that no restart explains. The hour then has no other values.
    pub is_untrusted: bool,
    /// Whether the log of another proxy has the same requests.
    pub is_chained: bool,
    pub minutes: HourMinutes,
    /// Only [`FORMER_SOURCE`] has it.
    pub former: Option<FormerHour>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct FormerHour {
    pub source: Option<RequestSource>,
    /// The time with a verdict, and the part of it that was failing or silent without a request.
    pub judged_seconds: f64,
    pub down_seconds: f64,
}

impl SourceKey {
    pub fn new(application: &str, source: &str) -> SourceKey {
        SourceKey { application: application.to_owned(), source: source.to_owned(), ..SourceKey::default() }
    }

    pub fn is_probe(&self) -> bool {
        self.source == PROBE_SOURCE
    }

    /// Whether these are lines in which a proxy names a site.
    pub fn is_of_proxy(&self) -> bool {
        !self.is_probe() && (!self.backend.is_empty() || !self.router.is_empty())
    }

    /// Whether it also has the requests that never reach a site: the lines or the metrics of its proxy.
    pub fn is_in_front(&self) -> bool {
        self.is_of_proxy() || is_proxy_metric(&self.source)
    }

    /// Whether an agent has made the lines of one of Traefik's backends an application of their own.
    pub fn is_named_after_backend(&self) -> bool {
        !self.router.is_empty() && self.application == self.backend
    }

    /// Orders the sources of one site, the preferred first. Those with the same account tell of different requests.
    /// The proxy comes first, because it also sees the requests that never reach the site.
    pub fn account_in_site(&self) -> (usize, Option<&str>) {
        (self.rank(), if self.is_of_proxy() { None } else { Some(self.application.as_str()) })
    }

    /// The lower is preferred. Spans come last, because they may be sampled.
    pub fn rank(&self) -> usize {
        match self.source.as_str() {
            FORMER_SOURCE | LINE_SOURCE => 0,
            SPAN_SOURCE => usize::MAX,
            metric => 1 + REQUEST_CONVENTIONS.iter().take_while(|convention| convention.source() != metric).count(),
        }
    }
}

/// Whether a name is that of a request metric that Ouro knows.
pub fn is_request_metric(name: &str) -> bool {
    REQUEST_CONVENTIONS.iter().any(|convention| !convention.is_of_spans() && convention.source() == name)
}

/// Whether a request metric is that of a proxy, whose applications are its sites.
pub fn is_proxy_metric(name: &str) -> bool {
    REQUEST_CONVENTIONS.iter().any(|own| own.reporter == RequestReporter::Proxy && own.source() == name)
}

impl SourceSelection {
    /// Whether it selects sites in the log of any proxy. One that names its proxies adds them up.
    pub fn is_of_any_proxy(&self) -> bool {
        self.source == LINE_SOURCE && self.applications.is_empty() && !self.sites.is_empty()
    }

    /// A former hour stands for any source of requests of its application.
    pub fn matches(&self, key: &SourceKey) -> bool {
        let has_source = key.source == self.source || (key.source == FORMER_SOURCE && self.source != PROBE_SOURCE);
        let has_application = self.applications.is_empty() || self.applications.contains(&key.application);
        let has_site = self.sites.is_empty() || self.sites.contains(&key.backend) || self.sites.contains(&key.router);
        has_source && has_application && has_site
    }
}

impl RequestSource {
    pub fn of_source(source: &str) -> RequestSource {
        match source {
            LINE_SOURCE => RequestSource::Lines,
            SPAN_SOURCE => RequestSource::Spans,
            _ => RequestSource::Metrics,
        }
    }

    /// Completes "counted from …".
    pub fn describe(self) -> &'static str {
        match self {
            RequestSource::Lines => "access logs",
            RequestSource::Metrics => "request metrics",
            RequestSource::Spans => "traces, which may be sampled",
            RequestSource::Rule => "log lines",
        }
    }
}

impl SourceHour {
    /// Adds an account of other requests.
    pub fn add(&mut self, other: &SourceHour) {
        self.minutes = self.minutes.join(self.requests, &other.minutes, other.requests);
        self.requests += other.requests;
        self.checks += other.checks;
        self.carried += other.carried;
        self.is_untrusted |= other.is_untrusted;
        for (own, more) in [(&mut self.failed, other.failed), (&mut self.bytes, other.bytes)] {
            if let Some(more) = more {
                *own.get_or_insert(0.0) += more;
            }
        }
        if self.former.is_none_or(|own| own.source.is_none()) {
            self.former = other.former.or(self.former);
        }
    }

    /// 0 if they are unknown.
    pub fn failures(&self) -> f64 {
        self.failed.unwrap_or(0.0)
    }

    /// Adds `count` failures that only `proxy` has seen.
    pub fn add_missed(&mut self, proxy: &SourceHour, count: f64) {
        let mut missed = SourceHour { requests: count, failed: Some(count), ..SourceHour::default() };
        let down = proxy.minutes.down;
        if down == 0 {
            // Only minutes that were mostly down are stored, so these failures may be in any.
            let served_seconds = self.minutes.known_seconds() - self.minutes.lost_seconds;
            self.minutes.lost_seconds += served_seconds * count / (self.requests + count);
        } else {
            missed.minutes = HourMinutes { known: down, down, lost_seconds: 60.0 * f64::from(down.count_ones()) };
        }
        self.add(&missed);
    }

    /// The requests that surely belong to this hour.
    pub(crate) fn certain_requests(&self) -> f64 {
        self.requests - self.carried
    }

    /// Whether all its requests may belong to the hour before.
    pub fn is_only_carried(&self) -> bool {
        self.requests > 0.0 && self.certain_requests() <= 0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_failures_lose_their_share_of_time() {
        let hour = |requests, known, down| SourceHour {
            requests,
            minutes: HourMinutes { known, down, lost_seconds: 0.0 },
            ..SourceHour::default()
        };
        // The program was down, failed only the visitors from outside, or missed a request now and then.
        for (own, down, count, lost_seconds) in [
            (hour(200.0, 0b1001, 0), 0b0110, 20.0, 120.0),
            (hour(360.0, 0b1111, 0), 0b0110, 20.0, 12.0),
            (hour(396.0, 0b1111, 0), 0, 4.0, 2.4),
        ] {
            let mut sum = own;
            sum.add_missed(&hour(40.0, 0b1111, down), count);
            assert_eq!((sum.requests, sum.failed), (own.requests + count, Some(count)));
            assert!((sum.minutes.lost_seconds - lost_seconds).abs() < 1e-6, "{sum:?}");
        }
    }

    #[test]
    fn a_site_is_selected_by_its_backend_or_its_router() {
        let selection =
            SourceSelection { source: LINE_SOURCE.into(), applications: Vec::new(), sites: vec!["www@file".into()] };
        let lines = SourceKey::new("traefik", LINE_SOURCE);
        assert!(selection.matches(&SourceKey { router: "www@file".into(), ..lines.clone() }));
        assert!(selection.matches(&SourceKey { backend: "www@file".into(), ..lines.clone() }));
        assert!(!selection.matches(&lines));
        assert!(!selection.matches(&SourceKey::new("traefik", FORMER_SOURCE)));
    }
}
