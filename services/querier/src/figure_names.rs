//! The names of the built-in counts and of their metrics. The crate `counts` keeps them.

pub const LINE_COUNT: &str = "application lines";
/// Has what metrics, spans and verdicts say, and the requests of the chosen source.
pub const MEASURED_COUNT: &str = "application figures";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FigureMetric {
    Lines,
    LineBytes,
    LoggedRequests,
    LoggedFailures,
    LoggedBytes,
    MetricRequests,
    SpanRequests,
    CarriedRequests,
    MeasuredFailures,
    MeasuredBytes,
    JudgedSeconds,
    DownSeconds,
    Series,
    // These follow from the others. They are stored for PromQL.
    Requests,
    FailedRequests,
    DeliveredBytes,
}

/// In the order of [`FigureMetric`].
pub const METRIC_NAMES: [&str; FigureMetric::DeliveredBytes as usize + 1] = [
    "ouro_application_lines",
    "ouro_application_line_bytes",
    "ouro_application_logged_requests",
    "ouro_application_logged_failures",
    "ouro_application_logged_bytes",
    "ouro_application_metric_requests",
    "ouro_application_span_requests",
    "ouro_application_carried_requests",
    "ouro_application_measured_failures",
    "ouro_application_measured_bytes",
    "ouro_application_judged_seconds",
    "ouro_application_down_seconds",
    "ouro_application_series",
    "ouro_application_requests",
    "ouro_application_failed_requests",
    "ouro_application_delivered_bytes",
];

impl FigureMetric {
    pub fn name(self) -> &'static str {
        METRIC_NAMES[self as usize]
    }
}

/// Returns the metrics that rest on a count, apart from the outputs of its definition.
pub(crate) fn derived_metrics(count: &str) -> &'static [&'static str] {
    match count {
        LINE_COUNT => &METRIC_NAMES[FigureMetric::Requests as usize..],
        MEASURED_COUNT => &METRIC_NAMES[FigureMetric::MetricRequests as usize..],
        _ => &[],
    }
}
