//! Makes changes of the control group known to a tenant's home shard, from which its queries learn of them.

use super::{ControlReplica, check_cluster_reply};
use crate::error::IngesterError;
use control::placement::PlacementTable;
use control::ring::home_shard;
use control::shard_tenants::{GuestCommand, ShardTenants};
use control::state::{ControlPart, ControlState, FeatureVersion};
use model::{ShardId, Signal, TenantId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Longer than an election, and shorter than the time that members wait for a commit.
const INFORM_TIMEOUT: Duration = Duration::from_secs(8);

/// The readable shards of all signals. Zero while leaders do not list their guests.
pub(super) fn count_shards(state: &ControlState) -> u32 {
    let lists_guests = state.feature_version() >= FeatureVersion::SHARD_TENANTS;
    if lists_guests { state.part::<PlacementTable>().readable().total() } else { 0 }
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

    pub(crate) async fn commit_guests(&self, command: &GuestCommand) -> Result<(), IngesterError> {
        check_cluster_reply(&self.commit_command(ShardTenants::TAG, command.encode().into(), true).await?)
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
