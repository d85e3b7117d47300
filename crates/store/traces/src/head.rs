//! The head for traces: the recent spans of one shard, for all tenants.
//!
//! Bodies stay in the journal. A tenant's batches are divided into groups as they arrive, and each full group is encoded
//! once, as a head part that the flush copies. Queriers read only parts, so a query also encodes what is pending.

mod batch_group;
mod body_cutter;
mod part_encoder;
mod tenant_spans;
mod view;

pub use part_encoder::{SpanCounter, SpanEncoder};
pub use view::{FrozenSpans, PendingSpans, TraceHeadView};

use crate::error::TraceStoreError;
use batch_group::LoggedBatch;
use block::DueRowGroup;
use bytes::Bytes;
use model::{Signal, TenantId, TimeRange, lock};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tenant_spans::TenantSpans;
use wire::batch::{BatchHeader, BodyFormat};

/// The memory that a batch and a tenant take in a head, without their parts.
const BATCH_MEMORY_BYTES: u64 = 160;
const TENANT_MEMORY_BYTES: u64 = 512;

/// Reads the compressed body of a batch from the journal. May block.
pub type ReadSpanPayload = Box<dyn Fn() -> std::io::Result<Bytes> + Send + Sync>;

/// Encodes one full group of batches, whether or not the pool has room. Blocks.
pub type SpanGroupTask = Box<dyn Fn() -> Result<(), TraceStoreError> + Send>;

pub struct TraceHead {
    encoder: Arc<SpanEncoder>,
    state: Mutex<TraceHeadState>,
}

#[derive(Default)]
struct TraceHeadState {
    active: Arc<SpanGeneration>,
    active_counts: SpanHeadCounts,
    /// Oldest first.
    frozen: Vec<FrozenGeneration>,
}

struct FrozenGeneration {
    through: u64,
    generation: Arc<SpanGeneration>,
    counts: SpanHeadCounts,
}

/// The batches between two freezes.
#[derive(Default)]
struct SpanGeneration(Mutex<BTreeMap<TenantId, Arc<TenantSpans>>>);

impl SpanGeneration {
    fn tenant(&self, tenant: &TenantId) -> Option<Arc<TenantSpans>> {
        lock(&self.0).get(tenant).cloned()
    }

    /// Sorted by name.
    fn tenants(&self) -> Vec<Arc<TenantSpans>> {
        lock(&self.0).values().cloned().collect()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SpanHeadCounts {
    pub spans: u64,
    /// The size of the bodies before compression.
    pub raw_bytes: u64,
    /// Without parts, which take the memory of their pool.
    pub memory_bytes: u64,
}

impl SpanHeadCounts {
    fn plus(self, other: SpanHeadCounts) -> SpanHeadCounts {
        SpanHeadCounts {
            spans: self.spans + other.spans,
            raw_bytes: self.raw_bytes + other.raw_bytes,
            memory_bytes: self.memory_bytes + other.memory_bytes,
        }
    }
}

impl TraceHead {
    pub fn new(encoder: SpanEncoder) -> TraceHead {
        TraceHead { encoder: Arc::new(encoder), state: Mutex::default() }
    }

    /// Adds the batch of log entry `index` without reading it. Returns whether [`Self::group_tasks`] has new work.
    ///
    /// # Errors
    /// The batch does not hold spans.
    pub fn apply(&self, index: u64, header: &BatchHeader, payload: ReadSpanPayload) -> Result<bool, TraceStoreError> {
        if header.format != BodyFormat::Opaque(Signal::Traces) {
            return Err(TraceStoreError::WrongSignal { index });
        }
        let mut state = lock(&self.state);
        let mut memory_bytes = BATCH_MEMORY_BYTES;
        let new_tenant = || {
            memory_bytes += TENANT_MEMORY_BYTES;
            Arc::new(TenantSpans::new(header.tenant.clone()))
        };
        let spans = lock(&state.active.0).entry(header.tenant.clone()).or_insert_with(new_tenant).clone();
        let added = SpanHeadCounts { spans: header.rows.into(), raw_bytes: header.body_len.into(), memory_bytes };
        state.active_counts = state.active_counts.plus(added);
        Ok(spans.push(LoggedBatch::new(index, header, payload), &self.encoder.settings))
    }

    /// Freezes all spans applied so far; `through` must be the last applied log index. They stay readable.
    pub fn freeze(&self, through: u64) -> FrozenSpans {
        let mut state = lock(&self.state);
        let generation = std::mem::take(&mut state.active);
        for spans in generation.tenants() {
            spans.freeze(&self.encoder.settings);
        }
        let counts = std::mem::take(&mut state.active_counts);
        state.frozen.push(FrozenGeneration { through, generation: generation.clone(), counts });
        FrozenSpans::new(generation, self.encoder.clone())
    }

    /// Drops the spans that were frozen at or before log index `through`.
    pub fn drop_frozen(&self, through: u64) {
        lock(&self.state).frozen.retain(|frozen| frozen.through > through);
    }

    pub fn view(&self) -> TraceHeadView {
        TraceHeadView::new(self.generations(), self.encoder.clone())
    }

    /// Returns a task for each full group without its part. The oldest groups of a tenant come first.
    pub fn group_tasks(&self) -> Vec<(DueRowGroup, SpanGroupTask)> {
        let mut tasks: Vec<(DueRowGroup, SpanGroupTask)> = Vec::new();
        for spans in self.all_tenants() {
            for due in spans.due_groups(TimeRange::ALL) {
                let spans = spans.clone();
                let encoder = self.encoder.clone();
                let group = due.position;
                tasks.push((due, Box::new(move || spans.encode_full_group(group, &encoder))));
            }
        }
        tasks
    }

    /// The memory of the parts in bytes. The cost grows with their number.
    pub fn part_bytes(&self) -> u64 {
        self.all_tenants().iter().map(|spans| spans.part_bytes()).sum()
    }

    /// Counts the spans that are not frozen.
    pub fn active_counts(&self) -> SpanHeadCounts {
        lock(&self.state).active_counts
    }

    pub fn total_counts(&self) -> SpanHeadCounts {
        let state = lock(&self.state);
        state.frozen.iter().map(|frozen| frozen.counts).fold(state.active_counts, SpanHeadCounts::plus)
    }

    /// Oldest first.
    fn generations(&self) -> Vec<Arc<SpanGeneration>> {
        let state = lock(&self.state);
        state.frozen.iter().map(|frozen| &frozen.generation).chain([&state.active]).cloned().collect()
    }

    fn all_tenants(&self) -> Vec<Arc<TenantSpans>> {
        self.generations().iter().flat_map(|generation| generation.tenants()).collect()
    }
}
