//! Groups with `exact: true` reach the queriers, and every ruler shows how far they are counted.

use crate::object_tools::run_client;
use crate::rule_config::{LOKI, call};
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, now_ms};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};

fn group(name: &str, record: &str, stages: &str) -> String {
    let expr = format!("sum by (project) (count_over_time({{job=\"cdn\"}} {stages} [1h]))");
    format!("name: {name}\ninterval: 1h\nexact: true\nrules:\n- {{record: {record}, expr: '{expr}'}}\n")
}

async fn push_old_lines(client: &TestClient, lines: &[&str]) {
    let time = format!("{}000000", now_ms() - 3 * 3_600_000);
    let values = Vec::from_iter(lines.iter().map(|line| json!([time, line])));
    let body = json!({ "streams": [{ "stream": { "job": "cdn" }, "values": values }] }).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "team")];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
}

async fn wait_for_series(client: &TestClient, series: u64) -> Value {
    let mut rule = Value::Null;
    wait_until("the rule is counted", async || {
        rule = client.get_json("team", "/prometheus/api/v1/rules", &[]).await["data"]["groups"][0]["rules"][0].clone();
        rule["exact"]["state"] == "current" && rule["exact"]["series"] == series
    })
    .await;
    rule
}

#[tokio::test]
async fn every_ruler_shows_the_status() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Ruler, 2)];
    let cluster = new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    let client = cluster.querier_client();
    push_old_lines(&cluster.client("distributor-0"), &[r#"{"project":"six"}"#, r#"{"project":"uv"}"#, "broken"]).await;
    client.flush().await;

    let path = format!("{LOKI}/n");
    for (stages, series, cause) in [("| json", 2, json!("pipeline_error")), ("|= `six` | json", 1, Value::Null)] {
        let text = group("g", "downloads", stages);
        wait_until("the rule is saved", async || call(&client, "POST", &path, &text).await.status == 202).await;
        for member in ["ruler-0", "ruler-1", "querier-0"] {
            let rule = wait_for_series(&cluster.client(member), series).await;
            assert_eq!((&rule["health"], &rule["exact"]["incomplete"][0]["cause"]), (&json!("ok"), &cause));
        }
    }
    for ruler in ["ruler-0", "ruler-1"] {
        assert_eq!(cluster.client(ruler).read_metric("ouro_rule_groups_held").await, 0.0);
        assert_eq!(cluster.client(ruler).read_metric("ouro_rule_groups").await, 0.0);
    }
}

#[tokio::test]
async fn rules_are_saved_listed_and_exported() {
    let home = new_home("[limits.rules]\nmax_exact_rules = 2");
    let process = home.start();
    let client = process.client();
    push_old_lines(&client, &[r#"{"project":"six"}"#, "broken"]).await;
    client.flush().await;

    let path = format!("{LOKI}/n");
    for (name, record, status, words) in [
        ("a", "downloads", 202, "success"),
        ("b", "downloads", 400, "exact rules in n/a and n/b both record downloads"),
        ("b", "second", 202, "success"),
        ("c", "third", 400, "limits.rules.max_exact_rules"),
        ("b", "third", 202, "success"),
    ] {
        call(&client, "POST", &path, &group(name, record, "| json")).await.assert_status(words, status, &[words]);
    }
    call(&client, "GET", LOKI, "").await.assert_status("the list", 200, &["exact: true"]);
    wait_for_series(&client, 1).await;

    let run = |words: &[&str]| run_client(&[words, &["--tenant", "team", "--address", &process.url]].concat());
    let listed = run(&["rules", "list"]).expect("listed");
    assert!(listed.contains("exact: up to date, 1 series") && listed.contains("failed on some lines"), "{listed}");
    let csv = run(&["export", "downloads", "--since", "1d", "--csv", "-"]).expect("exported");
    assert!(csv.contains("__name__,project,time,value\ndownloads,six,") && csv.contains(":00:00Z,1\n"), "{csv}");
}
