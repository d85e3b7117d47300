//! A deleted tenant can neither stop its deletion nor leave anything to the next tenant of its name.

use crate::objectives::{OBJECTIVES_PATH, SHOP_OBJECTIVE};
use crate::web_insights::push_lines;
use crate::{new_cluster, new_home};
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;

const ALL_RIGHTS: &[&str] = &["read", "write", "manage"];
const RULES_PATH: &str = "/loki/api/v1/rules/shop";
const ALERTS_PATH: &str = "/alertmanager/api/v2/alerts";
const DASHBOARD_PATH: &str = "/api/v1/ouro/dashboards/shop";
const RULE_GROUP: &str = "name: g\nrules: [{alert: A, expr: 'count_over_time({app=\"x\"}[5m]) > 0'}]";

fn deletion_settings(delay: &str) -> String {
    format!("[compactor]\ninterval = \"200ms\"\ndelete_delay = \"{delay}\"\n")
}

async fn send(client: &TestClient, method: &str, path: &str, body: &str) -> ClientResponse {
    client.send(method, path, &[("x-scope-orgid", "team")], body.to_owned()).await.expect("an answer")
}

async fn wait_until_deleted(admin: &TestClient) {
    wait_until("the deletion is complete", async || {
        admin.get_json("team", "/compactor/delete_tenant_status", &[]).await["processed"] == true
    })
    .await;
}

#[tokio::test]
async fn the_next_tenant_of_a_name_inherits_nothing() {
    let home = new_home(&format!("{TOKEN_SETTINGS}{}", deletion_settings("1s")));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let old = process.client().with_token(&create_token(&admin, "team", ALL_RIGHTS, None).await);
    create_token(&admin, "other", ALL_RIGHTS, None).await;
    send(&old, "POST", RULES_PATH, RULE_GROUP).await.assert_status("a rule group", 202, &[]);
    send(&old, "PUT", DASHBOARD_PATH, r#"{"title": "Shop"}"#).await.assert_status("a dashboard", 204, &[]);
    send(&old, "POST", OBJECTIVES_PATH, SHOP_OBJECTIVE).await.assert_status("an objective", 204, &[]);
    let secret = "/loki/api/v1/delete?start=1700000000&query=%7Bapp%3D%22secret%22%7D";
    send(&old, "POST", secret, "").await.assert_status("a delete request", 204, &[]);
    send(&old, "POST", "/loki/api/v1/push", "no push").await.assert_status("a refused push", 400, &[]);
    let has_refusals = async || send(&admin, "GET", "/api/v1/ouro/refused", "").await.text.contains("invalid_push");
    assert!(has_refusals().await);

    send(&admin, "POST", "/compactor/delete_tenant", "").await.assert_status("the deletion", 200, &[]);
    wait_until_deleted(&admin).await;
    wait_until("its refusals are gone", async || !has_refusals().await).await;
    process.kill();
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    for path in [RULES_PATH, DASHBOARD_PATH] {
        send(&admin, "GET", path, "").await.assert_status(path, 404, &[]);
    }
    assert_eq!(send(&admin, "GET", OBJECTIVES_PATH, "").await.text, r#"{"objectives":{}}"#);
    let requests = send(&admin, "GET", "/loki/api/v1/delete", "").await.text;
    assert!(!requests.contains("secret"), "{requests}");
    let tokens = send(&admin, "GET", "/api/v1/ouro/tokens", "").await.text;
    assert!(tokens.contains(r#"["other"]"#) && !tokens.contains(r#"["team"]"#), "{tokens}");
}

#[tokio::test]
async fn firing_alerts_end_with_their_tenant() {
    let home = new_home(&format!("[limits]\ndeletion = true\n{}", deletion_settings("1s")));
    let process = home.start();
    let client = process.client();
    send(&client, "POST", RULES_PATH, RULE_GROUP).await.assert_status("a rule group", 202, &[]);
    let alert = r#"[{"labels": {"alertname": "SecretLaunch"}, "endsAt": "2200-01-01T00:00:00Z"}]"#;
    wait_until("the alert is posted", async || send(&client, "POST", ALERTS_PATH, alert).await.status == 200).await;
    assert!(send(&client, "GET", ALERTS_PATH, "").await.text.contains("SecretLaunch"));

    send(&client, "POST", "/compactor/delete_tenant", "").await.assert_status("the deletion", 200, &[]);
    wait_until_deleted(&client).await;
    wait_until("the alert is gone", async || send(&client, "GET", ALERTS_PATH, "").await.text == "[]").await;
}

#[tokio::test]
async fn only_the_administrator_cancels_the_deletion() {
    let home = new_home(&format!("{TOKEN_SETTINGS}{}", deletion_settings("1h")));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let team = process.client().with_token(&create_token(&admin, "team", ALL_RIGHTS, None).await);
    push_lines(&team, "team", "hello", 1..2).await;
    send(&admin, "POST", "/compactor/delete_tenant", "").await.assert_status("the deletion", 200, &[]);
    let requests = team.get_json("team", "/loki/api/v1/delete", &[]).await;
    let path = format!("/loki/api/v1/delete?request_id={}", requests[0]["request_id"].as_str().expect("an id"));
    send(&team, "DELETE", &path, "").await.assert_status("by the tenant", 403, &["only the administrator"]);
    send(&admin, "DELETE", &path, "").await.assert_status("by the administrator", 204, &[]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_raises_its_feature_version() {
    let cluster = new_cluster(ClusterSpec::default());
    let _running = cluster.start_all().await;
    wait_until("the version is raised", async || cluster.fetch_ring().await["feature_version"].as_u64() > Some(0))
        .await;
    assert_eq!(cluster.fetch_ring().await["outdated"], serde_json::json!([]));
}
