//! Makes changes of the control group known to a tenant's home shard, from which its queries learn of them.

use super::{ControlReplica, check_cluster_reply};
use crate::error::IngesterError;
use control::placement::PlacementTable;
use control::ring::home_shard;
use control::shard_tenants::{GuestCommand, ShardTenants};
use control::state::{ControlPart, ControlState};
use futures::future::try_join_all;
use model::{ShardId, Signal, TenantId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Longer than an election, and shorter than the time that members wait for a commit.
const INFORM_TIMEOUT: Duration = Duration::from_secs(8);
/// The placement loop waits this long for the leaders of all shards, and tries again in its next round.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(3);

/// The readable shards of all signals.
pub(super) fn count_shards(state: &ControlState) -> u32 {
    state.part::<PlacementTable>().readable().total()
}

impl ControlReplica {
    pub(crate) fn is_in_cluster(&self) -> bool {
        self.shared.peers.is_cluster()
    }

    /// The readable shards of all signals that this node would still know after a crash.
    pub(crate) fn saved_shards(&self) -> u32 {
        self.shared.lock().saved_shards
    }

    pub(super) fn record_saved_shards(&self, shards: u32) {
        let mut kept = self.shared.lock();
        kept.saved_shards = kept.saved_shards.max(shards);
    }

    pub(crate) fn shard_tenants(&self) -> Arc<ShardTenants> {
        self.part()
    }

    /// Fails when the control group changes its leader: pushes wait for this, and a lost machine never answers. The
    /// command may still be committed then, and can be repeated.
    pub(crate) async fn commit_guests(&self, command: &GuestCommand) -> Result<(), IngesterError> {
        let mut status = self.group()?.watch();
        let leader = status.borrow().leader;
        let commit = self.commit_command(ShardTenants::TAG, command.encode().into(), true);
        tokio::select! {
            biased;
            reply = commit => check_cluster_reply(&reply?),
            _ = status.wait_for(|status| status.leader != leader) => {
                let why = "it no longer leads the control group".to_owned();
                Err(IngesterError::PeerFailed { node: leader.map_or(0, |node| node.0), why })
            }
        }
    }

    /// Returns whether every home knows the readable shards now. While an ingester is absent, the leaders confirm that
    /// themselves. If it returns and leads, it catches up before it names shards.
    pub(crate) async fn announce_new_shards(&self) -> bool {
        let table = self.part::<PlacementTable>();
        if self.shard_tenants().is_known_to_homes(table.readable()) {
            return true;
        }

        let deadline = Instant::now() + ANNOUNCE_TIMEOUT;
        let mut calls = Vec::new();
        for home in table.writable().all_shards() {
            calls.push(self.shared.peers.request_catch_up(table.clone(), home, deadline));
        }
        try_join_all(calls).await.is_ok()
    }

    /// Returns once the leader of the tenant's home shard knows all that was committed before the call. Later leaders
    /// catch up by themselves, and a later home has learned of its role from a later entry.
    pub(crate) async fn inform_home_shard(&self, tenant: &TenantId, signal: Signal) -> Result<(), IngesterError> {
        if !self.is_in_cluster() {
            return Ok(());
        }
        let deadline = Instant::now() + INFORM_TIMEOUT;
        self.catch_up(INFORM_TIMEOUT).await?;
        let state = self.state();
        if !state.part::<ShardTenants>().is_in_use(signal) {
            return Ok(());
        }

        // While shards are added, the former home may not know that it is replaced.
        let table = state.part::<PlacementTable>();
        let counts = [table.writable(), table.readable()];
        let homes: BTreeSet<ShardId> =
            counts.iter().filter_map(|counts| home_shard(tenant, signal, counts.count(signal))).collect();
        for home in homes {
            self.shared.peers.request_catch_up(table.clone(), home, deadline).await?;
        }
        Ok(())
    }
}
