//! The objects that hold the versions of a tenant's dashboards, and which of them are kept.
//!
//! An object is named `ID.NUMBER.HASH`. Its first line is a `VersionNote`, and the rest is the dashboard.

use crate::api::error::WebError;
use axum::body::Bytes;
use control::catalog::object_name::{DASHBOARD_VERSION_FOLDER, document_folder};
use model::TenantId;
use objects::{ListedObject, ObjectStorage};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::SystemTime;

pub const MAX_VERSIONS_PER_DASHBOARD: usize = 20;
/// Of all versions of a tenant. It is twice the quota of its dashboards, so their newest versions always fit.
const MAX_VERSION_BYTES: u64 = 64 << 20;
const MAX_NOTE_CHARS: usize = 300;
/// Enough for two texts whose characters are all escaped.
const MAX_NOTE_BYTES: u64 = 4096;

#[derive(Debug, Clone)]
pub struct StoredVersion {
    pub id: String,
    pub number: u64,
    pub hash: u128,
    pub bytes: u64,
    pub modified: SystemTime,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct VersionNote {
    /// Unix seconds.
    pub saved: u64,
    /// Empty if it is not known.
    pub author: String,
    pub message: String,
}

impl VersionNote {
    pub fn new(saved: u64, author: &str, message: &str) -> VersionNote {
        let shorten = |text: &str| text.chars().take(MAX_NOTE_CHARS).collect();
        VersionNote { saved, author: shorten(author), message: shorten(message) }
    }
}

#[derive(Clone)]
pub struct VersionObjects {
    store: ObjectStorage,
    pub folder: String,
}

impl VersionObjects {
    pub fn new(store: &ObjectStorage, tenant: &TenantId) -> VersionObjects {
        VersionObjects { store: store.clone(), folder: document_folder(DASHBOARD_VERSION_FOLDER, tenant) }
    }

    /// Returns the versions of all dashboards, those with the highest numbers first.
    pub async fn list(&self) -> Result<Vec<StoredVersion>, WebError> {
        let mut versions: Vec<_> = self.store.list(&self.folder).await?.iter().filter_map(parse_name).collect();
        versions.sort_by_key(|version| Reverse(version.number));
        Ok(versions)
    }

    pub async fn write(&self, id: &str, number: u64, note: &VersionNote, json: &[u8]) -> Result<(), WebError> {
        let content = [serde_json::to_vec(note)?.as_slice(), b"\n", json].concat();
        Ok(self.store.put(&self.name_of(id, number, content_hash(json)), content.into()).await?)
    }

    pub async fn read_note(&self, version: &StoredVersion) -> Result<VersionNote, WebError> {
        let name = self.name_of(&version.id, version.number, version.hash);
        let start = self.store.get_range(&name, 0..version.bytes.min(MAX_NOTE_BYTES)).await?;
        Ok(serde_json::from_slice(&start[..note_length(&start)]).unwrap_or_default())
    }

    pub async fn read_dashboard(&self, version: &StoredVersion) -> Result<Bytes, WebError> {
        let content = self.store.get(&self.name_of(&version.id, version.number, version.hash)).await?;
        Ok(content.slice(note_length(&content)..))
    }

    pub async fn delete(&self, version: &StoredVersion) -> Result<(), WebError> {
        Ok(self.store.delete(&self.name_of(&version.id, version.number, version.hash)).await?)
    }

    fn name_of(&self, id: &str, number: u64, hash: u128) -> String {
        format!("{}/{id}.{number}.{hash:032x}", self.folder)
    }
}

pub fn content_hash(json: &[u8]) -> u128 {
    xxhash_rust::xxh3::xxh3_128(json)
}

/// Includes the line break.
fn note_length(content: &[u8]) -> usize {
    content.iter().position(|byte| *byte == b'\n').map_or(0, |at| at + 1)
}

fn parse_name(object: &ListedObject) -> Option<StoredVersion> {
    let mut parts = object.name.rsplit('/').next()?.splitn(3, '.');
    Some(StoredVersion {
        id: parts.next()?.to_owned(),
        number: parts.next()?.parse().ok()?,
        hash: u128::from_str_radix(parts.next()?, 16).ok()?,
        bytes: object.bytes,
        modified: object.modified,
    })
}

/// Returns the versions to delete: those of dashboards that are gone, and the oldest ones beyond the limits. The newest
/// version of a dashboard stays, because the next number follows from it. `versions` are ordered as by `list`.
pub fn surplus_versions(versions: &[StoredVersion], exists: impl Fn(&str) -> bool) -> Vec<&StoredVersion> {
    let mut counts = HashMap::<&str, usize>::new();
    let mut surplus = Vec::new();
    let mut earlier = Vec::new();
    let mut kept_bytes = 0;
    for version in versions {
        let count = counts.entry(&version.id).or_default();
        *count += 1;
        match *count {
            _ if !exists(&version.id) => surplus.push(version),
            1 => kept_bytes += version.bytes,
            2..=MAX_VERSIONS_PER_DASHBOARD => earlier.push(version),
            _ => surplus.push(version),
        }
    }
    earlier.sort_by_key(|version| Reverse(version.modified));
    for version in earlier {
        kept_bytes += version.bytes;
        if kept_bytes > MAX_VERSION_BYTES {
            surplus.push(version);
        }
    }
    surplus
}
