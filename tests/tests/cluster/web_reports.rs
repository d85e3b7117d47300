//! Monthly reports: who may close them and when, and all that a closed one outlasts.

use crate::compaction::object_files;
use crate::new_home;
use crate::object_tools::run_client;
use crate::store_outage::s3_settings;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token, revoke_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::s3::{FaultRule, S3Fault, S3Server};
use serde_json::{Value, json};
use std::fs;
use std::ops::Range;

const ALL_RIGHTS: &[&str] = &["read", "write", "manage"];
const MID_MARCH_2024: i64 = 1_710_500_000;

fn settings(log_price: u32) -> String {
    format!(
        "{TOKEN_SETTINGS}[compactor]\ninterval = '200ms'\ndelete_delay = '1s'\nsegment_age = '0s'\n\
         [web]\nprices.log_gb = {log_price}\n"
    )
}

fn define(month: &str, tenants: &[&str]) -> Value {
    json!({"month": month, "title": "Thanks", "projects": [{"name": "Shop", "tenants": tenants}]})
}

async fn send(client: &TestClient, method: &str, path: &str, body: &Value) -> ClientResponse {
    let path = format!("/api/v1/ouro/reports{path}");
    client.send(method, &path, &[], body.to_string()).await.expect("an answer")
}

async fn call(client: &TestClient, method: &str, path: &str, body: &Value) -> Value {
    let answer = send(client, method, path, body).await;
    answer.assert_status(path, 200, &[]);
    serde_json::from_str(&answer.text).expect("JSON")
}

async fn push(client: &TestClient, path: &str, body: Value) {
    post_as(client, "team", path, body).await;
}

async fn push_request(client: &TestClient, unix_seconds: i64) {
    let values = [[format!("{unix_seconds}000000000"), "GET / 200 9ms".into()]];
    push(client, "/loki/api/v1/push", json!({"streams": [{"stream": {"service_name": "web"}, "values": values}]}))
        .await;
}

async fn flush_and_count(admin: &TestClient, definition: &Value) {
    admin.flush().await;
    wait_until("it is counted", async || call(admin, "POST", "/draft", definition).await["obstacles"] == json!([]))
        .await;
}

async fn read_draft_field(client: &TestClient, month: &str, column: &str) -> String {
    let draft = call(client, "POST", "/draft", &define(month, &["team"])).await;
    let (names, values) = draft["csv"].as_str().and_then(|csv| csv.split_once('\n')).expect("two lines");
    names.split(',').zip(values.split(',')).find(|(name, _)| *name == column).expect("the column").1.to_owned()
}

/// Returns the path of the report below `/api/v1/ouro/reports`, and its link.
async fn close_and_share(client: &TestClient, definition: &Value) -> (String, String) {
    let path = format!("/{}", call(client, "POST", "", definition).await["id"].as_str().expect("an id"));
    let shared = call(client, "PUT", &format!("{path}/link"), &Value::Null).await;
    (path, format!("/reports/{}", shared["secret"].as_str().expect("a secret")))
}

async fn read_files(visitor: &TestClient, link: &str) -> [String; 2] {
    [visitor.get_text(link).await, visitor.get_text(&format!("{link}?format=csv")).await]
}

async fn assert_hidden(client: &TestClient, path: &str) {
    assert_eq!(call(client, "GET", "", &Value::Null).await["reports"], json!([]));
    for (method, rest) in [("GET", ""), ("DELETE", ""), ("PUT", "/link"), ("DELETE", "/link")] {
        send(client, method, &format!("{path}{rest}"), &Value::Null).await.assert_status(method, 404, &[]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_report_outlasts_late_lines_prices_its_author_a_restore_and_its_tenant() {
    let home = new_home(&settings(2));
    let process = home.start();
    let admin_secret = admin_token(home.data()).await;
    let admin = process.client().with_token(&admin_secret);
    let author_secret = create_token(&admin, "team", ALL_RIGHTS, None).await;
    let author = process.client().with_token(&author_secret);
    let reader = process.client().with_token(&create_token(&admin, "team", &["read"], None).await);
    let stranger = process.client().with_token(&create_token(&admin, "other", ALL_RIGHTS, None).await);

    let march = define("2024-03", &["team"]);
    let usage_folder = home.data().join("objects/usage");
    fs::create_dir_all(&usage_folder).expect("a folder");
    fs::write(usage_folder.join("2024-03-31.json"), r#"{"team": {"log_bytes": 3000000000}}"#).expect("written");
    push_request(&author, MID_MARCH_2024).await;
    flush_and_count(&admin, &march).await;

    send(&reader, "POST", "", &march).await.assert_status("a reader", 403, &["manage"]);
    send(&stranger, "POST", "/draft", &march).await.assert_status("a stranger", 403, &["read"]);
    send(&author, "POST", "", &define("2024-03", &["team", "other"])).await.assert_status("two tenants", 403, &[]);
    let grant = json!({"name": "both", "tenants": ["team", "other"], "rights": ALL_RIGHTS}).to_string();
    let created = admin.send("POST", "/api/v1/ouro/tokens", &[], grant).await.expect("an answer");
    let created: Value = serde_json::from_str(&created.text).expect("JSON");
    let both = process.client().with_token(created["token"].as_str().expect("a token"));
    send(&both, "POST", "", &define("2024-03", &["team", "other"])).await.assert_status("no operator", 403, &["ouro"]);

    let (path, link) = close_and_share(&author, &march).await;
    let files = read_files(&process.client(), &link).await;
    assert!(files[0].contains("6.00 USD") && files[1].contains("2024-03,Shop,1,0,"), "{files:?}");
    assert_eq!(send(&author, "GET", &path, &Value::Null).await.text, files[0]);
    let guest = process.client().with_token(&create_token(&admin, "team", ALL_RIGHTS, Some("1h")).await);
    send(&guest, "PUT", &format!("{path}/link"), &Value::Null).await.assert_status("a guest", 403, &["outlast"]);
    assert_hidden(&reader, &path).await;
    assert_hidden(&stranger, &path).await;

    push_request(&author, MID_MARCH_2024 + 1).await;
    flush_and_count(&admin, &march).await;
    send(&author, "POST", "", &march).await.assert_status("a second close", 412, &["closed already"]);
    assert_eq!(read_draft_field(&reader, "2024-03", "requests").await, "2");
    assert_eq!(read_draft_field(&reader, "2024-04", "previous_requests").await, "1");
    revoke_token(&admin, &author_secret).await;

    let restored = new_home(&settings(5));
    let [backup, token_file] = ["backup", "token"].map(|name| home.sibling_path(name).display().to_string());
    let [old_data, new_data] = [home.data(), restored.data()].map(|path| path.display().to_string());
    fs::write(&token_file, &admin_secret).expect("written");
    run_client(&["backup", &backup, "--data", &old_data, "--address", &process.url, "--token-file", &token_file])
        .expect("a backup");
    process.kill();
    run_client(&["restore", &backup, "--data", &new_data]).expect("restored");

    let process = restored.start();
    let visitor = process.client();
    let admin = visitor.with_token(&admin_secret);
    let manager = visitor.with_token(&create_token(&admin, "team", ALL_RIGHTS, None).await);
    assert_eq!(send(&manager, "GET", &path, &Value::Null).await.text, files[0]);
    assert_eq!(read_draft_field(&manager, "2024-03", "cost").await, "15.000000");
    assert_eq!(read_draft_field(&manager, "2024-04", "previous_cost").await, "6.000000");

    push(&admin, "/compactor/delete_tenant", Value::Null).await;
    wait_until("the tenant is deleted", async || {
        admin.get_json("team", "/compactor/delete_tenant_status", &[]).await["processed"] == true
    })
    .await;
    let successor = visitor.with_token(&create_token(&admin, "team", ALL_RIGHTS, None).await);
    assert_hidden(&successor, &path).await;
    assert_eq!(read_draft_field(&successor, "2024-04", "previous_requests").await, "");
    assert_eq!(read_files(&visitor, &link).await, files);

    send(&admin, "DELETE", &path, &Value::Null).await.assert_status("the operator", 204, &[]);
    wait_until("the link ends", async || visitor.get("", &link, &[]).await.expect("an answer").status == 404).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_month_closes_only_when_all_of_it_is_counted_and_readable() {
    let s3 = S3Server::start();
    let home = new_home(&format!("{}\n[limits]\ndeletion = true\n", s3_settings(&s3)));
    let process = home.start();
    let client = process.client();
    let march = define("2024-03", &["team", "idle"]);
    let expect_refusal = async |status, words: &str| {
        send(&client, "POST", "", &march).await.assert_status("closing", status, &[words]);
    };
    send(&client, "POST", "", &define("2199-01", &["team"])).await.assert_status("the future", 412, &["not over"]);

    let time = format!("{MID_MARCH_2024}000000000");
    let span = json!({"traceId": "1".repeat(32), "spanId": "1".repeat(16), "name": "job",
        "startTimeUnixNano": time, "endTimeUnixNano": time});
    push(&client, "/v1/traces", json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})).await;
    expect_refusal(412, "traces of March 2024 that are not flushed").await;
    let metric = json!({"name": "up", "gauge": {"dataPoints": [{"timeUnixNano": time, "asDouble": 1}]}});
    push(&client, "/v1/metrics", json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]})).await;
    expect_refusal(412, "metrics of March 2024 that are not flushed").await;
    push_request(&client, MID_MARCH_2024).await;
    expect_refusal(412, "logs of March 2024 that are not flushed").await;
    // Rows of a later month are no obstacle.
    call(&client, "POST", "", &define("2024-02", &["team"])).await;
    flush_and_count(&client, &march).await;

    s3.inject(FaultRule::for_method("GET", S3Fault::Internal).containing("usage/2024-03-09"));
    expect_refusal(503, "object store").await;
    s3.heal();
    let (_, link) = close_and_share(&client, &march).await;

    push(&client, "/loki/api/v1/delete?start=1700000000&query=%7Bservice_name%3D%22web%22%7D", Value::Null).await;
    expect_refusal(412, "delete request").await;

    s3.take_requests();
    let guesses = Vec::from_iter((0..40).map(|serial| format!("/reports/{serial:016x}{:032x}", 0)));
    for answer in futures::future::join_all(guesses.iter().map(|path| client.get("", path, &[]))).await {
        assert_eq!(answer.expect("an answer").status, 404);
    }
    let requests = format!("{:?}", s3.take_requests());
    assert!(!requests.contains("report-links") && !requests.contains("/reports/"), "{requests}");

    for folder in ["usage/", "blocks/", "segments/"] {
        s3.inject(FaultRule::for_method("GET", S3Fault::Internal).containing(folder));
    }
    assert!(read_files(&client, &link).await[1].contains("2024-03,Shop,1,0,"));
}

#[tokio::test]
async fn the_preview_of_a_past_month_needs_no_flush() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let time = jiff::Timestamp::now() - jiff::SignedDuration::from_hours(40 * 24);
    let month = time.strftime("%Y-%m").to_string();
    let definition = define(&month, &["team"]);
    push_request(&client, time.as_second()).await;
    declare(&client, "team", json!({"source": "lines", "tenant": "team", "applications": ["web"]})).await;

    let draft = call(&client, "POST", "/draft", &definition).await;
    assert_eq!(draft["doubts"], json!([]));
    assert_eq!(read_draft_field(&client, &month, "requests").await, "1");
    assert!(draft["obstacles"].to_string().contains("not flushed"), "{}", draft["obstacles"]);
    send(&client, "POST", "", &definition).await.assert_status("closing", 412, &["not flushed"]);

    flush_and_count(&client, &definition).await;
    let (_, link) = close_and_share(&client, &definition).await;
    assert!(read_files(&client, &link).await[1].contains(",Shop,1,0,"));
}

#[tokio::test]
async fn lasting_problems_of_the_month_before_do_not_prevent_closing() {
    let home = new_home("limits.deletion = true\n");
    let process = home.start();
    let client = process.client();
    let march = define("2024-03", &["team"]);
    let april = define("2024-04", &["team"]);
    push_request(&client, MID_MARCH_2024).await;
    flush_and_count(&client, &march).await;
    let (path, _) = close_and_share(&client, &march).await;

    // The running process has the report in memory.
    process.kill();
    let objects = home.data().join("objects");
    for file in object_files(&objects.join("documents/installation/reports")) {
        fs::write(file, "{").expect("written");
    }
    let process = home.start();
    let client = process.client();
    flush_and_count(&client, &march).await;
    assert_eq!(call(&client, "GET", "", &Value::Null).await["reports"], json!([]));
    let delete = "/loki/api/v1/delete?start=1710000000&end=1711000000&query=%7Bservice_name%3D%22web%22%7D";
    push(&client, delete, Value::Null).await;
    assert_eq!(call(&client, "POST", "/draft", &april).await["obstacles"], json!([]));

    fs::create_dir_all(objects.join("usage")).expect("a folder");
    fs::write(objects.join("usage/2024-03-31.json"), "{").expect("written");
    call(&client, "POST", "", &april).await;
    for status in [204, 404] {
        send(&client, "DELETE", &path, &Value::Null).await.assert_status("a damaged report", status, &[]);
    }
}

/// Pushes a line in each of some seconds after the middle of March.
async fn push_seconds(client: &TestClient, tenant: &str, application: &str, seconds: Range<i64>, line: &str) {
    let values = Vec::from_iter(seconds.map(|second| json!([format!("{}000000001", MID_MARCH_2024 + second), line])));
    let body = json!({"streams": [{"stream": {"service_name": application}, "values": values}]});
    post_as(client, tenant, "/loki/api/v1/push", body).await;
}

async fn post_as(client: &TestClient, tenant: &str, path: &str, body: Value) {
    let headers = [("content-type", "application/json"), ("x-scope-orgid", tenant)];
    let answer = client.send("POST", path, &headers, body.to_string()).await.expect("an answer");
    assert!(answer.status < 300, "{}", answer.text);
}

async fn declare(client: &TestClient, tenant: &str, requests: Value) {
    let changes = json!({"tenant": tenant, "services": {"www": {"requests": requests}}});
    post_as(client, &format!("{tenant}|edge"), "/api/v1/ouro/services/changes", changes).await;
}

fn proxy_line(site: &str) -> String {
    json!({"DownstreamStatus": 200, "RequestMethod": "GET", "RequestPath": "/", "ServiceName": site}).to_string()
}

/// Each tenant is a project.
fn define_projects(tenants: &[&str]) -> Value {
    let projects = Vec::from_iter(tenants.iter().map(|name| json!({"name": name.to_uppercase(), "tenants": [name]})));
    json!({"month": "2024-03", "title": "Thanks", "projects": projects})
}

/// Waits until a draft has the requests of each project, and so many suspected pairs as its only obstacles.
async fn wait_for_draft(client: &TestClient, definition: &Value, requests: &[&str], obstacles: usize) -> Value {
    let mut draft = Value::Null;
    wait_until(&format!("the draft has {requests:?} requests and {obstacles} obstacles"), async || {
        draft = call(client, "POST", "/draft", definition).await;
        let rows = draft["csv"].as_str().expect("a file").lines().skip(1);
        let found = Vec::from_iter(rows.filter_map(|row| row.split(',').nth(2)));
        let listed = draft["obstacles"].as_array().expect("a list");
        let are_pairs = listed.iter().all(|obstacle| obstacle.to_string().contains("may be the same"));
        found == requests && listed.len() == obstacles && are_pairs
    })
    .await;
    draft
}

#[tokio::test]
async fn a_site_beside_its_proxy_closes_only_with_a_choice() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    // The proxy also serves a static file with each page.
    push_seconds(&client, "infra", "nginx", 0..600, "GET / 200 9ms").await;
    push_seconds(&client, "infra", "nginx", 0..600, "GET /site.css 200 1ms").await;
    push_seconds(&client, "events", "web", 0..600, "GET / 200 8ms").await;
    push_seconds(&client, "wiki", "web", 86_400..87_000, "GET / 200 8ms").await;
    client.flush().await;

    let mut march = define_projects(&["infra", "events", "wiki"]);
    let draft = wait_for_draft(&client, &march, &["1200", "600", "600"], 1).await;
    let pair = &draft["suspected_pairs"][0];
    assert_eq!(pair["evidence"], "same_minutes", "{pair}");
    send(&client, "POST", "", &march).await.assert_status("no choice", 412, &["nginx of infra", "web of events"]);

    for (counts, requests) in
        [("both", ["1200", "600", "600"]), ("first", ["1200", "0", "600"]), ("second", ["600", "600", "600"])]
    {
        march["choices"] = json!([{"first": pair["first"], "second": pair["second"], "counts": counts}]);
        wait_for_draft(&client, &march, &requests, 0).await;
    }
    let closed = call(&client, "POST", "", &march).await;
    assert_eq!(closed["definition"]["choices"], march["choices"]);
    let page = send(&client, "GET", &format!("/{}", closed["id"].as_str().expect("an id")), &Value::Null).await.text;
    assert!(page.contains("600 requests are left out") && page.contains("They count for EVENTS."), "{page}");
    assert!(!page.contains("nginx") && !page.contains("infra"), "{page}");
}

#[tokio::test]
async fn the_wider_of_two_services_keeps_the_rest() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let expr = r#"sum by (project) (count_over_time({service_name="cdn"} | logfmt [1h]))"#;
    let group =
        json!({"name": "cdn", "interval": "1h", "exact": true, "rules": [{"record": "downloads", "expr": expr}]});
    post_as(&client, "edge", "/loki/api/v1/rules/cdn", group).await;
    push_seconds(&client, "edge", "cdn", 0..50, "project=zope.event").await;
    push_seconds(&client, "edge", "cdn", 0..20, "project=zope-event").await;
    push_seconds(&client, "edge", "traefik", 0..600, &proxy_line("shop")).await;
    push_seconds(&client, "edge", "traefik", 0..40, &proxy_line("wiki")).await;
    client.flush().await;

    let rule = |labels: Value| json!({"source": "rule", "tenant": "edge", "metric": "downloads", "labels": labels});
    declare(&client, "all", rule(json!({}))).await;
    declare(&client, "one", rule(json!({"project": "zope.event"}))).await;
    declare(&client, "proxy", json!({"source": "lines", "tenant": "edge", "applications": ["traefik"]})).await;
    declare(&client, "site", json!({"source": "lines", "tenant": "edge", "sites": ["shop"]})).await;
    for (tenants, requests) in [
        (["all", "one"], ["20", "50"]),
        (["one", "all"], ["50", "20"]),
        (["proxy", "site"], ["40", "600"]),
        (["site", "proxy"], ["600", "40"]),
    ] {
        wait_for_draft(&client, &define_projects(&tenants), &requests, 0).await;
    }
    // Here the hours of the rule are compared with those of the log.
    wait_for_draft(&client, &define_projects(&["all", "one", "proxy", "site"]), &["20", "50", "40", "600"], 0).await;
}
