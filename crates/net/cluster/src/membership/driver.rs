//! The task that runs gossip.

use super::seeds;
use crate::counters::{MembershipCounters, RejectedPackets};
use crate::gossip::{Gossip, GossipOutput, MembershipChange};
use crate::member::ClusterMember;
use crate::member_list::MemberList;
use bytes::Bytes;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

/// Maximum number of packets handled before the member list is rebuilt, which is the expensive part.
const MAX_PACKET_BATCH: usize = 64;

/// Ends when the member has left or all handles are dropped.
#[must_use = "nothing happens unless it runs"]
pub struct MembershipDriver {
    pub(super) gossip: Gossip,
    pub(super) started: Instant,
    /// The wall clock time at `started`.
    pub(super) epoch: Duration,
    pub(super) seeds: Vec<String>,
    pub(super) packets: mpsc::Receiver<Bytes>,
    pub(super) commands: mpsc::Receiver<DriverCommand>,
    pub(super) outgoing: mpsc::Sender<(String, Bytes)>,
    pub(super) members: watch::Sender<Arc<MemberList>>,
    pub(super) counters: Arc<AtomicMembershipCounters>,
}

#[derive(Debug)]
pub(super) enum DriverCommand {
    Draining(bool),
    Leave(oneshot::Sender<()>),
}

/// A pending resolution of the seeds.
type SeedLookup = Pin<Box<dyn Future<Output = Vec<String>> + Send>>;

impl MembershipDriver {
    /// Keeps all other members out of the list.
    pub fn accept_only(&mut self, is_supported: fn(&ClusterMember) -> bool) {
        self.gossip.is_supported = is_supported;
    }

    pub async fn run(mut self) {
        let mut out = GossipOutput::default();
        let mut batch = Vec::with_capacity(MAX_PACKET_BATCH);
        let mut look_up: Option<SeedLookup> = None;
        let mut left = None;
        while let Some(deadline) = self.gossip.deadline() {
            let due = self.started + deadline.saturating_sub(self.epoch);
            tokio::select! {
                biased;
                command = self.commands.recv() => match command {
                    Some(DriverCommand::Draining(draining)) => {
                        let now = self.now();
                        self.gossip.set_draining(now, draining, &mut out);
                    }
                    Some(DriverCommand::Leave(done)) => {
                        let now = self.now();
                        self.gossip.leave(now, &mut out);
                        left = Some(done);
                    }
                    None => return,
                },
                () = tokio::time::sleep_until(due) => {
                    let now = self.now();
                    self.gossip.tick(now, &mut out);
                }
                addresses = await_lookup(&mut look_up) => {
                    look_up = None;
                    self.gossip.announce(&addresses, &mut out);
                }
                count = self.packets.recv_many(&mut batch, MAX_PACKET_BATCH) => {
                    self.counters.received.fetch_add(count as u64, Ordering::Relaxed);
                    let now = self.now();
                    batch.drain(..).for_each(|packet| self.gossip.handle_packet(now, &packet, &mut out));
                }
            }
            if std::mem::take(&mut out.announce) && look_up.is_none() {
                look_up = self.unknown_seeds().map(|seeds| -> SeedLookup {
                    Box::pin(seeds::resolve_seeds(seeds, self.gossip.me().address.clone()))
                });
            }
            self.publish_output(&mut out);
        }
        if let Some(left) = left {
            // An error means that the caller no longer waits.
            let _ = left.send(());
        }
    }

    fn now(&self) -> Duration {
        self.epoch + self.started.elapsed()
    }

    /// The seeds that are not addresses of live members; `None` if there are none.
    fn unknown_seeds(&self) -> Option<Vec<String>> {
        let members = self.members.borrow();
        let live = |seed: &&String| members.iter().any(|member| member.address == **seed);
        let wanted: Vec<String> = self.seeds.iter().filter(|seed| !live(seed)).cloned().collect();
        (!wanted.is_empty()).then_some(wanted)
    }

    /// Sends the packets and publishes the changes of a step.
    fn publish_output(&mut self, out: &mut GossipOutput) {
        for packet in out.packets.drain(..) {
            match self.outgoing.try_send(packet) {
                Ok(()) => self.counters.sent.fetch_add(1, Ordering::Relaxed),
                Err(_) => self.counters.dropped(),
            };
        }
        self.counters.refused(self.gossip.refused());
        if !out.changes.is_empty() {
            out.changes.drain(..).for_each(log_change);
            self.members.send_replace(Arc::new(self.gossip.members()));
        }
    }
}

async fn await_lookup(look_up: &mut Option<SeedLookup>) -> Vec<String> {
    match look_up {
        Some(look_up) => look_up.await,
        None => std::future::pending().await,
    }
}

fn log_change(change: MembershipChange) {
    match change {
        MembershipChange::Up(member) => {
            tracing::info!(member = member.name, role = %member.role, address = member.address, "member is up");
        }
        MembershipChange::Down(member) if member.draining => {
            tracing::info!(member = member.name, address = member.address, "member left");
        }
        MembershipChange::Down(member) => {
            tracing::warn!(member = member.name, address = member.address, "member is down");
        }
        MembershipChange::Replaced { old, new } if new.draining && !old.draining => {
            tracing::info!(member = new.name, "member is draining");
        }
        MembershipChange::Replaced { old, new } => {
            let was = &old.address;
            let draining = new.draining;
            tracing::info!(member = new.name, was, address = new.address, draining, "member changed");
        }
        MembershipChange::Unsupported(member) => {
            tracing::warn!(member = member.name, address = member.address, version = member.version, "member refused");
        }
        MembershipChange::Forgotten(member) => {
            tracing::debug!(member = member.name, "lost member is no longer remembered")
        }
        MembershipChange::Renewed(me) => {
            tracing::warn!(incarnation = me.incarnation, "other members considered this one lost; rejoined");
        }
        MembershipChange::Conflict { rival } => {
            tracing::error!(
                member = rival.name,
                address = rival.address,
                "another process has the same name (cluster.member) and was started later: this process is not a \
                 member until that one is gone"
            );
        }
        MembershipChange::Left => tracing::info!("left the cluster"),
    }
}

#[derive(Default)]
pub(super) struct AtomicMembershipCounters {
    sent: AtomicU64,
    received: AtomicU64,
    dropped: AtomicU64,
    malformed: AtomicU64,
    version: AtomicU64,
    foreign: AtomicU64,
}

impl AtomicMembershipCounters {
    pub(super) fn dropped(&self) -> u64 {
        self.dropped.fetch_add(1, Ordering::Relaxed)
    }

    fn refused(&self, refused: RejectedPackets) {
        self.malformed.store(refused.malformed, Ordering::Relaxed);
        self.version.store(refused.version, Ordering::Relaxed);
        self.foreign.store(refused.foreign, Ordering::Relaxed);
    }

    pub(super) fn stats(&self) -> MembershipCounters {
        let value = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let malformed = value(&self.malformed);
        let version = value(&self.version);
        let foreign = value(&self.foreign);
        MembershipCounters {
            sent: value(&self.sent),
            received: value(&self.received),
            refused: RejectedPackets { malformed, version, foreign },
            dropped: value(&self.dropped),
        }
    }
}
