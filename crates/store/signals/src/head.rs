//! What a shard passes to its head, and gets back.

use crate::error::SignalError;
use crate::series_memory::SeriesMemory;
use block::{DueRowGroup, HeadPartPool};
use bytes::Bytes;
use std::io;
use std::sync::Arc;
use tenancy::LimitTable;
use transport::v1;
use wire::batch::ShardBatch;

/// What all heads of a process share.
#[derive(Clone)]
pub struct HeadContext {
    pub limits: Arc<LimitTable>,
    /// The memory of the encoded parts of all heads.
    pub pool: Arc<HeadPartPool>,
    /// The memory of the series of all heads that serve.
    pub series_memory: Arc<SeriesMemory>,
    /// Makes the ingester ask for part tasks before the next tick.
    pub wake_part_worker: Arc<dyn Fn() + Send + Sync>,
}

/// Encodes one head part. The tasks of a head can run at the same time, and beside its flush.
pub struct PartTask {
    pub due: DueRowGroup,
    /// Does not ask whether the pool has room. Blocks.
    pub run: Box<dyn FnOnce() -> Result<(), SignalError> + Send>,
}

/// The result of checking a batch before it is logged.
pub struct AdmittedBatch<D> {
    /// Without the refused rows. None if no row is left.
    pub batch: Option<ShardBatch>,
    pub decoded: Option<D>,
    pub refused: Vec<v1::Refusal>,
}

impl<D> AdmittedBatch<D> {
    /// A batch that is accepted as it is, without decoding it.
    pub fn unchanged(batch: ShardBatch) -> AdmittedBatch<D> {
        AdmittedBatch { batch: Some(batch), decoded: None, refused: Vec::new() }
    }
}

/// The location of an applied batch's payload in the log.
#[derive(Clone)]
pub struct PayloadLocation {
    pub entry: Option<journal::EntryHandle>,
    /// The payload's range within the entry.
    pub range: std::ops::Range<usize>,
}

impl PayloadLocation {
    /// Reads the payload from the journal. Blocks.
    pub fn read(&self) -> io::Result<Bytes> {
        let handle = self.entry.as_ref().ok_or_else(|| io::Error::other("the entry is no longer in the log"))?;
        let entry = handle.read().map_err(io::Error::other)?;
        if self.range.end > entry.len() {
            return Err(io::Error::other("the entry is shorter than its batch"));
        }
        Ok(entry.slice(self.range.clone()))
    }
}

/// The contents of a head, including frozen rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShardHeadStats {
    pub rows: u64,
    pub raw_bytes: u64,
    pub memory_bytes: u64,
    /// The part of `memory_bytes` that flushes free. Labels of active series stay.
    pub flushed_bytes: u64,
    pub series: u64,
    /// The part of `rows` that is not frozen. At least 1 if anything else waits for a flush.
    pub active_rows: u64,
    pub active_raw_bytes: u64,
}
