//! What metrics say about an application. Times are Unix seconds.

use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default)]
pub struct MeasuredApplication {
    /// For the range that is shown.
    pub figures: RequestFigures,
    pub requests: Vec<MeasuredRequests>,
    /// Consumer spans, whether `requests` has them or not.
    pub tasks: Vec<MeasuredRequests>,
    /// Whether `requests` are all consumer spans, such as those of a Celery worker.
    pub has_only_tasks: bool,
    /// A time in each minute in which it sent samples.
    pub heartbeats: Vec<i64>,
    /// By route. Routes that cannot be slow may be left out.
    pub durations: BTreeMap<String, Vec<DurationSample>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct RequestFigures {
    pub requests: Option<u64>,
    /// Those with a status of 500 or more, or the spans with an error.
    pub failed_requests: Option<u64>,
    pub p95_seconds: Option<f64>,
    pub is_of_spans: bool,
}

/// The requests of one minute and status.
#[derive(Debug, Clone, Copy)]
pub struct MeasuredRequests {
    pub time: i64,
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
