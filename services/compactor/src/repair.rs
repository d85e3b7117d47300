//! Verifies merged blocks before their inputs are deleted, and rebuilds those that are damaged or missing.

use crate::error::CompactorError;
use crate::lease::{self, LeaseResult};
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use control::catalog::{Catalog, MergeInputs, MergeRecord};
use integrity::PartCondition;
use integrity::loss_marker::is_loss_marker;
use model::TenantId;
use std::sync::Arc;

/// The result of verifying a tenant's blocks of one merge.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct RepairResult {
    /// Some blocks were damaged. Rebuilt blocks are verified the next time.
    pub is_damaged: bool,
    pub rebuilt_blocks: u64,
    /// Some blocks cannot be rebuilt, because their inputs are damaged too.
    pub is_unrecoverable: bool,
}

impl BlockMerger {
    /// Reads a tenant's blocks of a merge, and rebuilds damaged ones from the inputs of the merge.
    pub async fn repair_blocks(
        &self,
        catalog: &Catalog,
        record: &MergeRecord,
        tenant: &TenantId,
    ) -> Result<RepairResult, CompactorError> {
        let mut found = RepairResult::default();
        let Some(names) = record.blocks.get(tenant) else { return Ok(found) };
        if self.are_intact(names).await? && !self.is_loss_restored(catalog, record, tenant, names).await? {
            return Ok(found);
        }

        found.is_damaged = true;
        match self.rebuild_blocks(catalog, record, tenant, names).await {
            Ok(blocks) => found.rebuilt_blocks = blocks as u64,
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => {
                tracing::error!(%tenant, blocks = ?names, %error, "damaged blocks cannot be rebuilt, keeping their inputs");
                found.is_unrecoverable = true;
            }
        }
        Ok(found)
    }

    /// Whether the blocks include a loss marker for rows whose bytes are intact: the object was restored, or an earlier
    /// release has taken undecodable rows for damage. The janitor would delete that object next.
    async fn is_loss_restored(
        &self,
        catalog: &Catalog,
        record: &MergeRecord,
        tenant: &TenantId,
        names: &[String],
    ) -> Result<bool, CompactorError> {
        let marker = names.iter().find(|name| is_loss_marker(name)).and_then(|name| catalog.block(name));
        let (Some(marker), [input]) = (marker, &record.of[..]) else { return Ok(false) };
        let Some(object) = self.damaged.examine_unlisted(input, tenant).await? else { return Ok(false) };
        Ok(object.findings.iter().any(|finding| match finding.condition {
            PartCondition::Intact => true,
            // A delete request of the tenant ends such rows.
            PartCondition::Undecodable => marker.without.is_empty(),
            _ => false,
        }))
    }

    async fn are_intact(&self, names: &[String]) -> Result<bool, CompactorError> {
        for name in names {
            if !is_loss_marker(name) && !self.damaged.verify(name).await? {
                tracing::error!(block = name, "damaged block found");
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the number of rebuilt blocks, which is 0 if another compactor merges them.
    async fn rebuild_blocks(
        &self,
        catalog: &Catalog,
        record: &MergeRecord,
        tenant: &TenantId,
        names: &[String],
    ) -> Result<usize, CompactorError> {
        let gone = |_| CompactorError::InputsGone { version: catalog.version() };
        let inputs = MergeInputs::from_names(catalog, names).map_err(gone)?;
        let Some(signal) = inputs.signals().into_iter().next() else { return Ok(0) };
        let due = self.due_deletes(catalog).await?;
        let damaged = match &record.of[..] {
            [input] => self.damaged.examine_unlisted(input, tenant).await?,
            _ => None,
        };
        let damaged = damaged.filter(|input| input.undecodable_parts().next().is_some()).map(Arc::new);
        let lease = match lease::acquire_merge_lease(&self.control, self.settings.lease, names.to_vec()).await? {
            LeaseResult::Acquired(lease) => lease,
            LeaseResult::HeldByOther(_) | LeaseResult::InputsGone { .. } => return Ok(0),
        };
        let job = MergeJob { signal, inputs, due, sources: Some(record.of.clone()), damaged };
        let done = lease.run_while_held(self.run_job(&job, &lease)).await?;
        tracing::warn!(%tenant, damaged = ?names, blocks = done.blocks, rows = done.rows, "damaged blocks rebuilt");
        Ok(done.blocks)
    }
}
