//! Admits a request for its tenant, and passes it to its handler or to a ruler.
//!
//! The gate polls handlers on a compute pool, so they may parse and serialize. Long loops must yield, for its deadline.

use super::answer::JsonAnswer;
use super::data_source::RULES_HEADER;
use super::subscriber::{DECLARED_PATH, SUBSCRIBER_HEADER, SUBSCRIPTIONS_PATH, SubscriberIdentity};
use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::sources::saved::SavedAlerting;
use access::gate::AccessGate;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, RawPathParams, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use axum::{Json, Router};
use control::alerting_store::TenantDocuments;
use futures::future::{BoxFuture, OptionFuture};
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use http_server::RouteTable;
use mesh::{ForwardedRequest, Mesh};
use model::{ByteSize, QueryMemory, Reason, Role, TenantId};
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{RequestCaller, TENANT_HEADER, TenantLimits, TenantRight};

const MAX_BODY_BYTES: usize = 4 << 20;
const MAX_MEMBER_BODY_BYTES: usize = transport::link::MAX_MESSAGE_BYTES;
/// How long a ruler may take to respond. It waits less for the other rulers.
pub const RULER_TIMEOUT: Duration = Duration::from_secs(8);
const TRUE_WORDS: [&str; 10] = ["true", "t", "1", "yes", "y", "on", "ok", "enabled", "checked", "selected"];

#[derive(Clone)]
pub enum ApiTarget {
    ForUsers(Ruler),
    ForMembers(Ruler),
    AnyRuler(Mesh, Arc<AccessGate>),
}

pub struct RulerRequest {
    pub ruler: Ruler,
    pub tenant: TenantId,
    /// Only the lists of rules and alerts can have more than `tenant`.
    pub tenants: Vec<TenantId>,
    pub parts: Parts,
    /// The values of the route's parameters, percent-decoded.
    pub path: Vec<String>,
    pub body: Bytes,
    pub memory: Arc<QueryMemory>,
    /// The default, unless the request is about subscriptions.
    pub subscriber: SubscriberIdentity,
    actor: String,
}

pub type RulerResponse = Result<Response, RulerError>;
type RulerHandler = Arc<dyn Fn(RulerRequest) -> BoxFuture<'static, RulerResponse> + Send + Sync>;

/// Routes whose handlers get admitted requests.
pub struct RulerRoutes(RouteTable<ApiTarget>);

impl RulerRoutes {
    pub fn new(target: ApiTarget) -> RulerRoutes {
        RulerRoutes(RouteTable::new(target))
    }

    pub fn route<F: Future<Output = RulerResponse> + Send + 'static>(
        self,
        path: &str,
        methods: MethodFilter,
        handler: fn(RulerRequest) -> F,
    ) -> RulerRoutes {
        self.add_boxed(path, methods, Arc::new(move |request| Box::pin(handler(request))))
    }

    fn add_boxed(self, path: &str, methods: MethodFilter, handler: RulerHandler) -> RulerRoutes {
        let respond = async move |State(target): State<ApiTarget>, request: Request| {
            let uri = request.uri().clone();
            serve(target, handler, request).await.unwrap_or_else(|error| failure(uri.path(), &error))
        };
        RulerRoutes(RouteTable::route(self.0, path, methods, respond))
    }

    pub fn into_router(self) -> Router {
        self.0.into_router()
    }
}

async fn serve(target: ApiTarget, handler: RulerHandler, request: Request) -> RulerResponse {
    let (mut parts, body) = request.into_parts();
    let caller = RequestCaller::take_from(&mut parts.extensions)?;
    let tenants = match parts.uri.path() {
        DECLARED_PATH => vec![admit_named_tenant(&caller, &parts)?],
        _ => caller.select_tenants(required_right(&parts))?,
    };
    let tenant = match &tenants[..] {
        [only] => only.clone(),
        [first, ..] if parts.uri.path().starts_with("/prometheus/api/v1/") => first.clone(),
        _ => return Err(RulerError::ManyTenants),
    };
    let limit = if let ApiTarget::ForMembers(_) = target { MAX_MEMBER_BODY_BYTES } else { MAX_BODY_BYTES };
    let body = read_body(body, limit).await?;

    let subscriber = match &target {
        ApiTarget::AnyRuler(_, gate) => SubscriberIdentity::of_caller(gate, &caller, &tenant, &parts).await?,
        ApiTarget::ForUsers(ruler) => {
            let gate = &ruler.inner.services.dispatchers.services.subscribers.gate;
            SubscriberIdentity::of_caller(gate, &caller, &tenant, &parts).await?
        }
        ApiTarget::ForMembers(_) => SubscriberIdentity::from_headers(&parts.headers).unwrap_or_default(),
    };
    let (ruler, actor) = match target {
        ApiTarget::AnyRuler(mesh, _) => return forward(mesh, parts, body, &tenants, caller.name(), &subscriber).await,
        ApiTarget::ForUsers(ruler) => (ruler, caller.name().to_owned()),
        ApiTarget::ForMembers(ruler) => (ruler, mesh::forwarded_actor(&parts.headers)),
    };
    let path = RawPathParams::from_request_parts(&mut parts, &()).await.map_err(RulerError::invalid)?;
    let path = path.iter().map(|(_, value)| value.to_owned()).collect();
    let is_change = is_change(&parts);
    let queue = is_change.then(|| ruler.inner.services.scheduler.tenant_queue(&tenant));
    let _turn = OptionFuture::from(queue.as_ref().map(|queue| queue.change_turn.acquire())).await;
    let memory = parts.extensions.get().cloned().unwrap_or_else(|| ruler.inner.memory.new_query());
    handler(RulerRequest { ruler, tenant, tenants, parts, path, body, memory, subscriber, actor }).await
}

fn admit_named_tenant(caller: &RequestCaller, parts: &Parts) -> Result<TenantId, RulerError> {
    let mut pairs = url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
    let name = pairs.find(|(name, _)| name == "tenant").unwrap_or_default().1;
    let tenant = TenantId::new(&name).map_err(RulerError::invalid)?;
    let grants = caller.grants()?;
    for right in [TenantRight::Read, TenantRight::Manage] {
        if !grants.allows(&tenant, right) {
            return Err(tenancy::TenancyError::MissingRight { caller: caller.name().to_owned(), tenant, right }.into());
        }
    }
    Ok(tenant)
}

fn required_right(parts: &Parts) -> TenantRight {
    // The notification configuration contains secrets.
    if parts.uri.path().starts_with("/api/v1/alerts") && !parts.uri.path().starts_with(SUBSCRIPTIONS_PATH) {
        return TenantRight::Manage;
    }
    if parts.method.is_safe() { TenantRight::Read } else { TenantRight::Edit }
}

/// Changes must not wait for the receiver of a test, or for that of a new subscription.
fn is_change(parts: &Parts) -> bool {
    let path = parts.uri.path();
    !parts.method.is_safe()
        && !path.starts_with("/ruler/")
        && path != "/api/v1/alerts/test"
        && path != SUBSCRIPTIONS_PATH
}

async fn read_body(body: Body, limit: usize) -> Result<Bytes, RulerError> {
    axum::body::to_bytes(body, limit).await.map_err(|_| RulerError::BodyTooLarge(ByteSize(limit as u64)))
}

/// Rulers trust queriers, so they get the admitted tenant and never the client's header.
async fn forward(
    mesh: Mesh,
    parts: Parts,
    body: Bytes,
    tenants: &[TenantId],
    actor: &str,
    subscriber: &SubscriberIdentity,
) -> RulerResponse {
    let names = Vec::from_iter(tenants.iter().map(TenantId::as_str)).join("|");
    let tenant = HeaderValue::try_from(names).map_err(RulerError::invalid)?;
    let mut request = ForwardedRequest::new(&parts, body, actor, RULER_TIMEOUT)
        .with_header(TENANT_HEADER, tenant)
        .with_header(SUBSCRIBER_HEADER, subscriber.to_header()?);
    if let Some(value) = parts.headers.get(RULES_HEADER) {
        request = request.with_header(RULES_HEADER, value.clone());
    }
    request.send_to_any(&mesh, Role::Ruler).await.map_err(|error| RulerError::Unavailable(error.to_string()))
}

/// Each API has its own format for errors.
fn failure(path: &str, error: &RulerError) -> Response {
    let status = match error {
        RulerError::ConfigChanged => StatusCode::CONFLICT,
        _ => transport::status::http_status(error.reason()),
    };
    let why = error.to_string();
    if path.starts_with("/prometheus/api/") {
        let kind = match error.reason() {
            Reason::Unprocessable => "execution",
            Reason::Unavailable => "unavailable",
            _ => "bad_data",
        };
        (status, Json(json!({ "status": "error", "errorType": kind, "error": why }))).into_response()
    } else if path.starts_with("/alertmanager/") || path.starts_with("/api/v2/") {
        (status, Json(why)).into_response()
    } else {
        (status, why + "\n").into_response()
    }
}

/// Reads the values of a boolean parameter as Alertmanager does: the last counts, and the default is true.
pub fn is_switched_on(values: &[String]) -> bool {
    values.last().is_none_or(|value| TRUE_WORDS.iter().any(|word| value.eq_ignore_ascii_case(word)))
}

pub fn json_response(value: serde_json::Value) -> RulerResponse {
    Ok(Json(value).into_response())
}

pub fn yaml_response(text: String) -> RulerResponse {
    Ok(([(header::CONTENT_TYPE, "application/yaml")], text).into_response())
}

impl RulerRequest {
    pub async fn fetch_saved(&self) -> Result<Arc<SavedAlerting>, RulerError> {
        self.ruler.inner.documents.fetch(&self.tenant).await
    }

    pub async fn fetch_texts(&self) -> Result<Arc<TenantDocuments>, RulerError> {
        self.ruler.inner.documents.fetch_texts(&self.tenant).await
    }

    pub fn new_answer(&self) -> JsonAnswer {
        JsonAnswer::new(self.memory.clone(), self.ruler.inner.memory.total())
    }

    /// Answers with a value that can be large.
    pub fn answer(&self, value: &impl Serialize) -> RulerResponse {
        let mut answer = self.new_answer();
        answer.push(value)?;
        answer.finish()
    }

    pub fn limits(&self) -> Arc<TenantLimits> {
        self.ruler.inner.services.limits.tenant_limits(&self.tenant)
    }

    /// Returns all values of a parameter in the query string.
    pub fn parameter(&self, wanted: &str) -> Vec<String> {
        let pairs = url::form_urlencoded::parse(self.parts.uri.query().unwrap_or_default().as_bytes());
        pairs.filter(|(name, value)| name == wanted && !value.is_empty()).map(|(_, value)| value.into_owned()).collect()
    }

    pub fn text(&self) -> Result<String, RulerError> {
        settings::decode_text(&self.body).map_err(RulerError::invalid)
    }

    pub fn check_size(&self, limit: ByteSize) -> Result<(), RulerError> {
        if self.body.len() as u64 > limit.0 { Err(RulerError::BodyTooLarge(limit)) } else { Ok(()) }
    }

    pub fn audit(&self, event: &str, what: impl std::fmt::Debug) {
        telemetry::audit(event, &self.actor, format_args!("{what:?} of {}", self.tenant));
    }
}
