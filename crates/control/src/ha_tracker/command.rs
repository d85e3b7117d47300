//! Commands and replies of the elections. Encoded as JSON, because they are few and old log entries must stay readable.

use crate::ha_tracker::state::ElectedReplica;
use model::TenantId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum ElectionCommand {
    /// Elects a replica, if the cluster's last heartbeat is still `seen` (0: no replica is elected).
    Elect {
        tenant: TenantId,
        cluster: String,
        replica: String,
        seen: u64,
        /// The most clusters that the tenant may have.
        #[serde(rename = "most")]
        max_clusters: u32,
    },
    /// A distributor receives samples from these replicas, given as tenant, cluster and replica. Has an effect only for
    /// elected ones.
    #[serde(rename = "hear")]
    Heartbeat {
        #[serde(rename = "heard")]
        active: Vec<(TenantId, String, String)>,
        /// For each of them, the time of its newest sample. Older distributors send none.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        newest_ms: Vec<Option<i64>>,
    },
    /// Removes clusters that sent nothing for long, each given with its last heartbeat, unless there was a newer heartbeat.
    Forget { silent: Vec<(TenantId, String, u64)> },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ElectionReply {
    /// The replica that is elected now: the requested one or another.
    Elected {
        elected: ElectedReplica,
    },
    Done,
    /// The tenant has reached its limit of clusters.
    Full {
        clusters: u64,
        limit: u64,
    },
    /// The command is malformed or not allowed; `why` is the reason.
    Refused {
        why: String,
    },
}

impl ElectionCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl ElectionReply {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> ElectionReply {
        serde_json::from_slice(bytes)
            .unwrap_or_else(|e| ElectionReply::Refused { why: format!("the reply cannot be read: {e}") })
    }
}
