//! Reads the metrics of requests, and knows the application of each job.

use crate::job_names::{JobNames, MAX_NAMES_WITH_SLASH};
use crate::reader::MetricReader;
use insights::MeasuredApplication;
use model::Matcher;
use querier::{QueryContext, QueryError};
use std::collections::BTreeMap;

pub const SPAN_CALLS: &str = "traces_spanmetrics_calls_total";

/// By the name of the application.
pub type MeasuredApplications = BTreeMap<String, MeasuredApplication>;

pub struct RequestReader<'c> {
    pub metrics: MetricReader<'c>,
    pub jobs: JobNames,
    /// Leaves out the counters that other applications report of themselves.
    pub wanted_jobs: Option<Matcher>,
}

impl<'c> RequestReader<'c> {
    pub fn new(context: &'c QueryContext, now: i64) -> Result<RequestReader<'c>, QueryError> {
        let metrics = MetricReader::new(context, now);
        let services = metrics.read_instant(&format!(r#"count by (service) ({SPAN_CALLS}{{service=~".+/.+"}})"#))?;
        let names = services.iter().map(|(labels, _)| labels.value("service").to_owned());
        Ok(RequestReader {
            metrics,
            jobs: JobNames { services_with_slash: names.take(MAX_NAMES_WITH_SLASH).collect() },
            wanted_jobs: None,
        })
    }

    /// Spares the query for the names of spans' services.
    pub fn without_spans(context: &'c QueryContext, now: i64) -> RequestReader<'c> {
        let jobs = JobNames { services_with_slash: Vec::new() };
        RequestReader { metrics: MetricReader::new(context, now), jobs, wanted_jobs: None }
    }

    pub fn since(self, start: i64) -> RequestReader<'c> {
        RequestReader { metrics: self.metrics.since(start), ..self }
    }
}
