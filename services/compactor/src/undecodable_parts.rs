//! Keeps the parts whose checksums are right, but which this program cannot decode.
//!
//! A merge would drop their rows. So when their object is rewritten, each becomes a block of its own, byte for byte.
//!
//! No format can take single rows out of such a part. A delete request that may select some therefore stays open, and
//! hides them, until a release can decode the part.

use crate::error::CompactorError;
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use block::{MemorySections, TenantPart};
use control::deletes::DeleteRequest;
use integrity::PartFinding;
use model::TenantId;
use node::WorkKind;
use std::sync::Arc;

pub struct CarriedPart {
    pub part: TenantPart,
    /// The due delete requests that select none of its rows. The others wait.
    pub without: Vec<Arc<DeleteRequest>>,
}

impl BlockMerger {
    /// Returns the tenant's part of a job's damaged input, if it has undecodable rows that must stay.
    ///
    /// Their tenant's retention or deletion ends them. They outlive a shorter retention and a delete request, because
    /// they may include rows that these do not select. Only an operator can give them up for a request.
    pub async fn find_part_to_carry(
        &self,
        job: &MergeJob,
        tenant: &TenantId,
    ) -> Result<Option<CarriedPart>, CompactorError> {
        let Some(damaged) = &job.damaged else { return Ok(None) };
        let Some(finding) = damaged.undecodable_parts().find(|finding| finding.tenant == *tenant) else {
            return Ok(None);
        };
        if have_all_rows_ended(job, finding) {
            return Ok(None);
        }

        let part = self.damaged.copy_part(damaged, tenant).await?;
        let mut without = Vec::new();
        for request in job.due.requests_for(&job.inputs, job.signal, tenant) {
            if !self.may_have_deleted_rows(job, &part, &request).await? {
                without.push(request);
            } else if self.settings.accepted_losses.contains(&finding.object) {
                return Ok(None);
            }
        }
        Ok(Some(CarriedPart { part, without }))
    }

    async fn may_have_deleted_rows(
        &self,
        job: &MergeJob,
        part: &TenantPart,
        request: &Arc<DeleteRequest>,
    ) -> Result<bool, CompactorError> {
        // An index may have ruled out more than a search can. A repair reads other objects than its inputs.
        if job.sources.is_none() && job.inputs.blocks.iter().any(|block| block.without.contains(&request.version)) {
            return Ok(false);
        }

        let signal = self.signals.get(job.signal).map_err(CompactorError::UnknownSignal)?.clone();
        let sections = Arc::new(MemorySections(part.sections.clone()));
        let requests = [request.clone()];
        let search = move || {
            let damage = signal.find_damage(sections.clone()).ok().flatten().unwrap_or_default();
            // The search fails if it needs the undecodable rows. It does not if their labels or times rule them out.
            signal.may_have_deleted_rows(damage.apply_corrections(sections), &requests).unwrap_or(true)
        };
        Ok(self.compute.run(WorkKind::Compactions, search).await)
    }
}

/// Whether the undecodable rows of a part have all expired, or their tenant is deleted.
pub fn have_all_rows_ended(job: &MergeJob, finding: &PartFinding) -> bool {
    let PartFinding { tenant, times, .. } = finding;
    let has_expired = !times.is_empty() && times.max < job.due.oldest_kept(tenant, job.signal);
    has_expired || job.due.requests_for(&job.inputs, job.signal, tenant).iter().any(|request| request.is_whole_tenant())
}
