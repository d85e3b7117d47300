//! The built-in counts.

use super::answer::{DAY_MS, HOUR_MS};
use control::catalog::counts::{CountDefinition, CountDefinitions, CountOutput};
use line_reading::RequestOutcome;
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT, SOURCE_LABEL, SourceMetric};
use requests::LINE_SOURCE;
use std::collections::BTreeMap;

/// Series are counted for this time before the start of the measured count.
pub const SERIES_HISTORY_MS: i64 = DAY_MS;

/// Only the sizes of responses need a column. The other outputs read just the stored classes and lengths of lines.
/// A change of these texts makes every tenant count its stored lines again.
pub(crate) fn built_in_counts() -> CountDefinitions {
    let mut outputs = Vec::new();
    for (metric, function) in [(FigureMetric::Lines, "count_over_time"), (FigureMetric::LineBytes, "bytes_over_time")] {
        let expr = format!(r#"sum by (service_name) ({function}({{service_name=~".+"}} [1h]))"#);
        outputs.push(CountOutput { record: metric.name().to_owned(), labels: BTreeMap::new(), expr });
    }

    let requests = r#"| classify | line_kind="request""#;
    for (metric, function, stages) in [
        (SourceMetric::Requests, "count_over_time", requests.to_owned()),
        (SourceMetric::Failures, "count_over_time", format!("{requests} {}", RequestOutcome::FAILURE_FILTER)),
        (SourceMetric::Checks, "count_over_time", r#"| classify | line_kind="check""#.to_owned()),
        (SourceMetric::Bytes, "sum_over_time", format!("| drop request_bytes {requests} | unwrap request_bytes")),
    ] {
        let lines = format!(r#"{{service_name=~".+"}} {stages}"#);
        outputs.push(CountOutput {
            record: metric.name().to_owned(),
            labels: BTreeMap::from([(SOURCE_LABEL.to_owned(), LINE_SOURCE.to_owned())]),
            expr: format!("sum by (service_name, request_backend, request_router) ({function}({lines} [1h]))"),
        });
    }
    CountDefinitions::from([
        (LINE_COUNT.to_owned(), CountDefinition { includes_start: true, ..CountDefinition::new(HOUR_MS, outputs) }),
        (MEASURED_COUNT.to_owned(), CountDefinition::new(HOUR_MS, Vec::new())),
    ])
}
