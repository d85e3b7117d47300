//! Adjusts the memory limit of queries to what the rest of the process uses.

use model::{ByteSize, MemoryPool};
use serde::{Deserialize, Serialize};
use settings::{MemorySettings, SettingsSources};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

/// How often the memory use is measured.
const MEASURE_INTERVAL: Duration = Duration::from_millis(50);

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

/// Updates the limit of the budget. Never returns.
pub async fn adjust_limit(pool: Arc<MemoryPool>) {
    tracing::info!(limit = %pool.total(), queries = %pool.limit(), "memory limits (memory.limit)");
    let pages = PageCounts::open();
    loop {
        if let Some(resident) = pages.as_ref().and_then(PageCounts::anonymous_bytes) {
            let others = ByteSize(resident.saturating_sub(pool.held().0));
            pool.set_limit(query_limit(pool.total(), others));
        }
        tokio::time::sleep(MEASURE_INTERVAL).await;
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

    #[test]
    fn queries_get_the_remaining_memory() {
        for (others, want) in [(0, 350), (200, 350), (300, 300), (400, 200), (550, 87), (9000, 87)] {
            assert_eq!(query_limit(ByteSize(700), ByteSize(others)), ByteSize(want), "{others}");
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
