//! Sends `GET` requests to the server's own routes, in memory, with the caller's credentials.

use crate::error::ToolError;
use crate::marking::mark_name;
use axum::Router;
use axum::body::Body;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Request, StatusCode, header};
use http_body_util::BodyExt;
use http_server::ClientConnection;
use model::{ByteSize, MemoryPool, MemoryReservation, QueryMemory, TenantId, lock, percent};
use serde::de::DeserializeOwned;
use serde_json::Value;
use spans::api::Message;
use std::sync::{Arc, Mutex};
use tenancy::{RequestCaller, TENANT_HEADER, TenantRight};
use tokio::task::JoinSet;
use tower::ServiceExt;

const MAX_RESPONSE: ByteSize = ByteSize::mib(16);
/// A response takes about this many times its size: as it arrived, parsed, and sorted into rows.
const RESPONSE_COPIES: usize = 6;

/// Those that say who calls, from where and for which tenants. Others could change the form of a response.
const PASSED_HEADERS: [&str; 8] = [
    "authorization",
    "cookie",
    "x-id-token",
    "x-scope-orgid",
    "x-ouro-all-tenants",
    "x-forwarded-for",
    "x-request-id",
    "user-agent",
];

pub type UrlParams = Vec<(&'static str, String)>;

/// The HTTP API as one caller sees it.
pub struct CallerApi {
    /// With the access gate.
    routes: Router,
    headers: HeaderMap,
    connection: Option<ClientConnection>,
    caller: Option<RequestCaller>,
    memory: Arc<QueryMemory>,
    /// Replaces the caller's header.
    tenant: Option<String>,
    /// Whether queries return the readable rows and a warning instead of failing.
    pub accepts_partial: bool,
    /// From the header `Warning` of the responses so far.
    warnings: Mutex<Vec<String>>,
}

impl CallerApi {
    pub fn new(routes: Router, request: &Parts) -> CallerApi {
        let mut headers = HeaderMap::new();
        for name in PASSED_HEADERS {
            for value in request.headers.get_all(name) {
                headers.append(name, value.clone());
            }
        }

        // The call has already been counted against the connections, and its requests open no further one.
        let connection = request.extensions.get::<ClientConnection>();
        let connection = connection.map(|client| ClientConnection { max_connections: usize::MAX, ..*client });

        let memory = request.extensions.get().cloned().unwrap_or_else(|| MemoryPool::unlimited().new_query());
        let caller = request.extensions.get().cloned();
        CallerApi {
            routes,
            headers,
            connection,
            caller,
            memory,
            tenant: None,
            accepts_partial: false,
            warnings: Mutex::default(),
        }
    }

    /// Such as `a` or `a|b`.
    pub fn tenant(&self) -> Option<&str> {
        self.tenant.as_deref()
    }

    pub fn has_tenant_header(&self) -> bool {
        self.headers.get_all(TENANT_HEADER).iter().any(|value| !value.is_empty())
    }

    /// The tenants that the caller's headers or credential select.
    pub fn implied_tenants(&self) -> Result<Vec<String>, ToolError> {
        let Some(caller) = &self.caller else { return Ok(Vec::new()) };
        if caller.credential().is_none() && !self.has_tenant_header() {
            return Ok(Vec::new());
        }
        match caller.requested_tenants(TenantRight::Read) {
            Ok(tenants) => Ok(tenants.iter().map(TenantId::to_string).collect()),
            Err(error) if self.has_tenant_header() => {
                Err(ToolError::Refused { status: StatusCode::BAD_REQUEST, message: error.to_string() })
            }
            Err(_) => Ok(Vec::new()),
        }
    }

    /// A proxy in front of an open server confines its users by the header, so `names` can only narrow that.
    pub fn select_tenant(&mut self, names: &str) -> Result<(), ToolError> {
        let implied = self.implied_tenants()?;
        for name in names.split('|') {
            if TenantId::new(name).is_err() {
                let problem = format!("{} cannot name a tenant. `names` of=tenants lists them.", mark_name(name));
                return Err(ToolError::Invalid(problem));
            }
            if self.has_tenant_header() && !implied.iter().any(|tenant| tenant == name) {
                let allowed = mark_name(&implied.join("|"));
                let problem = format!("X-Scope-OrgID limits this connection to {allowed}. Leave `tenant` out.");
                return Err(ToolError::Invalid(problem));
            }
        }
        self.tenant = Some(names.to_owned());
        Ok(())
    }

    /// Lists the tenants that the caller may read, whichever is selected.
    pub async fn list_tenants(&self) -> Result<Vec<String>, ToolError> {
        let body = self.get("/api/v1/ouro/session".to_owned(), None, "application/json").await?;
        let session: Value = serde_json::from_slice(&body).map_err(ToolError::unreadable)?;
        let tenants = session["tenants"].as_array().into_iter().flatten();
        let mut names: Vec<_> = tenants.filter_map(|tenant| tenant["name"].as_str()).map(str::to_owned).collect();

        if self.has_tenant_header() {
            let allowed = self.implied_tenants()?;
            names.retain(|name| allowed.contains(name));
        }
        Ok(names)
    }

    pub async fn get_json<T: DeserializeOwned>(&self, path: &str, params: &UrlParams) -> Result<T, ToolError> {
        let body = self.get(self.build_target(path, params), self.tenant(), "application/json").await?;
        serde_json::from_slice(&body).map_err(ToolError::unreadable)
    }

    pub async fn get_protobuf<M: Message + Default>(&self, path: &str, params: &UrlParams) -> Result<M, ToolError> {
        let body = self.get(self.build_target(path, params), self.tenant(), "application/protobuf").await?;
        M::decode(body.as_slice()).map_err(ToolError::unreadable)
    }

    pub fn header_warnings(&self) -> Vec<String> {
        lock(&self.warnings).clone()
    }

    fn build_target(&self, path: &str, params: &UrlParams) -> String {
        let mut params = params.clone();
        if self.accepts_partial {
            params.push(("partial_response", "true".to_owned()));
        }
        with_params(path, &params)
    }

    async fn get(&self, target: String, tenant: Option<&str>, accept: &'static str) -> Result<Vec<u8>, ToolError> {
        let Ok(mut request) = Request::get(target).body(Body::empty()) else {
            return Err(ToolError::Invalid("The arguments are too long together. Shorten them.".to_owned()));
        };
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().insert(header::ACCEPT, HeaderValue::from_static(accept));
        if let Some(tenant) = tenant {
            request.headers_mut().insert(TENANT_HEADER, tenant.parse().map_err(ToolError::unreadable)?);
        }
        if let Some(connection) = self.connection {
            request.extensions_mut().insert(connection);
        }

        // A tool is polled with a permit of the compute pool, which the request needs too. So the request has a task
        // of its own. Dropping the set cancels it.
        let mut task = JoinSet::new();
        task.spawn(send_request(self.routes.clone(), request, self.memory.clone()));
        let joined = task.join_next().await.expect("the set has a task");
        let (head, body) = joined.map_err(ToolError::unreadable)??;

        if !head.status.is_success() {
            return Err(ToolError::Refused { status: head.status, message: read_error_message(&body) });
        }
        for warning in head.headers.get_all(header::WARNING) {
            lock(&self.warnings).push(String::from_utf8_lossy(warning.as_bytes()).into_owned());
        }
        Ok(body)
    }
}

pub fn with_params(path: &str, params: &UrlParams) -> String {
    let mut target = path.to_owned();
    for (index, (name, value)) in params.iter().enumerate() {
        let separator = if index == 0 { '?' } else { '&' };
        // A colon needs no escape here, and each one in a time would cost three tokens.
        target += &format!("{separator}{name}={}", percent::encode(value).replace("%3A", ":"));
    }
    target
}

/// The body stays charged to `memory` until the call ends.
async fn send_request(
    routes: Router,
    request: Request<Body>,
    memory: Arc<QueryMemory>,
) -> Result<(http::response::Parts, Vec<u8>), ToolError> {
    let Ok(response) = routes.oneshot(request).await;
    let (head, mut body) = response.into_parts();

    // The pieces are copied, because each holds the request's place in its tenant's share.
    let reservation = MemoryReservation::new(&memory);
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let Ok(piece) = frame.map_err(ToolError::unreadable)?.into_data() else { continue };
        if (bytes.len() + piece.len()) as u64 > MAX_RESPONSE.0 {
            return Err(ToolError::TooLarge(MAX_RESPONSE));
        }
        reservation.add(RESPONSE_COPIES * piece.len())?;
        bytes.extend_from_slice(&piece);
    }
    reservation.leave_charged(reservation.bytes());
    Ok((head, bytes))
}

/// Prometheus's routes wrap their errors in JSON.
fn read_error_message(body: &[u8]) -> String {
    if let Ok(document) = serde_json::from_slice::<Value>(body)
        && let Some(message) = document["error"].as_str()
    {
        return message.to_owned();
    }
    String::from_utf8_lossy(body).trim().to_owned()
}
