//! A site behind a shared proxy is counted once, and its own tenant gets its figures without the proxy's lines.

use crate::new_home;
use crate::subscriptions::{TestWebhook, subscription};
use integrity::usage_reports::format_day;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::{Value, json};
use std::ops::Range;

const CHANGES_PATH: &str = "/api/v1/ouro/services/changes";
const SERVICES_PATH: &str = "/api/v1/ouro/services";
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 1440 * MINUTE_MS;

/// Sends one row in each of some minutes after `start_ms`.
struct MinuteSender {
    client: TestClient,
    start_ms: i64,
}

async fn post(client: &TestClient, tenant: &str, path: &str, body: Value) -> ClientResponse {
    let mut headers = vec![("content-type", "application/json")];
    if !tenant.is_empty() {
        headers.push(("x-scope-orgid", tenant));
    }
    client.send("POST", path, &headers, body.to_string()).await.expect("an answer")
}

impl MinuteSender {
    fn time_of(&self, minute: i64) -> i64 {
        self.start_ms + minute * MINUTE_MS + 20_000
    }

    async fn push_lines(&self, tenant: &str, application: &str, minutes: Range<i64>, line: &str) {
        let values = Vec::from_iter(minutes.map(|minute| json!([format!("{}000000", self.time_of(minute)), line])));
        let body = json!({"streams": [{"stream": {"service_name": application}, "values": values}]});
        post(&self.client, tenant, LOKI_PUSH_PATH, body).await.assert_status("lines", 204, &[]);
    }

    async fn push_series(&self, labels: &[(&str, &str)], minutes: Range<i64>, value: fn(i64) -> i64) {
        let samples = Vec::from_iter(minutes.map(|minute| (self.time_of(minute), value(minute) as f64)));
        let body = encoding::snappy::compress(&encode_v1(&[WriteSeries::new(labels, &samples)]));
        let answer = self.client.send("POST", REMOTE_WRITE_PATH, &[("x-scope-orgid", "edge")], body).await;
        answer.expect("an answer").assert_status("samples", 204, &[]);
    }

    /// Returns the requests of a project with these tenants, and the doubts of its draft.
    async fn draft(&self, tenants: &[&str]) -> (String, String) {
        let month = &format_day(self.start_ms / DAY_MS)[..7];
        let definition = json!({"month": month, "title": "Thanks", "projects": [{"name": "All", "tenants": tenants}]});
        let answer = post(&self.client, "", "/api/v1/ouro/reports/draft", definition).await;
        let draft: Value = serde_json::from_str(&answer.text).expect(&answer.text);
        let mut rows = draft["csv"].as_str().expect("a file").lines().map(|row| row.split(','));
        let column = rows.next().and_then(|mut names| names.position(|name| name == "requests")).expect("a column");
        (
            rows.next().and_then(|mut values| values.nth(column)).expect("a value").to_owned(),
            draft["doubts"].to_string(),
        )
    }
}

/// Without a backend, Traefik names only the router.
fn proxy_line(status: u16, path: &str) -> String {
    let mut line =
        json!({"DownstreamStatus": status, "RequestMethod": "GET", "RequestPath": path, "RouterName": "www@file"});
    if status != 503 {
        line["ServiceName"] = json!("shop@file");
    }
    line.to_string()
}

fn declare_www(tenant: &str, site: &str) -> Value {
    let requests = json!({"source": "lines", "tenant": "edge", "sites": [site]});
    let probe = json!({"tenant": "edge", "targets": ["https://example.org/"]});
    json!({"tenant": tenant, "services": {"www": {"requests": requests, "probe": probe}}})
}

#[tokio::test]
async fn a_site_at_a_shared_proxy_counts_once() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let team = admin.with_token(&create_token(&admin, "team", &["read", "manage"], None).await);
    let sender = MinuteSender { client: admin.clone(), start_ms: (now_ms() / DAY_MS - 1) * DAY_MS + 600 * MINUTE_MS };

    // The site has no backend for ten minutes, and cannot be reached for five more.
    sender.push_lines("edge", "traefik", 0..30, &proxy_line(200, "/")).await;
    sender.push_lines("edge", "traefik", 30..40, &proxy_line(503, "/")).await;
    sender.push_lines("edge", "traefik", 0..50, &proxy_line(200, "/healthz")).await;
    let counter =
        [("__name__", "traefik_service_request_duration_seconds_count"), ("service", "shop@file"), ("code", "200")];
    sender.push_series(&counter, 0..31, |minute| minute).await;
    let probe = [("__name__", "probe_success"), ("service_name", "shop"), ("instance", "https://example.org/")];
    sender.push_series(&probe, 0..50, |minute| i64::from(!(30..45).contains(&minute))).await;
    sender.push_lines("team", "django", 0..30, "GET / 200 9ms").await;
    admin.flush().await;

    wait_until("both tenants are counted", async || sender.draft(&["edge", "team"]).await.0 == "70").await;
    assert!(sender.draft(&["edge", "team"]).await.1.contains("adds up the requests of"));
    let mut proposed = Value::Null;
    wait_until("the proxy's lines are proposed", async || {
        proposed = admin.get_json("edge", &format!("{SERVICES_PATH}/candidates"), &[]).await["sites"][0].take();
        proposed["sources"][1]["yesterday"]["requests"] == 30
    })
    .await;
    assert_eq!(proposed["proposal"], declare_www("team", "www@file")["services"]["www"]);
    assert_eq!(sender.draft(&["edge"]).await, ("40".into(), "[]".into()));

    // Only a manager of the proxy's tenant can give its figures away.
    post(&team, "", CHANGES_PATH, declare_www("team", "www@file")).await.assert_status(
        "a foreign source",
        403,
        &["edge"],
    );
    let grants =
        json!({"name": "brief", "tenants": ["team", "edge"], "rights": ["read", "manage"], "expires_in": "1h"});
    let created = post(&admin, "", "/api/v1/ouro/tokens", grants).await.text;
    let created: Value = serde_json::from_str(&created).expect(&created);
    let brief = admin.with_token(created["token"].as_str().expect("a token"));
    post(&brief, "", CHANGES_PATH, declare_www("team", "www@file")).await.assert_status(
        "a brief token",
        403,
        &["expiry"],
    );
    post(&admin, "", CHANGES_PATH, declare_www("team", "www@file")).await.assert_status("a service", 204, &[]);
    post(&team, "", CHANGES_PATH, declare_www("team", "www@file")).await.assert_status("the same source", 204, &[]);
    post(&team, "", CHANGES_PATH, declare_www("team", "other@file")).await.assert_status(
        "another site",
        403,
        &["edge"],
    );
    post(&team, "", CHANGES_PATH, declare_www("edge", "www@file")).await.assert_status("another tenant", 403, &[]);

    let day = team.get_json("team", SERVICES_PATH, &[]).await["services"][0]["yesterday"].take();
    let found = ["requests", "failed_requests", "known_seconds", "unavailable_seconds"].map(|name| day[name].as_f64());
    assert_eq!(found, [40.0, 10.0, 3000.0, 900.0].map(Some));
    for tenants in [&["team"][..], &["edge", "team"]] {
        let (requests, doubts) = sender.draft(tenants).await;
        assert!(requests == "40" && doubts.contains("django are left out"), "{requests} {doubts}");
    }

    // The next tenant of that name gives nothing away.
    post(&admin, "edge", "/compactor/delete_tenant", json!({})).await;
    wait_until("the service has no source", async || {
        team.get_json("team", SERVICES_PATH, &[]).await["services"][0]["declaration"] == json!({})
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_page_and_the_budget_of_a_service_follow_its_source() {
    let webhook = TestWebhook::start_with(|body| Some(body["commonLabels"]["service_name"].as_str()?.to_owned())).await;
    let home = new_home("ruler.health.interval = '1s'\nruler.notifications.allowed_networks = ['127.0.0.1/32']\n");
    let process = home.start();
    let sender = MinuteSender { client: process.client(), start_ms: (now_ms() / MINUTE_MS - 40) * MINUTE_MS };
    let client = &sender.client;

    // The application itself sees nothing of the outage.
    sender.push_lines("team", "django", 0..40, "level=info msg=waiting").await;
    sender.push_lines("edge", "traefik", 0..20, &proxy_line(200, "/")).await;
    sender.push_lines("edge", "traefik", 20..40, &proxy_line(503, "/")).await;
    post(client, "", CHANGES_PATH, declare_www("team", "www@file")).await.assert_status("a service", 204, &[]);
    let subscribed =
        post(client, "team", "/api/v1/alerts/subscriptions", subscription("webhook", &format!("{}/chat", webhook.url)))
            .await;
    assert!(subscribed.status < 300, "{}", subscribed.text);
    let objective = json!({"application": "www", "objective": {"percent": 99.9, "days": 30}});
    post(client, "team", "/api/v1/ouro/objectives", objective).await.assert_status("an objective", 204, &[]);
    webhook.expect_messages(&["/chat www"]).await;

    let entries = ["www", "wrong"].map(|name| json!({"tenant": "team", "application": name, "name": name}));
    let page = json!({"title": "Sites", "applications": entries}).to_string();
    let saved = client.send("PUT", "/api/v1/ouro/status-pages/sites", &[], page).await;
    saved.expect("an answer").assert_status("a page", 204, &[]);
    wait_until("the page shows the outage", async || {
        client.get_json("", "/status/sites/status.json", &[]).await["applications"][0]["state"] == "outage"
    })
    .await;
    wait_until("the wrong name is pointed out", async || {
        client.get_text("/api/v1/ouro/status-pages/sites").await.contains("nothing is known of wrong in team")
    })
    .await;
}
