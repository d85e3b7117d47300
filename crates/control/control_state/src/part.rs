//! The interface of a part of the control group's state.

use crate::feature_version::FeatureVersion;
use model::TenantId;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A state machine that the control group replicates. Its snapshot is its JSON.
///
/// All methods must be deterministic, and give the same results in every release that supports the feature version. A
/// part is cloned before a change while a reader holds it, so large ones share their contents.
pub trait ControlPart: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The first byte of its log entries. Never reused.
    const TAG: u8;
    /// Its key in snapshots.
    const NAME: &str;
    /// Below this version, its commands are refused and snapshots leave it out.
    const MIN_VERSION: FeatureVersion = FeatureVersion::INITIAL;

    /// Applies a committed command, and returns the encoded reply. A malformed command must change nothing, and neither
    /// must one that is newer than `version`.
    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8>;

    /// Removes what the next tenant of this name must not inherit.
    fn remove_tenant(&mut self, tenant: &TenantId);

    /// How many log entries cost about as much as its snapshot. The log is truncated after that many.
    fn snapshot_cost(&self) -> u64;
}

/// Returns the log entry of a command for the part with this tag.
pub fn encode_entry(tag: u8, command: &[u8]) -> Vec<u8> {
    [&[tag], command].concat()
}
