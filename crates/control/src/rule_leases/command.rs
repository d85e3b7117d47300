//! Commands and replies of the rule leases. Encoded as JSON, because they are few and old log entries must stay
//! readable.

use crate::rule_leases::state::{LeaseHolder, RuleSlot};
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum LeaseCommand {
    /// Renews all leases of `holder`.
    #[serde(rename = "beat")]
    Renew {
        holder: String,
        /// Milliseconds after a renewal during which others must not take over the leases.
        #[serde(rename = "patience")]
        lease_millis: u64,
        /// Requested slots. Granted if they are free.
        want: Vec<u32>,
        /// Slots to release.
        free: Vec<u32>,
        /// Holders that did not renew within their `lease_millis`, each with the last renewal that was seen. They lose their
        /// slots if there was none since.
        dead: Vec<(String, u64)>,
    },
    /// Releases all slots of `holder`.
    Leave { holder: String },
    /// Returns the checkpoints of a slot.
    Load { slot: u32, epoch: u64 },
    /// Stores checkpoints of a slot, all or none. None as text deletes a checkpoint.
    Save {
        slot: u32,
        epoch: u64,
        #[serde(rename = "notes")]
        checkpoints: Vec<(TenantId, String, Option<Arc<str>>)>,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum LeaseReply {
    /// All live holders, and all slots.
    Held {
        holders: BTreeMap<String, LeaseHolder>,
        slots: Vec<(u32, RuleSlot)>,
    },
    /// Tenant, name and text.
    #[serde(rename = "notes")]
    Checkpoints {
        #[serde(rename = "notes")]
        checkpoints: Vec<(TenantId, String, Arc<str>)>,
    },
    Done,
    /// The slot has another epoch: the caller must stop.
    Fenced {
        epoch: u64,
    },
    /// The tenant's checkpoints would exceed the limit, in bytes.
    Full {
        tenant: TenantId,
        bytes: u64,
        limit: u64,
    },
    /// The command is malformed or not allowed; `why` is the reason.
    Refused {
        why: String,
    },
}

impl LeaseCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl LeaseReply {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> LeaseReply {
        serde_json::from_slice(bytes)
            .unwrap_or_else(|e| LeaseReply::Refused { why: format!("the reply cannot be read: {e}") })
    }
}
