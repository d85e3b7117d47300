//! Tests against a receiver on a local port.

use super::*;
use crate::settings::{AlertmanagerSettings, RequestHeaders};
use axum::Router;
use axum::routing::post;
use http::{HeaderMap, Uri};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// Path, headers and labels of a request.
type ReceivedRequests = Arc<Mutex<Vec<(String, HeaderMap, Vec<BTreeMap<String, String>>)>>>;

fn outgoing(pairs: &[(&str, &str)]) -> PostedAlert {
    let labels = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let (starts_at, ends_at, generator_url) = Default::default();
    PostedAlert { labels, annotations: BTreeMap::new(), starts_at, ends_at, generator_url }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

/// Starts a receiver. Returns its URL and the requests it gets.
async fn receiver() -> (String, ReceivedRequests) {
    let received = ReceivedRequests::default();
    let into = received.clone();
    let take = async move |uri: Uri, headers: HeaderMap, body: axum::body::Bytes| {
        let alerts: Vec<serde_json::Value> = serde_json::from_slice(&body).expect("alerts");
        let labels = alerts.into_iter().map(|alert| serde_json::from_value(alert["labels"].clone()).expect("labels"));
        into.lock().expect("not poisoned").push((uri.path().to_owned(), headers, labels.collect()));
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let routes = Router::new().fallback(post(take));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (format!("http://{address}"), received)
}

/// Sends all queued alerts.
async fn deliver(notifier: &AlertNotifier) {
    for one in notifier.alertmanagers.iter() {
        loop {
            let batches = one.next_batches();
            if batches.is_empty() {
                break;
            }
            futures::future::join_all(batches.iter().map(|batch| one.deliver(batch))).await;
        }
    }
}

fn notifier(one: AlertmanagerSettings, relabel: &str) -> AlertNotifier {
    let alert_relabel_configs = serde_json::from_str(relabel).expect("rules");
    AlertNotifier::new(&RulerSettings { alertmanagers: vec![one], alert_relabel_configs, ..RulerSettings::default() })
        .expect("settings")
}

#[tokio::test]
async fn requests_have_alerts_of_one_tenant() {
    let (url, received) = receiver().await;
    let headers = RequestHeaders(BTreeMap::from([("X-From".to_owned(), "ouro".to_owned())]));
    let settings = AlertmanagerSettings { url: format!("{url}/a/prefix/"), headers, ..Default::default() };
    let notifier = notifier(settings, "[]");
    for n in 0..130 {
        notifier.enqueue(&tenant(["a", "b"][n % 2]), &[outgoing(&[("n", &n.to_string())])]);
    }
    deliver(&notifier).await;
    let mut found: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (path, headers, alerts) in received.lock().expect("not poisoned").iter() {
        assert_eq!(path, "/a/prefix/api/v2/alerts");
        assert_eq!(headers["x-from"], "ouro");
        let numbers = alerts.iter().map(|labels| labels["n"].parse::<usize>().expect("a number"));
        found.entry(headers["x-scope-orgid"].to_str().expect("a text").to_owned()).or_default().extend(numbers);
    }
    // In order and without duplicates.
    let want = |first: usize| (first..130).step_by(2).collect::<Vec<_>>();
    assert_eq!(found, BTreeMap::from([("a".to_owned(), want(0)), ("b".to_owned(), want(1))]));
}

#[tokio::test]
async fn secrets_come_from_files_and_a_tenant_header_can_be_set() {
    let (url, received) = receiver().await;
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("secret");
    let base = AlertmanagerSettings { url, ..Default::default() };
    let headers = RequestHeaders(BTreeMap::from([("X-Scope-OrgID".to_owned(), "all".to_owned())]));
    let keys = serde_json::json!({"authorization": {"type": "Key", "credentials_file": file}});
    let http_config = serde_json::from_value(keys).expect("valid");
    for (settings, secret, authorization, org) in [
        (AlertmanagerSettings { http_config, ..base.clone() }, "k", "Key k", "a"),
        (AlertmanagerSettings { bearer_token_file: file.clone(), ..base.clone() }, "t1\n", "Bearer t1", "a"),
        (AlertmanagerSettings { bearer_token_file: file.clone(), headers, ..base.clone() }, "t2", "Bearer t2", "all"),
        (AlertmanagerSettings { user: "u".into(), password_file: file.clone(), ..base }, "p\n", "Basic dTpw", "a"),
    ] {
        std::fs::write(&file, secret).expect("written");
        let notifier = notifier(settings, "[]");
        notifier.enqueue(&tenant("a"), &[outgoing(&[("n", "1")])]);
        deliver(&notifier).await;
        let (_, headers, _) = received.lock().expect("not poisoned").pop().expect("a request");
        assert_eq!(headers["authorization"], authorization);
        assert_eq!(headers["x-scope-orgid"], org);
    }
}

#[tokio::test]
async fn alerts_are_relabeled_before_they_are_sent() {
    let (url, received) = receiver().await;
    let own = r#"[{"source_labels": ["team"], "target_label": "owner"}]"#;
    let alert_relabel_configs = serde_json::from_str(own).expect("rules");
    let all = r#"[{"source_labels": ["severity"], "regex": "info", "action": "drop"}, {"regex": "replica", "action": "labeldrop"}]"#;
    let notifier = notifier(AlertmanagerSettings { url, alert_relabel_configs, ..Default::default() }, all);
    let alert = outgoing(&[("alertname", "A"), ("replica", "1"), ("severity", "page"), ("team", "t")]);
    notifier.enqueue(&tenant("a"), &[outgoing(&[("alertname", "B"), ("severity", "info")]), alert]);
    deliver(&notifier).await;
    let want = outgoing(&[("alertname", "A"), ("owner", "t"), ("severity", "page"), ("team", "t")]).labels;
    assert_eq!(received.lock().expect("not poisoned")[0].2, [want]);
}

#[test]
fn a_tenant_that_fills_a_queue_loses_only_its_own_alerts() {
    // A control character counts as six bytes, so each large alert has 20 MiB.
    for (queue, text_bytes, kept) in [(4, 1, 3), (100, (20 << 20) / 6, 3)] {
        let settings = AlertmanagerSettings { url: "http://unused".into(), queue, ..Default::default() };
        let notifier = notifier(settings, "[]");
        notifier.enqueue(&tenant("a"), &[outgoing(&[("n", "1")])]);
        notifier.enqueue(&tenant("b"), &vec![outgoing(&[("n", &"\0".repeat(text_bytes))]); 5]);
        let batches = notifier.alertmanagers[0].next_batches();
        assert_eq!(Vec::from_iter(batches.iter().map(|(_, alerts)| alerts.len())), [1, kept]);
    }
}

#[test]
fn queues_are_bounded_and_keep_the_newest() {
    let settings = AlertmanagerSettings { url: "http://u:hush@127.0.0.1:1/".into(), queue: 3, ..Default::default() };
    let notifier = notifier(settings, "[]");
    notifier.enqueue(&tenant("a"), &(0..5).map(|n| outgoing(&[("n", &n.to_string())])).collect::<Vec<_>>());
    let one = &notifier.alertmanagers[0];
    let [(_, alerts)] = &one.next_batches()[..] else { panic!("one batch") };
    let numbers: Vec<&str> = alerts.iter().map(|alert| alert.labels["n"].as_str()).collect();
    assert_eq!(numbers, ["2", "3", "4"]);
    let mut meters = Exposition::default();
    notifier.write_metrics(&mut meters);
    let meters = meters.to_text();
    assert!(meters.contains(r#"outcome="dropped"} 2"#) && !meters.contains("hush"), "{meters}");
}

#[test]
fn invalid_settings_are_rejected() {
    for (url, ca) in [("http://", ""), ("http://h", "/nowhere/ca.crt")] {
        let one = AlertmanagerSettings { url: url.into(), ca: ca.into(), ..Default::default() };
        assert!(
            AlertNotifier::new(&RulerSettings { alertmanagers: vec![one], ..RulerSettings::default() }).is_err(),
            "{url} {ca}"
        );
    }
}
