//! The folders in which releases up to c153c7f keep documents. Queriers share them with those releases until the migration.
//!
//! - Most documents are an object, `KIND/OWNER/ID.json`.
//! - Small ones form a `bundle` for each owner and kind, in `dismissals/OWNER/`.
//! - Those of the installation are `shared`, and have several objects.

mod bundle;
mod lease;
mod shared;

pub use lease::with_lease;

use crate::document::{DocumentEntry, DocumentsById, SavedDocument, check_id};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use control::document_records::DocumentOwner;
use futures::TryStreamExt;
use model::clock::since_epoch;
use objects::{ListedObject, ObjectStorage};
use serde::{Deserialize, Serialize};
use shared::SharedObjects;
use std::collections::BTreeMap;

const BUNDLE_FOLDER: &str = "dismissals";

#[derive(Clone, Copy, PartialEq)]
enum ReleasedLayout {
    Single,
    /// With the name of its file.
    Bundle(&'static str),
    Shared,
    /// No release has this kind.
    Absent,
}

/// What is written as a whole: a document or a bundle.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReleasedFile {
    pub owner: DocumentOwner,
    pub kind: DocumentKind,
    pub name: String,
}

/// What a listing shows of a file. Stores round the time, so a write may leave it as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReleasedStamp {
    pub modified_ms: i64,
    pub bytes: u64,
}

fn layout_of(kind: DocumentKind) -> ReleasedLayout {
    use DocumentKind::{
        Dashboard, DashboardVersion, Dismissal, ErrorMark, Link, Objective, Report, ReportLink, Search, StatusPage,
    };
    match kind {
        Dashboard | DashboardVersion | Search | Link => ReleasedLayout::Single,
        Dismissal => ReleasedLayout::Bundle("applications"),
        ErrorMark => ReleasedLayout::Bundle("errors"),
        Objective => ReleasedLayout::Bundle("objectives"),
        StatusPage | Report | ReportLink => ReleasedLayout::Shared,
        _ => ReleasedLayout::Absent,
    }
}

/// Returns the folder with what a tenant has of a kind. Bundles share theirs.
pub fn tenant_folder(owner: &DocumentOwner, kind: DocumentKind) -> Option<String> {
    match layout_of(kind) {
        ReleasedLayout::Single | ReleasedLayout::Bundle(_) => Some(format!("{}/{}", top_folder(kind), owner.folder())),
        ReleasedLayout::Shared => Some(shared::part_folder(owner, kind)),
        ReleasedLayout::Absent => None,
    }
}

fn top_folder(kind: DocumentKind) -> &'static str {
    if matches!(layout_of(kind), ReleasedLayout::Bundle(_)) { BUNDLE_FOLDER } else { kind.name() }
}

fn suffix_of(kind: DocumentKind) -> &'static str {
    if kind == DocumentKind::DashboardVersion { "" } else { ".json" }
}

/// Lists the files of one owner, or those of all. Takes one request.
pub async fn list_files(
    bucket: &ObjectStorage,
    kind: DocumentKind,
    owner: Option<&DocumentOwner>,
) -> Result<BTreeMap<ReleasedFile, ReleasedStamp>, DocumentError> {
    let mut files = BTreeMap::new();
    let folder = match (layout_of(kind), owner) {
        (ReleasedLayout::Absent, _) => return Ok(files),
        (ReleasedLayout::Shared, _) => shared::head_folder(kind),
        (_, Some(owner)) => format!("{}/{}", top_folder(kind), owner.folder()),
        (_, None) => top_folder(kind).to_owned(),
    };
    for object in bucket.list(&folder).await? {
        let Some(file) = ReleasedFile::of_object(kind, &object.name) else { continue };
        let stamp = ReleasedStamp { modified_ms: since_epoch(object.modified).as_millis() as i64, bytes: object.bytes };
        let newest = files.entry(file).or_insert(stamp);
        *newest = stamp.max(*newest);
    }
    Ok(files)
}

pub async fn list_documents(
    bucket: &ObjectStorage,
    owner: &DocumentOwner,
    kind: DocumentKind,
) -> Result<Vec<DocumentEntry>, DocumentError> {
    let mut entries = Vec::new();
    for (file, stamp) in list_files(bucket, kind, Some(owner)).await? {
        if !matches!(layout_of(kind), ReleasedLayout::Bundle(_)) {
            entries.push(DocumentEntry { id: file.name, saved_ms: stamp.modified_ms, bytes: stamp.bytes });
            continue;
        }
        for (id, document) in file.read(bucket).await? {
            entries.push(DocumentEntry { id, saved_ms: stamp.modified_ms, bytes: document.body.len() as u64 });
        }
    }
    Ok(entries)
}

pub async fn delete_objects(bucket: &ObjectStorage, objects: Vec<ListedObject>) -> Result<(), DocumentError> {
    let mut deleted = bucket.delete_all(objects);
    while deleted.try_next().await?.is_some() {}
    Ok(())
}

impl ReleasedFile {
    /// `None` unless all documents of the kind are one file.
    pub fn bundle(owner: &DocumentOwner, kind: DocumentKind) -> Option<ReleasedFile> {
        let ReleasedLayout::Bundle(name) = layout_of(kind) else { return None };
        Some(ReleasedFile { owner: owner.clone(), kind, name: name.to_owned() })
    }

    pub fn of_document(owner: &DocumentOwner, kind: DocumentKind, id: &str) -> Result<ReleasedFile, DocumentError> {
        if let Some(bundle) = ReleasedFile::bundle(owner, kind) {
            return Ok(bundle);
        }
        let word_count = if kind == DocumentKind::DashboardVersion { 3 } else { 1 };
        for word in id.splitn(word_count, '.') {
            check_id(word)?;
        }
        Ok(ReleasedFile { owner: owner.clone(), kind, name: id.to_owned() })
    }

    /// Returns `None` for an object that no release has written. A bucket may hold other people's folders of these names.
    fn of_object(kind: DocumentKind, object_name: &str) -> Option<ReleasedFile> {
        let is_shared = layout_of(kind) == ReleasedLayout::Shared;
        let (owner, name) = match Vec::from_iter(object_name.split('/'))[..] {
            [_, _, id, version] if is_shared && shared::version_number(version).is_some() => {
                (DocumentOwner::installation(), id)
            }
            [_, folder, file] if !is_shared && ends_with_hash(folder) => {
                (DocumentOwner::from_folder(folder), file.strip_suffix(suffix_of(kind))?)
            }
            _ => return None,
        };
        ReleasedFile::of_document(&owner, kind, name).ok().filter(|file| file.name == name)
    }

    /// Empty if the file does not exist.
    pub async fn read(&self, bucket: &ObjectStorage) -> Result<DocumentsById, DocumentError> {
        let document = match layout_of(self.kind) {
            ReleasedLayout::Single => bucket.get_if_exists(&self.object_name()).await?.map(undated),
            ReleasedLayout::Bundle(_) => match bucket.get_if_exists(&self.object_name()).await? {
                Some(json) => return bundle::split(self.kind, &json),
                None => None,
            },
            ReleasedLayout::Shared => self.shared_objects(bucket).read().await?,
            ReleasedLayout::Absent => None,
        };
        Ok(DocumentsById::from_iter(document.map(|document| (self.name.clone(), document))))
    }

    /// `None` deletes the document.
    pub async fn set_document(
        &self,
        bucket: &ObjectStorage,
        id: &str,
        document: Option<&SavedDocument>,
    ) -> Result<(), DocumentError> {
        match (layout_of(self.kind), document) {
            (ReleasedLayout::Absent, _) => Ok(()),
            (ReleasedLayout::Bundle(_), _) => {
                let mut documents = self.read(bucket).await?;
                match document {
                    Some(document) => documents.insert(id.to_owned(), document.clone()),
                    None => documents.remove(id),
                };
                let json = bundle::join(self.kind, &documents)?;
                Ok(bucket.put(&self.object_name(), json.into()).await?)
            }
            (ReleasedLayout::Single, Some(document)) => {
                Ok(bucket.put(&self.object_name(), document.body.clone()).await?)
            }
            (ReleasedLayout::Shared, Some(document)) => self.shared_objects(bucket).write(document).await,
            (_, None) => self.delete(bucket).await,
        }
    }

    pub async fn delete(&self, bucket: &ObjectStorage) -> Result<(), DocumentError> {
        if layout_of(self.kind) == ReleasedLayout::Shared {
            return self.shared_objects(bucket).delete().await;
        }
        Ok(bucket.delete(&self.object_name()).await?)
    }

    fn object_name(&self) -> String {
        format!("{}/{}/{}{}", top_folder(self.kind), self.owner.folder(), self.name, suffix_of(self.kind))
    }

    fn shared_objects<'a>(&'a self, bucket: &'a ObjectStorage) -> SharedObjects<'a> {
        SharedObjects { bucket, kind: self.kind, id: &self.name }
    }
}

fn ends_with_hash(folder: &str) -> bool {
    folder.rsplit_once('-').is_some_and(|(_, hash)| hash.len() == 32 && u128::from_str_radix(hash, 16).is_ok())
}

fn undated(body: impl Into<bytes::Bytes>) -> SavedDocument {
    SavedDocument { saved_ms: 0, body: body.into(), parts: None }
}
