//! Merges the inputs of a job tenant by tenant. All blocks are uploaded before the catalog is changed.

use crate::control_group::ControlGroup;
use crate::damaged_objects::DamagedObjects;
use crate::due_deletes::DueDeletes;
use crate::due_sampling::{MergeSampling, find_neighbours};
use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merge_planner::{MergeJob, count_blocks};
use crate::merge_progress::{MergeProgress, ProgressGuard};
use crate::repeats::ChunkCache;
use crate::retention::RetentionGuard;
use crate::settings::CompactorSettings;
use crate::undecodable_parts::CarriedPart;
use block::{BlockError, BlockMeta, PartSections, SegmentReader, TenantPart};
use bytes::Bytes;
use control::catalog::{BlockEntry, Catalog, CatalogCommand, CatalogReply, ObjectName, RowPlace};
use control::deletes::DeleteRequest;
use integrity::LoadedObject;
use integrity::carried_block::CARRIED_SERIAL_BIT;
use integrity::loss_marker::{LossMarker, MARKER_SERIAL_BIT};
use logs::RepeatedRows;
use model::{TenantId, TimeRange};
use node::{ComputePools, WorkKind};
use objects::{ObjectHandle, ObjectStorage, UploadBody};
use signals::{MergeRequest, MergedParts, RegisteredSignal, SignalRegistry};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use telemetry::child_span;
use tenancy::{LimitTable, TenantLimits};
use tracing::Instrument;

/// Inputs up to this size are loaded by one request instead of four, as long as they fit `MAX_LOADED_BYTES` together.
const MAX_SMALL_OBJECT_BYTES: u64 = 1 << 20;
const MAX_LOADED_BYTES: u64 = 16 << 20;

/// What merging needs.
pub struct BlockMerger {
    pub settings: Arc<CompactorSettings>,
    pub signals: SignalRegistry,
    pub control: ControlGroup,
    pub store: ObjectStorage,
    /// A folder for temporary copies of inputs, used if the object store is remote.
    pub scratch: PathBuf,
    pub limits: Arc<LimitTable>,
    pub retention: RetentionGuard,
    pub compute: ComputePools,
    pub progress: MergeProgress,
    pub damaged: DamagedObjects,
    pub chunks: ChunkCache,
}

/// The result of a merge.
#[derive(Debug, Default)]
pub struct MergeSummary {
    /// The catalog version that includes the result.
    pub catalog_version: u64,
    pub inputs: usize,
    pub blocks: usize,
    pub rows: u64,
    pub raw_bytes: u64,
    pub bytes: u64,
}

impl BlockMerger {
    /// Returns which rows are left out of merges.
    pub async fn due_deletes(&self, catalog: &Catalog) -> Result<Arc<DueDeletes>, CompactorError> {
        let ledger = self.retention.current(catalog).await?;
        Ok(Arc::new(node::run_blocking(|| DueDeletes::from_ledger(catalog, &ledger, &self.settings))))
    }

    /// Runs a job. If it fails, it leaves only unreferenced objects, which are deleted later.
    pub async fn run_job(&self, job: &MergeJob, lease: &HeldLease) -> Result<MergeSummary, CompactorError> {
        let progress = self.progress.begin(job, lease.epoch);
        let inputs = Arc::new(self.open_inputs(job).instrument(child_span!("open inputs")).await?);
        self.check_inputs(&job.inputs.segments).await?;
        let mut added = Vec::new();
        let mut without = Vec::new();
        let mut settled = Vec::new();
        let catalog = self.control.catalog(0).await?;
        for tenant in job.inputs.tenants() {
            progress.set_tenant(tenant);
            let mut left_out = job.due.requests_for(&job.inputs, job.signal, tenant);
            if job.due.deletes_everything(&job.inputs, job.signal, tenant) {
                // Its rows need not be read.
            } else if let Some(CarriedPart { part, without }) = self.find_part_to_carry(job, tenant).await? {
                // It still has the rows of shorter retentions.
                self.upload_part(job, part, (&without, &[]), CARRIED_SERIAL_BIT, lease, &mut added).await?;
                left_out = without;
            } else {
                let repeats = self.repeats_of_inputs(&catalog, job, tenant).await;
                if !repeats.is_empty() {
                    settled.push((tenant.clone(), catalog.version()));
                }
                let span = child_span!("merge tenant", %tenant);
                let merge = self.merge_tenant(job, &inputs, tenant, repeats, (lease, &progress), &mut added);
                merge.instrument(span).await?;
                self.mark_loss(job, tenant, lease, &mut added).await?;
            }
            without.extend(left_out.iter().map(|request| (tenant.clone(), request.version)));
        }
        let done = |catalog_version| MergeSummary {
            catalog_version,
            inputs: inputs.len(),
            blocks: added.len(),
            rows: added.iter().map(|block| block.rows).sum(),
            raw_bytes: added.iter().map(|block| block.raw_bytes).sum(),
            bytes: added.iter().map(|block| block.bytes).sum(),
        };
        fail::fail_point!("compact::before_replace");
        lease.check_valid()?;
        let epoch = lease.epoch;
        let removed = job.names();
        let is_repair = job.sources.is_some();
        let replace = CatalogCommand::Replace { epoch, removed, added: added.clone(), without, is_repair, settled };
        let reply = lease.commit(&replace).instrument(child_span!("commit")).await;
        fail::fail_point!("compact::after_replace");
        match reply {
            Ok(CatalogReply::Done { version }) => Ok(done(version)),
            Ok(CatalogReply::Fenced { .. }) => Err(CompactorError::LeaseLost { epoch: lease.epoch }),
            Ok(CatalogReply::Withdrawn) => Err(CompactorError::Withdrawn),
            Ok(other) => Err(CompactorError::Refused(format!("{other:?}"))),
            Err(error) => {
                // The command may still be applied at any time. The next lease has another epoch, so by then the
                // catalog either lists these blocks or never will.
                tracing::warn!(%error, "no answer from the control group, it is unknown whether the merge was committed");
                Err(CompactorError::LeaseLost { epoch: lease.epoch })
            }
        }
    }

    /// Opens the inputs, oldest rows first.
    async fn open_inputs(&self, job: &MergeJob) -> Result<Vec<SegmentReader>, CompactorError> {
        if let Some(damaged) = &job.damaged {
            return Ok(Vec::from_iter(self.damaged.open(damaged).await?.reader));
        }
        self.open_objects(job.sources.clone().unwrap_or_else(|| job.names())).await
    }

    async fn open_objects(&self, names: Vec<String>) -> Result<Vec<SegmentReader>, CompactorError> {
        let catalog = self.control.catalog(0).await?;
        let mut room_bytes = if self.store.is_local() { 0 } else { MAX_LOADED_BYTES };
        let mut objects = Vec::new();
        for name in names {
            let mut data = None;
            if let Some(bytes) = catalog.object_bytes(&name)
                && bytes <= room_bytes.min(MAX_SMALL_OBJECT_BYTES)
            {
                room_bytes -= bytes;
                data = Some(self.store.get(&name).await.map_err(BlockError::from)?);
            }
            objects.push((self.store.object(&name), data));
        }

        let open_all =
            move || objects.into_iter().map(|(object, data)| open_object(object, data)).collect::<Result<Vec<_>, _>>();
        Ok(self.compute.run(WorkKind::Compactions, open_all).await?)
    }

    /// Opens the tenant's parts that sampling must compare the inputs with. Returns `None` if one is damaged or lost.
    async fn open_neighbours(
        &self,
        job: &MergeJob,
        tenant: &TenantId,
        reach: Duration,
    ) -> Result<Option<Vec<Arc<dyn PartSections>>>, CompactorError> {
        let catalog = self.control.catalog(0).await?;
        match self.open_objects(find_neighbours(&catalog, &job.inputs, reach)).await {
            Ok(objects) => Ok(Some(objects.iter().filter_map(|object| object.tenant_sections(tenant)).collect())),
            Err(error) if error.is_transient() => Err(error),
            Err(error) => {
                tracing::error!(%tenant, %error, "cannot sample a block; all its rows are kept");
                Ok(None)
            }
        }
    }

    /// Writes the blocks of one tenant.
    async fn merge_tenant(
        &self,
        job: &MergeJob,
        inputs: &Arc<Vec<SegmentReader>>,
        tenant: &TenantId,
        repeats: Vec<RepeatedRows>,
        (lease, progress): (&HeldLease, &ProgressGuard<'_>),
        added: &mut Vec<BlockEntry>,
    ) -> Result<(), CompactorError> {
        let oldest = job.due.oldest_kept(tenant, job.signal);
        let without = job.due.requests_for(&job.inputs, job.signal, tenant);
        let passed = job.due.expired_for(&job.inputs, job.signal, tenant);
        let signal = self.signals.get(job.signal).map_err(CompactorError::UnknownSignal)?.clone();
        let limits = self.limits.tenant_limits(tenant);
        // A repair reads the sources of its blocks, which may not be sampled. The limits may have changed since the plan.
        let version = signal.sampling_rule(&limits).map(|rule| rule.version);
        let is_valid = |sampling: &MergeSampling| job.sources.is_none() && version == Some(sampling.rule.version);
        let sampling = job.due.sampling.for_merge(&job.inputs).filter(is_valid).filter(|_| job.damaged.is_none());
        let sampling_neighbours = match sampling {
            Some(MergeSampling { rule, is_needed: true }) => self.open_neighbours(job, tenant, rule.reach).await?,
            _ => None,
        };
        let merge = TenantMerge {
            signal,
            inputs: inputs.clone(),
            tenant: tenant.clone(),
            limits,
            sampling_neighbours,
            range: TimeRange::new(oldest, i64::MAX),
            deletes: without.iter().chain(&passed).cloned().collect(),
            repeats,
            settings: self.settings.clone(),
        };
        let scratch = self.scratch.clone();
        let mut parts = self.compute.run(WorkKind::Compactions, move || merge.begin(&scratch)).await?;
        let failed = |source| CompactorError::Merge { signal: job.signal, tenant: tenant.clone(), source };
        let mut found = 0;
        let first = added.len();
        loop {
            let (part, rest) = self.compute.run(WorkKind::Compactions, move || (parts.next(), parts)).await;
            parts = rest;
            let Some(part) = part.transpose().map_err(failed)? else { break };
            found += part.rows;
            let (mut entry, data) = self.build_block(job, part, (&without, &passed), (lease.epoch, added.len() as u32));
            entry.shortened.extend(sampling.map(|sampling| sampling.rule.version));
            fail::fail_point!("compact::before_upload");
            lease.check_valid()?;
            let span = child_span!("upload", object = entry.name, rows = entry.rows, bytes = entry.bytes);
            self.store.put_body(&entry.name, data).instrument(span).await?;
            fail::fail_point!("compact::after_upload");
            progress.add_merged_bytes(entry.raw_bytes);
            added.push(entry);
        }
        let kept_since = passed.iter().map(|passed| passed.end + 1).fold(oldest, i64::max);
        drop_expired_receipts(job, kept_since, &mut added[first..]);
        tracing::debug!(%tenant, signal = %job.signal, rows = found, blocks = added.len() - first, "tenant merged");
        Ok(())
    }

    /// Writes a loss marker if the job leaves out unreadable rows of the tenant.
    async fn mark_loss(
        &self,
        job: &MergeJob,
        tenant: &TenantId,
        lease: &HeldLease,
        added: &mut Vec<BlockEntry>,
    ) -> Result<(), CompactorError> {
        let loss = job.damaged.as_ref().and_then(|damaged| damaged.losses().find(|loss| loss.tenant == *tenant));
        let Some(loss) = loss else { return Ok(()) };
        // Counts learn only from the marker that undecodable rows were given up.
        if self.settings.accepted_losses.contains(&loss.object) && !loss.condition.has_undecodable_rows() {
            return Ok(());
        }

        let marker = LossMarker { object: loss.object.clone(), rows: loss.unreadable_rows };
        let part = marker.to_part(tenant.clone(), loss.times);
        let without = job.due.requests_for(&job.inputs, job.signal, tenant);
        let passed = job.due.expired_for(&job.inputs, job.signal, tenant);
        self.upload_part(job, part, (&without, &passed), MARKER_SERIAL_BIT, lease, added).await
    }

    /// Writes a block that no merge has made. `serial_bit` says which kind it is. See `build_block` for `left_out`.
    async fn upload_part(
        &self,
        job: &MergeJob,
        part: TenantPart,
        left_out: (&[Arc<DeleteRequest>], &[Arc<DeleteRequest>]),
        serial_bit: u32,
        lease: &HeldLease,
        added: &mut Vec<BlockEntry>,
    ) -> Result<(), CompactorError> {
        let serial = serial_bit | added.len() as u32;
        let (entry, data) = self.build_block(job, part, left_out, (lease.epoch, serial));

        lease.check_valid()?;
        self.store.put_body(&entry.name, data).await?;
        added.push(entry);
        Ok(())
    }

    /// Builds the next block of the epoch and its catalog entry. The entry records the requests and shorter retentions
    /// whose rows the block does not have.
    fn build_block(
        &self,
        job: &MergeJob,
        part: TenantPart,
        (without, passed): (&[Arc<DeleteRequest>], &[Arc<DeleteRequest>]),
        (epoch, serial): (u64, u32),
    ) -> (BlockEntry, UploadBody) {
        let inputs = &job.inputs;
        let signal = job.signal;
        let level = inputs.level();
        let created = inputs.created();
        let flushed = inputs.flushed();
        let place = inputs.place().unwrap_or(RowPlace { order: 0, after: 0, shard: model::ShardId::new(signal, 0) });
        let meta = BlockMeta {
            signal,
            level,
            epoch,
            created,
            order: place.order,
            after: place.after,
            shard: place.shard.index,
            flushed: flushed.iter().map(|(shard, through)| (shard.index, *through)).collect(),
        };
        let tenant = part.tenant.clone();
        let TenantPart { rows, raw_bytes, times: TimeRange { min, max }, .. } = part;
        let name = ObjectName::block(&tenant, signal, epoch, serial).to_string();
        let data = UploadBody::Pieces(block::write_block_pieces(meta, part));
        let bytes = data.size_bytes() as u64;
        // After rows were deleted or lost, an import must be able to add them again.
        let keeps_receipts = without.is_empty() && job.damaged.is_none();
        let imported = inputs.blocks.iter().filter(|block| keeps_receipts && block.tenant == tenant);
        let imports: BTreeSet<_> = imported.flat_map(|block| block.imports.iter().copied()).collect();
        let without = without.iter().map(|request| request.version).collect();
        let shortened = passed.iter().filter(|passed| max <= passed.end).map(|passed| passed.version).collect();
        let entry = BlockEntry {
            name,
            signal,
            tenant,
            level,
            place,
            created,
            rows,
            raw_bytes,
            bytes,
            min,
            max,
            flushed,
            without,
            shortened,
            imports: imports.into_iter().collect(),
            arrival: None,
            counts: None,
        };
        (entry, data)
    }
}

/// Lets an import add expired rows again after the retention was raised. No row since `kept_since` has expired.
fn drop_expired_receipts(job: &MergeJob, kept_since: i64, outputs: &mut [BlockEntry]) {
    let inputs = &job.inputs.blocks;
    let input_rows: u64 = inputs.iter().map(|block| block.rows).sum();
    let output_rows: u64 = outputs.iter().map(|block| block.rows).sum();
    if job.inputs.segments.is_empty() && output_rows == input_rows {
        return;
    }

    let old_inputs = inputs.iter().filter(|block| block.min < kept_since);
    let expired: BTreeSet<_> = old_inputs.flat_map(|block| block.imports.iter().copied()).collect();
    for block in outputs {
        block.imports.retain(|receipt| !expired.contains(receipt));
    }
}

/// The merge of one tenant's rows.
struct TenantMerge {
    signal: Arc<dyn RegisteredSignal>,
    inputs: Arc<Vec<SegmentReader>>,
    tenant: TenantId,
    limits: Arc<TenantLimits>,
    sampling_neighbours: Option<Vec<Arc<dyn PartSections>>>,
    /// The times within the tenant's retention.
    range: TimeRange,
    deletes: Vec<Arc<DeleteRequest>>,
    repeats: Vec<RepeatedRows>,
    settings: Arc<CompactorSettings>,
}

impl TenantMerge {
    /// Opens the tenant's parts of the inputs. Blocks.
    fn begin(self, scratch: &Path) -> Result<MergedParts, CompactorError> {
        let TenantMerge { signal, inputs, tenant, limits, sampling_neighbours, range, deletes, repeats, settings } =
            self;
        let entries: Vec<_> = inputs.iter().filter_map(|input| input.directory().part(&tenant)).collect();
        let raw_bytes: u64 = entries.iter().map(|part| part.raw_bytes).sum();
        let stored_bytes = entries.iter().flat_map(|part| &part.sections).map(|section| section.len).sum();
        let part_bytes = raw_bytes.div_ceil(count_blocks(raw_bytes, stored_bytes, &settings)).max(1);
        let keeps_all = deletes.is_empty() && entries.iter().all(|part| range.min <= part.times.min);
        let expected_rows = keeps_all.then(|| entries.iter().map(|part| part.rows).sum());
        let max_whole_bytes = settings.max_whole_read_bytes(entries.len());
        let sections = inputs.iter().map(|input| input.load_sections(&tenant, max_whole_bytes, scratch));
        let sections = sections.filter_map(Result::transpose).collect::<Result<_, _>>()?;
        let request = MergeRequest {
            tenant: &tenant,
            limits: &limits,
            range,
            deletes: &deletes,
            repeats: &repeats,
            part_bytes,
            expected_rows,
            sampling_neighbours: sampling_neighbours.as_deref(),
        };
        let parts = signal.merge(sections, &request);
        parts.map_err(|source| CompactorError::Merge { signal: signal.profile().signal, tenant, source })
    }
}

/// `data` is the whole object, if it is loaded.
fn open_object(object: ObjectHandle, data: Option<Bytes>) -> Result<SegmentReader, BlockError> {
    match data {
        Some(data) => SegmentReader::open(LoadedObject { name: object.name().to_owned(), data }),
        None => SegmentReader::open(object),
    }
}
