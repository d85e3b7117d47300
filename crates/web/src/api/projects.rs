//! The routes of `ouro apply`, and the one by which the interface learns what comes from a file.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use axum::Json;
use axum::body::Bytes;
use axum::extract::Query;
use model::TenantId;
use projects::{
    ItemChangeRequest, ItemKind, ItemOutcome, ItemQuery, ListedItem, ProjectListing, ProjectRecord, read_records,
};
use serde::Serialize;
use std::collections::BTreeSet;
use tenancy::TenantRight;

#[derive(Serialize)]
pub struct TenantProject {
    project: Option<ProjectRecord>,
}

pub async fn list_projects(request: WebRequest) -> Result<Json<ProjectListing>, WebError> {
    let grants = request.grants()?;
    let projects = request.project_editor()?.list_records().await?;

    let (mut tenants, _) = request.list_readable_tenants().await?;
    let credentials = &request.backends.gate.store;
    let stored = credentials.current_table().await?;
    let scopes = stored.stored.records.values().map(|record| &record.scope);
    let scopes = scopes.chain(stored.configured.tokens.values().map(|token| &token.scope));
    let scopes = scopes.chain(stored.groups().values().map(|group| &group.scope));
    let mut named = BTreeSet::<TenantId>::from_iter(scopes.flat_map(|scope| scope.tenants.iter().cloned()));
    named.extend(credentials.limits().named_tenants());
    tenants.extend(named.into_iter().filter(|tenant| grants.allows(tenant, TenantRight::Read)));
    Ok(Json(ProjectListing { projects, tenants, is_administrator: grants.admin }))
}

/// Readers of a tenant learn nothing of the project's other tenants, and only its managers of people and groups.
pub async fn describe_project(request: WebRequest) -> Result<Json<TenantProject>, WebError> {
    let tenant = request.readable_tenant("projects")?;
    let is_manager = request.grants()?.allows(&tenant, TenantRight::Manage);
    let records = read_records(&request.backends.documents.current().await?).await?;
    let mut project = records.into_values().find(|record| record.tenants.contains(&tenant));
    if let Some(record) = &mut project {
        record.items.retain(|key| match key.kind {
            ItemKind::StatusPages => is_manager,
            ItemKind::People | ItemKind::Groups if !is_manager => false,
            _ => key.tenant.as_ref() == Some(&tenant),
        });
        record.tenants = [tenant].into();
        record.page_tenants.clear();
    }
    Ok(Json(TenantProject { project }))
}

pub async fn list_items(
    request: WebRequest,
    Query(query): Query<ItemQuery>,
) -> Result<Json<Vec<ListedItem>>, WebError> {
    Ok(Json(request.project_editor()?.list_items(&query).await?))
}

pub async fn change_items(request: WebRequest, json: Bytes) -> Result<Json<Vec<ItemOutcome>>, WebError> {
    // As a tree, JSON takes several times its size.
    request.memory.charge(8 * json.len() as u64)?;
    let changes: ItemChangeRequest = decode(&json)?;
    // In a task of its own, so that a client cannot skip the check after the write of a page by disconnecting.
    let task = tokio::spawn(async move { Ok(Json(request.project_editor()?.change_items(&changes).await?)) });
    task.await.unwrap_or(Err(WebError::Stopping))
}
