//! The gossip state machine: its inputs are packets and the time, its outputs packets and member changes.
//!
//! `foca` probes members, suspects them and spreads updates. This state machine adds five rules:
//! - **A member is identified by its name.** If several processes claim one name, the highest incarnation wins
//!   everywhere. So a restarted process replaces its previous run immediately, under any address and id.
//! - **Outdated members are informed.** A member that is considered lost, or whose incarnation is outdated, receives
//!   the entry that others have for its name. It then renews its claim, or yields to the live rival.
//! - **Updates spread in two ways.** Gossip spreads them immediately. In addition, members periodically compare their
//!   complete lists, and do so every second while the lists differ. So a new member gets the list with one exchange, and
//!   updates that gossip lost still arrive. A new member starts with such a comparison, so `foca`'s own join messages are
//!   not needed.
//! - **Lost members are not announced forever.** An update about a lost member includes the time since its loss. After
//!   half of `remember_down` it is no longer passed on, so it cannot circulate for longer than members remember it.
//! - **Members of an unsupported version are refused.** Their packets and the updates about them are dropped, so they
//!   are in no list, and soon consider this member lost.

mod foca_runtime;
mod output;
mod own_status;
mod receive;

pub use output::{GossipOutput, MembershipChange};

use crate::codec::GossipCodec;
use crate::counters::RejectedPackets;
use crate::error::MembershipError;
use crate::member::ClusterMember;
use crate::member_identity::MemberIdentity;
use crate::member_list::{MemberConflict, MemberList};
use crate::packet::{self, MemberDigest, PacketFrame, PullPacket, StateEntry};
use crate::settings::{ClusterSettings, GossipSettings};
use foca::{NoCustomBroadcast, State, Timer};
use foca_runtime::{DownMembers, FocaRuntime, GossipTimers};
use hashbrown::HashSet;
use own_status::OwnStatus;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use std::num::{NonZeroU32, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

type Foca = foca::Foca<MemberIdentity, GossipCodec, SmallRng, NoCustomBroadcast>;

/// Number of members that receive an update, or are asked to probe another member, at a time.
const FANOUT: NonZeroUsize = NonZeroUsize::new(3).expect("3 is not 0");
const MIN_SIZE_FOR_REPEATS: NonZeroU32 = NonZeroU32::new(100).expect("100 is not 0");
/// Maximum number of seeds asked at a time, chosen at random. Each answers with its complete list.
const MAX_SEEDS_PER_ANNOUNCE: usize = 8;
/// A member that is not alone asks unknown seeds less often than every `announce`, by this factor.
const REJOIN_FACTOR: u32 = 10;
/// A refused member is forgotten after so many announcements without a packet from it. One that is not alone asks the
/// seeds only rarely.
const ANNOUNCEMENTS_PER_REFUSAL: u32 = 3 * REJOIN_FACTOR;
/// Average number of lost members that the whole cluster contacts per `compare`.
const LOST_MEMBERS_PER_COMPARE: f64 = 2.0;
/// Maximum number of packets in an answer, enough for about 350 members. The next comparison transfers the rest. This
/// limits amplification: one small packet never causes many large ones.
const MAX_PACKETS_PER_ANSWER: usize = 16;
/// Maximum number of remembered updates; above it the set is cleared.
const MAX_SEEN_UPDATES: usize = 65_536;

/// The gossip state of one member. `now` is the time since the Unix epoch, from a clock that never goes back.
pub struct Gossip {
    foca: Foca,
    frame: PacketFrame,
    settings: GossipSettings,
    rng: SmallRng,
    own_status: OwnStatus,
    /// The draining state of the next identity. A shadowed process cannot announce it yet.
    draining: bool,
    timers: GossipTimers,
    down: DownMembers,
    /// Hashes of updates that `foca` has applied. Nearly all received updates are repetitions, and looking one up in
    /// `foca` takes time proportional to the number of members.
    seen: HashSet<u64>,
    compare_at: Duration,
    compare_pace: Duration,
    announce_at: Duration,
    refused: RejectedPackets,
    pub(crate) is_supported: fn(&ClusterMember) -> bool,
    /// With the time of the last packet of each.
    unsupported: Vec<(Arc<ClusterMember>, Duration)>,
}

impl Gossip {
    /// Starts gossip for the member `me`, which is alone until the caller announces seeds. The behaviour is a function
    /// of `seed` and the input.
    pub fn new(
        me: ClusterMember,
        settings: &ClusterSettings,
        seed: u64,
        now: Duration,
    ) -> Result<Gossip, MembershipError> {
        me.check()?;
        let gossip = settings.gossip.clone();
        let config = foca_config(&gossip, 1);
        let rng = SmallRng::seed_from_u64(seed);
        let draining = me.draining;
        Ok(Gossip {
            foca: Foca::new(MemberIdentity::new(me), config, SmallRng::seed_from_u64(!seed), GossipCodec),
            frame: PacketFrame::new(&settings.name),
            rng,
            own_status: OwnStatus::Member,
            draining,
            timers: GossipTimers::default(),
            down: DownMembers::new(),
            seen: HashSet::new(),
            compare_at: now + gossip.probe_interval,
            compare_pace: gossip.probe_interval,
            announce_at: now,
            refused: RejectedPackets::default(),
            is_supported: |_| true,
            unsupported: Vec::new(),
            settings: gossip,
        })
    }

    /// This member as others see it, with its current incarnation.
    pub fn me(&self) -> &ClusterMember {
        self.identity().member()
    }

    /// The latest time for the next call of `tick`, which may have passed; `None` after `leave`.
    pub fn deadline(&self) -> Option<Duration> {
        if self.own_status == OwnStatus::Left {
            return None;
        }
        let next = self.compare_at.min(self.announce_at);
        Some(self.timers.next(self.foca.updates_backlog() > 0).map_or(next, |timer| timer.min(next)))
    }

    /// Handles all timers that are due.
    pub fn tick(&mut self, now: Duration, out: &mut GossipOutput) {
        if self.own_status == OwnStatus::Left {
            return;
        }
        while let Some((due, timer)) = self.timers.take(now) {
            match timer {
                // This process was paused, so answers may wait to be read. Give the member more time before it is
                // considered lost.
                Timer::ChangeSuspectToDown { .. } if now > due + self.settings.probe_interval => {
                    self.timers.set(now + self.settings.suspicion, timer);
                }
                Timer::RemoveDown(ref member) => {
                    if self.down.get(&member.name()).is_some_and(|(held, _)| held == member) {
                        self.down.remove(&member.name());
                        out.changes.push(MembershipChange::Forgotten(member.member().clone()));
                    }
                    self.seen.clear();
                    self.run_foca(now, out, |foca, effects| foca.handle_timer(timer, effects));
                }
                timer => self.run_foca(now, out, |foca, effects| foca.handle_timer(timer, effects)),
            }
        }
        if now >= self.compare_at {
            self.compare_lists(now, out);
        }
        if now >= self.announce_at {
            out.announce = true;
            let max_silence = self.settings.announce * ANNOUNCEMENTS_PER_REFUSAL;
            self.forget_unsupported(|_, heard| heard + max_silence < now, out);
            // An unsupported seed is heard only when it answers.
            let factor = if self.is_alone() || !self.unsupported.is_empty() { 1 } else { REJOIN_FACTOR };
            self.announce_at = now + self.settings.announce * factor;
        }
    }

    /// Sends a comparison to these addresses, except our own and those of live members.
    pub fn announce(&mut self, addresses: &[String], out: &mut GossipOutput) {
        if self.own_status == OwnStatus::Left {
            return;
        }
        let live: HashSet<&str> = self.foca.iter_members().map(|member| member.id().address()).collect();
        let unknown = |address: &&String| **address != self.me().address && !live.contains(address.as_str());
        let unknown: Vec<&String> = addresses.iter().filter(unknown).collect();
        let asked: Vec<String> =
            unknown.sample(&mut self.rng, MAX_SEEDS_PER_ANNOUNCE).map(|address| (*address).clone()).collect();
        for address in asked {
            self.send_pull(&address, false, out);
        }
    }

    /// Announces the draining state. While a rival has our name, this waits until the rival is gone.
    pub fn set_draining(&mut self, now: Duration, draining: bool, out: &mut GossipOutput) {
        self.draining = draining;
        if self.own_status == OwnStatus::Member && self.me().draining != draining {
            let renewed = self.identity().renewed(0, draining);
            let old = self.identity().member().clone();
            let new = renewed.member().clone();
            out.changes.push(MembershipChange::Replaced { old, new });
            self.become_identity(now, renewed, out);
        }
    }

    /// Informs some members, which pass the update on, and then stops. The last state announced is draining, which
    /// distinguishes a member that left from one that was lost.
    pub fn leave(&mut self, now: Duration, out: &mut GossipOutput) {
        if self.own_status == OwnStatus::Left {
            return;
        }
        self.set_draining(now, true, out);
        self.run_foca(now, out, |foca, effects| foca.leave_cluster(effects));
        self.own_status = OwnStatus::Left;
        out.changes.push(MembershipChange::Left);
    }

    /// The current member list. Takes time proportional to its length.
    pub fn members(&self) -> MemberList {
        let mut live: Vec<MemberIdentity> = self.foca.iter_members().map(|member| member.id().clone()).collect();
        let mut conflict = None;
        match &self.own_status {
            OwnStatus::Member => live.push(self.identity().clone()),
            OwnStatus::Shadowed(rival) => {
                live.push(rival.clone());
                let kept = rival.member().clone();
                let hidden = self.identity().member().clone();
                conflict = Some(MemberConflict { kept, hidden });
            }
            OwnStatus::Left => {}
        }
        let unsupported = self.unsupported.iter().map(|(member, _)| member.clone()).collect();
        MemberList::new(live, self.down.values().cloned(), conflict).with_unsupported(unsupported)
    }

    pub fn refused(&self) -> RejectedPackets {
        self.refused
    }

    fn identity(&self) -> &MemberIdentity {
        self.foca.identity()
    }

    fn is_alone(&self) -> bool {
        self.foca.num_members() == 0
    }

    /// Runs `foca`, and updates the configuration that depends on the number of members.
    fn run_foca(
        &mut self,
        now: Duration,
        out: &mut GossipOutput,
        work: impl FnOnce(&mut Foca, &mut FocaRuntime<'_>) -> Result<(), foca::Error>,
    ) {
        let before = self.foca.num_members();
        let me = self.identity().name();
        let frame = self.frame;
        let timers = &mut self.timers;
        let down = &mut self.down;
        if let Err(error) = work(&mut self.foca, &mut FocaRuntime { now, frame, me, timers, down, out }) {
            tracing::debug!(%error, "gossip");
        }
        let after = self.foca.num_members();
        if after != before {
            // Cannot fail: only settings that `foca` allows to change differ.
            let _ = self.foca.set_config(foca_config(&self.settings, after + 1));
            if after == 0 {
                self.announce_at = self.announce_at.min(now + self.settings.announce);
            }
        }
    }

    /// Compares the list with that of a random member, and sometimes with a lost one, which may be alive in another
    /// part of a partitioned cluster.
    fn compare_lists(&mut self, now: Duration, out: &mut GossipOutput) {
        let members = self.foca.num_members();
        let mut asked: Vec<String> = Vec::new();
        asked.extend(self.foca.iter_members().choose(&mut self.rng).map(|member| member.id().address().to_owned()));
        if self.rng.random_bool((LOST_MEMBERS_PER_COMPARE / (members + 1) as f64).min(1.0)) {
            // Sort, so that runs with the same seed make the same choice.
            let mut down: Vec<&MemberIdentity> = self.down.values().map(|(member, _)| member).collect();
            down.sort_by_key(|member| member.digest());
            asked.extend(down.choose(&mut self.rng).map(|member| member.address().to_owned()));
        }
        // An unsupported process may have taken the address. It must not learn of this member.
        asked.retain(|address| self.unsupported.iter().all(|(member, _)| member.address != *address));
        for address in asked {
            self.send_pull(&address, false, out);
        }
        self.compare_at = now + self.compare_pace.mul_f64(self.rng.random_range(0.75..1.25));
        self.compare_pace = (self.compare_pace * 2).min(self.settings.compare);
    }

    /// Schedules comparisons soon and more often, because lists differ.
    fn compare_soon(&mut self, now: Duration) {
        self.compare_pace = self.settings.probe_interval;
        let soon = now + self.compare_pace.mul_f64(self.rng.random_range(0.5..1.0));
        self.compare_at = self.compare_at.min(soon);
    }

    /// Asks the member at an address for entries that differ from ours.
    fn send_pull(&self, address: &str, is_response: bool, out: &mut GossipOutput) {
        if address != self.me().address {
            let pull = PullPacket { from: self.identity().clone(), digest: self.digest(), is_response };
            out.packets.push((address.to_owned(), self.frame.encode_pull(&pull)));
        }
    }

    /// Sends our identity and `entries` to an address.
    fn send_state(&self, address: &str, entries: &[StateEntry], out: &mut GossipOutput) {
        if address != self.me().address {
            let packets = self.frame.encode_state(self.identity(), entries);
            out.packets
                .extend(packets.into_iter().take(MAX_PACKETS_PER_ANSWER).map(|packet| (address.to_owned(), packet)));
        }
    }

    /// The digest of the members considered live.
    fn digest(&self) -> MemberDigest {
        let mut digest = MemberDigest::default();
        self.foca.iter_members().for_each(|member| digest.add(member.id()));
        if self.own_status == OwnStatus::Member {
            digest.add(self.identity());
        }
        digest
    }

    /// Returns the entries in which our list differs from one with the digest `theirs`, without those too old to pass
    /// on. Starts at a random position, because only the first part of a long list is sent.
    fn differing_entries(&mut self, now: Duration, ours: &MemberDigest, theirs: &MemberDigest) -> Vec<StateEntry> {
        let entry = |update: &crate::codec::MemberUpdate| {
            let name = update.id().name();
            let age = match update.state() {
                State::Alive | State::Suspect => Duration::ZERO,
                State::Down => now.saturating_sub(self.down.get(&name)?.1),
            };
            let is_sent = name != self.identity().name()
                && ours.differs(theirs, update.id())
                && age < self.settings.remember_down / 2;
            is_sent.then(|| StateEntry { update: update.clone(), age })
        };
        let mut entries: Vec<StateEntry> = self.foca.iter_membership_state().filter_map(entry).collect();
        let first: usize = self.rng.random_range(0..MemberDigest::PARTS);
        entries.sort_by_key(|entry| (MemberDigest::part(entry.update.id()) + first) % MemberDigest::PARTS);
        entries
    }
}

/// `members` is the size of the cluster. It determines how often each member repeats an update. Small clusters use the
/// value for `MIN_SIZE_FOR_REPEATS` members, because with fewer repetitions some updates would miss a member.
fn foca_config(settings: &GossipSettings, members: usize) -> foca::Config {
    let size =
        u32::try_from(members).ok().and_then(NonZeroU32::new).unwrap_or(NonZeroU32::MAX).max(MIN_SIZE_FOR_REPEATS);
    foca::Config {
        probe_period: settings.probe_interval,
        probe_rtt: settings.probe_timeout,
        suspect_to_down_after: settings.suspicion,
        remove_down_after: Some(settings.remember_down),
        num_indirect_probes: FANOUT,
        max_packet_size: packet::BODY_LIMIT,
        notify_down_members: false,
        periodic_announce: None,
        periodic_announce_to_down_members: None,
        periodic_gossip: Some(foca::PeriodicParams { frequency: settings.spread, num_members: FANOUT }),
        ..foca::Config::new_lan(size)
    }
}
