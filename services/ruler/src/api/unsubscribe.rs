//! Stops the mails to one address, for whoever has the link in them (RFC 8058). The link is the only credential.
//!
//! Scanners open links, so a GET only shows a button. No page names the tenant or the address.

use super::request::{ApiTarget, RULER_TIMEOUT};
use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::subscriptions::document::Subscription;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, Request, State};
use axum::response::{Html, IntoResponse, Response};
use http::request::Parts;
use http::{StatusCode, header};
use http_server::{GET, POST, RouteTable};
use mesh::ForwardedRequest;
use model::{Role, TenantId};
use serde::Deserialize;

const ACTOR: &str = "the link in a mail";
const CONTENT_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; \
                              form-action 'self'; frame-ancestors 'none'";

const QUESTION: &str = "<h1>Stop these mails?</h1>\
    <p>The address that got this link will no longer be told when these applications break.</p>\
    <form method=\"post\"><button name=\"List-Unsubscribe\" value=\"One-Click\">Stop the mails</button></form>";
const STOPPED: &str = "<h1>The mails have stopped</h1><p>To get them again, turn on the switch in Ouro.</p>";
const UNKNOWN: &str = "<h1>This link has no subscription</h1>\
    <p>It has probably been stopped already. If mails still arrive, use the link in the newest one.</p>";
const UNAVAILABLE: &str = "<h1>The mails could not be stopped</h1><p>Please try again in a minute.</p>";

#[derive(Deserialize)]
struct StopParams {
    tenant: String,
    key: String,
}

pub fn routes(target: ApiTarget) -> Router {
    RouteTable::new(target).route("/api/v1/alerts/unsubscribe", GET.or(POST), respond).into_router()
}

async fn respond(State(target): State<ApiTarget>, request: Request) -> Response {
    let (parts, _) = request.into_parts();
    if parts.method.is_safe() {
        return render_page(StatusCode::OK, QUESTION);
    }

    let is_stopped = match target {
        ApiTarget::ForUsers(ruler) | ApiTarget::ForMembers(ruler) => stop_mails(&ruler, &parts).await,
        ApiTarget::AnyRuler(mesh, _) => {
            let forwarded = ForwardedRequest::new(&parts, Bytes::new(), ACTOR, RULER_TIMEOUT);
            match forwarded.send_to_any(&mesh, Role::Ruler).await.map(|response| response.status()) {
                Ok(StatusCode::OK) => Ok(true),
                Ok(StatusCode::NOT_FOUND) => Ok(false),
                Ok(status) => Err(RulerError::Unavailable(format!("a ruler answered {status}"))),
                Err(error) => Err(RulerError::Unavailable(error.to_string())),
            }
        }
    };
    match is_stopped {
        Ok(true) => render_page(StatusCode::OK, STOPPED),
        Ok(false) => render_page(StatusCode::NOT_FOUND, UNKNOWN),
        Err(error) => {
            // Anyone can send such requests, so they must not fill the log.
            tracing::debug!(%error, "failed to stop the mails of a subscription");
            render_page(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE)
        }
    }
}

/// Returns false if the link belongs to no subscription.
async fn stop_mails(ruler: &Ruler, parts: &Parts) -> Result<bool, RulerError> {
    let Ok(Query(StopParams { tenant, key })) = Query::try_from_uri(&parts.uri) else { return Ok(false) };
    let Ok(tenant) = TenantId::new(&tenant) else { return Ok(false) };

    // The copy in memory answers a wrong link, which therefore costs the control group nothing.
    let loading = || RulerError::Unavailable("the subscriptions are being loaded".into());
    let saved = ruler.inner.documents.last_parsed(&tenant).ok_or_else(loading)?;
    let Some(linked) = saved.readable_subscriptions()?.iter().find(|one| one.has_stop_key(&key)) else {
        return Ok(false);
    };

    // All subscriptions of an address share its mails. Deleted ones need a new code to begin again.
    let mut edit = |list: &mut Vec<Subscription>| {
        list.retain(|one| one.destination != linked.destination);
        Ok(())
    };
    ruler.change_subscriptions(&tenant, &mut edit).await?;
    telemetry::audit("subscription removed", ACTOR, format_args!("{:?} of {tenant}", linked.id));
    Ok(true)
}

fn render_page(status: StatusCode, content: &str) -> Response {
    let headers = [
        (header::CONTENT_SECURITY_POLICY, CONTENT_POLICY),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
    ];
    (status, headers, Html(include_str!("unsubscribe.html").replace("{content}", content))).into_response()
}
