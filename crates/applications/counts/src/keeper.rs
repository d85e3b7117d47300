//! What the counts of a querier work with: the catalog, the bucket and the pool.

use crate::blocks::layout::CountBlock;
use crate::blocks::partition_task::PartitionTask;
use crate::blocks::partition_writer::write_partition;
use crate::error::CountError;
use crate::owners::CountOwners;
use crate::step_context::StepContext;
use control::catalog::counts::{CountCommand, CountDefinitions};
use control::catalog::{BlockEntry, Catalog, CatalogCommand, CatalogReply};
use control::retention::AppliedRetention;
use integrity::LoadedObject;
use mesh::ShardDirectory;
use mesh::control_client::{ControlGroupClient, PartCopy, WatchOptions};
use model::TenantId;
use node::{ComputePools, WorkKind};
use objects::ObjectStorage;
use querier::Querier;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;
use telemetry::Exposition;
use tenancy::{LimitTable, TenantLimits};
use tokio::sync::Semaphore;
use tonic::Status;

/// A querier refuses further blocks, also while it works on some whose owners have given up.
const MAX_ACCEPTED_WRITES: usize = 3;
const CONTROL_TIMEOUT: Duration = Duration::from_secs(10);

/// Keeps the counts of a querier. Cheap to clone.
#[derive(Clone)]
pub struct CountKeeper {
    pub querier: Querier,
    pub store: ObjectStorage,
    pub directory: ShardDirectory,
    pub limits: Arc<LimitTable>,
    pub compute: ComputePools,
    pub owners: CountOwners,
    pub peers: Arc<PeerWriters>,
    pub options: CountOptions,
}

#[derive(Debug, Clone, Copy)]
pub struct CountOptions {
    /// Whether all tenants get the built-in counts.
    pub keeps_figures: bool,
    /// `compactor.segment_age`. Segments are counted before that age, so that no merge has to wait.
    pub segment_age: Duration,
}

/// The blocks that this querier sends to the others, and its work for them.
pub struct PeerWriters {
    /// The peers take turns across all steps, because many steps have only one large block.
    pub(crate) sent_blocks: AtomicUsize,
    pub(crate) accepted_writes: Arc<Semaphore>,
    /// One at a time, which leaves a thread of the pool to this querier's own counts.
    pub(crate) serving_turn: Semaphore,
    pub(crate) served_blocks: AtomicU64,
}

impl Default for PeerWriters {
    fn default() -> PeerWriters {
        PeerWriters {
            sent_blocks: AtomicUsize::new(0),
            accepted_writes: Arc::new(Semaphore::new(MAX_ACCEPTED_WRITES)),
            serving_turn: Semaphore::new(1),
            served_blocks: AtomicU64::new(0),
        }
    }
}

impl PeerWriters {
    pub(crate) fn write_metrics(&self, out: &mut Exposition) {
        let help = "Blocks of exact counts that this querier has written for other ones.";
        out.counter("ouro_counts_peer_blocks_total", help, &[], self.served_blocks.load(Relaxed));
    }
}

impl CountKeeper {
    /// Fetches the newest catalog.
    pub async fn catalog(&self) -> Result<Arc<Catalog>, CountError> {
        Ok(self.querier.newest_catalog().await?)
    }

    /// Replaces a tenant's exact rules. Commits nothing if the catalog has the same ones.
    pub async fn define_rules(&self, tenant: &TenantId, rules: CountDefinitions) -> Result<(), CountError> {
        let catalog = self.catalog().await?;
        if catalog.tenant_counts(tenant).map_or(rules.is_empty(), |counts| counts.rules == rules) {
            return Ok(());
        }
        self.propose(tenant, CountCommand::Define(rules)).await.map(drop)
    }

    /// Lines that a new, shorter retention only hides still count, because it can be taken back.
    pub(crate) async fn with_applied_retention(&self, context: &StepContext) -> Result<StepContext, CountError> {
        if context.progress().is_some_and(|progress| !progress.definition.counts_lines()) {
            return Ok(context.clone());
        }
        let control = ControlGroupClient::new(self.directory.control_link());
        let applied =
            with_timeout(control.update(&PartCopy::<AppliedRetention>::default(), WatchOptions::default())).await?;
        let retention = applied.part.extend(&context.tenant, &context.limits.retention);
        let limits = Arc::new(TenantLimits { retention, ..TenantLimits::clone(&context.limits) });
        Ok(StepContext { limits, ..context.clone() })
    }

    pub(crate) async fn run_on_pool<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.compute.run(WorkKind::DerivedObjects, work).await
    }

    pub(crate) async fn load_block(&self, block: &CountBlock) -> Result<LoadedObject, CountError> {
        let name = block.entry.name.clone();
        Ok(LoadedObject { data: self.store.get(&name).await?, name })
    }

    /// Returns `None` if no sample is left.
    pub(crate) async fn upload_block(&self, task: PartitionTask) -> Result<Option<BlockEntry>, CountError> {
        let PartitionTask { identity, rewrite } = task;
        let mut inputs = Vec::new();
        for block in &rewrite.inputs {
            inputs.push(self.load_block(block).await?);
        }
        let written = self.run_on_pool(move || write_partition(identity, rewrite, inputs)).await?;
        let Some((entry, data)) = written else { return Ok(None) };

        // The block replaces the only copy of samples whose lines are gone.
        self.store.put(&entry.name, data.clone()).await?;
        if self.store.get(&entry.name).await? != data {
            return Err(CountError::Upload(entry.name));
        }
        Ok(Some(entry))
    }

    pub(crate) async fn propose(&self, tenant: &TenantId, command: CountCommand) -> Result<CatalogReply, CountError> {
        let control = ControlGroupClient::new(self.directory.control_link());
        let command = CatalogCommand::Count { tenant: tenant.clone(), command }.encode();
        let reply = with_timeout(control.commit::<Catalog>(command)).await?;
        match CatalogReply::decode(&reply) {
            CatalogReply::Gone { .. } | CatalogReply::Fenced { .. } => Err(CountError::Outdated),
            CatalogReply::Refused { why } => Err(CountError::Refused(why)),
            reply => Ok(reply),
        }
    }
}

async fn with_timeout<T>(request: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    tokio::time::timeout(CONTROL_TIMEOUT, request).await.map_err(|_| Status::deadline_exceeded("no answer in time"))?
}
