//! Maintains the bucket while this compactor holds the janitor lease: removes expired objects from the catalog, and
//! deletes objects that the catalog shows to be obsolete.

use crate::counters::CompactorCounters;
use crate::derived::{self, DerivedRemains};
use crate::due_deletes::{self, DueDeletes};
use crate::error::CompactorError;
use crate::gaps;
use crate::lease::{self, HeldLease};
use crate::merge_verifier::MergeVerifier;
use crate::merger::BlockMerger;
use crate::orphans::{self, UnnamedObjects};
use crate::retention::{RetentionLedger, expired_objects};
use crate::shard_heads;
use crate::tenant_deletion::find_missing_request;
use crate::tenant_removal::TenantRemovals;
use control::catalog::counts::{CountCommand, MAX_COMPACTOR_WAIT};
use control::catalog::object_name::OBJECT_FOLDERS;
use control::catalog::{Catalog, CatalogCommand, CatalogReply, HistoryCommand};
use control::deletes::{DeleteProgress, DeleteReply};
use futures::TryStreamExt;
use integrity::catalog_copies;
use integrity::usage_reports::UsageReportSchedule;
use mesh::ShardDirectory;
use node::StopSignal;
use objects::ListedObject;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

/// A shorter retention can expire more objects than one log entry can name.
const MAX_REMOVED_PER_COMMAND: usize = 5000;

pub struct BucketJanitor {
    merger: Arc<BlockMerger>,
    directory: ShardDirectory,
    counters: Arc<CompactorCounters>,
    unnamed: UnnamedObjects,
    usage_reports: UsageReportSchedule,
    verifier: MergeVerifier,
    removals: TenantRemovals,
    remains: DerivedRemains,
}

impl BucketJanitor {
    pub fn new(merger: Arc<BlockMerger>, directory: ShardDirectory, counters: Arc<CompactorCounters>) -> BucketJanitor {
        BucketJanitor {
            verifier: MergeVerifier::new(merger.clone(), counters.clone()),
            merger,
            directory,
            counters,
            unnamed: UnnamedObjects::default(),
            usage_reports: UsageReportSchedule::default(),
            removals: TenantRemovals::default(),
            remains: DerivedRemains::default(),
        }
    }

    /// Runs until the process stops, whenever no other compactor holds the lease.
    pub async fn run(mut self, mut stopping: StopSignal) {
        loop {
            let lease = tokio::select! {
                () = stopping.wait() => return,
                lease = lease::wait_for_janitor_lease(&self.merger.control, self.merger.settings.lease) => lease,
            };
            tracing::info!(epoch = lease.epoch, "bucket maintenance started");
            self.counters.leads.store(1, Ordering::Relaxed);
            let merger = self.merger.clone();
            // Maintenance can be interrupted anywhere: the next holder of the lease repeats it.
            let is_lost = tokio::select! {
                () = stopping.wait() => false,
                () = lease.keep_renewed() => true,
                () = self.run_maintenance(&lease) => true,
                () = Box::pin(merger.keep_usage_counted()) => true,
            };
            self.counters.leads.store(0, Ordering::Relaxed);
            if !is_lost {
                lease.release().await;
                return;
            }
            tracing::warn!(epoch = lease.epoch, "bucket maintenance stopped, the lease was lost");
        }
    }

    /// Returns when the lease is lost.
    async fn run_maintenance(&mut self, lease: &HeldLease) {
        loop {
            match node::poll_blocking(self.maintain_once(lease)).await {
                Ok(()) => {}
                Err(CompactorError::LeaseLost { .. }) => return,
                Err(error) => {
                    self.counters.failures.fetch_add(1, Ordering::Relaxed);
                    tracing::warn!(%error, "bucket maintenance failed, retrying after compactor.interval");
                }
            }
            tokio::time::sleep(self.merger.settings.interval).await;
        }
    }

    /// Runs all maintenance tasks once. Finishing delete requests comes last, because it fails if a shard cannot be
    /// reached.
    async fn maintain_once(&mut self, lease: &HeldLease) -> Result<(), CompactorError> {
        // The catalog must not change on account of what a wrong bucket has or lacks.
        self.merger.store.check_owner().await?;
        let catalog = self.current_catalog(lease).await?;
        let ledger = self.merger.retention.record(&catalog).await?;
        self.remove_expired(lease, &catalog, &ledger).await?;
        self.close_gaps(lease, &catalog, &ledger).await?;
        self.correct_deletes(lease, &catalog, &ledger).await?;
        self.begin_counted_deletes(&catalog, &ledger).await?;

        // A full bucket refuses these writes until the steps between them have made room.
        let saved = self.save_catalog(lease).await;
        self.sweep_orphans(lease, &catalog, saved.is_ok()).await?;
        let reported = self.save_usage(lease).await;
        self.finish_deletes(lease, &ledger).await.and(saved).and(reported)
    }

    async fn remove_expired(
        &self,
        lease: &HeldLease,
        catalog: &Catalog,
        ledger: &RetentionLedger,
    ) -> Result<(), CompactorError> {
        let control = &self.merger.control;
        let mut names = expired_objects(catalog, ledger.expiry_time_ms(), |tenant| ledger.rules(tenant).retention());
        names.retain(|name| !catalog.is_being_merged(name));
        for page in names.chunks(MAX_REMOVED_PER_COMMAND) {
            match control.propose(&CatalogCommand::Remove { names: page.to_vec(), epoch: Some(lease.epoch) }).await? {
                CatalogReply::Done { .. } => {
                    tracing::info!(objects = page.len(), "expired objects removed from the catalog");
                    self.counters.expired.fetch_add(page.len() as u64, Ordering::Relaxed);
                }
                CatalogReply::Fenced { .. } => return Err(CompactorError::LeaseLost { epoch: lease.epoch }),
                other => return Err(CompactorError::Refused(format!("{other:?}"))),
            }
        }
        Ok(())
    }

    async fn close_gaps(
        &self,
        lease: &HeldLease,
        catalog: &Catalog,
        ledger: &RetentionLedger,
    ) -> Result<(), CompactorError> {
        let names = gaps::find_given_up(catalog, &self.merger.settings.accepted_losses, |tenant, signal| {
            ledger.rules(tenant).retention().oldest_time(signal, ledger.expiry_time_ms())
        });
        for page in names.chunks(MAX_REMOVED_PER_COMMAND) {
            gaps::close_gaps(&self.merger, lease, page).await?;
        }
        Ok(())
    }

    async fn correct_deletes(
        &self,
        lease: &HeldLease,
        catalog: &Catalog,
        ledger: &RetentionLedger,
    ) -> Result<(), CompactorError> {
        for (tenant, request) in catalog.deletes().open_requests() {
            for command in ledger.correct_request(tenant, request) {
                match self.merger.control.propose(&CatalogCommand::Delete { command, epoch: Some(lease.epoch) }).await?
                {
                    CatalogReply::Delete { reply: DeleteReply::Accepted { .. }, .. } => {}
                    CatalogReply::Delete { reply: DeleteReply::Done, .. } => {
                        tracing::warn!(%tenant, request = request.version, "delete request of a wrong clock shortened");
                    }
                    // Without room for the new request, the old one stays until the next maintenance.
                    _ => break,
                }
            }
        }
        Ok(())
    }

    /// Lets exact counts subtract the lines of due requests. Merges remove these lines only afterwards.
    async fn begin_counted_deletes(&self, catalog: &Catalog, ledger: &RetentionLedger) -> Result<(), CompactorError> {
        let BlockMerger { control, settings, .. } = &*self.merger;
        for (tenant, request) in catalog.deletes().open_requests() {
            if !ledger.is_due(request, settings.delete_delay) || !catalog.waits_for_counts(tenant, request) {
                continue;
            }
            let has_begun = request.progress == DeleteProgress::Begun;
            let is_overdue = has_begun && ledger.is_due(request, settings.delete_delay + MAX_COMPACTOR_WAIT);
            if !has_begun || is_overdue {
                let command = CountCommand::BeginDelete { request: request.version, is_overdue };
                control.propose(&CatalogCommand::Count { tenant: tenant.clone(), command }).await?;
            }
        }
        Ok(())
    }

    /// Finishes the delete requests that have no rows left. Heads are checked first, because the catalog lists the rows
    /// that they have flushed by then.
    async fn finish_deletes(&mut self, lease: &HeldLease, ledger: &RetentionLedger) -> Result<(), CompactorError> {
        let merger = self.merger.clone();
        let BlockMerger { control, settings, .. } = &*merger;
        let catalog = self.current_catalog(lease).await?;
        self.remains.follow_catalog(&catalog);
        let due = DueDeletes::new(catalog.deletes(), |request| ledger.is_due(request, settings.delete_delay));
        if due.is_empty() {
            self.removals = TenantRemovals::default();
            return Ok(());
        }
        let shards = shard_heads::known_shards(&self.directory)?;
        let missing =
            due.requests().find_map(|(tenant, request)| find_missing_request(&catalog, tenant, request, shards));
        if let Some(command) = missing {
            // Without it, the other requests would finish as if the deletion of the tenant had been cancelled.
            return control.propose(&CatalogCommand::Delete { command, epoch: Some(lease.epoch) }).await.map(drop);
        }
        let mut clear = Vec::new();
        for (tenant, request) in due.requests() {
            // This check is cheap, so it comes before asking the heads.
            if !due_deletes::has_rows_left(&catalog, tenant, request)
                && !catalog.waits_for_counts(tenant, request)
                && shard_heads::no_head_has_rows(&merger.signals, &self.directory, tenant, request).await?
            {
                clear.push((tenant.clone(), request.clone()));
            }
        }
        let catalog = self.current_catalog(lease).await?;
        clear.retain(|(tenant, request)| !due_deletes::has_rows_left(&catalog, tenant, request));
        clear.retain(|(tenant, request)| self.remains.are_gone(&catalog, tenant, request));

        // A finished request gives up the inputs of all merges of its tenant, because they may have its rows.
        let tenants = BTreeSet::from_iter(clear.iter().map(|(tenant, _)| tenant.clone()));
        for tenant in tenants {
            lease.check_valid()?;
            if self.verifier.needs_inputs(&catalog, &tenant).await {
                clear.retain(|(owner, _)| *owner != tenant);
            }
        }

        let mut deleted_tenants = HashMap::new();
        for (tenant, _) in
            due.requests().filter(|(tenant, request)| catalog.deletes().deletes_tenant(tenant, request, shards))
        {
            // Requests with a selector must be processed first, so that the removal drops them.
            let mut open = catalog.deletes().tenant_requests(tenant).iter().filter(|request| request.is_open());
            let has_no_rows = open.all(|request| {
                request.is_whole_tenant() && clear.iter().any(|(_, other)| other.version == request.version)
            });
            deleted_tenants.insert(tenant.clone(), has_no_rows);
        }
        let removed = self.removals.advance(&merger, &deleted_tenants).await;
        clear.retain(|(tenant, request)| {
            !catalog.deletes().deletes_tenant(tenant, request, shards) || removed.contains(tenant)
        });
        if clear.is_empty() {
            return Ok(());
        }
        let count = clear.len();
        let epoch = Some(lease.epoch);
        let done = clear.into_iter().map(|(tenant, request)| (tenant, request.version)).collect();
        match control
            .propose(&CatalogCommand::Delete { command: control::deletes::DeleteCommand::Finish { done }, epoch })
            .await?
        {
            CatalogReply::Delete { .. } => {
                tracing::info!(requests = count, "delete requests finished");
                Ok(())
            }
            CatalogReply::Fenced { .. } => Err(CompactorError::LeaseLost { epoch: lease.epoch }),
            other => Err(CompactorError::Refused(format!("{other:?}"))),
        }
    }

    /// Copies the catalog to the bucket, unless that has an intact copy of this version.
    async fn save_catalog(&self, lease: &HeldLease) -> Result<(), CompactorError> {
        let catalog = self.current_catalog(lease).await?;
        if catalog.version() > 0 {
            for fault in catalog_copies::ensure_copy(&self.merger.store, &catalog).await? {
                tracing::warn!(fault, "a copy of the catalog was replaced");
            }
        }
        Ok(())
    }

    async fn save_usage(&mut self, lease: &HeldLease) -> Result<(), CompactorError> {
        let catalog = self.current_catalog(lease).await?;
        let today = integrity::usage_reports::today();
        if self.usage_reports.is_due(catalog.version(), today) {
            integrity::usage_reports::save_reports(&self.merger.store, &catalog, today).await?;
            self.usage_reports.record_save(catalog.version(), today);
        }
        Ok(())
    }

    /// `earlier` is a catalog from before this call. `is_saved` says whether the bucket has got a copy since.
    async fn sweep_orphans(
        &mut self,
        lease: &HeldLease,
        earlier: &Catalog,
        is_saved: bool,
    ) -> Result<(), CompactorError> {
        let merger = self.merger.clone();
        let BlockMerger { store, settings, .. } = &*merger;
        // List the objects before reading the catalog: an object that is added after that is younger than the grace
        // period.
        let mut listed = Vec::new();
        for folder in OBJECT_FOLDERS {
            listed.extend(store.list(folder).await?);
            store.delete_unfinished_files(folder, |name| earlier.is_obsolete(name));
        }
        if let Err(error) = derived::remove_lost(&merger, &self.counters, earlier, &listed).await {
            tracing::warn!(%error, "cannot remove lost derived objects, retrying after compactor.interval");
        }

        if let Err(error) = gaps::place_segments(&merger, earlier, &listed).await {
            self.counters.failures.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%error, "cannot add the segments of a gap, retrying after compactor.interval");
        }

        let mut catalog = self.current_catalog(lease).await?;
        if let Err(error) = gaps::keep_unknown_objects(&merger, &catalog, &listed).await {
            self.counters.failures.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%error, "cannot record unknown objects, retrying after compactor.interval");
        }
        self.counters.segments_now.store(catalog.segments().count() as u64, Ordering::Relaxed);
        self.counters.blocks_now.store(catalog.blocks().count() as u64, Ordering::Relaxed);
        self.counters.set_stored_bytes(&catalog);
        self.counters.set_derived(&catalog);
        let oldest = catalog.segments().map(|segment| segment.created.max(0) as u64).min();
        self.counters.oldest_segment.store(oldest.unwrap_or(0), Ordering::Relaxed);
        let unnamed = self.unnamed.update(&catalog, &listed, Instant::now(), settings.grace);
        if self.verify_merges(lease, &catalog, &unnamed).await? {
            catalog = self.current_catalog(lease).await?;
        }
        let origins: HashSet<&String> = catalog.merge_records().iter().flat_map(|record| &record.of).collect();
        let orphaned =
            unnamed.into_iter().filter(|object| !origins.contains(&object.name) && catalog.is_obsolete(&object.name));
        let mut orphaned = Vec::from_iter(orphaned.cloned());

        // An object stays while its replacement is missing, or while a rebuild would not find that.
        let present: HashSet<&String> = listed.iter().map(|object| &object.name).collect();
        let missing = earlier.blocks().filter(|block| !present.contains(&block.name) && catalog.contains(&block.name));
        orphaned = orphans::without_inputs_of(store, &Vec::from_iter(missing.map(Arc::as_ref)), orphaned).await?;
        if !is_saved {
            orphaned = self.without_inputs_of_unsaved_blocks(&catalog, orphaned).await?;
        }
        self.delete_orphans(lease, orphaned).await?;

        let deleted = Vec::from_iter(earlier.discarded_objects().filter(|name| !present.contains(name)).cloned());
        for page in deleted.chunks(MAX_REMOVED_PER_COMMAND) {
            let command = HistoryCommand::ForgetDiscarded { names: page.to_vec() };
            merger.control.propose(&CatalogCommand::History { command }).await?;
        }
        Ok(())
    }

    async fn without_inputs_of_unsaved_blocks(
        &self,
        catalog: &Catalog,
        mut obsolete: Vec<ListedObject>,
    ) -> Result<Vec<ListedObject>, CompactorError> {
        let store = &self.merger.store;
        let copy = catalog_copies::read_newest_copy(store, drop).await?.unwrap_or_default();
        let unsaved = Vec::from_iter(catalog.blocks().filter(|block| !copy.contains(&block.name)).map(Arc::as_ref));

        let read_by_rebuild = obsolete.extract_if(.., |object| !copy.is_obsolete(&object.name)).collect();
        obsolete.extend(orphans::without_inputs_of(store, &unsaved, read_by_rebuild).await?);
        Ok(obsolete)
    }

    async fn delete_orphans(&self, lease: &HeldLease, objects: Vec<ListedObject>) -> Result<(), CompactorError> {
        let mut deleted = self.merger.store.delete_all(objects);
        loop {
            lease.check_valid()?;
            let Some(object) = deleted.try_next().await? else { return Ok(()) };
            fail::fail_point!("compact::after_delete");
            tracing::info!(object = object.name, bytes = object.bytes, "unreferenced object deleted");
            self.counters.swept.fetch_add(1, Ordering::Relaxed);
            self.counters.swept_bytes.fetch_add(object.bytes, Ordering::Relaxed);
        }
    }

    /// Verifies the blocks of merges whose inputs are about to be deleted. Returns whether some are intact, so that
    /// their inputs can be deleted.
    async fn verify_merges(
        &mut self,
        lease: &HeldLease,
        catalog: &Catalog,
        unnamed: &[&ListedObject],
    ) -> Result<bool, CompactorError> {
        let unnamed: HashSet<&str> = unnamed.iter().map(|object| object.name.as_str()).collect();
        self.verifier.follow_catalog(catalog);
        let mut is_settled = false;
        for record in catalog.merge_records() {
            if !record.of.iter().any(|name| unnamed.contains(name.as_str())) {
                continue;
            }
            lease.check_valid()?;
            match self.verifier.verify_merge(catalog, record).await {
                Ok(true) => {}
                Ok(false) => continue,
                // A full disk must not keep other objects from being deleted.
                Err(error @ CompactorError::Block(block::BlockError::Copy { .. })) => {
                    self.counters.failures.fetch_add(1, Ordering::Relaxed);
                    tracing::warn!(%error, "cannot verify new blocks, retrying after compactor.interval");
                    continue;
                }
                Err(error) => return Err(error),
            }
            let settle = CatalogCommand::Settle { version: record.version, epoch: lease.epoch };
            match self.merger.control.propose(&settle).await? {
                CatalogReply::Done { .. } => is_settled = true,
                CatalogReply::Fenced { .. } => return Err(CompactorError::LeaseLost { epoch: lease.epoch }),
                other => return Err(CompactorError::Refused(format!("{other:?}"))),
            }
        }
        Ok(is_settled)
    }

    /// Returns a catalog that is not older than this call. The answering ingester may lag, so the current version is
    /// first requested from the control group.
    async fn current_catalog(&self, lease: &HeldLease) -> Result<Catalog, CompactorError> {
        self.merger.control.catalog(lease.renew().await?).await
    }
}
