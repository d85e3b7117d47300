//! The routes that show the dashboard or the usage of a public link.

use crate::api::error::WebError;
use crate::api::request::WebBackends;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use documents::DocumentKind;
use http_server::{GET, RouteTable};
use links::{LinkResults, OpenedLink, PublicDashboard, StoredLink, VisitedDocuments};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

struct PublicPages {
    backends: Arc<WebBackends>,
    links: VisitedDocuments<StoredLink>,
    results: Arc<LinkResults>,
}

#[derive(Deserialize)]
struct QueryChoice {
    index: usize,
}

#[derive(Serialize)]
struct PublicDescription<'a> {
    #[serde(flatten)]
    shown: &'a PublicDashboard,
    shows_usage: bool,
}

pub fn router(backends: Arc<WebBackends>) -> Router {
    let WebBackends { documents, querier, gate, store, settings, .. } = &*backends;
    let links = VisitedDocuments::new(documents.clone(), DocumentKind::Link);
    let results = Arc::new(LinkResults::new(querier.clone(), gate.clone(), store.clone(), settings.prices.clone()));
    let pages = PublicPages { backends, links, results };
    RouteTable::new(Arc::new(pages))
        .route("/api/v1/ouro/public/dashboard", GET, show_dashboard)
        .route("/api/v1/ouro/public/query", GET, show_result)
        .route("/api/v1/ouro/public/usage", GET, show_usage)
        .into_router()
}

async fn show_dashboard(State(pages): State<Arc<PublicPages>>, headers: HeaderMap) -> Result<Response, WebError> {
    let link = pages.open_link(&headers).await?;
    Ok(Json(PublicDescription { shown: &link.stored.shown, shows_usage: link.stored.usage.is_some() }).into_response())
}

async fn show_usage(State(pages): State<Arc<PublicPages>>, headers: HeaderMap) -> Result<Response, WebError> {
    let link = pages.open_link(&headers).await?;
    link.stored.usage.as_ref().ok_or(WebError::NotFound("this link does not show use and cost"))?;
    let failure = (StatusCode::SERVICE_UNAVAILABLE, "use and cost are not available; try again in a minute");
    Ok(pages.answer(link, 0).await.ok_or(failure).into_response())
}

async fn show_result(
    State(pages): State<Arc<PublicPages>>,
    Query(QueryChoice { index }): Query<QueryChoice>,
    headers: HeaderMap,
) -> Result<Response, WebError> {
    let link = pages.open_link(&headers).await?;
    link.stored.shown.queries.get(index).ok_or(WebError::NotFound("this link has no such query"))?;
    let failure = (StatusCode::UNPROCESSABLE_ENTITY, "the query failed; its owner can see why in the dashboard");
    Ok(pages.answer(link, index).await.ok_or(failure).into_response())
}

impl PublicPages {
    async fn open_link(&self, headers: &HeaderMap) -> Result<OpenedLink, WebError> {
        if !self.backends.settings.public_links {
            return Err(WebError::LinksDisabled);
        }
        let secret = headers.get("x-ouro-link").and_then(|secret| secret.to_str().ok()).unwrap_or_default();
        Ok(self.links.open_link(secret, self.backends.gate.is_open()).await?)
    }

    async fn answer(&self, link: OpenedLink, index: usize) -> Option<Response> {
        let json = self.results.clone().read_result(link, index).await?;
        Some(([(header::CONTENT_TYPE, "application/json")], json).into_response())
    }
}
