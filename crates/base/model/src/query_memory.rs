//! A memory budget that all queries of a process share, so that together they leave enough for the rest of the process.

use crate::{ByteSize, Reason};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The memory that all queries of a process hold, and its limit.
#[derive(Debug)]
pub struct MemoryPool {
    held: AtomicU64,
    /// Adjusted while the process runs, by what the rest of it holds.
    limit: AtomicU64,
    /// The memory of the process (`memory.limit`), for error texts.
    total: ByteSize,
}

/// A query can always hold this much, so small queries succeed whatever others hold. Only some dozens of queries run at
/// a time, which bounds the excess.
const SMALL_QUERY_BYTES: u64 = 1 << 20;

/// The memory that one query holds on all its threads. Returned to the pool on drop.
#[derive(Debug)]
pub struct QueryMemory {
    pool: Arc<MemoryPool>,
    held: AtomicU64,
}

/// A query needs more memory than is available.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MemoryError {
    #[error(
        "the query needs more than {limit} of memory, the limit for all queries of this server (memory.limit is {total}): \
         use narrower selectors, a shorter time range or a larger step"
    )]
    TooLarge { limit: ByteSize, total: ByteSize },
    #[error(
        "the queries of this server hold {held} of memory; the limit is {limit} (memory.limit is {total}): try again in a few \
         seconds, or narrow the query"
    )]
    Busy { held: ByteSize, limit: ByteSize, total: ByteSize },
}

impl MemoryError {
    pub fn reason(&self) -> Reason {
        match self {
            MemoryError::TooLarge { .. } => Reason::Unprocessable,
            MemoryError::Busy { .. } => Reason::Unavailable,
        }
    }
}

impl MemoryPool {
    /// Creates a pool of `limit` bytes for a process with `total` bytes of memory.
    pub fn new(limit: ByteSize, total: ByteSize) -> Arc<MemoryPool> {
        Arc::new(MemoryPool { held: AtomicU64::new(0), limit: AtomicU64::new(limit.0), total })
    }

    /// A pool without a limit.
    pub fn unlimited() -> Arc<MemoryPool> {
        MemoryPool::new(ByteSize(u64::MAX), ByteSize(u64::MAX))
    }

    pub fn held(&self) -> ByteSize {
        ByteSize(self.held.load(Relaxed))
    }

    pub fn limit(&self) -> ByteSize {
        ByteSize(self.limit.load(Relaxed))
    }

    pub fn total(&self) -> ByteSize {
        self.total
    }

    /// Changes the limit. Memory that queries already hold stays valid, even above the new limit.
    pub fn set_limit(&self, limit: ByteSize) {
        self.limit.store(limit.0, Relaxed);
    }

    /// Starts the accounting of one query.
    pub fn new_query(self: &Arc<MemoryPool>) -> Arc<QueryMemory> {
        Arc::new(QueryMemory { pool: self.clone(), held: AtomicU64::new(0) })
    }
}

impl QueryMemory {
    pub fn held(&self) -> u64 {
        self.held.load(Relaxed)
    }

    /// Charges `bytes` to the pool.
    ///
    /// # Errors
    /// If the pool has no room for them.
    pub fn charge(&self, bytes: u64) -> Result<(), MemoryError> {
        let pool = &self.pool;
        let limit = self.pool.limit();
        let is_small = self.held().saturating_add(bytes) <= SMALL_QUERY_BYTES;
        let fits = |held: u64| held.checked_add(bytes).filter(|held| is_small || *held <= limit.0);
        match pool.held.fetch_update(Relaxed, Relaxed, fits) {
            Ok(_) => {
                self.held.fetch_add(bytes, Relaxed);
                Ok(())
            }
            Err(_) if self.held().saturating_add(bytes) > limit.0 => {
                Err(MemoryError::TooLarge { limit, total: pool.total })
            }
            Err(held) => Err(MemoryError::Busy { held: ByteSize(held), limit, total: pool.total }),
        }
    }

    /// Checks whether the pool could hold `bytes` more for this query if no other query ran.
    ///
    /// # Errors
    /// If it could not.
    pub fn check_fits_alone(&self, bytes: u64) -> Result<(), MemoryError> {
        let limit = self.pool.limit();
        match self.held().saturating_add(bytes) > limit.0 {
            true => Err(MemoryError::TooLarge { limit, total: self.pool.total }),
            false => Ok(()),
        }
    }

    /// Returns bytes to the pool, at most those that the query holds.
    pub fn release(&self, bytes: u64) {
        let mut given = 0;
        let less = |held: u64| {
            given = held.min(bytes);
            Some(held - given)
        };
        let _ = self.held.fetch_update(Relaxed, Relaxed, less);
        self.pool.held.fetch_sub(given, Relaxed);
    }
}

impl Drop for QueryMemory {
    fn drop(&mut self) {
        self.release(u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_share_the_pool_and_return_memory() {
        let pool = MemoryPool::new(ByteSize::mib(100), ByteSize::mib(200));
        let large = pool.new_query();
        let small = pool.new_query();
        large.charge(80 << 20).expect("there is room");
        let busy = small.charge(30 << 20).expect_err("too much with the other one");
        assert_eq!(busy.reason(), Reason::Unavailable);
        let text = busy.to_string();
        assert!(
            text.contains("hold 80 MiB") && text.contains("the limit is 100 MiB (memory.limit is 200 MiB)"),
            "{text}"
        );
        small.charge(20 << 20).expect("what is left");
        let alone = large.charge(21 << 20).expect_err("too much by itself");
        assert_eq!(alone.reason(), Reason::Unprocessable);
        assert!(alone.to_string().contains("more than 100 MiB"), "{alone}");
        assert_eq!(small.check_fits_alone(80 << 20), Ok(()));
        assert!(small.check_fits_alone(81 << 20).is_err());
        large.release(10 << 20);
        assert_eq!(pool.held(), ByteSize::mib(90));
        drop((large, small));
        assert_eq!(pool.held(), ByteSize(0));
    }

    #[test]
    fn held_memory_stays_valid_when_the_limit_drops() {
        let pool = MemoryPool::new(ByteSize::mib(100), ByteSize::mib(200));
        let query = pool.new_query();
        query.charge(80 << 20).expect("there is room");
        pool.set_limit(ByteSize::mib(50));
        assert!(query.charge(1).is_err());
        pool.new_query().charge(1 << 20).expect("small queries have room always");
        query.release(40 << 20);
        query.charge(10 << 20).expect("there is room again");
        query.release(u64::MAX);
        assert_eq!((pool.held(), query.held()), (ByteSize(0), 0));
    }
}
