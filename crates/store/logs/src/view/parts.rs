//! Divides a tenant's rows in a view into encoded parts and remaining lines.

use super::{LogHeadView, VisibleBatches, selected_times};
use crate::error::LogStoreError;
use crate::head::{MIN_PART_COST, TenantBatches, read_cost};
use crate::selection::LineSelection;
use block::HeadPart;
use model::TenantId;
use std::sync::Arc;

/// A query encodes batches without a part only if it would read at least one in this many of their bytes.
const MIN_SELECTED_FRACTION: u64 = 4;

impl LogHeadView {
    /// Prepares a query that evaluates all selected lines: encodes those without a part, unless they are few. Blocks.
    ///
    /// # Errors
    /// A batch cannot be read or encoded. The view still has all rows.
    pub fn encode_selected(&self, tenant: &TenantId, selection: &LineSelection) -> Result<(), LogStoreError> {
        let all = self.generations.iter().rev().filter_map(|generation| generation.batches(tenant));
        all.filter(|batches| reads_much(batches, selection))
            .try_for_each(|batches| self.encoder.encode_for_query(&batches))
    }

    /// Returns the tenant's parts in the order of the log, and a view of its other rows, which is valid for this tenant
    /// only. The parts are leased from the pool. They may include rows that arrived after the view was taken.
    pub fn split_parts(&self, tenant: &TenantId) -> (Vec<Arc<HeadPart>>, LogHeadView) {
        let mut parts = Vec::new();
        let mut remaining = vec![Vec::new(); self.generations.len()];
        for (generation, remaining) in self.generations.iter().zip(&mut remaining) {
            let Some(batches) = generation.batches(tenant) else { continue };
            let end = self.visible_end(&batches);
            let mut progress = batches.progress();
            let visible = progress.parts.iter().filter(|encoded| encoded.positions.start < end);
            parts.extend(visible.map(|encoded| encoded.part.clone()));
            *remaining = progress.parts.gaps(0..end);
            if remaining.iter().any(|gap| batches.read_cost(gap.clone()) >= MIN_PART_COST) {
                progress.pending_read_at.get_or_insert(self.tick);
            }
        }
        self.encoder.pool.lease(&parts);
        (parts, LogHeadView { remaining: Some(remaining), ..self.clone() })
    }
}

/// Whether a selection needs so many of the batches without a part that encoding all of them pays.
fn reads_much(batches: &TenantBatches, selection: &LineSelection) -> bool {
    let positions = batches.progress().parts.gaps(0..batches.len());
    let total: u64 = positions.iter().map(|gap| batches.read_cost(gap.clone())).sum();
    if total < MIN_PART_COST {
        return false;
    }
    let wanted: Vec<bool> = batches.streams.all_labels().iter().map(|labels| selection.matches(labels)).collect();
    let lines = VisibleBatches { batches: batches.clone(), positions };
    let selected =
        lines.overlapping(selection.range).filter(|batch| !selected_times(batch, &wanted, selection.range).is_empty());
    selected.map(read_cost).sum::<u64>() * MIN_SELECTED_FRACTION >= total
}
