//! The parameters that Tempo's endpoints have in common.

use crate::api::loki::request::check_query_range;
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::request_scope::parse_in_scope;
use model::TimeRange;
use model::clock::unix_nanos;
use spans::api::tag_search::DurationBounds;
use std::ops::RangeInclusive;
use traceql::{SpansetPipeline, TraceqlBody};

pub const SECOND_NS: i64 = 1_000_000_000;
/// How far a request without a range looks back.
pub const DEFAULT_LOOKBACK_NS: i64 = 3600 * SECOND_NS;
/// The maximum of `limit`, as in Tempo.
pub const MAX_RESULTS: usize = 262_144;

pub fn parse_traceql(text: &str) -> Result<TraceqlBody, QueryError> {
    let invalid = |error| QueryError::bad_input(format!("invalid TraceQL query: {error}"));
    parse_in_scope(text.len(), |regexes| Ok(traceql::parse_with_budget(text, regexes).map_err(invalid)?.body))
}

pub fn parse_spanset_query(text: &str) -> Result<SpansetPipeline, QueryError> {
    match parse_traceql(text)? {
        TraceqlBody::Search(pipeline) => Ok(pipeline),
        TraceqlBody::Metrics(_) => Err(QueryError::bad_input(
            "invalid TraceQL query: this route takes no metrics query; send it to /tempo/api/metrics/query_range",
        )),
    }
}

/// Parses `start` and `end` as Unix seconds. Zero stands for a missing time. Returns `None` without both.
pub fn parse_seconds_range(params: &RequestParams) -> Result<Option<TimeRange>, QueryError> {
    let nanos = |name: &str| {
        let seconds = parse_count(params, name, 0..=u32::MAX as usize)?;
        Ok::<_, QueryError>(seconds.filter(|seconds| *seconds > 0).map(|seconds| seconds as i64 * SECOND_NS))
    };
    match (nanos("start")?, nanos("end")?) {
        (None, None) => Ok(None),
        (start, end) => checked_range(start.unwrap_or(0), end.unwrap_or_else(unix_nanos)).map(Some),
    }
}

pub fn checked_range(start: i64, end: i64) -> Result<TimeRange, QueryError> {
    match start < end {
        true => Ok(TimeRange::new(start, end)),
        false => Err(QueryError::bad_input("invalid parameter \"end\": it must be after start")),
    }
}

/// Checks a requested range against the tenant's limit. Without one, returns the last `lookback` nanoseconds, and the
/// near future for senders whose clock is ahead.
pub fn range_or_recent(
    context: &QueryContext,
    requested: Option<TimeRange>,
    lookback: i64,
) -> Result<TimeRange, QueryError> {
    if let Some(range) = requested {
        check_query_range(&context.limits, range.min, range.max)?;
        return Ok(range);
    }
    let longest = context.limits.max_query_range.and_then(|limit| i64::try_from(limit.as_nanos()).ok());
    let now = unix_nanos();
    Ok(TimeRange::new(now - lookback.min(longest.unwrap_or(i64::MAX)), now + DEFAULT_LOOKBACK_NS))
}

pub fn parse_count(
    params: &RequestParams,
    name: &str,
    allowed: RangeInclusive<usize>,
) -> Result<Option<usize>, QueryError> {
    params.get_parsed(name, |text| {
        let count = text.parse().ok().filter(|count| allowed.contains(count));
        count.ok_or_else(|| {
            QueryError::bad_input(format!("expected a whole number from {} to {}", allowed.start(), allowed.end()))
        })
    })
}

/// Parses one of Go's durations, such as `1.5s` or `1h30m`. Returns nanoseconds.
pub fn parse_duration(text: &str) -> Result<i64, QueryError> {
    let nanos = model::DurationDialect::Settings.parse_nanos(text);
    nanos.map_err(|_| QueryError::bad_input("expected a duration such as 250ms or 1.5s"))
}

/// Zero stands for a missing bound.
pub fn parse_duration_bounds(params: &RequestParams, [min, max]: [&str; 2]) -> Result<DurationBounds, QueryError> {
    let bound = |name| Ok::<_, QueryError>(params.get_parsed(name, parse_duration)?.filter(|nanos| *nanos > 0));
    let bounds = DurationBounds { min: bound(min)?, max: bound(max)? };
    if bounds.max.is_some() && bounds.min > bounds.max {
        return Err(QueryError::bad_input(format!("invalid parameter \"{max}\": it must not be less than {min}")));
    }
    Ok(bounds)
}

#[cfg(test)]
pub fn test_params(query: &str) -> RequestParams {
    RequestParams::parse(Some(query), &Default::default(), &Default::default()).expect("parameters")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_whole_seconds() {
        for (query, want) in [
            ("", Ok(None)),
            ("start=0&end=0", Ok(None)),
            ("start=3&end=4294967295", Ok(Some((3, 4_294_967_295)))),
            ("end=5", Ok(Some((0, 5)))),
            ("start=5&end=5", Err(())),
            ("start=4000000000", Err(())),
            ("start=1&end=4294967296", Err(())),
            ("start=1.5&end=3", Err(())),
            ("start=-3&end=3", Err(())),
        ] {
            let seconds = |range: TimeRange| (range.min / SECOND_NS, range.max / SECOND_NS);
            let range = parse_seconds_range(&test_params(query));
            assert_eq!(range.map(|range| range.map(seconds)).map_err(drop), want, "{query}");
        }
    }

    #[test]
    fn duration_bounds_are_ordered() {
        for (query, want) in [
            ("min=1.5µs&max=1m1s", Some((Some(1500), Some(61 * SECOND_NS)))),
            ("min=2s&max=0", Some((Some(2 * SECOND_NS), None))),
            ("min=2s&max=1s", None),
            ("min=-1s", None),
            ("max=7", None),
            ("max=99999999999h", None),
        ] {
            let bounds = parse_duration_bounds(&test_params(query), ["min", "max"]).ok();
            assert_eq!(bounds.map(|bounds| (bounds.min, bounds.max)), want, "{query}");
        }
    }
}
