//! The routes of Grafana's HTTP API with which scripts provision dashboards. A `uid` is the id of a dashboard here.
//! There are no folders.

use super::body::{DashboardBody, DashboardHead};
use super::history::{DashboardSave, SaveCondition};
use super::versions::content_hash;
use super::{NO_SUCH_DASHBOARD, editable_history, readable_history, to_classic_dashboard};
use crate::api::documents::{DocumentDescriptions, ListedDocument, decode};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Response};
use control::catalog::object_name::DASHBOARD_FOLDER;
use model::TenantId;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashSet};
use url::form_urlencoded;

const DEFAULT_SEARCH_LIMIT: usize = 1000;
/// Bounds the memory for the keys of a dashboard, as a multiple of its size.
const MEMORY_PER_BYTE: u64 = 16;

/// An error as Grafana's clients read it: JSON with a `message`.
pub struct GrafanaApiError(WebError);

impl From<WebError> for GrafanaApiError {
    fn from(error: WebError) -> GrafanaApiError {
        GrafanaApiError(error)
    }
}

impl IntoResponse for GrafanaApiError {
    fn into_response(self) -> Response {
        let mut body = json!({ "message": self.0.to_string() });
        if matches!(self.0, WebError::Conflict(_)) {
            body["status"] = "version-mismatch".into();
        }
        (self.0.into_response().status(), Json(body)).into_response()
    }
}

#[derive(Serialize)]
pub struct GrafanaDashboard {
    dashboard: BTreeMap<String, Box<RawValue>>,
    meta: Value,
}

pub async fn save_dashboard(request: WebRequest, body: Bytes) -> Result<Json<Value>, GrafanaApiError> {
    let history = editable_history(&request)?;
    let body = DashboardBody::parse_wrapped(&body)?;
    body.check_convertible(&request.memory)?;
    let uid = match body.head.uid() {
        Some(uid) => uid,
        None => choose_uid(&request, &body).await?,
    };
    let save = DashboardSave {
        id: uid.clone(),
        json: body.json,
        condition: body.condition,
        author: request.caller.name().to_owned(),
        message: body.message.unwrap_or_default(),
    };
    let version = history.save(save, &request.backends.write_locks).await?;
    let url = page_url(history.tenant(), &uid);
    Ok(Json(
        json!({ "status": "success", "id": numeric_id(&uid), "uid": uid, "slug": uid, "url": url, "version": version }),
    ))
}

/// A dashboard without a `uid` is known by its title, so that a script that runs again makes no second copy.
async fn choose_uid(request: &WebRequest, body: &DashboardBody) -> Result<String, WebError> {
    let dashboards = request.editable_documents(DASHBOARD_FOLDER)?;
    let all = dashboards.list(&request.memory, |_, other: DashboardHead| other.title == body.head.title).await?;
    match all.into_iter().find(|other| other.content) {
        None => Ok(hex::encode(rand::random::<[u8; 7]>())),
        Some(namesake) if body.condition == SaveCondition::Always => Ok(namesake.id),
        Some(_) => Err(WebError::Conflict("a dashboard has this title; send its uid, or \"overwrite\": true".into())),
    }
}

pub async fn read_dashboard(
    request: WebRequest,
    Path(uid): Path<String>,
) -> Result<Json<GrafanaDashboard>, GrafanaApiError> {
    let history = readable_history(&request)?;
    let current = history.read_current(&uid).await?.ok_or(NO_SUCH_DASHBOARD)?;
    let json = to_classic_dashboard(current.json, &request.memory)?;

    request.memory.charge(json.len() as u64 * MEMORY_PER_BYTE).map_err(WebError::from)?;
    let mut dashboard: BTreeMap<String, Box<RawValue>> = decode(&json)?;
    for (key, value) in [("id", json!(numeric_id(&uid))), ("uid", json!(uid)), ("version", json!(current.number))] {
        dashboard.insert(key.to_owned(), to_raw_value(&value).map_err(WebError::from)?);
    }
    let url = page_url(history.tenant(), &uid);
    let meta =
        json!({ "type": "db", "slug": uid, "url": url, "version": current.number, "folderId": 0, "folderUid": "" });
    Ok(Json(GrafanaDashboard { dashboard, meta }))
}

pub async fn delete_dashboard(request: WebRequest, Path(uid): Path<String>) -> Result<Json<Value>, GrafanaApiError> {
    let json = request.editable_documents(DASHBOARD_FOLDER)?.read(&uid).await?.ok_or(NO_SUCH_DASHBOARD)?;
    let title = decode(&json).map(|head: DashboardHead| head.title).unwrap_or_default();
    editable_history(&request)?.delete(&uid, request.caller.name(), &request.backends.write_locks).await?;
    Ok(Json(json!({ "id": numeric_id(&uid), "message": format!("Dashboard {title} deleted"), "title": title })))
}

pub async fn search_dashboards(
    request: WebRequest,
    Query(params): Query<Vec<(String, String)>>,
) -> Result<Json<DocumentDescriptions>, GrafanaApiError> {
    let dashboards = request.readable_documents(DASHBOARD_FOLDER)?;
    let search = DashboardSearch::parse(params)?;
    let describe = |ListedDocument { id, content: head, .. }: ListedDocument<DashboardHead>| {
        let tags = head.tags();
        let title = head.title;
        let url = page_url(&dashboards.tenant, &id);
        search.matches(&id, &title, &tags).then(
            || json!({ "type": "dash-db", "id": numeric_id(&id), "uid": id, "title": title, "tags": tags, "url": url }),
        )
    };

    let all = dashboards.describe_by_title(&request.memory, describe).await?;
    let skipped = search.limit.saturating_mul(search.page.saturating_sub(1));
    Ok(Json(all.into_iter().skip(skipped).take(search.limit).collect()))
}

#[derive(Default)]
struct DashboardSearch {
    /// In lower case.
    text: String,
    tags: Vec<String>,
    uids: Vec<String>,
    /// The search is for folders, for their contents, or for starred dashboards.
    matches_nothing: bool,
    limit: usize,
    /// From 1.
    page: usize,
}

impl DashboardSearch {
    fn parse(params: Vec<(String, String)>) -> Result<DashboardSearch, WebError> {
        let mut search = DashboardSearch { limit: DEFAULT_SEARCH_LIMIT, ..DashboardSearch::default() };
        for (name, value) in params.into_iter().filter(|(_, value)| !value.is_empty()) {
            let number = || value.parse().map_err(|_| WebError::Invalid(format!("{name} must be a whole number")));
            match name.as_str() {
                "query" => search.text = value.to_lowercase(),
                "tag" => search.tags.push(value),
                "dashboardUIDs" | "dashboardUID" => search.uids.push(value),
                "type" => search.matches_nothing |= value != "dash-db",
                "starred" => search.matches_nothing |= value == "true",
                "folderIds" | "folderUIDs" => search.matches_nothing |= value != "0" && value != "general",
                "limit" => search.limit = number()?,
                "page" => search.page = number()?,
                // Scripts delete what they find, so a filter must not be ignored.
                "dashboardIds" => {
                    return Err(WebError::Invalid("dashboardIds is not supported; use dashboardUIDs".into()));
                }
                _ => {}
            }
        }
        Ok(search)
    }

    fn matches(&self, id: &str, title: &str, tags: &[String]) -> bool {
        let tags: HashSet<&String> = if self.tags.is_empty() { HashSet::new() } else { tags.iter().collect() };
        !self.matches_nothing
            && title.to_lowercase().contains(&self.text)
            && self.tags.iter().all(|tag| tags.contains(tag))
            && (self.uids.is_empty() || self.uids.iter().any(|uid| uid == id))
    }
}

/// Clients expect a positive number. No route takes it.
fn numeric_id(uid: &str) -> u32 {
    (content_hash(uid.as_bytes()) as u32 >> 1).max(1)
}

/// `saved` tells the page from a shipped dashboard with the same id.
fn page_url(tenant: &TenantId, uid: &str) -> String {
    let params = [("tenant", tenant.as_str()), ("id", uid), ("saved", "1")];
    format!("/ui/dashboards?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(params).finish())
}
