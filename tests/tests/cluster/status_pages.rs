//! Status pages show only what was chosen, follow rights and deletions, and stay up when the rest is down.

use crate::compaction::has_text;
use crate::store_outage::s3_settings;
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::ClusterSpec;
use ouro_tests::s3::{FaultRule, S3Fault, S3Server};
use serde_json::{Value, json};

pub const PAGE_API: &str = "/api/v1/ouro/status-pages/python";
const PAGE_PATH: &str = "/status/python";
const NOTICE_API: &str = "/api/v1/ouro/status-pages/python/notice";
const JSON_PATH: &str = "/status/python/status.json";
const DELETE_API: &str = "/loki/api/v1/delete";
const TENANTS: [&str; 2] = ["secret-a", "secret-b"];
const RULE: &str = "{name: secret_rule, interval: 1h, exact: true, rules: [{record: secret_count, expr: \
                    'sum by (secret_key, path) (count_over_time({service_name=\"secret-web\"} | json [1h]))'}]}";

pub fn page_of(tenants: &[&str]) -> Value {
    let mut applications = Vec::new();
    for (tenant, name) in tenants.iter().zip(["Index", "Docs"]) {
        applications.push(json!({"tenant": tenant, "application": "secret-web", "name": name}));
    }
    json!({"title": "Python", "applications": applications})
}

async fn check(client: &TestClient, method: &str, path: &str, body: impl ToString, status: u16) -> ClientResponse {
    let answer = client.send(method, path, &[], body.to_string()).await.expect("an answer");
    answer.assert_status(&format!("{method} {path}"), status, &[]);
    answer
}

async fn post_as(client: &TestClient, tenant: &str, path: &str, body: impl ToString) {
    let headers = [("x-scope-orgid", tenant), ("content-type", "application/json")];
    let answer = client.send("POST", path, &headers, body.to_string()).await.expect("an answer");
    assert!(answer.status < 300, "{path}: {}", answer.text);
}

/// Sends 60 recent requests. The first is two hours old, because counts may wait while an hour is open.
async fn push_requests(client: &TestClient, tenant: &str, application: &str, status: u16) {
    let line = json!({"method": "GET", "path": "/secret", "status": status, "secret_key": "boto3"}).to_string();
    let now = now_ms();
    let steps = [-360].into_iter().chain(-59..0);
    let values = Vec::from_iter(steps.map(|step| json!([format!("{}000000", now + step * 20_000), line])));
    let stream = json!({"service_name": application, "namespace": "secret-space"});
    post_as(client, tenant, "/loki/api/v1/push", json!({"streams": [{"stream": stream, "values": values}]})).await;
}

async fn wait_shown(client: &TestClient, pointer: &str, expected: Value) {
    wait_until(&format!("{pointer} is {expected}"), async || {
        let text = client.get("", JSON_PATH, &[]).await.expect("an answer").text;
        let shown: Value = serde_json::from_str(&text).unwrap_or_default();
        shown.pointer(pointer) == Some(&expected)
    })
    .await;
}

async fn wait_hidden(client: &TestClient) {
    wait_until("the page is hidden", async || client.get("", PAGE_PATH, &[]).await.expect("an answer").status == 404)
        .await;
}

/// Visits as another website would.
async fn check_no_secret(client: &TestClient) {
    let foreign = [("origin", "https://example.org"), ("sec-fetch-site", "cross-site")];
    for file in ["", "/embed.html", "/status.json", "/badge.svg", "/badge-docs.svg", "/availability-docs.svg", "/x"] {
        let answer = client.send("GET", &format!("{PAGE_PATH}{file}"), &foreign, "").await.expect("an answer");
        answer.assert_status(file, if file.ends_with('x') { 404 } else { 200 }, &[]);
        assert_eq!(answer.header("access-control-allow-origin"), Some("*"));
        let all = format!("{:?} {}", answer.headers, answer.text);
        assert!(!all.contains("secret") && !all.contains("frame-"), "{file}: {all}");
    }
}

#[tokio::test]
async fn a_page_shows_what_was_chosen_until_its_tenants_are_deleted() {
    let settings = "ruler.health.interval = '1s'\nlimits.deletion = true\n";
    let mut home = new_home(settings);
    let process = home.start();
    let client = process.client();
    push_requests(&client, "secret-a", "secret-web", 200).await;
    push_requests(&client, "secret-a", "secret-other", 500).await;
    push_requests(&client, "secret-b", "secret-web", 500).await;
    post_as(&client, "secret-b", "/loki/api/v1/rules/secret", RULE).await;
    client.flush().await;

    let mut page = page_of(&TENANTS);
    let top = json!({"label": "secret_key", "days": 7, "limit": 10});
    page["panels"] = json!([{"tenant": "secret-b", "title": "Top", "metric": "secret_count", "top": top}]);
    wait_until("all lines are counted", async || {
        // A save reads everything again, without the pauses of a refresh.
        check(&client, "PUT", PAGE_API, &page, 204).await;
        let shown = client.get_json("", JSON_PATH, &[]).await;
        ["/applications/0/requests", "/applications/1/requests", "/panels/0/rows/0/value"]
            .iter()
            .all(|pointer| shown.pointer(pointer).and_then(Value::as_f64) == Some(60.0))
    })
    .await;
    wait_shown(&client, "/applications/0/state", json!("operational")).await;
    wait_shown(&client, "/state", json!("outage")).await;
    check_no_secret(&client).await;

    // Each preview runs queries from within a request, so several must not wait for each other's threads.
    let previews = (0..8).map(|_| check(&client, "POST", "/api/v1/ouro/status-page/preview", &page, 200));
    assert!(futures::future::join_all(previews).await.iter().all(|answer| answer.text.contains("boto3")));

    // Deleted lines leave the ranking before the count subtracts them, and return if the request is cancelled.
    let lines = model::percent::encode(r#"{service_name="secret-web"} |= "boto3""#);
    post_as(&client, "secret-b", &format!("{DELETE_API}?query={lines}&start={}", now_ms() / 1000 - 86_400), "").await;
    wait_shown(&client, "/panels/0/rows", json!([])).await;
    wait_shown(&client, "/is_stale", json!(false)).await;
    let requests = client.get_json("secret-b", DELETE_API, &[]).await;
    let cancel = format!("{DELETE_API}?request_id={}", requests[0]["request_id"].as_str().expect("an id"));
    let cancelled = client.send("DELETE", &cancel, &[("x-scope-orgid", "secret-b")], "").await;
    cancelled.expect("an answer").assert_status("a cancellation", 204, &[]);
    wait_shown(&client, "/panels/0/rows/0/name", json!("boto3")).await;

    // After a restart, the panel of one tenant cannot be read. Its announced outage is still shown.
    let failed_twice = [("query", r#"count_over_time(ouro_application_health{health="failing"}[1m]) >= 2"#)];
    wait_until("two rounds have failed", async || {
        client.get_json("secret-b", "/prometheus/api/v1/query", &failed_twice).await["data"]["result"][0].is_object()
    })
    .await;
    let documents = home.data().join("objects/documents");
    let local_copy = home.data().join("status-pages.json");
    let is_on_disk = |text: &str| std::fs::read_to_string(&local_copy).is_ok_and(|json| json.contains(text));
    wait_until("the readings are stored", async || has_text(&documents, "boto3") && is_on_disk("boto3")).await;
    process.terminate();
    home.write_test_settings(&format!("tenants.secret-b.query_memory = '1KiB'\n{settings}"));
    let process = home.start();
    let client = process.client();
    wait_until("managers see why", async || client.get_text(PAGE_API).await.contains("a panel of secret-b")).await;
    wait_shown(&client, "/applications/0/state", json!("operational")).await;
    wait_shown(&client, "/is_stale", json!(true)).await;
    wait_shown(&client, "/state", json!("outage")).await;
    wait_shown(&client, "/panels/0/rows/0/name", json!("boto3")).await;
    check_no_secret(&client).await;

    let opened = client.get_json("", PAGE_API, &[]).await;
    post_as(&client, "secret-b", "/compactor/delete_tenant", "").await;
    assert!(!has_text(&documents, "boto3"), "the tenant's snapshots are deleted at once");
    assert!(!client.get_text(PAGE_API).await.contains("Docs") && !is_on_disk("Docs"), "and so is its part");
    push_requests(&client, "secret-b", "secret-web", 200).await;
    wait_shown(&client, "/panels", json!([])).await;
    let version = [("if-match", opened["version"].as_str().expect("a version"))];
    let saved = client.send("PUT", PAGE_API, &version, page.to_string()).await.expect("an answer");
    saved.assert_status("an editor that was opened before the deletion", 412, &[]);
    check(&client, "PUT", NOTICE_API, json!({"text": "Moved"}), 204).await;
    assert!(!client.get_text(PAGE_PATH).await.contains("Docs"));

    post_as(&client, "secret-a", "/compactor/delete_tenant", "").await;
    wait_hidden(&client).await;
}

#[tokio::test]
async fn the_traffic_follows_without_a_flush_and_counts_a_site_and_its_proxy_once() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let requests = json!({"source": "lines", "tenant": "edge", "sites": ["www@file"]});
    let changes = json!({"tenant": "team", "services": {"www": {"requests": requests}}}).to_string();
    let headers = [("content-type", "application/json")];
    let declared = client.send("POST", "/api/v1/ouro/services/changes", &headers, changes).await;
    declared.expect("an answer").assert_status("a service", 204, &[]);
    let entries = [("team", "www"), ("edge", "traefik"), ("edge", "wiki")]
        .map(|(tenant, name)| json!({"tenant": tenant, "application": name, "name": name}));
    check(&client, "PUT", PAGE_API, json!({"title": "Sites", "applications": entries}), 204).await;

    let time_ms = now_ms() - 120_000;
    let mut values = Vec::new();
    for (at, site) in (time_ms..).zip(["www", "www", "www", "wiki", "wiki", "mail"]) {
        let name = format!("{site}@file");
        let line = json!({
            "DownstreamStatus": 200, "RequestMethod": "GET", "RequestPath": "/",
            "RouterName": name, "ServiceName": name,
        });
        values.push(json!([format!("{at}000000"), line.to_string()]));
    }
    let streams = json!({"streams": [{"stream": {"service_name": "traefik"}, "values": values}]});
    post_as(&client, "edge", "/loki/api/v1/push", streams).await;

    for (at, requests) in [3, 6, 2].into_iter().enumerate() {
        wait_shown(&client, &format!("/applications/{at}/requests"), json!(requests)).await;
    }
    let shown = client.get_json("", JSON_PATH, &[]).await;
    let days = shown["traffic"]["requests"].as_array().expect("days");
    assert_eq!(days.iter().filter_map(Value::as_f64).sum::<f64>(), 6.0);
}

#[tokio::test]
async fn the_traffic_counts_a_proxy_and_the_programs_behind_it_once() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let routed = |site: &str| {
        json!({"DownstreamStatus": 200, "RequestMethod": "GET", "RequestPath": "/", "ServiceName": site}).to_string()
    };
    // Each has a request in each of these seconds. `gunicorn` is behind Traefik, and `web` behind nginx.
    let logs = [
        ("edge", "traefik", routed("shop@file"), 0..300),
        ("edge", "traefik", routed("mirror@file"), 0..1800),
        ("shop", "gunicorn", "GET / 200 8ms".into(), 0..300),
        ("infra", "nginx", "GET / 200 9ms".into(), 86_400..87_000),
        ("infra", "nginx", "GET /site.css 200 1ms".into(), 86_400..87_000),
        ("events", "web", "GET / 200 8ms".into(), 86_400..87_000),
        ("wiki", "wiki", "GET / 200 8ms".into(), 90_000..90_450),
    ];
    let start = (now_ms() / 86_400_000 - 3) * 86_400 + 600;
    let mut entries = Vec::new();
    for (tenant, name, line, seconds) in logs {
        let values = Vec::from_iter(seconds.map(|second| json!([format!("{}000000001", start + second), line])));
        let streams = json!({"streams": [{"stream": {"service_name": name}, "values": values}]});
        post_as(&client, tenant, "/loki/api/v1/push", streams).await;
        entries.push(json!({"tenant": tenant, "application": name, "name": name}));
    }
    entries.dedup();
    check(&client, "PUT", PAGE_API, json!({"title": "Sites", "applications": entries}), 204).await;

    for (at, requests) in [2100, 300, 1200, 600, 450].into_iter().enumerate() {
        wait_shown(&client, &format!("/applications/{at}/requests"), json!(requests)).await;
    }
    wait_until("each request counts once", async || {
        let shown = client.get_json("", JSON_PATH, &[]).await;
        let days = shown["traffic"]["requests"].as_array().expect("days");
        Vec::from_iter(days.iter().filter_map(Value::as_f64)) == [2100.0, 1200.0 + 450.0]
    })
    .await;
}

#[tokio::test]
async fn a_renamed_service_keeps_its_entry_and_its_objective() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let changes_path = "/api/v1/ouro/services/changes";
    let service = json!({"requests": {"source": "lines", "tenant": "edge", "applications": ["proxy"]}});
    post_as(&client, "", changes_path, json!({"tenant": "team", "services": {"www": service}})).await;
    let objective = json!({"percent": 99.5, "days": 7});
    post_as(&client, "team", "/api/v1/ouro/objectives", json!({"application": "www", "objective": objective})).await;
    let entry = json!({"tenant": "team", "application": "www", "name": "Website"});
    check(&client, "PUT", PAGE_API, json!({"title": "Sites", "applications": [entry]}), 204).await;

    // Its tenant has no rows, and is offered nevertheless.
    let session = client.get_json("", "/api/v1/ouro/session", &[]).await;
    assert!(session["tenants"].as_array().expect("a list").iter().any(|tenant| tenant["name"] == "team"), "{session}");

    post_as(&client, "", changes_path, json!({"tenant": "team", "services": {"www": null, "site": service}})).await;
    push_requests(&client, "edge", "proxy", 200).await;
    wait_shown(&client, "/applications/0/requests", json!(60)).await;
    wait_shown(&client, "/applications/0/state", json!("operational")).await;
    let objectives = client.get_json("team", "/api/v1/ouro/objectives", &[]).await;
    assert_eq!(objectives["objectives"], json!({"site": objective}));
}

#[tokio::test]
async fn a_page_needs_the_rights_for_each_tenant() {
    let mut home = new_home("");
    let process = home.start();
    let both = page_of(&TENANTS);
    check(&process.client(), "PUT", PAGE_API, &both, 204).await;
    let proxied = process.client().send("DELETE", PAGE_API, &[("x-scope-orgid", "secret-a")], "").await;
    proxied.expect("an answer").assert_status("a tenant behind a proxy", 403, &[]);
    process.kill();
    home.write_test_settings(TOKEN_SETTINGS);
    let process = home.start();
    let visitor = process.client();
    wait_hidden(&visitor).await;

    let admin_secret = admin_token(home.data()).await;
    let admin = visitor.with_token(&admin_secret);
    let owner_secret = create_token(&admin, "secret-a", &["read", "manage"], None).await;
    let owner = visitor.with_token(&owner_secret);
    let own = page_of(&TENANTS[..1]);
    for (method, path, body) in [
        ("GET", PAGE_API, &Value::Null),
        ("DELETE", PAGE_API, &Value::Null),
        ("PUT", PAGE_API, &own),
        ("PUT", NOTICE_API, &json!({"text": "a"})),
        ("PUT", "/api/v1/ouro/status-pages/new", &both),
        ("POST", "/api/v1/ouro/status-page/preview", &both),
    ] {
        assert!(!check(&owner, method, path, body, 403).await.text.contains("secret-b"));
    }
    assert_eq!(owner.get_text("/api/v1/ouro/status-pages").await, "[]");

    // The manager of one tenant finds a public page, and takes only that tenant off it.
    check(&admin, "PUT", PAGE_API, &both, 204).await;
    let listed = owner.get_text("/api/v1/ouro/status-pages").await;
    assert!(listed.contains(r#""is_foreign":true"#) && !listed.contains("secret"), "{listed}");
    check(&owner, "DELETE", &format!("{PAGE_API}?only_own_tenants=true"), "", 204).await;
    wait_shown(&visitor, "/applications/0/name", json!("Docs")).await;
    assert_eq!(owner.get_text("/api/v1/ouro/status-pages").await, "[]");

    check(&admin, "DELETE", PAGE_API, "", 204).await;
    wait_hidden(&visitor).await;

    for rights in [["read", "edit"], ["write", "manage"]] {
        let other = visitor.with_token(&create_token(&admin, "secret-a", &rights, None).await);
        check(&other, "PUT", PAGE_API, &own, 403).await;
    }
    for (body, status) in [("{", 400), ("[]", 400), (r#"{"title": "a"}"#, 400), (&" ".repeat(300_000), 413)] {
        check(&owner, "PUT", PAGE_API, body, status).await;
    }
    for (suffix, status) in [("", 204), ("%2F..", 400), ("2", 204), ("3", 204), ("4", 400)] {
        check(&owner, "PUT", &format!("{PAGE_API}{suffix}"), &own, status).await;
    }
    check(&visitor, "GET", PAGE_PATH, "", 200).await;

    let owner_id = owner_secret.split('_').nth(1).expect("an id");
    check(&admin, "DELETE", &format!("/api/v1/ouro/people/{owner_id}/creations?keep=status.python2"), "", 200).await;
    wait_hidden(&visitor).await;
    check(&visitor, "GET", "/status/python2", "", 200).await;
    let guest = visitor.with_token(&create_token(&admin, "secret-a", &["read", "manage"], Some("1h")).await);
    check(&guest, "PUT", PAGE_API, &own, 204).await;
    check(&visitor, "GET", PAGE_PATH, "", 200).await;
    assert!(admin.get_json("", PAGE_API, &[]).await["expires"].is_u64(), "it ends with the token");

    process.kill();
    home.write_test_settings(&format!("{TOKEN_SETTINGS}\n[web]\npublic_links = false\n"));
    let process = home.start();
    wait_hidden(&process.client()).await;
    check(&process.client().with_token(&admin_secret), "PUT", PAGE_API, &own, 403).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_queriers_serve_a_page_and_its_notice_without_the_store() {
    let s3 = S3Server::start();
    let settings = s3_settings(&s3).replace("[objects]\n", "").replace("\"2s\"", "\"1s\"");
    let objects = settings.split("[ingester").next().map(String::from);
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let cluster = new_cluster(ClusterSpec {
        roles,
        objects,
        placement: "replicas = 1\ninterval = '200ms'",
        ..ClusterSpec::default()
    });
    let mut running = cluster.start_all().await;
    let [first, second] = ["querier-0", "querier-1"].map(|name| cluster.client(name));
    wait_hidden(&second).await;
    wait_until("the queriers know each other", async || first.get_text("/ring").await.contains("querier-1")).await;
    check(&first, "PUT", PAGE_API, page_of(&TENANTS), 204).await;
    wait_shown(&second, "/is_stale", json!(false)).await;
    wait_until("only one querier reads the page", async || {
        let reads = r#"ouro_job_subjects{name="page_history"}"#;
        first.read_metric(reads).await + second.read_metric(reads).await == 2.0
    })
    .await;

    // The refresh goes on meanwhile, with a few requests.
    let queries = second.read_metric("ouro_queries_total").await;
    s3.take_requests();
    for number in 0..100 {
        check(&second, "GET", &format!("{PAGE_PATH}?{number}"), "", 200).await;
        check(&second, "GET", &format!("/status/{number}"), "", 404).await;
    }
    assert!(s3.take_requests().len() < 100 && second.read_metric("ouro_queries_total").await < queries + 100.0);
    let badge = check(&first, "GET", "/status/python/badge.svg", "", 200).await;
    let tag = [("if-none-match", badge.header("etag").expect("a tag"))];
    assert_eq!(second.send("GET", "/status/python/badge.svg", &tag, "").await.expect("an answer").status, 304);

    s3.inject(FaultRule::always(S3Fault::Unavailable));
    check(&first, "PUT", NOTICE_API, json!({"text": "The bucket is away"}), 204).await;
    wait_shown(&second, "/notice/text", json!("The bucket is away")).await;
    running.remove("ingester-0").expect("it runs").kill();
    check(&first, "PUT", NOTICE_API, json!({"text": "We are on it"}), 202).await;
    let local_copy = cluster.data_folder("querier-1").join("status-pages.json");
    wait_until("the notice is on disk", async || {
        std::fs::read_to_string(&local_copy).is_ok_and(|json| json.contains("on it"))
    })
    .await;
    running.remove("querier-1").expect("it runs").kill();
    cluster.start(&mut running, "querier-1");
    let second = cluster.client("querier-1");
    wait_shown(&second, "/notice/text", json!("We are on it")).await;
    running.remove("querier-0").expect("it runs").kill();
    wait_shown(&second, "/is_stale", json!(true)).await;
    check_no_secret(&second).await;

    s3.heal();
    cluster.start(&mut running, "ingester-0");
    // Without its file, a querier can get the notice only from the store.
    std::fs::remove_file(cluster.data_folder("querier-0").join("status-pages.json")).expect("removed");
    cluster.start(&mut running, "querier-0");
    wait_shown(&cluster.client("querier-0"), "/notice/text", json!("We are on it")).await;
}
