//! Links to services: the server itself if it is in the same process, otherwise a gRPC channel.

use http_body_util::BodyExt;
use std::time::Duration;
use telemetry::traces::{TRACEPARENT_HEADER, TraceContext};
use tonic::body::Body;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::util::BoxCloneSyncService;
use tower::{BoxError, Service, ServiceExt};
use tracing::Span;

/// The transport for generated clients. Cheap to clone.
pub type ServiceLink = BoxCloneSyncService<http::Request<Body>, http::Response<Body>, LinkError>;

/// The request did not reach its service.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct LinkError(BoxError);

/// When a link checks that its peer still answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkPings {
    DuringRequests,
    Never,
}

/// Interval of keep-alive pings, and the timeout of their answers. A connection to a stopped or unreachable node breaks
/// after the sum of both. A connection without a request sends no pings; its next request brings one along.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Maximum message size in bytes, in both directions. Entries, rows and catalogs are far smaller.
pub const MAX_MESSAGE_BYTES: usize = 256 << 20;

/// A link to a server in this process. It uses no socket; messages are only encoded and decoded.
pub fn in_memory<S>(server: S) -> ServiceLink
where
    S: Service<http::Request<Body>, Response = http::Response<Body>> + Clone + Send + Sync + 'static,
    S::Error: Into<BoxError>,
    S::Future: Send + 'static,
{
    BoxCloneSyncService::new(server.map_err(|e| LinkError(e.into())))
}

/// A link over connections that `connector` opens: the first one at first use, others when a connection breaks.
pub fn connect_with<C, S>(connector: C, pings: LinkPings) -> ServiceLink
where
    C: Service<Uri, Response = S> + Send + 'static,
    C::Future: Send,
    BoxError: From<C::Error>,
    S: hyper::rt::Read + hyper::rt::Write + Send + Unpin + 'static,
{
    // The URI is only a placeholder; the connector determines the address.
    from_channel(endpoint(Uri::from_static("http://member"), pings).connect_with_connector_lazy(connector))
}

/// A link that selects another link for each request.
pub fn select_per_request(pick: impl Fn() -> Option<ServiceLink> + Clone + Send + Sync + 'static) -> ServiceLink {
    BoxCloneSyncService::new(tower::service_fn(move |request| {
        let link = pick();
        async move {
            match link {
                Some(link) => link.oneshot(request).await,
                None => Err(LinkError("no member that can answer is known".into())),
            }
        }
    }))
}

fn endpoint(uri: Uri, pings: LinkPings) -> Endpoint {
    let mut endpoint = Endpoint::from(uri);
    if pings == LinkPings::DuringRequests {
        endpoint =
            endpoint.http2_keep_alive_interval(KEEP_ALIVE).keep_alive_timeout(KEEP_ALIVE).keep_alive_while_idle(false);
    }
    endpoint
        .connect_timeout(Duration::from_secs(5))
        .tcp_nodelay(true)
        .initial_stream_window_size(4 << 20)
        .initial_connection_window_size(16 << 20)
}

fn from_channel(channel: Channel) -> ServiceLink {
    BoxCloneSyncService::new(channel.map_request(add_trace_context).map_err(|e| LinkError(e.into())))
}

fn add_trace_context(mut request: http::Request<Body>) -> http::Request<Body> {
    if let Some(value) = TraceContext::current().and_then(|context| context.to_string().try_into().ok()) {
        request.headers_mut().insert(TRACEPARENT_HEADER, value);
    }
    request
}

/// Continues the trace of a request that came over a link, if it has one.
pub fn continue_trace<B>(request: &http::Request<B>) -> Option<Span> {
    let parent = TraceContext::parse(request.headers().get(TRACEPARENT_HEADER)?.as_bytes())?;
    Some(parent.server_span(format_args!("{}", request.uri().path().trim_start_matches('/'))))
}

/// Keeps a span open while a response is streamed.
pub fn hold_span(body: Body, span: Span) -> Body {
    Body::new(body.map_frame(move |frame| span.in_scope(|| frame)))
}
