//! A round: records of any groups that one sync makes durable together.

use crate::record::{RecordOp, RecordTag};
use bytes::Bytes;
use model::GroupId;

/// Records in the order in which they take effect. Payloads are written without being copied.
#[derive(Debug, Clone, Default)]
pub struct JournalRound {
    pub(crate) ops: Vec<RecordOp>,
    pub(crate) urgent: bool,
}

impl JournalRound {
    pub fn new() -> JournalRound {
        JournalRound::default()
    }

    /// Adds an entry to a group's log. An existing index replaces that entry and all later ones, as after a Raft
    /// conflict. `append` rejects an index beyond `last + 1`. The first entry of a new group may have any index from 1.
    pub fn push_entry(&mut self, group: GroupId, index: u64, term: u64, kind: u8, payload: Bytes) {
        self.ops.push(RecordOp { tag: RecordTag::Entry, kind, group, index, term, payload });
    }

    /// Removes the entries from `index` on.
    pub fn truncate_from(&mut self, group: GroupId, index: u64) {
        self.ops.push(RecordOp::without_payload(RecordTag::Truncate, group, index));
    }

    /// Sets the group's hard state.
    pub fn set_hard_state(&mut self, group: GroupId, state: Bytes) {
        self.ops.push(RecordOp { payload: state, ..RecordOp::without_payload(RecordTag::HardState, group, 0) });
    }

    /// Empties the log after the installation of a snapshot; the next entry has the index `next`.
    pub fn reset_log(&mut self, group: GroupId, next: u64) {
        self.ops.push(RecordOp::without_payload(RecordTag::Reset, group, next.max(1)));
    }

    /// Allows the round to exceed `max_size` and to use the reserve. Only for the few small records with which a full
    /// node frees space.
    pub fn urgent(&mut self) {
        self.urgent = true;
    }

    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Size of the round on disk in bytes.
    pub fn bytes(&self) -> u64 {
        self.ops.iter().map(RecordOp::size).sum()
    }
}
