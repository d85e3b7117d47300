//! Changes documents of one owner, all or none. The caller checks the right to do that.
//!
//! ```text
//! let mut edit = documents.edit(&owner).await?;
//! loop {
//!     let current = edit.read(kind, id).await?;
//!     edit.put(kind, id, change(current)?);
//!     if edit.commit().await? {
//!         break;
//!     }
//! }
//! ```

mod quota;
mod uploads;

pub(crate) use uploads::BodyUploads;

use crate::bodies::record_of_replaced;
use crate::document::{DocumentEntry, DocumentsById, SavedDocument};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::store::{MAX_EDIT_TIME, SavedDocuments};
use crate::view::DocumentView;
use control::document_records::{DocumentOwner, DocumentRecord, RecordChange, RecordKey};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// By kind and id. `None` deletes the document.
type PlannedChanges = BTreeMap<(DocumentKind, String), Option<SavedDocument>>;

/// Its reads do not show its own changes. It can be dropped at any point.
pub struct DocumentEdit {
    store: SavedDocuments,
    owner: DocumentOwner,
    view: DocumentView,
    changes: PlannedChanges,
    uploads: BodyUploads,
    begun: Instant,
}

impl SavedDocuments {
    pub async fn edit(&self, owner: &DocumentOwner) -> Result<DocumentEdit, DocumentError> {
        let view = self.confirmed().await?;
        Ok(DocumentEdit::new(self, owner, view))
    }

    /// Creates or replaces a document, or deletes it with `None`, whatever it was before.
    pub async fn set(
        &self,
        owner: &DocumentOwner,
        kind: DocumentKind,
        id: &str,
        document: Option<SavedDocument>,
    ) -> Result<(), DocumentError> {
        let mut edit = self.edit(owner).await?;
        loop {
            edit.changes.insert((kind, id.to_owned()), document.clone());
            if edit.commit().await? {
                return Ok(());
            }
        }
    }
}

impl DocumentEdit {
    pub(crate) fn new(store: &SavedDocuments, owner: &DocumentOwner, view: DocumentView) -> DocumentEdit {
        DocumentEdit {
            store: store.clone(),
            owner: owner.clone(),
            view,
            changes: PlannedChanges::new(),
            uploads: BodyUploads::new(store.bodies.bucket.clone()),
            begun: Instant::now(),
        }
    }

    /// See [`DocumentView::list`].
    pub fn list(&self, kind: DocumentKind) -> Vec<DocumentEntry> {
        self.view.list(&self.owner, kind)
    }

    pub async fn read(&self, kind: DocumentKind, id: &str) -> Result<Option<SavedDocument>, DocumentError> {
        self.view.read(&self.owner, kind, id).await
    }

    /// See [`DocumentView::read_all`].
    pub async fn read_all(&self, kind: DocumentKind) -> Result<DocumentsById, DocumentError> {
        self.view.read_all(&self.owner, kind).await
    }

    pub fn put(&mut self, kind: DocumentKind, id: &str, document: SavedDocument) {
        self.changes.insert((kind, id.to_owned()), Some(document));
    }

    /// The document need not exist.
    pub fn delete(&mut self, kind: DocumentKind, id: &str) {
        self.changes.insert((kind, id.to_owned()), None);
    }

    /// Fails if [`Self::commit`] would, because of a quota.
    pub fn check_quotas(&self) -> Result<(), DocumentError> {
        quota::check_quotas(&self.view, &self.owner, &self.changes)
    }

    /// Like [`Self::commit`]. A dry run only checks the quotas.
    pub async fn finish(&mut self, is_dry_run: bool) -> Result<bool, DocumentError> {
        if is_dry_run { self.check_quotas().map(|()| true) } else { self.commit().await }
    }

    /// Returns false if another edit came first. This one then shows the new documents, and must be planned again.
    ///
    /// # Errors
    /// [`DocumentError::Refused`] if a quota is exceeded. After other errors, the changes may still be applied.
    pub async fn commit(&mut self) -> Result<bool, DocumentError> {
        self.check_quotas()?;
        if self.commit_with(Vec::new()).await? {
            return Ok(true);
        }

        if self.begun.elapsed() > MAX_EDIT_TIME {
            return Err(DocumentError::Busy);
        }
        self.view = self.store.confirmed().await?;
        Ok(false)
    }

    /// Commits the planned documents together with the store's own `changes`. No quota applies.
    pub(crate) async fn commit_with(&mut self, mut changes: Vec<RecordChange>) -> Result<bool, DocumentError> {
        let records = self.view.records.clone();
        for ((kind, id), document) in std::mem::take(&mut self.changes) {
            let before = records.find_record(&self.owner, kind.name(), &id);
            if self.is_unchanged(before, document.as_ref()).await {
                continue;
            }
            let after = match document {
                Some(document) => Some(Arc::new(self.uploads.build_record(&self.owner, kind, &id, document).await?)),
                None => None,
            };
            changes.push((RecordKey::new(kind.name(), &id), after));
            changes.extend(record_of_replaced(before));
        }
        if changes.is_empty() {
            return Ok(true);
        }

        let sent = self.uploads.hand_over(&changes);
        let is_applied = self.store.commit_records(&self.owner, &records, changes).await?;
        if !is_applied && !sent.is_empty() {
            let newer = self.store.confirm().await?;
            self.uploads.take_back(sent, &newer, &self.owner);
        }
        Ok(is_applied)
    }

    /// A script may save the same document every minute. The body is read, so that a save mends a damaged one.
    async fn is_unchanged(&self, before: Option<&Arc<DocumentRecord>>, after: Option<&SavedDocument>) -> bool {
        match (before, after) {
            (None, None) => true,
            (Some(before), Some(after)) if before.body.bytes() == after.body.len() as u64 => {
                let stored = self.view.bodies.read(before).await;
                stored.is_ok_and(|stored| stored.body == after.body && stored.parts == after.parts)
            }
            _ => false,
        }
    }
}
