//! Lists and ends all access that a person has or has made: credentials, and public links.

use crate::api::documents::{decode, id_of};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use access::accounts::{CreationSummary, DepartureSearch, revoke_credential};
use access::gate::AccessError;
use axum::Json;
use axum::extract::{Path, Query};
use control::catalog::object_name::{LINK_FOLDER, document_folder};
use control::credentials::CredentialRecord;
use futures::{StreamExt, stream};
use model::CompactCollect;
use objects::{ListedObject, ObjectStorage};
use serde::Deserialize;
use tenancy::{AccessGrants, TenantRight};

const MAX_CONCURRENT_READS: usize = 4;
/// The person's credentials work until they are revoked, so a further search may find new ones.
const MAX_SEARCHES: usize = 4;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OffboardingParams {
    /// Ids, separated by commas.
    #[serde(default)]
    keep: String,
}

/// A stored link without its dashboard and queries.
#[derive(Deserialize)]
struct LinkOrigin {
    shown: LinkTitle,
    created_by: String,
}

#[derive(Deserialize)]
struct LinkTitle {
    title: String,
}

struct FoundLink {
    object_name: String,
    summary: CreationSummary,
}

struct FoundCreations {
    credentials: Vec<CredentialRecord>,
    links: Vec<FoundLink>,
}

pub async fn list_creations(
    request: WebRequest,
    Path(person): Path<String>,
    Query(params): Query<OffboardingParams>,
) -> Result<Json<Vec<CreationSummary>>, WebError> {
    let found = find_creations(&request, &mut params.start_search(person)).await?;
    Ok(Json(found.into_summaries()))
}

pub async fn end_creations(
    request: WebRequest,
    Path(person): Path<String>,
    Query(params): Query<OffboardingParams>,
) -> Result<Json<Vec<CreationSummary>>, WebError> {
    let WebRequest { backends, caller, .. } = &request;
    let mut search = params.start_search(person);
    let mut ended = Vec::new();
    for _ in 0..MAX_SEARCHES {
        let found = find_creations(&request, &mut search).await?;
        if found.credentials.is_empty() && found.links.is_empty() {
            return Ok(Json(ended));
        }

        // Creators come last, so that a request that is repeated after a failure still finds what they have made.
        for link in &found.links {
            backends.store.delete(&link.object_name).await?;
            telemetry::audit("public link revoked", caller.name(), format_args!("{}", link.object_name));
        }
        for record in found.credentials.iter().rev() {
            revoke_credential(&backends.gate, record, caller.name()).await?;
        }
        ended.extend(found.into_summaries());
    }
    Err(WebError::Conflict("this person's credentials are still creating new ones; try again".into()))
}

impl OffboardingParams {
    fn start_search(&self, person: String) -> DepartureSearch {
        DepartureSearch::new(person, self.keep.split(',').map(str::to_owned).compact_collect())
    }
}

impl FoundCreations {
    fn into_summaries(self) -> Vec<CreationSummary> {
        let links = self.links.into_iter().map(|link| link.summary);
        self.credentials.iter().map(CreationSummary::of).chain(links).collect()
    }
}

async fn find_creations(request: &WebRequest, search: &mut DepartureSearch) -> Result<FoundCreations, WebError> {
    let Some(caller) = request.caller.credential() else {
        return Err(AccessError::Forbidden("access.mode is open, so there are no people".into()).into());
    };
    let table = request.backends.gate.store.current_table().await?;
    let credentials = search.find_credentials(&table, caller)?.into_iter().cloned().collect();

    let store = &request.backends.store;
    let mut objects = Vec::new();
    for folder in managed_link_folders(&caller.grants) {
        objects.extend(store.list(&folder).await?);
    }
    let largest_bytes = objects.iter().map(|object| object.bytes).max().unwrap_or(0);
    request.memory.charge(largest_bytes * MAX_CONCURRENT_READS as u64)?;

    let mut links = Vec::new();
    let mut reads = stream::iter(objects).map(|object| read_link(store, object)).buffered(MAX_CONCURRENT_READS);
    while let Some(link) = reads.next().await {
        links.extend(link?.filter(|link| search.includes(&link.summary.id, &link.summary.created_by)));
    }
    Ok(FoundCreations { credentials, links })
}

fn managed_link_folders(grants: &AccessGrants) -> Vec<String> {
    if grants.allows_everywhere(TenantRight::Manage) {
        return vec![LINK_FOLDER.into()];
    }
    let managed = grants.tenants.keys().filter(|tenant| grants.allows(tenant, TenantRight::Manage));
    managed.map(|tenant| document_folder(LINK_FOLDER, tenant)).collect()
}

/// Returns `None` if the object is gone, is no link, or has no creator.
async fn read_link(store: &ObjectStorage, object: ListedObject) -> Result<Option<FoundLink>, WebError> {
    let Some(id) = id_of(&object).map(str::to_owned) else { return Ok(None) };
    let Some(json) = store.get_if_exists(&object.name).await? else { return Ok(None) };
    let Ok(LinkOrigin { shown, created_by }) = decode(&json) else { return Ok(None) };
    let summary = CreationSummary { kind: "public link".into(), id, name: shown.title, created_by, last_used: None };
    Ok(Some(FoundLink { object_name: object.name, summary }))
}
