//! Parses Raft's messages with a bound on their nesting.
//!
//! `raft` needs protobuf 2, which RUSTSEC-2024-0437 lists for unbounded recursion over unknown groups. Raft's schema has
//! neither groups nor recursive types, so input without groups is at most four messages deep.

use bytes::Bytes;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use raft::eraftpb::{ConfChange, ConfChangeSingle, ConfChangeV2, Entry, EntryType, Message};

/// The numbers of the fields that are messages themselves, from `eraftpb.proto`. No other field is parsed further.
struct NestedFields(&'static [(u32, NestedFields)]);

const FLAT: NestedFields = NestedFields(&[]);
/// `metadata`, and its `conf_state`.
const SNAPSHOT: NestedFields = NestedFields(&[(2, NestedFields(&[(1, FLAT)]))]);
/// `entries` and `snapshot`.
const MESSAGE: NestedFields = NestedFields(&[(7, FLAT), (9, SNAPSHOT)]);
/// `changes`.
const CHANGE_V2: NestedFields = NestedFields(&[(2, FLAT)]);

/// Entries share the memory of `bytes`.
pub(crate) fn decode_message(bytes: &Bytes) -> Result<Message, DecodeError> {
    let message: Message = parse_bounded(bytes, &MESSAGE)?;
    // `raft` itself parses the changes in a proposal.
    message.entries.iter().filter_map(decode_change).try_for_each(|change| change.map(drop))?;
    Ok(message)
}

/// Returns `None` for other entries than changes of members.
pub(crate) fn decode_change(entry: &Entry) -> Option<Result<ConfChangeV2, DecodeError>> {
    match entry.get_entry_type() {
        EntryType::EntryNormal => None,
        EntryType::EntryConfChange => Some(parse_bounded(&entry.data, &FLAT).map(into_v2)),
        EntryType::EntryConfChangeV2 => Some(parse_bounded(&entry.data, &CHANGE_V2)),
    }
}

fn into_v2(change: ConfChange) -> ConfChangeV2 {
    let single = ConfChangeSingle { change_type: change.change_type, node_id: change.node_id, ..Default::default() };
    ConfChangeV2 { changes: vec![single].into(), context: change.context, ..ConfChangeV2::default() }
}

#[allow(clippy::disallowed_methods, reason = "the nesting is checked first")]
fn parse_bounded<M: protobuf::Message>(bytes: &Bytes, nested: &NestedFields) -> Result<M, DecodeError> {
    refuse_groups(ProtobufFields::new(bytes), nested)?;
    M::parse_from_carllerche_bytes(bytes).map_err(|_| DecodeError::Protobuf { why: "it does not fit Raft's schema" })
}

/// `ProtobufFields` fails at the first group.
fn refuse_groups(mut fields: ProtobufFields<'_>, nested: &NestedFields) -> Result<(), DecodeError> {
    while let Some(field) = fields.read()? {
        if let Some((_, inner)) = nested.0.iter().find(|(number, _)| *number == field.number) {
            refuse_groups(field.message()?, inner)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding::protobuf::{put_bytes, put_uint};

    /// Decodes a message that has `fields` at a path of field numbers.
    fn decode_at(path: &[u32], entry_type: EntryType, fields: &[u8]) -> Result<(), DecodeError> {
        let mut inner = fields.to_vec();
        for number in path.iter().rev() {
            if *number == 7 {
                put_uint(&mut inner, 1, entry_type as u64);
            }
            let value = std::mem::take(&mut inner);
            put_bytes(&mut inner, *number, &value);
        }
        decode_message(&inner.into()).map(drop)
    }

    #[test]
    fn groups_are_refused_at_every_level_and_other_unknown_fields_are_not() {
        use EntryType::*;
        let groups = |depth| [b"\x9b\x06".repeat(depth), b"\x9c\x06".repeat(depth)].concat();
        let refusal = Err(DecodeError::Protobuf { why: "groups are not supported" });
        for (path, entry_type) in [
            (&[][..], EntryNormal),
            (&[7], EntryNormal),
            (&[9], EntryNormal),
            (&[9, 2], EntryNormal),
            (&[9, 2, 1], EntryNormal),
            (&[7, 4], EntryConfChange),
            (&[7, 4], EntryConfChangeV2),
            (&[7, 4, 2], EntryConfChangeV2),
        ] {
            assert_eq!(decode_at(path, entry_type, b"\x98\x06\x01"), Ok(()), "{path:?}");
            for depth in [1, 100_000] {
                assert_eq!(decode_at(path, entry_type, &groups(depth)), refusal, "{path:?}");
            }
        }
        assert_eq!(decode_at(&[7, 4], EntryNormal, &groups(9)), Ok(()), "the data of rows is not parsed");
    }
}
