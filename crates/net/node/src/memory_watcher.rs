//! Adjusts the memory limit of queries to what the rest of the process uses. Near `memory.limit`, it also makes the
//! allocator return freed memory at once.

use crate::aligned_timers::sleep_aligned;
use futures::FutureExt;
use model::{ByteSize, MemoryPool};
use serde::{Deserialize, Serialize};
use settings::{MemorySettings, SettingsSources};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;

/// How often the memory use is measured while requests use the budget.
const MEASURE_INTERVAL: Duration = Duration::from_millis(50);
/// Without requests, a new one causes a measurement. Until that is done, it sees a limit of at most this age.
const IDLE_MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// The budget is idle after this many measurements without a new request and without held memory.
const MEASUREMENTS_BEFORE_IDLE: u32 = 10;
/// The allocator keeps freed memory for a second, apart for each group of threads. Flushes and merges leave 100 MiB and
/// more that way. Returning it at once costs page faults, so that is done only with less room than this.
const MIN_ROOM_FOR_FREED_MEMORY: ByteSize = ByteSize::mib(256);

static ALLOCATOR_CONTROL: OnceLock<fn(bool)> = OnceLock::new();

/// Names the function that tells the program's allocator whether to return freed memory at once.
pub fn set_allocator_control(set_prompt_return: fn(bool)) {
    ALLOCATOR_CONTROL.get_or_init(|| set_prompt_return);
}

/// The settings used here.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct MemorySection {
    memory: MemorySettings,
}

/// The memory budget of all queries.
pub fn create_pool(sources: &SettingsSources) -> Arc<MemoryPool> {
    // Invalid settings have already ended the process.
    let total = sources.at_start().load::<MemorySection>().unwrap_or_default().memory.limit.size();
    MemoryPool::new(query_limit(total, ByteSize(0)), total)
}

/// Updates the limit of the budget. `uses` is notified when a request begins. Never returns.
pub async fn adjust_limit(pool: Arc<MemoryPool>, uses: Arc<Notify>) {
    tracing::info!(limit = %pool.total(), queries = %pool.limit(), "memory limits (memory.limit)");
    let pages = PageCounts::open();
    let set_prompt_return = ALLOCATOR_CONTROL.get().copied().unwrap_or(drop);
    follow_memory(&pool, &uses, || pages.as_ref().and_then(PageCounts::anonymous_bytes), set_prompt_return).await;
}

async fn follow_memory(
    pool: &MemoryPool,
    uses: &Notify,
    measure_bytes: impl Fn() -> Option<u64>,
    set_prompt_return: impl Fn(bool),
) {
    let mut unused_measurements = 0;
    let mut was_near_limit = false;
    loop {
        if let Some(resident) = measure_bytes() {
            let others = ByteSize(resident.saturating_sub(pool.held().0));
            pool.set_limit(query_limit(pool.total(), others));

            let is_near_limit = pool.total().0.saturating_sub(resident) < MIN_ROOM_FOR_FREED_MEMORY.0;
            if is_near_limit != was_near_limit {
                set_prompt_return(is_near_limit);
                was_near_limit = is_near_limit;
            }
        }

        let has_new_request = if unused_measurements < MEASUREMENTS_BEFORE_IDLE {
            sleep_aligned(MEASURE_INTERVAL).await;
            uses.notified().now_or_never().is_some()
        } else {
            tokio::select! {
                biased;
                () = uses.notified() => true,
                () = sleep_aligned(IDLE_MEASURE_INTERVAL) => false,
            }
        };
        let is_used = has_new_request || pool.held().0 > 0;
        unused_measurements = if is_used { 0 } else { unused_measurements.saturating_add(1) };
    }
}

/// The memory that queries may use beside `others`, which includes heads, pushes, caches, and freed memory that the
/// allocator has not returned yet. A seventh of the total stays free for memory that is not accounted for. Queries get
/// at most half of the total, so that heads and caches can grow while they run, and at least an eighth, so that small
/// queries always succeed.
fn query_limit(total: ByteSize, others: ByteSize) -> ByteSize {
    let free = (total.0 - total.0 / 7).saturating_sub(others.0);
    ByteSize(free.clamp(total.0 / 8, total.0 / 2))
}

/// The kernel's counts of the pages of this process. The file stays open, because opening it costs more than reading it.
struct PageCounts(File);

impl PageCounts {
    fn open() -> Option<PageCounts> {
        File::open("/proc/self/statm").ok().map(PageCounts)
    }

    /// Returns the resident memory that belongs to no file.
    fn anonymous_bytes(&self) -> Option<u64> {
        let mut buffer = [0; 256];
        let len = self.0.read_at(&mut buffer, 0).ok()?;
        let mut pages = std::str::from_utf8(&buffer[..len]).ok()?.split(' ').map(str::parse::<u64>);
        let resident = pages.nth(1)?.ok()?;
        let shared = pages.next()?.ok()?;
        resident.saturating_sub(shared).checked_mul(rustix::param::page_size() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ComputePools;
    use std::cell::Cell;

    #[test]
    fn queries_get_the_remaining_memory() {
        for (others, want) in [(0, 350), (200, 350), (300, 300), (400, 200), (550, 87), (9000, 87)] {
            assert_eq!(query_limit(ByteSize(700), ByteSize(others)), ByteSize(want), "{others}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn memory_is_measured_often_only_while_requests_use_it() {
        let pool = MemoryPool::new(ByteSize(0), ByteSize(700));
        let compute = ComputePools::inline().with_memory(pool.clone());
        let measurements = Cell::new(0);
        let measure = || {
            measurements.set(measurements.get() + 1);
            Some(0)
        };
        let count_during = async |millis| {
            measurements.set(0);
            tokio::time::sleep(Duration::from_millis(millis)).await;
            measurements.get()
        };
        let story = async {
            count_during(1010).await;
            assert_eq!(count_during(10_000).await, 10);
            let query = compute.memory().new_query();
            assert_eq!(count_during(1).await, 1, "a request causes a measurement at once");
            query.charge(1).expect("small");
            assert_eq!(count_during(10_000).await, 200);
            drop(query);
            count_during(1000).await;
            assert_eq!(count_during(10_000).await, 10);
        };
        let uses = compute.memory_uses();
        tokio::select! {
            () = story => {}
            () = follow_memory(&pool, &uses, measure, drop) => {}
        }
    }

    #[tokio::test(start_paused = true)]
    async fn freed_memory_is_returned_at_once_only_near_the_limit() {
        for (limit_mib, expected) in [(256, [true; 3]), (1024, [false, true, false]), (4096, [false; 3])] {
            let pool = MemoryPool::new(ByteSize(0), ByteSize::mib(limit_mib));
            let resident = Cell::new(ByteSize(0));
            let is_prompt = Cell::new(false);
            let story = async {
                for (resident_mib, expected) in [30, 800, 100].into_iter().zip(expected) {
                    resident.set(ByteSize::mib(resident_mib));
                    tokio::time::sleep(2 * IDLE_MEASURE_INTERVAL).await;
                    assert_eq!(is_prompt.get(), expected, "{resident_mib} of {limit_mib} MiB");
                }
            };
            let uses = Notify::new();
            tokio::select! {
                () = story => {}
                () = follow_memory(&pool, &uses, || Some(resident.get().0), |value| is_prompt.set(value)) => {}
            }
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_memory_of_the_process_is_read_again_each_time() {
        let pages = PageCounts::open().expect("opens");
        assert!(pages.anonymous_bytes().expect("a size") < 64 << 20);
        let filled = std::hint::black_box(vec![1u8; 80 << 20]);
        assert!(pages.anonymous_bytes().expect("a size") > 64 << 20);
        drop(filled);
    }
}
