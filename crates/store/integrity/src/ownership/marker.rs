//! The object `control/owner.json`: a [`BucketClaim`], or `null` in a vacant bucket.
//!
//! Older versions ignore the object, and backups leave it out.

use super::conflict::OwnerConflict;
use control::catalog::InstallationId;
use objects::{ObjectStorage, ObjectStorageError};
use serde::{Deserialize, Serialize};

pub(super) const MARKER_OBJECT: &str = "control/owner.json";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OwnerMarker {
    /// The bucket is new, or only older versions have used it.
    Missing,
    /// An operator has prepared the bucket for the next installation that starts with empty disks.
    Vacant,
    Unreadable,
    Claimed(BucketClaim),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketClaim {
    pub installation: InstallationId,
    /// Another installation may have a catalog that matches this bucket too.
    pub is_takeover: bool,
    /// Objects with rows from before this catalog version may be missing: their loss is known.
    pub complete_from_version: u64,
}

impl OwnerMarker {
    pub async fn read(store: &ObjectStorage) -> Result<OwnerMarker, ObjectStorageError> {
        let Some(json) = store.get_if_exists(MARKER_OBJECT).await? else { return Ok(OwnerMarker::Missing) };
        Ok(match serde_json::from_slice(&json) {
            Ok(Some(claim)) => OwnerMarker::Claimed(claim),
            Ok(None) => OwnerMarker::Vacant,
            Err(_) => OwnerMarker::Unreadable,
        })
    }

    /// Stops the writes and deletes of the owner, and lets a new installation take over without waiting.
    pub async fn write_vacant(store: &ObjectStorage) -> Result<(), ObjectStorageError> {
        store.put(MARKER_OBJECT, "null".into()).await
    }

    pub fn owner(&self) -> Option<&InstallationId> {
        match self {
            OwnerMarker::Claimed(claim) => Some(&claim.installation),
            _ => None,
        }
    }

    pub fn is_owned_by(&self, installation: Option<&InstallationId>) -> bool {
        installation.is_some() && self.owner() == installation
    }

    /// Returns the conflict that follows from the marker alone. Without one, a survey of the objects decides.
    pub fn find_conflict(&self, own: Option<&InstallationId>) -> Option<OwnerConflict> {
        match self {
            OwnerMarker::Missing => None,
            OwnerMarker::Vacant => Some(OwnerConflict::Vacant),
            OwnerMarker::Unreadable => Some(OwnerConflict::UnreadableMarker),
            OwnerMarker::Claimed(_) if self.is_owned_by(own) => None,
            // The id may be this installation's own, which an older version dropped from the catalog.
            OwnerMarker::Claimed(claim) if own.is_none() && !claim.is_takeover => None,
            OwnerMarker::Claimed(claim) => Some(OwnerConflict::OtherOwner { owner: claim.installation.clone() }),
        }
    }
}

impl BucketClaim {
    pub async fn write(&self, store: &ObjectStorage) -> Result<(), ObjectStorageError> {
        store.put(MARKER_OBJECT, serde_json::to_vec(self).unwrap_or_default().into()).await
    }
}
