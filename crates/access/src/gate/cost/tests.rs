//! Routes with made-up handlers behind the guard.

use super::*;
use axum::body::Bytes;
use axum::routing::{any, get};
use futures::{FutureExt, stream};
use http::StatusCode;
use http_body_util::BodyExt;
use model::ByteSize;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::task::{JoinHandle, yield_now};
use tower::ServiceExt;

const QUERY: &str = "/prometheus/api/v1/query";
const LABELS: &str = "/prometheus/api/v1/labels";
const PUSH: &str = "/loki/api/v1/push";
const RULES: &str = "/prometheus/config/v1/rules";

struct GuardedRoutes {
    guard: Arc<CostGuard>,
    routes: Router,
    pool: Arc<MemoryPool>,
    /// The number of handlers that have begun.
    begun: Arc<AtomicUsize>,
}

impl GuardedRoutes {
    /// Handlers answer with their body. With the parameter `hang` they never answer.
    fn new(max_connections: usize) -> GuardedRoutes {
        let begun = Arc::<AtomicUsize>::default();
        let counter = begun.clone();
        let echo = any(async move |request: Request| {
            counter.fetch_add(1, Ordering::Relaxed);
            if request.uri().query() == Some("hang") {
                std::future::pending::<()>().await;
            }
            request.into_body().collect().await.expect("a body").to_bytes()
        });
        let mut routes = Router::new().route("/prometheus/api/v1/series", get(async || vec![0u8; 6 << 20]));
        for route in [QUERY, LABELS, PUSH, RULES, "/ready"] {
            routes = routes.route(route, echo.clone());
        }
        let pool = MemoryPool::new(ByteSize::mib(16), ByteSize::mib(32));
        let compute = ComputePools::inline().with_memory(pool.clone());
        let guard = CostGuard::new(Arc::default(), Arc::default(), compute, Vec::new());
        let client = ClientConnection { address: [127, 0, 0, 1].into(), is_tls: false, max_connections };
        GuardedRoutes {
            routes: crate::gate::trust_callers(guard.protect(routes)).layer(axum::Extension(client)),
            guard,
            pool,
            begun,
        }
    }

    async fn send(&self, tenant: &str, method: &str, uri: &str, body: Body) -> JoinHandle<Response> {
        let request = Request::builder().method(method).uri(uri).header("x-scope-orgid", tenant).body(body);
        let task = tokio::spawn(self.routes.clone().oneshot(request.expect("a request")).map(|Ok(answer)| answer));
        yield_now().await;
        task
    }

    async fn call(&self, tenant: &str, method: &str, uri: &str, body: Body) -> (StatusCode, String) {
        read_answer(self.send(tenant, method, uri, body).await).await
    }

    async fn hang(&self, tenant: &str, route: &str, count: usize) -> Vec<JoinHandle<Response>> {
        let mut tasks = Vec::new();
        for _ in 0..count {
            tasks.push(self.send(tenant, "POST", &format!("{route}?hang"), Body::empty()).await);
        }
        tasks
    }
}

async fn read_answer(task: JoinHandle<Response>) -> (StatusCode, String) {
    let (parts, body) = task.await.expect("an answer").into_parts();
    (parts.status, String::from_utf8_lossy(&body.collect().await.expect("a body").to_bytes()).into_owned())
}

fn body_without_length(bytes: usize) -> Body {
    Body::from_stream(stream::iter((0..bytes >> 10).map(|_| Ok::<_, Infallible>(Bytes::from_static(&[0; 1024])))))
}

#[tokio::test]
async fn bodies_are_limited_by_route_and_method() {
    let server = GuardedRoutes::new(10_000);
    for (method, route, limit) in [("POST", QUERY, "2 MiB"), ("PUT", RULES, "4 MiB"), ("GET", RULES, "64 KiB")] {
        let bytes = limit.replace(' ', "").parse::<ByteSize>().expect("a size").as_usize();
        let (status, text) = server.call("a", method, route, vec![0; bytes].into()).await;
        assert_eq!((status, text.len()), (StatusCode::OK, bytes));
        for body in [vec![0; bytes + 1].into(), body_without_length(bytes + 1024)] {
            let (status, text) = server.call("a", method, route, body).await;
            assert!(status == StatusCode::PAYLOAD_TOO_LARGE && text.contains(limit), "{route}: {status} {text}");
        }
    }
    assert_eq!(server.begun.load(Ordering::Relaxed), 3);
    assert_eq!(server.call("a", "GET", "/ready", "ignored".into()).await, (StatusCode::OK, String::new()));
    assert!(server.guard.shares.is_idle() && server.pool.held() == ByteSize(0));
}

#[tokio::test(start_paused = true)]
async fn a_tenant_has_a_share_of_each_kind_of_request() {
    let server = GuardedRoutes::new(10_000);
    let queries = server.hang("a", QUERY, 500).await;
    assert_eq!(server.begun.load(Ordering::Relaxed), 64, "the others wait");
    let (status, text) = server.call("a|b", "GET", QUERY, Body::empty()).await;
    assert!(status == StatusCode::TOO_MANY_REQUESTS && text.contains("limits.max_concurrent_requests"), "{text}");
    for (tenant, route) in [("b", QUERY), ("a", LABELS), ("a", PUSH), ("a", RULES), ("a", "/ready")] {
        assert_eq!(server.call(tenant, "GET", route, Body::empty()).await.0, StatusCode::OK, "{tenant} {route}");
    }
    queries.iter().for_each(JoinHandle::abort);
    futures::future::join_all(queries).await;
    assert!(server.guard.shares.is_idle());
}

#[tokio::test(start_paused = true)]
async fn a_tenant_cannot_take_all_connections() {
    let server = GuardedRoutes::new(20);
    let _running = (server.hang("a", PUSH, 6).await, server.hang("a", QUERY, 4).await);
    let (status, text) = server.call("a", "POST", PUSH, Body::empty()).await;
    assert!(status == StatusCode::SERVICE_UNAVAILABLE && text.contains("half of http.max_connections"), "{text}");
    assert_eq!(server.call("b", "POST", PUSH, Body::empty()).await.0, StatusCode::OK);
}

#[tokio::test(start_paused = true)]
async fn uploads_wait_unread_and_end_at_their_deadline() {
    let server = GuardedRoutes::new(10_000);
    let mut uploads = Vec::new();
    for _ in 0..20 {
        let sent = stream::iter([Ok::<_, Infallible>(Bytes::from(vec![0; 1 << 20]))]);
        let stalled = Body::from_stream(futures::StreamExt::chain(sent, stream::pending()));
        uploads.push(server.send("a", "PUT", RULES, stalled).await);
    }
    assert_eq!(server.pool.held(), ByteSize::mib(9), "three bodies are being read");
    for upload in uploads {
        let (status, text) = read_answer(upload).await;
        assert!(status.is_server_error() && text.contains("60s (limits.request_timeout)"), "{status} {text}");
    }
    assert!(server.guard.shares.is_idle() && server.pool.held() == ByteSize(0));
}

#[tokio::test]
async fn an_answer_is_charged_until_its_last_byte_is_dropped() {
    let server = GuardedRoutes::new(10_000);
    let fetch = async || server.send("a", "GET", "/prometheus/api/v1/series", Body::empty()).await;
    let unread = fetch().await.await.expect("an answer");
    let buffered = fetch().await.await.expect("an answer").into_body().frame().await;
    assert_eq!(server.pool.held(), ByteSize::mib(12));
    let (status, text) = read_answer(fetch().await).await;
    assert!(status == StatusCode::SERVICE_UNAVAILABLE && text.contains("memory.limit"), "{text}");
    drop((unread, buffered));
    assert!(server.guard.shares.is_idle() && server.pool.held() == ByteSize(0));
}
