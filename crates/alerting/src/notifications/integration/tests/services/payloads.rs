//! What each field becomes in a request.

use super::*;

/// `want` has JSON pointers into the request, and their values.
async fn check(case: SendCase<'_>, want: Value) {
    let request = case.request().await;
    for (pointer, value) in want.as_object().expect("an object") {
        assert_eq!(request.pointer(pointer).unwrap_or(&Value::Null), value, "{pointer} of {request}");
    }
}

#[tokio::test]
async fn authors_keep_their_markup_and_default_templates_still_escape() {
    let own = r#"'<!here> {{ .CommonLabels.app }} {{ template "__subject" . }}'"#;
    let fields = format!("message_text: {own}, text: a");
    let want = json!({
        "/body/text": "<!here> <@U1> [FIRING:1] Down: &lt;@\u{200b}U1&gt; (a_b)",
        "/body/attachments/0/mrkdwn_in/2": "text",
    });
    check(SendCase { value: "<@U1>", ..SendCase::new("slack", &fields) }, want).await;
    check(SendCase::new("slack", ""), json!({ "/body/attachments/0/mrkdwn_in": ["fallback", "pretext"] })).await;
    check(SendCase::new("discord", ""), json!({ "/body/allowed_mentions/parse": [] })).await;
    let want = json!({ "/body/content": "<@&1>", "/body/allowed_mentions": null });
    check(SendCase::new("discord", "content: '<@&1>'"), want).await;
}

#[tokio::test]
async fn fields_reach_their_services() {
    for (kind, fields, want) in [
        (
            "webhook",
            "only url: 'URL/{{ .CommonLabels.app }}', timeout: 0s, payload: {n: '{{ len .Alerts }}', '{{ .Status }}': [a, 2]}",
            json!({ "/line": "POST /shop", "/body": { "n": 1, "firing": ["a", 2] } }),
        ),
        (
            "slack",
            "only app_url: URL, app_token: t, actions: [{name: a, value: 1, confirm: {text: '{{ .Status }}?'}}]",
            json!({
                "/headers/authorization": "Bearer t",
                "/body/attachments/0/actions": [{ "name": "a", "value": "1", "confirm": { "text": "firing?" } }],
            }),
        ),
        (
            "pagerduty",
            "severity: page, details: {a: {b: '{{ .Status }}', c: '[1]'}}",
            json!({ "/body/payload/severity": "error", "/body/payload/custom_details/a": { "b": "firing", "c": [1] } }),
        ),
        (
            "pagerduty",
            "service_key: '{{ .CommonLabels.app }}'",
            json!({
                "/line": "POST /generic/2010-04-15/create_event.json",
                "/body/service_key": "shop",
                "/body/event_type": "trigger",
            }),
        ),
        (
            "telegram",
            "message_thread_id: 7, disable_notifications: true",
            json!({
                "/line": "POST /bot1:hush-key/sendMessage",
                "/body/chat_id": -100,
                "/body/message_thread_id": 7,
                "/body/disable_notification": true,
                "/body/parse_mode": "HTML",
            }),
        ),
        (
            "mattermost",
            "text: a, attachments: [{title: b}], priority: {priority: Important, requested_ack: true, persistent_notifications: true}",
            json!({
                "/body/text": "a",
                "/body/attachments": [{ "title": "b" }],
                "/body/priority": { "priority": "important", "requested_ack": true },
            }),
        ),
        (
            "opsgenie",
            "priority: high, tags: 'a, b,', details: {c: d}, responders: [{type: User, id: e}, {type: team, name: ''}]",
            json!({
                "/line": "POST /v2/alerts",
                "/headers/authorization": "GenieKey hush-key",
                "/body/priority": null,
                "/body/tags": ["a", "b"],
                "/body/details": { "alertname": "Down", "app": "shop", "c": "d" },
                "/body/responders": [{ "type": "user", "id": "e" }],
            }),
        ),
        ("opsgenie", "update_alerts: true, description: a", json!({ "/body": { "description": "a" } })),
        (
            "pushover",
            "retry: 5s, expire: 24h, message: ' '",
            json!({
                "/body/priority": "2",
                "/body/retry": "30",
                "/body/expire": "10800",
                "/body/message": "[FIRING:1] Down: shop (a_b)",
            }),
        ),
        (
            "wechat",
            "message_type: markdown, message: a, agent_id: 7",
            json!({ "/body/markdown/content": "a", "/body/agentid": "7" }),
        ),
        (
            "victorops",
            "only api_url: URL, api_key: k, routing_key: '../a?b', message_type: WARNING",
            json!({ "/line": "POST /k/..%2Fa%3Fb", "/body/message_type": "WARNING" }),
        ),
        ("webex", "", json!({ "/headers/authorization": "Bearer hush-key", "/body/roomId": "room" })),
        ("rocketchat", "", json!({ "/line": "POST /api/v1/chat.postMessage", "/headers/x-user-id": "user" })),
    ] {
        check(SendCase::new(kind, fields), want).await;
    }
}

#[tokio::test]
async fn resolved_groups_close_their_incidents() {
    let resolved = |kind| SendCase { is_resolved: true, ..SendCase::new(kind, "") };
    let opened = SendCase::new("opsgenie", "").request().await;
    let alias = opened["body"]["alias"].as_str().expect("an alias");
    check(resolved("opsgenie"), json!({ "/line": format!("POST /v2/alerts/{alias}/close?identifierType=alias") }))
        .await;
    check(resolved("victorops"), json!({ "/body/message_type": "RECOVERY", "/body/entity_id": alias })).await;
    check(resolved("pagerduty"), json!({ "/body/event_action": "resolve", "/body/dedup_key": alias })).await;
    check(resolved("pushover"), json!({ "/body/priority": "0" })).await;
}

#[tokio::test]
async fn discord_is_asked_to_confirm_the_message() {
    check(SendCase::new("discord", ""), json!({ "/line": "POST /hush-path?wait=true" })).await;
    let in_thread = SendCase::new("discord", "only webhook_url: 'URL/a?wait=false&thread_id=7'");
    check(in_thread, json!({ "/line": "POST /a?thread_id=7&wait=true" })).await;
}
