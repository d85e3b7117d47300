//! Verifies merged blocks before their inputs are deleted, and rebuilds those that are damaged or missing.

use crate::error::CompactorError;
use crate::lease::{self, LeaseResult};
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use control::catalog::{Catalog, MergeInputs, MergeRecord};
use integrity::carried_block::is_carried_block;
use integrity::loss_marker::is_loss_marker;
use integrity::{PartCondition, PartFinding};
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

    /// Whether the only input has rows that its loss marker or carried block lacks: it was restored, or an earlier release
    /// has taken undecodable rows for damage. The janitor would delete that object next.
    async fn is_loss_restored(
        &self,
        catalog: &Catalog,
        record: &MergeRecord,
        tenant: &TenantId,
        names: &[String],
    ) -> Result<bool, CompactorError> {
        let block = names.iter().find(|name| stands_for_unreadable_rows(name)).and_then(|name| catalog.block(name));
        let (Some(block), [input]) = (block, &record.of[..]) else { return Ok(false) };
        let Some(source) = self.examine_part(input, tenant).await? else { return Ok(false) };
        let result = self.examine_part(&block.name, tenant).await?;
        let has_deletes = is_loss_marker(&block.name) && !block.without.is_empty();
        Ok(has_more_rows(&source, result.as_ref(), has_deletes))
    }

    async fn examine_part(&self, name: &str, tenant: &TenantId) -> Result<Option<PartFinding>, CompactorError> {
        Ok(self.damaged.examine_unlisted(name, tenant).await?.and_then(|object| object.findings.into_iter().next()))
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
        // Otherwise the blocks may have rows that the input has lost since.
        let was_salvaged = names.iter().any(|name| stands_for_unreadable_rows(name));
        let damaged = damaged.filter(|input| was_salvaged || input.undecodable_parts().next().is_some()).map(Arc::new);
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

fn stands_for_unreadable_rows(name: &str) -> bool {
    is_loss_marker(name) || is_carried_block(name)
}

/// Whether rewriting `source` again would keep rows that its `result` lacks. That is `None` if it cannot be opened.
fn has_more_rows(source: &PartFinding, result: Option<&PartFinding>, has_deletes: bool) -> bool {
    let kept = result.map_or(PartCondition::Lost, |result| result.condition);
    match source.condition {
        PartCondition::Intact | PartCondition::Repairable => kept.lacks_bytes(),
        // Undecodable rows that were given up for a delete request must not return.
        PartCondition::Undecodable => !has_deletes && kept.lacks_bytes(),
        PartCondition::DamagedAndUndecodable => !has_deletes && kept == PartCondition::Lost,
        PartCondition::Damaged => {
            result.is_some_and(|result| kept == PartCondition::Lost && source.unreadable_rows < result.unreadable_rows)
        }
        PartCondition::Missing | PartCondition::Lost => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use PartCondition::{Damaged, DamagedAndUndecodable, Intact, Lost, Repairable, Undecodable};
    use model::{Signal, TimeRange};

    fn finding((condition, unreadable_rows): (PartCondition, u64)) -> PartFinding {
        let tenant = TenantId::anonymous();
        let times = TimeRange::ALL;
        PartFinding { object: String::new(), tenant, signal: Signal::Logs, condition, unreadable_rows, times }
    }

    #[test]
    fn a_source_is_rewritten_again_only_if_that_keeps_more_rows() {
        for (source, result, has_deletes, expected) in [
            ((Intact, 0), (Lost, 9), true, true),
            ((Repairable, 0), (Lost, 9), false, true),
            ((Damaged, 4), (Lost, 9), false, true),
            ((Damaged, 9), (Lost, 9), false, false),
            ((Undecodable, 9), (Lost, 9), false, true),
            ((Undecodable, 9), (Lost, 9), true, false),
            ((Undecodable, 4), (DamagedAndUndecodable, 9), false, true),
            ((Undecodable, 9), (Undecodable, 9), false, false),
            ((DamagedAndUndecodable, 9), (Lost, 9), false, true),
            ((DamagedAndUndecodable, 9), (DamagedAndUndecodable, 9), false, false),
            ((Intact, 0), (Intact, 0), false, false),
        ] {
            let found = has_more_rows(&finding(source), Some(&finding(result)), has_deletes);
            assert_eq!(found, expected, "{source:?} and {result:?}");
        }
    }
}
