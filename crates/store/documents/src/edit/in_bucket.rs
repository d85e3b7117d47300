//! Commits an edit before the migration. A bucket has no versions, so the edit's reads are repeated under a lease.

use super::PlannedChanges;
use super::quota::check_quotas;
use crate::document::{DocumentsById, SavedDocument};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::released::{ReleasedFile, with_lease};
use crate::store::SavedDocuments;
use crate::view::DocumentView;
use control::document_records::DocumentOwner;
use std::collections::{BTreeMap, BTreeSet};

/// The first result of each read, as ids and fingerprints.
#[derive(Default, PartialEq)]
pub struct EditReads {
    listings: BTreeMap<DocumentKind, Vec<String>>,
    documents: BTreeMap<(DocumentKind, String), Option<u64>>,
    whole_kinds: BTreeMap<DocumentKind, Vec<(String, u64)>>,
}

pub struct BucketEdit {
    pub view: DocumentView,
    pub owner: DocumentOwner,
    pub reads: EditReads,
    pub changes: PlannedChanges,
}

impl EditReads {
    pub fn add_listing<'a>(&mut self, kind: DocumentKind, ids: impl Iterator<Item = &'a String>) {
        self.listings.entry(kind).or_insert_with(|| ids.cloned().collect());
    }

    pub fn add_document(&mut self, kind: DocumentKind, id: &str, document: Option<&SavedDocument>) {
        self.documents.entry((kind, id.to_owned())).or_insert_with(|| document.map(SavedDocument::fingerprint));
    }

    pub fn add_all(&mut self, kind: DocumentKind, documents: &DocumentsById) {
        let fingerprints = documents.iter().map(|(id, document)| (id.clone(), document.fingerprint()));
        self.whole_kinds.entry(kind).or_insert_with(|| fingerprints.collect());
    }
}

impl BucketEdit {
    /// Runs in a task of its own, so that a client that disconnects leaves nothing half done.
    pub async fn commit(self, store: SavedDocuments) -> Result<bool, DocumentError> {
        if self.changes.is_empty() {
            return Ok(true);
        }
        tokio::spawn(self.write_and_import(store)).await.unwrap_or(Err(DocumentError::Busy))
    }

    async fn write_and_import(self, store: SavedDocuments) -> Result<bool, DocumentError> {
        let turn = store.take_turn(&self.owner).await?;
        let written = with_lease(&store.bodies.bucket, &self.owner, self.write(&store)).await?;
        drop(turn);
        let Some(files) = written else { return Ok(false) };

        // The migration may have passed these files meanwhile.
        if store.is_supported().await {
            for file in &files {
                store.import_file(file, None, true).await?;
            }
        }
        Ok(true)
    }

    /// Returns `None` if a read has another result now, or the migration has ended.
    async fn write(&self, store: &SavedDocuments) -> Result<Option<BTreeSet<ReleasedFile>>, DocumentError> {
        if self.repeat_reads().await? != self.reads || store.confirmed().await?.records.is_some() {
            return Ok(None);
        }
        check_quotas(&self.view, &self.owner, &self.changes).await?;

        let mut files = BTreeSet::new();
        for ((kind, id), document) in &self.changes {
            let file = ReleasedFile::of_document(&self.owner, *kind, id)?;
            file.set_document(&self.view.bodies.bucket, id, document.as_ref()).await?;
            files.insert(file);
        }
        Ok(Some(files))
    }

    async fn repeat_reads(&self) -> Result<EditReads, DocumentError> {
        let mut reads = EditReads::default();
        for kind in self.reads.listings.keys() {
            let entries = self.view.list(&self.owner, *kind).await?;
            reads.add_listing(*kind, entries.iter().map(|entry| &entry.id));
        }
        for (kind, id) in self.reads.documents.keys() {
            reads.add_document(*kind, id, self.view.read(&self.owner, *kind, id).await?.as_ref());
        }
        for kind in self.reads.whole_kinds.keys() {
            reads.add_all(*kind, &self.view.read_all(&self.owner, *kind).await?);
        }
        Ok(reads)
    }
}
