//! Who is told of an outage. The tests post its alerts themselves, so judging is off.

use crate::{new_cluster, new_home};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use model::{Role, lock};
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token, revoke_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};

const PATH: &str = "/api/v1/alerts/subscriptions";
const ALERTS_PATH: &str = "/alertmanager/api/v2/alerts";
const SETTINGS: &str = "ruler.health.enabled = false\nruler.notifications.allowed_networks = [\"127.0.0.1/32\"]\n";
const KEY_SETTING: &str = "ruler.notifications.encryption_key = \"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\"\n";

/// Notes the path and a description of each message.
#[derive(Clone)]
pub struct TestWebhook {
    pub url: String,
    describe: fn(&Value) -> Option<String>,
    messages: Arc<Mutex<Vec<String>>>,
}

impl TestWebhook {
    /// Notes the application of each outage.
    async fn start() -> TestWebhook {
        TestWebhook::start_with(|body| body["commonLabels"]["service_name"].as_str().map(str::to_owned)).await
    }

    pub async fn start_with(describe: fn(&Value) -> Option<String>) -> TestWebhook {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let webhook = TestWebhook { url, describe, messages: Arc::default() };
        let served = webhook.clone();
        let service = hyper::service::service_fn(move |request| served.clone().receive(request));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = hyper::server::conn::http1::Builder::new();
                tokio::spawn(server.serve_connection(TokioIo::new(stream), service.clone()));
            }
        });
        webhook
    }

    async fn receive(self, request: http::Request<Incoming>) -> hyper::Result<http::Response<String>> {
        let (head, body) = request.into_parts();
        let body: Value = serde_json::from_slice(&body.collect().await?.to_bytes()).expect("JSON");
        if let Some(description) = (self.describe)(&body) {
            lock(&self.messages).push(format!("{} {description}", head.uri.path()));
        }
        Ok(http::Response::default())
    }

    fn subscription(&self, path: &str) -> Value {
        subscription("webhook", &format!("{}{path}", self.url))
    }

    pub async fn expect_messages(&self, sorted: &[&str]) {
        wait_until("the messages arrive", async || lock(&self.messages).len() >= sorted.len()).await;
        let mut messages = std::mem::take(&mut *lock(&self.messages));
        messages.sort();
        assert_eq!(messages, sorted);
    }
}

pub fn subscription(kind: &str, target: &str) -> Value {
    json!({"destination": {"kind": kind, "target": target}})
}

async fn call(client: &TestClient, method: &str, path: &str, body: &Value) -> ClientResponse {
    client.send(method, path, &[], body.to_string()).await.expect("an answer")
}

/// Waits for members that are still starting.
pub async fn post(client: &TestClient, path: &str, body: Value) {
    wait_until(path, async || {
        let answer = call(client, "POST", path, &body).await;
        assert!(answer.status < 300 || answer.status == 503, "{path}: {}", answer.text);
        answer.status != 503
    })
    .await;
}

async fn list(client: &TestClient) -> Vec<Value> {
    client.get_json("", PATH, &[]).await["subscriptions"].as_array().expect("a list").clone()
}

async fn begin_outage(client: &TestClient, application: &str) {
    let labels = json!({"alertname": "ApplicationBroken", "service_name": application, "outage": application});
    post(client, ALERTS_PATH, json!([{"labels": labels, "startsAt": "2020-01-01T00:00:00Z"}])).await;
}

#[tokio::test]
async fn subscribers_are_told_once_and_only_while_they_have_access() {
    let webhook = TestWebhook::start().await;
    let roles = &[(Role::Ingester, 1), (Role::Querier, 1), (Role::Ruler, 1)];
    let settings = format!("{TOKEN_SETTINGS}{SETTINGS}");
    let role_settings = &Role::ALL.map(|role| (role, settings.as_str()));
    let cluster = new_cluster(ClusterSpec { roles, role_settings, placement: "replicas = 1", ..Default::default() });
    let _running = cluster.start_all().await;
    let admin = cluster.querier_client().with_token(&admin_token(&cluster.data_folder("ingester-0")).await);
    let manager = admin.with_token(&create_token(&admin, "a", &["read", "manage"], None).await);
    let stranger = admin.with_token(&create_token(&admin, "b", &["read", "manage"], None).await);
    post(&stranger, PATH, webhook.subscription("/stranger")).await;

    let key = create_token(&admin, "a", &["read", "edit"], None).await;
    let ada = admin.with_token(&key);
    let bob = admin.with_token(&create_token(&admin, "a", &["read", "edit"], None).await);
    let blind = admin.with_token(&create_token(&admin, "a", &["edit"], None).await);
    call(&blind, "POST", PATH, &webhook.subscription("/blind")).await.assert_status("edit alone", 403, &["read"]);
    for (client, path) in [(&ada, "/ada"), (&bob, "/chat"), (&manager, "/chat")] {
        post(client, PATH, webhook.subscription(path)).await;
    }

    let own_path = format!("{PATH}/{}", list(&ada).await[0]["id"].as_str().expect("an id"));
    let switch_path = format!("{own_path}/switch");
    post(&ada, &switch_path, json!({"application": "shop", "is_on": true})).await;
    let off = json!({"is_on": false});
    for (client, method, path) in [
        (&bob, "DELETE", &own_path),
        (&bob, "DELETE", &format!("{PATH}/all")),
        (&stranger, "DELETE", &own_path),
        (&manager, "POST", &switch_path),
    ] {
        call(client, method, path, &off).await.assert_status(path, 404, &[]);
    }
    assert_eq!([list(&bob).await.len(), list(&stranger).await.len(), list(&manager).await.len()], [1, 1, 3]);
    assert!(!manager.get_text(PATH).await.contains("127.0.0.1"));

    // Only a ruler can tell that a link is wrong.
    let guessed = call(&cluster.querier_client(), "POST", "/api/v1/alerts/unsubscribe?tenant=a&key=0", &off).await;
    guessed.assert_status("a guessed link", 404, &["no subscription"]);

    let matcher = json!({"name": "service_name", "value": "quiet", "isRegex": false});
    post(&ada, "/alertmanager/api/v2/silences", json!({"matchers": [matcher], "endsAt": "2999-01-01T00:00:00Z"})).await;
    begin_outage(&manager, "quiet").await;
    begin_outage(&manager, "shop").await;
    webhook.expect_messages(&["/ada shop", "/chat shop"]).await;

    assert_eq!(revoke_token(&admin, &key).await, 204);
    wait_until("the ruler knows of the revocation", async || list(&manager).await.len() == 2).await;
    begin_outage(&manager, "wiki").await;
    webhook.expect_messages(&["/chat wiki"]).await;
    begin_outage(&stranger, "blog").await;
    webhook.expect_messages(&["/stranger blog"]).await;
}

#[tokio::test]
async fn subscriptions_are_encrypted_and_outlast_a_missing_key() {
    let webhook = TestWebhook::start().await;
    let with_key = format!("{SETTINGS}{KEY_SETTING}");
    let mut home = new_home(&with_key);
    let process = home.start();
    let receiver = json!({"name": "team", "webhook_configs": [{"url": format!("{}/team", webhook.url)}]});
    let config = json!({"route": {"receiver": "team"}, "receivers": [receiver]});
    post(&process.client(), "/api/v1/alerts", json!({"alertmanager_config": config.to_string()})).await;
    post(&process.client(), PATH, subscription("receiver", "team")).await;
    post(&process.client(), PATH, webhook.subscription("/hush")).await;
    process.kill();

    home.write_test_settings(SETTINGS);
    let process = home.start();
    let refused = call(&process.client(), "POST", PATH, &webhook.subscription("/new")).await;
    refused.assert_status("without the key", 422, &["subscriptions cannot be read"]);
    process.kill();

    home.write_test_settings(&with_key);
    let process = home.start();
    begin_outage(&process.client(), "shop").await;
    webhook.expect_messages(&["/hush shop", "/team shop"]).await;
}

#[tokio::test]
async fn invalid_subscriptions_are_refused() {
    let webhook = TestWebhook::start().await;
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let with = |key: &str, value: String| json!({"destination": webhook.subscription("/")["destination"], key: value});
    for (body, status, words) in [
        (json!({}), 400, "destination"),
        (subscription("pigeon", "a"), 400, "unknown variant"),
        (subscription("mail", "a@example.org"), 400, "no mail server"),
        (subscription("mail", "a@example.org, b@example.org"), 400, "one mail address"),
        (subscription("receiver", "nobody"), 400, "no receiver"),
        (webhook.subscription("/"), 400, "private"),
        (with("base_url", "some words".into()), 400, "base_url"),
        (with("application", "a".repeat(5000)), 400, "whole tenant"),
        (with("application", "a".repeat(9000)), 413, "limit"),
    ] {
        call(&client, "POST", PATH, &body).await.assert_status(words, status, &[words]);
    }
    assert!(list(&client).await.is_empty());
}

#[tokio::test]
async fn a_destination_is_told_once_that_its_subscription_has_ended() {
    let webhook = TestWebhook::start_with(|body| body["commonLabels"]["alertname"].as_str().map(str::to_owned)).await;
    let home = new_home(&format!("{TOKEN_SETTINGS}{SETTINGS}"));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let manager = admin.with_token(&create_token(&admin, "a", &["read", "manage"], None).await);

    for (path, is_revoked) in [("/ada", true), ("/bob", true), ("/eve", false)] {
        let key = create_token(&admin, "a", &["read", "edit"], None).await;
        let owner = admin.with_token(&key);
        post(&owner, PATH, webhook.subscription(path)).await;
        webhook.expect_messages(&[&format!("{path} TestNotification")]).await;

        if is_revoked {
            assert_eq!(revoke_token(&admin, &key).await, 204);
        } else {
            let own_path = format!("{PATH}/{}", list(&owner).await[0]["id"].as_str().expect("an id"));
            assert_eq!(call(&manager, "DELETE", &own_path, &Value::Null).await.status, 204);
        }
        webhook.expect_messages(&[&format!("{path} SubscriptionEnded")]).await;
    }
}

/// Notes each link of an outage or a test up to its page.
fn describe_links(body: &Value) -> Option<String> {
    let alert = &body["alerts"][0];
    let links = [&body["externalURL"], &alert["generatorURL"], &alert["annotations"]["link"]];
    let links = links.map(|link| link.as_str().unwrap_or_default().split('?').next().unwrap_or_default());
    Some(links.join(" ").trim().to_owned())
}

#[tokio::test]
async fn links_in_webhooks_are_absolute() {
    let webhook = TestWebhook::start_with(describe_links).await;
    for public_url in ["", "https://ouro.example.org"] {
        let home = new_home(&format!("{SETTINGS}access.public_url = {public_url:?}\n"));
        let process = home.start();
        let client = process.client();
        let own = if public_url.is_empty() { process.url.as_str() } else { public_url };
        let given = if public_url.is_empty() { "http://given.example.org" } else { public_url };

        let mut with_url = webhook.subscription("/a");
        with_url["base_url"] = json!(given);
        post(&client, PATH, with_url).await;
        post(&client, PATH, webhook.subscription("/b")).await;
        webhook.expect_messages(&[&format!("/a {own}"), &format!("/b {own}")]).await;

        let labels = json!({"alertname": "ApplicationBroken", "service_name": "shop", "outage": "1"});
        let annotations = json!({"link": "/ui/?a"});
        let alert = json!({"labels": labels, "annotations": annotations, "generatorURL": "/ui/?a", "startsAt": "2020-01-01T00:00:00Z"});
        post(&client, ALERTS_PATH, json!([alert])).await;
        let messages = [format!("/a {given} {given}/ui/ {given}/ui/"), format!("/b {own} {own}/ui/ {own}/ui/")];
        webhook.expect_messages(&[&messages[0], &messages[1]]).await;
    }
}
