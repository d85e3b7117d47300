//! Reads the pages that have changed in the store.

use super::StoredPage;
use crate::error::{PageError, within};
use documents::DocumentKind::StatusPage;
use documents::{DocumentEntry, DocumentError, DocumentOwner, DocumentView, SavedDocuments};
use model::clock::unix_millis;
use std::collections::BTreeMap;
use std::time::Duration;

pub const STORE_TIMEOUT: Duration = Duration::from_secs(10);
/// Buckets round the times of objects, so a listing may not show the next change of a younger page.
const SETTLED_AGE_MS: i64 = 60_000;

pub struct PageListing {
    /// That of the installation's documents. `None` before the migration.
    pub version: Option<u64>,
    /// By address. `None` if the page is unchanged or damaged.
    pub pages: BTreeMap<String, Option<StoredPage>>,
}

#[derive(Default)]
pub struct PageLoader {
    loaded_version: Option<u64>,
    /// Before the migration, these pages are not read again while a listing has the same entries.
    settled: Vec<DocumentEntry>,
}

impl PageLoader {
    /// Returns `None` if nothing has changed since the last call. The querier has the pages of `known_version`.
    pub async fn load(
        &mut self,
        documents: &SavedDocuments,
        known_version: Option<u64>,
    ) -> Result<Option<PageListing>, PageError> {
        let owner = DocumentOwner::installation();
        let view = within(STORE_TIMEOUT, documents.current()).await?;
        let version = view.version(&owner);
        if version.is_some() && version == self.loaded_version {
            return Ok(None);
        }
        // The copy in the bucket can be older than the local file. Only the control group may go back, by a restore.
        if version < known_version && *documents.watch().borrow() == 0 {
            return Err(DocumentError::ControlGroup("the copy in the bucket is outdated".into()).into());
        }

        let settled_ms = unix_millis() - SETTLED_AGE_MS;
        let mut entries = within(STORE_TIMEOUT, view.list(&owner, StatusPage)).await?;
        let mut pages = BTreeMap::new();
        for entry in &entries {
            let is_unchanged = version.is_none() && self.settled.contains(entry);
            let page = if is_unchanged { None } else { within(STORE_TIMEOUT, read_intact(&view, &entry.id)).await? };
            pages.insert(entry.id.clone(), page);
        }

        entries.retain(|entry| entry.saved_ms < settled_ms);
        *self = PageLoader { loaded_version: version, settled: entries };
        Ok(Some(PageListing { version, pages }))
    }
}

async fn read_intact(view: &DocumentView, id: &str) -> Result<Option<StoredPage>, DocumentError> {
    let read = view.read(&DocumentOwner::installation(), StatusPage, id).await;
    match read.and_then(|document| document.as_ref().map(StoredPage::decode).transpose()) {
        Err(error @ DocumentError::Damaged(_)) => {
            tracing::warn!(page = id, %error, "a stored status page is invalid");
            Ok(None)
        }
        result => result,
    }
}
