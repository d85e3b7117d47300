//! Shows the dashboard or the usage of a public link. Visitors choose only among its queries, and share their results,
//! so that a popular page costs as much as one visitor.

use crate::api::documents::{TenantDocuments, decode};
use crate::api::error::WebError;
use crate::api::links::{PublicDashboard, PublicLanguage, PublicQuery, StoredLink, link_id};
use crate::api::request::WebBackends;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use control::catalog::object_name::LINK_FOLDER;
use http_server::{GET, RouteTable};
use model::TenantId;
use model::clock::unix_seconds;
use quick_cache::{Weighter, sync::Cache};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenancy::TENANT_HEADER;
use tokio::sync::Semaphore;
use tower::ServiceExt;

/// A revoked link works for at most this long.
const MAX_LINK_AGE: Duration = Duration::from_secs(2);
const MAX_RESULT_AGE: Duration = Duration::from_secs(15);
/// Usage changes only with a flush, and takes a read for each day.
const MAX_USAGE_AGE: Duration = Duration::from_secs(60);
const MAX_CACHED_LINKS: usize = 32;
const MAX_RESULT_BYTES: usize = 8 << 20;
const RESULT_CACHE_BYTES: u64 = 32 << 20;
/// Anyone can cause these reads, by guessing a secret.
const MAX_CONCURRENT_READS: usize = 4;
const UNKNOWN_LINK: WebError = WebError::NotFound("this link has expired, was revoked, or is incomplete");

struct PublicPages {
    backends: Arc<WebBackends>,
    query_routes: Router,
    read_permits: Semaphore,
    links: Cache<String, (Instant, Arc<OpenedLink>)>,
    /// By the id of the link and the index of the query. A link for usage has no queries, and its report has index 0.
    results: Cache<(String, usize), PublicResult, PublicResultWeighter>,
}

struct OpenedLink {
    id: String,
    tenant: TenantId,
    stored: StoredLink,
}

#[derive(Clone)]
struct PublicResult {
    evaluated: Instant,
    /// `None` if the query failed.
    json: Option<Bytes>,
}

#[derive(Clone)]
struct PublicResultWeighter;

impl Weighter<(String, usize), PublicResult> for PublicResultWeighter {
    fn weight(&self, (id, _): &(String, usize), result: &PublicResult) -> u64 {
        (id.len() + size_of::<PublicResult>() + result.json.as_ref().map_or(0, Bytes::len)) as u64
    }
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
    let pages = PublicPages {
        query_routes: backends.gate.protect_internal(querier::router(backends.querier.clone())),
        backends,
        read_permits: Semaphore::new(MAX_CONCURRENT_READS),
        links: Cache::new(MAX_CACHED_LINKS),
        results: Cache::with_weighter(MAX_CACHED_LINKS, RESULT_CACHE_BYTES, PublicResultWeighter),
    };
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
    // Errors of queries can quote labels and lines that the dashboard does not show.
    let failure = (StatusCode::UNPROCESSABLE_ENTITY, "the query failed; its owner can see why in the dashboard");
    Ok(pages.answer(link, index).await.ok_or(failure).into_response())
}

impl PublicPages {
    async fn open_link(&self, headers: &HeaderMap) -> Result<Arc<OpenedLink>, WebError> {
        if !self.backends.settings.public_links {
            return Err(WebError::LinksDisabled);
        }
        let secret = headers.get("x-ouro-link").and_then(|secret| secret.to_str().ok()).unwrap_or_default();
        let tenant = secret.rsplit_once('.').and_then(|(tenant, _)| TenantId::new(tenant).ok()).ok_or(UNKNOWN_LINK)?;
        let id = link_id(secret);
        let read = async {
            let _permit = self.read_permits.acquire().await;
            let json = TenantDocuments::new(&self.backends.store, LINK_FOLDER, &tenant).read(&id).await?;
            let stored = decode(&json.ok_or(UNKNOWN_LINK)?)?;
            Ok::<_, WebError>((Instant::now(), Arc::new(OpenedLink { id: id.clone(), tenant, stored })))
        };
        self.links.remove_if(&id, |(read, _)| read.elapsed() > MAX_LINK_AGE);
        let (_, link) = self.links.get_or_insert_async(&id, read).await?;
        link.stored.is_valid(self.backends.gate.is_open()).then_some(link).ok_or(UNKNOWN_LINK)
    }

    /// A task of its own fills the cache even if the visitor leaves.
    async fn answer(self: Arc<Self>, link: Arc<OpenedLink>, index: usize) -> Option<Response> {
        let json = tokio::spawn(async move { self.cached_result(&link, index).await }).await.ok()??;
        Some(([(header::CONTENT_TYPE, "application/json")], json).into_response())
    }

    async fn cached_result(&self, link: &OpenedLink, index: usize) -> Option<Bytes> {
        let key = (link.id.clone(), index);
        let max_age = if link.stored.usage.is_some() { MAX_USAGE_AGE } else { MAX_RESULT_AGE };
        self.results.remove_if(&key, |result| result.evaluated.elapsed() > max_age);
        let evaluate = async {
            Ok::<_, Infallible>(PublicResult { json: self.evaluate(link, index).await, evaluated: Instant::now() })
        };
        self.results.get_or_insert_async(&key, evaluate).await.ok()?.json
    }

    async fn evaluate(&self, link: &OpenedLink, index: usize) -> Option<Bytes> {
        match &link.stored.usage {
            Some(usage) => usage.render(&self.backends).await.ok(),
            None => self.run_query(link, link.stored.shown.queries.get(index)?).await,
        }
    }

    async fn run_query(&self, link: &OpenedLink, query: &PublicQuery) -> Option<Bytes> {
        let PublicQuery { language, query, step, aligned } = query;
        let api = match language {
            PublicLanguage::Promql => "prometheus",
            PublicLanguage::Logql => "loki",
        };
        let now = (unix_seconds() + 1) as f64;
        let range = link.stored.shown.range_seconds as f64;
        // Other panels than graphs show the last step as the current value.
        let end = step.filter(|_| *aligned).map_or(now, |step| now - now % step);
        let range_query =
            |step: f64| format!("query_range?start={}&end={end}&step={step}", end - range + range % step.min(range));
        let endpoint = step.map_or("query".into(), range_query);
        let form = url::form_urlencoded::Serializer::new(String::new()).append_pair("query", query).finish();
        let request = Request::post(format!("/{api}/api/v1/{endpoint}"))
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(TENANT_HEADER, link.tenant.as_str())
            .body(Body::from(form));
        let Ok(response) = self.query_routes.clone().oneshot(request.ok()?).await;
        let body = response.status().is_success().then(|| response.into_body())?;
        // A copy, because the body may hold on to the memory budget of its query.
        to_bytes(body, MAX_RESULT_BYTES).await.ok().map(|json| Bytes::copy_from_slice(&json))
    }
}
