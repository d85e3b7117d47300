//! Applies the changes that a watch reports to its objects, and publishes them.

use super::object_set::{DecodedObject, DeletedObject, ObjectKey, StoredObjects};
use super::watch_event::ObjectIdentity;
use crate::timing::DiscoveryTiming;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

/// Beyond this many, the oldest deleted objects are forgotten early.
const MAX_DELETED_OBJECTS: usize = 500;
/// The reason may quote a value of the object.
const MAX_REASON_BYTES: usize = 200;

pub(super) type ObjectDecoder = fn(&[u8]) -> serde_json::Result<DecodedObject>;

pub struct ObjectStore {
    decode: ObjectDecoder,
    set: StoredObjects,
    versions: HashMap<ObjectKey, ObjectVersion>,
    sender: watch::Sender<StoredObjects>,
    has_changes: bool,
    published_at: Instant,
    timing: DiscoveryTiming,
}

#[derive(PartialEq)]
struct ObjectVersion {
    uid: Arc<str>,
    resource_version: String,
}

impl ObjectStore {
    pub(super) fn new(decode: ObjectDecoder, sender: watch::Sender<StoredObjects>, timing: DiscoveryTiming) -> Self {
        ObjectStore {
            decode,
            set: StoredObjects::default(),
            versions: HashMap::new(),
            sender,
            has_changes: false,
            published_at: Instant::now(),
            timing,
        }
    }

    /// Moves the decoded object, if there is one, to the deleted ones.
    fn retire(&mut self, key: &ObjectKey, uid: Arc<str>) {
        let Some(object) = Arc::make_mut(&mut self.set.objects).remove(key) else { return };
        let deleted = Arc::make_mut(&mut self.set.deleted);
        if deleted.len() == MAX_DELETED_OBJECTS {
            deleted.pop_front();
        }
        deleted.push_back(DeletedObject { uid, object, expires_at: Instant::now() + self.timing.deleted_retention });
    }

    fn forget_invalid(&mut self, key: &ObjectKey) {
        if self.set.invalid.contains_key(key) {
            Arc::make_mut(&mut self.set.invalid).remove(key);
        }
    }

    /// An object that cannot be decoded replaces its earlier state too.
    pub fn put(&mut self, identity: &ObjectIdentity, json: &[u8]) {
        let key = identity.key();
        let uid: Arc<str> = identity.uid.as_str().into();
        let version = ObjectVersion { uid: Arc::clone(&uid), resource_version: identity.resource_version.clone() };
        match self.versions.get(&key) {
            Some(known) if *known == version && !version.resource_version.is_empty() => return,
            Some(known) if known.uid != uid => self.remove(&key),
            _ => {}
        }
        match (self.decode)(json) {
            Ok(object) => {
                self.forget_invalid(&key);
                // An object comes back when it matches a selector again.
                if self.set.deleted.iter().any(|deleted| deleted.uid == uid) {
                    Arc::make_mut(&mut self.set.deleted).retain(|deleted| deleted.uid != uid);
                }
                Arc::make_mut(&mut self.set.objects).insert(key.clone(), object);
            }
            Err(error) => {
                self.retire(&key, uid);
                let reason = error.to_string();
                let reason = reason[..reason.floor_char_boundary(MAX_REASON_BYTES)].to_owned();
                Arc::make_mut(&mut self.set.invalid).insert(key.clone(), reason);
            }
        }
        self.versions.insert(key, version);
        self.has_changes = true;
    }

    pub fn remove(&mut self, key: &ObjectKey) {
        if let Some(version) = self.versions.remove(key) {
            self.retire(key, version.uid);
            self.forget_invalid(key);
            self.has_changes = true;
        }
    }

    /// Removes the objects that a complete list did not have.
    pub fn finish_list(&mut self, listed: &HashSet<ObjectKey>) {
        let missing: Vec<_> = self.versions.keys().filter(|key| !listed.contains(key)).cloned().collect();
        missing.iter().for_each(|key| self.remove(key));
        self.has_changes |= !self.set.is_synced;
        self.set.is_synced = true;
    }

    /// When `publish` has something to do.
    pub fn due_at(&self) -> Option<Instant> {
        let earliest = self.published_at + self.timing.coalescing;
        match self.has_changes {
            true => Some(earliest),
            false => self.set.deleted.front().map(|oldest| oldest.expires_at.max(earliest)),
        }
    }

    pub fn publish(&mut self) {
        let now = Instant::now();
        while self.set.deleted.front().is_some_and(|oldest| oldest.expires_at <= now) {
            Arc::make_mut(&mut self.set.deleted).pop_front();
            self.has_changes = true;
        }
        if std::mem::take(&mut self.has_changes) {
            self.sender.send_replace(self.set.clone());
            self.published_at = now;
        }
    }

    pub fn describe_invalid_objects(&self) -> Option<String> {
        let (key, reason) = self.set.invalid.first_key_value()?;
        Some(format!("skipped {} invalid object(s), such as {key}: {reason}", self.set.invalid.len()))
    }
}
