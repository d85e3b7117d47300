//! The route on which visitors look up a name.

use super::visitors::{public_headers, respond_with_file, respond_without_page};
use crate::api::request::WebBackends;
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable};
use serde::Deserialize;
use status_pages::{LookupFormat, PageError, SubscriptionStep};
use std::sync::Arc;

#[derive(Deserialize)]
struct LookupParams {
    #[serde(default)]
    name: String,
    #[serde(default)]
    format: LookupFormat,
}

pub fn lookup_router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends).route("/status/{id}/lookup", GET, look_up).into_router()
}

async fn look_up(
    State(backends): State<Arc<WebBackends>>,
    Path(id): Path<String>,
    Query(LookupParams { name, format }): Query<LookupParams>,
    request: Parts,
) -> Response {
    let result = match backends.pages.look_up(&id, &name, backends.gate.client_address(&request)).await {
        Ok(result) => result,
        Err(error) => return respond_with_error(&backends, &id, &error),
    };
    let mut response = respond_with_file(result.file(format), &request.headers);
    // A page that reloads itself would keep its name in the cache.
    response.headers_mut().remove(header::REFRESH);
    if format == LookupFormat::Csv {
        response
            .headers_mut()
            .insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=totals.csv"));
    }
    // Sites show no image that comes with an error.
    if !result.is_found && format != LookupFormat::Svg && response.status() == StatusCode::OK {
        *response.status_mut() = StatusCode::NOT_FOUND;
    }
    response
}

fn respond_with_error(backends: &WebBackends, id: &str, error: &PageError) -> Response {
    let (status, text) = match error {
        PageError::NotFound => return respond_without_page(&backends.pages, true),
        PageError::Invalid(text) => (StatusCode::BAD_REQUEST, text.clone()),
        PageError::TooManyLookups => (StatusCode::TOO_MANY_REQUESTS, error.to_string()),
        _ => {
            // Anyone can repeat the request, and the error of a query can quote rows.
            tracing::debug!(%error, page = id, "a look-up failed");
            (StatusCode::SERVICE_UNAVAILABLE, "The figures cannot be read now. Try again in a minute.".to_owned())
        }
    };
    let mut headers = public_headers(page_html::MEDIA_TYPE, "no-store");
    if status != StatusCode::BAD_REQUEST {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("60"));
    }
    let page = backends.pages.render_step(id, &SubscriptionStep { heading: "No result", text: &text, button: None });
    (status, headers, page).into_response()
}
