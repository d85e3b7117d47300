//! The folders in which releases up to 0.3.0 keep documents.
//!
//! - Most documents are an object, `KIND/OWNER/ID.json`.
//! - Small ones form a `bundle` for each owner and kind, in `dismissals/OWNER/`.
//! - Those of the installation are `shared`, and have several objects.

mod bundle;
mod shared;

use crate::document::{DocumentsById, SavedDocument, check_id};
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

/// What was written as a whole: a document or a bundle.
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

/// Lists the files of all owners. Takes one request.
pub async fn list_files(
    bucket: &ObjectStorage,
    kind: DocumentKind,
) -> Result<BTreeMap<ReleasedFile, ReleasedStamp>, DocumentError> {
    let mut files = BTreeMap::new();
    let folder = match layout_of(kind) {
        ReleasedLayout::Absent => return Ok(files),
        ReleasedLayout::Shared => shared::head_folder(kind),
        _ => top_folder(kind).to_owned(),
    };
    for object in bucket.list(&folder).await? {
        let Some(file) = ReleasedFile::of_object(kind, &object.name) else { continue };
        let stamp = ReleasedStamp { modified_ms: since_epoch(object.modified).as_millis() as i64, bytes: object.bytes };
        let newest = files.entry(file).or_insert(stamp);
        *newest = stamp.max(*newest);
    }
    Ok(files)
}

pub async fn delete_objects(bucket: &ObjectStorage, objects: Vec<ListedObject>) -> Result<(), DocumentError> {
    let mut deleted = bucket.delete_all(objects);
    while deleted.try_next().await?.is_some() {}
    Ok(())
}

impl ReleasedFile {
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
        let is_released = match layout_of(kind) {
            ReleasedLayout::Bundle(bundle) => name == bundle,
            _ if kind == DocumentKind::DashboardVersion => name.splitn(3, '.').all(|word| check_id(word).is_ok()),
            _ => check_id(name).is_ok(),
        };
        is_released.then(|| ReleasedFile { owner, kind, name: name.to_owned() })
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
