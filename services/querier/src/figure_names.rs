//! The names of the built-in counts and of their metrics. The crate `counts` keeps them.

pub const LINE_COUNT: &str = "application lines";
/// Has what metrics, spans and probes say, the minutes of access lines, and the requests of the chosen source.
pub const MEASURED_COUNT: &str = "application figures";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FigureMetric {
    Lines,
    LineBytes,
    // Only hours that release 0.3.0 counted have the next eight.
    LoggedRequests,
    LoggedFailures,
    LoggedBytes,
    MetricRequests,
    SpanRequests,
    CarriedRequests,
    MeasuredFailures,
    MeasuredBytes,
    Series,
    // These follow from the sources. They are stored for PromQL.
    JudgedSeconds,
    DownSeconds,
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
    "ouro_application_series",
    "ouro_application_judged_seconds",
    "ouro_application_down_seconds",
    "ouro_application_requests",
    "ouro_application_failed_requests",
    "ouro_application_delivered_bytes",
];

/// The label that tells the sources of an application apart.
pub const SOURCE_LABEL: &str = "source";

/// What is stored of an hour of one source. Each bit of the minutes stands for one, in the early or the late half.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceMetric {
    Requests,
    Failures,
    Bytes,
    Checks,
    /// The part of the requests of lines that probes have caused, the failed part of that, and their part of the bytes.
    Probes,
    FailedProbes,
    ProbeBytes,
    CarriedRequests,
    Untrusted,
    Chained,
    KnownEarly,
    KnownLate,
    DownEarly,
    DownLate,
    LostMicroseconds,
}

/// In the order of [`SourceMetric`].
pub const SOURCE_METRIC_NAMES: [&str; SourceMetric::LostMicroseconds as usize + 1] = [
    "ouro_application_source_requests",
    "ouro_application_source_failures",
    "ouro_application_source_bytes",
    "ouro_application_source_checks",
    "ouro_application_source_probes",
    "ouro_application_source_failed_probes",
    "ouro_application_source_probe_bytes",
    "ouro_application_source_carried_requests",
    "ouro_application_source_untrusted",
    "ouro_application_source_chained",
    "ouro_application_source_known_minutes_early",
    "ouro_application_source_known_minutes_late",
    "ouro_application_source_down_minutes_early",
    "ouro_application_source_down_minutes_late",
    "ouro_application_source_lost_microseconds",
];

/// What is stored of an hour of a namespace or a host: for processors and then for memory, what was used, what was
/// available, and for how long that was measured.
pub const RESOURCE_METRIC_NAMES: [&str; 6] = [
    "ouro_application_resource_core_milliseconds",
    "ouro_application_resource_available_core_milliseconds",
    "ouro_application_resource_cpu_measured_milliseconds",
    "ouro_application_resource_byte_hours",
    "ouro_application_resource_available_byte_hours",
    "ouro_application_resource_memory_measured_milliseconds",
];

impl FigureMetric {
    pub fn name(self) -> &'static str {
        METRIC_NAMES[self as usize]
    }
}

impl SourceMetric {
    pub fn name(self) -> &'static str {
        SOURCE_METRIC_NAMES[self as usize]
    }
}

impl From<FigureMetric> for usize {
    fn from(metric: FigureMetric) -> usize {
        metric as usize
    }
}

impl From<SourceMetric> for usize {
    fn from(metric: SourceMetric) -> usize {
        metric as usize
    }
}

/// Returns the metrics that rest on a count, apart from the outputs of its definition.
pub(crate) fn derived_metrics(count: &str) -> Vec<&'static str> {
    match count {
        LINE_COUNT => METRIC_NAMES[FigureMetric::JudgedSeconds as usize..].to_vec(),
        MEASURED_COUNT => {
            [&METRIC_NAMES[FigureMetric::MetricRequests as usize..], &SOURCE_METRIC_NAMES, &RESOURCE_METRIC_NAMES]
                .concat()
        }
        _ => Vec::new(),
    }
}
