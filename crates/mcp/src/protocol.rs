//! The route `/mcp`: Streamable HTTP without sessions, so that any querier can answer any request.

use crate::api::CallerApi;
use crate::catalog::{INSTRUCTIONS, TOOLS, ToolSpec};
use crate::marking::DATA_NOTICE;
use crate::tools::run_tool;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::uri::Authority;
use http::{HeaderValue, header};
use http_server::{ClientConnection, POST, RouteTable};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, Implementation, JsonObject, ListToolsResult,
    PaginatedRequestParams, ServerCapabilities, ServerConfig,
};
use rmcp::service::RequestContext;
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use rmcp::{ErrorData, RoleServer, ServerHandler};
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// The longest name in DNS, and a port.
const MAX_HOST_BYTES: usize = 260;

#[derive(Clone)]
struct ToolServer {
    api: Router,
    public_origin: Option<String>,
}

/// Returns the route `/mcp`. Its tools read from `api`, which must already be behind the access gate.
///
/// Links begin with `public_origin`, or else with the address that the client used.
pub fn router(api: Router, public_origin: Option<String>) -> Router {
    RouteTable::new(ToolServer { api, public_origin }).route("/mcp", POST, serve_message).into_router()
}

/// The SDK calls its handler in a detached task. That passes the call back, so that the tool runs as part of this
/// request: on the compute pool, and only until the client leaves.
async fn serve_message(State(server): State<ToolServer>, request: Request) -> Response {
    let (mut head, body) = request.into_parts();
    let api = CallerApi::new(server.api, &head);
    let origin = server.public_origin.unwrap_or_else(|| find_origin(&head));

    // The SDK refuses clients that do not accept streams, although every answer here is JSON.
    head.headers.insert(header::ACCEPT, HeaderValue::from_static("application/json, text/event-stream"));
    let (sender, mut calls) = mpsc::channel(1);
    let service = create_service(MessageHandler { calls: sender });
    let mut responding = pin!(service.handle(Request::from_parts(head, body)));
    let call = tokio::select! {
        response = &mut responding => return with_content_type(response.into_response()),
        Some(call) = calls.recv() => call,
    };

    let result = match run_tool(call.tool, call.arguments, api, origin).await {
        Ok(text) => CallToolResult::success(vec![ContentBlock::text(text)]),
        Err(error) => CallToolResult::error(vec![ContentBlock::text(format!("{DATA_NOTICE}\n{error}"))]),
    };
    let _ = call.reply.send(result);
    responding.await.into_response()
}

fn create_service(handler: MessageHandler) -> StreamableHttpService<MessageHandler, NeverSessionManager> {
    // The HTTP server has checked `Host` and `Origin`. The SDK's default would allow only localhost.
    let config = StreamableHttpServerConfig::default()
        .disable_allowed_hosts()
        .disable_allowed_origins()
        .with_legacy_session_mode(false)
        .with_json_response(true);
    StreamableHttpService::new(move || Ok(handler.clone()), Arc::default(), config)
}

/// The SDK's refusals in plain text have no type.
fn with_content_type(mut response: Response) -> Response {
    if !response.status().is_success() {
        let plain = HeaderValue::from_static("text/plain; charset=utf-8");
        response.headers_mut().entry(header::CONTENT_TYPE).or_insert(plain);
    }
    response
}

/// Only the sender of these headers sees the links, so they need not come from a trusted proxy.
fn find_origin(request: &Parts) -> String {
    let is_tls = request.extensions.get::<ClientConnection>().is_some_and(|client| client.is_tls)
        || request.headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    let scheme = if is_tls { "https" } else { "http" };

    let host = match request.headers.get("x-forwarded-host").or(request.headers.get(header::HOST)) {
        Some(host) => Authority::try_from(host.as_bytes()).ok(),
        None => request.uri.authority().cloned(),
    };
    match host {
        Some(host) if host.as_str().len() <= MAX_HOST_BYTES => format!("{scheme}://{host}"),
        _ => String::new(),
    }
}

struct PendingCall {
    tool: &'static ToolSpec,
    arguments: JsonObject,
    reply: oneshot::Sender<CallToolResult>,
}

#[derive(Clone)]
struct MessageHandler {
    calls: mpsc::Sender<PendingCall>,
}

impl ServerHandler for MessageHandler {
    fn get_info(&self) -> ServerConfig {
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("ouro", env!("CARGO_PKG_VERSION")))
            .with_instructions(format!("{INSTRUCTIONS} {DATA_NOTICE}"))
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        Ok(ListToolsResult::with_all_items(TOOLS.iter().map(ToolSpec::describe).collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        _: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == request.name) else {
            let names: Vec<_> = TOOLS.iter().map(|tool| tool.name).collect();
            return Err(ErrorData::invalid_params(format!("Unknown tool. Use one of: {}.", names.join(", ")), None));
        };

        let (reply, result) = oneshot::channel();
        let _ = self.calls.send(PendingCall { tool, arguments: request.arguments.unwrap_or_default(), reply }).await;
        match result.await {
            Ok(result) => Ok(result.into()),
            Err(_) => Err(ErrorData::internal_error("the request was cancelled", None)),
        }
    }
}
