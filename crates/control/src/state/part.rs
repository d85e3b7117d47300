//! The interface of a part of the control group's state.

use crate::state::feature_version::FeatureVersion;
use model::{Role, TenantId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::{RawValue, to_raw_value};

/// A state machine that the control group replicates. Its snapshot is its JSON.
///
/// All methods must be deterministic, and give the same results in every release that supports the feature version. A
/// part is cloned before each change, so large ones share their contents (see [`crate::state::collections`]).
pub trait ControlPart: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The first byte of its log entries. Never reused.
    const TAG: u8;
    /// Its key in snapshots and backups.
    const NAME: &str;
    /// Below this version, its commands are refused, and snapshots and backups leave it out.
    const MIN_VERSION: FeatureVersion = FeatureVersion::INITIAL;
    /// The roles that may keep a copy.
    const READERS: &[Role];
    /// Whether backups and the bucket have a copy of it. False for what describes running members.
    const IS_BACKED_UP: bool = true;
    /// Whether writes, queries or alerts fail if it cannot grow. It may then exceed the size limit of the state.
    const IS_ESSENTIAL: bool = false;

    /// A step from one state of the part to another. `Self` will do for a small part.
    type Change: Serialize + DeserializeOwned + Send;

    /// Whether members of this role may propose the command. Ingesters may propose all.
    fn may_commit(role: Role, command: &[u8]) -> bool;

    /// Applies a committed command, and returns the encoded reply. A malformed command must change nothing, and neither
    /// must one that is newer than `version`.
    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8>;

    /// Zero until the first change, and higher after each change that readers wait for.
    fn version(&self) -> u64;

    /// Returns the changes that make `older` equal to this part. The change of the version must be the last one: a
    /// restore is complete once the version is above zero.
    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = Self::Change> + Send + 'a;

    fn apply_change(&mut self, change: Self::Change);

    /// Removes what the next tenant of this name must not inherit.
    fn remove_tenant(&mut self, tenant: &TenantId);

    /// About the length of its JSON. It is called after each change, so a large part must estimate it.
    fn size_bytes(&self) -> u64 {
        serde_json::to_vec(self).map_or(0, |json| json.len() as u64)
    }

    /// Whether the copy in the bucket must follow promptly. False if only statistics differ from `copied`.
    fn has_saved_changes(&self, copied: &Self) -> bool {
        self.version() != copied.version()
    }

    /// Whether `copied` has secrets in a form that must not stay in the bucket.
    fn replaces_secrets(&self, _copied: &Self) -> bool {
        false
    }

    /// Returns the part with which a group continues from this copy. `now_millis` is the Unix time.
    fn restored(self, _now_millis: u64) -> Self {
        self
    }

    /// Returns what a backup keeps of it.
    fn encode_backup(&self) -> serde_json::Result<Box<RawValue>> {
        to_raw_value(self)
    }

    /// Returns the part with which a restored cluster begins. `now_millis` is the Unix time of the restore.
    fn decode_backup(json: &[u8], now_millis: u64) -> serde_json::Result<Self> {
        Ok(serde_json::from_slice::<Self>(json)?.restored(now_millis))
    }
}

/// Returns the log entry of a command for the part with this tag.
pub fn encode_entry(tag: u8, command: &[u8]) -> Vec<u8> {
    [&[tag], command].concat()
}
