//! Keeps the heads within `ingester.memory.heads`, at the expense of the tenants that fill them.
//!
//! Series take what `signals::SeriesMemory` admits, and rows share the rest. Whatever frees memory runs on a timer, and
//! needs no push to be accepted.

use crate::error::IngesterError;
use crate::open_shards::OpenShards;
use crate::shard::LocalShard;
use model::{ByteSize, TenantId};
use signals::SeriesMemory;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// A sweep visits every series.
const SHORTAGE_SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// A tenant may take seven eighths of what the others leave.
const SHARE_OF_FREE: u64 = 7;
/// A tenant is small in a shard while its rows take less than this fraction of the room.
const SMALL_TENANT_DIVISOR: u64 = 64;

/// Cheap to clone.
#[derive(Clone)]
pub struct HeadMemory {
    pub shards: Arc<OpenShards>,
    pub series: Arc<SeriesMemory>,
}

impl HeadMemory {
    /// Refuses a tenant whose rows in the shard have used its share, and requests the flush that frees them.
    pub fn admit_rows(&self, shard: &LocalShard, tenant: &TenantId) -> Result<(), IngesterError> {
        let room = self.series.room_for_rows();
        let used = self.shards.serving_row_bytes();
        let share = room.saturating_sub(used).saturating_mul(SHARE_OF_FREE);
        if used < share {
            return Ok(());
        }
        let tenants = shard.row_bytes_by_tenant();
        let own = tenants.get(tenant).copied().unwrap_or(0);
        if own < share {
            return Ok(());
        }

        // Large batches or a replay can overrun the eighth that is meant for the others. Small tenants keep it.
        let is_small = |bytes: &u64| *bytes < room / SMALL_TENANT_DIVISOR;
        let serving = self.shards.all().iter().filter(|shard| shard.is_serving()).count().max(1);
        let reserve = room / (SHARE_OF_FREE + 1) / serving as u64;
        if is_small(&own) && tenants.into_values().filter(is_small).sum::<u64>() < reserve {
            return Ok(());
        }

        request_early_flush(shard);
        Err(IngesterError::HeadsFull {
            tenant: tenant.clone(),
            signal: shard.id.signal,
            own: ByteSize(own),
            used: ByteSize(self.shards.serving_bytes()),
            limit: self.series.limit(),
        })
    }

    pub async fn relieve_periodically(self) {
        loop {
            node::sleep_aligned(CHECK_INTERVAL).await;
            self.relieve();
        }
    }

    /// Flushes before anyone must be refused, and drops caches that exceed the limit.
    pub fn relieve(&self) {
        let mut shards = self.shards.all();
        shards.retain(|shard| shard.is_serving());
        let room = self.series.room_for_rows();
        if self.shards.serving_row_bytes() > room / 2
            && shards.iter().map(|shard| shard.active_row_bytes()).sum::<u64>() > room / 2
            && let Some(largest) = shards.iter().max_by_key(|shard| shard.active_row_bytes())
        {
            request_early_flush(largest);
        }

        if self.shards.serving_bytes() > self.series.limit().0 {
            for shard in &shards {
                node::run_blocking(|| shard.drop_caches());
            }
        }
    }

    pub async fn sweep_periodically(self) {
        let mut last_sweep = Instant::now();
        loop {
            node::sleep_aligned(SHORTAGE_SWEEP_INTERVAL).await;
            if self.series.is_short() || last_sweep.elapsed() >= SWEEP_INTERVAL {
                node::run_blocking(|| self.sweep());
                last_sweep = Instant::now();
            }
        }
    }

    /// Drops the idle series of all heads, those of standbys too. Blocks.
    pub fn sweep(&self) {
        for shard in self.shards.all() {
            if shard.drop_idle_series() {
                request_early_flush(&shard);
            }
        }
    }
}

/// A request during a flush would follow it with a small segment. All callers ask again if it is still needed.
fn request_early_flush(shard: &LocalShard) {
    if shard.frozen_through().is_none() {
        shard.flush_requested.notify_one();
    }
}
