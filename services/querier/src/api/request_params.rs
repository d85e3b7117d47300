//! Parses request parameters from the query string and the form body, in the formats of Prometheus and Loki.

use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::request_scope::parse_in_scope;
use axum::body::Bytes;
use axum::http::{HeaderMap, header};
use model::{Labels, Matcher, TimeRange};
use std::collections::HashSet;

/// Each `match[]` can cause a search of its own.
const MAX_PARAMS: usize = 2000;

/// The parameters of a request, in order. Those of the form body come first, as in Go's `Request.Form`.
#[derive(Debug, Default, PartialEq)]
pub struct RequestParams(Vec<(String, String)>);

impl RequestParams {
    pub fn parse(query: Option<&str>, headers: &HeaderMap, body: &Bytes) -> Result<RequestParams, QueryError> {
        let kind = headers.get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok()).unwrap_or("");
        let form: &[u8] = if kind.starts_with("application/x-www-form-urlencoded") { body } else { b"" };
        let pairs = [form, query.unwrap_or("").as_bytes()].map(url::form_urlencoded::parse);
        let pairs = pairs.into_iter().flatten().map(|(name, value)| (name.into_owned(), value.into_owned()));
        let params: Vec<(String, String)> = pairs.take(MAX_PARAMS + 1).collect();
        match params.len() <= MAX_PARAMS {
            true => Ok(RequestParams(params)),
            false => Err(QueryError::bad_input(format!(
                "the request has more than {MAX_PARAMS} parameters, which is the limit"
            ))),
        }
    }

    pub fn from_pairs(pairs: Vec<(String, String)>) -> RequestParams {
        RequestParams(pairs)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(n, value)| n == name && !value.is_empty()).map(|(_, value)| value.as_str())
    }

    pub fn get_all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(n, _)| n == name).map(|(_, value)| value.as_str())
    }

    /// Parses a parameter with `parse`. Errors name the parameter, like Prometheus' errors.
    pub fn get_parsed<T>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, QueryError>,
    ) -> Result<Option<T>, QueryError> {
        let invalid = |e: QueryError| QueryError::bad_input(format!("invalid parameter \"{name}\": {}", e.text));
        self.get(name).map(|text| parse(text).map_err(invalid)).transpose()
    }

    /// Missing rows are an error, unless the client sends `partial_response=true`, as in Thanos. Rulers send
    /// `allow_gaps=true`, so that one damaged segment does not stop the alerts of all tenants.
    pub fn query_options(&self) -> Result<QueryOptions, QueryError> {
        let accepts_partial = self.get_bool("partial_response")?;
        Ok(QueryOptions {
            require_complete: accepts_partial != Some(true),
            is_default_choice: accepts_partial.is_none(),
            allows_gaps: self.get_bool("allow_gaps")? == Some(true),
            ..QueryOptions::default()
        })
    }

    pub fn get_bool(&self, name: &str) -> Result<Option<bool>, QueryError> {
        self.get_parsed(name, |text| match text {
            "true" | "1" => Ok(true),
            "false" | "0" => Ok(false),
            other => Err(QueryError::bad_input(format!("{other:?} is not true or false"))),
        })
    }

    pub fn get_required(&self, name: &str) -> Result<&str, QueryError> {
        self.get(name).ok_or_else(|| QueryError::bad_input(format!("invalid parameter \"{name}\": missing")))
    }
}

/// Parses Prometheus' times: Unix seconds with decimals, or RFC 3339. Returns milliseconds.
pub fn parse_prometheus_time(text: &str) -> Result<i64, QueryError> {
    if let Ok(seconds) = text.parse::<f64>() {
        let millis = (seconds * 1000.0).round();
        // The bounds are those of Prometheus' time type. Nothing outside of them can be stored.
        return match millis.is_finite() && millis.abs() < 9.2e18 {
            true => Ok(millis as i64),
            false => Err(invalid_time(text)),
        };
    }
    let time: jiff::Timestamp = text.parse().map_err(|_| invalid_time(text))?;
    Ok(time.as_millisecond())
}

fn invalid_time(text: &str) -> QueryError {
    QueryError::bad_input(format!("cannot parse \"{text}\" to a valid timestamp"))
}

/// Parses Prometheus' durations: seconds with decimals, or texts such as `5m` and `1h30m`. Returns milliseconds.
pub fn parse_prometheus_duration(text: &str) -> Result<i64, QueryError> {
    let unreadable = || QueryError::bad_input(format!("cannot parse \"{text}\" to a valid duration"));
    if let Ok(seconds) = text.parse::<f64>() {
        let millis = seconds * 1000.0;
        return match millis.is_finite() && millis.abs() < 9.2e18 {
            true => Ok(millis as i64),
            false => Err(unreadable()),
        };
    }
    let duration = settings::duration::parse(text).map_err(|_| unreadable())?;
    i64::try_from(duration.as_millis()).map_err(|_| unreadable())
}

/// Parses Loki's times. Returns nanoseconds.
///
/// - An integer is Unix nanoseconds, or Unix seconds if it has at most ten digits.
/// - A number with decimals is Unix seconds, rounded to milliseconds.
/// - Anything else must be RFC 3339.
pub fn parse_loki_time(text: &str) -> Result<i64, QueryError> {
    let unreadable = || invalid_time(text);
    if text.contains('.')
        && let Ok(seconds) = text.parse::<f64>()
    {
        let millis = ((seconds - seconds.trunc()) * 1000.0).round() as i64;
        let whole = if seconds.abs() < 1e10 { seconds.trunc() as i64 } else { i64::MAX };
        let nanos = whole.checked_mul(1_000_000_000).and_then(|nanos| nanos.checked_add(millis * 1_000_000));
        return nanos.ok_or_else(unreadable);
    }
    if let Ok(number) = text.parse::<i64>() {
        let digits = text.trim_start_matches('-').len();
        return if digits <= 10 { number.checked_mul(1_000_000_000).ok_or_else(unreadable) } else { Ok(number) };
    }
    let time: jiff::Timestamp = text.parse().map_err(|_| unreadable())?;
    i64::try_from(time.as_nanosecond()).map_err(|_| unreadable())
}

/// Parses the selectors of all `match[]` parameters.
pub fn parse_selectors(params: &RequestParams) -> Result<Vec<Vec<Matcher>>, QueryError> {
    params.get_all("match[]").map(|text| parse_series_selector("match[]", text)).collect()
}

/// Parses the selector in the parameter `name`.
pub fn parse_series_selector(name: &str, text: &str) -> Result<Vec<Matcher>, QueryError> {
    let invalid = |why| QueryError::bad_input(format!("invalid parameter \"{name}\": {why}"));
    parse_in_scope(text.len(), |regexes| promql::parse_selector_with_budget(text, regexes).map_err(invalid))
}

/// Parses the time range of metadata requests, in milliseconds. The default is all time.
pub fn parse_metadata_range(params: &RequestParams) -> Result<TimeRange, QueryError> {
    let start = params.get_parsed("start", parse_prometheus_time)?.unwrap_or(i64::MIN);
    let end = params.get_parsed("end", parse_prometheus_time)?.unwrap_or(i64::MAX);
    if end < start {
        return Err(QueryError::bad_input("invalid parameter \"end\": end timestamp must not be before start time"));
    }
    Ok(TimeRange::new(start, end))
}

/// Sorts label sets in the order of responses.
pub fn sort_label_sets(found: HashSet<Labels>) -> Vec<Labels> {
    let mut sorted: Vec<Labels> = found.into_iter().collect();
    sorted.sort_unstable();
    sorted
}

pub fn parse_flag(text: &str) -> Result<bool, QueryError> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Ok(true),
        "false" | "f" | "0" => Ok(false),
        _ => Err(QueryError::bad_input("expected true or false")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_durations_are_parsed() {
        for (text, want) in [
            ("0", 0),
            ("-1.5", -1500),
            ("1435781430.781", 1_435_781_430_781),
            ("2015-07-01T20:10:51.781Z", 1_435_781_451_781),
        ] {
            assert_eq!(parse_prometheus_time(text), Ok(want), "{text}");
        }
        for bad in ["", "x", "NaN", "1e300", "2015-13-01T00:00:00Z"] {
            assert!(parse_prometheus_time(bad).is_err(), "{bad}");
        }
        for (text, want) in [
            ("1", 1_000_000_000),
            ("1700000000", 1_700_000_000_000_000_000),
            ("1700000000000000001", 1_700_000_000_000_000_001),
            ("1.5", 1_500_000_000),
            ("-1.5", -1_500_000_000),
            ("1700000000.123456789", 1_700_000_000_123_000_000),
            ("1700000000.9996", 1_700_000_001_000_000_000),
            ("1.7e9", 1_700_000_000_000_000_000),
            ("1970-01-01T00:00:01.000000002Z", 1_000_000_002),
        ] {
            assert_eq!(parse_loki_time(text), Ok(want), "{text}");
        }
        for bad in ["", "yesterday", "99999999999999999999", "1700000000000.5"] {
            assert!(parse_loki_time(bad).is_err(), "{bad}");
        }
        for (text, want) in
            [("15", 15_000), ("0.5", 500), ("1m30s", 90_000), ("1y", 31_536_000_000), ("1y1d", 31_622_400_000)]
        {
            assert_eq!(parse_prometheus_duration(text), Ok(want), "{text}");
        }
        for bad in ["", "x", "5 m", "Inf"] {
            assert!(parse_prometheus_duration(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn form_and_query_string_are_combined() {
        let mut headers = HeaderMap::new();
        headers
            .insert(header::CONTENT_TYPE, "application/x-www-form-urlencoded; charset=utf-8".parse().expect("a value"));
        let params = RequestParams::parse(
            Some("a=1&match[]=x&empty="),
            &headers,
            &Bytes::from_static(b"b=2+3&match%5B%5D=y&a=0"),
        )
        .expect("parameters");
        assert_eq!((params.get("a"), params.get("b"), params.get("empty")), (Some("0"), Some("2 3"), None));
        assert_eq!(params.get_all("match[]").collect::<Vec<_>>(), ["y", "x"]);
        headers.clear();
        assert_eq!(RequestParams::parse(None, &headers, &Bytes::from_static(b"a=1")), Ok(RequestParams::default()));
    }
}
