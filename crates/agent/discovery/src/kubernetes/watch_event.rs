//! The messages of a list and a watch, as far as they are the same for all resources.

use super::object_set::ObjectKey;
use outbound::json_api::JsonApiError;
use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Debug)]
pub enum WatchEvent<'a> {
    /// The object was added or modified.
    Changed(ObjectIdentity, &'a [u8]),
    /// With the object's last state.
    Deleted(ObjectIdentity, &'a [u8]),
    /// Nothing has changed up to this version.
    Bookmark(String),
    /// The server ends the watch.
    Failed(JsonApiError),
}

/// The part of `metadata` that the API server checks. A list has only the version.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectIdentity {
    pub namespace: String,
    pub name: String,
    pub uid: String,
    pub resource_version: String,
}

#[derive(Deserialize)]
struct AnyObject {
    metadata: ObjectIdentity,
}

#[derive(Deserialize)]
struct RawEvent<'a> {
    #[serde(rename = "type")]
    kind: EventKind,
    #[serde(borrow)]
    object: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum EventKind {
    Added,
    Modified,
    Deleted,
    Bookmark,
    Error,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct FailureStatus {
    code: u16,
    message: String,
}

impl WatchEvent<'_> {
    pub fn parse(json: &[u8]) -> Result<WatchEvent<'_>, JsonApiError> {
        let RawEvent { kind, object } = serde_json::from_slice(json)?;
        let object = object.get().as_bytes();
        Ok(match kind {
            EventKind::Added | EventKind::Modified => WatchEvent::Changed(ObjectIdentity::parse(object)?, object),
            EventKind::Deleted => WatchEvent::Deleted(ObjectIdentity::parse(object)?, object),
            EventKind::Bookmark => WatchEvent::Bookmark(ObjectIdentity::parse(object)?.resource_version),
            EventKind::Error => {
                let FailureStatus { code, message } = serde_json::from_slice(object)?;
                WatchEvent::Failed(JsonApiError::Status { code, message, retry_after: None })
            }
        })
    }
}

impl ObjectIdentity {
    pub fn parse(json: &[u8]) -> Result<ObjectIdentity, JsonApiError> {
        Ok(serde_json::from_slice::<AnyObject>(json)?.metadata)
    }

    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }
}
