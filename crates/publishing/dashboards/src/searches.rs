//! A tenant's saved searches: queries of the Logs page, each with a title and its columns.

use crate::body::{check_title, decode};
use crate::error::DashboardError;
use crate::listing::{DocumentDescriptions, ListedDocument, describe_by_title};
use bytes::Bytes;
use documents::{DocumentKind, DocumentOwner, SavedDocument, SavedDocuments, check_id};
use model::{QueryMemory, TenantId};
use serde::Deserialize;
use serde_json::{Value, json};

/// A listing has all searches whole.
const MAX_SEARCH_BYTES: usize = 16 << 10;

#[derive(Deserialize)]
struct SavedSearch {
    title: String,
    query: String,
    #[serde(default)]
    columns: Vec<String>,
}

pub async fn list_searches(
    documents: &SavedDocuments,
    tenant: &TenantId,
    memory: &QueryMemory,
) -> Result<DocumentDescriptions, DashboardError> {
    let owner = DocumentOwner::tenant(tenant);
    describe_by_title(documents, &owner, DocumentKind::Search, memory, |search| Some(describe_search(search))).await
}

fn describe_search(search: ListedDocument<SavedSearch>) -> Value {
    let SavedSearch { title, query, columns } = search.content;
    let query = logql::disambiguate(&query);
    json!({ "id": search.id, "title": title, "query": query, "columns": columns, "updated": search.updated })
}

pub async fn save_search(
    documents: &SavedDocuments,
    tenant: &TenantId,
    id: &str,
    json: Bytes,
    actor: &str,
) -> Result<(), DashboardError> {
    check_search(id, &json)?;
    documents.set(&DocumentOwner::tenant(tenant), DocumentKind::Search, id, Some(SavedDocument::new(json))).await?;
    telemetry::audit("search saved", actor, format_args!("{id} of {tenant}"));
    Ok(())
}

pub fn check_search(id: &str, json: &[u8]) -> Result<(), DashboardError> {
    if json.len() > MAX_SEARCH_BYTES {
        return Err(DashboardError::Invalid(format!(
            "the search has {} bytes; the limit is {MAX_SEARCH_BYTES}",
            json.len()
        )));
    }
    let search: SavedSearch = decode(json)?;
    check_title(&search.title)?;
    logql::check_unambiguous(&search.query)?;
    Ok(check_id(id)?)
}

/// Succeeds if there is no such search.
pub async fn delete_search(
    documents: &SavedDocuments,
    tenant: &TenantId,
    id: &str,
    actor: &str,
) -> Result<(), DashboardError> {
    check_id(id)?;
    documents.set(&DocumentOwner::tenant(tenant), DocumentKind::Search, id, None).await?;
    telemetry::audit("search deleted", actor, format_args!("{id} of {tenant}"));
    Ok(())
}
