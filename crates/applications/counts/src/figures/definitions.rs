//! The built-in counts.

use super::answer::{DAY_MS, HOUR_MS};
use control::catalog::counts::{CountDefinition, CountDefinitions, CountOutput};
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT};
use std::collections::BTreeMap;

/// Series are counted for this time before the start of the measured count.
pub const SERIES_HISTORY_MS: i64 = DAY_MS;

/// Only the last reads a column. The others need just the stored classes and lengths of lines.
/// A change of these texts makes every tenant count its stored lines again.
const LINE_OUTPUTS: [(FigureMetric, &str, &str); 5] = [
    (FigureMetric::Lines, "count_over_time", ""),
    (FigureMetric::LineBytes, "bytes_over_time", ""),
    (FigureMetric::LoggedRequests, "count_over_time", r#"| classify | line_kind="request""#),
    (FigureMetric::LoggedFailures, "count_over_time", r#"| classify | line_kind="request" | request_status=~"5..""#),
    (FigureMetric::LoggedBytes, "sum_over_time", "| drop request_bytes | classify | unwrap request_bytes"),
];

pub(crate) fn built_in_counts() -> CountDefinitions {
    let mut outputs = Vec::new();
    for (metric, function, stages) in LINE_OUTPUTS {
        let expr = format!(r#"sum by (service_name) ({function}({{service_name=~".+"}} {stages} [1h]))"#);
        outputs.push(CountOutput { record: metric.name().to_owned(), labels: BTreeMap::new(), expr });
    }
    CountDefinitions::from([
        (LINE_COUNT.to_owned(), CountDefinition { includes_start: true, ..CountDefinition::new(HOUR_MS, outputs) }),
        (MEASURED_COUNT.to_owned(), CountDefinition::new(HOUR_MS, Vec::new())),
    ])
}
