//! Runs CPU-bound and blocking work outside of the threads that serve sockets, and limits how much of each kind runs at
//! once.

mod read_job;
mod request_pool;
mod work_pool;

pub use read_job::is_read_thread;

use crate::read_permits::{ReadPermit, ReadPermits};
use model::{ByteSize, MemoryPool};
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinError;
use tokio::task::spawn_blocking;
use work_pool::WorkPool;

/// Read permits reserved for tenants that hold none. So this many tenants can run long queries at once before the first
/// query of another tenant has to wait.
const RESERVED_READ_PERMITS: usize = 32;
/// The same for the handlers of requests, which compute for a short time only.
const RESERVED_REQUEST_PERMITS: usize = 16;

/// Each thread that encodes rows needs this much of `memory.limit`. It uses up to a sixth of that.
const MEMORY_PER_ENCODER: ByteSize = ByteSize::mib(1024);

/// Work that gives way to flushes looks this often whether they have caught up.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// It keeps a quarter of its time, so that it ends even if they never do.
const PAUSE_PER_WORK: u32 = 3;
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// Kinds of work that must not starve each other. Reads have their own permits ([`ComputePools::read_permits`]), so
/// they cannot delay writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkKind {
    Writes,
    /// Encodes the rows of heads, as parts and as segments.
    Flushes,
    Compactions,
    /// A short and a long job. The many short steps of a merge must not wait for these.
    DerivedObjects,
}

#[derive(Debug, Clone)]
pub struct ComputePools {
    pools: Arc<[WorkPool; 4]>,
    reads: ReadPermits,
    /// For the handlers of requests, shared like those for reads.
    requests: ReadPermits,
    /// The memory budget of all queries.
    memory: Arc<MemoryPool>,
    /// Notified whenever `memory` is asked for.
    memory_uses: Arc<Notify>,
    cores: usize,
    /// One permit for each core except the first.
    spare_permits: Arc<Semaphore>,
    inline: bool,
}

impl ComputePools {
    /// Creates pools with one encoder, and without a limit on the memory of queries.
    pub(crate) fn new(cores: usize) -> ComputePools {
        ComputePools::with_encoders(cores, 1)
    }

    /// Creates pools for a process whose queries share the budget `memory`.
    pub(crate) fn for_memory(cores: usize, memory: Arc<MemoryPool>) -> ComputePools {
        let affordable = usize::try_from(memory.total().0 / MEMORY_PER_ENCODER.0).unwrap_or(usize::MAX);
        ComputePools::with_encoders(cores, affordable.min(cores).max(1)).with_memory(memory)
    }

    fn with_encoders(cores: usize, encoders: usize) -> ComputePools {
        let width = cores.max(1);
        let pools = Arc::new([
            WorkPool::new("writes", width),
            WorkPool::new("flushes", encoders),
            WorkPool::new("compactions", 1),
            WorkPool::new("derived_objects", 2),
        ]);
        // Readers wait for disks and peers at times, so a few more of them keep the cores busy.
        let reads = ReadPermits::new(width * 2, RESERVED_READ_PERMITS);
        let memory = MemoryPool::unlimited();
        ComputePools {
            pools,
            reads,
            requests: ReadPermits::new(width.div_ceil(2), RESERVED_REQUEST_PERMITS),
            memory,
            memory_uses: Arc::default(),
            cores: width,
            spare_permits: Arc::new(Semaphore::new(width - 1)),
            inline: false,
        }
    }

    /// Sets the memory budget that all queries share.
    pub fn with_memory(self, memory: Arc<MemoryPool>) -> ComputePools {
        ComputePools { memory, ..self }
    }

    /// Creates pools that run all work synchronously on the calling thread.
    pub fn inline() -> ComputePools {
        ComputePools { inline: true, ..ComputePools::new(1) }
    }

    /// Whether work runs on the calling thread, which it must not block then.
    #[doc(hidden)]
    pub fn is_inline(&self) -> bool {
        self.inline
    }

    pub fn cores(&self) -> usize {
        self.cores
    }

    /// How many functions of a kind can run at once.
    pub fn threads(&self, pool: WorkKind) -> usize {
        self.pools[pool as usize].threads()
    }

    /// Returns a permit for one more thread of a running read if a core is idle. The core counts as used until the
    /// permit is dropped. A single query can thus use all cores, but never those that other reads need.
    pub fn spare_core(&self) -> Option<OwnedSemaphorePermit> {
        let lent = self.cores - 1 - self.spare_permits.available_permits();
        let is_idle = self.reads.counts().running.max(1) + lent < self.cores;
        if is_idle { self.spare_permits.clone().try_acquire_owned().ok() } else { None }
    }

    /// The function `spare_core`, for crates that do not depend on this one.
    pub fn spare_core_fn(&self) -> Arc<dyn Fn() -> Option<Box<dyn Send>> + Send + Sync> {
        let compute = self.clone();
        Arc::new(move || compute.spare_core().map(|held| Box::new(held) as Box<dyn Send>))
    }

    /// The read permits, shared fairly between tenants.
    pub fn read_permits(&self) -> &ReadPermits {
        &self.reads
    }

    /// The memory budget of all queries. Ask for it for each request: its limit then follows the process closely.
    pub fn memory(&self) -> &Arc<MemoryPool> {
        self.memory_uses.notify_one();
        &self.memory
    }

    pub(crate) fn memory_uses(&self) -> Arc<Notify> {
        self.memory_uses.clone()
    }

    /// Runs a function that holds a read permit. Propagates panics of the function.
    pub async fn read<T: Send + 'static>(&self, place: ReadPermit, work: impl FnOnce() -> T + Send + 'static) -> T {
        if self.inline {
            return work();
        }
        read_job::receive_output(read_job::start(place, work)).await
    }

    /// Runs a function when its pool has capacity. Propagates panics of the function.
    pub async fn run<T: Send + 'static>(&self, pool: WorkKind, work: impl FnOnce() -> T + Send + 'static) -> T {
        if self.inline {
            return work();
        }
        let permit = self.pools[pool as usize].acquire().await;
        let task = spawn_blocking(move || {
            // Held until the work ends, even if the caller no longer waits.
            let _permit = permit;
            work()
        });
        match task.await.map_err(JoinError::try_into_panic) {
            Ok(output) => output,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, so no caller waits for the result.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    /// Blocks while all encoders of this process are busy, for at most three times as long as the caller has `worked`.
    /// Long work that can wait calls it between its steps. On few cores it would otherwise leave the encoders behind,
    /// and every query would then read the backlog as lines, which takes yet more time from them.
    pub fn give_way_to_flushes(&self, worked: Duration) {
        self.poll_flushes(worked, std::thread::sleep);
    }

    fn poll_flushes(&self, worked: Duration, mut pause: impl FnMut(Duration)) {
        let encoders = &self.pools[WorkKind::Flushes as usize];
        if 2 * encoders.threads() < self.cores {
            return;
        }
        let mut left = worked.saturating_mul(PAUSE_PER_WORK).min(MAX_PAUSE);
        while !left.is_zero() && !encoders.has_idle_thread() {
            pause(left.min(FLUSH_POLL_INTERVAL));
            left = left.saturating_sub(FLUSH_POLL_INTERVAL);
        }
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        for pool in self.pools.iter() {
            pool.write_metrics(out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn a_single_read_can_use_all_cores() {
        let compute = ComputePools::new(3);
        let first = compute.spare_core();
        let second = compute.spare_core();
        assert!(first.is_some() && second.is_some() && compute.spare_core().is_none());
        drop(first);
        assert!(compute.spare_core().is_some());
        assert!(ComputePools::new(1).spare_core().is_none());
    }

    #[test]
    fn cores_of_other_reads_are_not_spare() {
        let compute = ComputePools::new(3);
        let places = ["a", "b", "c"].map(|tenant| compute.read_permits().try_acquire(tenant).expect("a place"));
        assert!(compute.spare_core().is_none());
        let [_a, _b, c] = places;
        drop(c);
        let lent = compute.spare_core();
        assert!(lent.is_some() && compute.spare_core().is_none());
    }

    #[test]
    fn encoders_are_bounded_by_cores_and_memory() {
        for (cores, memory_mib, want) in [(16, 128, 1), (16, 2047, 1), (16, 4096, 4), (2, 65536, 2), (0, 65536, 1)] {
            let memory = MemoryPool::new(ByteSize::mib(64), ByteSize::mib(memory_mib));
            assert_eq!(ComputePools::for_memory(cores, memory).threads(WorkKind::Flushes), want);
        }
    }

    #[tokio::test]
    async fn work_gives_way_to_flushes_for_a_limited_time_unless_cores_are_left() {
        for (cores, worked_ms, flush_ms, want_ms) in
            [(2, 1000, 150, 150), (2, 40, 999_000, 120), (2, 60_000, 999_000, 10_000), (3, 1000, 150, 0)]
        {
            let compute = ComputePools::new(cores);
            let mut flush = Some(compute.pools[WorkKind::Flushes as usize].acquire().await);
            let mut paused = Duration::ZERO;
            compute.poll_flushes(Duration::from_millis(worked_ms), |pause| {
                paused += pause;
                flush.take_if(|_| paused.as_millis() >= flush_ms);
            });
            assert_eq!(paused.as_millis(), want_ms);
        }
    }

    #[tokio::test]
    async fn pools_limit_concurrency() {
        let compute = ComputePools::new(2);
        let now = Arc::new(AtomicUsize::new(0));
        let most = Arc::new(AtomicUsize::new(0));
        let mut running = tokio::task::JoinSet::new();
        for _ in 0..40 {
            let compute = compute.clone();
            let now = now.clone();
            let most = most.clone();
            running.spawn(async move {
                let count = move || {
                    most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    std::thread::yield_now();
                    now.fetch_sub(1, Ordering::SeqCst);
                };
                compute.run(WorkKind::Writes, count).await;
            });
        }
        running.join_all().await;
        assert!((1..=2).contains(&most.load(Ordering::SeqCst)));
    }
}
