//! Reads the hours that release 0.3.0 counted. They keep their samples and their results.
//!
//! It counted health checks as requests, and took downtime from verdicts.

use super::availability::AvailabilityParts;
use super::hours::ApplicationSamples;
use querier::figure_names::FigureMetric::{self, *};
use requests::{FormerHour, RequestSource, SourceHour};

/// For readers who do not know Ouro. It follows a time in a sentence.
pub const FORMER_METHOD_EXPLANATION: &str =
    "an earlier method was used: health checks counted as requests, and downtime was estimated from logs";

/// What that release kept of counters and spans.
pub const FORMER_MEASURED_METRICS: [FigureMetric; 5] =
    [MetricRequests, SpanRequests, CarriedRequests, MeasuredFailures, MeasuredBytes];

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
    fn verdicts_give_downtime() {
        check(&[], &[(JudgedSeconds, 1800)], "None 0 Some(1.0) 0.5");
        check(&[], &[(JudgedSeconds, 54_000), (DownSeconds, 540_000)], "None 0 Some(0.0) 1");
        let half_down = [(LoggedRequests, 8), (LoggedFailures, 4), (JudgedSeconds, 3600), (DownSeconds, 1800)];
        check(&[], &half_down, "Some(Lines) 8 Some(0.25) 1");
    }
}
