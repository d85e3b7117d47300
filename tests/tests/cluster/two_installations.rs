//! One installation watches another one and shows what that has published, until the other one is killed.

use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};

const ALERTS: &str = include_str!("../../../deploy/alerts/ouro.yaml");
const REPORTS_API: &str = "/api/v1/ouro/reports";
const MID_MARCH_2024_MS: i64 = 1_710_500_000_000;

async fn call(client: &TestClient, method: &str, path: &str, body: &Value) -> Value {
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "anonymous")];
    let answer = client.send(method, path, &headers, body.to_string()).await.expect("an answer");
    assert!(answer.status < 300, "{path}: {answer:?}");
    serde_json::from_str(&answer.text).unwrap_or_default()
}

/// Sends as many requests in the first quarter of 2024, and in the last hours.
async fn push_requests(client: &TestClient, count: i64) {
    let old = (0..count).map(|number| MID_MARCH_2024_MS - number * 20 * 86_400_000);
    let recent = (0..count).map(|number| now_ms() - 7_200_000 + number);
    let values = Vec::from_iter(old.chain(recent).map(|time| json!([format!("{time}000000"), "GET / 200 9ms"])));
    let body = json!({"streams": [{"stream": {"service_name": "web"}, "values": values}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "site")];
    wait_until("the lines are stored", async || {
        client.send("POST", "/loki/api/v1/push", &headers, body.clone()).await.expect("an answer").status == 204
    })
    .await;
}

fn define_report(project: &str) -> Value {
    json!({"month": "2024-Q1", "title": "Thanks", "projects": [{"name": project, "tenants": ["site"]}]})
}

async fn draft_when_ready(client: &TestClient, report: &Value) -> Value {
    let path = format!("{REPORTS_API}/draft");
    wait_until("it is counted", async || call(client, "POST", &path, report).await["obstacles"] == json!([])).await;
    call(client, "POST", &path, report).await
}

/// The shipped alert, with seconds in the place of its minutes. `deploy/alerts/ouro.test.yaml` has the real times.
fn hurry_silence_alert() -> Value {
    let file = settings::yaml::parse(ALERTS, settings::yaml::YamlLimits::FILE).expect("YAML");
    let file: Value = file.deserialize().expect("rules");
    let groups = file["groups"].as_array().expect("groups");
    let mut rules = groups.iter().flat_map(|group| group["rules"].as_array().expect("rules"));
    let mut rule = rules.find(|rule| rule["alert"] == "OuroInstallationSilent").expect("the alert").clone();
    rule["expr"] = rule["expr"].as_str().expect("a query").replace("[2m]", "[15s]").into();
    rule["for"] = "1s".into();
    json!({"name": "silence", "interval": "5s", "rules": [rule]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_installation_raises_an_alert_and_becomes_unknown_on_the_page() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
    let mut index = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let fast_counts = "[compactor]\ninterval = '200ms'\nsegment_age = '0s'\n";
    let home = new_home(&format!(
        "{fast_counts}[observe]\nenabled = true\nname = 'community'\ninterval = '1s'\n\
         [web]\ninstallations.index = '{}'\n",
        index.member("querier-0").url()
    ));
    let community_process = home.start();
    let community = community_process.client();
    let tables =
        format!("{fast_counts}[observe]\nname = 'index'\npush_url = '{}'\ninterval = '1s'\n", community_process.url);
    for member in 0..roles.len() {
        index.write_settings(member, "replicas = 1", &tables);
    }
    let index_processes = index.start_all().await;
    let index_querier = index.querier_client();
    push_requests(&index.distributor_client(), 3).await;
    push_requests(&community, 2).await;
    index_querier.flush().await;
    community.flush().await;

    draft_when_ready(&index_querier, &define_report("Index")).await;
    let closed = call(&index_querier, "POST", REPORTS_API, &define_report("Index")).await;
    let link_path = format!("{REPORTS_API}/{}/link", closed["id"].as_str().expect("an id"));
    let secret = call(&index_querier, "PUT", &link_path, &Value::Null).await["secret"].take();
    let mut report = define_report("Community");
    report["included_reports"] = json!([{"installation": "index", "link": secret}]);
    let draft = draft_when_ready(&community, &report).await;
    let mut rows = draft["csv"].as_str().expect("a table").lines().map(|row| Vec::from_iter(row.split(',')));
    let column = rows.next().and_then(|names| names.iter().position(|name| *name == "requests")).expect("a column");
    assert_eq!(Vec::from_iter(rows.take(2).map(|row| (row[1], row[column]))), [("Community", "2"), ("Index", "3")]);

    let page = json!({"title": "Index", "applications": [{"tenant": "site", "application": "web", "name": "Files"}]});
    call(&index_querier, "PUT", "/api/v1/ouro/status-pages/main", &page).await;
    let included = json!({"tenant": "site", "installation": "index", "page": "main", "name": "Index"});
    let page = json!({"title": "All", "included_pages": [included]});
    let read_page = async || community.get_json("", "/status/all/status.json", &[]).await;
    wait_until("the page has the other one's requests", async || {
        call(&community, "PUT", "/api/v1/ouro/status-pages/all", &page).await;
        read_page().await["applications"][0]["requests"] == 3
    })
    .await;
    assert_eq!(read_page().await["included_pages"][0]["is_unknown"], false);

    let headers = [("x-scope-orgid", "ouro")];
    let saved = community.send("POST", "/prometheus/config/v1/rules/ouro", &headers, hurry_silence_alert().to_string());
    saved.await.expect("an answer").assert_status("the alert", 202, &[]);
    wait_until("both installations have their own metrics", async || {
        let names = community.get_json("ouro", "/prometheus/api/v1/label/namespace/values", &[]).await;
        names["data"] == json!(["community", "index"])
    })
    .await;

    drop(index_processes);
    let killed = now_ms() / 1000;
    wait_until("only the killed installation has an alert", async || {
        let alerts = community.get_json("ouro", "/prometheus/api/v1/alerts", &[]).await["data"]["alerts"].take();
        alerts[0]["state"] == "firing" && alerts[0]["labels"]["namespace"] == "index" && alerts[1].is_null()
    })
    .await;
    let draft = call(&community, "POST", &format!("{REPORTS_API}/draft"), &report).await;
    assert!(draft["obstacles"][0].as_str().is_some_and(|text| text.contains("report of index")), "{draft}");

    // A part is unknown a minute after its last reading, which is longer than one wait.
    wait_until("the page is renewed", async || read_page().await["generated"].as_i64() > Some(killed + 25)).await;
    wait_until("its part is unknown", async || read_page().await["included_pages"][0]["is_unknown"] == true).await;
    let shown = read_page().await;
    let since = shown["included_pages"][0]["unknown_since"].as_i64().expect("a time");
    assert!(since <= killed, "{shown}");
    assert_eq!(
        (&shown["applications"][0]["state"], &shown["applications"][0]["requests"]),
        (&json!("unknown"), &json!(3))
    );
}
