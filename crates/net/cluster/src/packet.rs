//! The format of gossip packets, and the two packet types for comparing member lists.
//!
//! A packet begins with a magic number, the format version, a hash of the cluster's name and its type. Packets of other
//! clusters or versions are thus rejected before their content is read.

use crate::codec::{self, MemberUpdate};
use crate::member_identity::MemberIdentity;
use bytes::{BufMut, Bytes, BytesMut};
use foca::State;
use std::num::NonZeroUsize;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum packet size in bytes. It fits in one Ethernet frame including all headers.
pub const PACKET_LIMIT: usize = 1_400;
/// Maximum size of `foca`'s part of a packet.
pub(crate) const BODY_LIMIT: NonZeroUsize =
    NonZeroUsize::new(PACKET_LIMIT - HEADER).expect("a packet is longer than its header");

const MAGIC: [u8; 2] = *b"Og";
const VERSION: u8 = 1;
const HEADER: usize = 12;

const SWIM: u8 = 1;
const PULL: u8 = 2;
const STATE: u8 = 3;

/// A digest of a member list in several parts, so that members with nearly equal lists exchange little.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MemberDigest([u32; MemberDigest::PARTS]);

impl MemberDigest {
    pub(crate) const PARTS: usize = 32;

    /// Adds a member. The order does not matter.
    pub(crate) fn add(&mut self, member: &MemberIdentity) {
        if let Some(part) = self.0.get_mut(MemberDigest::part(member)) {
            *part = part.wrapping_add(member.digest() as u32);
        }
    }

    /// Whether the lists differ in the part that contains this member.
    pub(crate) fn differs(&self, other: &MemberDigest, member: &MemberIdentity) -> bool {
        let part = MemberDigest::part(member);
        self.0.get(part) != other.0.get(part)
    }

    pub(crate) fn part(member: &MemberIdentity) -> usize {
        member.name().part(MemberDigest::PARTS)
    }
}

/// Why a packet was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PacketRejection {
    /// Not a gossip packet, or damaged.
    Malformed,
    /// Another format version.
    Version,
    /// Another cluster.
    Foreign,
}

pub(crate) enum GossipPacket<'a> {
    /// A packet of `foca`: a probe with updates.
    Swim(&'a [u8]),
    /// Asks for the entries in which the receiver's list differs from the sender's.
    Pull(PullPacket),
    /// A part of the sender's list.
    State { from: MemberIdentity, entries: Vec<RawStateEntry<'a>> },
}

pub(crate) struct PullPacket {
    pub(crate) from: MemberIdentity,
    /// The digest of the members that the sender considers live.
    pub(crate) digest: MemberDigest,
    /// Sent in response to a pull; it does not cause another one.
    pub(crate) is_response: bool,
}

/// An update. For a member that is down, `age` is the time since its loss.
pub(crate) struct StateEntry {
    pub(crate) update: MemberUpdate,
    pub(crate) age: Duration,
}

/// A received entry, not decoded yet, because most entries are already known.
pub(crate) struct RawStateEntry<'a> {
    /// Encoded as in `codec::decode_update`.
    pub(crate) update: &'a [u8],
    pub(crate) age: Duration,
}

/// Encodes and decodes the packets of one cluster.
#[derive(Clone, Copy)]
pub(crate) struct PacketFrame {
    cluster: [u8; 8],
}

impl PacketFrame {
    pub(crate) fn new(cluster: &str) -> PacketFrame {
        PacketFrame { cluster: xxh3_64(cluster.as_bytes()).to_be_bytes() }
    }

    pub(crate) fn encode_swim(self, body: &[u8]) -> Bytes {
        let mut packet = self.begin(SWIM, body.len());
        packet.put_slice(body);
        packet.freeze()
    }

    pub(crate) fn encode_pull(self, pull: &PullPacket) -> Bytes {
        let mut packet = self.begin(PULL, 2 + pull.from.bytes().len() + 4 * MemberDigest::PARTS + 1);
        codec::put_identity(&mut packet, &pull.from);
        pull.digest.0.iter().for_each(|part| packet.put_u32(*part));
        packet.put_u8(pull.is_response.into());
        packet.freeze()
    }

    /// Returns as many packets as necessary.
    pub(crate) fn encode_state(self, from: &MemberIdentity, entries: &[StateEntry]) -> Vec<Bytes> {
        let mut packets = Vec::new();
        let mut packet = self.begin_state(from);
        for StateEntry { update, age } in entries {
            if packet.len() + codec::update_length(update) + 4 > PACKET_LIMIT {
                packets.push(std::mem::replace(&mut packet, self.begin_state(from)).freeze());
            }
            codec::put_update(&mut packet, update);
            if update.state() == State::Down {
                packet.put_u32(u32::try_from(age.as_millis()).unwrap_or(u32::MAX));
            }
        }
        packets.push(packet.freeze());
        packets
    }

    /// Decodes a packet. The result is never larger than the packet.
    pub(crate) fn decode_packet(self, packet: &[u8]) -> Result<GossipPacket<'_>, PacketRejection> {
        let Some((header, body)) = packet.split_first_chunk::<HEADER>() else { return Err(PacketRejection::Malformed) };
        let magic = &header[..2];
        let version = header[2];
        let cluster = &header[3..11];
        let kind = header[11];
        if magic != MAGIC || packet.len() > PACKET_LIMIT {
            return Err(PacketRejection::Malformed);
        }
        if version != VERSION {
            return Err(PacketRejection::Version);
        }
        if cluster != self.cluster {
            return Err(PacketRejection::Foreign);
        }
        match kind {
            SWIM => Some(GossipPacket::Swim(body)),
            PULL => decode_pull(body).map(GossipPacket::Pull),
            STATE => decode_state(body),
            _ => None,
        }
        .ok_or(PacketRejection::Malformed)
    }

    fn begin(self, kind: u8, body: usize) -> BytesMut {
        let mut packet = BytesMut::with_capacity(HEADER + body);
        packet.put_slice(&MAGIC);
        packet.put_u8(VERSION);
        packet.put_slice(&self.cluster);
        packet.put_u8(kind);
        packet
    }

    fn begin_state(self, from: &MemberIdentity) -> BytesMut {
        let mut packet = self.begin(STATE, BODY_LIMIT.get());
        codec::put_identity(&mut packet, from);
        packet
    }
}

fn decode_pull(mut body: &[u8]) -> Option<PullPacket> {
    let from = codec::decode_identity(&mut body)?;
    let mut digest = MemberDigest::default();
    for part in &mut digest.0 {
        *part = u32::from_be_bytes(codec::take_bytes(&mut body)?);
    }
    let [back] = codec::take_bytes(&mut body)?;
    body.is_empty().then_some(PullPacket { from, digest, is_response: back != 0 })
}

fn decode_state(mut body: &[u8]) -> Option<GossipPacket<'_>> {
    let from = codec::decode_identity(&mut body)?;
    let mut entries = Vec::new();
    while !body.is_empty() {
        let update = codec::split_update(&mut body)?;
        let age = match codec::is_down(update) {
            true => u32::from_be_bytes(codec::take_bytes(&mut body)?),
            false => 0,
        };
        entries.push(RawStateEntry { update, age: Duration::from_millis(age.into()) });
    }
    Some(GossipPacket::State { from, entries })
}
