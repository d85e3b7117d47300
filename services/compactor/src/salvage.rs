//! Rewrites damaged objects.
//!
//! An object that lacks rows stays as long as it can, because a copy from a backup brings them back. It is rewritten
//! only when rows must be deleted from it, and then leaves a loss marker, or when the operator accepts the loss.
//!
//! Undecodable rows are no such loss. Their segment is rewritten at once, which frees the other tenants' rows.
//! `undecodable_parts` decides how long their block stays.

use crate::counters::CompactorCounters;
use crate::damaged_objects::DamagedObject;
use crate::due_deletes::{DueDeletes, block_has_rows};
use crate::error::CompactorError;
use crate::lease::{self, LeaseResult};
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use crate::undecodable_parts::have_all_rows_ended;
use control::catalog::counts::CountCommand;
use control::catalog::{BlockEntry, Catalog, CatalogCommand, MergeInputs};
use integrity::PartFinding;
use integrity::loss_marker::is_loss_marker;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A block that lacks no rows is rewritten after this time, in which its alert tells of the faulty storage.
const REPAIRABLE_BLOCK_DELAY: Duration = Duration::from_hours(1);

pub struct SalvageLoop {
    merger: Arc<BlockMerger>,
    counters: Arc<CompactorCounters>,
    /// Blocks that cannot be rebuilt from the inputs of their merge.
    not_rebuilt: HashSet<String>,
    /// The versions of the delete requests that wait for each undecodable block, as of its last search.
    waiting_requests: HashMap<String, Vec<u64>>,
}

impl SalvageLoop {
    pub fn new(merger: Arc<BlockMerger>, counters: Arc<CompactorCounters>) -> SalvageLoop {
        SalvageLoop { merger, counters, not_rebuilt: HashSet::new(), waiting_requests: HashMap::new() }
    }

    /// Never returns. It can be interrupted anywhere, like a merge.
    pub async fn run(mut self) {
        loop {
            tokio::time::sleep(self.merger.settings.interval).await;
            if let Err(error) = self.salvage_all().await {
                self.counters.failures.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(%error, "rewriting a damaged object failed, retrying after compactor.interval");
            }
        }
    }

    /// Tries all objects, and returns the first error.
    async fn salvage_all(&mut self) -> Result<(), CompactorError> {
        let mut damaged = self.merger.damaged.list();
        // A fault of the store or the network gets this time to pass.
        damaged.retain(|object| object.since.elapsed() >= self.merger.settings.interval);
        if damaged.is_empty() {
            return Ok(());
        }

        let catalog = self.merger.control.catalog(0).await?;
        let due = self.merger.due_deletes(&catalog).await?;
        self.not_rebuilt.retain(|name| catalog.contains(name));
        self.waiting_requests.retain(|name, _| catalog.contains(name));
        let mut result = Ok(());
        for object in damaged {
            result = result.and(self.salvage(&catalog, &due, object).await);
        }
        result
    }

    async fn salvage(
        &mut self,
        catalog: &Catalog,
        due: &Arc<DueDeletes>,
        object: Arc<DamagedObject>,
    ) -> Result<(), CompactorError> {
        let names = vec![object.name.clone()];
        let Ok(inputs) = MergeInputs::from_names(catalog, &names) else { return Ok(()) };
        if self.rebuild(catalog, &object).await? {
            return Ok(());
        }
        self.report_to_counts(catalog, &object).await?;

        let Some(signal) = inputs.signals().pop_first() else { return Ok(()) };
        let job = MergeJob { signal, inputs, due: due.clone(), sources: None, damaged: Some(object.clone()) };
        let undecodable = object.undecodable_parts().next();
        let is_due = match (&job.inputs.blocks[..], undecodable) {
            ([block], Some(finding)) => self.advances_delete_request(&job, block, finding).await?,
            _ => self.is_rewrite_due(&object, &job.inputs, due),
        };
        if !is_due {
            return Ok(());
        }

        let merger = &self.merger;
        let leased = lease::acquire_merge_lease(&merger.control, merger.settings.lease, names).await?;
        let LeaseResult::Acquired(lease) = leased else { return Ok(()) };
        let done = lease.run_while_held(merger.run_job(&job, &lease)).await?;

        self.counters.add_merge(&done);
        let unreadable_rows: u64 = object.losses().map(|loss| loss.unreadable_rows).sum();
        tracing::warn!(object = object.name, rows = done.rows, unreadable_rows, "damaged object rewritten");
        Ok(())
    }

    /// Counts replace a lost block of their own, and must not take what is left of other objects for all rows.
    async fn report_to_counts(&self, catalog: &Catalog, object: &DamagedObject) -> Result<(), CompactorError> {
        let BlockMerger { control, damaged, settings, .. } = &*self.merger;
        for loss in object.losses().filter(|loss| catalog.tenant_counts(&loss.tenant).is_some()) {
            let is_given_up = settings.accepted_losses.contains(&loss.object) && !loss.condition.has_undecodable_rows();
            if !is_given_up && !catalog.is_count_block_in_use(&object.name) {
                continue;
            }
            // The object may have been restored since it was checked.
            if is_loss_marker(&object.name) || damaged.check(catalog, &object.name).await? {
                let command = CountCommand::ReportDamage { object: object.name.clone(), is_given_up };
                control.propose(&CatalogCommand::Count { tenant: loss.tenant.clone(), command }).await?;
            }
        }
        Ok(())
    }

    /// Merges a block again from its inputs. Returns false if these are deleted, or have no more rows than the block.
    async fn rebuild(&mut self, catalog: &Catalog, object: &DamagedObject) -> Result<bool, CompactorError> {
        let name = &object.name;
        if self.not_rebuilt.contains(name) {
            return Ok(false);
        }
        for record in catalog.merge_records() {
            let Some((tenant, _)) = record.blocks.iter().find(|(_, own)| own.contains(name)) else { continue };
            let result = self.merger.repair_blocks(catalog, record, tenant).await?;
            self.counters.rebuilt_blocks.fetch_add(result.rebuilt_blocks, Ordering::Relaxed);
            // A repair finds no fault in these if they are as they were written.
            let is_unreadable_as_written = is_loss_marker(name) || object.undecodable_parts().next().is_some();
            if result.is_unrecoverable || (is_unreadable_as_written && !result.is_damaged) {
                self.not_rebuilt.insert(name.clone());
                return Ok(false);
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Whether a request no longer waits for an undecodable block once that is rewritten. Any other rewrite would give
    /// the same bytes.
    async fn advances_delete_request(
        &mut self,
        job: &MergeJob,
        block: &BlockEntry,
        finding: &PartFinding,
    ) -> Result<bool, CompactorError> {
        let open = job.due.requests().filter(|(tenant, request)| block_has_rows(block, tenant, request));
        let open: Vec<u64> = open.map(|(_, request)| request.version).collect();
        let was_searched = self.waiting_requests.get(&block.name) == Some(&open);
        if open.is_empty() || (was_searched && !have_all_rows_ended(job, finding)) {
            return Ok(false);
        }

        let Some(carried) = self.merger.find_part_to_carry(job, &block.tenant).await? else { return Ok(true) };
        if carried.without.iter().any(|request| open.contains(&request.version)) {
            return Ok(true);
        }
        tracing::warn!(
            tenant = %block.tenant,
            object = block.name,
            requests = ?open,
            "delete requests wait for undecodable rows; upgrade, or give all these rows up in compactor.accepted_losses"
        );
        self.waiting_requests.insert(block.name.clone(), open);
        Ok(false)
    }

    fn is_rewrite_due(&self, object: &DamagedObject, inputs: &MergeInputs, due: &DueDeletes) -> bool {
        let has_deleted_rows = inputs.segments.iter().any(|segment| due.affects_segment(segment))
            || inputs.blocks.iter().any(|block| due.affects_block(block));
        // The janitor removes a segment only when the rows of all its tenants have expired, which may be never.
        let has_expired_rows = inputs.segments.iter().any(|segment| due.has_expired_part(segment));
        has_deleted_rows
            || has_expired_rows
            || match object.losses().find(|loss| loss.condition.lacks_bytes()) {
                Some(loss) => self.merger.settings.accepted_losses.contains(&loss.object),
                None => inputs.blocks.is_empty() || object.since.elapsed() >= REPAIRABLE_BLOCK_DELAY,
            }
    }
}
