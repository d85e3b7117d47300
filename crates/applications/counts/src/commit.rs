//! Stores what the steps of counts have computed.

use crate::blocks::layout::{BlockLayout, PartitionRewrite, SliceRewrite, list_slices};
use crate::blocks::partition_task::PartitionTask;
use crate::blocks::partition_writer::{BlockIdentity, read_series};
use crate::blocks::series_limit::IntervalRoom;
use crate::damaged_blocks::drop_superseded_blocks;
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::step_context::{StepContext, StepResult};
use control::catalog::counts::{CountChange, CountCommand, IncompleteCause, MAX_INCOMPLETE_RANGES};
use control::catalog::{BlockEntry, Catalog, CatalogReply};
use model::{Signal, TenantId, TimeRange};
use std::collections::BTreeSet;

/// Beyond this, intervals between them count as former too. That costs only needless recounts.
const MAX_FORMER_RANGES: usize = 256;

impl CountKeeper {
    /// Writes the blocks of a step, and commits them with its progress. Returns how many samples they have. A failure
    /// leaves only unlisted objects, which the janitor deletes.
    pub(crate) async fn commit(&self, context: &StepContext, result: StepResult) -> Result<u64, CountError> {
        let StepContext { tenant, name, catalog, limits, .. } = context;
        let StepResult { mut progress, sources, change: samples, is_last, .. } = result;
        let layout = BlockLayout::new(&limits.retention);
        let slices = list_slices(catalog, tenant, name);
        progress.recount.supersede_damaged(&samples.cleared);
        let removed = drop_superseded_blocks(catalog, &mut progress);
        progress.recount.former.coarsen(MAX_FORMER_RANGES);
        progress.recount.maybe_too_high.coarsen(MAX_INCOMPLETE_RANGES);
        progress.recount.changed.coarsen(MAX_INCOMPLETE_RANGES);

        let revision = context.progress().map(|before| before.revision);
        let name = name.clone();
        let mut change = CountChange {
            name,
            revision,
            fork_count: catalog.fork_count(),
            progress,
            is_last,
            sources,
            removed,
            added: Vec::new(),
            epoch: None,
        };
        let mut partitions = Vec::new();
        let now_ms = context.now_ms;
        for mut slice in self.run_on_pool(move || layout.assign_to_slices(slices, samples, now_ms)).await {
            let limited = self.limit_series(context, &mut slice).await;
            for time_ms in self.report_if_lost(limited, &slice.slice.blocks).await? {
                change.progress.mark_incomplete(TimeRange::new(time_ms, time_ms), IncompleteCause::SeriesLimit);
            }
            partitions.extend(self.run_on_pool(move || layout.assign_to_partitions(slice)).await);
        }
        if !partitions.is_empty() {
            self.write_partitions(context, partitions, &mut change).await?;
        }

        let written = change.added.iter().map(|block| block.rows).sum();
        fail::fail_point!("counts::before_commit");
        self.propose(tenant, CountCommand::Commit(Box::new(change))).await?;
        fail::fail_point!("counts::after_commit");
        Ok(written)
    }

    /// Uploads the blocks, and adds them to `change`.
    async fn write_partitions(
        &self,
        context: &StepContext,
        partitions: Vec<PartitionRewrite>,
        change: &mut CountChange,
    ) -> Result<(), CountError> {
        let StepContext { tenant, name, catalog, .. } = context;
        let epoch = self.begin_write(context).await?;
        let interval_ms = change.progress.definition.interval_ms;

        let mut removed = BTreeSet::new();
        let mut free_of_requests = Vec::new();
        let mut tasks = Vec::new();
        for (rewrite, serial) in partitions.into_iter().zip(0..) {
            removed.extend(rewrite.inputs.iter().map(|block| block.entry.name.clone()));
            free_of_requests.push(requests_without_samples(catalog, tenant, &rewrite));
            let identity = BlockIdentity { tenant: tenant.clone(), count: name.clone(), interval_ms, epoch, serial };
            tasks.push(PartitionTask { identity, rewrite });
        }

        for (entry, without) in self.write_blocks(tasks).await?.into_iter().zip(free_of_requests) {
            change.added.extend(entry.map(|entry| BlockEntry { without, ..entry }));
        }
        change.removed.extend(removed);
        change.epoch = Some(epoch);
        Ok(())
    }

    /// Returns the times at which series were left out.
    async fn limit_series(
        &self,
        context: &StepContext,
        rewrite: &mut SliceRewrite,
    ) -> Result<BTreeSet<i64>, CountError> {
        let max_series = context.limits.rules.max_exact_series;
        let Some(mut limit) = node::run_blocking(|| IntervalRoom::new(rewrite, max_series)) else {
            return Ok(BTreeSet::new());
        };
        for block in &rewrite.slice.blocks {
            let object = self.load_block(block).await?;
            let tenant = context.tenant.clone();
            let add_block = move || -> Result<IntervalRoom, CountError> {
                limit.add_stored(read_series(&tenant, vec![object])?)?;
                Ok(limit)
            };
            limit = self.run_on_pool(add_block).await?;
        }
        Ok(node::run_blocking(|| limit.drop_excess(&mut rewrite.samples)))
    }

    async fn begin_write(&self, context: &StepContext) -> Result<u64, CountError> {
        let StepContext { tenant, name, catalog, .. } = context;
        let command = if catalog.tenant_counts(tenant).is_some_and(|counts| counts.allows_several_writers) {
            let revision = context.progress().map(|progress| progress.revision);
            CountCommand::BeginCountWrite { name: name.clone(), revision }
        } else {
            CountCommand::BeginWrite
        };
        match self.propose(tenant, command).await? {
            CatalogReply::Writing { epoch } => Ok(epoch),
            other => Err(CountError::Refused(format!("{other:?}"))),
        }
    }
}

/// Returns the open requests of which a new block has no samples. A compactor would otherwise have to search the block
/// again after each step, and might never finish.
fn requests_without_samples(catalog: &Catalog, tenant: &TenantId, rewrite: &PartitionRewrite) -> Vec<u64> {
    let mut versions = Vec::new();
    for request in catalog.deletes().tenant_requests(tenant) {
        let is_free =
            |own: &BlockEntry| own.without.contains(&request.version) || !own.has_rows(tenant, request.range());
        if request.is_open()
            && request.signal == Signal::Metrics
            && rewrite.inputs.iter().all(|block| is_free(&block.entry))
            && !rewrite.samples.iter().any(|sample| request.range().contains(sample.time_ms))
        {
            versions.push(request.version);
        }
    }
    versions
}
