//! The hours that release 0.3.0 counted. They keep their samples, and their late or deleted lines count by its method.
//!
//! It counted health checks as requests, and took downtime from verdicts.

use super::availability::AvailabilityParts;
use super::hours::ApplicationSamples;
use crate::blocks::layout::list_slices;
use crate::step_context::StepContext;
use control::catalog::counts::{CountDefinition, CountOutput, CountProgress};
use model::TimeRange;
use querier::figure_names::FigureMetric::{self, *};
use querier::figure_names::{LINE_COUNT, MEASURED_COUNT, SOURCE_LABEL};
use requests::{FormerHour, RequestSource, SourceHour};
use std::collections::BTreeMap;

/// For readers who do not know Ouro. It follows a time in a sentence.
pub const FORMER_METHOD_EXPLANATION: &str =
    "an earlier method was used: health checks counted as requests, and downtime was estimated from logs";

/// What that release kept of counters and spans.
pub const FORMER_MEASURED_METRICS: [FigureMetric; 5] =
    [MetricRequests, SpanRequests, CarriedRequests, MeasuredFailures, MeasuredBytes];

/// Its outputs for requests, in today's classes of lines.
const FORMER_OUTPUTS: [(FigureMetric, &str, &str); 3] = [
    (LoggedRequests, "count_over_time", r#"| classify | line_kind=~"request|check""#),
    (LoggedFailures, "count_over_time", r#"| classify | line_kind=~"request|check" | request_status=~"5..""#),
    (LoggedBytes, "sum_over_time", "| drop request_bytes | classify | unwrap request_bytes"),
];

/// Whether a count is that of lines as release 0.3.0 defined it.
pub fn is_of_former_method(name: &str, definition: &CountDefinition) -> bool {
    name == LINE_COUNT && definition.outputs.iter().any(|output| output.record == LoggedRequests.name())
}

/// Gives the count of lines its new definition. No hour has both methods, so the cursor stays and nothing is counted again.
pub fn leave_former_method(
    context: &StepContext,
    former: &CountProgress,
    definition: CountDefinition,
) -> CountProgress {
    let slices = [LINE_COUNT, MEASURED_COUNT].map(|name| list_slices(&context.catalog, &context.tenant, name)).concat();
    let mut progress = CountProgress { definition, error: None, ..former.clone() };
    progress.recount.former_method_until_ms = slices.iter().map(|slice| slice.stored_times().max).max();
    progress
}

/// Returns the outputs of any count, each with the times of the lines to which it applies.
pub fn list_outputs(progress: &CountProgress) -> Vec<(CountOutput, TimeRange)> {
    let mut outputs = Vec::from_iter(progress.definition.outputs.iter().map(|output| (output.clone(), TimeRange::ALL)));
    let Some(until_ms) = progress.recount.former_method_until_ms else { return outputs };
    let last_line = progress.definition.lines_of(TimeRange::new(until_ms, until_ms)).max;

    for (_, lines) in outputs.iter_mut().filter(|(output, _)| output.labels.contains_key(SOURCE_LABEL)) {
        lines.min = last_line + 1;
    }
    for (metric, function, stages) in FORMER_OUTPUTS {
        let expr = format!(r#"sum by (service_name) ({function}({{service_name=~".+"}} {stages} [1h]))"#);
        let output = CountOutput { record: metric.name().to_owned(), labels: BTreeMap::new(), expr };
        outputs.push((output, TimeRange::new(i64::MIN, last_line)));
    }
    outputs
}

pub fn has_former_samples(hour: &ApplicationSamples) -> bool {
    [LoggedRequests, MetricRequests, SpanRequests, JudgedSeconds].into_iter().any(|metric| hour.get(metric).is_some())
}

fn measured_requests(hour: &ApplicationSamples) -> f64 {
    hour.value(MetricRequests) + hour.value(SpanRequests)
}

pub fn read_former_hour(hour: &ApplicationSamples, previous: &ApplicationSamples) -> SourceHour {
    let logged = hour.value(LoggedRequests);
    let measured = measured_requests(hour);
    let certain = measured - hour.value(CarriedRequests);
    let was_logged = certain <= 0.0 && 2.0 * previous.value(LoggedRequests) > measured_requests(previous);

    let (source, requests, failed, bytes) = if 2.0 * logged > certain || was_logged {
        let bytes = hour.get(LoggedBytes).or(hour.get(MeasuredBytes));
        (RequestSource::Lines, logged, Some(hour.value(LoggedFailures)), bytes)
    } else {
        let source = if hour.get(SpanRequests).is_some() { RequestSource::Spans } else { RequestSource::Metrics };
        (source, measured, hour.get(MeasuredFailures).or(hour.get(LoggedFailures)), hour.get(MeasuredBytes))
    };

    let verdicts =
        FormerHour { source: None, judged_seconds: hour.value(JudgedSeconds), down_seconds: hour.value(DownSeconds) };
    if requests <= 0.0 {
        return SourceHour { former: Some(verdicts), ..SourceHour::default() };
    }
    let former = Some(FormerHour { source: Some(source), ..verdicts });
    SourceHour { requests, failed, bytes, former, ..SourceHour::default() }
}

/// An hour with requests was wholly known, and lost the share of them that failed.
pub fn find_former_availability(hour: &SourceHour, former: FormerHour, elapsed_seconds: f64) -> AvailabilityParts {
    let requests = if hour.failed.is_some() { hour.requests } else { 0.0 };
    let known_seconds = if requests > 0.0 { elapsed_seconds } else { former.judged_seconds.min(elapsed_seconds) };
    let down_seconds = former.down_seconds.min(known_seconds);
    let failed_share = hour.failed.unwrap_or(0.0).min(requests) / requests.max(1.0);
    let unavailable_seconds = down_seconds + (known_seconds - down_seconds) * failed_share;
    AvailabilityParts { elapsed_seconds, known_seconds, unavailable_seconds }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour_of(samples: &[(FigureMetric, u32)]) -> ApplicationSamples {
        let mut hour = ApplicationSamples::EMPTY;
        for (metric, value) in samples {
            hour.set(*metric, Some(f64::from(*value)));
        }
        hour
    }

    fn check(previous: &[(FigureMetric, u32)], samples: &[(FigureMetric, u32)], expected: &str) {
        let hour = read_former_hour(&hour_of(samples), &hour_of(previous));
        let former = hour.former.expect("a former hour");
        let parts = find_former_availability(&hour, former, 3600.0);
        let found = format!("{:?} {} {:?} {}", former.source, hour.requests, parts.availability(), parts.coverage());
        assert_eq!(found, expected, "{samples:?}");
    }

    #[test]
    fn each_request_has_one_source() {
        check(&[], &[(LoggedRequests, 8), (LoggedFailures, 2), (MetricRequests, 9)], "Some(Lines) 8 Some(0.75) 1");
        check(&[], &[(LoggedRequests, 2), (SpanRequests, 8), (MeasuredFailures, 2)], "Some(Spans) 8 Some(0.75) 1");
        // Counters without a status say nothing about availability.
        check(&[], &[(MetricRequests, 8)], "Some(Metrics) 8 None 0");

        // A scrape finds requests of earlier hours.
        let carried = [(MetricRequests, 1), (CarriedRequests, 1)];
        check(&[(LoggedRequests, 1)], &carried, "None 0 None 0");
        check(&[], &carried, "Some(Metrics) 1 None 0");
        check(&[], &[(LoggedRequests, 10), (MetricRequests, 90), (CarriedRequests, 80)], "Some(Lines) 10 Some(1.0) 1");
    }

    #[test]
    fn each_line_has_the_outputs_of_one_method() {
        let mut progress = CountProgress::new(crate::figures::built_in_counts()[LINE_COUNT].clone(), 0);
        let list_at = |progress: &CountProgress, line: i64| {
            let outputs = list_outputs(progress).into_iter().filter(|(_, lines)| lines.contains(line));
            Vec::from_iter(outputs.map(|(output, _)| output.record.replace("ouro_application_", ""))).join(" ")
        };
        let new = "lines line_bytes source_requests source_failures source_checks source_bytes";
        assert_eq!(list_at(&progress, 1), new);

        progress.recount.former_method_until_ms = Some(3_600_000);
        assert_eq!(
            list_at(&progress, 3_599_999_999_999),
            "lines line_bytes logged_requests logged_failures logged_bytes"
        );
        assert_eq!(list_at(&progress, 3_600_000_000_000), new);
    }

    #[test]
    fn verdicts_give_downtime() {
        check(&[], &[(JudgedSeconds, 1800)], "None 0 Some(1.0) 0.5");
        check(&[], &[(JudgedSeconds, 54_000), (DownSeconds, 540_000)], "None 0 Some(0.0) 1");
        let half_down = [(LoggedRequests, 8), (LoggedFailures, 4), (JudgedSeconds, 3600), (DownSeconds, 1800)];
        check(&[], &half_down, "Some(Lines) 8 Some(0.25) 1");
    }
}
