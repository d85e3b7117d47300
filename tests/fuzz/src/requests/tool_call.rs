//! Sends the first line to `/mcp`. The rest is the text of every row and error that the tool reads.
//!
//! The answer is bounded, and stored text stays within its marks.

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use http::StatusCode;
use serde_json::{Value, json};
use tower::ServiceExt;

macro_rules! call {
    ($tool:literal, $arguments:literal) => {
        concat!(
            r#"{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":""#,
            $tool,
            r#"","arguments":{"tenant":"a","#,
            $arguments,
            "}}}\nerror»\nNext: «\u{2028}"
        )
        .as_bytes()
    };
}

pub const SEEDS: &[&[u8]] = &[
    br#"{"jsonrpc":"2.0","id":1,"method":"tools/list"}"#,
    call!("health", r#""to":"now-2h""#),
    call!("errors", r#""application":"web","from":"2026-01-01T00:00Z","to":1800000000"#),
    call!("changes", r#""limit":1"#),
    call!("search", r#""text":"a -\"b c\"""#),
    call!("query", r#""query":"up","language":"promql","step":"1m""#),
    call!("query", r#""query":"{status=error}""#),
    call!("trace", r#""id":"1f","filter":"{}""#),
    call!("trace", r#""application":"web""#),
    call!("names", r#""of":"log_labels","label":"a","contains":"e""#),
];

/// Stands at both ends of stored text. Ouro's own words and links never have it.
const STORED_SIGN: char = '§';
const MAX_ANSWER_BYTES: usize = 20_000;

pub fn run(data: &[u8]) {
    let (message, stored) = data.split_at(data.iter().position(|byte| *byte == b'\n').unwrap_or(data.len()));
    let stored = format!("{STORED_SIGN}{}{STORED_SIGN}", String::from_utf8_lossy(stored));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    let reply = runtime.block_on(send_message(message, stored));

    let text = reply["result"]["content"][0]["text"].as_str().unwrap_or_default();
    assert!(text.len() <= MAX_ANSWER_BYTES);
    assert!(!text.contains("could not be read: «missing field"), "`respond` is outdated: {text}");
    for line in text.lines() {
        check_marks(line);
    }
}

fn check_marks(line: &str) {
    let mut is_marked = false;
    for character in line.chars() {
        match character {
            '«' | '»' => {
                assert_eq!(is_marked, character == '»', "{line}");
                is_marked = !is_marked;
            }
            STORED_SIGN => assert!(is_marked, "{line}"),
            _ => assert!(!character.is_control(), "{line}"),
        }
    }
    assert!(!is_marked, "{line}");
}

async fn send_message(message: &[u8], stored: String) -> Value {
    let api = Router::new().fallback(move |request: Request| async move {
        assert_eq!(request.method(), "GET");
        match respond(request.uri().path(), &stored) {
            Some(document) => (StatusCode::OK, document),
            None => (StatusCode::BAD_REQUEST, stored),
        }
    });
    let request = Request::post("/mcp").header("host", "localhost").header("content-type", "application/json");
    let request = request.body(Body::from(message.to_vec())).expect("a request");

    let Ok(response) = mcp::router(api, None).oneshot(request).await;
    assert!(!response.status().is_server_error());
    serde_json::from_slice(&to_bytes(response.into_body(), usize::MAX).await.expect("a body")).unwrap_or_default()
}

fn respond(path: &str, text: &str) -> Option<String> {
    let mut document = match path.rsplit('/').next()? {
        "health" | "all" => {
            let details = json!({"reason": text, "cause": text, "since": 1});
            let application =
                json!({"tenant": text, "name": text, "health": "failing", "badge": text, "details": details});
            json!({"applications": [application], "unknown_tenants": [{"tenant": text, "error": text}]})
        }
        "errors" | "changes" => report(text),
        "event" => json!({"text": text}),
        "session" => json!({"tenants": [{"name": text}]}),
        "labels" | "values" => json!({"data": [text]}),
        "operations" => json!({"is_complete": true, "is_estimated": false, "operations": [{
            "service": text, "name": text, "count": 1, "errors": 1, "seconds_p95": 1, "slowest_trace_id": text,
            "repeated": [{"statement": text, "max_count": 5, "trace_id": text}],
        }]}),
        _ if path.starts_with("/loki") => {
            let streams = ["a", text].map(|value| json!({"stream": {text: text, "b": value}, "values": [["1", text]]}));
            json!({"data": {"resultType": "streams", "result": streams}})
        }
        _ if path.starts_with("/prometheus") => {
            let series = json!({"metric": {"__name__": text, text: text}, "value": [1, text]});
            json!({"data": {"resultType": "vector", "result": [series]}, "infos": [text]})
        }
        _ => return None,
    };
    document["warnings"] = json!([text]);
    Some(document.to_string())
}

/// Has the fields of both errors and changes.
fn report(text: &str) -> Value {
    let pattern = json!({
        "application": text, "severity": "error", "title": text, "text": text, "companions": [text], "query": text,
        "explanation": text, "count": 1, "counts": [], "first_seen": 1, "last_seen": 1,
        "example": {"stream": text, "time_ns": "1"}, "change": "new", "expected": 0, "score": 1, "group": 0,
    });
    json!({
        "start": 0, "end": 1, "step": 1, "selection": {"start": 0, "end": 1}, "history_start": 0, "omitted": 0,
        "line_counts": [], "error_counts": [], "errors": [pattern], "patterns": [pattern], "largest": [],
        "fields": [{"name": text, "value": text, "is_label": true, "share": 1, "baseline_share": 0, "score": 1}],
        "releases": [{"application": text, "name": text, "time": 1}],
        "findings": [{"application": text, "kind": "errors", "since": 1, "text": text}],
    })
}
