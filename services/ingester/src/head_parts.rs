//! Encodes the rows of log heads as parts while they arrive, and keeps the memory of these parts within its limit.

use crate::log_shard_head::LogShardHead;
use crate::open_shards::OpenShards;
use block::{HEAD_PART_LEASE, HeadPartPool};
use logs::PartTask;
use node::{ComputePools, WorkKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval, sleep};

/// The unit of time in which heads decide whether pending batches are due.
const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// When the pool is full, a head is flushed early if it has at least this fraction of it.
const MIN_FLUSHED_FRACTION: u64 = 16;

pub struct PartWorker {
    pub shards: Arc<OpenShards<LogShardHead>>,
    pub pool: Arc<HeadPartPool>,
    pub compute: ComputePools,
    /// Notified when a row group is full.
    pub full_groups: Arc<Notify>,
}

impl PartWorker {
    pub async fn run(self) {
        tokio::join!(self.encode_parts(), self.release_memory());
    }

    async fn encode_parts(&self) {
        let mut ticks = interval(TICK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => self.shards.all().iter().for_each(|shard| shard.head().rows().tick()),
                () = self.full_groups.notified() => {}
            }
            for shard in self.shards.all().into_iter().filter(|_| self.pool.has_room()) {
                let tasks = shard.head().rows().part_tasks();
                for task in tasks {
                    if let Err(error) = self.run_task(task).await {
                        tracing::warn!(shard = %shard.id, %error, "cannot encode recent lines; queries are slower");
                    }
                }
            }
        }
    }

    /// Takes turns with flushes, so that only one row group is in memory.
    async fn run_task(&self, mut task: PartTask) -> Result<(), logs::LogStoreError> {
        loop {
            let step = move || task.run_step().map(|has_more| has_more.then_some(task));
            match self.compute.run(WorkKind::Flushes, step).await? {
                Some(rest) => task = rest,
                None => return Ok(()),
            }
        }
    }

    async fn release_memory(&self) {
        loop {
            sleep(HEAD_PART_LEASE).await;
            self.pool.expire_leases();
            logs::release_idle_buffers();
            if !self.pool.has_room() {
                self.flush_largest_head();
            }
        }
    }

    fn flush_largest_head(&self) {
        let sizes = self.shards.all().into_iter().map(|shard| (shard.head().rows().part_bytes(), shard));
        if let Some((bytes, shard)) = sizes.max_by_key(|(bytes, _)| *bytes)
            && bytes > self.pool.limit().0 / MIN_FLUSHED_FRACTION
        {
            shard.flush_requested.notify_one();
        }
    }
}
