//! Dashboards and public links: they survive a crash, stay with their tenant, and show no more than was shared.

use crate::compaction::object_files;
use crate::web_insights::push_lines;
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};

async fn send(client: &TestClient, method: &str, path: &str, body: impl ToString) -> ClientResponse {
    client
        .send(method, &format!("/api/v1/ouro/{path}"), &[("x-scope-orgid", "team")], body.to_string())
        .await
        .expect("an answer")
}

fn link_request(expires_in: i64) -> Value {
    let queries = ["sum(count_over_time({app=\"site\"}[1h]))", "{secret"]
        .map(|query| json!({"language": "logql", "query": query}));
    json!({"title": "Status", "dashboard": {}, "queries": queries, "range_seconds": 3600, "expires": now_ms() / 1000 + expires_in})
}

async fn create_link(client: &TestClient) -> Value {
    let answer = send(client, "POST", "links", link_request(86_400)).await;
    serde_json::from_str(&answer.text).expect(&answer.text)
}

async fn visit(client: &TestClient, link: &Value, path: &str) -> ClientResponse {
    let headers = [("x-ouro-link", link["secret"].as_str().expect("a secret")), ("x-scope-orgid", "other")];
    client.send("GET", &format!("/api/v1/ouro/public/{path}"), &headers, "").await.expect("an answer")
}

#[tokio::test]
async fn dashboards_last_until_their_tenant_is_deleted() {
    let home = new_home("[limits]\ndeletion = true\n[compactor]\ninterval = \"200ms\"\ndelete_delay = \"0s\"\n");
    let process = home.start();
    let board = r#"{"title": "Shop", "panels": []}"#;
    let huge = json!({"title": "x", "text": "x".repeat(2 << 20)}).to_string();
    for (id, body, status) in [
        ("a", board, 204),
        ("a", "{", 400),
        ("a", "[\"x\"]", 400),
        ("a", "{}", 400),
        ("..%2Fa", board, 400),
        ("a", &huge, 413),
    ] {
        send(&process.client(), "PUT", &format!("dashboards/{id}"), body).await.assert_status(id, status, &[]);
    }
    process.kill();
    let process = home.start();
    let client = process.client();
    assert_eq!(send(&client, "GET", "dashboards/a", "").await.text, board);
    assert_eq!(client.get_json("team", "/api/v1/ouro/dashboards", &[]).await[0]["title"], "Shop");
    assert_eq!(client.get_json("Team", "/api/v1/ouro/dashboards", &[]).await, json!([]));
    let bodies = home.data().join("objects/documents");
    assert_eq!(object_files(&bodies).len(), 2, "the dashboard and its version");
    send(&client, "PUT", "searches/a", r#"{"title": "A", "query": "a"}"#).await.assert_status("a search", 204, &[]);
    let link = create_link(&client).await;
    client.send("POST", "/compactor/delete_tenant", &[("x-scope-orgid", "team")], "").await.expect("an answer");
    visit(&client, &link, "dashboard").await.assert_status("a link of a deleted tenant", 404, &[]);
    wait_until("the dashboard is deleted", async || send(&client, "GET", "dashboards/a", "").await.status == 404).await;
    wait_until("all bodies are deleted too", async || object_files(&bodies).is_empty()).await;
    assert_eq!(client.get_json("team", "/api/v1/ouro/searches", &[]).await, json!([]));
}

#[tokio::test]
async fn a_link_runs_only_its_queries_until_it_is_revoked() {
    let mut home = new_home("");
    let process = home.start();
    push_lines(&process.client(), "team", "hello", 1..8).await;
    let of_open_mode = create_link(&process.client()).await;
    process.kill();
    home.write_test_settings(TOKEN_SETTINGS);
    let process = home.start();
    let visitor = process.client();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    visit(&visitor, &of_open_mode, "dashboard").await.assert_status("a link that anyone could make", 404, &[]);

    let blind = visitor.with_token(&create_token(&admin, "team", &["manage"], None).await);
    send(&blind, "POST", "links", link_request(3600)).await.assert_status("without the right to read", 403, &[]);
    send(&admin, "POST", "links", link_request(-1)).await.assert_status("expired", 400, &["expires"]);
    let owner = visitor.with_token(&create_token(&admin, "team", &["read", "manage"], Some("10m")).await);
    let link = create_link(&owner).await;
    assert!(link["expires"].as_i64() <= Some(now_ms() / 1000 + 600), "a link ends with its token");
    visit(&visitor, &link, "dashboard").await.assert_status("the page", 200, &["Status"]);
    let queries = admin.read_metric("ouro_queries_total").await;
    for _ in 0..10 {
        visit(&visitor, &link, "query?index=0&query=vector(1)").await.assert_status("its query", 200, &["\"7\""]);
    }
    assert!(admin.read_metric("ouro_queries_total").await < queries + 10.0, "visitors share results");
    visit(&visitor, &link, "query?index=1").await.assert_status("a failing query", 422, &["its owner"]);
    visit(&visitor, &link, "query?index=2").await.assert_status("another query", 404, &[]);
    let moved = json!({"secret": link["secret"].as_str().map(|secret| secret.replace("team", "other"))});
    visit(&visitor, &moved, "dashboard").await.assert_status("another tenant", 404, &[]);
    send(&owner, "DELETE", &format!("links/{}", link["id"].as_str().expect("an id")), "").await;
    wait_until("the link is revoked", async || visit(&visitor, &link, "query?index=0").await.status == 404).await;
}

#[tokio::test]
async fn the_quota_of_dashboards_holds_under_concurrent_writes_to_two_queriers() {
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    let clients = ["querier-0", "querier-1"].map(|name| cluster.client(name));
    let board = json!({"title": "x", "text": "x".repeat((2 << 20) - 100)}).to_string();
    let save = async |at: usize| send(&clients[at % 2], "PUT", &format!("dashboards/{at}"), &board).await.status;
    let statuses = futures::future::join_all((0..30).map(save)).await;
    let saved = statuses.iter().filter(|status| **status == 204).count();
    assert!((15..=16).contains(&saved) && statuses.iter().all(|status| [204, 400].contains(status)), "{statuses:?}");
    let listed = clients[0].get_json("team", "/api/v1/ouro/dashboards", &[]).await;
    assert_eq!(listed.as_array().map(Vec::len), Some(saved));
}

#[tokio::test]
async fn another_querier_serves_a_new_link_at_once_and_learns_of_its_end() {
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    let [manager, visitor] = ["querier-0", "querier-1"].map(|name| cluster.client(name));

    let link = create_link(&manager).await;
    visit(&visitor, &link, "dashboard").await.assert_status("a new link", 200, &["Status"]);
    send(&manager, "DELETE", &format!("links/{}", link["id"].as_str().expect("an id")), "").await;
    wait_until("the link is revoked", async || visit(&visitor, &link, "dashboard").await.status == 404).await;
}
