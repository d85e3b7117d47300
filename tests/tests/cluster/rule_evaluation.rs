//! Rules over logs and over other tenants, shipped rules, and evaluations that were missed.

use crate::new_home;
use crate::rule_config::{LOKI, MIMIR, call};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use serde_json::{Value, json};

const SETTINGS: &str = "[ruler]\ninterval = '1s'\nreload = '100ms'\n[tenants.team.rules]\n";

async fn wait_for_text(client: &TestClient, path: &str, text: &str) {
    wait_until(text, async || call(client, "GET", path, "").await.text.contains(text)).await;
}

async fn wait_for_series(client: &TestClient, query: &str) {
    wait_until(query, async || {
        client.get_json("team", "/prometheus/api/v1/query", &[("query", query)]).await["data"]["result"][0]
            != Value::Null
    })
    .await;
}

#[tokio::test]
async fn rules_read_the_logs_of_another_tenant_while_they_may() {
    let mut home = new_home(&format!("{SETTINGS}source_tenants = ['other']"));
    let process = home.start();
    let client = process.client();
    let lines = ["user=ada n=1", "user=ada n=2", "user=bob", "user=ada n=3"].into_iter().zip(now_ms() - 10..);
    let values: Vec<_> = lines.map(|(line, time)| json!([format!("{time}000000"), line])).collect();
    let body = json!({ "streams": [{ "stream": { "app": "shop" }, "values": values }] }).to_string();
    let headers = [("x-scope-orgid", "other"), ("content-type", "application/json")];
    assert_eq!(client.send("POST", "/loki/api/v1/push", &headers, body).await.expect("an answer").status, 204);
    let group = r#"{name: g, source_tenants: [team, other], rules: [
        {record: lines, expr: 'sum(count_over_time({app="shop"}[1h]))'},
        {alert: Busy, expr: 'sum by (user, __tenant_id__) (count_over_time({app="shop"} | logfmt [1h])) > 1',
         annotations: {text: '{{ $labels.user }}: {{ lines 2 }}'}}]}"#;
    call(&client, "POST", &format!("{LOKI}/n"), group).await.assert_status("saving", 202, &[]);
    wait_for_series(&client, "lines == 4").await;
    wait_for_text(&client, "/api/v2/alerts", r#""ada: user=ada n=2\nuser=ada n=3""#).await;
    assert_eq!(client.get_json("other", "/api/v2/alerts", &[]).await, json!([]));

    home.write_test_settings(&format!("{SETTINGS}shipped = ['kubernetes']"));
    wait_for_text(&client, "/prometheus/api/v1/rules", "rules of team may not read other").await;
    wait_for_text(&client, "/prometheus/api/v1/rules", r#""source":"shipped""#).await;
}

#[tokio::test]
async fn recording_rules_make_up_for_a_crash() {
    let home = new_home(SETTINGS);
    let process = home.start();
    let group = "{name: g, rules: [{record: clock, expr: time(), labels: {a.b: c}}]}";
    call(&process.client(), "POST", &format!("{MIMIR}/n"), group).await.assert_status("saving", 202, &[]);
    wait_for_series(&process.client(), "clock").await;
    process.kill();
    let restart = now_ms() / 1000 + 3;
    wait_until("evaluations were missed", async || now_ms() / 1000 >= restart).await;
    let process = home.start();
    wait_for_series(
        &process.client(),
        &format!("(clock > {restart}) - min_over_time(clock[1h]) + 1 == count_over_time(clock[1h])"),
    )
    .await;
    assert!(process.client().read_metric("ouro_rule_groups_backfilled_total").await >= 2.0);
}
