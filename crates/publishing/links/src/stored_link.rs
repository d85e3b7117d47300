//! Creates, lists and revokes public links. A link is a copy of a dashboard with the only queries that it may run.
//!
//! Its secret is `TENANT.RANDOM`, and its id a hash of that. The secret itself is not stored.

mod usage_link;

pub use usage_link::create_usage_link;

use crate::api::documents::{ListedDocument, TenantDocuments, check_title, decode};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use access::accounts::{describe_creator, new_creator_chain};
use axum::Json;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use control::catalog::object_name::LINK_FOLDER;
use control::credentials::{CreatorChain, SecretHash};
use model::TenantId;
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tenancy::TenantRight;
use usage_link::PublicUsage;

const MAX_QUERIES: usize = 500;
/// For the life of a link, and for the range that it shows.
const MAX_DAYS: u64 = 366;

#[derive(Serialize, Deserialize)]
pub struct StoredLink {
    pub shown: PublicDashboard,
    /// Set if the link shows use and cost instead of its dashboard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<PublicUsage>,
    /// `None` if `access.mode` was `open`. Anyone could have made such a link, so it works only in that mode.
    pub created_by: Option<String>,
    /// `None` also for a link of an older release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creators: Option<CreatorChain>,
}

#[derive(Serialize, Deserialize)]
pub struct PublicDashboard {
    title: String,
    dashboard: Box<RawValue>,
    pub queries: Vec<PublicQuery>,
    pub range_seconds: u64,
    /// Unix seconds.
    pub expires: u64,
}

#[derive(Serialize, Deserialize)]
pub struct PublicQuery {
    pub language: PublicLanguage,
    pub query: String,
    /// Seconds. `None` for an instant query.
    pub step: Option<f64>,
    /// Whether points lie at multiples of the step, where the cache of results has them, instead of ending now.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aligned: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PublicLanguage {
    Promql,
    Logql,
}

pub fn link_id(secret: &str) -> String {
    SecretHash::of(secret).into()
}

impl PublicDashboard {
    fn check(&self) -> Result<(), WebError> {
        let is_valid = |seconds: u64| (1..=MAX_DAYS * 86_400).contains(&seconds);
        let problem = if self.queries.len() > MAX_QUERIES {
            format!("a link can have {MAX_QUERIES} queries, this one has {}", self.queries.len())
        } else if !is_valid(self.expires.saturating_sub(unix_seconds())) {
            format!("expires must be within the next {MAX_DAYS} days")
        } else if !is_valid(self.range_seconds) {
            format!("range_seconds must be between a second and {MAX_DAYS} days")
        } else {
            return check_title(&self.title);
        };
        Err(WebError::Invalid(problem))
    }
}

impl StoredLink {
    pub fn is_valid(&self, is_access_open: bool) -> bool {
        unix_seconds() < self.shown.expires && (is_access_open || self.created_by.is_some())
    }

    fn describe(&self, id: &str) -> Value {
        let created_by = self.created_by.as_deref().unwrap_or("unauthenticated");
        let PublicDashboard { title, expires, .. } = &self.shown;
        let usage_of = self.usage.as_ref().map(|usage| &usage.tenants);
        json!({ "id": id, "title": title, "expires": expires, "created_by": created_by, "usage_of": usage_of })
    }
}

/// Describes all stored links. Those that are no longer valid have no description.
async fn describe_links(
    request: &WebRequest,
    links: &TenantDocuments,
) -> Result<Vec<ListedDocument<Option<Value>>>, WebError> {
    let is_access_open = request.backends.gate.is_open();
    links.list(&request.memory, |id, link: StoredLink| link.is_valid(is_access_open).then(|| link.describe(id))).await
}

pub async fn list_links(request: WebRequest) -> Result<Json<Value>, WebError> {
    let mut links = describe_links(&request, &request.managed_documents(LINK_FOLDER)?).await?;
    links.sort_by_key(|link| link.updated);
    Ok(Json(links.into_iter().filter_map(|link| link.content).collect()))
}

pub async fn create_link(request: WebRequest, json: Bytes) -> Result<Json<Value>, WebError> {
    store_link(&request, decode(&json)?, None).await
}

async fn store_link(
    request: &WebRequest,
    mut shown: PublicDashboard,
    usage: Option<PublicUsage>,
) -> Result<Json<Value>, WebError> {
    let links = request.managed_documents(LINK_FOLDER)?;
    let WebRequest { backends, caller, .. } = request;
    if !backends.settings.public_links {
        return Err(WebError::LinksDisabled);
    }
    shown.check()?;
    // A link gives no more than its creator has.
    request.readable_documents(LINK_FOLDER)?;
    shown.expires =
        shown.expires.min(caller.credential().and_then(|credential| credential.token_expires).unwrap_or(u64::MAX));
    for ListedDocument { id, content, .. } in describe_links(request, &links).await? {
        if content.is_none() {
            links.delete(&id).await?;
        }
    }

    let secret = format!("{}.{}", links.tenant, hex::encode(rand::random::<[u8; 16]>()));
    let id = link_id(&secret);
    let mut link = StoredLink { shown, usage, created_by: None, creators: None };
    if let Some(creator) = caller.credential() {
        let table = backends.gate.store.table();
        link.created_by = Some(describe_creator(&table, &creator.name));
        link.creators = Some(new_creator_chain(&table, creator)?);
    }
    links.write(&id, serde_json::to_vec(&link)?.into(), &backends.write_locks).await?;
    if let Err(error) = confirm_creator(request, &links.tenant).await {
        links.delete(&id).await?;
        return Err(error);
    }

    telemetry::audit("public link created", caller.name(), format_args!("{id} of {}", links.tenant));
    let mut created = link.describe(&id);
    created["secret"] = secret.into();
    Ok(Json(created))
}

/// Fails if the creator was removed while the request was under way. This member's copy of the credentials may not show
/// that yet, although the offboarding has already listed the links for the last time.
async fn confirm_creator(request: &WebRequest, tenant: &TenantId) -> Result<(), WebError> {
    if !request.backends.gate.is_open() {
        request.backends.gate.store.current_table().await?;
    }
    Ok(request.caller.recheck(tenant, TenantRight::Manage)?)
}

pub async fn revoke_link(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let links = request.managed_documents(LINK_FOLDER)?;
    links.delete(&id).await?;
    telemetry::audit("public link revoked", request.caller.name(), format_args!("{id} of {}", links.tenant));
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_expire() {
        for (expires, is_valid) in [(unix_seconds(), false), (u64::MAX, true)] {
            let shown = PublicDashboard {
                title: "a".into(),
                dashboard: Box::default(),
                queries: Vec::new(),
                range_seconds: 1,
                expires,
            };
            assert_eq!(StoredLink { shown, usage: None, created_by: None, creators: None }.is_valid(true), is_valid);
        }
    }
}
