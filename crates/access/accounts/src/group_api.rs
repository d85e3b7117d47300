//! Maps groups of people to tenants. A platform calls this when it creates a team or a namespace.

use crate::issuing::AuditedChange;
use axum::extract::{Path, State};
use axum::routing::{get, put};
use axum::{Extension, Json, Router};
use credentials::{AccessScope, CredentialCommand, GroupMapping};
use gate::{AccessError, AccessGate};
use http::StatusCode;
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

pub fn routes() -> Router<Arc<AccessGate>> {
    Router::new()
        .route("/api/v1/ouro/groups", get(list_groups))
        .route("/api/v1/ouro/groups/{name}", put(put_group).delete(|parts| set_group(parts, None)))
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

async fn put_group(parts: GroupParts, body: String) -> Result<StatusCode, AccessError> {
    let mapping = serde_json::from_str(&body).map_err(|why| AccessError::BadInput(format!("invalid group: {why}")))?;
    set_group(parts, Some(mapping)).await
}

async fn set_group(
    (State(gate), Extension(caller), Path(name)): GroupParts,
    mapping: Option<GroupMapping>,
) -> Result<StatusCode, AccessError> {
    let table = gate.store.current_table().await?;
    let (event, detail) = match &mapping {
        None if table.stored.groups.contains_key(&name) => ("group removed", name.clone()),
        _ if table.configured.groups.contains_key(&name) => {
            return Err(AccessError::BadInput(format!("group {name} is defined in access.groups; change it there")));
        }
        Some(mapping) => {
            mapping
                .check(&name, table.groups(), &|template| gate.store.limits().has_template(template))
                .map_err(AccessError::BadInput)?;
            ("group set", format!("{name}: {mapping}"))
        }
        None => return Err(AccessError::NotFound(format!("there is no group {name:?}"))),
    };
    let change = AuditedChange { event: event.into(), actor: caller.name().into(), detail };
    change.commit(&gate, CredentialCommand::SetGroup { name, mapping }).await.map(|()| StatusCode::NO_CONTENT)
}
