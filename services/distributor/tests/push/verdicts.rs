//! Tests that only a ruler can store the series of its verdicts.

use crate::agent::{
    AgentSeries, JSON_HEADER, REMOTE_WRITE_PATH, SNAPPY_HEADER, TestAgent, V1_HEADER, V2_HEADER, encode_v1, encode_v2,
};
use crate::relabel::stored_series;
use model::Labels;
use model::health_series::{HEALTH_METRIC, HEALTH_PUSH_HEADER, INFO_METRIC};
use serde_json::json;

const HEALTH: (&str, &str) = ("__name__", HEALTH_METRIC);
const SHOP: (&str, &str) = ("service_name", "shop");
const PUSHED: (&str, &str) = ("ouro_pushed", "true");

type LabelPairs<'a> = &'a [(&'a str, &'a str)];

#[track_caller]
fn assert_stored(agent: &TestAgent, expected: LabelPairs<'_>) {
    let batches = agent.shards.batches();
    let stored = Vec::from_iter(stored_series(&batches[batches.len() - 1..]).into_keys());
    assert_eq!(stored, [Labels::from_pairs(expected.iter().copied()).to_string()]);
}

#[tokio::test]
async fn series_with_the_names_of_verdicts_are_labelled() {
    let renames = r#"{"relabel": [{"target_label": "__name__", "replacement": "ouro_application_health"}]}"#;
    let drops = r#"{"relabel": [{"regex": "ouro_pushed", "action": "labeldrop"}]}"#;
    let cases: [(&str, LabelPairs<'_>, LabelPairs<'_>); 8] = [
        ("{}", &[HEALTH, SHOP], &[HEALTH, PUSHED, SHOP]),
        ("{}", &[("__name__", INFO_METRIC)], &[("__name__", INFO_METRIC), PUSHED]),
        ("{}", &[HEALTH, ("ouro_pushed", "")], &[HEALTH, PUSHED]),
        ("{}", &[HEALTH, ("ouro_pushed", "staging")], &[HEALTH, ("ouro_pushed", "staging")]),
        ("{}", &[("__name__", "up"), ("of", HEALTH_METRIC)], &[("__name__", "up"), ("of", HEALTH_METRIC)]),
        (r#"{"max_label_names": 2}"#, &[HEALTH, SHOP], &[HEALTH, PUSHED, SHOP]),
        (renames, &[("__name__", "up")], &[HEALTH, PUSHED]),
        (drops, &[HEALTH, PUSHED], &[HEALTH, PUSHED]),
    ];
    for (limits, sent, expected) in cases {
        let series: [AgentSeries<'_>; 1] = [(sent, &[(1, 1.0)])];
        for (version, body) in [(V1_HEADER, encode_v1(&series)), (V2_HEADER, encode_v2(&series, &[]))] {
            let agent = TestAgent::with_limits(limits);
            // The second push meets the cache of checked series.
            for _ in 0..2 {
                agent.push_metrics(version, &body).await.assert_status(204, &[]);
                assert_stored(&agent, expected);
            }
        }
    }
}

#[tokio::test]
async fn a_name_that_is_translated_from_otlp_is_labelled() {
    let point = json!({"timeUnixNano": "1000000", "asDouble": 1.0});
    let metric = json!({"name": "ouro.application.health", "gauge": {"dataPoints": [point]}});
    let body = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]});
    let agent = TestAgent::new();
    assert_eq!(agent.post("/v1/metrics", &[JSON_HEADER], body.to_string()).await.status, 200);
    assert_stored(&agent, &[HEALTH, PUSHED]);
}

#[tokio::test]
async fn the_same_bytes_are_a_verdict_only_from_a_ruler_that_says_so() {
    let mut agent = TestAgent::new();
    let of_clients = agent.routes.clone();
    let of_rulers = access::gate::trust_callers(ouro_distributor::in_process_router(agent.distributor.clone()));
    let body = encoding::snappy::compress(&encode_v1(&[(&[HEALTH, SHOP], &[(model::clock::unix_millis(), 1.0)])]));
    let headers = [V1_HEADER, SNAPPY_HEADER, (HEALTH_PUSH_HEADER, "true")];

    for (routes, headers, expected) in [
        (&of_rulers, &headers[..], &[HEALTH, SHOP][..]),
        (&of_clients, &headers[..], &[HEALTH, PUSHED, SHOP][..]),
        // A recording rule.
        (&of_rulers, &headers[..2], &[HEALTH, PUSHED, SHOP][..]),
        (&of_rulers, &headers[..], &[HEALTH, SHOP][..]),
    ] {
        agent.routes = routes.clone();
        agent.post(REMOTE_WRITE_PATH, headers, body.clone()).await.assert_status(204, &[]);
        assert_stored(&agent, expected);
    }
}
