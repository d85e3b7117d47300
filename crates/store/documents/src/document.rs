//! A document as its readers and writers see it.

use crate::error::DocumentError;
use bytes::Bytes;
use control::credentials::SecretHash;
use control::document_records::DocumentParts;
use model::TenantId;
use model::clock::unix_millis;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const MAX_ID_BYTES: usize = 64;

pub type DocumentsById = BTreeMap<String, SavedDocument>;

#[derive(Debug, Clone, PartialEq)]
pub struct SavedDocument {
    /// Unix milliseconds.
    pub saved_ms: i64,
    pub body: Bytes,
    /// Only in documents of the installation.
    pub parts: Option<DocumentParts>,
}

/// What a listing knows of a document.
#[derive(Debug, Clone, PartialEq)]
pub struct DocumentEntry {
    pub id: String,
    /// Unix milliseconds.
    pub saved_ms: i64,
    pub bytes: u64,
}

impl SavedDocument {
    pub fn new(body: impl Into<Bytes>) -> SavedDocument {
        SavedDocument { saved_ms: unix_millis(), body: body.into(), parts: None }
    }

    /// Its body is the JSON of `value`.
    pub fn encode(value: &impl Serialize) -> Result<SavedDocument, DocumentError> {
        Ok(SavedDocument::new(serde_json::to_vec(value)?))
    }

    /// Gives it parts with a new version.
    pub fn with_parts(self, parts: &BTreeMap<TenantId, impl Serialize>) -> Result<SavedDocument, DocumentError> {
        let mut texts = BTreeMap::new();
        for (tenant, part) in parts {
            texts.insert(tenant.clone(), serde_json::to_string(part)?);
        }
        let version = format!("{:016x}", rand::random::<u64>());
        Ok(SavedDocument { parts: Some(DocumentParts { version, written_ms: self.saved_ms, texts }), ..self })
    }

    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, DocumentError> {
        Ok(serde_json::from_slice(&self.body)?)
    }

    pub fn decode_parts<T: DeserializeOwned>(&self) -> Result<BTreeMap<TenantId, T>, DocumentError> {
        let mut decoded = BTreeMap::new();
        for (tenant, text) in self.parts.iter().flat_map(|parts| &parts.texts) {
            decoded.insert(tenant.clone(), serde_json::from_str(text)?);
        }
        Ok(decoded)
    }

    /// Changes when someone saves other content, but not when the deletion of a tenant removes a part.
    pub(crate) fn fingerprint(&self) -> u64 {
        xxh3_64_with_seed(&self.body, self.parts.as_ref().map_or(0, |parts| xxh3_64(parts.version.as_bytes())))
    }
}

/// Checks an id that a client has chosen.
pub fn check_id(id: &str) -> Result<(), DocumentError> {
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if !is_plain || !(1..=MAX_ID_BYTES).contains(&id.len()) {
        return Err(DocumentError::Refused(format!("an id has 1 to {MAX_ID_BYTES} letters, digits, - and _")));
    }
    Ok(())
}

/// A hash, because a title is text from lines, which no other record may keep.
pub fn error_mark_id(application: &str, title: &str) -> String {
    SecretHash::of(&format!("{}:{application}{title}", application.len())).into()
}
