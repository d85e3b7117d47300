//! Public status pages. In the order in which a page comes about:
//!
//! - `choices` lists what a tenant can show, and `editing` saves the operator's `definition`.
//! - `publisher` keeps a querier's pages in step with the bucket, and `peers` tells the other queriers of a change.
//! - `live_page` refreshes the `readings` and `panels` of each tenant in the background.
//! - `view` copies out what is public. `render` sees nothing else.
//! - `files` holds the finished bytes, which `visitors` serves.

mod choices;
mod definition;
mod editing;
mod files;
mod live_page;
mod panels;
mod peers;
mod publisher;
mod readings;
mod render;
mod view;
mod visitors;

pub use editing::{CREATION_KIND, list_managed_pages, unpublish_page};
pub use files::render_status_page;
pub use publisher::PublishedPages;
pub use visitors::visitor_router;

use crate::api::request::WebBackends;
use axum::Router;
use http_server::{DELETE, GET, POST, PUT, RouteTable};
use std::sync::Arc;

/// The handlers take [`PublishedPages`] from an extension of the request.
pub fn editor_router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends)
        .route("/api/v1/ouro/status-pages", GET, editing::list_pages)
        .route("/api/v1/ouro/status-pages/{id}", GET, editing::read_page)
        .route("/api/v1/ouro/status-pages/{id}", PUT, editing::save_page)
        .route("/api/v1/ouro/status-pages/{id}", DELETE, editing::delete_page)
        .route("/api/v1/ouro/status-pages/{id}/notice", PUT, editing::save_notice)
        .route("/api/v1/ouro/status-page/preview", POST, editing::preview_page)
        .route("/api/v1/ouro/status-page/choices", GET, choices::list_choices)
        .into_router()
}

#[cfg(test)]
mod tests;
