//! Serves the pages from memory. No request here leads to a query or to the bucket.

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use http_server::{GET, RouteTable};
use status_pages::{PageFile, PublishedPages, render_message};

/// It has no `stale-if-error`, with which a cache would go on saying that all is well.
const CACHE_POLICY: &str = "public, max-age=15";
/// A page that stays open must not keep an old state.
const RELOAD_SECONDS: &str = "300";

pub fn visitor_router(pages: PublishedPages) -> Router {
    RouteTable::new(pages)
        .route("/status/{id}", GET, show_page)
        .route("/status/{id}/", GET, redirect_to_page)
        .route("/status/{id}/{file}", GET, show_file)
        .into_router()
}

async fn show_page(pages: State<PublishedPages>, Path(id): Path<String>, headers: HeaderMap) -> Response {
    show_file(pages, Path((id, String::new())), headers).await
}

async fn redirect_to_page(State(pages): State<PublishedPages>, Path(id): Path<String>) -> Response {
    match pages.find_files(&id) {
        Some(files) if !files.is_empty() => Redirect::temporary(&format!("../{id}")).into_response(),
        _ => respond_without_page(&pages, pages.has_loaded()),
    }
}

async fn show_file(
    State(pages): State<PublishedPages>,
    Path((id, name)): Path<(String, String)>,
    headers: HeaderMap,
) -> Response {
    let Some(files) = pages.find_files(&id) else { return respond_without_page(&pages, pages.has_loaded()) };
    match files.get(&name) {
        Some(file) => respond_with_file(file, &headers),
        None => respond_without_page(&pages, true),
    }
}

pub fn respond_without_page(pages: &PublishedPages, is_certain: bool) -> Response {
    let headers = public_headers(page_html::MEDIA_TYPE, "no-store");
    if is_certain {
        let page = render_message("No such page", "No status page is published at this address.");
        let page = page_html::add_server_notice(page, pages.server_notice());
        return (StatusCode::NOT_FOUND, headers, page).into_response();
    }
    let page =
        render_message("The current status is unknown", "This page cannot be loaded now. Try again in a minute.");
    let page = page_html::add_server_notice(page, pages.server_notice());
    (StatusCode::SERVICE_UNAVAILABLE, headers, [(header::RETRY_AFTER, "10")], page).into_response()
}

pub fn respond_with_file(file: &PageFile, request: &HeaderMap) -> Response {
    let text_of = |name| request.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut headers = public_headers(file.media_type, CACHE_POLICY);
    headers.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
    if file.media_type == page_html::MEDIA_TYPE {
        headers.insert(header::REFRESH, HeaderValue::from_static(RELOAD_SECONDS));
    }
    // Weak, because all encodings have it.
    let tag = [(header::ETAG, format!("W/{}", file.tag))];
    if text_of(header::IF_NONE_MATCH).contains(&file.tag) {
        return (StatusCode::NOT_MODIFIED, headers, tag).into_response();
    }

    // The server has reduced the header to this if the client accepts gzip.
    let mut body = &file.plain;
    if let Some(gzipped) = &file.gzipped
        && text_of(header::ACCEPT_ENCODING) == "gzip"
    {
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        body = gzipped;
    }
    (headers, tag, Body::from(body.clone())).into_response()
}

pub fn public_headers(media_type: &'static str, cache_policy: &'static str) -> HeaderMap {
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::CACHE_CONTROL, cache_policy),
        (header::CONTENT_SECURITY_POLICY, page_html::FORM_CONTENT_POLICY),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    headers.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}
