//! Links queries to their HTTP request: its kind and origin, the cost of parsing, and the memory account, which
//! stays open until the response is sent.

use crate::error::QueryError;
use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use http_body_util::BodyExt;
use model::{MemoryPool, QueryMemory, RegexBudget, lock};
use std::sync::{Arc, Mutex, OnceLock};

/// The kinds of requests, which have separate read permits. Long queries of a tenant therefore do not delay its rules,
/// or the label lists in its users' query editors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    Query,
    /// Requests for labels, series and metadata.
    Names,
    /// Queries by rulers.
    Rules,
    /// What no client waits for, such as exact counts.
    Background,
}

/// Who sent which request, for the log of slow queries.
#[derive(Debug, Default)]
pub struct RequestOrigin {
    /// The name of the token or person.
    pub caller: Option<String>,
    pub request_id: Option<String>,
    /// The id of a dashboard in Grafana.
    pub dashboard: Option<String>,
    pub route: Option<MatchedPath>,
    pub query: Option<String>,
    /// The parameters for time, as they were sent.
    pub range: String,
}

struct RequestScope {
    origin: Mutex<Arc<RequestOrigin>>,
    kind: RequestKind,
    regexes: Mutex<RegexBudget>,
    /// The account that the gate has opened for the request.
    gate_account: Option<Arc<QueryMemory>>,
    /// The account of a request that the gate does not limit, such as a ruler's.
    own_account: Arc<OnceLock<Arc<QueryMemory>>>,
}

impl RequestScope {
    fn new(kind: RequestKind, gate_account: Option<Arc<QueryMemory>>) -> RequestScope {
        RequestScope {
            origin: Mutex::default(),
            kind,
            regexes: Mutex::default(),
            gate_account,
            own_account: Arc::default(),
        }
    }
}

/// A syntax tree and its copy take at most this much for each byte of a query, until the parser's limits end it.
const TREE_BYTES_PER_BYTE: usize = 128;
const MAX_TREE_BYTES: usize = 8 << 20;

tokio::task_local! {
    static SCOPE: RequestScope;
}

/// Returns the kind of the current request.
pub fn request_kind() -> RequestKind {
    SCOPE.try_with(|scope| scope.kind).unwrap_or(RequestKind::Query)
}

pub fn set_request_origin(origin: RequestOrigin) {
    let _ = SCOPE.try_with(|scope| *lock(&scope.origin) = Arc::new(origin));
}

/// Returns the origin of the current request, or an empty one outside of requests.
pub fn request_origin() -> Arc<RequestOrigin> {
    SCOPE.try_with(|scope| lock(&scope.origin).clone()).unwrap_or_default()
}

/// Runs a parser over `bytes` of the current request. All its queries have one limit for regular expressions, and stay
/// charged while they wait for a permit.
pub fn parse_in_scope<T>(
    bytes: usize,
    parse: impl FnOnce(&mut RegexBudget) -> Result<T, QueryError>,
) -> Result<T, QueryError> {
    if SCOPE.try_with(|_| ()).is_err() {
        return parse(&mut RegexBudget::default());
    }
    SCOPE.with(|scope| {
        let mut regexes = lock(&scope.regexes);
        let before = regexes.used();
        let parsed = parse(&mut regexes)?;
        let parsed_bytes = regexes.used().0 - before.0 + MAX_TREE_BYTES.min(bytes * TREE_BYTES_PER_BYTE) as u64;
        if let Some(account) = &scope.gate_account {
            account.charge(parsed_bytes)?;
        }
        Ok(parsed)
    })
}

/// Returns the account of the current request in `pool`. Outside of a request, each call opens a new one.
pub fn request_account(pool: &Arc<MemoryPool>) -> Arc<QueryMemory> {
    let in_scope = SCOPE.try_with(|scope| match &scope.gate_account {
        Some(account) if account.belongs_to(pool) => account.clone(),
        _ => scope.own_account.get_or_init(|| pool.new_query()).clone(),
    });
    in_scope.unwrap_or_else(|_| pool.new_query())
}

/// Handles a request in its own scope.
pub async fn run_in_scope(request: Request, next: Next) -> Response {
    let kind = classify_request(request.uri().path(), request.headers());
    let scope = RequestScope::new(kind, request.extensions().get().cloned());
    let own_account = scope.own_account.clone();
    let response = SCOPE.scope(scope, next.run(request)).await;

    match own_account.get() {
        Some(account) if account.held() > 0 => hold_until_sent(account.clone(), response),
        _ => response,
    }
}

/// Runs the queries of `work` with their own read permits. Their answers stay charged until it ends.
pub async fn run_in_background<T>(work: impl Future<Output = T>) -> T {
    SCOPE.scope(RequestScope::new(RequestKind::Background, None), work).await
}

/// Runs `work` like a request for which the gate has opened `account`.
pub async fn run_as_request<T>(kind: RequestKind, account: Arc<QueryMemory>, work: impl Future<Output = T>) -> T {
    SCOPE.scope(RequestScope::new(kind, Some(account)), work).await
}

/// Runs a later part of a request whose response has begun.
pub async fn continue_request<T>(origin: Arc<RequestOrigin>, work: impl Future<Output = T>) -> T {
    let scope = RequestScope { origin: Mutex::new(origin), ..RequestScope::new(RequestKind::Query, None) };
    SCOPE.scope(scope, work).await
}

/// Keeps `held` until the body was sent or dropped.
fn hold_until_sent(held: impl Send + 'static, response: Response) -> Response {
    let (mut parts, body) = response.into_parts();
    // Streams have no known length, so keep the header.
    if let Some(len) = axum::body::HttpBody::size_hint(&body).exact() {
        parts.headers.entry(header::CONTENT_LENGTH).or_insert(HeaderValue::from(len));
    }
    let body = body.map_frame(move |frame| {
        let _held = &held;
        frame
    });
    Response::from_parts(parts, Body::new(body))
}

fn classify_request(path: &str, headers: &HeaderMap) -> RequestKind {
    let accepts = |kind: &str| headers.get_all(header::ACCEPT).iter().any(|accept| header_contains(accept, kind));
    if accepts("prometheus.QueryResult") {
        return RequestKind::Rules;
    }
    let last = path.rsplit('/').next().unwrap_or("");
    let is_names = matches!(last, "labels" | "label" | "values" | "series" | "metadata" | "detected_labels")
        || last.starts_with("SearchTag")
        || path.ends_with("/search/tags")
        || path.contains("/cardinality/")
        || path.contains("/status/");
    if is_names { RequestKind::Names } else { RequestKind::Query }
}

fn header_contains(value: &HeaderValue, text: &str) -> bool {
    value.to_str().is_ok_and(|value| value.contains(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, middleware::from_fn, routing::get};
    use model::ByteSize;
    use tower::ServiceExt;

    #[test]
    fn requests_are_classified() {
        for (path, accept, want) in [
            ("/prometheus/api/v1/query", "application/json", RequestKind::Query),
            ("/prometheus/api/v1/query", "application/x-protobuf;proto=prometheus.QueryResult", RequestKind::Rules),
            ("/prometheus/api/v1/query_range", "*/*", RequestKind::Query),
            ("/prometheus/api/v1/labels", "*/*", RequestKind::Names),
            ("/prometheus/api/v1/label/job/values", "*/*", RequestKind::Names),
            ("/loki/api/v1/series", "*/*", RequestKind::Names),
            ("/tempo/api/v2/search/tags", "*/*", RequestKind::Names),
            ("/tempopb.StreamingQuerier/SearchTagValuesV2", "*/*", RequestKind::Names),
            ("/tempo/api/search", "*/*", RequestKind::Query),
            ("/loki/api/v1/patterns", "*/*", RequestKind::Query),
            ("/prometheus/api/v1/cardinality/label_names", "*/*", RequestKind::Names),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(accept))]);
            assert_eq!(classify_request(path, &headers), want, "{path} {accept}");
        }
    }

    #[tokio::test]
    async fn queries_charge_the_account_of_the_gate_if_it_is_in_their_pool() {
        let pool = MemoryPool::new(ByteSize(100), ByteSize(200));
        for (gate_account, want) in [(pool.new_query(), 60), (MemoryPool::unlimited().new_query(), 0)] {
            let of = pool.clone();
            let answer = async move || request_account(&of).charge(60).expect("there is room");
            let routes: Router = Router::new().route("/", get(answer)).layer(from_fn(run_in_scope));
            let mut request = Request::new(Body::empty());
            request.extensions_mut().insert(gate_account.clone());

            let _response = routes.oneshot(request).await.expect("an answer");
            assert_eq!((gate_account.held(), pool.held()), (want, ByteSize(60)));
        }
    }

    #[tokio::test]
    async fn answer_memory_is_held_until_the_response_is_sent() {
        let pool = MemoryPool::new(ByteSize(100), ByteSize(200));
        let of = pool.clone();
        let answer = async move || {
            request_account(&of).charge(60).expect("there is room");
            "an answer"
        };
        let routes: Router = Router::new().route("/", get(answer)).layer(from_fn(run_in_scope));
        let response = routes.oneshot(Request::new(Body::empty())).await.expect("an answer");
        assert_eq!((pool.held(), &response.headers()["content-length"]), (ByteSize(60), &HeaderValue::from(9)));
        let body = axum::body::to_bytes(response.into_body(), 100).await.expect("a body");
        assert_eq!((&body[..], pool.held()), (&b"an answer"[..], ByteSize(0)));
    }
}
