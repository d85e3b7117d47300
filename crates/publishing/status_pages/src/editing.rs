//! The routes of a page's managers. Each needs the rights for all tenants that the page shows. The managers of some of
//! them can only find the page, and take their tenants off it.

use super::definition::{PageDefinition, PageHeader, PageNotice, PageSelections, StoredPage, check_address};
use super::live_page::LivePage;
use super::publisher::PublishedPages;
use super::readings::list_problems;
use super::render::render_page;
use super::view::PageView;
use crate::api::documents::decode;
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use crate::api::shared_documents::check_manages_all;
use access::accounts::{CreationSummary, ManagedLink, describe_creator, new_creator_chain};
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::{Extension, Json};
use model::clock::unix_millis;
use model::lock;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::TenantRight;
use tokio::time::timeout;

/// What offboarding calls a page.
pub const CREATION_KIND: &str = "status page";
/// Every querier keeps every page in memory, and refreshes it.
const MAX_PAGES: usize = 50;
/// It does not bind the administrator.
const MAX_PAGES_PER_TENANT: usize = 3;
/// A save waits this long for the figures, so that the operator's first visit has them.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest page with its readings, as a view, as HTML and as JSON.
const PREVIEW_BYTES: u64 = 6 << 20;
const UNKNOWN_PAGE: WebError = WebError::NotFound("there is no such status page");

#[derive(Deserialize)]
pub struct PageDeletionParams {
    #[serde(default)]
    only_own_tenants: bool,
}

pub async fn list_pages(request: WebRequest, pages: Extension<PublishedPages>) -> Result<Json<Value>, WebError> {
    pages.sync().await;
    let mut descriptions = Vec::new();
    for page in pages.list() {
        if check_manages_all(&request, &page.tenants()).is_ok() {
            descriptions.push(describe_page(&page));
        } else if page.is_public && page.tenants().iter().any(|tenant| check_manages_all(&request, [tenant]).is_ok()) {
            descriptions.push(describe_foreign_page(&page));
        }
    }
    if descriptions.is_empty() && !pages.has_loaded() {
        return Err(WebError::Late);
    }
    Ok(Json(descriptions.into()))
}

pub async fn read_page(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(id): Path<String>,
) -> Result<Json<Value>, WebError> {
    pages.sync().await;
    let page = find_managed(&request, &pages, &id)?;
    let mut description = describe_page(&page);
    description["definition"] = json!(page.definition);
    Ok(Json(description))
}

fn find_managed(request: &WebRequest, pages: &PublishedPages, id: &str) -> Result<Arc<LivePage>, WebError> {
    let page = pages.find(id).ok_or(if pages.has_loaded() { UNKNOWN_PAGE } else { WebError::Late })?;
    check_manages_all(request, &page.tenants())?;
    Ok(page)
}

fn describe_page(page: &LivePage) -> Value {
    let stored = lock(&page.stored).clone();
    json!({
        "id": page.id,
        "title": page.definition.title,
        "version": definition_version(&stored),
        "is_public": page.is_public,
        "published_by": stored.head.common.published_by,
        "expires": stored.head.common.expires,
        "notice": page.notice(),
        "problems": page.problems(),
    })
}

/// Has only what visitors see too.
fn describe_foreign_page(page: &LivePage) -> Value {
    json!({
        "id": page.id,
        "title": page.definition.title,
        "version": "",
        "is_public": true,
        "is_foreign": true,
        "published_by": null,
        "expires": null,
        "notice": page.notice(),
        "problems": [],
    })
}

/// It changes when a tenant is deleted, so that an open editor cannot publish the next tenant of that name.
fn definition_version(stored: &StoredPage) -> String {
    format!("{}-{}", stored.head.parts_version, stored.parts.len())
}

pub async fn save_page(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(id): Path<String>,
    headers: HeaderMap,
    json: Bytes,
) -> Result<StatusCode, WebError> {
    check_address(&id)?;
    let (definition, selections) = decode_definition(&request, &json)?;
    if !request.backends.settings.public_links {
        return Err(WebError::LinksDisabled);
    }
    let previous = match read_stored(&request, &pages, &id).await {
        Err(WebError::Json(_)) => {
            check_manages_all(&request, [])?;
            remove_page(&request, &pages, &id).await?;
            None
        }
        read => read?,
    };
    check_preconditions(&headers, &id, previous.as_ref())?;
    if let Some(previous) = &previous {
        check_manages_all(&request, previous.parts.keys())?;
    }

    let header = new_header(&request, definition)?;
    // Saves take turns, so that concurrent ones cannot all pass the quota.
    let turn = request.backends.write_locks.for_folder(CREATION_KIND.into()).lock_owned().await;
    // In a task of its own, so that a client cannot skip the checks after the write by disconnecting.
    let task = tokio::spawn(async move {
        store_page(&request, &pages, &id, previous, header, &selections).await?;
        drop(turn);
        if let Some(page) = pages.find(&id) {
            let _ = timeout(FIRST_READ_TIMEOUT, page.wait_for_first_reads()).await;
            page.render().await;
        }
        Ok(StatusCode::NO_CONTENT)
    });
    task.await.unwrap_or(Err(WebError::Stopping))
}

fn decode_definition(request: &WebRequest, json: &[u8]) -> Result<(PageDefinition, PageSelections), WebError> {
    let definition: PageDefinition = decode(json)?;
    definition.check()?;
    let selections = definition.split_by_tenant();
    check_manages_all(request, selections.keys())?;
    Ok((definition, selections))
}

async fn read_stored(request: &WebRequest, pages: &PublishedPages, id: &str) -> Result<Option<StoredPage>, WebError> {
    let sources = pages.sources(&request.backends);
    let mut stored: Option<StoredPage> = sources.documents.read(id).await?;
    if let Some(stored) = &mut stored {
        stored.hide_deleted_tenants(&lock(&sources.catalog));
    }
    Ok(stored)
}

fn check_preconditions(headers: &HeaderMap, id: &str, previous: Option<&StoredPage>) -> Result<(), WebError> {
    if headers.contains_key(header::IF_NONE_MATCH) && previous.is_some() {
        return Err(WebError::Conflict(format!("the address {id} is taken; choose another")));
    }
    if let Some(expected) = headers.get(header::IF_MATCH)
        && previous.map(definition_version).as_deref() != Some(expected.to_str().unwrap_or_default().trim_matches('"'))
    {
        return Err(WebError::Conflict("the page has changed since you opened it; load it again".into()));
    }
    Ok(())
}

fn new_header(request: &WebRequest, definition: PageDefinition) -> Result<PageHeader, WebError> {
    let PageDefinition { title, description, hides_traffic, .. } = definition;
    let mut header = PageHeader { title, description, hides_traffic, ..PageHeader::default() };
    if let Some(creator) = request.caller.credential() {
        let table = request.backends.gate.store.table();
        header.published_by = Some(describe_creator(&table, &creator.name));
        header.expires = creator.token_expires;
        header.creators = Some(new_creator_chain(&table, creator)?);
    }
    Ok(header)
}

async fn store_page(
    request: &WebRequest,
    pages: &PublishedPages,
    id: &str,
    previous: Option<StoredPage>,
    mut header: PageHeader,
    selections: &PageSelections,
) -> Result<(), WebError> {
    let WebRequest { backends, caller, .. } = request;
    let documents = &pages.sources(backends).documents;
    pages.sync().await;
    check_quota(request, pages, id, previous.as_ref(), selections)?;
    confirm_publisher(request, selections).await?;

    match &previous {
        Some(previous) => header.notice = previous.head.common.notice.clone(),
        // A querier may still have the notice of a deleted page with this address.
        None => header.notice.written_ms = unix_millis(),
    }
    let version = previous.map(|previous| previous.head.version);
    documents.write(id, version.as_deref(), header, selections).await?;
    telemetry::audit("status page published", caller.name(), format_args!("{id}"));

    // An offboarding may have listed the pages for the last time during the write.
    if let Err(error) = confirm_publisher(request, selections).await {
        unpublish_page(request, pages, id).await?;
        return Err(error);
    }
    pages.announce_change().await;
    Ok(())
}

async fn confirm_publisher(request: &WebRequest, selections: &PageSelections) -> Result<(), WebError> {
    if !request.backends.gate.is_open() {
        request.backends.gate.store.current_table().await?;
    }
    for tenant in selections.keys() {
        request.caller.recheck(tenant, TenantRight::Manage)?;
    }
    Ok(())
}

fn check_quota(
    request: &WebRequest,
    pages: &PublishedPages,
    id: &str,
    previous: Option<&StoredPage>,
    selections: &PageSelections,
) -> Result<(), WebError> {
    let others = Vec::from_iter(pages.list().iter().filter(|page| page.id != id).map(|page| page.tenants()));
    if previous.is_none() && others.len() >= MAX_PAGES {
        return Err(WebError::Invalid(format!("there can be {MAX_PAGES} status pages; delete one first")));
    }
    if request.grants()?.admin {
        return Ok(());
    }

    for tenant in selections.keys() {
        let is_added = previous.is_none_or(|previous| !previous.parts.contains_key(tenant));
        if is_added && others.iter().filter(|tenants| tenants.contains(tenant)).count() >= MAX_PAGES_PER_TENANT {
            let limit = format!("tenant {tenant} can be on {MAX_PAGES_PER_TENANT} status pages");
            return Err(WebError::Invalid(format!("{limit}; delete one first, or ask the administrator")));
        }
    }
    Ok(())
}

pub async fn delete_page(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(id): Path<String>,
    Query(params): Query<PageDeletionParams>,
) -> Result<StatusCode, WebError> {
    match read_stored(&request, &pages, &id).await {
        Ok(None) => return Ok(StatusCode::NO_CONTENT),
        Ok(Some(stored)) if params.only_own_tenants => return remove_own_tenants(&request, &pages, &id, stored).await,
        Ok(Some(stored)) => check_manages_all(&request, stored.parts.keys())?,
        // A damaged page may show any tenant.
        Err(WebError::Json(_)) => check_manages_all(&request, [])?,
        Err(error) => return Err(error),
    }

    remove_page(&request, &pages, &id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn remove_page(request: &WebRequest, pages: &PublishedPages, id: &str) -> Result<(), WebError> {
    pages.sources(&request.backends).documents.delete(id).await?;
    telemetry::audit("status page deleted", request.caller.name(), format_args!("{id}"));
    pages.announce_change().await;
    Ok(())
}

async fn remove_own_tenants(
    request: &WebRequest,
    pages: &PublishedPages,
    id: &str,
    stored: StoredPage,
) -> Result<StatusCode, WebError> {
    let StoredPage { head, mut parts } = stored;
    let count_before = parts.len();
    parts.retain(|tenant, _| check_manages_all(request, [tenant]).is_err());

    if parts.len() < count_before {
        pages.sources(&request.backends).documents.write(id, Some(&head.version), head.common, &parts).await?;
        telemetry::audit("tenants taken off a status page", request.caller.name(), format_args!("{id}"));
        pages.announce_change().await;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// A notice matters most in an outage, so this needs neither the control group nor the bucket.
pub async fn save_notice(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    Path(id): Path<String>,
    json: Bytes,
) -> Result<StatusCode, WebError> {
    let mut notice: PageNotice = decode(&json)?;
    notice.check()?;
    pages.sync().await;
    let page = find_managed(&request, &pages, &id)?;

    let written_ms = unix_millis().max(page.notice().written_ms + 1);
    notice.written_ms = written_ms;
    telemetry::audit("status page notice written", request.caller.name(), format_args!("{id}"));
    pages.announce_notice(&page, notice).await;

    let is_stored = lock(&page.stored).head.common.notice.written_ms >= written_ms;
    Ok(if is_stored { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
}

pub async fn preview_page(
    request: WebRequest,
    pages: Extension<PublishedPages>,
    json: Bytes,
) -> Result<Json<Value>, WebError> {
    let (definition, selections) = decode_definition(&request, &json)?;
    request.memory.charge(PREVIEW_BYTES)?;

    let readings = Mutex::default();
    for (tenant, selection) in &selections {
        for read in selection.list_reads() {
            pages.sources(&request.backends).run_read(tenant, &read, &readings).await;
        }
    }

    let readings = lock(&readings);
    let view = PageView::build(&definition, &PageNotice::default(), &readings, unix_millis() / 1000);
    Ok(Json(json!({ "html": render_page("preview", &view), "problems": list_problems(&readings) })))
}

/// Returns the published pages that the caller manages, for offboarding.
pub async fn list_managed_pages(request: &WebRequest, pages: &PublishedPages) -> Result<Vec<ManagedLink>, WebError> {
    let mut links = Vec::new();
    for id in pages.sources(&request.backends).documents.list().await?.into_keys() {
        let stored = match read_stored(request, pages, &id).await {
            Ok(Some(stored)) => stored,
            Ok(None) | Err(WebError::Json(_)) => continue,
            Err(error) => return Err(error),
        };
        if stored.is_published(false) && check_manages_all(request, stored.parts.keys()).is_ok() {
            let PageHeader { title, published_by, creators, .. } = stored.head.common;
            let created_by = published_by.unwrap_or_default();
            // With a prefix, because an address could equal the id of a credential that is kept.
            let summary = CreationSummary {
                kind: CREATION_KIND.into(),
                id: format!("status.{id}"),
                name: title,
                created_by,
                last_used: None,
            };
            links.push(ManagedLink { object_name: id, summary, creators });
        }
    }
    Ok(links)
}

/// The page keeps its address and definition, so that another manager can publish it again.
pub async fn unpublish_page(request: &WebRequest, pages: &PublishedPages, id: &str) -> Result<(), WebError> {
    let Some(mut stored) = read_stored(request, pages, id).await? else { return Ok(()) };
    stored.head.common.is_withdrawn = true;
    pages.sources(&request.backends).documents.write_head(id, stored.head).await?;
    telemetry::audit("status page withdrawn", request.caller.name(), format_args!("{id}"));
    pages.announce_change().await;
    Ok(())
}
