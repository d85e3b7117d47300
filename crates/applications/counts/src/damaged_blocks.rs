//! Sets aside the blocks of counts that cannot be read, and takes them back when they can.
//!
//! Such a block stays in the catalog until all its intervals are counted again. So a store that only seemed to lack it,
//! or a backup, can still bring back the samples whose lines are gone.

use crate::blocks::layout::{CountBlock, list_slices};
use crate::blocks::partition_writer::read_samples;
use crate::blocks::{CountSample, SampleChange};
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::step_context::{StepContext, StepResult, record_change};
use control::catalog::counts::{CountCommand, CountProgress, TimeSet};
use control::catalog::{BlockEntry, Catalog};
use integrity::LoadedObject;
use model::{SeriesSamples, TimeRange};
use querier::figure_names::LINE_COUNT;

impl CountKeeper {
    /// Fails with [`CountError::Outdated`] after it has set a lost block aside.
    pub(crate) async fn read_or_report(
        &self,
        block: &BlockEntry,
        times: TimeRange,
    ) -> Result<Vec<SeriesSamples>, CountError> {
        match self.read_block(block, times).await {
            Err(error) if error.is_lost_block() => Err(self.report_lost_block(block, error).await),
            read => read,
        }
    }

    /// Passes on the outcome of reading some blocks. If one of them is lost, it is set aside.
    pub(crate) async fn report_if_lost<T>(
        &self,
        outcome: Result<T, CountError>,
        blocks: &[CountBlock],
    ) -> Result<T, CountError> {
        if outcome.as_ref().is_err_and(CountError::is_lost_block) {
            for block in blocks {
                self.read_or_report(&block.entry, TimeRange::ALL).await?;
            }
        }
        outcome
    }

    /// Returns the error with which the step ends.
    pub(crate) async fn report_lost_block(&self, block: &BlockEntry, error: CountError) -> CountError {
        let command = CountCommand::ReportDamage { object: block.name.clone(), is_given_up: false };
        if self.propose(&block.tenant, command).await.is_err() {
            return error;
        }
        tracing::warn!(tenant = %block.tenant, block = block.name, %error, "a block of counts cannot be read, counting again");
        CountError::Outdated
    }

    /// Reports the blocks that the queries of this querier could not read, whichever querier keeps their count.
    pub(crate) async fn report_query_findings(&self, catalog: &Catalog) {
        for name in self.querier.list_damaged_objects() {
            if catalog.is_count_block_in_use(&name)
                && let Some(block) = catalog.block(&name)
            {
                // The next round tries again.
                let _ = self.read_or_report(block, TimeRange::ALL).await;
            }
        }
    }

    /// Changes nothing if the block is still lost.
    pub(crate) async fn take_back_block(
        &self,
        context: &StepContext,
        mut progress: CountProgress,
        name: &str,
    ) -> Result<StepResult, CountError> {
        let block = context.catalog.block(name).ok_or(CountError::Outdated)?;
        let mut change = SampleChange::default();
        let series = match self.read_block(block, TimeRange::ALL).await {
            Err(error) if error.is_lost_block() => return Ok(StepResult::new(progress, change)),
            read => read?,
        };

        let missing = progress.recount.damaged_blocks.remove(name).unwrap_or_default();
        if missing == block.counted_times().into() && is_cell_free(context, block) {
            return Ok(StepResult::new(progress, change));
        }

        // For these intervals, newer blocks have only what was added since.
        let samples = CountSample::from_series(series).filter(|sample| missing.contains(sample.time_ms));
        node::run_blocking(|| change.samples.extend(samples));
        progress.recount.damaged_blocks.insert(name.to_owned(), TimeSet::default());
        if context.name == LINE_COUNT {
            record_change(&mut progress, &change);
        }
        Ok(StepResult::new(progress, change))
    }

    pub(crate) async fn read_block(
        &self,
        block: &BlockEntry,
        times: TimeRange,
    ) -> Result<Vec<SeriesSamples>, CountError> {
        let object = LoadedObject { name: block.name.clone(), data: self.store.get(&block.name).await? };
        let tenant = block.tenant.clone();
        self.run_on_pool(move || read_samples(&tenant, object, times)).await
    }
}

/// Whether a block fits between the others as it is.
fn is_cell_free(context: &StepContext, block: &BlockEntry) -> bool {
    let Some(cell) = &block.counts else { return false };
    let slices = list_slices(&context.catalog, &context.tenant, &context.name);
    let mut neighbours = slices.iter().filter(|slice| slice.times.overlaps(cell.times())).flat_map(|own| &own.blocks);
    neighbours.all(|other| other.cell.times() == cell.times() && !other.cell.partition.overlaps(&cell.partition))
}

/// Forgets the damaged blocks that no interval needs any more, and returns those that the catalog still lists.
pub fn drop_superseded_blocks(catalog: &Catalog, progress: &mut CountProgress) -> Vec<String> {
    let damaged = &mut progress.recount.damaged_blocks;
    damaged.retain(|name, _| catalog.contains(name));
    let superseded = damaged.iter().filter(|(_, missing)| missing.is_empty()).map(|(name, _)| name.clone()).collect();
    damaged.retain(|_, missing| !missing.is_empty());
    superseded
}
