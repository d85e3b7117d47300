//! Keeps what a page has read of a tenant as a document of that tenant, for a querier that starts without a local file
//! while the rows cannot be read. Deletes snapshots that no public page needs, and those that may have deleted text.

use crate::error::{PageError, within};
use crate::live_page::LivePage;
use crate::publisher::PublishedPages;
use crate::readings::{TenantReadings, deletion_stamp};
use crate::storage::loader::STORE_TIMEOUT;
use control::catalog::Catalog;
use documents::DocumentKind::PageReadings;
use documents::{DocumentError, DocumentOwner, SavedDocument, SavedDocuments};
use model::TenantId;
use scheduler::{NextTurn, PeriodicJob};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The counts of a new page may still be catching up.
const FIRST_PAUSE: Duration = Duration::from_secs(30);
const SNAPSHOT_INTERVAL: Duration = Duration::from_hours(1);

pub struct PageSnapshotJob(pub PublishedPages);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PageSnapshotSubject {
    id: String,
    owner: DocumentOwner,
    /// `None` if the page does not show the tenant. Another [`LivePage::storage_stamp`] makes the subject due at once.
    shown: Option<(TenantId, u64)>,
}

impl PeriodicJob for PageSnapshotJob {
    type Subject = PageSnapshotSubject;
    /// The last pause.
    type State = Duration;
    type Error = PageError;

    fn owner_key(subject: &PageSnapshotSubject) -> Option<&str> {
        Some(&subject.id)
    }

    async fn list_subjects(&self) -> Result<Vec<PageSnapshotSubject>, PageError> {
        if !self.0.has_loaded() {
            return Ok(Vec::new());
        }

        let view = self.0.sources().documents.recent().await?;
        let mut snapshots = BTreeMap::new();
        for owner in view.list_owners(PageReadings) {
            for entry in view.list(&owner, PageReadings) {
                snapshots.insert((entry.id, owner.clone()), None);
            }
        }
        for page in self.0.registry().list().into_iter().filter(|page| page.is_public) {
            let stamp = page.storage_stamp();
            for tenant in page.stored.tenants() {
                snapshots.insert((page.id.clone(), DocumentOwner::tenant(&tenant)), Some((tenant, stamp)));
            }
        }
        Ok(snapshots.into_iter().map(|((id, owner), shown)| PageSnapshotSubject { id, owner, shown }).collect())
    }

    async fn run_turn(&self, subject: &PageSnapshotSubject, pause: &mut Duration) -> Result<NextTurn, PageError> {
        let sources = self.0.sources();
        match (&subject.shown, self.0.registry().find(&subject.id)) {
            (Some((tenant, _)), Some(page)) => {
                let catalog = sources.querier.newest_catalog().await?;
                update_snapshot(&sources.documents, &page, tenant, &catalog).await?;
            }
            _ => sources.documents.set(&subject.owner, PageReadings, &subject.id, None).await?,
        }
        *pause = (*pause * 4).clamp(FIRST_PAUSE, SNAPSHOT_INTERVAL);
        Ok(NextTurn::After(*pause))
    }
}

/// Failed reads do not replace a snapshot, but a delete request removes it.
pub async fn update_snapshot(
    documents: &SavedDocuments,
    page: &LivePage,
    tenant: &TenantId,
    catalog: &Catalog,
) -> Result<(), DocumentError> {
    let owner = DocumentOwner::tenant(tenant);
    let stamp = deletion_stamp(catalog, tenant).unwrap_or(0);
    if page.is_all_read()
        && let Some(mut own) = page.readings_of(tenant)
        && own.deletions == stamp
        && own.has_current_history()
    {
        own.clear_errors();
        let snapshot = node::run_blocking(|| SavedDocument::encode(&own))?;
        return documents.set(&owner, PageReadings, &page.id, Some(snapshot)).await;
    }

    if read_snapshot(documents, &page.id, tenant).await?.is_some_and(|stored| stored.deletions != stamp) {
        documents.set(&owner, PageReadings, &page.id, None).await?;
    }
    Ok(())
}

pub async fn restore_snapshots(pages: &PublishedPages, id: &str) -> Result<(), PageError> {
    let Some(page) = pages.registry().find(id) else { return Ok(()) };
    let sources = pages.sources();
    for tenant in page.stored.tenants() {
        if let Some(snapshot) = within(STORE_TIMEOUT, read_snapshot(&sources.documents, id, &tenant)).await? {
            page.restore_snapshot(&tenant, snapshot, &sources.querier.last_catalog());
        }
    }
    page.render_if_due();
    Ok(())
}

/// A damaged snapshot counts as an empty one, which the next read replaces.
pub async fn read_snapshot(
    documents: &SavedDocuments,
    id: &str,
    tenant: &TenantId,
) -> Result<Option<TenantReadings>, DocumentError> {
    let view = documents.recent().await?;
    match view.read(&DocumentOwner::tenant(tenant), PageReadings, id).await {
        Err(DocumentError::Damaged(_)) => Ok(Some(TenantReadings::default())),
        read => Ok(read?.map(|document| document.decode().unwrap_or_default())),
    }
}

impl fmt::Display for PageSnapshotSubject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "page {}, {}", self.id, self.owner)
    }
}
