//! The commands that concern all parts. Encoded as JSON, like those of the parts.

use crate::state::feature_version::FeatureVersion;
use model::TenantId;
use serde::{Deserialize, Serialize};

/// The first byte of the log entries of a restore. The tag of a part and a page of its changes follow.
pub(crate) const RESTORE_TAG: u8 = 8;

/// Returns the log entry that applies a page of changes to a part whose version is still zero. Its reply is a
/// [`ClusterReply`].
pub fn encode_restore_entry(tag: u8, page: &[u8]) -> Vec<u8> {
    [&[RESTORE_TAG, tag], page].concat()
}

/// The first byte of the log entries with which a recovered group catches up with the bucket's copy of a part. The tag of
/// the part and a page of its changes follow. The reply is a [`ClusterReply`].
pub const CATCH_UP_TAG: u8 = 11;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum ClusterCommand {
    /// Must be proposed only if every member supports the version.
    RaiseVersion { version: FeatureVersion },
    /// See [`crate::state::ControlPart::remove_tenant`].
    RemoveTenant { tenant: TenantId },
}

/// Also the reply to an entry that no part takes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ClusterReply {
    Done,
    Refused { why: String },
}

impl ClusterCommand {
    /// The first byte of its log entry, which no part has.
    pub const TAG: u8 = 7;

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub(crate) fn min_version(&self) -> FeatureVersion {
        match self {
            ClusterCommand::RaiseVersion { .. } => FeatureVersion::INITIAL,
            ClusterCommand::RemoveTenant { .. } => FeatureVersion::TENANT_REMOVAL,
        }
    }
}

impl ClusterReply {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> ClusterReply {
        serde_json::from_slice(bytes)
            .unwrap_or_else(|error| ClusterReply::Refused { why: format!("the reply cannot be read: {error}") })
    }
}
