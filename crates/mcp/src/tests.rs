//! Calls the tools with prepared responses of the API. The workspace's tests use a real server.

use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::Request;
use serde_json::{Value, json};
use spans::api::Message;
use spans::api::tempo::TempoTraceResponse;
use spans::fixture::{PlainSpan, encode_request};
use tokio::sync::{mpsc, oneshot};
use tower::ServiceExt;

const MAX_ANSWER_BYTES: usize = 20_000;

fn responding(body: impl Into<Bytes>) -> Router {
    let body: Bytes = body.into();
    Router::new().fallback(move || async move { body })
}

fn query_result(kind: &str, result: &str) -> Router {
    responding(format!(r#"{{"data":{{"resultType":"{kind}","result":[{result}]}},"warnings":["a block is lost"]}}"#))
}

/// Returns the text, and whether it is an error.
async fn call_tool(api: Router, tool: &str, mut arguments: Value) -> (String, bool) {
    arguments["tenant"] = json!("«shop»");
    let message =
        json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}});
    let request = Request::post("/mcp")
        .header("host", "ouro.example.org")
        .header("x-forwarded-proto", "https")
        .header("content-type", "application/json");
    let response =
        crate::router(api, None).oneshot(request.body(Body::from(message.to_string())).unwrap()).await.unwrap();

    let body = to_bytes(response.into_body(), MAX_ANSWER_BYTES).await.expect("a bounded answer");
    let result = &serde_json::from_slice::<Value>(&body).unwrap()["result"];
    (result["content"][0]["text"].as_str().unwrap().to_owned(), result["isError"] == true)
}

async fn check_answer(api: Router, tool: &str, arguments: Value, parts: &[&str]) {
    let (text, is_error) = call_tool(api, tool, arguments).await;
    assert!(!is_error && parts.iter().all(|part| text.contains(part)), "{parts:?}: {text}");
}

#[tokio::test]
async fn errors_say_how_to_correct_the_call() {
    for (tool, arguments, advice) in [
        ("errors", json!({"app": "a"}), "takes: tenant, application"),
        ("errors", json!({"from": "yesterday"}), "such as 30m"),
        ("errors", json!({"from": "200y"}), "from 1970"),
        ("errors", json!({"from": "1h", "to": "now-2h"}), "must be before"),
        ("errors", json!({"limit": 0}), "from 1 to 200"),
        ("errors", json!({"application": ["a"]}), "one text"),
        ("search", json!({"text": null}), "`text` is missing"),
        ("search", json!({"text": "x".repeat(9000)}), "Shorten `text`"),
        ("query", json!({"query": "up", "language": "sql"}), "logql, promql, traceql"),
        ("query", json!({"query": "{status=error}", "language": "promql"}), "valid with language=traceql"),
        ("query", json!({"query": "{a=\"b\"} |="}), "not valid logql"),
        ("query", json!({"query": "rate({a=\"b\"} | json [5m]"}), "not valid logql"),
        ("query", json!({"query": "connection refused"}), "use `search`"),
        ("query", json!({"query": "up", "step": "0s"}), "at least 1s"),
        ("trace", json!({"id": "../../flush"}), "hexadecimal"),
        ("names", json!({"of": "applications", "label": "a"}), "of=log_labels"),
    ] {
        let (text, is_error) = call_tool(Router::new(), tool, arguments).await;
        assert!(is_error && text.contains(advice), "{advice}: {text}");
    }
}

#[tokio::test]
async fn an_answer_has_warnings_the_next_page_and_a_link() {
    let api = query_result("streams", r#"{"stream":{"a":"b"},"values":[["9000000000","new"],["5000000000","old"]]}"#);
    let arguments = json!({"text": "x", "application": "web", "from": "1970-01-01", "to": "1970-01-02", "limit": 1});
    let parts = [
        "incomplete: «a block is lost»",
        "\n1970-01-01T00:00:09Z «new»\nLeft out",
        "to=1970-01-01T00:00:05.000000001Z",
        "https://ouro.example.org/ui/logs?tenant=shop&query=%7Bservice_name%3D%22web%22%7D%20%7C%20search%20%22x%22&",
        "&from=1970-01-01T00:00:00Z&to=1970-01-02T00:00:00Z",
    ];
    check_answer(api, "search", arguments, &parts).await;

    let partial =
        Router::new().fallback(async || ([("warning", "spans are lost")], r#"{"tagValues":[{"value":"a"}]}"#));
    check_answer(partial, "names", json!({"of": "span_attributes", "label": "name"}), &["«spans are lost»"]).await;
}

#[tokio::test]
async fn large_results_give_bounded_answers() {
    let huge = "»".repeat(500_000);
    let stream = json!({"stream": {&huge: &huge}, "values": [["2", &huge], ["1", &huge]]}).to_string();
    let parts = ["Z the same text", "Long lines are cut", "too long for a link"];
    check_answer(query_result("streams", &stream), "search", json!({"text": "é".repeat(4000)}), &parts).await;

    let series: Vec<_> = (0..100_000).map(|n| format!(r#"{{"metric":{{"n":"{n}"}},"value":[1,"{n}"]}}"#)).collect();
    let parts = ["» 99999 at", "Left out: 99985 series"];
    check_answer(query_result("vector", &series.join(",")), "query", json!({"query": "up"}), &parts).await;

    let names: Vec<_> = (0..300).map(|n| format!("{n:x<5000}")).collect();
    let api = responding(json!({"data": names}).to_string());
    check_answer(api, "names", json!({"of": "log_labels", "limit": 200}), &["(+4800 bytes)", "Set `contains`"]).await;

    let chain: Vec<_> = (1..=50_000).map(|id| PlainSpan::new(1, id, id - 1, "step»")).collect();
    let trace = TempoTraceResponse { trace: encode_request(&chain).into(), ..TempoTraceResponse::default() };
    let parts = ["step\\u{bb}»", "Left out: 49950 rows"];
    check_answer(responding(trace.encode_to_vec()), "trace", json!({"id": "1"}), &parts).await;

    let (text, is_error) = call_tool(responding(vec![b' '; 17 << 20]), "search", json!({"text": "a"})).await;
    assert!(is_error && text.contains("Select fewer rows"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn dropping_a_call_cancels_its_query() {
    let (started, mut queries) = mpsc::channel(1);
    let api = Router::new().fallback(move || async move {
        let (_running, ended) = oneshot::channel::<()>();
        started.send(ended).await.unwrap();
        std::future::pending::<()>().await;
    });

    let call = tokio::spawn(call_tool(api, "query", json!({"query": "up"})));
    let ended = queries.recv().await.unwrap();
    call.abort();
    assert!(tokio::time::timeout(std::time::Duration::from_secs(1), ended).await.is_ok());
}
