//! Encodes the rows of heads as parts while they arrive, and keeps the memory of these parts within its limit.
//!
//! Tenants take turns, so that a backlog delays no other tenant. Each begins with its oldest rows, which the flush needs.

use crate::admission::{TenantAdmission, TenantSignal};
use crate::open_shards::OpenShards;
use crate::shard::LocalShard;
use block::{DueRowGroup, HEAD_PART_LEASE, HeadPartPool};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::{ShardId, TenantId};
use node::{ComputePools, WorkKind};
use signals::{PartTask, SignalRegistry};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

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
    pub admission: Arc<TenantAdmission>,
}

type ShardTask = (Arc<LocalShard>, PartTask);

/// Chooses among the tasks that are due.
#[derive(Default)]
pub struct PartSchedule {
    /// The tasks that run, or have ended in this tick. One that fails and stays due is thus not repeated at once.
    started: HashSet<(ShardId, DueRowGroup)>,
    /// The number of each waiting tenant's last turn.
    last_turns: HashMap<(ShardId, TenantId), u64>,
    turns: u64,
}

impl PartSchedule {
    /// Takes up to `count` tasks for which there is memory. `helps_flushes` is false with one thread.
    pub fn choose(&mut self, mut due: Vec<ShardTask>, count: usize, helps_flushes: bool) -> Vec<ShardTask> {
        let owner = |(shard, task): &ShardTask| (shard.id, task.due.tenant.clone());
        let waiting: HashSet<_> = due.iter().map(owner).collect();
        self.last_turns.retain(|owner, _| waiting.contains(owner));
        due.retain(|(shard, task)| {
            !self.started.contains(&(shard.id, task.due.clone())) && has_memory(shard, &task.due, helps_flushes)
        });

        let mut chosen = Vec::new();
        while chosen.len() < count
            && let Some(next) = (0..due.len()).min_by_key(|at| self.last_turns.get(&owner(&due[*at])))
        {
            self.turns += 1;
            self.last_turns.insert(owner(&due[next]), self.turns);
            let (shard, task) = due.remove(next);
            self.started.insert((shard.id, task.due.clone()));
            chosen.push((shard, task));
        }
        chosen
    }
}

/// The parts of the next segment need no room in the pool, since only its flush can make room.
fn has_memory(shard: &LocalShard, due: &DueRowGroup, helps_flushes: bool) -> bool {
    shard.part_pool().has_room_for(&due.tenant)
        || (helps_flushes && shard.next_flush_through().is_some_and(|through| due.first_index <= through))
}

/// With one thread, a flush is as quick by itself, and needs no memory for parts.
fn helps_flushes(compute: &ComputePools) -> bool {
    compute.threads(WorkKind::Flushes) > 1
}

/// Waits until all threads have encoded the full row groups of the next segment, which ends at `through`.
pub async fn wait_for_parts(shard: &LocalShard, through: u64, compute: &ComputePools) {
    let is_needed = |task: &PartTask| task.due.backlog_bytes > 0 && task.due.first_index <= through;
    while helps_flushes(compute)
        && shard.is_serving()
        && shard.next_flush_through() == Some(through)
        && shard.head().part_tasks().iter().any(is_needed)
    {
        shard.wake_part_worker();
        // No task ends if the head is dropped meanwhile.
        let _ = timeout(TICK_INTERVAL, shard.part_encoded.notified()).await;
    }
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
        let mut schedule = PartSchedule::default();
        let mut running = FuturesUnordered::new();
        let mut ended = Vec::new();
        let mut next_tick = Instant::now();
        loop {
            tokio::select! {
                biased;
                () = sleep_until(next_tick) => {
                    next_tick = node::next_aligned_time(TICK_INTERVAL);
                    for shard in self.shards_with_parts() {
                        shard.head().tick();
                    }
                    for task in ended.drain(..) {
                        schedule.started.remove(&task);
                    }
                }
                Some(task) = running.next() => ended.push(task),
                () = self.wakeups.notified() => {}
            }

            let due = self.list_tasks();
            self.admission.update_backlogs(sum_backlogs(&due));
            // Tasks wait here and not in the pool, so that a flush waits for one of them at most.
            let free_threads = self.compute.threads(WorkKind::Flushes) - running.len();
            for (shard, task) in schedule.choose(due, free_threads, helps_flushes(&self.compute)) {
                running.push(self.run_task(shard, task));
            }
        }
    }

    /// Also tells each successor when it has the parts that it waits for.
    fn list_tasks(&self) -> Vec<ShardTask> {
        let mut due = Vec::new();
        for shard in self.shards_with_parts() {
            let awaited = shard.standby.awaited_parts();
            let replayed = awaited.filter(|index| shard.group().is_ok_and(|group| group.has_replayed(*index)));
            let tasks = shard.head().part_tasks();
            if let Some(index) = replayed
                && !tasks.iter().any(|task| task.due.first_index <= index && self.pool.has_room_for(&task.due.tenant))
            {
                shard.standby.finish_parts();
            }
            due.extend(tasks.into_iter().map(|task| (shard.clone(), task)));
        }
        due
    }

    /// Shares the threads of flushes, which bounds the row groups in memory.
    async fn run_task(&self, shard: Arc<LocalShard>, task: PartTask) -> (ShardId, DueRowGroup) {
        if let Err(error) = self.compute.run(WorkKind::Flushes, task.run).await {
            tracing::warn!(shard = %shard.id, %error, "cannot encode recent rows; queries are slower");
        }
        shard.part_encoded.notify_one();
        (shard.id, task.due)
    }

    async fn release_memory(&self) {
        loop {
            sleep(HEAD_PART_LEASE).await;
            self.pool.expire_leases();
            self.signals.iter().for_each(|signal| signal.release_idle_buffers());
            if self.pool.is_nearly_full() {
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

fn sum_backlogs(due: &[ShardTask]) -> HashMap<TenantSignal, u64> {
    let mut backlogs = HashMap::new();
    for (shard, task) in due.iter().filter(|(shard, task)| shard.is_serving() && task.due.backlog_bytes > 0) {
        *backlogs.entry((task.due.tenant.clone(), shard.id.signal)).or_default() += task.due.backlog_bytes;
    }
    backlogs
}
