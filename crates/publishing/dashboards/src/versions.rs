//! The documents that hold the versions of a tenant's dashboards, and which of them are kept.
//!
//! A document has the id `ID.NUMBER.HASH`. Its first line is a `VersionNote`, and the rest is the dashboard.

use crate::error::DashboardError;
use bytes::Bytes;
use documents::{DocumentEdit, DocumentEntry, DocumentKind, SavedDocument};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::HashMap;

pub const MAX_VERSIONS_PER_DASHBOARD: usize = 20;
/// Of all versions of a tenant. It is twice the quota of its dashboards, so their newest versions always fit.
const MAX_VERSION_BYTES: u64 = 64 << 20;
const MAX_NOTE_CHARS: usize = 300;

#[derive(Debug, Clone)]
pub struct StoredVersion {
    pub id: String,
    pub number: u64,
    pub hash: u128,
    pub bytes: u64,
    pub saved_ms: i64,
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

    pub fn without_author(saved_ms: i64) -> VersionNote {
        VersionNote { saved: (saved_ms / 1000) as u64, ..VersionNote::default() }
    }
}

impl StoredVersion {
    fn parse(entry: &DocumentEntry) -> Option<StoredVersion> {
        let mut parts = entry.id.splitn(3, '.');
        Some(StoredVersion {
            id: parts.next()?.to_owned(),
            number: parts.next()?.parse().ok()?,
            hash: u128::from_str_radix(parts.next()?, 16).ok()?,
            bytes: entry.bytes,
            saved_ms: entry.saved_ms,
        })
    }

    pub fn document_id(&self) -> String {
        format!("{}.{}.{:032x}", self.id, self.number, self.hash)
    }
}

/// Those with the highest numbers come first.
pub fn parse_versions(entries: &[DocumentEntry]) -> Vec<StoredVersion> {
    let mut versions = Vec::from_iter(entries.iter().filter_map(StoredVersion::parse));
    versions.sort_by_key(|version| Reverse(version.number));
    versions
}

pub fn put_version(
    edit: &mut DocumentEdit,
    id: &str,
    number: u64,
    note: &VersionNote,
    json: &[u8],
) -> Result<StoredVersion, DashboardError> {
    let document = SavedDocument::new([serde_json::to_vec(note)?.as_slice(), b"\n", json].concat());
    let bytes = document.body.len() as u64;
    let version = StoredVersion { id: id.into(), number, hash: content_hash(json), bytes, saved_ms: document.saved_ms };
    edit.put(DocumentKind::DashboardVersion, &version.document_id(), document);
    Ok(version)
}

/// Returns the note and the dashboard of a version.
pub fn split_note(body: &Bytes) -> (VersionNote, Bytes) {
    let note_bytes = body.iter().position(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    (serde_json::from_slice(&body[..note_bytes]).unwrap_or_default(), body.slice(note_bytes..))
}

pub fn content_hash(json: &[u8]) -> u128 {
    xxhash_rust::xxh3::xxh3_128(json)
}

/// Returns the oldest versions beyond the limits. The newest version of a dashboard stays, because the next number
/// follows from it. The versions of each dashboard must be ordered from new to old.
pub fn surplus_versions(versions: &[StoredVersion]) -> Vec<&StoredVersion> {
    let mut counts = HashMap::<&str, usize>::new();
    let mut surplus = Vec::new();
    let mut earlier = Vec::new();
    let mut kept_bytes = 0;
    for version in versions {
        let count = counts.entry(&version.id).or_default();
        *count += 1;
        match *count {
            1 => kept_bytes += version.bytes,
            2..=MAX_VERSIONS_PER_DASHBOARD => earlier.push(version),
            _ => surplus.push(version),
        }
    }
    earlier.sort_by_key(|version| Reverse(version.saved_ms));
    for version in earlier {
        kept_bytes += version.bytes;
        if kept_bytes > MAX_VERSION_BYTES {
            surplus.push(version);
        }
    }
    surplus
}
