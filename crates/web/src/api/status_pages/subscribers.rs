//! The routes with which visitors subscribe to a page. Only a POST changes anything, because mail scanners open links.

use super::visitors::public_headers;
use crate::api::request::WebBackends;
use axum::extract::rejection::FormRejection;
use axum::extract::{Path, Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Form, Router};
use http_server::{GET, POST, RouteTable};
use model::Reason;
use serde::Deserialize;
use status_pages::{PageError, SubscriptionStep};
use std::sync::Arc;

type SharedBackends = State<Arc<WebBackends>>;

#[derive(Deserialize)]
struct SignupForm {
    address: String,
}

#[derive(Deserialize)]
struct MailLinkParams {
    #[serde(default)]
    key: String,
}

pub fn subscriber_router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends)
        .route("/status/{id}/subscribe", POST, sign_up)
        .route("/status/{id}/confirm", GET, offer_confirmation)
        .route("/status/{id}/confirm", POST, confirm_signup)
        .route("/status/{id}/unsubscribe", GET, offer_unsubscription)
        .route("/status/{id}/unsubscribe", POST, unsubscribe)
        .into_router()
}

async fn sign_up(
    State(backends): SharedBackends,
    Path(id): Path<String>,
    request: Parts,
    form: Result<Form<SignupForm>, FormRejection>,
) -> Response {
    let address = form.map(|Form(form)| form.address).unwrap_or_default();
    if let Err(error) = backends.pages.sign_up(&id, &address, backends.gate.client_address(&request)).await {
        return respond_with_error(&backends, &id, &error);
    }
    let text = "Open the link in our mail within a day, to confirm your address. If none arrives, look among your spam. \
        An address gets at most three of these mails a day.";
    respond(&backends, &id, StatusCode::OK, &SubscriptionStep { heading: "Check your mail", text, button: None })
}

async fn offer_confirmation(State(backends): SharedBackends, Path(id): Path<String>) -> Response {
    let step = SubscriptionStep {
        heading: "Confirm your subscription",
        text: "You then get a mail about each incident and maintenance. Every mail has a link to unsubscribe.",
        button: Some("Confirm"),
    };
    respond(&backends, &id, StatusCode::OK, &step)
}

async fn confirm_signup(
    State(backends): SharedBackends,
    Path(id): Path<String>,
    Query(params): Query<MailLinkParams>,
) -> Response {
    let (status, heading, text) = match backends.pages.confirm_signup(&id, &params.key).await {
        Ok(true) => (StatusCode::OK, "You are subscribed", "You get a mail about each incident and maintenance."),
        Ok(false) => (StatusCode::NOT_FOUND, "This link is no longer valid", "Enter your address on the page again."),
        Err(error) => return respond_with_error(&backends, &id, &error),
    };
    respond(&backends, &id, status, &SubscriptionStep { heading, text, button: None })
}

async fn offer_unsubscription(State(backends): SharedBackends, Path(id): Path<String>) -> Response {
    let step = SubscriptionStep {
        heading: "Unsubscribe",
        text: "You then get no more mails from this status page.",
        button: Some("Unsubscribe"),
    };
    respond(&backends, &id, StatusCode::OK, &step)
}

/// Mail programs send this by themselves, with a body that says nothing more (RFC 8058).
async fn unsubscribe(
    State(backends): SharedBackends,
    Path(id): Path<String>,
    Query(params): Query<MailLinkParams>,
) -> Response {
    let (heading, text) = match backends.pages.unsubscribe(&id, &params.key).await {
        Ok(true) => ("You are unsubscribed", "This status page has deleted your address."),
        Ok(false) => ("This link has no subscription", "If you still get mails, use the link in the latest one."),
        Err(error) => return respond_with_error(&backends, &id, &error),
    };
    respond(&backends, &id, StatusCode::OK, &SubscriptionStep { heading, text, button: None })
}

fn respond_with_error(backends: &WebBackends, id: &str, error: &PageError) -> Response {
    let text = match error.reason() {
        Reason::BadInput | Reason::OverLimit => error.to_string(),
        Reason::NotFound => "no status page at this address sends mail".to_owned(),
        // The error can name members of the cluster.
        _ => "the server cannot do this now; try again in a minute".to_owned(),
    };
    let step = SubscriptionStep { heading: "That did not work", text: &format!("Sorry, {text}."), button: None };
    respond(backends, id, transport::status::http_status(error.reason()), &step)
}

fn respond(backends: &WebBackends, id: &str, status: StatusCode, step: &SubscriptionStep<'_>) -> Response {
    let mut headers = public_headers(page_html::MEDIA_TYPE, "no-store");
    // The URL has a secret. With `no-referrer`, a browser would not name the origin of its POST.
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    (status, headers, backends.pages.render_step(id, step)).into_response()
}
