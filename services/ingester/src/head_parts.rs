//! Encodes the rows of heads as parts while they arrive, and keeps the memory of these parts within its limit.

use crate::open_shards::OpenShards;
use crate::shard::LocalShard;
use block::{HEAD_PART_LEASE, HeadPartPool};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use node::{ComputePools, WorkKind};
use signals::{PartTask, SignalRegistry};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, sleep_until};

/// The unit of time in which heads decide whether pending batches are due.
const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// When the pool is full, a head is flushed early if it has at least this fraction of it.
const MIN_FLUSHED_FRACTION: u64 = 16;

pub struct PartWorker {
    pub signals: SignalRegistry,
    pub shards: Arc<OpenShards>,
    pub pool: Arc<HeadPartPool>,
    pub compute: ComputePools,
    /// Notified by a head that has a part to encode.
    pub wakeups: Arc<Notify>,
}

impl PartWorker {
    pub async fn run(self) {
        tokio::join!(self.encode_parts(), self.release_memory());
    }

    /// A standby encodes parts only when it is about to lead.
    fn shards_with_parts(&self) -> impl Iterator<Item = Arc<LocalShard>> + use<> {
        let shards = self.shards.all().into_iter().filter(|shard| shard.profile().encodes_parts);
        shards.filter(|shard| shard.is_serving() || shard.standby.is_successor())
    }

    async fn encode_parts(&self) {
        // Tasks wait here and not in the pool, so that a flush waits for one of them at most.
        let turns = Semaphore::new(self.compute.threads(WorkKind::Flushes));
        let mut next_tick = Instant::now();
        loop {
            tokio::select! {
                biased;
                () = sleep_until(next_tick) => {
                    next_tick = node::next_aligned_time(TICK_INTERVAL);
                    for shard in self.shards_with_parts() {
                        shard.head().tick();
                    }
                }
                () = self.wakeups.notified() => {}
            }
            join_all(self.shards_with_parts().map(|shard| self.encode_head(shard, &turns))).await;
        }
    }

    async fn encode_head(&self, shard: Arc<LocalShard>, turns: &Semaphore) {
        let awaited = shard.standby.awaited_parts();
        let has_awaited_rows = awaited.is_some_and(|index| shard.group().is_ok_and(|group| group.has_replayed(index)));

        let tasks = if self.pool.has_room() { shard.head().part_tasks() } else { Vec::new() };
        let mut waiting = tasks.into_iter();
        let mut running = FuturesUnordered::new();
        loop {
            // Other shards get their turns between those of a long backlog.
            let free_threads = self.compute.threads(WorkKind::Flushes) - running.len();
            for task in waiting.by_ref().take(free_threads) {
                running.push(self.run_task(&shard, task, turns));
            }
            if running.next().await.is_none() {
                break;
            }
        }

        if has_awaited_rows {
            shard.standby.finish_parts();
        }
    }

    /// Shares the threads of flushes, which bounds the row groups in memory.
    async fn run_task(&self, shard: &LocalShard, task: PartTask, turns: &Semaphore) {
        let _turn = turns.acquire().await;
        if let Err(error) = self.compute.run(WorkKind::Flushes, task).await {
            tracing::warn!(shard = %shard.id, %error, "cannot encode recent rows; queries are slower");
        }
    }

    async fn release_memory(&self) {
        loop {
            sleep(HEAD_PART_LEASE).await;
            self.pool.expire_leases();
            self.signals.iter().for_each(|signal| signal.release_idle_buffers());
            if !self.pool.has_room() {
                self.flush_largest_head();
            }
        }
    }

    fn flush_largest_head(&self) {
        let sizes = self.shards_with_parts().map(|shard| (shard.head().part_bytes(), shard));
        if let Some((bytes, shard)) = sizes.max_by_key(|(bytes, _)| *bytes)
            && bytes > self.pool.limit().0 / MIN_FLUSHED_FRACTION
        {
            shard.flush_requested.notify_one();
        }
    }
}
