//! Handles received packets.

use super::{Gossip, GossipOutput, MAX_SEEN_UPDATES, MembershipChange};
use crate::codec::{self, MemberUpdate};
use crate::gossip::own_status::OwnStatus;
use crate::member::ClusterMember;
use crate::member_identity::MemberIdentity;
use crate::packet::{GossipPacket, PacketRejection, PullPacket, RawStateEntry};
use foca::State;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// New updates, with the hashes that `Gossip::seen` stores once they are applied.
#[derive(Default)]
struct NewUpdates<'a> {
    updates: Vec<(MemberUpdate, Duration)>,
    raw: Vec<&'a [u8]>,
    hashes: Vec<u64>,
}

impl Gossip {
    /// Handles a packet from another member. Any bytes are safe: invalid packets are only counted.
    pub fn handle_packet(&mut self, now: Duration, bytes: &[u8], out: &mut GossipOutput) {
        if self.own_status == OwnStatus::Left {
            return;
        }
        let read = match self.frame.decode_packet(bytes) {
            Ok(GossipPacket::Swim(body)) => self.handle_swim(now, body, out),
            Ok(GossipPacket::Pull(pull)) => {
                self.handle_pull(now, pull, out);
                Some(())
            }
            Ok(GossipPacket::State { from, entries }) => self.handle_state(now, from, entries, out),
            Err(PacketRejection::Malformed) => None,
            Err(PacketRejection::Version) => {
                self.refused.version += 1;
                return;
            }
            Err(PacketRejection::Foreign) => {
                self.refused.foreign += 1;
                return;
            }
        };
        if read.is_none() {
            self.refused.malformed += 1;
        }
    }

    /// Returns `None` if the packet is malformed.
    fn handle_swim(&mut self, now: Duration, body: &[u8], out: &mut GossipOutput) -> Option<()> {
        let mut rest = body;
        let header = codec::decode_header(&mut rest)?;
        let mut data = body.get(..body.len() - rest.len())?.to_vec();
        let mut updates = Vec::new();
        if !rest.is_empty() {
            let count = u16::from_be_bytes(codec::take_bytes(&mut rest)?);
            for _ in 0..count {
                updates.push((codec::split_update(&mut rest)?, Duration::ZERO));
            }
            if !rest.is_empty() {
                return None;
            }
        }
        let sender = header.src.address();
        if self.refuses_version(now, &header.src, out) || !self.accepts_sender(now, &header.src, out) {
            return Some(());
        }
        if header.dst != *self.identity() {
            let ours = header.dst.name() == self.identity().name();
            if (!ours || self.resolve_own_name(now, &header.dst, State::Alive, sender, out))
                && self.own_status == OwnStatus::Member
            {
                // The packet was meant for an earlier process at this address. Inform the sender about the current one.
                self.send_state(sender, &[], out);
            }
            return Some(());
        }
        let Some(news) = self.decode_new_updates(now, updates.into_iter(), sender, out)? else { return Some(()) };
        if !news.raw.is_empty() {
            data.extend((news.raw.len() as u16).to_be_bytes());
            news.raw.iter().for_each(|raw| data.extend(*raw));
        }
        self.run_foca(now, out, |foca, effects| foca.handle_data(&data, effects));
        self.remember_applied(now, news);
        Some(())
    }

    fn handle_pull(&mut self, now: Duration, pull: PullPacket, out: &mut GossipOutput) {
        if self.refuses_version(now, &pull.from, out) {
            return;
        }
        if !self.accepts_sender(now, &pull.from, out) || self.own_status != OwnStatus::Member {
            return;
        }
        self.mark_alive(now, &pull.from, out);
        let digest = self.digest();
        if pull.digest != digest {
            let entries = self.differing_entries(now, &digest, &pull.digest);
            self.send_state(pull.from.address(), &entries, out);
            if !pull.is_response {
                self.send_pull(pull.from.address(), true, out);
            }
        }
    }

    /// Returns `None` if the packet is malformed.
    fn handle_state(
        &mut self,
        now: Duration,
        from: MemberIdentity,
        entries: Vec<RawStateEntry<'_>>,
        out: &mut GossipOutput,
    ) -> Option<()> {
        if self.refuses_version(now, &from, out) {
            return Some(());
        }
        let before = out.changes.len();
        let updates = entries.iter().map(|entry| (entry.update, entry.age));
        // Handle entries about ourselves first, because both sides may consider each other lost.
        let Some(news) = self.decode_new_updates(now, updates, from.address(), out)? else { return Some(()) };
        if !self.accepts_sender(now, &from, out) {
            return Some(());
        }
        self.mark_alive(now, &from, out);
        let updates: Vec<MemberUpdate> = news.updates.iter().map(|(update, _)| update.clone()).collect();
        // Do not spread these by gossip: most other members already have them.
        self.run_foca(now, out, |foca, effects| foca.apply_many(updates.into_iter(), false, effects));
        self.remember_applied(now, news);
        if out.changes.len() > before {
            self.compare_soon(now);
        }
        Some(())
    }

    /// Records an unsupported sender. A supported one may be its successor.
    fn refuses_version(&mut self, now: Duration, sender: &MemberIdentity, out: &mut GossipOutput) -> bool {
        let sender = sender.member();
        if (self.is_supported)(sender) {
            self.forget_unsupported(|member, _| member.name == sender.name || member.address == sender.address, out);
            return false;
        }

        self.refused.version += 1;
        match self.unsupported.iter_mut().find(|(member, _)| member.name == sender.name) {
            Some((_, heard)) => *heard = now,
            None => {
                self.unsupported.push((sender.clone(), now));
                self.announce_at = self.announce_at.min(now + self.settings.announce);
                out.changes.push(MembershipChange::Unsupported(sender.clone()));
            }
        }
        true
    }

    /// `is_gone` gets each unsupported member, and the time of its last packet.
    pub(super) fn forget_unsupported(
        &mut self,
        is_gone: impl Fn(&ClusterMember, Duration) -> bool,
        out: &mut GossipOutput,
    ) {
        for (member, _) in self.unsupported.extract_if(.., |(member, heard)| is_gone(member, *heard)) {
            out.changes.push(MembershipChange::Forgotten(member));
        }
    }

    fn mark_alive(&mut self, now: Duration, sender: &MemberIdentity, out: &mut GossipOutput) {
        let update = std::iter::once(MemberUpdate::alive(sender.clone()));
        self.run_foca(now, out, |foca, effects| foca.apply_many(update, true, effects));
    }

    /// Decodes the updates that were not applied before. Returns `None` if one is malformed, and `Some(None)` if our
    /// identity changed.
    fn decode_new_updates<'a>(
        &mut self,
        now: Duration,
        updates: impl Iterator<Item = (&'a [u8], Duration)>,
        teller: &str,
        out: &mut GossipOutput,
    ) -> Option<Option<NewUpdates<'a>>> {
        let mut news = NewUpdates::default();
        for (raw, age) in updates {
            let hash = xxh3_64(raw);
            if self.seen.contains(&hash) {
                continue;
            }
            let update = codec::decode_update(raw)?;
            if update.id().name() == self.identity().name() {
                if !self.resolve_own_name(now, update.id(), update.state(), teller, out) {
                    return Some(None);
                }
                if update.id() != self.identity() {
                    continue;
                }
            } else if !(self.is_supported)(update.id().member()) {
                continue;
            } else {
                news.hashes.push(hash);
            }
            news.raw.push(raw);
            news.updates.push((update, age));
        }
        Some(Some(news))
    }

    /// Remembers applied updates, and since when lost members are down.
    fn remember_applied(&mut self, now: Duration, news: NewUpdates<'_>) {
        if self.seen.len() > MAX_SEEN_UPDATES {
            self.seen.clear();
        }
        self.seen.extend(news.hashes);
        for (update, age) in news.updates.iter().filter(|(update, _)| update.state() == State::Down) {
            let name = update.id().name();
            if self.stored_update(name).is_some_and(|held| held.state() == State::Down && held.id() == update.id()) {
                let since = now.saturating_sub(*age);
                let down = self.down.entry(name).or_insert_with(|| (update.id().clone(), since));
                down.1 = down.1.min(since);
            }
        }
    }
}
