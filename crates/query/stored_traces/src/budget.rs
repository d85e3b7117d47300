//! Bounds the memory and the time of a query.

use crate::error::ReadResult;
use eval::source::SourceError;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The limits of one query.
pub trait TraceBudget: Send + Sync {
    /// Fails if the query was cancelled or has read too much.
    fn check(&self) -> Result<(), SourceError>;

    /// Charges memory until it is released or the query ends.
    fn hold(&self, bytes: usize) -> Result<(), SourceError>;

    fn release(&self, bytes: usize);
}

/// Bytes that are charged until this is dropped.
pub(crate) struct HeldBytes {
    budget: Arc<dyn TraceBudget>,
    bytes: AtomicUsize,
}

impl HeldBytes {
    pub fn new(budget: &Arc<dyn TraceBudget>) -> HeldBytes {
        HeldBytes { budget: budget.clone(), bytes: AtomicUsize::new(0) }
    }

    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    pub fn add(&self, bytes: usize) -> ReadResult<()> {
        if bytes > 0 {
            self.budget.hold(bytes)?;
            self.bytes.fetch_add(bytes, Relaxed);
        }
        Ok(())
    }

    /// Leaves the bytes charged until the query ends, because they belong to its answer.
    pub fn keep_for_answer(&self) {
        self.bytes.store(0, Relaxed);
    }
}

impl Drop for HeldBytes {
    fn drop(&mut self) {
        if self.bytes() > 0 {
            self.budget.release(self.bytes());
        }
    }
}
