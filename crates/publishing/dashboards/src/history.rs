//! Saves dashboards without losing an update. A dashboard and its versions change in one edit.
//!
//! Stored data can have a dashboard without its version. So a dashboard that differs from its newest
//! version counts as the next version, and is stored as such when it is replaced.

use crate::body::{DashboardHead, SaveCondition};
use crate::error::DashboardError;
use crate::listing::{DocumentDescriptions, ListedDocument, describe_by_title};
use crate::shared_links::find_shared_links;
use crate::versions::{
    StoredVersion, VersionNote, content_hash, parse_versions, put_version, split_note, surplus_versions,
};
use bytes::Bytes;
use documents::DocumentKind::{Dashboard, DashboardVersion, Link};
use documents::{
    DocumentEdit, DocumentEntry, DocumentError, DocumentOwner, DocumentView, SavedDocument, SavedDocuments, check_id,
};
use futures::{StreamExt, TryStreamExt, stream};
use model::clock::unix_seconds;
use model::{QueryMemory, TenantId};
use serde::Serialize;
use serde_json::json;
use std::collections::HashSet;

/// A listing reads as many versions at once as fit into the size of the largest dashboard.
const MAX_READING_BYTES: u64 = 2 << 20;

pub struct TenantDashboards {
    pub(crate) documents: SavedDocuments,
    pub(crate) tenant: TenantId,
    pub(crate) owner: DocumentOwner,
}

pub struct DashboardSave {
    pub id: String,
    pub json: Bytes,
    pub condition: SaveCondition,
    pub author: String,
    pub message: String,
}

#[derive(Serialize)]
pub struct VersionSummary {
    pub version: u64,
    #[serde(flatten)]
    pub note: VersionNote,
}

pub struct CurrentDashboard {
    /// An error if it is damaged. Its newest version then gives the number and the hash.
    pub json: Result<Bytes, DocumentError>,
    pub number: u64,
    hash: Option<u128>,
    /// Whether it is the first of `versions`.
    is_archived: bool,
    /// Newest first.
    versions: Vec<StoredVersion>,
}

impl CurrentDashboard {
    fn from_read(
        id: &str,
        read: Result<Option<SavedDocument>, DocumentError>,
        all_versions: &[StoredVersion],
    ) -> Result<Option<CurrentDashboard>, DocumentError> {
        let json = match read {
            Ok(None) => return Ok(None),
            Ok(Some(document)) => Ok(document.body),
            Err(error @ DocumentError::Damaged(_)) => Err(error),
            Err(error) => return Err(error),
        };

        let versions = Vec::from_iter(all_versions.iter().filter(|version| version.id == id).cloned());
        let newest_hash = versions.first().map(|newest| newest.hash);
        let hash = json.as_deref().ok().map(content_hash).or(newest_hash);
        let is_archived = hash == newest_hash;
        let number = versions.first().map_or(0, |newest| newest.number) + u64::from(!is_archived);
        Ok(Some(CurrentDashboard { json, number, hash, is_archived, versions }))
    }
}

impl TenantDashboards {
    pub fn new(documents: &SavedDocuments, tenant: TenantId) -> TenantDashboards {
        TenantDashboards { documents: documents.clone(), owner: DocumentOwner::tenant(&tenant), tenant }
    }

    pub async fn list(&self, memory: &QueryMemory) -> Result<DocumentDescriptions, DashboardError> {
        let describe = |ListedDocument { id, updated, content }: ListedDocument<DashboardHead>| {
            Some(json!({ "id": id, "title": content.title, "updated": updated }))
        };
        describe_by_title(&self.documents, &self.owner, Dashboard, memory, describe).await
    }

    pub async fn read(&self, id: &str) -> Result<Bytes, DashboardError> {
        check_id(id)?;
        let document = self.documents.current().await?.read(&self.owner, Dashboard, id).await?;
        Ok(document.ok_or(DashboardError::UnknownDashboard)?.body)
    }

    pub(crate) async fn read_current(&self, view: &DocumentView, id: &str) -> Result<CurrentDashboard, DashboardError> {
        check_id(id)?;
        let versions = parse_versions(&view.list(&self.owner, DashboardVersion));
        let read = view.read(&self.owner, Dashboard, id).await;
        CurrentDashboard::from_read(id, read, &versions)?.ok_or(DashboardError::UnknownDashboard)
    }

    /// Newest first. The first one is the current dashboard.
    pub async fn list_versions(&self, id: &str) -> Result<Vec<VersionSummary>, DashboardError> {
        let view = self.documents.current().await?;
        let CurrentDashboard { number, is_archived, versions, .. } = self.read_current(&view, id).await?;

        let mut summaries = Vec::new();
        if !is_archived {
            let note = note_of_unarchived(&view.list(&self.owner, Dashboard), id);
            summaries.push(VersionSummary { version: number, note });
        }

        let largest_bytes = versions.iter().map(|version| version.bytes).max().unwrap_or(0);
        let width = MAX_READING_BYTES / largest_bytes.clamp(1, MAX_READING_BYTES);
        let reads = Vec::from_iter(versions.iter().map(|version| self.read_summary(&view, version)));
        let archived: Vec<_> = stream::iter(reads).buffered(width as usize).try_collect().await?;
        summaries.extend(archived.into_iter().flatten());
        Ok(summaries)
    }

    async fn read_summary(
        &self,
        view: &DocumentView,
        version: &StoredVersion,
    ) -> Result<Option<VersionSummary>, DashboardError> {
        let note = match view.read(&self.owner, DashboardVersion, &version.document_id()).await {
            Err(DocumentError::Damaged(_)) => Some(VersionNote::without_author(version.saved_ms)),
            read => read?.map(|document| split_note(&document.body).0),
        };
        Ok(note.map(|note| VersionSummary { version: version.number, note }))
    }

    pub async fn read_version(&self, id: &str, number: u64) -> Result<Bytes, DashboardError> {
        let view = self.documents.current().await?;
        let current = self.read_current(&view, id).await?;
        if number == current.number
            && let Ok(json) = &current.json
        {
            return Ok(json.clone());
        }
        drop(current.json);

        let version = current.versions.iter().find(|version| version.number == number);
        let document_id = version.ok_or(DashboardError::UnknownVersion)?.document_id();
        let document = view.read(&self.owner, DashboardVersion, &document_id).await?;
        Ok(split_note(&document.ok_or(DashboardError::UnknownVersion)?.body).1)
    }

    /// Returns the number of the version. Saving what is stored already makes no new one.
    pub async fn save(&self, save: DashboardSave) -> Result<u64, DashboardError> {
        let DashboardSave { id, json, condition, author, message } = save;
        check_id(&id)?;
        // All attempts have the same note, so that they share their uploads.
        let note = VersionNote::new(unix_seconds(), &author, &message);

        let mut edit = self.documents.edit(&self.owner).await?;
        loop {
            let mut versions = parse_versions(&edit.list(DashboardVersion));
            let dashboards = edit.list(Dashboard);
            let current = CurrentDashboard::from_read(&id, edit.read(Dashboard, &id).await, &versions)?;
            check_condition(condition, current.as_ref())?;
            delete_orphans(&mut edit, &mut versions, &dashboards);

            if let Some(CurrentDashboard { json: Ok(stored), number, is_archived, .. }) = &current {
                if *stored == json {
                    return Ok(*number);
                }
                if !is_archived {
                    let note = note_of_unarchived(&dashboards, &id);
                    versions.insert(0, put_version(&mut edit, &id, *number, &note, stored)?);
                }
            }

            let number = current.map_or(1, |current| current.number + 1);
            edit.put(Dashboard, &id, SavedDocument::new(json.clone()));
            versions.insert(0, put_version(&mut edit, &id, number, &note, &json)?);
            for version in surplus_versions(&versions) {
                edit.delete(DashboardVersion, &version.document_id());
            }
            if edit.commit().await? {
                telemetry::audit("dashboard saved", &author, format_args!("{id} of {}", self.tenant));
                return Ok(number);
            }
        }
    }

    /// Deletes a dashboard with its versions and public links. Succeeds if there is none.
    pub async fn delete(&self, id: &str, actor: &str, memory: &QueryMemory) -> Result<(), DashboardError> {
        check_id(id)?;
        let mut edit = self.documents.edit(&self.owner).await?;
        loop {
            let mut versions = parse_versions(&edit.list(DashboardVersion));
            let mut dashboards = edit.list(Dashboard);
            dashboards.retain(|dashboard| dashboard.id != id);

            // If this view is newer than the edit, the commit fails. So no link is missed.
            let links = find_shared_links(&self.documents.confirmed().await?, &self.owner, id, memory).await?;
            for link in &links {
                edit.delete(Link, link);
            }
            edit.delete(Dashboard, id);
            delete_orphans(&mut edit, &mut versions, &dashboards);
            if edit.commit().await? {
                telemetry::audit("dashboard deleted", actor, format_args!("{id} of {}", self.tenant));
                for link in links {
                    telemetry::audit("public link revoked", actor, format_args!("{link} of {}", self.tenant));
                }
                return Ok(());
            }
        }
    }
}

/// Deletes the versions that belong to none of `dashboards`. Stored data can have some.
fn delete_orphans(edit: &mut DocumentEdit, versions: &mut Vec<StoredVersion>, dashboards: &[DocumentEntry]) {
    let ids: HashSet<&str> = dashboards.iter().map(|dashboard| dashboard.id.as_str()).collect();
    for version in versions.extract_if(.., |version| !ids.contains(version.id.as_str())) {
        edit.delete(DashboardVersion, &version.document_id());
    }
}

fn note_of_unarchived(dashboards: &[DocumentEntry], id: &str) -> VersionNote {
    VersionNote::without_author(dashboards.iter().find(|entry| entry.id == id).map_or(0, |entry| entry.saved_ms))
}

fn check_condition(condition: SaveCondition, current: Option<&CurrentDashboard>) -> Result<(), DashboardError> {
    let conflict = match (condition, current) {
        (SaveCondition::Absent, Some(_)) => "a dashboard with this id exists already".to_owned(),
        (SaveCondition::Content(_), None) => "the dashboard was deleted after you read it".to_owned(),
        (SaveCondition::Content(hash), Some(current)) if current.hash != Some(hash) => {
            "the dashboard was changed after you read it; read it again".to_owned()
        }
        (SaveCondition::Version(sent), Some(CurrentDashboard { number, .. })) if sent != *number => {
            format!("the dashboard has version {number}, not {sent}; read it again, or send \"overwrite\": true")
        }
        _ => return Ok(()),
    };
    Err(DashboardError::Conflict(conflict))
}
