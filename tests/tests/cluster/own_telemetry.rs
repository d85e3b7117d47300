//! What a cluster reports about its requests and tenants, and the ingestion rate of several distributors.

use crate::new_cluster;
use bytes::Bytes;
use encoding::protobuf::for_each_field;
use http_body_util::{BodyExt, Empty};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const TRACE_ID: &str = "000000000000000000000000000000ab";
const TRACEPARENT: (&str, &str) = ("traceparent", "00-000000000000000000000000000000ab-00000000000000cd-01");

/// Receives OTLP, and keeps the encoded spans by their ids.
#[derive(Clone, Default)]
struct SpanCollector(Arc<Mutex<BTreeMap<Vec<u8>, Vec<u8>>>>);

/// Returns the fields at this path of field numbers.
fn find_fields<'a>(message: &'a [u8], path: &[u32]) -> Vec<&'a [u8]> {
    let Some((number, rest)) = path.split_first() else { return vec![message] };
    let mut found = Vec::new();
    for_each_field(message, |field, _| {
        if field.number == *number {
            found.extend(find_fields(field.bytes().expect("bytes"), rest));
        }
    });
    found
}

impl SpanCollector {
    async fn serve(self, listener: tokio::net::TcpListener) {
        while let Ok((stream, _)) = listener.accept().await {
            let collector = self.clone();
            let service = service_fn(move |request| collector.clone().receive(request));
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    }

    async fn receive(self, request: http::Request<Incoming>) -> hyper::Result<http::Response<Empty<Bytes>>> {
        assert_eq!(request.uri().path(), "/v1/traces");
        for span in find_fields(&request.collect().await?.to_bytes(), &[1, 2, 2]) {
            self.0.lock().expect("not poisoned").insert(find_fields(span, &[2]).concat(), span.to_vec());
        }
        Ok(http::Response::default())
    }

    /// Whether a span and its ancestors have these names.
    fn has_chain(&self, names: &[&str]) -> bool {
        let spans = self.0.lock().expect("not poisoned");
        spans.values().any(|span| {
            let chain = std::iter::successors(Some(span), |span| spans.get(&find_fields(span, &[4]).concat()));
            chain.flat_map(|span| find_fields(span, &[5])).eq(names.iter().map(|name| name.as_bytes()))
        })
    }
}

async fn push_line(client: &TestClient, tenant: &str, bytes: usize) -> u16 {
    let values = [[(ouro_tests::ledger::now_ms() * 1_000_000).to_string(), "x".repeat(bytes)]];
    let body = serde_json::json!({"streams": [{"stream": {"app": "a"}, "values": values}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", tenant), TRACEPARENT];
    client.send("POST", "/loki/api/v1/push", &headers, body).await.expect("an answer").status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_leave_metrics_spans_and_log_lines() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let collector = SpanCollector::default();
    let address = listener.local_addr().expect("an address");
    tokio::spawn(collector.clone().serve(listener));
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
    let mut cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let tables = format!(
        "[traces]\nurl = 'http://{address}'\nsample_ratio = 0\n[observe]\npush_url = '{}'\ninterval = '1s'\n\
         [querier]\nslow_query = '0'\n[compactor]\ninterval = '500ms'\n",
        cluster.member("distributor-0").url()
    );
    (0..roles.len()).for_each(|at| cluster.write_settings(at, "replicas = 1", &tables));
    let _running = cluster.start_all().await;
    let distributor = cluster.distributor_client();
    let querier = cluster.querier_client();
    wait_until("a line is stored", async || push_line(&distributor, "team", 1).await == 204).await;
    let headers = [("x-scope-orgid", "team"), TRACEPARENT];
    let answer =
        querier.send("GET", "/loki/api/v1/query_range?query={app=`a`}", &headers, "").await.expect("an answer");
    assert_eq!((answer.status, answer.header("x-request-id")), (200, Some(TRACE_ID)));

    for chain in [
        &["replicate and apply", "ouro.v1.Ingest/Append", "append", "POST /loki/api/v1/push"][..],
        &["ouro.v1.Read/Select", "read head", "evaluate", "query", "GET /loki/api/v1/query_range"],
    ] {
        wait_until(chain[0], async || collector.has_chain(chain)).await;
    }
    let slow = format!(
        r#"count_over_time({{service="ouro"}} |= "slow query" | logfmt | tenant="team" | request_id="{TRACE_ID}" [1h])"#
    );
    for (api, query) in [
        ("loki", slow.as_str()),
        (
            "prometheus",
            r#"ouro_request_duration_seconds_bucket{kind="push", signal="logs", status="204", le="+Inf"} > 0"#,
        ),
        ("prometheus", r#"ouro_tenant_rows_total{instance="distributor-0", tenant="team", signal="logs"} == 1"#),
        ("prometheus", r#"ouro_tenant_slow_queries_total{tenant="team"} == 1"#),
        ("prometheus", r#"ouro_tenant_stored_bytes{tenant="team", signal="logs"} > 0"#),
        ("prometheus", r#"ouro_pool_busy_seconds_total{instance="ingester-0", pool="writes"} > 0"#),
    ] {
        let path = format!("/{api}/api/v1/query");
        let query_parameter = [("query", query)];
        wait_until(query, async || {
            querier.get_complete("ouro", &path, &query_parameter).await["data"]["result"][0].is_object()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_spans_are_stored_and_their_pushes_have_none() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1)];
    let mut cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let push_url = format!("push_url = '{}'", cluster.member("distributor-0").url());
    // The ingester, which flushes, pushes over the port for members.
    for (at, destination) in ["in_cluster = true", &push_url, "in_cluster = true"].into_iter().enumerate() {
        let tables = format!("[traces]\nsample_ratio = 1\n[observe]\n{destination}\ninterval = '500ms'\n");
        cluster.write_settings(at, "replicas = 1", &tables);
    }
    let _running = cluster.start_all().await;
    let distributor = cluster.distributor_client();
    let querier = cluster.querier_client();
    let has_span = async |name: &str| {
        let path = format!("/tempo/api/search?q={{name=~`{name}`}}");
        let answer = querier.send("GET", &path, &[("x-scope-orgid", "ouro")], "").await.expect("an answer");
        answer.status == 200 && answer.text.contains("traceID")
    };
    wait_until("a line is stored", async || push_line(&distributor, "team", 1).await == 204).await;
    wait_until("its push has spans", async || has_span("POST.*push").await).await;
    querier.flush().await;
    wait_until("the flush has spans", async || has_span("flush").await).await;
    wait_until("all members have stored metrics", async || {
        let query = [("query", "count(ouro_build_info) == 3")];
        querier.get_complete("ouro", "/prometheus/api/v1/query", &query).await["data"]["result"][0].is_object()
    })
    .await;
    assert!(!has_span("POST.*traces").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn distributors_share_the_ingestion_rate() {
    let cluster = new_cluster(ClusterSpec {
        roles: &[(Role::Ingester, 1), (Role::Distributor, 2), (Role::Querier, 1)],
        placement: "replicas = 1",
        role_settings: &[(Role::Distributor, "limits = {ingestion_rate = '1B', ingestion_burst = '1MiB'}\n")],
        ..ClusterSpec::default()
    });
    let _running = cluster.start_all().await;
    let [first, second] = ["distributor-0", "distributor-1"].map(|name| cluster.client(name));
    wait_until("the first knows the second", async || {
        first.read_metric(r#"ouro_members{role="distributor"}"#).await == 2.0
    })
    .await;
    // The line is too long to be stored, but uses up the burst. The small ones cannot do that within the timeout.
    // A report that is lost is not sent again, so further tenants try.
    let mut polls = 0;
    wait_until("the second refuses", async || {
        let tenant = format!("loud-{}", polls / 100);
        if polls % 100 == 0 {
            assert_ne!(push_line(&first, &tenant, 1 << 20).await, 429);
        }
        polls += 1;
        push_line(&second, &tenant, 1).await == 429
    })
    .await;
    assert_ne!(push_line(&second, "quiet", 1).await, 429);
    let refused =
        &format!(r#"ouro_tenant_refused_pushes_total{{tenant="loud-{}",reason="rate_limited"}}"#, (polls - 1) / 100);
    assert_eq!(second.read_metric(refused).await, 1.0);
}
