//! Reads documents. The caller checks the right to read their owner.

use crate::bodies::DocumentBodies;
use crate::document::{DocumentEntry, DocumentsById, SavedDocument};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::store::owner_version;
use control::document_records::{DocumentOwner, DocumentRecords};
use futures::{StreamExt, TryStreamExt, stream};
use model::QueryMemory;
use std::collections::BTreeSet;
use std::sync::Arc;

pub const MAX_CONCURRENT_READS: usize = 8;
/// Fewer documents are read at once if they are large.
const MAX_READING_BYTES: u64 = 2 << 20;

/// All documents at one moment. Only bodies that are not inline take a request. Cheap to clone.
#[derive(Clone)]
pub struct DocumentView {
    pub(crate) records: Arc<DocumentRecords>,
    pub(crate) bodies: DocumentBodies,
    /// Set if a person wants every acknowledged save, and the control group is away.
    pub(crate) may_lack_saves: bool,
}

impl DocumentView {
    /// Changes with each document of the owner.
    pub fn version(&self, owner: &DocumentOwner) -> u64 {
        owner_version(&self.records, owner)
    }

    /// Returns the owners that have documents of a kind.
    pub fn list_owners(&self, kind: DocumentKind) -> BTreeSet<DocumentOwner> {
        let owners = self.records.owners();
        owners.filter(|owner| !self.records.records_of_kind(owner, kind.name()).is_empty()).cloned().collect()
    }

    /// Sorted by id.
    pub fn list(&self, owner: &DocumentOwner, kind: DocumentKind) -> Vec<DocumentEntry> {
        let mut entries = Vec::new();
        for (key, record) in self.records.records_of_kind(owner, kind.name()) {
            entries.push(DocumentEntry {
                id: key.id.to_string(),
                saved_ms: record.saved_ms,
                bytes: record.body.bytes(),
            });
        }
        entries
    }

    /// Fails for a missing document if only the control group could tell that it does not exist.
    pub async fn read(
        &self,
        owner: &DocumentOwner,
        kind: DocumentKind,
        id: &str,
    ) -> Result<Option<SavedDocument>, DocumentError> {
        match self.records.find_record(owner, kind.name(), id) {
            Some(record) => self.bodies.read(record).await.map(Some),
            None if self.may_lack_saves => Err(DocumentError::ControlGroup("it may have this document".into())),
            None => Ok(None),
        }
    }

    /// For kinds whose documents are small. Leaves out damaged ones.
    pub async fn read_all(&self, owner: &DocumentOwner, kind: DocumentKind) -> Result<DocumentsById, DocumentError> {
        let mut documents = DocumentsById::new();
        for entry in self.list(owner, kind) {
            documents.extend(self.read_listed(owner, kind, entry).await?);
        }
        Ok(documents)
    }

    /// Returns what `summarize` keeps of each document and its id, in the order of the ids. Leaves out damaged
    /// documents. Those that are being read are charged to `memory`, but the summaries are not.
    pub async fn summarize_all<T, E: From<DocumentError>>(
        &self,
        owner: &DocumentOwner,
        kind: DocumentKind,
        memory: &QueryMemory,
        mut summarize: impl FnMut(String, SavedDocument) -> Result<Option<T>, E>,
    ) -> Result<Vec<T>, E> {
        let entries = self.list(owner, kind);
        let largest_bytes = entries.iter().map(|entry| entry.bytes).max().unwrap_or(0);
        let width = ((MAX_READING_BYTES / largest_bytes.max(1)) as usize).clamp(1, MAX_CONCURRENT_READS);
        memory.charge(largest_bytes * width.min(entries.len()) as u64).map_err(DocumentError::from)?;

        let mut summaries = Vec::new();
        let mut reads = stream::iter(entries).map(|entry| self.read_listed(owner, kind, entry)).buffered(width);
        while let Some(read) = reads.try_next().await? {
            if let Some((id, document)) = read {
                summaries.extend(summarize(id, document)?);
            }
        }
        Ok(summaries)
    }

    async fn read_listed(
        &self,
        owner: &DocumentOwner,
        kind: DocumentKind,
        entry: DocumentEntry,
    ) -> Result<Option<(String, SavedDocument)>, DocumentError> {
        match self.read(owner, kind, &entry.id).await {
            Err(error @ DocumentError::Damaged(_)) => {
                tracing::warn!(%owner, kind = kind.name(), id = entry.id, %error, "left out a document");
                Ok(None)
            }
            read => Ok(read?.map(|document| (entry.id, document))),
        }
    }
}
