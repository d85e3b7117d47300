//! Reads the pages that have changed in the store.

use super::StoredPage;
use crate::error::{PageError, within};
use documents::DocumentKind::StatusPage;
use documents::{DocumentError, DocumentOwner, DocumentView, SavedDocuments};
use std::collections::BTreeMap;
use std::time::Duration;

pub const STORE_TIMEOUT: Duration = Duration::from_secs(10);

pub struct PageListing {
    /// That of the installation's documents. `None` if the local file has none.
    pub version: Option<u64>,
    /// By address. `None` if the page is damaged.
    pub pages: BTreeMap<String, Option<StoredPage>>,
}

#[derive(Default)]
pub struct PageLoader {
    loaded_version: Option<u64>,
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
        let version = Some(view.version(&owner));
        if version == self.loaded_version {
            return Ok(None);
        }
        // The copy in the bucket can be older than the local file. Only the control group may go back, by a restore.
        if version < known_version && *documents.watch().borrow() == 0 {
            return Err(DocumentError::ControlGroup("the copy in the bucket is outdated".into()).into());
        }

        let mut pages = BTreeMap::new();
        for entry in view.list(&owner, StatusPage) {
            let page = within(STORE_TIMEOUT, read_intact(&view, &entry.id)).await?;
            pages.insert(entry.id, page);
        }
        self.loaded_version = version;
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
