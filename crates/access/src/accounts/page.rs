//! The page at `/auth`: sign-in, invitations, one's own rights, and tokens.

use crate::gate::{AccessError, AccessGate};
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{Html, Response};
use http::{HeaderValue, header};
use http_server::{GET, RouteTable};
use std::sync::Arc;

pub fn routes(gate: Arc<AccessGate>) -> Router {
    let file = |kind: &'static str, text: &'static str| async move || ([(header::CONTENT_TYPE, kind)], text);
    RouteTable::new(gate)
        .route("/auth", GET, async |State(gate): State<Arc<AccessGate>>| Html(render_page(&gate, "")))
        .route("/auth/page.js", GET, file("text/javascript; charset=utf-8", include_str!("page/page.js")))
        .route("/auth/page.css", GET, file("text/css; charset=utf-8", include_str!("page/page.css")))
        .into_router()
}

pub fn error_page(gate: &AccessGate, error: &AccessError) -> Response {
    error.respond_with("text/html; charset=utf-8", render_page(gate, &format!("Sign-in failed: {error}")))
}

fn render_page(gate: &AccessGate, error: &str) -> String {
    let methods = [
        ("open", gate.is_open()),
        ("oidc", gate.providers.oidc_client().is_some()),
        ("github", gate.providers.github_client().is_some()),
    ];
    let methods = Vec::from_iter(methods.into_iter().filter_map(|(name, is_offered)| is_offered.then_some(name)));
    include_str!("page/page.html")
        .replace("{methods}", &methods.join(" "))
        .replace("{notice}", &escape_text(&gate.server_notice))
        .replace("{error}", &escape_text(error))
}

/// Also escapes braces, so that the text cannot contain a placeholder.
fn escape_text(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('{', "&#123;")
}

/// Keeps responses out of caches and frames, and allows only the page's own script.
pub async fn add_browser_restrictions(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;

    let policy = "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, policy),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
