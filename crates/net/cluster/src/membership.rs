//! Runs gossip in a process: a handle, a task that owns the state machine, and outgoing packets.

mod driver;
mod seeds;

pub use driver::MembershipDriver;
pub use seeds::resolve_seeds;

use crate::counters::MembershipCounters;
use crate::error::MembershipError;
use crate::gossip::Gossip;
use crate::member::ClusterMember;
use crate::member_list::MemberList;
use crate::settings::ClusterSettings;
use bytes::Bytes;
use driver::DriverCommand;
use model::clock::unix_time;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

/// Capacity of the queues for received and outgoing packets. Packets beyond it are dropped, which is safe because
/// gossip repeats itself.
const PACKET_QUEUE: usize = 1_024;
const COMMAND_QUEUE: usize = 8;

/// Outgoing packets with their addresses, for the transport. Drop packets that cannot be sent immediately.
pub type OutgoingPackets = mpsc::Receiver<(String, Bytes)>;

/// The handle of a process's membership. Cheap to clone.
#[derive(Clone)]
pub struct Membership {
    packets: mpsc::Sender<Bytes>,
    commands: mpsc::Sender<DriverCommand>,
    members: watch::Receiver<Arc<MemberList>>,
    counters: Arc<driver::AtomicMembershipCounters>,
}

impl Membership {
    /// Joins `me` to the cluster in the settings. The caller has to run the driver as a task.
    ///
    /// `me.incarnation` is raised to the current time, so it may be 0. `seed` should be random.
    pub fn new(
        me: ClusterMember,
        settings: &ClusterSettings,
        seed: u64,
    ) -> Result<(Membership, MembershipDriver, OutgoingPackets), MembershipError> {
        Membership::new_at(me, settings, seed, unix_time())
    }

    /// Like `new`, with the given wall clock time.
    #[doc(hidden)]
    pub fn new_at(
        me: ClusterMember,
        settings: &ClusterSettings,
        seed: u64,
        epoch: Duration,
    ) -> Result<(Membership, MembershipDriver, OutgoingPackets), MembershipError> {
        settings.gossip.check()?;
        let started = u64::try_from(epoch.as_millis()).unwrap_or(u64::MAX);
        let me = ClusterMember { incarnation: me.incarnation.max(started), ..me };
        let gossip = Gossip::new(me, settings, seed, epoch)?;
        let (packets, incoming) = mpsc::channel(PACKET_QUEUE);
        let (commands, orders) = mpsc::channel(COMMAND_QUEUE);
        let (outgoing, taken) = mpsc::channel(PACKET_QUEUE);
        let (publish, members) = watch::channel(Arc::new(gossip.members()));
        let counters = Arc::<driver::AtomicMembershipCounters>::default();
        let driver = MembershipDriver {
            gossip,
            started: Instant::now(),
            epoch,
            seeds: settings.seeds.clone(),
            packets: incoming,
            commands: orders,
            outgoing,
            members: publish,
            counters: counters.clone(),
        };
        Ok((Membership { packets, commands, members, counters }, driver, taken))
    }

    /// A channel with the current member list.
    pub fn members(&self) -> watch::Receiver<Arc<MemberList>> {
        self.members.clone()
    }

    /// Handles a packet from another member. Drops it if the queue is full.
    pub fn receive(&self, packet: Bytes) {
        if self.packets.try_send(packet).is_err() {
            self.counters.dropped();
        }
    }

    /// Announces whether this member is draining and should get no new work.
    pub async fn set_draining(&self, draining: bool) -> Result<(), MembershipError> {
        self.commands.send(DriverCommand::Draining(draining)).await.map_err(|_| MembershipError::Left)
    }

    /// Announces that this member leaves, and ends the driver once the packets are queued.
    pub async fn leave(&self) -> Result<(), MembershipError> {
        let (done, left) = oneshot::channel();
        self.commands.send(DriverCommand::Leave(done)).await.map_err(|_| MembershipError::Left)?;
        left.await.map_err(|_| MembershipError::Left)
    }

    pub fn stats(&self) -> MembershipCounters {
        self.counters.stats()
    }
}
