//! Maps groups of people to tenants. A platform calls this when it creates a team or a namespace.

use crate::accounts::delegation::withdraw_orphaned_invitations;
use crate::accounts::issuing::AuditedChange;
use crate::gate::{AccessError, AccessGate, CredentialTable, group_key};
use axum::extract::{Path, State};
use axum::{Extension, Json, Router};
use control::credentials::{AccessScope, CredentialCommand, GroupMapping};
use http::StatusCode;
use http_server::{DELETE, GET, PUT, RouteTable};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tenancy::RequestCaller;

#[derive(Debug, Serialize, Deserialize)]
pub struct GroupSummary {
    pub name: String,
    #[serde(flatten)]
    pub scope: AccessScope,
    pub template: Option<String>,
    pub from_settings: bool,
}

type GroupParts = (State<Arc<AccessGate>>, Extension<RequestCaller>, Path<String>);

pub fn routes(gate: Arc<AccessGate>) -> Router {
    RouteTable::new(gate)
        .route("/api/v1/ouro/groups", GET, list_groups)
        .route("/api/v1/ouro/groups/{name}", PUT, put_group)
        .route("/api/v1/ouro/groups/{name}", DELETE, delete_group)
        .into_router()
}

async fn list_groups(State(gate): State<Arc<AccessGate>>) -> Result<Json<Vec<GroupSummary>>, AccessError> {
    let table = gate.store.current_table().await?;
    // Includes stored groups that the settings override, because these return when the settings change.
    let stored = table.stored.groups.clone().into_iter().collect();
    let groups = [(&table.configured.groups, true), (&stored, false)].map(|(groups, from_settings)| {
        groups.clone().into_iter().map(move |(name, GroupMapping { scope, template })| GroupSummary {
            name,
            scope,
            template,
            from_settings,
        })
    });
    Ok(Json(groups.into_iter().flatten().collect()))
}

async fn put_group(
    (State(gate), Extension(caller), Path(name)): GroupParts,
    body: String,
) -> Result<StatusCode, AccessError> {
    let mapping: GroupMapping =
        serde_json::from_str(&body).map_err(|why| AccessError::BadInput(format!("invalid group: {why}")))?;
    let table = gate.store.current_table().await?;
    refuse_configured(&table, &name)?;
    let mut others = table.groups().clone();
    others.retain(|other, _| group_key(other) != group_key(&name));
    mapping
        .check(&name, &others, &|template| gate.store.limits().has_template(template))
        .map_err(|why| AccessError::BadInput(why.to_string()))?;

    let mut replaced = stored_spellings(&table, &name);
    replaced.retain(|other| *other != name);
    let change =
        AuditedChange { event: "group set".into(), actor: caller.name().into(), detail: format!("{name}: {mapping}") };
    change.commit(&gate, CredentialCommand::SetGroup { name, mapping: Some(mapping) }).await?;
    remove_groups(&gate, &caller, replaced).await
}

async fn delete_group((State(gate), Extension(caller), Path(name)): GroupParts) -> Result<StatusCode, AccessError> {
    let table = gate.store.current_table().await?;
    let names = stored_spellings(&table, &name);
    if names.is_empty() {
        refuse_configured(&table, &name)?;
        return Err(AccessError::NotFound(format!("there is no group {name:?}")));
    }
    remove_groups(&gate, &caller, names).await
}

/// Also withdraws the invitations whose inviters now lack the rights for them.
async fn remove_groups(
    gate: &AccessGate,
    caller: &RequestCaller,
    names: Vec<String>,
) -> Result<StatusCode, AccessError> {
    for name in names {
        let change = AuditedChange { event: "group removed".into(), actor: caller.name().into(), detail: name.clone() };
        change.commit(gate, CredentialCommand::SetGroup { name, mapping: None }).await?;
    }
    withdraw_orphaned_invitations(gate).await.map(|()| StatusCode::NO_CONTENT)
}

fn stored_spellings(table: &CredentialTable, name: &str) -> Vec<String> {
    table.stored.groups.keys().filter(|stored| group_key(stored) == group_key(name)).cloned().collect()
}

pub(crate) fn refuse_configured(table: &CredentialTable, name: &str) -> Result<(), AccessError> {
    match table.configured.groups.keys().find(|configured| group_key(configured) == group_key(name)) {
        Some(name) => Err(AccessError::BadInput(format!("group {name} is defined in access.groups; change it there"))),
        None => Ok(()),
    }
}
