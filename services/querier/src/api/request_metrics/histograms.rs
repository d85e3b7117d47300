//! The histograms that have the requests of applications, and how their labels differ.

use super::job_names::JobNames;
use model::{Labels, quoted};

pub struct HttpHistogram {
    name: &'static str,
    pub status_label: &'static str,
    pub seconds_per_unit: f64,
    /// Its requests are server and consumer spans. They have no HTTP status, but say whether they failed.
    pub is_of_spans: bool,
}

/// OpenTelemetry's conventions, current and old, the name that is usual with Prometheus' client libraries, and span
/// metrics. The first that an application has counts.
pub const DURATION_HISTOGRAMS: [HttpHistogram; 4] = [
    HttpHistogram::new("http_server_request_duration_seconds", "http_response_status_code", 1.0),
    HttpHistogram::new("http_server_duration_milliseconds", "http_status_code", 1e-3),
    HttpHistogram::new("http_request_duration_seconds", "code", 1.0),
    HttpHistogram { is_of_spans: true, ..HttpHistogram::new("traces_spanmetrics_latency", "status_code", 1.0) },
];

const SPAN_ERROR: &str = "STATUS_CODE_ERROR";

impl HttpHistogram {
    const fn new(name: &'static str, status_label: &'static str, seconds_per_unit: f64) -> HttpHistogram {
        HttpHistogram { name, status_label, seconds_per_unit, is_of_spans: false }
    }

    /// Selects the series with a suffix, such as `count`. `matchers` can be empty.
    pub fn selector(&self, suffix: &str, matchers: &str) -> String {
        let kinds = if self.is_of_spans { r#"span_kind=~"SPAN_KIND_SERVER|SPAN_KIND_CONSUMER", "# } else { "" };
        format!("{}_{suffix}{{{kinds}{matchers}}}", self.name)
    }

    pub fn failed_matcher(&self) -> String {
        format!(r#"{}=~"{}""#, self.status_label, if self.is_of_spans { SPAN_ERROR } else { "5.." })
    }

    pub fn successful_matcher(&self) -> String {
        format!(r#"{}!~"{}""#, self.status_label, if self.is_of_spans { SPAN_ERROR } else { "[45].." })
    }

    pub fn status(&self, labels: &Labels) -> u16 {
        match labels.value(self.status_label) {
            SPAN_ERROR => 500,
            _ if self.is_of_spans => 200,
            status => status.parse().unwrap_or(0),
        }
    }

    /// The labels that [`Self::application`], [`Self::status`] and [`Self::is_task`] read.
    pub fn request_labels(&self) -> String {
        let kind = if self.is_of_spans { ", span_kind" } else { "" };
        format!("{}, {}{kind}", self.job_label(), self.status_label)
    }

    pub fn is_task(&self, labels: &Labels) -> bool {
        self.is_of_spans && labels.value("span_kind") == "SPAN_KIND_CONSUMER"
    }

    pub fn job_label(&self) -> &'static str {
        if self.is_of_spans { "service" } else { "job" }
    }

    /// The first that a series has names its route.
    pub fn route_labels(&self) -> &'static [&'static str] {
        if self.is_of_spans { &["span_name"] } else { &["http_route", "http_target", "handler", "route", "path"] }
    }

    pub fn application<'l>(&self, labels: &'l Labels, jobs: &JobNames) -> &'l str {
        let job = labels.value(self.job_label());
        if self.is_of_spans { job } else { jobs.application(job) }
    }

    /// Wraps a query so that the label `job` of its result is the application.
    pub fn with_application_as_job(&self, query: &str, jobs: &JobNames) -> String {
        let pattern = if self.is_of_spans { "(.+)".to_owned() } else { jobs.pattern() };
        format!(r#"label_replace({query}, "job", "$1", "{}", {})"#, self.job_label(), quoted(&pattern))
    }
}
