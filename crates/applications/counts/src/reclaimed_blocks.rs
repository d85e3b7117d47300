//! Compares a count with the samples that were reclaimed from a lost catalog.
//!
//! Reclaimed rows are counted again, and the new samples hide the reclaimed ones. A lower new sample is the only sign that
//! rows had expired, because the former retentions are unknown.

use crate::blocks::CountSample;
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::step_context::StepContext;
use control::catalog::BlockEntry;
use control::catalog::counts::TimeSet;
use model::{Labels, Signal, TimeRange};
use std::collections::HashMap;
use std::sync::Arc;

/// Returns the times at which any count of the tenant may have reclaimed samples.
pub fn find_reclaimed_times(context: &StepContext) -> TimeSet {
    list_blocks(context, TimeRange::ALL).iter().map(|block| TimeRange::new(block.min, block.max)).collect()
}

/// They are in the order in which queries prefer their samples.
fn list_blocks(context: &StepContext, times: TimeRange) -> Vec<Arc<BlockEntry>> {
    let all = context.catalog.tenant_blocks(&context.tenant, Signal::Metrics).iter();
    let reclaimed = all.filter(|block| block.has_reclaimed_counts() && block.has_rows(&context.tenant, times));
    let mut blocks = Vec::from_iter(reclaimed.cloned());
    blocks.sort_by_key(|block| block.place);
    blocks
}

impl CountKeeper {
    /// Returns the reclaimed values of some labels and times.
    pub(crate) async fn read_reclaimed(
        &self,
        context: &StepContext,
        times: TimeRange,
        is_wanted: impl Fn(&(Labels, i64)) -> bool + Send + Sync,
    ) -> Result<HashMap<(Labels, i64), f64>, CountError> {
        let mut values = HashMap::new();
        for block in list_blocks(context, times) {
            let series = match self.read_block(&block, times).await {
                Err(error) if error.is_lost_block() && context.accepts_losses() => continue,
                read => read?,
            };
            node::run_blocking(|| {
                for sample in CountSample::from_series(series) {
                    let key = (sample.labels, sample.time_ms);
                    if is_wanted(&key) {
                        values.entry(key).or_insert(sample.value);
                    }
                }
            });
        }
        Ok(values)
    }
}
