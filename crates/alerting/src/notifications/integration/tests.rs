//! Sends to a receiver on a local port. `tests/real` compares the bodies with those of Alertmanager.

mod services;

use crate::notifications::{
    ConfigSource, DispatchState, NotificationConfig, PlannedNotification, PostedAlert, SendOptions, send_notification,
};
use axum::http::{HeaderMap, StatusCode, Uri};
use ipnet::IpNet;
use std::sync::mpsc;
use std::time::Duration;

/// Starts a receiver that answers with the status in the path. Returns its port, and each request as a text.
async fn start_receiver() -> (u16, mpsc::Receiver<String>) {
    let (sender, requests) = mpsc::channel();
    let answer = async move |uri: Uri, headers: HeaderMap, body: String| {
        sender.send(format!("{headers:?} {body}")).expect("the test runs");
        (uri.path()[1..4].parse::<StatusCode>().expect("a status"), uri.to_string())
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(answer)).await });
    (port, requests)
}

fn config_text(integration: &str) -> String {
    format!("templates: ['*.tmpl']\nroute: {{receiver: r, group_wait: 0s}}\nreceivers: [{{name: r, {integration}}}]")
}

fn plan_one(config: &NotificationConfig) -> PlannedNotification {
    let mut alert = PostedAlert::with_labels("alertname=Down,app=<!channel>");
    alert.annotations.insert("summary".into(), "It is down\r\nBcc: x@example.org".into());
    let mut state = DispatchState::default();
    state.post(vec![alert], config, 1, 1000);
    state.plan(config, &[], 1, 1000).remove(0)
}

async fn send(config: &NotificationConfig, allowed_networks: &[IpNet]) -> Result<(), String> {
    let options = SendOptions { tenant: "shop", external_url: "", allowed_networks, timeout: Duration::from_secs(60) };
    send_notification(config, &plan_one(config), options).await.map_err(|error| error.to_string())
}

#[tokio::test]
async fn the_operators_receivers_use_files() {
    let (port, requests) = start_receiver().await;
    let folder = tempfile::tempdir().expect("a folder");
    let url = format!("http://127.0.0.1:{port}/200");
    for (name, text) in [("url", &*url), ("key", "hush\n"), ("a.tmpl", r#"{{ define "__alertmanager" }}Ours{{ end }}"#)]
    {
        std::fs::write(folder.path().join(name), text).expect("written");
    }
    for (integration, words) in [
        (
            "webhook_configs: [{url_file: url, http_config: {bearer_token_file: key}}]",
            ["Bearer hush", r#""version":"4""#],
        ),
        ("slack_configs: [{api_url_file: url}]", [r#""username":"Ours""#, "Labels: app=&lt;!channel&gt;"]),
        (
            &format!("pagerduty_configs: [{{url: '{url}', routing_key_file: key}}]"),
            [r#"_key":"hush""#, "[FIRING:1] Down"],
        ),
    ] {
        let config =
            NotificationConfig::parse(&config_text(integration), ConfigSource::Operator { folder: folder.path() });
        assert_eq!(send(&config.expect("valid"), &[]).await, Ok(()));
        let request = requests.try_recv().expect("a request");
        assert!(words.iter().all(|word| request.contains(word)) && !request.contains("error expanding"), "{request}");
    }
}

#[tokio::test]
async fn receivers_of_tenants_reach_only_allowed_networks() {
    let (port, requests) = start_receiver().await;
    let webhook = |host: &str, status: u16| format!("webhook_configs: [{{url: 'http://{host}:{port}/{status}/hush'}}]");
    let config = |integration: String| NotificationConfig::of_tenant(&config_text(&integration)).expect("valid");
    let mail = format!("email_configs: [{{from: a@example.org, to: b@example.org, smarthost: 'localhost:{port}'}}]");
    for integration in
        ["localhost", "2130706433", "[::ffff:127.0.0.1]"].map(|host| webhook(host, 200)).into_iter().chain([mail])
    {
        assert!(send(&config(integration), &[]).await.is_err_and(|why| why.contains("allowed_networks")));
    }
    let loopback = ["127.0.0.1/32".parse().expect("a network")];
    assert_eq!(send(&config(webhook("localhost", 200)), &loopback).await, Ok(()));
    let sent = send(&config(webhook("localhost", 404)), &loopback).await;
    assert_eq!(sent, Err("status 404 Not Found: <hidden>".to_owned()));
    assert_eq!(requests.try_iter().count(), 2);
}
