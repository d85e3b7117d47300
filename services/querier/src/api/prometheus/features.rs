//! `/features`: the features that a tenant can use, under the names of Prometheus 3.

use crate::api::api_request::ApiRequest;
use crate::api::prometheus::request::respond;
use crate::federation::combined_limits::combine_limits;
use axum::response::Response;
use eval::aggregate::AggregateOperator;
use eval::value::QueryAnnotations;
use promql::signature::FUNCTIONS;
use serde_json::{Map, Value, json};

/// Features of the API that do not depend on limits.
const API_FEATURES: [(&str, bool); 8] = [
    ("admin", false),
    ("exclude_alerts", true),
    ("label_values_match", true),
    ("lifecycle", false),
    ("query_stats", true),
    ("query_warnings", true),
    ("time_range_labels", true),
    ("time_range_series", true),
];
const PROMQL_FEATURES: [&str; 16] = [
    "at_modifier",
    "bool",
    "by",
    "duration_expr",
    "group_left",
    "group_right",
    "ignoring",
    "negative_offset",
    "offset",
    "on",
    "per_query_lookback_delta",
    "per_step_stats",
    "subqueries",
    "type_and_unit_labels",
    "without",
    "delayed_name_removal",
];
/// Features that `limits.promql_experimental` enables.
const EXPERIMENTAL_FEATURES: [&str; 5] = ["anchored", "smoothed", "fill", "fill_left", "fill_right"];
const OPERATORS: [&str; 21] = [
    "!=", "!~", "%", "*", "+", "-", "/", "<", "<=", "==", "=~", ">", ">=", "@", "^", "and", "atan2", "or", "unless",
    "</", ">/",
];

/// Answers with the features that the tenant's limits allow.
pub async fn features(request: ApiRequest) -> Response {
    respond(request.admit_tenants().map(|admitted| {
        let limits = combine_limits(&admitted);
        (
            list_features(limits.promql_experimental, limits.delayed_name_removal).to_string(),
            QueryAnnotations::default(),
        )
    }))
}

fn list_features(experimental: bool, delayed_name_removal: bool) -> Value {
    let map = |pairs: &mut dyn Iterator<Item = (&'static str, bool)>| -> Map<String, Value> {
        pairs.map(|(name, is)| (name.to_owned(), is.into())).collect()
    };
    let language = PROMQL_FEATURES.into_iter().map(|name| match name {
        "delayed_name_removal" => (name, delayed_name_removal),
        "type_and_unit_labels" => (name, false),
        _ => (name, true),
    });
    let aggregations = AggregateOperator::ALL.into_iter().map(|op| {
        (op.name(), experimental || !matches!(op, AggregateOperator::LimitK | AggregateOperator::LimitRatio))
    });
    json!({
        "api": map(&mut API_FEATURES.into_iter()),
        "promql": map(&mut language.chain(EXPERIMENTAL_FEATURES.map(|name| (name, experimental)))),
        "promql_functions": map(&mut FUNCTIONS.iter().map(|f| (f.name, experimental || !f.experimental))),
        "promql_operators": map(&mut OPERATORS.map(|name| (name, true)).into_iter().chain(aggregations)),
        "rules": {"concurrent_rule_eval": false, "keep_firing_for": true, "query_offset": true},
        "tsdb": {"delayed_compaction": false, "exemplar_storage": true, "isolation": true, "native_histograms": true},
        // Features that Prometheus does not have.
        "ouro": {
            "partial_response": true, "read_consistency": true, "remote_read_streamed": true, "tenant_federation": true,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Features reported as available must work, and the others must be refused.
    #[test]
    fn reported_features_match_what_queries_can_use() {
        let source = EmptySource;
        for experimental in [false, true] {
            let features = list_features(experimental, false);
            for (text, name, group) in [
                ("rate(m[1m] anchored)", "anchored", "promql"),
                ("m smoothed", "smoothed", "promql"),
                ("m + fill(0) m", "fill", "promql"),
                ("rate(m[1m * 2])", "duration_expr", "promql"),
                ("m offset -5m", "negative_offset", "promql"),
                ("m @ end()", "at_modifier", "promql"),
                ("limitk(1, m)", "limitk", "promql_operators"),
                ("limit_ratio(0.5, m)", "limit_ratio", "promql_operators"),
                ("m </ 5", "</", "promql_operators"),
                ("m atan2 m", "atan2", "promql_operators"),
                ("info(m)", "info", "promql_functions"),
                ("mad_over_time(m[1m])", "mad_over_time", "promql_functions"),
                ("rate(m[1m])", "rate", "promql_functions"),
            ] {
                let options = promql::PromqlOptions { experimental, ..promql::PromqlOptions::default() };
                let works =
                    promql::parse(text).is_ok_and(|expr| promql::evaluate_instant(&source, &expr, 0, &options).is_ok());
                assert_eq!(features[group][name], json!(works), "{text}, experimental: {experimental}");
            }
        }
        assert_eq!(list_features(false, true)["promql"]["delayed_name_removal"], json!(true));
    }

    struct EmptySource;

    impl eval::source::MemorySeries for EmptySource {
        fn select(
            &self,
            _: &[model::Matcher],
            _: model::TimeRange,
        ) -> Result<eval::source::SeriesIter<'_>, eval::source::SourceError> {
            Ok(Box::new(std::iter::empty()))
        }
    }
}
