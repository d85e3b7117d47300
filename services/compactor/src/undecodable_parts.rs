//! Keeps the parts whose checksums are right, but which this program cannot decode.
//!
//! A merge would drop their rows. So when their object is rewritten, each becomes a block of its own, byte for byte.

use crate::error::CompactorError;
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use block::{MemorySections, TenantPart};
use model::TenantId;
use node::WorkKind;
use std::sync::Arc;

impl BlockMerger {
    /// Returns the tenant's part of a job's damaged input, if it has undecodable rows that must stay.
    ///
    /// Only their tenant's retention or delete request ends them. They outlive a shorter retention, because they may
    /// include rows that it does not select.
    pub async fn find_part_to_carry(
        &self,
        job: &MergeJob,
        tenant: &TenantId,
    ) -> Result<Option<TenantPart>, CompactorError> {
        let Some(damaged) = &job.damaged else { return Ok(None) };
        let Some(finding) = damaged.undecodable_parts().find(|finding| finding.tenant == *tenant) else {
            return Ok(None);
        };
        let has_expired = !finding.times.is_empty() && finding.times.max < job.due.oldest_kept(tenant, job.signal);
        if has_expired {
            return Ok(None);
        }

        let part = self.damaged.copy_part(damaged, tenant).await?;
        Ok(if self.may_have_deleted_rows(job, &part).await? { None } else { Some(part) })
    }

    async fn may_have_deleted_rows(&self, job: &MergeJob, part: &TenantPart) -> Result<bool, CompactorError> {
        let requests = job.due.requests_for(&job.inputs, job.signal, &part.tenant);
        if requests.is_empty() {
            return Ok(false);
        }
        if requests.iter().any(|request| request.query.is_empty()) {
            return Ok(true);
        }

        let signal = self.signals.get(job.signal).map_err(CompactorError::UnknownSignal)?.clone();
        let sections = Arc::new(MemorySections(part.sections.clone()));
        let search = move || {
            let damage = signal.find_damage(sections.clone()).ok().flatten().unwrap_or_default();
            // The search fails if it needs the undecodable rows. It does not if their labels or times rule them out.
            signal.may_have_deleted_rows(damage.apply_corrections(sections), &requests).unwrap_or(true)
        };
        Ok(self.compute.run(WorkKind::Compactions, search).await)
    }
}
