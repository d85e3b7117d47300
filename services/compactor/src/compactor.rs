//! A compactor: merges objects, and maintains the bucket while it holds the janitor lease.

use crate::backup_age::BackupAge;
use crate::bucket_janitor::BucketJanitor;
use crate::control_group::ControlGroup;
use crate::counters::CompactorCounters;
use crate::damaged_objects::DamagedObjects;
use crate::derived::{DerivedLoop, JobLength};
use crate::error::CompactorError;
use crate::merge_loop::MergeLoop;
use crate::merge_progress::MergeStatus;
use crate::merger::BlockMerger;
use crate::repeats::ChunkCache;
use crate::retention::RetentionGuard;
use crate::salvage::SalvageLoop;
use crate::scrubber::ObjectScrubber;
use crate::settings::CompactorSettings;
use control::catalog::{Catalog, CatalogCommand, CatalogReply};
use futures::future::BoxFuture;
use mesh::ShardDirectory;
use model::TenantId;
use node::{ComputePools, StopSignal};
use objects::ObjectStorage;
use signals::SignalRegistry;
use std::path::PathBuf;
use std::sync::Arc;
use telemetry::Exposition;
use tenancy::{LimitTable, TenantLimits};

/// Cheap to clone.
#[derive(Clone)]
pub struct Compactor {
    pub(crate) merger: Arc<BlockMerger>,
    pub(crate) directory: ShardDirectory,
    pub(crate) backups: Arc<BackupAge>,
    counts: Arc<CompactorCounters>,
}

impl Compactor {
    /// `scratch` is a folder for temporary copies of merged objects, used if the object store is remote.
    pub fn new(
        settings: CompactorSettings,
        signals: SignalRegistry,
        directory: ShardDirectory,
        (store, scratch): (ObjectStorage, PathBuf),
        limits: Arc<LimitTable>,
        compute: ComputePools,
    ) -> Compactor {
        let settings = Arc::new(settings);
        let control = ControlGroup::new(directory.control_link());
        let damaged = DamagedObjects::new(store.clone(), signals.clone(), compute.clone(), scratch.clone());
        let retention = RetentionGuard::new(settings.clone(), signals.clone(), limits.clone(), directory.clone());
        let backups = Arc::new(BackupAge::new(store.clone(), settings.max_backup_age));
        let progress = Default::default();
        let chunks = ChunkCache::new(settings.logs.row_group);
        let merger = BlockMerger {
            settings,
            signals,
            control,
            store,
            scratch,
            limits,
            retention,
            compute,
            progress,
            damaged,
            chunks,
        };
        Compactor { merger: Arc::new(merger), directory, backups, counts: Arc::default() }
    }

    /// Runs until the process stops.
    pub fn run(self, stopping: StopSignal) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let merger = self.merger.clone();
            let new_loop =
                |length| DerivedLoop::new(merger.clone(), self.counts.clone(), self.directory.clone(), length);
            let short_jobs = new_loop(JobLength::Short);
            let long_jobs = new_loop(JobLength::Long);
            let backups = self.backups.clone();
            tokio::select! {
                () = Box::pin(short_jobs.run()) => {}
                () = Box::pin(long_jobs.run()) => {}
                () = merger.retention.run(&merger.control) => {}
                () = backups.watch(&merger.control) => {}
                () = self.merge_and_maintain(stopping) => {}
            }
        })
    }

    /// Starts after one interval, so that a process that restarts repeatedly causes no load.
    async fn merge_and_maintain(self, mut stopping: StopSignal) {
        tokio::select! {
            () = stopping.wait() => return,
            () = tokio::time::sleep(self.merger.settings.interval) => {}
        }
        let Compactor { merger, directory, counts, .. } = self;
        let merging = MergeLoop::new(merger.clone(), counts.clone());
        let scrubber = ObjectScrubber::new(merger.clone(), counts.clone());
        let salvage = SalvageLoop::new(merger.clone(), counts.clone());
        let janitor = BucketJanitor::new(merger, directory, counts);
        let until_stop = async { tokio::join!(merging.run(stopping.clone()), janitor.run(stopping)) };
        tokio::select! {
            _ = until_stop => {}
            () = scrubber.run() => {}
            () = salvage.run() => {}
        }
    }

    /// Reads the catalog from any ingester, which may lag.
    pub async fn read_catalog(&self) -> Result<Catalog, CompactorError> {
        self.merger.control.catalog(0).await
    }

    /// Returns the limits of a tenant.
    pub fn limits(&self, tenant: &TenantId) -> Arc<TenantLimits> {
        self.merger.limits.tenant_limits(tenant)
    }

    /// Commits a command about delete requests in the control group.
    pub async fn commit_delete(
        &self,
        command: control::deletes::DeleteCommand,
    ) -> Result<control::deletes::DeleteReply, CompactorError> {
        match self.merger.control.propose(&CatalogCommand::Delete { command, epoch: None }).await? {
            CatalogReply::Delete { reply, .. } => Ok(reply),
            other => Err(CompactorError::Refused(format!("{other:?}"))),
        }
    }

    /// Returns the running merge.
    pub fn current_merge(&self) -> Option<MergeStatus> {
        self.merger.progress.oldest_merge()
    }

    pub fn counts(&self) -> &CompactorCounters {
        &self.counts
    }

    /// Writes this compactor's metrics.
    pub fn write_metrics(&self, out: &mut Exposition) {
        self.counts.write_metrics(out);
        self.backups.write_metrics(out);
        self.merger.retention.write_metrics(out);
        self.merger.damaged.write_metrics(out);
    }
}
