//! The series of health, together with limits, usage, marks, rights and the loss of a ruler.

use crate::{PROGRAM, new_home};
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::{Value, json};
use std::ops::Range;

const FAST_ROUNDS: &str = "ruler.health.interval = '1s'\n";
const ALL_TENANTS_PATH: &str = "/api/v1/ouro/health/all";
const HEALTH_PATH: &str = "/api/v1/ouro/health";

async fn post(client: &TestClient, tenant: &str, path: &str, body: Value) {
    let headers = [("x-scope-orgid", tenant), ("content-type", "application/json")];
    client.send("POST", path, &headers, body.to_string()).await.expect("an answer").assert_status(path, 204, &[]);
}

/// Sends three requests for each of some minutes from now.
async fn push_requests(client: &TestClient, tenant: &str, name: &str, minutes: Range<i64>, status: u16) {
    let now = now_ms();
    let times_ms = (3 * minutes.start..3 * minutes.end).map(|third| now + third * 20_000);
    let values = Vec::from_iter(times_ms.map(|ms| [format!("{ms}000000"), format!("GET / {status} 9ms")]));
    let stream = json!({"service_name": name, "namespace": "events"});
    post(client, tenant, "/loki/api/v1/push", json!({"streams": [{"stream": stream, "values": values}]})).await;
}

/// Joins some fields of each item.
fn describe(items: &Value, pointers: &[&str]) -> Vec<String> {
    let fields = |item: &Value| Vec::from_iter(pointers.iter().filter_map(|at| item.pointer(at)?.as_str())).join(" ");
    items.as_array().expect("a list").iter().map(fields).collect()
}

async fn wait_for_series(client: &TestClient, tenant: &str, expected: &[&str]) {
    wait_until(&format!("{tenant} has {expected:?}"), async || {
        let answer = client.get_json(tenant, "/prometheus/api/v1/query", &[("query", "ouro_application_health")]).await;
        let mut found = describe(&answer["data"]["result"], &["/metric/service_name", "/metric/health"]);
        found.sort();
        found == expected
    })
    .await;
}

#[tokio::test]
async fn series_follow_marks_and_dismissals_and_cost_nothing() {
    let limits = "limits.max_series = 1\nlimits.max_series_per_metric = 1\n\
                  limits.relabel = [{source_labels = ['__name__'], regex = 'ouro.*', action = 'drop'}]\n";
    let home = new_home(&format!("{FAST_ROUNDS}{limits}"));
    let process = home.start();
    let client = process.client();
    push_requests(&client, "team", "shop", -20..0, 500).await;
    push_requests(&client, "team", "retired", -120..-40, 200).await;
    wait_for_series(&client, "team", &["retired silent", "shop failing"]).await;

    // A client gains nothing by the rulers' header: its own series of health is dropped.
    for (name, status) in [("first", 204), ("second", 400), ("ouro_application_health", 204)] {
        let body = encode_v1(&[WriteSeries::new(&[("__name__", name)], &[(now_ms(), 1.0)])]);
        let headers = [("x-scope-orgid", "team"), (model::health_series::HEALTH_PUSH_HEADER, "true")];
        let answer = client.send("POST", REMOTE_WRITE_PATH, &headers, encoding::snappy::compress(&body)).await;
        answer.expect("an answer").assert_status(name, status, &[]);
    }

    let mark = json!({"application": "shop", "title": "GET / 500", "status": "ignored"});
    post(&client, "team", "/api/v1/ouro/errors/marks", mark).await;
    post(&client, "team", "/api/v1/ouro/dismissals", json!({"application": "retired", "is_dismissed": true})).await;
    wait_for_series(&client, "team", &["shop ok"]).await;

    client.flush().await;
    let usage = client.get_json("team", "/api/v1/ouro/usage", &[]).await;
    let days = usage["rows"].as_array().expect("a list");
    for field in ["samples", "series"] {
        assert_eq!(days.iter().filter_map(|day| day[field].as_u64()).sum::<u64>(), 1, "{usage}");
    }
}

#[tokio::test]
async fn a_listing_has_what_the_caller_may_read_with_or_without_series() {
    // Without judging there are no series. All 33 tenants, including Ouro's own, are then judged for the listing.
    for (settings, with_details) in [(FAST_ROUNDS, 30), ("ruler.health.enabled = false", 33)] {
        let home = new_home(&format!("{TOKEN_SETTINGS}{settings}"));
        let process = home.start();
        let admin = process.client().with_token(&admin_token(home.data()).await);
        for number in 0..32 {
            push_requests(&admin, &format!("t{number}"), "web", -15..0, if number == 9 { 500 } else { 200 }).await;
        }

        let fields = ["/tenant", "/namespace", "/name", "/badge"];
        let mut all = Value::Null;
        wait_until("only the worst tenants are judged again", async || {
            all = admin.get_json("", ALL_TENANTS_PATH, &[]).await["applications"].take();
            describe(&all, &["/details/selector"]).iter().filter(|text| !text.is_empty()).count() == with_details
        })
        .await;
        all.as_array_mut().expect("a list").retain(|application| application["tenant"] != "ouro");
        let rows = describe(&all, &fields);
        let expected = ["t9 events web failing", "t8 events web no errors now"];
        assert_eq!([&rows[0], &rows[31]], expected);
        assert!(all[0]["details"]["reason"].is_string(), "{all}");
        let joint = admin.get_json("t8|t9", "/api/v1/ouro/overview", &[]).await;
        assert_eq!(describe(&joint["applications"], &fields), expected);

        let reader = process.client().with_token(&create_token(&admin, "t8", &["read"], None).await);
        let own = reader.get_json("t9", ALL_TENANTS_PATH, &[]).await;
        assert_eq!(describe(&own["applications"], &fields), expected[1..]);
        for (tenants, time, status) in [("t8|t9", "0", 403), ("t8", "soon", 400), ("t8", "0", 200)] {
            let answer = reader.get(tenants, HEALTH_PATH, &[("time", time)]).await;
            answer.expect("an answer").assert_status(tenants, status, &[]);
        }
    }
}

#[tokio::test]
async fn the_next_ruler_ends_the_series_of_a_killed_one() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Ruler, 2)];
    let role_settings = &[(Role::Ruler, FAST_ROUNDS)];
    let spec = ClusterSpec { roles, role_settings, placement: "replicas = 1", ..ClusterSpec::default() };
    let cluster = ProcessCluster::new(PROGRAM, spec);
    let mut running = cluster.start_all().await;
    let tenants = ["a", "b", "c", "d", "e", "f"];
    for tenant in tenants {
        push_requests(&cluster.distributor_client(), tenant, "web", -30..0, 200).await;
    }
    for tenant in tenants {
        wait_for_series(&cluster.querier_client(), tenant, &["web ok"]).await;
    }

    let killed = &cluster.members_of(Role::Ruler).next().expect("a ruler").name;
    assert!(cluster.client(killed).read_metric("ouro_health_rounds_total").await > 0.0);
    running.remove(killed);
    for tenant in tenants {
        push_requests(&cluster.distributor_client(), tenant, "web", -15..0, 500).await;
    }
    for tenant in tenants {
        wait_for_series(&cluster.querier_client(), tenant, &["web failing"]).await;
    }
}
