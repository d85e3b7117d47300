//! Lists and ends all access that a person has or has made: credentials, public links and status pages.

use crate::api::documents::{decode, id_of};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use crate::api::status_pages::{self, PublishedPages};
use access::accounts::{
    CreationSummary, DEPARTURE_WARNING_HEADER, DepartureSearch, FoundCreations, ManagedLink, check_revocable,
    revoke_credential,
};
use access::gate::AccessError;
use axum::extract::{Path, Query};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Extension, Json};
use control::catalog::object_name::{LINK_FOLDER, document_folder};
use control::credentials::{CreatorChain, CreatorId};
use futures::{StreamExt, stream};
use objects::{ListedObject, ObjectStorage};
use serde::Deserialize;
use tenancy::{AccessGrants, TenantRight};

const MAX_CONCURRENT_READS: usize = 4;
/// The person's credentials work until they are revoked, so a further search may find new ones.
const MAX_SEARCHES: usize = 4;
/// An estimate for a link's names, without its chain of creators.
const LINK_SUMMARY_BYTES: usize = 600;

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
    creators: Option<CreatorChain>,
}

#[derive(Deserialize)]
struct LinkTitle {
    title: String,
}

pub async fn list_creations(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(person): Path<String>,
    Query(params): Query<OffboardingParams>,
) -> Result<Response, WebError> {
    let found = find_creations(&request, &pages, &mut params.start_search(person)).await?;
    Ok(respond(found.warnings.clone(), found.into_summaries()))
}

/// Succeeds only once a further search finds nothing.
pub async fn end_creations(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(person): Path<String>,
    Query(params): Query<OffboardingParams>,
) -> Result<Response, WebError> {
    let mut search = params.start_search(person);
    let mut found = find_creations(&request, &pages, &mut search).await?;
    let warnings = found.warnings.clone();

    let mut ended = Vec::new();
    let mut searches = 1;
    while !found.is_empty() {
        end_found(&request, &pages, &found).await?;
        if searches == MAX_SEARCHES {
            return Err(WebError::Conflict("this person's credentials are still creating new ones; try again".into()));
        }
        ended.extend(found.into_summaries());
        found = find_creations(&request, &pages, &mut search).await?;
        searches += 1;
    }
    Ok(respond(warnings, ended))
}

impl OffboardingParams {
    fn start_search(&self, person: String) -> DepartureSearch {
        DepartureSearch::new(person, self.keep.split(',').map(str::to_owned).collect())
    }
}

fn respond(warnings: Vec<String>, creations: Vec<CreationSummary>) -> Response {
    let headers = warnings.into_iter().map(|warning| (DEPARTURE_WARNING_HEADER, warning));
    (AppendHeaders(headers), Json(creations)).into_response()
}

async fn end_found(request: &WebRequest, pages: &PublishedPages, found: &FoundCreations) -> Result<(), WebError> {
    let WebRequest { backends, caller, .. } = request;
    for record in &found.credentials {
        check_revocable(&backends.gate, record)?;
    }

    // Creators come last. Beside older members, a request that is repeated after a failure needs them for its search.
    for link in &found.links {
        if link.summary.kind == status_pages::CREATION_KIND {
            status_pages::unpublish_page(request, pages, &link.object_name).await?;
            continue;
        }
        backends.store.delete(&link.object_name).await?;
        telemetry::audit("public link revoked", caller.name(), format_args!("{}", link.object_name));
    }
    for record in found.credentials.iter().rev() {
        revoke_credential(&backends.gate, record, caller.name()).await?;
    }
    Ok(())
}

async fn find_creations(
    request: &WebRequest,
    pages: &PublishedPages,
    search: &mut DepartureSearch,
) -> Result<FoundCreations, WebError> {
    let Some(caller) = request.caller.credential() else {
        return Err(AccessError::Forbidden("access.mode is open, so there are no people".into()).into());
    };
    let mut links = read_managed_links(request, &caller.grants).await?;
    links.extend(status_pages::list_managed_pages(request, pages).await?);
    let table = request.backends.gate.store.current_table().await?;
    Ok(search.find_creations(&table, links, caller)?)
}

async fn read_managed_links(request: &WebRequest, grants: &AccessGrants) -> Result<Vec<ManagedLink>, WebError> {
    let store = &request.backends.store;
    let mut objects = Vec::new();
    for folder in managed_link_folders(grants) {
        objects.extend(store.list(&folder).await?);
    }
    let largest_bytes = objects.iter().map(|object| object.bytes).max().unwrap_or(0);
    request.memory.charge(largest_bytes * MAX_CONCURRENT_READS as u64)?;

    let mut links = Vec::new();
    let mut reads = stream::iter(objects).map(|object| read_link(store, object)).buffered(MAX_CONCURRENT_READS);
    while let Some(link) = reads.next().await {
        let Some(link) = link? else { continue };
        let chain_bytes: usize = link.creators.as_deref().unwrap_or_default().iter().map(CreatorId::size_bytes).sum();
        request.memory.charge((LINK_SUMMARY_BYTES + chain_bytes) as u64)?;
        links.push(link);
    }
    Ok(links)
}

fn managed_link_folders(grants: &AccessGrants) -> Vec<String> {
    if grants.allows_everywhere(TenantRight::Manage) {
        return vec![LINK_FOLDER.into()];
    }
    let managed = grants.tenants.keys().filter(|tenant| grants.allows(tenant, TenantRight::Manage));
    managed.map(|tenant| document_folder(LINK_FOLDER, tenant)).collect()
}

/// Returns `None` if the object is gone, is no link, or has no creator.
async fn read_link(store: &ObjectStorage, object: ListedObject) -> Result<Option<ManagedLink>, WebError> {
    let Some(id) = id_of(&object).map(str::to_owned) else { return Ok(None) };
    let Some(json) = store.get_if_exists(&object.name).await? else { return Ok(None) };
    let Ok(LinkOrigin { shown, created_by, creators }) = decode(&json) else { return Ok(None) };
    let summary = CreationSummary { kind: "public link".into(), id, name: shown.title, created_by, last_used: None };
    Ok(Some(ManagedLink { object_name: object.name, summary, creators }))
}
