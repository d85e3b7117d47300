//! Warns of limits that are 0. Loki and Mimir read 0 as "unlimited" for most limits; here it allows nothing.

use super::OuroSettings;
use serde_json::Value;
use tenancy::TenantLimits;

/// A limit for which 0 refuses everything.
struct ZeroLimit {
    key: &'static str,
    is_zero: fn(&TenantLimits) -> bool,
    /// What is refused.
    refuses: &'static str,
}

const fn limit(key: &'static str, is_zero: fn(&TenantLimits) -> bool, refuses: &'static str) -> ZeroLimit {
    ZeroLimit { key, is_zero, refuses }
}

const ZERO_LIMITS: &[ZeroLimit] = &[
    limit("limits.max_push_body", |l| l.max_push_body.0 == 0, "all pushes"),
    limit("limits.max_push_inflated", |l| l.max_push_inflated.0 == 0, "all pushes"),
    limit(
        "limits.ingestion_rate",
        |l| l.ingestion_rate.is_some_and(|rate| rate.0 == 0),
        "all pushes after the first burst",
    ),
    limit("limits.max_line_size", |l| l.max_line_size.0 == 0, "the text of all lines"),
    limit("limits.max_metadata_size", |l| l.max_metadata_size.0 == 0, "all lines with structured metadata"),
    limit("limits.max_label_names", |l| l.max_label_names == 0, "all rows"),
    limit("limits.max_label_name_length", |l| l.max_label_name_length == 0, "all rows"),
    limit("limits.max_label_value_length", |l| l.max_label_value_length == 0, "all rows"),
    limit("limits.reject_old", |l| l.reject_old.is_some_and(|age| age.is_zero()), "all rows of the past"),
    limit("limits.max_series", |l| l.max_series == Some(0), "all series"),
    limit("limits.max_series_per_metric", |l| l.max_series_per_metric == Some(0), "all series"),
    limit("limits.ha.max_clusters", |l| l.ha.max_clusters == 0, "all pairs of Prometheus servers"),
    limit("limits.max_concurrent_pushes", |l| l.max_concurrent_pushes == Some(0), "all pushes"),
    limit("limits.max_concurrent_requests", |l| l.max_concurrent_requests == Some(0), "all requests but pushes"),
    limit("limits.request_timeout", |l| l.request_timeout.is_zero(), "all requests for what tenants save"),
    limit("limits.query_memory", |l| l.query_memory.0 == 0, "all queries"),
    limit("limits.query_bytes", |l| l.query_bytes.0 == 0, "all queries"),
    limit("limits.query_timeout", |l| l.query_timeout.is_zero(), "all queries"),
    limit("limits.max_query_range", |l| l.max_query_range.is_some_and(|range| range.is_zero()), "all range queries"),
    limit("limits.max_log_rows", |l| l.max_log_rows == 0, "all log queries"),
    limit("limits.max_tails", |l| l.max_tails == 0, "all tails"),
    limit("limits.rules.max_rules", |l| l.rules.max_rules == 0, "all rules of the API"),
    limit("limits.rules.max_size", |l| l.rules.max_size.0 == 0, "all rules of the API"),
    limit(
        "limits.rules.time_per_minute",
        |l| l.rules.time_per_minute.is_some_and(|t| t.is_zero()),
        "evaluations of rules",
    ),
    limit("limits.rules.max_regex_size", |l| l.rules.max_regex_size.0 == 0, "all rules with regular expressions"),
    limit(
        "limits.notifications.max_regex_size",
        |l| l.notifications.max_regex_size.0 == 0,
        "all routes and silences with regular expressions",
    ),
    limit("limits.notifications.max_alerts", |l| l.notifications.max_alerts == 0, "all alerts"),
    limit("limits.notifications.max_silences", |l| l.notifications.max_silences == 0, "all silences"),
    limit("limits.notifications.max_per_minute", |l| l.notifications.max_per_minute == 0, "all notifications"),
];

impl OuroSettings {
    /// Returns a warning for each place that sets such a limit to 0.
    pub fn zero_limit_warnings(&self) -> Vec<String> {
        self.limits_as_written().flat_map(|(section, limits)| warn_of_zeros(&section, &limits)).collect()
    }
}

fn warn_of_zeros(section: &str, limits: &TenantLimits) -> Vec<String> {
    let warn = |ZeroLimit { key, refuses, .. }: &ZeroLimit| {
        let key = key.trim_start_matches("limits.");
        let accepts_unlimited = serde_json::from_value::<TenantLimits>(nest_value(key, "unlimited".into())).is_ok();
        let remedy = if accepts_unlimited { "write `unlimited`" } else { "set a high value" };
        format!("{section}.{key} is 0, which refuses {refuses}; 0 does not mean unlimited here: for that, {remedy}")
    };
    ZERO_LIMITS.iter().filter(|limit| (limit.is_zero)(limits)).map(warn).collect()
}

/// Builds `{"a": {"b": value}}` for the key `a.b`.
fn nest_value(key: &str, value: Value) -> Value {
    key.rsplit('.').fold(value, |value, name| serde_json::json!({ name: value }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn warnings(settings: Value) -> Vec<String> {
        serde_json::from_value::<OuroSettings>(settings).expect("settings").zero_limit_warnings()
    }

    #[test]
    fn each_zero_is_reported_where_it_is_written() {
        assert_eq!(warnings(json!({"limits": {"retention": {"logs": "0s"}, "out_of_order_window": "0s"}})), [""; 0]);
        let found = warnings(json!({
            "limits": {"max_series": 0},
            "limit_templates": {"small": {"max_line_size": "0KiB"}},
            "tenants": {"a": {"shards": 2}, "b": {"ha": {"max_clusters": 0}}},
        }));
        let want = [
            ("limits.max_series is 0, which refuses all series", "write `unlimited`"),
            ("limit_templates.small.max_line_size is 0", "set a high value"),
            ("tenants.b.ha.max_clusters is 0", "set a high value"),
        ];
        assert_eq!(found.len(), want.len(), "{found:?}");
        for (text, (start, end)) in found.iter().zip(want) {
            assert!(text.starts_with(start) && text.ends_with(end), "{text}");
        }
    }

    #[test]
    fn each_key_names_the_limit_that_is_tested() {
        for ZeroLimit { key, .. } in ZERO_LIMITS {
            let key = key.trim_start_matches("limits.");
            let read = |zero| serde_json::from_value::<TenantLimits>(nest_value(key, zero)).ok();
            let found = warn_of_zeros("limits", &read(json!(0)).or_else(|| read(json!("0s"))).expect(key));
            assert!(found.len() == 1 && found[0].starts_with(&format!("limits.{key} is 0")), "{key}: {found:?}");
        }
    }
}
