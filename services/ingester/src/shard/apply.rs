//! Applies log entries to a shard's head, and rebuilds the head from the log.

use super::{LocalShard, ShardState};
use crate::error::IngesterError;
use crate::shard_snapshot::FlushPosition;
use bytes::Bytes;
use consensus::CommittedEntry;
use control::tenant_route::TenantRoute;
use signals::PayloadLocation;
use tokio::time::Instant;
use transport::v1;
use wire::batch::{ShardBatch, ShardLogEntry};

impl LocalShard {
    /// Applies one log entry. The reply has the outcome of each batch.
    pub fn apply(&self, entry: CommittedEntry) -> v1::AppendReply {
        let CommittedEntry { index, term, data, handle } = entry;
        let mut state = self.lock();
        let reply = match ShardLogEntry::decode(data.clone()) {
            Ok(ShardLogEntry::Batches(batches)) => self.apply_batches(&mut state, index, &data, &batches, handle),
            Ok(ShardLogEntry::Flushed { through, version }) => {
                self.apply_flushed(&mut state, FlushPosition { through, version });
                v1::AppendReply::default()
            }
            Ok(ShardLogEntry::GuestListed { term: listed_in, tenant }) => {
                state.listed_guests.extend((listed_in == term).then_some(tenant));
                v1::AppendReply::default()
            }
            Ok(ShardLogEntry::GuestsKept(kept)) => {
                state.listed_guests = kept.into_iter().filter(|tenant| state.listed_guests.contains(tenant)).collect();
                v1::AppendReply::default()
            }
            Err(error) => {
                tracing::error!(shard = %self.id, index, %error, "cannot decode a log entry");
                v1::AppendReply::default()
            }
        };
        state.applied_entries.finish_entry(index);
        state.applied = state.applied.max(index);
        self.freeze_if_full(&mut state, index);
        reply
    }

    /// Updates the memory count after entry `index` was applied, and freezes the head if it has enough rows for a
    /// segment.
    fn freeze_if_full(&self, state: &mut ShardState, index: u64) {
        let stats = self.update_memory(state);
        if self.flush.fills_segment(&stats) {
            state.freeze(index);
        }
    }

    fn apply_batches(
        &self,
        state: &mut ShardState,
        index: u64,
        entry: &Bytes,
        batches: &[ShardBatch],
        handle: Option<journal::EntryHandle>,
    ) -> v1::AppendReply {
        if batches.is_empty() {
            state.freeze_if_any(index);
        }

        let routes = ShardLogEntry::read_routes(entry);
        let mut outcomes = Vec::with_capacity(batches.len());
        for (n, batch) in batches.iter().enumerate() {
            let mut outcome = v1::Outcome::default();
            if !state.recent_batches.add(index, batch.header.id) {
                outcome.repeated_batch = true;
                state.repeated_batches.insert((index, n));
            } else if let Some(route) = routes.get(n).and_then(|route| TenantRoute::decode(route)) {
                // Also if the catalog has the rows, so that all leaders agree on the route.
                state.unflushed_routes.insert(batch.header.tenant.clone(), (index, route));
            }

            if !outcome.repeated_batch && index > state.flushed.through {
                let start = batch.payload.as_ptr() as usize - entry.as_ptr() as usize;
                let location = PayloadLocation { entry: handle.clone(), range: start..start + batch.payload.len() };
                let decoded = model::lock(&self.decoded).remove(&batch.header.id);
                state.oldest_arrival.get_or_insert_with(Instant::now);
                state.applied_entries.add_batch(index, batch.header.tenant.clone(), batch.header.times);
                state.rows_through = index;
                state.tenants.insert(batch.header.tenant.clone(), index);
                if let Err(error) = state.apply_batch(index, batch, decoded, location) {
                    // The distributor has checked the batch, so this is a bug. Report it and keep the other batches.
                    tracing::error!(shard = %self.id, index, %error, "cannot apply a logged batch");
                    let text = error.to_string();
                    outcome.refused.push(v1::Refusal { text, rows: batch.header.rows, reason: String::new() });
                }
            }
            outcomes.push(outcome);
        }
        v1::AppendReply { outcomes }
    }

    fn apply_flushed(&self, state: &mut ShardState, flushed: FlushPosition) {
        state.unflushed_routes.retain(|_, (index, _)| *index > flushed.through);
        if flushed.through <= state.flushed.through {
            return;
        }
        state.flushed = flushed;
        state.tenants.retain(|_, index| *index > flushed.through);
        state.applied_entries.drop_through(flushed.through);
        state.repeated_batches = state.repeated_batches.split_off(&(flushed.through + 1, 0));
        self.flushed_through.send_replace(flushed.through);
        let gone = state.frozen.partition_point(|frozen| frozen.through <= flushed.through);
        if state.frozen.drain(..gone).next_back().is_some_and(|frozen| frozen.through == flushed.through) {
            state.head.drop_frozen(flushed.through);
        } else {
            // Another leader's flush ended at a different index than this node's frozen rows.
            self.rebuild_head(state);
        }
    }

    /// Whether the head has failed to read a lost entry, or is incomplete. Does not wait for a busy shard.
    pub fn needs_head_repair(&self) -> bool {
        let (Ok(group), Ok(state)) = (self.group(), self.state.try_lock()) else { return false };
        let is_in_head = |index: &u64| *index > state.flushed.through && !state.omitted_entries.contains(index);
        let misses_entry =
            group.damage().entries.iter().any(|(index, entry)| entry.is_lost && entry.is_needed && is_in_head(index));
        state.is_serving && (misses_entry || state.rebuild_failure.is_some())
    }

    /// Rebuilds the head without lost entries. It serves again when their loss is recorded. Blocks.
    pub fn repair_head(&self) {
        let mut state = self.lock();
        if state.is_serving {
            self.rebuild_head(&mut state);
            if state.unrecorded_entries.is_empty() {
                self.flush_requested.notify_one();
            }
        }
    }

    fn rebuild_head(&self, state: &mut ShardState) {
        state.rebuild_failure = self.replay_into_new_head(state).err().map(|error| error.to_string());
        if state.is_serving {
            state.head.begin_serving();
        }
        if let Some(error) = &state.rebuild_failure {
            tracing::error!(shard = %self.id, error, "cannot rebuild the head from the log; will retry");
        }
    }

    /// Skips lost entries, and batches that were repeats when they were applied.
    fn replay_into_new_head(&self, state: &mut ShardState) -> Result<(), IngesterError> {
        state.head = self.new_head();
        state.frozen.clear();
        state.active_row_bytes.clear();
        state.oldest_arrival = None;
        let group = self.group()?;
        let damage = group.damage();
        let mut rows_through = state.flushed.through;

        for index in state.flushed.through + 1..=state.applied {
            if damage.entries.get(&index).is_some_and(|entry| entry.is_lost) {
                state.omit_entry(index);
                state.recent_batches.forget(index);
                continue;
            }
            let Some(handle) = group.locate_entry(index) else { continue };
            let unreadable = |why: String| IngesterError::LogEntry { shard: self.id, index, why };
            let data = handle.read().map_err(|e| unreadable(e.to_string()))?;
            // Raft's own entries have no data.
            if data.is_empty() {
                continue;
            }
            let Ok(ShardLogEntry::Batches(batches)) = ShardLogEntry::decode(data.clone()) else { continue };
            if batches.is_empty() {
                state.freeze_if_any(index);
            }
            for (n, batch) in batches.iter().enumerate() {
                if state.repeated_batches.contains(&(index, n)) {
                    continue;
                }
                let start = batch.payload.as_ptr() as usize - data.as_ptr() as usize;
                let location =
                    PayloadLocation { entry: Some(handle.clone()), range: start..start + batch.payload.len() };
                state.oldest_arrival.get_or_insert_with(Instant::now);
                rows_through = index;
                state.tenants.insert(batch.header.tenant.clone(), index);
                state.apply_batch(index, batch, None, location)?;
            }
            self.freeze_if_full(state, index);
        }
        state.rows_through = rows_through;
        Ok(())
    }
}
