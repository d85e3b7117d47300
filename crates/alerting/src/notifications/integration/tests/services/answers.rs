//! What the answers of services mean for the next attempt.

use super::*;

async fn check(case: SendCase<'_>, want: &str, words: &str) {
    let (outcome, _) = case.run().await;
    let got = match &outcome {
        Ok(()) => "sent".to_owned(),
        Err(NotificationError::Throttled { retry_after, .. }) => format!("pause {retry_after:?}"),
        Err(NotificationError::Undelivered(_)) => "retry".to_owned(),
        Err(_) => "refused".to_owned(),
    };
    let reason = outcome.err().map(|error| error.to_string()).unwrap_or_default();
    assert!(got == want && reason.contains(words) && !reason.contains("hush"), "{}: {got}, {reason}", case.kind);
}

#[tokio::test]
async fn errors_in_bodies_are_classified() {
    for (kind, status, body, want, words) in [
        ("discord", 429, r#"{"message": "Slow down", "retry_after": 1.5}"#, "pause Some(1.5s)", "Slow down"),
        ("discord", 429, r#"{"retry_after": -1e300}"#, "pause None", "429"),
        ("discord", 404, r#"{"message": "Unknown Webhook", "code": 10015}"#, "refused", "Unknown Webhook"),
        ("telegram", 429, r#"{"ok": false, "parameters": {"retry_after": 7}}"#, "pause Some(7s)", "429"),
        ("telegram", 200, r#"{"ok": false, "description": "chat not found"}"#, "refused", "chat not found"),
        ("telegram", 200, r#"{"ok": false, "error_code": 502}"#, "retry", "502"),
        ("telegram", 401, r#"{"ok": false, "description": "no bot 1:hush-key"}"#, "refused", "no bot"),
        ("slack", 200, r#"{"ok": false, "error": "not_in_channel"}"#, "refused", "not_in_channel"),
        ("slack", 200, r#"{"ok": false, "error": "ratelimited"}"#, "pause None", "ratelimited"),
        ("slack", 200, r#"{"ok": false, "error": "internal_error"}"#, "retry", "internal_error"),
        ("slack", 200, "invalid_payload", "refused", "invalid_payload"),
        ("slack", 410, "channel_is_archived", "refused", "channel_is_archived"),
        ("slack", 200, "ok", "sent", ""),
        ("msteams", 200, "Microsoft Teams endpoint returned HTTP error 429 with", "pause None", "429"),
        ("msteams", 200, "Microsoft Teams endpoint returned HTTP error 413 with", "refused", "413"),
        ("msteams", 200, "Webhook message delivery failed with error: timeout", "retry", "timeout"),
        ("msteams", 200, "1", "sent", ""),
        ("mattermost", 400, r#"{"message": "Invalid webhook"}"#, "refused", "Invalid webhook"),
        ("opsgenie", 422, r#"{"message": "Key hush-key is not valid"}"#, "refused", "is not valid"),
        ("pagerduty", 400, r#"{"errors": ["Invalid routing key hush-key"]}"#, "refused", "Invalid routing key"),
        ("pushover", 200, r#"{"status": 0, "errors": ["hush-user is disabled"]}"#, "refused", "is disabled"),
        ("wechat", 200, r#"{"errcode": 40001, "errmsg": "invalid credential"}"#, "refused", "invalid credential"),
        ("wechat", 200, r#"{"errcode": 45009}"#, "pause None", "45009"),
        ("wechat", 200, r#"{"errcode": -1}"#, "retry", "-1"),
        ("wechat", 200, "<html>Sign in to this network</html>", "retry", "not WeChat's"),
        ("victorops", 200, r#"{"result": "failure", "message": "Missing fields"}"#, "refused", "Missing fields"),
        ("rocketchat", 200, r#"{"success": false, "error": "invalid-channel"}"#, "refused", "invalid-channel"),
    ] {
        check(SendCase { answers: &[(status, body)], ..SendCase::new(kind, "") }, want, words).await;
    }
    let with_token = SendCase::new("slack", "only app_url: URL, app_token: hush");
    check(SendCase { answers: &[(200, r#"{"ok": fa"#)], ..with_token }, "retry", "incomplete").await;
    check(SendCase { answers: &[(403, "")], ..SendCase::new("pagerduty", "service_key: a") }, "pause None", "").await;
}

#[tokio::test]
async fn all_kinds_retry_outages_and_obey_the_address_policy() {
    for (kind, _) in LEAST_FIELDS {
        check(SendCase { answers: &[(503, "")], ..SendCase::new(kind, "") }, "retry", "503").await;
    }
    let template = SendCase::new("webhook", "only url: '{{ \"URL\" }}/a'");
    for case in LEAST_FIELDS.map(|(kind, _)| SendCase::new(kind, "")).into_iter().chain([template]) {
        let (outcome, requests) = SendCase { may_reach_stand_in: false, ..case }.run().await;
        assert!(outcome.is_err_and(|error| error.to_string().contains("allowed_networks")) && requests.is_empty());
    }
    check(SendCase::new("webhook", "only url: 'URL/{{ index .Alerts 9 \"hush\" }}'"), "refused", "in url").await;
}

#[tokio::test]
async fn telegram_gets_plain_text_if_it_refuses_the_markup() {
    let answers = &[(400, r#"{"ok": false, "description": "Bad Request: can't parse entities"}"#)];
    let case = SendCase::new("telegram", "message: '<h1>{{ .CommonLabels.app }}</h1>'");
    let body = &SendCase { answers, value: "a < b", ..case }.request().await["body"];
    assert!(body["text"] == "a < b" && body.get("parse_mode").is_none(), "{body}");
}

#[tokio::test]
async fn wechats_token_is_used_until_it_expires() {
    let answers = &[(200, r#"{"access_token": "old"}"#), (200, r#"{"errcode": 0}"#), (200, r#"{"errcode": 42001}"#)];
    let (outcome, requests) = SendCase { answers, attempts: 2, ..SendCase::new("wechat", "") }.run().await;
    let log_in = "GET /cgi-bin/gettoken?corpid=corp&corpsecret=hush-key".to_owned();
    let send = |token| format!("POST /cgi-bin/message/send?access_token={token}");
    let lines: Vec<_> = requests.iter().map(|request| request["line"].clone()).collect();
    assert_eq!(lines, [log_in.clone(), send("old"), send("old"), log_in, send("hush-token")]);
    assert!(outcome.is_ok());
}
