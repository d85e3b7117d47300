//! Saves dashboards without losing an update, and keeps their versions.
//!
//! The document in `dashboards/` is the current dashboard. A querier that keeps no versions may have written it, or a
//! save may have failed before it wrote its version. So a document that differs from the newest stored version counts
//! as the next version, and is stored as such before it is replaced.

use super::NO_SUCH_DASHBOARD;
use super::lease::with_lease;
use super::versions::{StoredVersion, VersionNote, VersionObjects, content_hash, surplus_versions};
use crate::api::documents::{TenantDocuments, WriteLocks};
use crate::api::error::WebError;
use axum::body::Bytes;
use control::catalog::object_name::DASHBOARD_FOLDER;
use futures::future::join_all;
use model::TenantId;
use model::clock::unix_seconds;
use objects::{ObjectStorage, ObjectStorageError};
use serde::Serialize;

/// What the current dashboard must be for a save to go ahead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SaveCondition {
    Always,
    Absent,
    /// It has this `content_hash`.
    Content(u128),
    /// It has this number, or does not exist.
    Version(u64),
}

pub struct DashboardSave {
    pub id: String,
    pub json: Bytes,
    pub condition: SaveCondition,
    pub author: String,
    pub message: String,
}

pub struct CurrentDashboard {
    pub json: Bytes,
    pub number: u64,
    /// Whether it is the first of `versions`.
    is_archived: bool,
    /// Newest first.
    versions: Vec<StoredVersion>,
}

#[derive(Serialize)]
pub struct VersionSummary {
    pub version: u64,
    #[serde(flatten)]
    pub note: VersionNote,
}

#[derive(Clone)]
pub struct DashboardHistory {
    store: ObjectStorage,
    documents: TenantDocuments,
    versions: VersionObjects,
}

impl DashboardHistory {
    pub fn new(store: &ObjectStorage, tenant: &TenantId) -> DashboardHistory {
        let documents = TenantDocuments::new(store, DASHBOARD_FOLDER, tenant);
        DashboardHistory { store: store.clone(), documents, versions: VersionObjects::new(store, tenant) }
    }

    pub fn tenant(&self) -> &TenantId {
        &self.documents.tenant
    }

    pub async fn read_current(&self, id: &str) -> Result<Option<CurrentDashboard>, WebError> {
        // In this order, a concurrent save can only make the number too low, which no later condition matches.
        let mut versions = self.versions.list().await?;
        versions.retain(|version| version.id == id);
        let Some(json) = self.documents.read(id).await? else { return Ok(None) };
        let is_archived = versions.first().is_some_and(|newest| newest.hash == content_hash(&json));
        let number = versions.first().map_or(0, |newest| newest.number) + u64::from(!is_archived);
        Ok(Some(CurrentDashboard { json, number, is_archived, versions }))
    }

    /// Newest first. The first one is the current dashboard.
    pub async fn list_versions(&self, id: &str) -> Result<Vec<VersionSummary>, WebError> {
        let current = self.read_current(id).await?.ok_or(NO_SUCH_DASHBOARD)?;
        drop(current.json);

        let mut summaries = Vec::new();
        if !current.is_archived {
            summaries.push(VersionSummary { version: current.number, note: self.note_of_document(id).await? });
        }
        let notes = join_all(current.versions.iter().map(|version| self.versions.read_note(version))).await;
        for (version, note) in current.versions.iter().zip(notes) {
            match note {
                Err(WebError::Store(ObjectStorageError::NotFound { .. })) => {}
                note => summaries.push(VersionSummary { version: version.number, note: note? }),
            }
        }
        Ok(summaries)
    }

    pub async fn read_version(&self, id: &str, number: u64) -> Result<Bytes, WebError> {
        let current = self.read_current(id).await?.ok_or(NO_SUCH_DASHBOARD)?;
        match current.versions.iter().find(|version| version.number == number) {
            Some(version) => {
                drop(current.json);
                self.versions.read_dashboard(version).await
            }
            None if number == current.number => Ok(current.json),
            None => Err(WebError::NotFound("this dashboard has no such version")),
        }
    }

    /// Returns the number of the version. Saving what is stored already makes no new one.
    pub async fn save(&self, save: DashboardSave, locks: &WriteLocks) -> Result<u64, WebError> {
        let history = self.clone();
        self.run_exclusively(locks, async move { history.replace(save).await }).await
    }

    /// Deletes a dashboard with its versions. Succeeds if there is none.
    pub async fn delete(&self, id: &str, actor: &str, locks: &WriteLocks) -> Result<(), WebError> {
        let history = self.clone();
        let id = id.to_owned();
        let actor = actor.to_owned();
        let work = async move {
            history.documents.delete(&id).await?;
            telemetry::audit("dashboard deleted", &actor, format_args!("{id} of {}", history.documents.tenant));
            history.delete_surplus_versions().await
        };
        self.run_exclusively(locks, work).await
    }

    /// The work runs in a task of its own, so that a client that disconnects leaves nothing half done.
    async fn run_exclusively<T: Send + 'static>(
        &self,
        locks: &WriteLocks,
        work: impl Future<Output = Result<T, WebError>> + Send + 'static,
    ) -> Result<T, WebError> {
        let claims = format!("{}/claims", self.versions.folder);
        let turn = locks.for_folder(claims.clone()).lock_owned().await;
        let store = self.store.clone();
        let task = tokio::spawn(async move {
            let _turn = turn;
            with_lease(&store, &claims, work).await
        });
        task.await.unwrap_or(Err(WebError::Stopping))
    }

    async fn replace(&self, save: DashboardSave) -> Result<u64, WebError> {
        let DashboardSave { id, json, condition, author, message } = save;
        let current = self.read_current(&id).await?;
        check_condition(condition, current.as_ref())?;
        match &current {
            Some(current) if current.json == json => return Ok(current.number),
            Some(current) if current.is_archived => {}
            Some(current) => {
                let note = self.note_of_document(&id).await?;
                self.versions.write(&id, current.number, &note, &current.json).await?;
            }
            // An earlier dashboard with this id may have left versions.
            None => self.delete_surplus_versions().await?,
        }
        self.documents.write_within_quota(&id, json.clone()).await?;
        telemetry::audit("dashboard saved", &author, format_args!("{id} of {}", self.documents.tenant));

        let number = current.map_or(1, |current| current.number + 1);
        let note = VersionNote::new(unix_seconds(), &author, &message);
        if let Err(error) = self.archive(&id, number, &note, &json).await {
            tracing::warn!(?error, id, "saved a dashboard, but cannot update its versions; the next save does that");
        }
        Ok(number)
    }

    async fn archive(&self, id: &str, number: u64, note: &VersionNote, json: &[u8]) -> Result<(), WebError> {
        self.versions.write(id, number, note, json).await?;
        self.delete_surplus_versions().await
    }

    async fn delete_surplus_versions(&self) -> Result<(), WebError> {
        let versions = self.versions.list().await?;
        let dashboards = self.documents.list_update_times().await?;
        let surplus = surplus_versions(&versions, |id| dashboards.contains_key(id));
        for version in surplus {
            self.versions.delete(version).await?;
        }
        Ok(())
    }

    async fn note_of_document(&self, id: &str) -> Result<VersionNote, WebError> {
        let saved = self.documents.list_update_times().await?.get(id).copied().unwrap_or_default();
        Ok(VersionNote { saved, ..VersionNote::default() })
    }
}

fn check_condition(condition: SaveCondition, current: Option<&CurrentDashboard>) -> Result<(), WebError> {
    let conflict = match (condition, current) {
        (SaveCondition::Absent, Some(_)) => "a dashboard with this id exists already".to_owned(),
        (SaveCondition::Content(_), None) => "the dashboard was deleted after you read it".to_owned(),
        (SaveCondition::Content(hash), Some(current)) if hash != content_hash(&current.json) => {
            "the dashboard was changed after you read it; read it again".to_owned()
        }
        (SaveCondition::Version(sent), Some(CurrentDashboard { number, .. })) if sent != *number => {
            format!("the dashboard has version {number}, not {sent}; read it again, or send \"overwrite\": true")
        }
        _ => return Ok(()),
    };
    Err(WebError::Conflict(conflict))
}
