//! The messages by which replicas repair each other. They travel like batches of Raft messages.
//!
//! ```text
//! format u8 (2), receiver u64, group u64, kind u8, the fields of that kind
//! ```
//! Releases without repairs drop them as batches of an unknown version.

use crate::replica_state::{get_base, get_list, put_base, put_list};
use crate::snapshot::StoredSnapshot;
use crate::state_machine::NodeId;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use journal::JournalEntry;
use model::GroupId;

const FORMAT: u8 = 2;
const ENTRY_REQUEST: u8 = 1;
const ENTRY_COPY: u8 = 2;
const NO_COPY: u8 = 3;
const SNAPSHOT_COPY: u8 = 4;
const POSITION_REQUEST: u8 = 5;
const POSITION: u8 = 6;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum RepairMessage {
    EntryRequest {
        index: u64,
        term: u64,
        accepts_snapshot: bool,
    },
    /// An empty payload in place of a longer one says that the group has given the entry up.
    EntryCopy(JournalEntry),
    /// The sender has no good copy, and no leader that could have one.
    NoCopy {
        index: u64,
        term: u64,
        voters: Vec<u64>,
    },
    /// The requested entry is covered by this snapshot.
    SnapshotCopy(StoredSnapshot),
    /// The answer repeats `nonce`, which tells it from answers to an earlier process.
    PositionRequest {
        nonce: u64,
    },
    Position {
        nonce: u64,
        position: PeerPosition,
    },
}

/// How far a replica is.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PeerPosition {
    pub term: u64,
    /// Term and index of its last entry.
    pub last: (u64, u64),
    /// Term and index of its last committed entry.
    pub committed: (u64, u64),
    pub is_leader: bool,
    pub voters: Vec<u64>,
}

impl RepairMessage {
    pub(crate) fn encode(&self, to: NodeId, group: GroupId) -> Bytes {
        let begin = |kind: u8, numbers: &[u64]| {
            let mut out = BytesMut::new();
            out.put_u8(FORMAT);
            out.put_u64_le(to.0);
            out.put_u64_le(group.0);
            out.put_u8(kind);
            numbers.iter().for_each(|number| out.put_u64_le(*number));
            out
        };

        let mut out;
        match self {
            RepairMessage::EntryRequest { index, term, accepts_snapshot } => {
                out = begin(ENTRY_REQUEST, &[*index, *term, u64::from(*accepts_snapshot)]);
            }
            RepairMessage::EntryCopy(entry) => {
                out = begin(ENTRY_COPY, &[entry.index, entry.term, entry.kind.into()]);
                out.put_slice(&entry.payload);
            }
            RepairMessage::NoCopy { index, term, voters } => {
                out = begin(NO_COPY, &[*index, *term]);
                put_list(&mut out, voters.iter().copied());
            }
            RepairMessage::SnapshotCopy(snapshot) => {
                out = begin(SNAPSHOT_COPY, &[]);
                put_base(&mut out, &snapshot.base);
                out.put_slice(&snapshot.data);
            }
            RepairMessage::PositionRequest { nonce } => out = begin(POSITION_REQUEST, &[*nonce]),
            RepairMessage::Position { nonce, position } => {
                let PeerPosition { term, last, committed, is_leader, voters } = position;
                out =
                    begin(POSITION, &[*nonce, *term, last.0, last.1, committed.0, committed.1, u64::from(*is_leader)]);
                put_list(&mut out, voters.iter().copied());
            }
        }
        out.freeze()
    }

    /// Returns `None` unless the bytes are a repair message for `me`.
    pub(crate) fn decode(bytes: &Bytes, me: NodeId) -> Option<(GroupId, RepairMessage)> {
        let mut rest = bytes.strip_prefix(&[FORMAT])?.strip_prefix(&me.0.to_le_bytes())?;
        let group = GroupId(rest.try_get_u64_le().ok()?);
        let kind = rest.try_get_u8().ok()?;

        let mut next = || rest.try_get_u64_le().ok();
        let message = match kind {
            ENTRY_REQUEST => {
                RepairMessage::EntryRequest { index: next()?, term: next()?, accepts_snapshot: next()? != 0 }
            }
            ENTRY_COPY => RepairMessage::EntryCopy(JournalEntry {
                index: next()?,
                term: next()?,
                kind: next()?.try_into().ok()?,
                payload: bytes.slice_ref(rest),
            }),
            NO_COPY => RepairMessage::NoCopy { index: next()?, term: next()?, voters: get_list(&mut rest)? },
            SNAPSHOT_COPY => {
                RepairMessage::SnapshotCopy(StoredSnapshot { base: get_base(&mut rest)?, data: bytes.slice_ref(rest) })
            }
            POSITION_REQUEST => RepairMessage::PositionRequest { nonce: next()? },
            POSITION => RepairMessage::Position {
                nonce: next()?,
                position: PeerPosition {
                    term: next()?,
                    last: (next()?, next()?),
                    committed: (next()?, next()?),
                    is_leader: next()? != 0,
                    voters: get_list(&mut rest)?,
                },
            },
            _ => return None,
        };
        Some((group, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message_batch::decode_messages;
    use crate::replica_state::LogBase;

    #[test]
    fn messages_reach_only_their_receiver_and_are_no_raft_messages() {
        let position = PeerPosition { term: 9, last: (8, 70), committed: (7, 60), is_leader: true, voters: vec![1, 2] };
        for message in [
            RepairMessage::EntryRequest { index: 4, term: 2, accepts_snapshot: true },
            RepairMessage::EntryCopy(JournalEntry { index: 4, term: 2, kind: 64, payload: "rows".into() }),
            RepairMessage::NoCopy { index: 4, term: 2, voters: vec![1, 2] },
            RepairMessage::SnapshotCopy(StoredSnapshot { base: LogBase::initial(vec![1], 5), data: "state".into() }),
            RepairMessage::PositionRequest { nonce: 3 },
            RepairMessage::Position { nonce: 3, position },
        ] {
            let bytes = message.encode(NodeId(2), GroupId(7));
            let expected = Some((GroupId(7), message));
            assert_eq!(RepairMessage::decode(&bytes, NodeId(2)), expected);
            assert_eq!(RepairMessage::decode(&bytes, NodeId(3)), None);
            assert!((0..bytes.len()).all(|len| RepairMessage::decode(&bytes.slice(..len), NodeId(2)) != expected));
            assert!(decode_messages(bytes).all(|message| message.is_none()));
        }
    }
}
