//! Divides a tenant's rows in a view into encoded parts and remaining lines.

use super::{LogHeadView, VisibleBatches, selected_times};
use crate::error::LogStoreError;
use crate::head::{IndexedBatch, MIN_PART_COST, TenantBatches, read_cost};
use crate::selection::LineSelection;
use block::HeadPart;
use model::{TenantId, TimeRange};
use std::sync::Arc;

/// A query encodes batches without a part only if it would read at least one in this many of their bytes.
const MIN_SELECTED_FRACTION: u64 = 4;
/// Those of a busy tenant are encoded soon anyway, so a query encodes them only if it would parse one in this many of
/// their rows.
const MIN_PARSED_FRACTION: u64 = 2;
/// Encoders that keep up leave no more full row groups than this without a part.
const MAX_USUAL_GROUPS: u64 = 2;
/// Searching lines for a text is far quicker than encoding them. But searches of a backlog take turns and give way to the
/// encoders, so several searches of a larger one take longer than waiting.
const MAX_SEARCHED_GROUPS: u64 = 8;
/// A text is frequent if the newest batches of this size have it in so many lines. Reading them takes milliseconds.
const TEXT_SAMPLE_BYTES: u64 = 2 << 20;
const MIN_FREQUENT_LINES: usize = 4;

impl LogHeadView {
    /// Returns the log index at which the tenant's backlog begins, if a query would parse so much of it that the
    /// encoders are done about as soon.
    pub fn find_backlog(&self, tenant: &TenantId, selection: &LineSelection) -> Option<u64> {
        let mut first_index = None;
        let mut total_bytes = 0;
        let mut selected_bytes = 0;
        for batches in self.generations.iter().filter_map(|generation| generation.batches(tenant)) {
            let backlog = batches.backlog();
            if backlog.is_empty() {
                continue;
            }
            let wanted = Vec::from_iter(batches.streams.all_labels().iter().map(|labels| selection.matches(labels)));
            let end = self.visible_end(&batches);
            for batch in
                backlog.iter().flat_map(|group| batches.slice(group.positions.start..group.positions.end.min(end)))
            {
                first_index.get_or_insert(batch.index);
                total_bytes += u64::from(batch.body_len);
                if !selected_times(batch, &wanted, selection.range).is_empty() {
                    selected_bytes += u64::from(batch.body_len);
                }
            }
        }

        // A view with an end is that of a query which has begun to wait.
        let may_search = !selection.contains.is_empty() && self.last_index.is_none();
        let groups = if may_search { MAX_SEARCHED_GROUPS } else { MAX_USUAL_GROUPS };
        let usual_bytes = self.encoder.settings.row_group.0.saturating_mul(groups);
        if selected_bytes > usual_bytes.max(total_bytes / MIN_SELECTED_FRACTION) { first_index } else { None }
    }

    /// Like `find_backlog`, for a search that ends at its limit. Only one for a rare text would read all lines.
    pub fn find_searched_backlog(&self, tenant: &TenantId, selection: &LineSelection) -> Option<u64> {
        if selection.contains.is_empty() {
            return None;
        }
        let first_index = self.find_backlog(tenant, selection)?;
        if self.last_index.is_none() && self.has_frequent_text(tenant, selection) { None } else { Some(first_index) }
    }

    fn has_frequent_text(&self, tenant: &TenantId, selection: &LineSelection) -> bool {
        let mut sample = self.select(tenant, selection, None);
        let mut bytes = 0;
        let newest = sample.pending.drain(..).rev().take_while(|pending| {
            let has_room = bytes < TEXT_SAMPLE_BYTES;
            bytes += u64::from(pending.batch.body_len);
            has_room
        });
        sample.pending = newest.collect();
        sample.is_backlog = false;
        // The search itself reports a batch that cannot be read.
        sample.flatten().map(|page| page.len()).sum::<usize>() >= MIN_FREQUENT_LINES
    }

    /// Prepares a query that evaluates all selected lines: encodes those without a part, if that pays. Blocks.
    ///
    /// # Errors
    /// A batch cannot be read or encoded. The view still has all rows.
    pub fn encode_selected(&self, tenant: &TenantId, selection: &LineSelection) -> Result<(), LogStoreError> {
        // This begins with the newest batches, which a shortened view leaves out.
        if self.last_index.is_some() {
            return Ok(());
        }
        let mut spent = 0;
        for batches in self.generations.iter().rev().filter_map(|generation| generation.batches(tenant)) {
            if self.is_worth_encoding(&batches, selection) {
                self.encoder.encode_for_query(&batches, &mut spent)?;
            }
        }
        Ok(())
    }

    /// Returns the tenant's parts in the order of the log, and a view of its other rows, which is valid for this tenant
    /// only. The parts are leased from the pool. They may include rows that arrived after the view was taken.
    pub fn split_parts(&self, tenant: &TenantId) -> (Vec<Arc<HeadPart>>, LogHeadView) {
        let mut parts = Vec::new();
        let mut part_starts = Vec::new();
        let mut remaining = vec![Vec::new(); self.generations.len()];
        for (generation, remaining) in self.generations.iter().zip(&mut remaining) {
            let Some(batches) = generation.batches(tenant) else { continue };
            let end = self.visible_end(&batches);
            let mut progress = batches.progress();
            for encoded in progress.parts.iter().filter(|encoded| encoded.positions.start < end) {
                parts.push(encoded.part.clone());
                part_starts.push(batches.get(encoded.positions.start).sequence);
            }
            *remaining = progress.parts.gaps(0..end);
            if remaining.iter().any(|gap| batches.read_cost(gap.clone()) >= MIN_PART_COST) {
                progress.pending_read_at.get_or_insert(self.tick);
            }
        }
        self.encoder.pool.lease(&parts);
        (parts, LogHeadView { remaining: Some(remaining), part_starts, ..self.clone() })
    }

    /// Whether a selection needs so much of the batches without a part that encoding all of them pays.
    fn is_worth_encoding(&self, batches: &TenantBatches, selection: &LineSelection) -> bool {
        let positions = batches.progress().parts.gaps(0..batches.len());
        let total_cost: u64 = positions.iter().map(|gap| batches.read_cost(gap.clone())).sum();
        if total_cost < MIN_PART_COST {
            return false;
        }
        let wanted: Vec<bool> = batches.streams.all_labels().iter().map(|labels| selection.matches(labels)).collect();
        let pending = VisibleBatches { batches: batches.clone(), positions };
        if batches.is_busy(self.tick, &self.encoder.settings) {
            let parses_lines = selection.needs_lines && selection.contains.is_empty();
            let streams = pending.overlapping(selection.range).flat_map(|batch| &batch.streams);
            let selected: u64 = streams.filter(|own| wanted[own.stream as usize]).map(|own| u64::from(own.rows)).sum();
            let total: u64 = pending.overlapping(TimeRange::ALL).map(|batch| u64::from(batch.rows)).sum();
            return parses_lines && selected * MIN_PARSED_FRACTION >= total;
        }
        let is_read = |batch: &&IndexedBatch| !selected_times(batch, &wanted, selection.range).is_empty();
        pending.overlapping(selection.range).filter(is_read).map(read_cost).sum::<u64>() * MIN_SELECTED_FRACTION
            >= total_cost
    }
}
