//! OTLP. tests/real/agent/applications.py has gRPC over HTTP/2, with the real SDK.

mod instances;
mod pipelines;

use super::{bound_address, pod_index, problem_of};
use crate::receivers::OtlpReceiver;
use discovery::PodIndex;
use http::HeaderMap;
use source_fixture::{AgentFixture, RecordedPush, read_settings, wait_for};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::sync::watch;
use wire::conversion_limit::ConversionLimit;
use wire::otlp::{OtlpSignal, from_json};

const JSON: &str = "content-type: application/json\r\n";
const PROTOBUF: &str = "content-type: application/x-protobuf\r\n";
const GRPC: &str = "content-type: application/grpc\r\ngrpc-encoding: gzip\r\n";
const GRPC_LOGS: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

async fn start(agent: &AgentFixture, settings: &str, pods: Option<watch::Receiver<PodIndex>>) {
    let text = format!("{{listen: '127.0.0.1:0', grpc_listen: false, {settings}}}");
    read_settings(&text, OtlpReceiver::read).start(&agent.context, pods).await.expect("it binds");
}

fn json_logs(line: &str) -> Vec<u8> {
    format!(r#"{{"resourceLogs": [{{"scopeLogs": [{{"logRecords": [{{"body": {{"stringValue": "{line}"}}}}]}}]}}]}}"#)
        .into()
}

fn protobuf_logs(line: &str) -> Vec<u8> {
    from_json(&json_logs(line), OtlpSignal::Logs).expect("valid JSON").body
}

fn grpc_frame(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

/// Returns the whole response.
async fn post_from(agent: &AgentFixture, ip: &str, path: &str, headers: &str, body: &[u8]) -> String {
    let head = format!("POST {path} HTTP/1.1\r\nconnection: close\r\ncontent-length: {}\r\n{headers}\r\n", body.len());
    let exchange = async {
        let socket = TcpSocket::new_v4()?;
        socket.bind(format!("{ip}:0").parse().expect("an address"))?;
        let mut stream = socket.connect(bound_address(agent)).await?;
        stream.write_all(&[head.as_bytes(), body].concat()).await?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await.map(|_| response)
    };
    String::from_utf8_lossy(&exchange.await.expect("a response")).into_owned()
}

async fn post(agent: &AgentFixture, path: &str, headers: &str, body: &[u8]) -> String {
    post_from(agent, "127.0.0.1", path, headers, body).await
}

#[track_caller]
fn assert_has(response: String, parts: &[&str]) {
    assert!(parts.iter().all(|part| response.contains(part)), "expected {parts:?} in {response}");
}

async fn wait_for_pushes(agent: &AgentFixture, count: usize) -> Vec<RecordedPush> {
    wait_for("pushes", || Some(agent.server.pushes()).filter(|pushes| pushes.len() >= count)).await
}

fn format_headers(headers: &HeaderMap) -> String {
    let line = |name| Some(format!("{name}: {}\r\n", headers.get(name)?.to_str().ok()?));
    ["content-type", "content-encoding"].into_iter().filter_map(line).collect()
}

#[tokio::test]
async fn bodies_reach_the_server_unchanged() {
    let agent = AgentFixture::start().await;
    start(&agent, "", None).await;
    let gzip = |headers| format!("{headers}content-encoding: gzip\r\n");
    let metrics = instances::json_metrics(&[("service.instance.id", "a")], &[]);
    let cases = [
        ("/v1/logs", JSON.to_owned(), json_logs("a"), None),
        ("/v1/logs", gzip(JSON), encoding::gzip::compress(&json_logs("b")), None),
        ("/otlp/v1/logs", PROTOBUF.to_owned(), protobuf_logs("c"), None),
        ("/v1/metrics", JSON.to_owned(), metrics, None),
        (GRPC_LOGS, PROTOBUF.to_owned(), protobuf_logs("d"), Some(0)),
        (GRPC_LOGS, gzip(PROTOBUF), encoding::gzip::compress(&protobuf_logs("e")), Some(1)),
    ];
    for (number, (path, headers, body, grpc_flag)) in cases.into_iter().enumerate() {
        let response = match grpc_flag {
            Some(flag) => post(&agent, path, GRPC, &grpc_frame(flag, &body)).await,
            None => post(&agent, path, &headers, &body).await,
        };
        assert_has(response, &["200 OK"]);
        let push = &wait_for_pushes(&agent, number + 1).await[number];
        assert_eq!((format_headers(&push.headers), push.body.to_vec()), (headers, body));
        assert_eq!(push.path, if path == "/v1/metrics" { "/otlp/v1/metrics" } else { "/otlp/v1/logs" });
    }
}

#[tokio::test]
async fn spans_reach_the_server_as_otlp() {
    let agent = AgentFixture::start().await;
    start(&agent, "", None).await;
    let json = br#"{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "a"}, {"name": "b"}]}]}]}"#;
    let protobuf = from_json(json, OtlpSignal::Traces).expect("valid JSON").body;
    let zipkin = br#"[{"traceId": "1", "id": "2", "timestamp": 3}]"#;
    let translated = spans::requests::zipkin::translate(zipkin, 0, &ConversionLimit::unlimited()).expect("a list").body;
    let grpc_path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
    let cases = [
        ("/v1/traces", JSON, json.to_vec(), "200 OK", json.to_vec()),
        (grpc_path, GRPC, grpc_frame(0, &protobuf), "200 OK", protobuf),
        ("/api/v2/spans", JSON, zipkin.to_vec(), "202 Accepted", encoding::gzip::compress(&translated)),
    ];
    for (number, (path, headers, body, status, want)) in cases.into_iter().enumerate() {
        assert_has(post(&agent, path, headers, &body).await, &[status]);
        let push = &wait_for_pushes(&agent, number + 1).await[number];
        assert_eq!((push.path.as_str(), push.body.to_vec()), ("/otlp/v1/traces", want));
    }
    wait_for("the count", || (agent.context.outbox.sent_spans() == 5).then_some(())).await;
}

#[tokio::test]
async fn a_full_queue_asks_for_a_retry_and_what_was_acknowledged_survives_a_crash() {
    let mut agent = AgentFixture::start().await;
    agent.server.answer_with(|_| 503);
    let (_pods, index) = watch::channel(pod_index(&[("busy", "127.0.0.1"), ("calm", "127.0.0.2")]));
    start(&agent, "", Some(index)).await;
    let mut acknowledged = 0;
    let refusal = loop {
        let body = protobuf_logs(&format!("{acknowledged}{}", "x".repeat(500_000)));
        match post(&agent, "/v1/logs", PROTOBUF, &body).await {
            response if response.contains("200 OK") => acknowledged += 1,
            response => break response,
        }
    };
    assert_has(refusal, &["503", "retry-after: 2", "queue.max_size"]);
    assert_has(post(&agent, GRPC_LOGS, GRPC, &grpc_frame(0, b"")).await, &["grpc-status: 14", "details-bin"]);
    assert_has(post_from(&agent, "127.0.0.2", "/v1/logs", JSON, &json_logs("calm")).await, &["200 OK"]);

    agent.context.outbox.close(std::time::Duration::ZERO).await;
    assert_has(post_from(&agent, "127.0.0.2", "/v1/logs", JSON, &json_logs("late")).await, &["503"]);
    agent.crash().await;
    agent.server.answer_with(|_| 204);
    agent.reopen();
    wait_for_pushes(&agent, acknowledged + 1).await;
}

#[tokio::test]
async fn bad_requests_are_refused_with_a_reason_and_never_queued() {
    let agent = AgentFixture::start().await;
    start(&agent, "", None).await;
    let logs = protobuf_logs("a");
    let huge = vec![b' '; agent_core::outbox::MAX_BODY_BYTES + 1];
    let brotli = format!("{PROTOBUF}content-encoding: br\r\n");
    let bad_row = br#"{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"timeUnixNano": "noon"}]}]}]}"#;
    let cases: [(&str, &str, &[u8], &[&str]); 12] = [
        ("/v1/logs", JSON, b"{", &["400", "not valid"]),
        ("/v1/logs", PROTOBUF, &logs[..logs.len() - 1], &["400", "not valid"]),
        ("/v1/logs", JSON, &huge, &["413", "4 MiB"]),
        ("/v1/logs", "", b"{}", &["415", "application/x-protobuf"]),
        ("/v1/logs", &brotli, &logs, &["415", "gzip,zstd"]),
        (GRPC_LOGS, GRPC, &grpc_frame(1, &logs), &["grpc-status: 3", "gzip"]),
        (GRPC_LOGS, GRPC, &logs, &["grpc-status: 3", "gRPC%20message"]),
        ("/api/v2/spans", JSON, b"{}", &["400", "not a list of spans"]),
        ("/opentelemetry.proto.collector.profiles.v1.ProfilesService/Export", GRPC, b"", &["grpc-status: 12"]),
        ("/", JSON, b"{}", &["404", "/v1/logs"]),
        ("/v1/logs", JSON, bad_row, &["200 OK", r#""rejectedLogRecords":"1""#]),
        ("/v1/logs", PROTOBUF, b"", &["200 OK"]),
    ];
    for (path, headers, body, expected) in cases {
        assert_has(post(&agent, path, headers, body).await, expected);
    }
    assert!(problem_of(&agent, "").is_some());
    agent.stop().await;
    assert!(agent.server.pushes().is_empty());
    let losses: Vec<_> = agent.context.status.losses().into_iter().map(|loss| (loss.reason, loss.events)).collect();
    assert_eq!(losses, [("otlp_invalid", 8), ("too_large", 1)]);
}

#[tokio::test]
async fn a_request_waits_for_its_pod_and_a_header_changes_nothing() {
    let agent = AgentFixture::start().await;
    let (pods, index) = watch::channel(PodIndex::default());
    start(&agent, "host_senders: [127.0.0.3]", Some(index)).await;
    let headers = format!("{JSON}x-scope-orgid: bank\r\n");
    let body = json_logs("a");
    let post = |ip| post_from(&agent, ip, "/v1/logs", &headers, &body);
    let host_then_pod = async {
        assert_has(post("127.0.0.3").await, &["200 OK"]);
        pods.send_replace(pod_index(&[("shop", "127.0.0.2")]));
    };
    let (new_pod, stranger, ()) = tokio::join!(post("127.0.0.2"), post("127.0.0.4"), host_then_pod);
    assert_has(new_pod, &["200 OK"]);
    assert_has(stranger, &["503", "127.0.0.4 is no pod"]);
    agent.stop().await;
    let mut tenants: Vec<_> = agent.server.pushes().into_iter().map(|push| push.tenant).collect();
    tenants.sort();
    assert_eq!(tenants, ["", "shop"]);
    assert_eq!(agent.context.status.losses()[0].reason, "unknown_sender");
}

#[tokio::test]
async fn a_trusted_header_names_any_tenant_but_ouros_own() {
    let agent = AgentFixture::start().await;
    start(&agent, "trust_tenant_header: true", None).await;
    for (tenant, status) in [("ouro", "403"), ("a|b", "400"), ("bank", "200")] {
        let headers = format!("{JSON}x-scope-orgid: {tenant}\r\n");
        assert_has(post(&agent, "/v1/logs", &headers, &json_logs("a")).await, &[&format!("HTTP/1.1 {status}")]);
    }
    assert_eq!(wait_for_pushes(&agent, 1).await[0].tenant, "bank");
}
