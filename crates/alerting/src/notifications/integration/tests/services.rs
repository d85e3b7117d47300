//! Sends each kind of notification to a stand-in for its service, on a local port.

mod answers;
mod limits;
mod payloads;

use crate::notifications::{
    LabelMap, NotificationConfig, NotificationError, PostedAlert, SendOptions, TrackedAlert, plan_test_notifications,
    send_notification,
};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use serde_json::{Value, json};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// The least configuration of each kind that uses HTTP. `URL` is the stand-in, and all secrets contain `hush`.
const LEAST_FIELDS: [(&str, &str); 14] = [
    ("webhook", "url: URL/hush-path"),
    ("slack", "api_url: URL/hush-path"),
    ("pagerduty", "url: URL/v2/enqueue, routing_key: hush-key"),
    ("discord", "webhook_url: URL/hush-path"),
    ("telegram", "api_url: URL, bot_token: '1:hush-key', chat_id: -100"),
    ("msteams", "webhook_url: URL/hush-path"),
    ("msteamsv2", "webhook_url: URL/hush-path"),
    ("mattermost", "webhook_url: URL/hush-path"),
    ("opsgenie", "api_url: URL, api_key: hush-key"),
    ("pushover", "api_url: URL, token: hush-key, user_key: hush-user"),
    ("wechat", "api_url: URL/cgi-bin/, api_secret: hush-key, corp_id: corp"),
    ("victorops", "api_url: URL/alert/, api_key: hush-key, routing_key: team"),
    ("webex", "api_url: URL, room_id: room, http_config: {authorization: {credentials: hush-key}}"),
    ("rocketchat", "api_url: URL, token: hush-key, token_id: user"),
];

/// A status and a body.
type StandInAnswer = (u16, &'static str);

#[derive(Clone, Copy)]
struct SendCase<'a> {
    kind: &'a str,
    /// Besides the least ones, or in their place after `only `.
    fields: &'a str,
    /// The label `app`, and the annotations `summary` and `description`.
    value: &'a str,
    is_resolved: bool,
    /// To the first requests. Later ones succeed.
    answers: &'a [StandInAnswer],
    attempts: usize,
    may_reach_stand_in: bool,
}

impl<'a> SendCase<'a> {
    fn new(kind: &'a str, fields: &'a str) -> SendCase<'a> {
        SendCase {
            kind,
            fields,
            value: "shop",
            is_resolved: false,
            answers: &[],
            attempts: 1,
            may_reach_stand_in: true,
        }
    }

    /// Returns the outcome of the last attempt, and each request as `{line, headers, body}`.
    async fn run(self) -> (Result<(), NotificationError>, Vec<Value>) {
        let (url, requests) = start_stand_in(self.answers).await;
        let least = LEAST_FIELDS.iter().find(|(kind, _)| *kind == self.kind).map(|(_, fields)| fields);
        let fields = match self.fields.strip_prefix("only ") {
            Some(fields) => fields.to_owned(),
            None => format!("{}, {}", least.expect(self.kind), self.fields),
        };
        let fields = fields.replace("URL", &url);
        let text = format!("route: {{receiver: r}}\nreceivers: [{{name: r, {}_configs: [{{{fields}}}]}}]", self.kind);
        let config = NotificationConfig::of_tenant(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let mut planned = plan_test_notifications(&config, "r", LabelMap::new(), 1000).remove(0);
        planned.firing = [(1, Arc::new(self.alert()))].into();
        if self.is_resolved {
            planned.resolved = std::mem::take(&mut planned.firing);
        }
        let loopback = ["127.0.0.1/32".parse().expect("a network")];
        let mut outcome = Ok(());
        for _ in 0..self.attempts {
            let options = SendOptions {
                tenant: "a_b",
                external_url: "https://ouro.example.org",
                allowed_networks: if self.may_reach_stand_in { &loopback } else { &[] },
                timeout: Duration::from_secs(60),
            };
            outcome = send_notification(&config, &planned, options).await;
        }
        (outcome, requests.try_iter().collect())
    }

    /// Returns the last request, which must succeed.
    async fn request(self) -> Value {
        let (outcome, mut requests) = self.run().await;
        assert!(outcome.is_ok(), "{}: {outcome:?}", self.kind);
        let request = requests.pop().expect("a request");
        assert!(!request.to_string().contains("error expanding"), "{request}");
        request
    }

    fn alert(&self) -> TrackedAlert {
        let mut posted = PostedAlert::with_labels("alertname=Down");
        posted.labels.insert("app".into(), self.value.into());
        posted.annotations = ["summary", "description"].map(|name| (name.into(), self.value.into())).into();
        TrackedAlert { posted, updated_at: 1000 }
    }
}

async fn start_stand_in(answers: &[StandInAnswer]) -> (String, mpsc::Receiver<Value>) {
    let (sender, requests) = mpsc::channel();
    let answers = Arc::new(std::sync::Mutex::new(Vec::from_iter(answers.iter().rev().copied())));
    let answer = async move |method: Method, uri: Uri, headers: HeaderMap, text: String| {
        let form = || url::form_urlencoded::parse(text.as_bytes()).collect();
        let body: Value = serde_json::from_str(&text).unwrap_or_else(|_| form());
        let headers: Value = headers.iter().map(|(name, value)| (name.as_str(), value.to_str().ok())).collect();
        let request = json!({ "line": format!("{method} {uri}"), "headers": headers, "body": body });
        sender.send(request).expect("the test runs");
        let next = answers.lock().expect("not poisoned").pop();
        let (status, body) = next.unwrap_or((200, r#"{"access_token": "hush-token"}"#));
        (StatusCode::from_u16(status).expect("a status"), body)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(answer)).await });
    (url, requests)
}

#[test]
fn mistakes_are_named() {
    for (receiver, words) in [
        ("sns_configs: [{topic_arn: a}]", "`sns_configs`"),
        ("discord_configs: [{}]", "discord_configs: webhook_url is missing"),
        ("msteamsv2_configs: [{webhook_url_file: f}]", "only the operator"),
        ("telegram_configs: [{bot_token: hush}]", "chat_id is missing"),
        ("telegram_configs: [{bot_token: hush, chat_id_file: f}]", "only the operator"),
        ("telegram_configs: [{bot_token: hush, chat_id: 1, parse_mode: html}]", "parse_mode"),
        ("opsgenie_configs: [{api_key: hush, responders: [{type: team}]}]", "an id, a name or a username"),
        ("opsgenie_configs: [{api_key: hush, responders: [{type: crew, id: a}]}]", "type is not valid"),
        ("pushover_configs: [{token: hush, user_key: hush, html: true, monospace: true}]", "only one of html"),
        ("victorops_configs: [{api_key: hush, routing_key: a, custom_fields: {entity_id: b}}]", "reserved"),
        ("webex_configs: [{room_id: a}]", "authorization is missing"),
        ("slack_configs: [{api_url: 'http://unused', app_token: hush}]", "only one of api_url and app_token"),
        ("webhook_configs: [{url: 'http://unused', payload: {[a]: b}}]", "a key must be a text"),
    ] {
        let text = format!("route: {{receiver: r}}\nreceivers: [{{name: r, {receiver}}}]");
        let error = NotificationConfig::of_tenant(&text).err().expect(receiver).to_string();
        assert!(error.contains(words) && !error.contains("hush"), "{receiver}: {error}");
    }
}

#[test]
fn integrations_inherit_from_global_and_keep_their_positions() {
    let text = "
global: {slack_app_token: a, opsgenie_api_key: a, telegram_bot_token: a, wechat_api_secret: a, wechat_api_corp_id: a,
  victorops_api_key: a, rocketchat_token: a, rocketchat_token_id: a, mattermost_webhook_url: 'http://unused'}
route: {receiver: r}
receivers:
- {name: r, labels: {team: a}, sns_configs: [], rocketchat_configs: [{}], victorops_configs: [{routing_key: a}],
  wechat_configs: [{}], opsgenie_configs: [{api_key: ''}], mattermost_configs: [{}], telegram_configs: [{chat_id: 1}],
  pagerduty_configs: [{routing_key: ''}], slack_configs: [{}], webhook_configs: [{url: 'http://unused'}]}
";
    let kinds = NotificationConfig::of_tenant(text).expect("valid").integration_kinds("r").join(" ");
    assert_eq!(kinds, "webhook slack pagerduty telegram mattermost opsgenie wechat victorops rocketchat");
}
