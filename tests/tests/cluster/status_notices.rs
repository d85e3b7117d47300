//! The maintenance and history of a status page need a manager, and reach all queriers without the store.

use crate::status_pages::{PAGE_API, page_of};
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};

const NOTICE_API: &str = "/api/v1/ouro/status-pages/python/notice";

async fn check(client: &TestClient, method: &str, path: &str, body: impl ToString, status: u16) -> String {
    let answer = client.send(method, path, &[], body.to_string()).await.expect("an answer");
    answer.assert_status(&format!("{method} {path}"), status, &[]);
    answer.text
}

fn maintenance_of_docs() -> Value {
    let now = now_ms() / 1000;
    json!({"text": "New disks", "start": now - 60, "end": now + 3600, "applications": ["docs"]})
}

async fn wait_for_feed(client: &TestClient, present: &[&str], absent: &str) {
    wait_until(&format!("the feed has {present:?} without {absent}"), async || {
        let feed = client.get("", "/status/python/feed.atom", &[]).await.expect("an answer").text;
        present.iter().all(|text| feed.contains(text)) && !feed.contains(absent)
    })
    .await;
}

#[tokio::test]
async fn only_the_manager_of_all_tenants_changes_events() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let visitor = process.client();
    let admin = visitor.with_token(&admin_token(home.data()).await);
    let partial = visitor.with_token(&create_token(&admin, "a", &["read", "manage"], None).await);
    check(&admin, "PUT", PAGE_API, page_of(&["a", "b"]), 204).await;
    let saved = check(&admin, "POST", NOTICE_API, maintenance_of_docs(), 200).await;
    let saved: Value = serde_json::from_str(&saved).expect("JSON");
    let removal = format!("{NOTICE_API}?event={}", saved["id"].as_str().expect("an id"));

    for (client, status) in [(&visitor, 401), (&partial, 403)] {
        check(client, "POST", NOTICE_API, maintenance_of_docs(), status).await;
        check(client, "DELETE", &removal, "", status).await;
    }
    for (body, status) in [("{", 400), (r#"{"text": "a"}"#, 400), (&" ".repeat(300_000), 413)] {
        check(&admin, "POST", NOTICE_API, body, status).await;
    }
    for query in ["", "?event=other"] {
        check(&admin, "DELETE", &format!("{NOTICE_API}{query}"), "", 400).await;
    }
    assert!(visitor.get_text("/status/python").await.contains("Docs is under maintenance"));
    check(&admin, "DELETE", &removal, "", 204).await;
    assert!(!visitor.get_text("/status/python").await.contains("New disks"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_change_on_all_queriers_without_the_store() {
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let placement = "replicas = 1\ninterval = '200ms'";
    let cluster = new_cluster(ClusterSpec { roles, placement, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    let [first, second] = ["querier-0", "querier-1"].map(|name| cluster.client(name));
    wait_until("the queriers know each other", async || first.get_text("/ring").await.contains("querier-1")).await;
    check(&first, "PUT", PAGE_API, page_of(&["a", "b"]), 204).await;
    for text in ["The password is hunter2", "Uploads fail", ""] {
        check(&first, "PUT", NOTICE_API, json!({"text": text}), 204).await;
    }
    wait_for_feed(&second, &["hunter2", "Uploads fail"], "New disks").await;
    let shown = second.get_json("", "/status/python/status.json", &[]).await;
    let removal = format!("{NOTICE_API}?event={}", shown["events"][1]["id"].as_str().expect("an id"));

    running.remove("ingester-0").expect("it runs").kill();
    check(&first, "POST", NOTICE_API, maintenance_of_docs(), 202).await;
    check(&first, "DELETE", &removal, "", 202).await;
    let expected = ["Maintenance in progress: New disks", "Uploads fail"];
    wait_for_feed(&second, &expected, "hunter2").await;

    // Without its file, a querier can get the changes only from the store.
    running.remove("querier-0").expect("it runs").kill();
    std::fs::remove_file(cluster.data_folder("querier-0").join("status-pages.json")).expect("removed");
    cluster.start(&mut running, "ingester-0");
    cluster.start(&mut running, "querier-0");
    wait_for_feed(&cluster.client("querier-0"), &expected, "hunter2").await;
}
