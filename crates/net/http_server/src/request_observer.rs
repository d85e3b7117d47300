//! Gives each request an id and, if it is sampled, a span, and measures the time until its response starts.

use axum::Router;
use axum::extract::{MatchedPath, Request};
use axum::response::Response;
use axum::routing::Route;
use futures::TryFutureExt;
use futures::future::BoxFuture;
use http::{HeaderName, HeaderValue};
use model::lock;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use telemetry::traces::{REQUEST_ID_HEADER, TRACEPARENT_HEADER, TraceContext, UNTRACED_HEADER};
use telemetry::{DurationHistogram, Exposition};
use tower::Service;
use tracing::{Instrument, Span};

const REQUEST_ID: HeaderName = HeaderName::from_static(REQUEST_ID_HEADER);
const TRACEPARENT: HeaderName = HeaderName::from_static(TRACEPARENT_HEADER);
const MAX_REQUEST_ID_BYTES: usize = 128;
/// The status of requests whose client left before the response, as in nginx.
const CLIENT_LEFT: u16 = 499;
/// A route logs at most one failed request in this time.
const FAILURE_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The labels `kind` and `signal` of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RouteClass {
    pub kind: &'static str,
    pub signal: &'static str,
}

impl RouteClass {
    /// Probes, pages and administration. They are neither traced nor logged when they fail.
    pub const OTHER: RouteClass = RouteClass { kind: "other", signal: "none" };
}

/// The metrics of all routes that were requested, by their patterns.
#[derive(Default)]
pub(crate) struct RequestObserver(Mutex<BTreeMap<String, Arc<RouteMetrics>>>);

struct RouteMetrics {
    pattern: String,
    class: RouteClass,
    by_status: Mutex<BTreeMap<u16, DurationHistogram>>,
    failure_logged: Mutex<Option<Instant>>,
}

impl RequestObserver {
    pub fn wrap(self: Arc<Self>, routes: Router, classify: fn(&str) -> RouteClass) -> Router {
        let observe = move |inner| ObservedRoute { inner, observer: self.clone(), classify, metrics: Arc::default() };
        // Without `with_state`, axum would apply the layer again for each request.
        routes.layer(tower::layer::layer_fn(observe)).with_state(())
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let help = "Time from the head of an HTTP request to the head of its response.";
        for route in lock(&self.0).values() {
            let by_status = lock(&route.by_status).clone();
            for (status, histogram) in by_status {
                let RouteClass { kind, signal } = route.class;
                let status = status.to_string();
                let labels = [("kind", kind), ("signal", signal), ("route", &route.pattern), ("status", &status)];
                out.histogram("ouro_request_duration_seconds", help, &labels, &histogram);
            }
        }
    }

    fn register(&self, pattern: &str, class: RouteClass) -> Arc<RouteMetrics> {
        let (by_status, failure_logged) = Default::default();
        let new = Arc::new(RouteMetrics { pattern: pattern.to_owned(), class, by_status, failure_logged });
        lock(&self.0).entry(pattern.to_owned()).or_insert(new).clone()
    }
}

impl RouteMetrics {
    fn should_log_failure(&self) -> bool {
        let mut logged = lock(&self.failure_logged);
        let is_due = logged.is_none_or(|at| at.elapsed() >= FAILURE_LOG_INTERVAL);
        if is_due {
            *logged = Some(Instant::now());
        }
        is_due && self.class != RouteClass::OTHER
    }
}

/// Wraps one method of one route.
#[derive(Clone)]
struct ObservedRoute {
    inner: Route,
    observer: Arc<RequestObserver>,
    classify: fn(&str) -> RouteClass,
    /// Only requests tell a layer the pattern of its route.
    metrics: Arc<OnceLock<Arc<RouteMetrics>>>,
}

impl Service<Request> for ObservedRoute {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request>::poll_ready(&mut self.inner, context)
    }

    fn call(&mut self, mut request: Request) -> Self::Future {
        let route = self.metrics.get_or_init(|| {
            let pattern = request.extensions().get().map_or("unknown", MatchedPath::as_str);
            self.observer.register(pattern, (self.classify)(pattern))
        });
        let observed = ObservedRequest::start(route.clone(), &mut request);
        let responding = self.inner.call(request).instrument(observed.span.clone());
        Box::pin(responding.map_ok(move |response| observed.finish(response)))
    }
}

/// Is counted when it is dropped, and so also if the client leaves.
struct ObservedRequest {
    route: Arc<RouteMetrics>,
    id: HeaderValue,
    span: Span,
    started: Instant,
    status: u16,
}

impl ObservedRequest {
    fn start(route: Arc<RouteMetrics>, request: &mut Request) -> ObservedRequest {
        let parent = request.headers().get(TRACEPARENT).and_then(|header| TraceContext::parse(header.as_bytes()));
        let mut trace = TraceContext::for_client(parent);
        trace.is_sampled =
            trace.is_sampled && route.class != RouteClass::OTHER && !request.headers().contains_key(UNTRACED_HEADER);
        let given = request.headers().get(REQUEST_ID).filter(|id| is_valid_id(id.as_bytes())).cloned();
        let id = given.unwrap_or_else(|| format_id(trace.trace_id));
        request.headers_mut().insert(REQUEST_ID, id.clone());
        // A client can make up a method of any length.
        let span = trace.server_span(format_args!("{:.16} {}", request.method().as_str(), route.pattern));
        ObservedRequest { route, id, span, started: Instant::now(), status: CLIENT_LEFT }
    }

    fn finish(mut self, mut response: Response) -> Response {
        self.status = response.status().as_u16();
        if response.status().is_server_error() {
            self.span.record("error", response.status().canonical_reason());
        }
        response.headers_mut().insert(REQUEST_ID, self.id.clone());
        response
    }
}

impl Drop for ObservedRequest {
    fn drop(&mut self) {
        let route = &self.route;
        let status = self.status;
        let took = self.started.elapsed();
        lock(&route.by_status).entry(status).or_default().observe(took);
        let request_id = self.id.to_str().ok();
        tracing::record_all!(self.span, request_id, http.response.status_code = status);
        if status >= 500 && route.should_log_failure() {
            tracing::warn!(request_id, route = route.pattern, status, ?took, "request failed");
        } else {
            tracing::debug!(request_id, route = route.pattern, status, ?took, "request finished");
        }
    }
}

fn is_valid_id(id: &[u8]) -> bool {
    (1..=MAX_REQUEST_ID_BYTES).contains(&id.len()) && id.iter().all(u8::is_ascii_graphic)
}

fn format_id(id: u128) -> HeaderValue {
    HeaderValue::try_from(format!("{id:032x}")).expect("hexadecimal digits are a header value")
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{body::Body, routing::get};
    use futures::FutureExt;
    use tower::ServiceExt;

    #[test]
    fn requests_get_ids_and_are_counted_by_pattern_and_status() {
        let observer = Arc::<RequestObserver>::default();
        let mut out = Exposition::default();
        let routes = Router::new().route("/a/{name}", get(async || "")).route("/hang", get(std::future::pending::<()>));
        let routes = observer.clone().wrap(routes, |_| RouteClass::OTHER);
        for (path, id, want_id_len) in
            [("/a/1", "mine", Some(4)), ("/a/2", "a b", Some(32)), ("/b", "", Some(32)), ("/hang", "", None)]
        {
            let request = Request::get(path).header(REQUEST_ID, id).body(Body::empty()).expect("a request");
            let response = routes.clone().oneshot(request).now_or_never();
            assert_eq!(response.map(|Ok(response)| response.headers()[REQUEST_ID].len()), want_id_len, "{path}");
        }
        observer.write_metrics(&mut out);
        let counts = out.metrics().iter().filter(|metric| metric.suffix == "_count");
        let counts: Vec<_> = counts.map(|metric| (&*metric.labels[2].1, &*metric.labels[3].1, metric.value)).collect();
        assert_eq!(counts, [("/a/{name}", "200", 2.0), ("/hang", "499", 1.0), ("unknown", "404", 1.0)]);
    }
}
