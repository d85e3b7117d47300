//! Commands and replies of the delete requests. Encoded as JSON, because they are few and old log entries must stay
//! readable.

use crate::deletes::request::DeleteRequest;
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum DeleteCommand {
    /// Requests the deletion of rows. If the same request is open already, returns that one.
    #[serde(rename = "ask")]
    Request { tenant: TenantId, signal: Signal, query: String, start: i64, end: i64, created: i64 },
    /// Cancels a request. With `force`, also one whose rows were partly removed: the remaining rows become visible
    /// again.
    Cancel { tenant: TenantId, signal: Signal, request: u64, force: bool },
    /// Marks requests as processed: no head and no object has their rows. Only the compactor with the maintenance lease
    /// knows that.
    Finish { done: Vec<(TenantId, u64)> },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum DeleteReply {
    #[serde(rename = "taken")]
    Accepted {
        request: Arc<DeleteRequest>,
    },
    Done,
    /// The tenant has no such request.
    Unknown,
    /// Cannot be cancelled: some of the rows are already removed.
    Begun,
    /// Cannot be cancelled: all rows are removed.
    Processed,
    /// The tenant has reached the limit of open requests.
    Full {
        open: u64,
        limit: u64,
    },
    /// The command is not allowed; `why` is the reason.
    Refused {
        why: String,
    },
}

impl DeleteCommand {
    /// Whether it requests the deletion of all rows of a tenant, which only operators can do.
    pub fn is_for_whole_tenant(&self) -> bool {
        matches!(self, DeleteCommand::Request { query, start: i64::MIN, .. } if query.is_empty())
    }

    /// Whether tenants may issue the command through a querier.
    pub fn is_allowed_for_tenants(&self) -> bool {
        matches!(self, DeleteCommand::Request { .. } | DeleteCommand::Cancel { .. })
    }
}
