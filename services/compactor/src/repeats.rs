//! Settles parts of logs: finds which of their lines repeat earlier ones, once for all queries and merges.
//!
//! `planner` selects the parts, and the loop of short derived jobs runs the comparisons.

mod chunk_cache;
mod planner;

pub use chunk_cache::ChunkCache;
pub use planner::{ComparisonJob, list_unsettled};

use crate::error::CompactorError;
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use block::{ObjectSource, SegmentReader};
use control::catalog::repeats::{FoundRepeats, PartRepeats};
use control::catalog::{Catalog, CatalogCommand, CatalogReply};
use logs::repeats::{ComparedPart, RunReadError, settle_parts};
use logs::{LogPartReader, LogStoreError, RepeatedRows};
use model::TenantId;
use node::WorkKind;
use std::collections::HashMap;

impl BlockMerger {
    /// Records the repeats of some parts. Returns the catalog version with them, and the number of repeated lines.
    pub async fn settle(&self, catalog: &Catalog, job: &ComparisonJob) -> Result<(u64, u64), CompactorError> {
        let found = self.find_repeats(catalog, job, WorkKind::DerivedObjects).await?;
        let mut parts = Vec::new();
        for (name, positions) in found {
            let raw_bytes = self.measure_repeats(catalog, &job.tenant, &name, positions.clone()).await?;
            parts.push((name, PartRepeats::new(&positions).with_raw_bytes(raw_bytes)));
        }
        let lines = parts.iter().map(|(_, repeats)| repeats.rows()).sum();

        let comparison = catalog.comparison_id(&job.tenant, &job.names);
        let found = FoundRepeats { tenant: job.tenant.clone(), comparison, parts };
        match self.control.propose(&CatalogCommand::RecordRepeats { found }).await? {
            CatalogReply::Done { version } => Ok((version, lines)),
            CatalogReply::Gone { version } => Err(CompactorError::InputsGone { version }),
            other => Err(CompactorError::Refused(format!("{other:?}"))),
        }
    }

    /// Returns the repeats of each input with rows of the tenant. Returns no list if the merge must keep all lines but
    /// those that its inputs share.
    pub async fn repeats_of_inputs(&self, catalog: &Catalog, job: &MergeJob, tenant: &TenantId) -> Vec<RepeatedRows> {
        let mut names = job.names();
        names.retain(|name| catalog.segment(name).is_none_or(|segment| segment.tenant(tenant).is_some()));
        let recorded: Option<Vec<_>> = names.iter().map(|name| catalog.repeats(tenant, name)).collect();
        let Some(recorded) = recorded.filter(|_| job.sources.is_none() && job.damaged.is_none()) else {
            return Vec::new();
        };

        // The second copy of a line is about to be destroyed, and the first may have been lost since the record was
        // made. So these few inputs are compared again, which reads each first copy.
        let repeating = names.iter().zip(recorded).filter(|(_, repeats)| repeats.rows() > 0);
        let again = ComparisonJob { tenant: tenant.clone(), names: repeating.map(|(name, _)| name.clone()).collect() };
        let mut found = HashMap::new();
        if !again.names.is_empty() {
            self.chunks.clear();
            match self.find_repeats(catalog, &again, WorkKind::Compactions).await {
                Ok(repeats) => found = repeats,
                // An unreadable neighbour must not stop the merges of all tenants.
                Err(error) => {
                    tracing::warn!(%tenant, %error, "a merge keeps repeated lines");
                    return Vec::new();
                }
            }
        }
        names.iter().map(|name| found.remove(name).unwrap_or_default()).collect()
    }

    /// Returns the bytes by which these lines have raised the tenant's usage.
    async fn measure_repeats(
        &self,
        catalog: &Catalog,
        tenant: &TenantId,
        name: &str,
        positions: RepeatedRows,
    ) -> Result<u64, CompactorError> {
        if positions.is_empty() {
            return Ok(0);
        }

        let object = self.chunks.open(self.store.object(name), catalog.object_bytes(name).unwrap_or(0));
        let tenant = tenant.clone();
        let measure = move || open_part(object, &tenant)?.without_repeats(positions).measure_repeats();
        let bytes = self.compute.run(WorkKind::DerivedObjects, measure).await.inspect_err(|_| self.chunks.clear());
        Ok(bytes.map_err(|source| RunReadError { object: name.to_owned(), source })?)
    }

    async fn find_repeats(
        &self,
        catalog: &Catalog,
        job: &ComparisonJob,
        kind: WorkKind,
    ) -> Result<HashMap<String, RepeatedRows>, CompactorError> {
        let mut parts = Vec::new();
        let mut objects = HashMap::new();
        for source in catalog.compared_sources(&job.tenant, &job.names) {
            let name = source.name.to_owned();
            let bytes = catalog.object_bytes(&name).unwrap_or(0);
            objects.insert(name.clone(), self.chunks.open(self.store.object(&name), bytes));
            parts.push(ComparedPart { is_wanted: job.names.contains(&name), name, times: source.times });
        }

        let tenant = job.tenant.clone();
        let open = move |name: &str| open_part(objects[name].clone(), &tenant);
        let row_group = self.settings.logs.row_group;
        let (found, parts) = self.compute.run(kind, move || (settle_parts(&parts, row_group, &open), parts)).await;

        // A damaged read must not be repeated from the cache.
        let found = found.inspect_err(|_| self.chunks.clear())?;
        let wanted = parts.into_iter().zip(found).filter(|(part, _)| part.is_wanted);
        Ok(wanted.map(|(part, positions)| (part.name, positions)).collect())
    }
}

fn open_part(object: impl ObjectSource + 'static, tenant: &TenantId) -> Result<LogPartReader, LogStoreError> {
    let sections = SegmentReader::open(object)?.tenant_sections(tenant);
    LogPartReader::open(sections.ok_or(LogStoreError::Corrupt { why: "it has no rows of the tenant" })?)
}
