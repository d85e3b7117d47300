//! The bodies that an edit has uploaded. Its next attempt reuses them, and those that no record has are deleted.

use crate::bodies::kind_folder;
use crate::document::SavedDocument;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use control::document_records::{DocumentOwner, DocumentRecord, DocumentRecords, RecordBody, RecordChange};
use objects::ObjectStorage;
use xxhash_rust::xxh3::xxh3_64;

pub struct BodyUploads {
    bucket: ObjectStorage,
    /// Those of which it is certain that no record has them.
    unused: Vec<UploadedBody>,
}

pub struct UploadedBody {
    /// The kind, id and hash of its document.
    source: (DocumentKind, String, u64),
    name: String,
}

impl BodyUploads {
    pub fn new(bucket: ObjectStorage) -> BodyUploads {
        BodyUploads { bucket, unused: Vec::new() }
    }

    pub async fn build_record(
        &mut self,
        owner: &DocumentOwner,
        kind: DocumentKind,
        id: &str,
        document: SavedDocument,
    ) -> Result<DocumentRecord, DocumentError> {
        let SavedDocument { saved_ms, body, parts } = document;
        let ends_early = kind.rules().ends_early;
        if kind.rules().is_inline
            && let Ok(text) = str::from_utf8(&body)
        {
            return Ok(DocumentRecord { saved_ms, body: RecordBody::Text(text.to_owned()), parts, ends_early });
        }

        let bytes = body.len() as u64;
        let hash = xxh3_64(&body);
        let source = (kind, id.to_owned(), hash);
        let uploaded = self.unused.iter().find(|upload| upload.source == source).map(|upload| upload.name.clone());
        let name = match uploaded {
            Some(name) => name,
            None => {
                // With the id, an operator can find a document even if all records are lost.
                let plain_id =
                    id.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"-_.".contains(letter), "_");
                let name = format!("{}/{plain_id:.128}.{:032x}", kind_folder(owner, kind), rand::random::<u128>());
                // Listed first, because an upload that fails or is cancelled may still arrive.
                self.unused.push(UploadedBody { source, name: name.clone() });
                self.bucket.put(&name, body).await?;
                name
            }
        };
        Ok(DocumentRecord { saved_ms, body: RecordBody::Object { name, bytes, hash }, parts, ends_early })
    }

    /// Call it before `changes` are sent. Their bodies then stay, even if the outcome remains unknown.
    pub fn hand_over(&mut self, changes: &[RecordChange]) -> Vec<UploadedBody> {
        let records = Vec::from_iter(changes.iter().filter_map(|(_, record)| record.as_ref()));
        self.unused.extract_if(.., |upload| records.iter().any(|record| upload.is_body_of(record))).collect()
    }

    /// For changes that were refused. `records` are checked, because the repetition of an applied command is refused too.
    pub fn take_back(&mut self, mut sent: Vec<UploadedBody>, records: &DocumentRecords, owner: &DocumentOwner) {
        sent.retain(|upload| !records.all_records(owner).iter().any(|(_, record)| upload.is_body_of(record)));
        self.unused.extend(sent);
    }
}

impl UploadedBody {
    fn is_body_of(&self, record: &DocumentRecord) -> bool {
        matches!(&record.body, RecordBody::Object { name, .. } if *name == self.name)
    }
}

impl Drop for BodyUploads {
    fn drop(&mut self) {
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        for UploadedBody { name, .. } in self.unused.drain(..) {
            let bucket = self.bucket.clone();
            runtime.spawn(async move {
                if let Err(error) = bucket.delete(&name).await {
                    tracing::debug!(%error, name, "cannot delete the body of a document that was not saved");
                }
            });
        }
    }
}
