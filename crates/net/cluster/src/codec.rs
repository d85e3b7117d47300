//! The encoding of `foca`'s headers and updates. Numbers are big-endian, and members are prefixed with their length.
//!
//! Messages that this crate does not use (joining, feeds, custom broadcasts) are rejected.

use crate::member_identity::{self, MemberIdentity};
use bytes::{Buf, BufMut};
use foca::{Header, Incarnation, Message, State};

/// A claim about another member: alive, suspect or down.
pub(crate) type MemberUpdate = foca::Member<MemberIdentity>;

const ALIVE: u8 = 0;
const SUSPECT: u8 = 1;
const DOWN: u8 = 2;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CodecError {
    #[error("malformed gossip")]
    Malformed,
    #[error("the packet is full")]
    NoRoom,
    #[error("an unsupported message type")]
    Unused,
}

pub(crate) struct GossipCodec;

impl foca::Codec<MemberIdentity> for GossipCodec {
    type Error = CodecError;

    fn encode_header(&mut self, header: &Header<MemberIdentity>, mut buf: impl BufMut) -> Result<(), CodecError> {
        let (kind, third, probe) = match &header.message {
            Message::Ping(probe) => (1, None, *probe),
            Message::Ack(probe) => (2, None, *probe),
            Message::PingReq { target, probe_number } => (3, Some(target), *probe_number),
            Message::IndirectPing { origin, probe_number } => (4, Some(origin), *probe_number),
            Message::IndirectAck { target, probe_number } => (5, Some(target), *probe_number),
            Message::ForwardedAck { origin, probe_number } => (6, Some(origin), *probe_number),
            Message::Gossip => (7, None, 0),
            Message::Announce | Message::Feed | Message::Broadcast | Message::TurnUndead => {
                return Err(CodecError::Unused);
            }
        };
        let members = [Some(&header.src), Some(&header.dst), third];
        let length: usize = members.iter().flatten().map(|member| 2 + member.bytes().len()).sum();
        check_room(&buf, length + 4)?;
        buf.put_u8(kind);
        buf.put_u8(probe);
        buf.put_u16(header.src_incarnation);
        members.into_iter().flatten().for_each(|member| put_identity(&mut buf, member));
        Ok(())
    }

    fn decode_header(&mut self, mut buf: impl Buf) -> Result<Header<MemberIdentity>, CodecError> {
        let mut bytes = buf.chunk();
        let header = decode_header(&mut bytes).ok_or(CodecError::Malformed)?;
        let read = buf.chunk().len() - bytes.len();
        buf.advance(read);
        Ok(header)
    }

    fn encode_member(&mut self, update: &MemberUpdate, mut buf: impl BufMut) -> Result<(), CodecError> {
        check_room(&buf, update_length(update))?;
        put_update(&mut buf, update);
        Ok(())
    }

    fn decode_member(&mut self, mut buf: impl Buf) -> Result<MemberUpdate, CodecError> {
        let mut bytes = buf.chunk();
        let update = split_update(&mut bytes).and_then(decode_update).ok_or(CodecError::Malformed)?;
        let read = buf.chunk().len() - bytes.len();
        buf.advance(read);
        Ok(update)
    }
}

fn check_room(buf: &impl BufMut, length: usize) -> Result<(), CodecError> {
    if buf.remaining_mut() < length { Err(CodecError::NoRoom) } else { Ok(()) }
}

pub(crate) fn put_identity(buf: &mut impl BufMut, identity: &MemberIdentity) {
    // `MAX_MEMBER_BYTES` is far below the maximum of two bytes.
    buf.put_u16(identity.bytes().len() as u16);
    buf.put_slice(identity.bytes());
}

/// Encoded length of an update in bytes.
pub(crate) fn update_length(update: &MemberUpdate) -> usize {
    2 + update.id().bytes().len() + 3
}

pub(crate) fn put_update(buf: &mut impl BufMut, update: &MemberUpdate) {
    put_identity(buf, update.id());
    buf.put_u16(update.incarnation());
    buf.put_u8(match update.state() {
        State::Alive => ALIVE,
        State::Suspect => SUSPECT,
        State::Down => DOWN,
    });
}

/// Decodes the header at the start of `bytes` and advances `bytes` past it.
pub(crate) fn decode_header(bytes: &mut &[u8]) -> Option<Header<MemberIdentity>> {
    let [kind, probe_number] = take_bytes(bytes)?;
    let src_incarnation: Incarnation = u16::from_be_bytes(take_bytes(bytes)?);
    let src = decode_identity(bytes)?;
    let dst = decode_identity(bytes)?;
    let mut third = || decode_identity(bytes);
    let message = match kind {
        1 => Message::Ping(probe_number),
        2 => Message::Ack(probe_number),
        3 => Message::PingReq { target: third()?, probe_number },
        4 => Message::IndirectPing { origin: third()?, probe_number },
        5 => Message::IndirectAck { target: third()?, probe_number },
        6 => Message::ForwardedAck { origin: third()?, probe_number },
        7 => Message::Gossip,
        _ => return None,
    };
    Some(Header { src, src_incarnation, dst, message })
}

pub(crate) fn decode_identity(bytes: &mut &[u8]) -> Option<MemberIdentity> {
    let length = usize::from(u16::from_be_bytes(take_bytes(bytes)?));
    let (identity, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    MemberIdentity::decode(identity)
}

/// Returns the encoded update at the start of `bytes` without decoding it, and advances `bytes` past it.
pub(crate) fn split_update<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::from(u16::from_be_bytes(*bytes.first_chunk()?));
    if length > member_identity::MAX_MEMBER_BYTES {
        return None;
    }
    let (update, rest) = bytes.split_at_checked(2 + length + 3)?;
    *bytes = rest;
    Some(update)
}

/// Whether an encoded update says that a member is down.
pub(crate) fn is_down(raw: &[u8]) -> bool {
    raw.last() == Some(&DOWN)
}

/// Decodes an update that `split_update` returned.
pub(crate) fn decode_update(mut raw: &[u8]) -> Option<MemberUpdate> {
    let identity = decode_identity(&mut raw)?;
    let incarnation = u16::from_be_bytes(take_bytes(&mut raw)?);
    let state = match take_bytes(&mut raw)? {
        [ALIVE] => State::Alive,
        [SUSPECT] => State::Suspect,
        [DOWN] => State::Down,
        _ => return None,
    };
    raw.is_empty().then(|| MemberUpdate::new(identity, incarnation, state))
}

pub(crate) fn take_bytes<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*taken)
}
