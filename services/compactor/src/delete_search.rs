//! Searches a block for the rows of delete requests, so that it is rewritten only if it has some.

use crate::buffered_object::BufferedObject;
use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use block::SegmentReader;
use control::catalog::{CatalogCommand, CatalogReply};
use node::WorkKind;
use signals::SignalError;

impl BlockMerger {
    /// Records in the catalog that a job has no rows to delete, and returns the new version. `None` if it must run.
    pub async fn mark_if_unaffected(&self, job: &MergeJob, lease: &HeldLease) -> Result<Option<u64>, CompactorError> {
        let Some(block) = job.single_block() else { return Ok(None) };
        let requests = job.due.requests_to_search(block);
        if requests.is_empty() {
            return Ok(None);
        }

        let versions = requests.iter().map(|request| request.version).collect();
        let signal = self.signals.get(job.signal).map_err(CompactorError::UnknownSignal)?.clone();
        let object = BufferedObject::new(self.store.object(&block.name), block.bytes);
        let tenant = block.tenant.clone();
        let search = move || -> Result<bool, SignalError> {
            let sections = SegmentReader::open(object)?.tenant_sections(&tenant);
            sections.map_or(Ok(true), |sections| signal.may_have_deleted_rows(sections, &requests))
        };
        // The merge meets the same errors, and handles them.
        if self.compute.run(WorkKind::Compactions, search).await.unwrap_or(true) {
            return Ok(None);
        }

        let mark = CatalogCommand::MarkUnaffected { epoch: lease.epoch, block: block.name.clone(), requests: versions };
        match self.control.propose(&mark).await? {
            CatalogReply::Done { version } => Ok(Some(version)),
            // Some members do not know the command yet.
            CatalogReply::Refused { .. } => Ok(None),
            _ => Err(CompactorError::LeaseLost { epoch: lease.epoch }),
        }
    }
}
