//! Verifies merged blocks before their inputs are deleted, and rebuilds those that are damaged or missing.

use crate::error::CompactorError;
use crate::lease::{self, LeaseResult};
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use catalog::{Catalog, MergeInputs, MergeRecord};
use integrity::{IntegrityError, LoadedObject};
use model::TenantId;
use node::WorkKind;

/// The result of verifying the blocks of one merge.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct RepairResult {
    /// Some blocks were damaged. Rebuilt blocks are verified the next time.
    pub is_damaged: bool,
    pub rebuilt_blocks: u64,
    /// Some blocks cannot be rebuilt, because their inputs are damaged too.
    pub is_unrecoverable: bool,
}

impl BlockMerger {
    /// Reads the blocks of a merge, and rebuilds damaged ones from the inputs of the merge.
    pub async fn repair_blocks(&self, catalog: &Catalog, record: &MergeRecord) -> Result<RepairResult, CompactorError> {
        let mut found = RepairResult::default();
        for (tenant, names) in &record.blocks {
            if self.are_intact(names).await? {
                continue;
            }
            found.is_damaged = true;
            match self.rebuild_blocks(catalog, record, tenant, names).await {
                Ok(blocks) => found.rebuilt_blocks += blocks as u64,
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => {
                    tracing::error!(%tenant, blocks = ?names, %error, "damaged blocks cannot be rebuilt, keeping their inputs");
                    found.is_unrecoverable = true;
                }
            }
        }
        Ok(found)
    }

    async fn are_intact(&self, names: &[String]) -> Result<bool, CompactorError> {
        for name in names {
            let why = match self.store.get(name).await {
                Ok(data) => {
                    let object = LoadedObject { name: name.clone(), data };
                    let name = name.clone();
                    let signals = self.signals.clone();
                    let verify = move || integrity::verify_object(object, Some(&name), &signals);
                    match self.compute.run(WorkKind::Compactions, verify).await {
                        Err(IntegrityError::UnknownSignal(error)) => return Err(CompactorError::UnknownSignal(error)),
                        verified => verified.err().map(|error| error.to_string()),
                    }
                }
                Err(error @ objects::ObjectStorageError::NotFound { .. }) => Some(error.to_string()),
                Err(error) => return Err(error.into()),
            };
            if let Some(why) = why {
                tracing::error!(block = name, why, "damaged block found");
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
        let lease = match lease::acquire_merge_lease(&self.control, self.settings.lease, names.to_vec()).await? {
            LeaseResult::Acquired(lease) => lease,
            LeaseResult::HeldByOther(_) | LeaseResult::InputsGone { .. } => return Ok(0),
        };
        let job = MergeJob { signal, inputs, due, sources: Some(record.of.clone()) };
        let done = lease.run_while_held(self.run_job(&job, &lease)).await?;
        tracing::warn!(%tenant, damaged = ?names, blocks = done.blocks, rows = done.rows, "damaged blocks rebuilt");
        Ok(done.blocks)
    }
}
