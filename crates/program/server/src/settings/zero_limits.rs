//! Refuses limits that are 0. Loki and Mimir read 0 as "unlimited" for most limits; here it would allow nothing.

use model::InvalidSetting;
use serde_json::Value;
use tenancy::TenantLimits;

/// Limits of which 0 would stop ingestion, queries or alerts. For others, such as `max_silences`, it turns a feature off.
const POSITIVE_LIMITS: [&str; 26] = [
    "max_push_body",
    "max_push_inflated",
    "ingestion_rate",
    "max_line_size",
    "max_metadata_size",
    "max_label_names",
    "max_label_name_length",
    "max_label_value_length",
    "reject_old",
    "max_series",
    "max_series_per_metric",
    "ha.max_clusters",
    "max_concurrent_pushes",
    "max_concurrent_requests",
    "request_timeout",
    "query_memory",
    "query_bytes",
    "query_timeout",
    "max_query_range",
    "max_log_rows",
    "rules.time_per_minute",
    "traces.max_span_size",
    "traces.max_value_size",
    "traces.max_attributes",
    "notifications.max_alerts",
    "notifications.max_per_minute",
];

pub fn check_zeros(limits: &TenantLimits) -> Result<(), InvalidSetting> {
    let all = serde_json::to_value(limits).unwrap_or_default();
    for key in POSITIVE_LIMITS {
        let value = key.split('.').fold(&all, |section, name| &section[name]);
        if *value == 0 || *value == "0B" || *value == "0s" {
            let accepts_unlimited = serde_json::from_value::<TenantLimits>(nest_value(key, "unlimited".into())).is_ok();
            let remedy = if accepts_unlimited { "write `unlimited`" } else { "set a high value" };
            return Err(InvalidSetting::new(key, format!("is 0, which would allow nothing; to lift it, {remedy}")));
        }
    }
    Ok(())
}

/// Builds `{"a": {"b": value}}` for the key `a.b`.
fn nest_value(key: &str, value: Value) -> Value {
    key.rsplit('.').fold(value, |value, name| serde_json::json!({ name: value }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_zero_is_refused_by_its_key() {
        assert_eq!(check_zeros(&TenantLimits::default()), Ok(()));
        for key in POSITIVE_LIMITS {
            let read = |zero| serde_json::from_value::<TenantLimits>(nest_value(key, zero)).ok();
            let limits = read(json!(0)).or_else(|| read(json!("0s"))).expect(key);
            assert_eq!(check_zeros(&limits).expect_err(key).key, key);
        }
    }
}
