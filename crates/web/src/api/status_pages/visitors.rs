//! Serves the pages from memory. No request here leads to a query or to the bucket.

use super::files::public_headers;
use super::publisher::PublishedPages;
use super::render::render_message;
use crate::html;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use http_server::{GET, RouteTable};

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
    match pages.find(&id) {
        Some(page) if page.is_public => Redirect::temporary(&format!("../{id}")).into_response(),
        _ => respond_without_page(&pages, pages.has_loaded()),
    }
}

async fn show_file(
    State(pages): State<PublishedPages>,
    Path((id, name)): Path<(String, String)>,
    headers: HeaderMap,
) -> Response {
    let Some(page) = pages.find(&id) else { return respond_without_page(&pages, pages.has_loaded()) };
    match page.files().get(&name) {
        Some(file) => file.respond(&headers),
        None => respond_without_page(&pages, true),
    }
}

fn respond_without_page(pages: &PublishedPages, is_certain: bool) -> Response {
    let headers = public_headers(html::MEDIA_TYPE, "no-store");
    if is_certain {
        let page = render_message("No such page", "No status page is published at this address.");
        let page = html::add_server_notice(page, pages.server_notice());
        return (StatusCode::NOT_FOUND, headers, page).into_response();
    }
    let page =
        render_message("The current status is unknown", "This page cannot be loaded now. Try again in a minute.");
    let page = html::add_server_notice(page, pages.server_notice());
    (StatusCode::SERVICE_UNAVAILABLE, headers, [(header::RETRY_AFTER, "10")], page).into_response()
}
