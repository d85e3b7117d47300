//! The batches between two cuts. Flushes and views read them.

use super::tenant_batches::{BatchStream, IndexedBatch, TenantBatches};
use super::{LogHeadCounts, StoredPayload, TenantStreams};
use crate::error::LogStoreError;
use crate::settings::LogStoreSettings;
use model::{Labels, TenantId};
use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use wire::batch::BatchHeader;

/// Grows in log order until it is cut, and gets no batches after that.
#[derive(Default)]
pub struct LogGeneration(RwLock<GenerationState>);

#[derive(Default)]
struct GenerationState {
    tenants: HashMap<TenantId, TenantBatches>,
    counts: LogHeadCounts,
}

/// A batch of the log that is added to a generation.
pub struct AppliedBatch<'b> {
    pub index: u64,
    pub sequence: u64,
    /// The head's current tick.
    pub tick: u64,
    pub header: &'b BatchHeader,
    pub payload: Arc<dyn StoredPayload>,
}

/// Streams by tenant.
pub type KnownStreams = HashMap<TenantId, Arc<TenantStreams>>;

/// Streams are remembered after a cut only for tenants with at most this many.
const MAX_KNOWN_STREAMS: usize = 1 << 16;

impl LogGeneration {
    /// Returns the stream keys of a batch that this generation does not know. Adds the labels of those that `before`
    /// knows to `found` instead.
    pub fn find_unknown_streams(
        &self,
        header: &BatchHeader,
        before: &KnownStreams,
        found: &mut HashMap<u128, Labels>,
    ) -> Vec<u128> {
        let missing: Vec<u128> = {
            let state = self.read_state();
            let streams = state.tenants.get(&header.tenant).map(|tenant| &tenant.streams);
            let is_known = |key: &u128| streams.is_some_and(|s| s.find_id(*key).is_some());
            header.streams.iter().map(|s| s.key).filter(|key| !is_known(key)).collect()
        };
        if missing.is_empty() {
            return missing;
        }
        let streams = before.get(&header.tenant);
        let mut unknown = Vec::new();
        for key in missing {
            match streams.and_then(|streams| streams.labels(key)) {
                Some(labels) => drop(found.insert(key, labels)),
                None => unknown.push(key),
            }
        }
        unknown
    }

    /// Adds a batch. `labels` must have the labels of all streams that are new to this generation. Returns whether a
    /// row group became full.
    pub fn add_batch(
        &self,
        batch: AppliedBatch<'_>,
        labels: &HashMap<u128, Labels>,
        settings: &LogStoreSettings,
    ) -> Result<bool, LogStoreError> {
        let AppliedBatch { index, sequence, tick, header, payload } = batch;
        let mut state = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let GenerationState { tenants, counts } = &mut *state;
        let tenant = tenants.entry(header.tenant.clone()).or_insert_with(|| {
            counts.add(LogHeadCounts { memory_bytes: 256, ..LogHeadCounts::default() });
            TenantBatches::new(header.tenant.clone(), tick)
        });
        let mut streams = Vec::with_capacity(header.streams.len());
        for stream in &header.streams {
            let id = match tenant.streams.find_id(stream.key) {
                Some(id) => id,
                None => {
                    let labels = labels.get(&stream.key).ok_or_else(|| LogStoreError::InvalidLabels {
                        index,
                        why: "the labels of a stream are missing".to_owned(),
                    })?;
                    counts.memory_bytes += labels.packed().len() as u64 + 48;
                    tenant.streams.insert(stream.key, labels)
                }
            };
            streams.push(BatchStream { stream: id, rows: stream.rows, times: stream.times });
        }
        counts.add(LogHeadCounts {
            batches: 1,
            rows: header.rows.into(),
            raw_bytes: header.body_len.into(),
            memory_bytes: 128 + 24 * streams.len() as u64,
        });
        let BatchHeader { rows, body_len, times, .. } = *header;
        let batch = IndexedBatch { index, sequence, rows, body_len, times, streams: streams.into(), payload };
        Ok(tenant.push(batch, tick, settings))
    }

    /// No batch may follow.
    pub fn freeze(&self, settings: &LogStoreSettings) {
        for batches in self.0.write().unwrap_or_else(PoisonError::into_inner).tenants.values_mut() {
            batches.freeze(settings);
        }
    }

    /// Returns the streams of all tenants, except of those with so many that they probably change all the time. Unlike
    /// the generation, this keeps no payloads alive.
    pub fn known_streams(&self) -> KnownStreams {
        let state = self.read_state();
        let small = state.tenants.iter().filter(|(_, batches)| batches.streams.len() <= MAX_KNOWN_STREAMS);
        small.map(|(tenant, batches)| (tenant.clone(), batches.streams.clone())).collect()
    }

    pub fn tenants(&self) -> Vec<TenantId> {
        let mut tenants: Vec<TenantId> = self.read_state().tenants.keys().cloned().collect();
        tenants.sort();
        tenants
    }

    /// Returns a tenant's current streams and batches.
    pub fn batches(&self, tenant: &TenantId) -> Option<TenantBatches> {
        self.read_state().tenants.get(tenant).cloned()
    }

    /// Calls `inspect` with the batches of each tenant. No batch can be added meanwhile.
    pub fn for_each_tenant(&self, mut inspect: impl FnMut(&TenantBatches)) {
        for batches in self.read_state().tenants.values() {
            inspect(batches);
        }
    }

    pub fn counts(&self) -> LogHeadCounts {
        self.read_state().counts
    }

    fn read_state(&self) -> RwLockReadGuard<'_, GenerationState> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }
}
