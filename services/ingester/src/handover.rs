//! Keeps changes of a shard's leader short, by having a follower build the head beforehand.
//!
//! Before a planned transfer, the successor does that while this node still serves. Against crashes, a shard with a
//! long replay always has such a standby. No answer depends on either: a leader without a head replays its log.

mod head_cost;

use crate::peers::IngesterPeers;
use crate::shard::LocalShard;
use consensus::{ConsensusError, NodeId, RaftGroup};
use futures::future::join_all;
use head_cost::HeadCost;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};
use transport::v1::{StandbyReply, StandbyRequest};

const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// How often a successor is asked whether it is ready.
const READY_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a transfer that the placement loop has requested waits for the successor.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(60);
/// A new leader that does not serve after this time gives way to a standby.
const REPLAY_GRACE: Duration = Duration::from_millis(300);
/// Successors prepare for heads that cost at least this fraction of `max_replay`.
const PREPARED_FRACTION: u32 = 10;

/// What the handovers of all shards share.
#[derive(Clone)]
pub struct HandoverContext {
    pub peers: IngesterPeers,
    pub max_replay: Duration,
    /// A flush shortens the replay only until the head has grown again, so a standby stays this much longer.
    pub flush_age: Duration,
}

pub struct ShardHandover {
    pub shard: Arc<LocalShard>,
    pub group: RaftGroup,
    pub context: HandoverContext,
}

impl ShardHandover {
    /// Runs until the shard is closed.
    pub async fn run(self) {
        let mut closed = self.shard.is_closed.subscribe();
        tokio::select! {
            biased;
            _ = closed.wait_for(|closed| *closed) => {}
            () = self.keep_standby() => {}
            () = self.run_requested_transfers() => {}
        }
    }

    /// Whether `successor` should and can build its head before it leads.
    pub fn needs_preparation(&self, successor: NodeId) -> bool {
        let cost = self.estimate_cost();
        let is_large = cost.replay + cost.encoding >= self.context.max_replay / PREPARED_FRACTION;
        is_large && self.shard.is_serving() && self.context.peers.can_stand_by(successor.0)
    }

    /// Starts a transfer in the background, unless one is under way.
    pub fn request_transfer(&self, successor: NodeId) {
        self.shard.successor.send_modify(|current| *current = current.or(Some(successor)));
    }

    /// Transfers leadership once `successor` could serve, or at the deadline. Fails if it is lost or leaves meanwhile.
    pub async fn transfer(&self, successor: NodeId, deadline: Instant) -> Result<(), ConsensusError> {
        if self.needs_preparation(successor) {
            match timeout_at(deadline, self.prepare(successor)).await {
                Ok(prepared) => prepared?,
                Err(_) => tracing::warn!(shard = %self.shard.id, "the next leader has no complete head; requests wait"),
            }
        }
        self.group.transfer_leadership(successor).await
    }

    /// The follower that is furthest with a head, if any has one.
    pub async fn find_standby(&self) -> Option<NodeId> {
        self.choose_follower().await.filter(|(_, reply)| reply.is_standby).map(|(node, _)| node)
    }

    async fn prepare(&self, successor: NodeId) -> Result<(), ConsensusError> {
        while self.candidates().contains(&successor) {
            if self.renew_lease(successor, true).await.is_some_and(|reply| reply.is_ready) {
                return Ok(());
            }
            sleep(READY_CHECK_INTERVAL).await;
        }
        let why = format!("node {successor} cannot take over from this one");
        Err(ConsensusError::MemberChange { group: self.group.id(), why })
    }

    async fn run_requested_transfers(&self) {
        let mut requests = self.shard.successor.subscribe();
        loop {
            let requested = requests.wait_for(Option::is_some).await.map(|node| *node);
            let Ok(Some(successor)) = requested else { return };
            if let Err(error) = self.transfer(successor, Instant::now() + PREPARE_TIMEOUT).await {
                tracing::warn!(shard = %self.shard.id, %error, "leadership transfer failed");
            }
            self.shard.successor.send_replace(None);
        }
    }

    async fn keep_standby(&self) {
        let mut last_needed: Option<Instant> = None;
        loop {
            let _ = timeout_at(node::next_aligned_time(RENEWAL_INTERVAL), self.shard.replay_started.notified()).await;
            if self.group.status().leader != Some(self.shard.me) {
                continue;
            }
            if !serve_or_yield(&self.shard, &self.group, self.choose_follower()).await {
                continue;
            }

            if self.estimate_cost().replay >= self.context.max_replay {
                last_needed = Some(Instant::now());
            }
            if last_needed.is_some_and(|at| at.elapsed() <= self.context.flush_age)
                && let Some((node, _)) = self.choose_follower().await
            {
                self.renew_lease(node, false).await;
            }
        }
    }

    async fn choose_follower(&self) -> Option<(NodeId, StandbyReply)> {
        let request = StandbyRequest { group: self.group.id().0, head_bytes: None, is_successor: false };
        let nodes = self.candidates();
        let replies = join_all(nodes.iter().map(|node| self.context.peers.ask_standby(node.0, request))).await;
        let answered = nodes.into_iter().zip(replies).filter_map(|(node, reply)| Some((node, reply?)));
        answered.max_by_key(|(_, reply)| rank_follower(reply))
    }

    /// The live voters that can keep a head, ordered by id. Empty unless this node leads.
    fn candidates(&self) -> Vec<NodeId> {
        let live = self.group.progress().into_iter().filter(|follower| follower.is_voter && follower.is_active);
        live.map(|follower| follower.node).filter(|node| self.context.peers.can_stand_by(node.0)).collect()
    }

    async fn renew_lease(&self, node: NodeId, is_successor: bool) -> Option<StandbyReply> {
        let request =
            StandbyRequest { group: self.group.id().0, head_bytes: Some(self.shard.memory_bytes()), is_successor };
        self.context.peers.ask_standby(node.0, request).await
    }

    fn estimate_cost(&self) -> HeadCost {
        HeadCost::estimate(&self.shard.stats(), self.shard.profile().encodes_parts)
    }
}

/// Returns whether this leader serves after a short wait. Otherwise it gives way to a standby that is ready, which loses
/// an election if another follower has a longer log or a shorter timeout.
pub async fn serve_or_yield(
    shard: &LocalShard,
    group: &RaftGroup,
    best_follower: impl Future<Output = Option<(NodeId, StandbyReply)>>,
) -> bool {
    if shard.wait_until_serving(REPLAY_GRACE).await.is_ok() {
        return true;
    }

    if let Some((standby, reply)) = best_follower.await
        && reply.is_ready
        && !shard.is_serving()
        && let Err(error) = group.transfer_leadership(standby).await
    {
        tracing::debug!(shard = %shard.id, %error, "leadership transfer failed");
    }
    false
}

/// Memory does not decide between two standbys: it varies, and both would have their leases renewed in turns.
fn rank_follower(reply: &StandbyReply) -> (bool, bool, u64) {
    (reply.is_ready, reply.is_standby, if reply.is_standby { 0 } else { reply.spare_bytes })
}
