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
    if arguments["tenant"].is_null() {
        arguments["tenant"] = json!("«shop»");
    }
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
async fn the_rest_of_an_incomplete_answer_must_be_asked_for() {
    let api = Router::new().fallback(async |uri: http::Uri| {
        if uri.to_string().contains("partial_response=true") {
            return (http::StatusCode::OK, r#"{"data":["a"],"warnings":["a block is lost"]}"#);
        }
        (http::StatusCode::SERVICE_UNAVAILABLE, "a block is lost")
    });
    let (text, is_error) = call_tool(api.clone(), "names", json!({"of": "log_labels"})).await;
    assert!(is_error && text.contains("a block is lost"), "{text}");
    check_answer(api, "names", json!({"of": "log_labels", "partial_response": true}), &["may be incomplete"]).await;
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
    let parts = ["step\\u{bb}»", "Left out: 49950 rows", "`search` tenant=«shop» text="];
    check_answer(responding(trace.encode_to_vec()), "trace", json!({"id": "1"}), &parts).await;

    let (text, is_error) = call_tool(responding(vec![b' '; 17 << 20]), "search", json!({"text": "a"})).await;
    assert!(is_error && text.contains("topk"), "{text}");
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

/// Answers with the first document whose key is a part of the URL. The only tenant is `shop`.
fn responding_by_url(documents: &[(&'static str, Value)]) -> Router {
    let documents = [documents, &[("/session", json!({"tenants": [{"name": "shop"}]}))]].concat();
    Router::new().fallback(move |uri: http::Uri| async move {
        match documents.iter().find(|(part, _)| uri.to_string().contains(part)) {
            Some((_, document)) => Ok(document.to_string()),
            None => Err(http::StatusCode::NOT_FOUND),
        }
    })
}

fn query_document(kind: &str, result: Value) -> Value {
    json!({"data": {"resultType": kind, "result": result}})
}

#[tokio::test]
async fn a_range_ends_at_to_and_warns_of_gaps() {
    let aligned = query_document("matrix", json!([{"metric": {}, "values": [[600, "9"], [1200, "1"]]}]));
    let last = json!([{"metric": {}, "value": [900, "8"]}, {"metric": {"a": "new"}, "value": [900, "2"]}]);
    let api = responding_by_url(&[
        ("start=1970-01-01T00:05:00Z", aligned),
        ("time=1970-01-01T00:15:00Z", query_document("vector", last)),
    ]);
    for query in [r#"sum(rate({a="b"}[5m]))"#, "sum(rate(a[5m]))"] {
        let arguments = json!({"query": query, "from": "1970-01-01", "to": "1970-01-01T00:15:00Z", "step": "10m"});
        let parts = ["10:00Z, 8 at 1970-01-01T00:15:00Z\n", "» 2 at", "only 300s of every 600s"];
        check_answer(api.clone(), "query", arguments, &parts).await;
    }

    let api = query_result("matrix", r#"{"metric":{},"values":[[600,"9"],[1200,"1"]]}"#);
    check_answer(api, "query", json!({"query": "a", "to": "1970-01-01T00:15:00Z"}), &["then 1 in a partial"]).await;
}

#[tokio::test]
async fn series_have_the_order_of_the_query() {
    let series = [2, 1, 3].map(|n| json!({"metric": {}, "value": [1, n.to_string()]}));
    let api = responding_by_url(&[("limit=", Value::Null), ("/query", query_document("vector", json!(series)))]);
    for (query, first) in [
        ("bottomk(3, a) * 2", "» 1 at"),
        (r#"sort(rate({a="b"}[5m]))"#, "» 1 at"),
        (r#"sort_by_label(a, "b")"#, "» 2 at"),
        ("sort_desc(bottomk(3, a))", "» 3 at"),
    ] {
        check_answer(api.clone(), "query", json!({"query": query, "limit": 1}), &[first]).await;
    }
}

#[tokio::test]
async fn answers_name_their_gaps_and_the_next_call() {
    let field =
        json!({"name": "status", "value": "500", "is_label": false, "share": 1, "baseline_share": 0, "score": 1});
    let report = json!({
        "start": 0, "end": 1, "step": 1, "selection": {"start": 0, "end": 1}, "history_start": 0, "omitted": 0,
        "line_counts": [], "error_counts": [], "errors": [], "patterns": [], "largest": [], "releases": [],
        "fields": vec![field; 10], "warnings": [],
    });
    let api = responding_by_url(&[
        ("/query_range", query_document("streams", json!([]))),
        ("/labels", json!({"data": ["service_name"]})),
        ("/errors", report.clone()),
        ("/changes", report),
    ]);
    for (tool, arguments, part) in [
        ("query", json!({"query": r#"{app="x"}"#}), "label «app». There are: «service_name»"),
        ("query", json!({"query": r#"{name="x"}"#}), "language=traceql"),
        ("search", json!({"text": "a"}), "without service_name"),
        ("search", json!({"text": "a", "tenant": "shop|typo"}), "no tenant «typo»"),
        ("errors", json!({}), r#"tenant=«shop» query=«{service_name=~".+"} | classify | line_level="warning"»"#),
        ("changes", json!({}), r#"} | classify | request_status="500"»"#),
        ("changes", json!({"from": "2020-01-01"}), "`query` tenant=«shop» from=2020-01-01T00:00:00Z query="),
        ("changes", json!({}), "only the top 10"),
    ] {
        check_answer(api.clone(), tool, arguments, &[part]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn health_calls_only_those_ok_that_are_known_to_work() {
    let applications = [("a", "health unknown"), ("b", "running"), ("c", "quiet"), ("d", "no errors now")]
        .map(|(name, badge)| json!({"tenant": "t", "name": name, "health": "ok", "badge": badge}));
    let api = responding_by_url(&[("/health", json!({"applications": applications, "unknown_tenants": []}))]);
    let parts = ["unknown: «a»", "ok: «b»", "0 in trouble, 1 of unknown health"];
    check_answer(api, "health", json!({"limit": 2}), &parts).await;
}

#[tokio::test(start_paused = true)]
async fn health_lists_firing_alerts() {
    let health = ("/health", json!({"applications": [], "unknown_tenants": []}));
    let mut alerts = vec![json!({"state": "firing", "labels": {}, "annotations": {"summary": "disk full"}}); 8];
    alerts[0]["state"] = json!("pending");

    let api = responding_by_url(&[health.clone(), ("/alerts", json!({"data": {"alerts": alerts}}))]);
    check_answer(api, "health", json!({"from": "24h"}), &["«disk full»", "Left out: 2 firing", "one instant"]).await;
    check_answer(responding_by_url(&[health]), "health", json!({}), &["Left out: alerts"]).await;
}
