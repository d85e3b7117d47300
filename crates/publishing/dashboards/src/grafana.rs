//! Saves, reads and finds dashboards as Grafana does for provisioning scripts, and returns the JSON that they expect.
//! A `uid` is the id of a dashboard here. There are no folders.

use crate::body::{DashboardBody, DashboardHead, SaveCondition, decode};
use crate::error::DashboardError;
use crate::history::{DashboardSave, TenantDashboards};
use crate::listing::{DocumentDescriptions, ListedDocument, describe_by_title};
use crate::queries::disambiguate_queries;
use crate::v2::to_classic_dashboard;
use crate::versions::content_hash;
use documents::{DocumentError, DocumentKind, SavedDocument};
use model::{QueryMemory, TenantId};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashSet};
use url::form_urlencoded;

const DEFAULT_SEARCH_LIMIT: usize = 1000;
/// Bounds the memory for the keys of a dashboard, as a multiple of its size.
const MEMORY_PER_BYTE: u64 = 16;

#[derive(Serialize)]
pub struct GrafanaDashboard {
    dashboard: BTreeMap<String, Box<RawValue>>,
    meta: Value,
}

impl TenantDashboards {
    pub async fn save_as_grafana(
        &self,
        body: DashboardBody,
        author: &str,
        memory: &QueryMemory,
    ) -> Result<Value, DashboardError> {
        body.check_convertible(memory)?;
        let uid = match body.head.uid() {
            Some(uid) => uid,
            None => self.choose_uid(&body, memory).await?,
        };
        let save = DashboardSave {
            id: uid.clone(),
            json: body.json,
            condition: body.condition,
            author: author.to_owned(),
            message: body.message.unwrap_or_default(),
        };
        let version = self.save(save).await?;

        let id = numeric_id(&uid);
        let url = page_url(&self.tenant, &uid);
        Ok(json!({ "status": "success", "id": id, "uid": uid, "slug": uid, "url": url, "version": version }))
    }

    /// A dashboard without a `uid` is known by its title, so that a script that runs again makes no second copy.
    async fn choose_uid(&self, body: &DashboardBody, memory: &QueryMemory) -> Result<String, DashboardError> {
        let keep_namesake = |id: String, other: SavedDocument| -> Result<_, DashboardError> {
            Ok(decode(&other.body).is_ok_and(|other: DashboardHead| other.title == body.head.title).then_some(id))
        };
        let view = self.documents.confirmed().await?;
        let namesakes = view.summarize_all(&self.owner, DocumentKind::Dashboard, memory, keep_namesake).await?;
        match namesakes.into_iter().next() {
            None => Ok(hex::encode(rand::random::<[u8; 7]>())),
            Some(id) if body.condition == SaveCondition::Always => Ok(id),
            Some(_) => {
                Err(DashboardError::Conflict("a dashboard has this title; send its uid, or \"overwrite\": true".into()))
            }
        }
    }

    pub async fn read_as_grafana(&self, uid: &str, memory: &QueryMemory) -> Result<GrafanaDashboard, DashboardError> {
        let view = self.documents.current().await?;
        let current = self.read_current(&view, uid).await?;
        let version = current.number;
        let json = to_classic_dashboard(disambiguate_queries(current.json?), memory)?;

        memory.charge(json.len() as u64 * MEMORY_PER_BYTE)?;
        let mut dashboard: BTreeMap<String, Box<RawValue>> = decode(&json)?;
        for (key, value) in [("id", json!(numeric_id(uid))), ("uid", json!(uid)), ("version", json!(version))] {
            dashboard.insert(key.to_owned(), to_raw_value(&value)?);
        }
        let url = page_url(&self.tenant, uid);
        let meta = json!({ "type": "db", "slug": uid, "url": url, "version": version, "folderId": 0, "folderUid": "" });
        Ok(GrafanaDashboard { dashboard, meta })
    }

    /// Fails if there is no such dashboard.
    pub async fn delete_as_grafana(
        &self,
        uid: &str,
        actor: &str,
        memory: &QueryMemory,
    ) -> Result<Value, DashboardError> {
        let title = match self.read(uid).await {
            Err(DashboardError::Document(DocumentError::Damaged(_))) => String::new(),
            json => decode(&json?).map(|head: DashboardHead| head.title).unwrap_or_default(),
        };
        self.delete(uid, actor, memory).await?;
        Ok(json!({ "id": numeric_id(uid), "message": format!("Dashboard {title} deleted"), "title": title }))
    }

    pub async fn search(
        &self,
        search: &DashboardSearch,
        memory: &QueryMemory,
    ) -> Result<DocumentDescriptions, DashboardError> {
        let describe = |dashboard| search.describe_match(&self.tenant, dashboard);
        let all = describe_by_title(&self.documents, &self.owner, DocumentKind::Dashboard, memory, describe).await?;
        let skipped = search.limit.saturating_mul(search.page.saturating_sub(1));
        Ok(all.into_iter().skip(skipped).take(search.limit).collect())
    }
}

#[derive(Default)]
pub struct DashboardSearch {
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
    pub fn parse(params: Vec<(String, String)>) -> Result<DashboardSearch, DashboardError> {
        let mut search = DashboardSearch { limit: DEFAULT_SEARCH_LIMIT, ..DashboardSearch::default() };
        for (name, value) in params.into_iter().filter(|(_, value)| !value.is_empty()) {
            let number =
                || value.parse().map_err(|_| DashboardError::Invalid(format!("{name} must be a whole number")));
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
                    return Err(DashboardError::Invalid("dashboardIds is not supported; use dashboardUIDs".into()));
                }
                _ => {}
            }
        }
        Ok(search)
    }

    fn describe_match(&self, tenant: &TenantId, dashboard: ListedDocument<DashboardHead>) -> Option<Value> {
        let ListedDocument { id, content: head, .. } = dashboard;
        let tags = head.tags();
        let title = head.title;
        if !self.matches(&id, &title, &tags) {
            return None;
        }
        let url = page_url(tenant, &id);
        Some(json!({ "type": "dash-db", "id": numeric_id(&id), "uid": id, "title": title, "tags": tags, "url": url }))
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
