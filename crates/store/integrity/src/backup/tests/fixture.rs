//! A server that is only a catalog and a bucket, and a repository. Each line is known by its time.

use crate::backup::*;
use crate::loss_marker::{LossMarker, MARKER_SERIAL_BIT};
use crate::{PartFinding, SalvagedObject, rebuild_catalog, segment_entry};
use block::{BlockMeta, SegmentMeta, TenantPart};
use bytes::Bytes;
use control::catalog::{
    BlockEntry, Catalog, CatalogCommand, CatalogReply, CompactionLease, InstallationId, MergeInputs, ObjectName,
};
use logs::{LineSelection, LogHead, LogPartReader};
use model::{BatchId, ShardId, Signal, TenantId, TimeRange};
use objects::ObjectStorage;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use tempfile::TempDir;
use wire::batch::BatchHeader;

pub const DOCUMENT: &str = "dashboards/shop";
pub const TOKENS: &str = "a token";

#[derive(Debug, Clone, Copy)]
pub enum ObjectDamage {
    /// The number chooses the bit, or the length.
    Flip(usize),
    Truncate(usize),
    Remove,
}

pub struct TestBucket {
    pub store: ObjectStorage,
    _folder: TempDir,
}

impl TestBucket {
    pub fn new() -> TestBucket {
        // Each write is synced, which costs nothing in memory.
        let folder = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        TestBucket { store: ObjectStorage::open(&Default::default(), folder.path()).unwrap(), _folder: folder }
    }

    pub async fn names(&self, folder: &str) -> Vec<String> {
        let mut names = Vec::from_iter(self.store.list(folder).await.unwrap().into_iter().map(|object| object.name));
        names.sort();
        names
    }

    pub async fn duplicate(&self) -> TestBucket {
        let copy = TestBucket::new();
        for name in self.names("").await {
            copy.store.put(&name, self.store.get(&name).await.unwrap()).await.unwrap();
        }
        copy
    }

    pub async fn damage(&self, name: &str, damage: ObjectDamage) {
        let mut data = self.store.get(name).await.unwrap().to_vec();
        let len = data.len();
        match damage {
            ObjectDamage::Flip(bit) => data[bit / 8 % len] ^= 1 << (bit % 8),
            ObjectDamage::Truncate(bytes) => data.truncate(bytes % len),
            ObjectDamage::Remove => return self.store.delete(name).await.unwrap(),
        }
        self.store.put(name, data.into()).await.unwrap();
    }

    pub fn repository(&self) -> BackupRepository {
        BackupRepository::new(self.store.clone(), builtin_signals::default_registry())
    }

    pub async fn ids(&self) -> Vec<String> {
        self.repository().list_backups().await.unwrap()
    }

    pub async fn restore(&self, id: &str) -> (BackedUpServer, RestoreReport) {
        let repository = self.repository();
        let manifest = repository.read_manifest(id).await.unwrap();
        let mut server = BackedUpServer::new();
        let report = restore_objects(&manifest, &repository, &server.bucket.store, &|_| {}).await.unwrap();
        finish_restore(&manifest, &server.bucket.store).await.unwrap();
        server.catalog = rebuild_catalog(&server.bucket.store).await.unwrap().catalog.restored_into(&server.catalog);
        (server, report)
    }

    /// The lines that any backup restores.
    pub async fn restorable_lines(&self) -> Vec<i64> {
        let mut lines = BTreeSet::new();
        for id in self.ids().await {
            lines.extend(self.restore(&id).await.0.read_lines().0);
        }
        Vec::from_iter(lines)
    }
}

pub struct BackedUpServer {
    pub bucket: TestBucket,
    pub catalog: Catalog,
}

impl BackedUpServer {
    pub fn new() -> BackedUpServer {
        let mut server = BackedUpServer { bucket: TestBucket::new(), catalog: Catalog::default() };
        server.apply(CatalogCommand::Identify { installation: InstallationId::new(rand::random()) });
        server
    }

    pub async fn duplicate(&self) -> BackedUpServer {
        BackedUpServer { bucket: self.bucket.duplicate().await, catalog: self.catalog.clone() }
    }

    pub fn apply(&mut self, command: CatalogCommand) {
        let reply = self.catalog.apply(&command.encode());
        assert!(matches!(reply, CatalogReply::Done { .. } | CatalogReply::Lease { .. }), "{reply:?}");
    }

    pub async fn save_document(&self, text: &'static str) {
        self.bucket.store.put(DOCUMENT, text.into()).await.unwrap();
    }

    /// Returns the name of the segment.
    pub async fn flush(&mut self, lines: &[i64]) -> String {
        let shard = ShardId::new(Signal::Logs, 0);
        let after = self.catalog.shard(shard).through;
        let meta = || SegmentMeta { shard, level: 0, after, through: after + 1, term: 1, created: lines[0] };
        let (data, directory) = block::write_segment(meta(), vec![encode_lines(lines)]);
        let segment = segment_entry(&meta(), &directory, data.len() as u64);
        let name = segment.name.clone();
        self.bucket.store.put(&name, data).await.unwrap();
        self.apply(CatalogCommand::Add { segment });
        name
    }

    /// Replaces all objects by a block without the `deleted` lines, and by loss markers. Returns the block's name.
    pub async fn merge(&mut self, deleted: &[i64]) -> String {
        let (mut lines, losses) = self.read_lines();
        lines.retain(|line| !deleted.contains(line));
        let removed = self.object_names();
        let inputs = MergeInputs::from_names(&self.catalog, &removed).unwrap();
        self.apply(CatalogCommand::Lease(CompactionLease {
            holder: "a".into(),
            inputs: removed.clone(),
            ..Default::default()
        }));

        let mut added = vec![self.write_block(&inputs, 0, encode_lines(&lines)).await];
        for (loss, serial) in losses.into_iter().zip(MARKER_SERIAL_BIT..) {
            let marker = LossMarker { object: loss.object, rows: loss.unreadable_rows };
            added.push(self.write_block(&inputs, serial, marker.to_part(loss.tenant, loss.times)).await);
        }
        for name in &removed {
            self.bucket.store.delete(name).await.unwrap();
        }
        let name = added[0].name.clone();
        self.apply(CatalogCommand::Replace {
            epoch: self.catalog.epoch(),
            removed,
            added,
            without: Vec::new(),
            is_repair: false,
            settled: Vec::new(),
        });
        name
    }

    async fn write_block(&self, inputs: &MergeInputs, serial: u32, part: TenantPart) -> BlockEntry {
        let signal = Signal::Logs;
        let epoch = self.catalog.epoch();
        let name = ObjectName::block(&part.tenant, signal, epoch, serial).to_string();
        let TimeRange { min, max } = part.times;
        let entry = json!({"name": name, "signal": signal, "tenant": part.tenant, "level": inputs.level(),
            "place": inputs.place(), "created": inputs.created(), "rows": part.rows, "raw_bytes": 1, "bytes": 0,
            "min": min, "max": max, "flushed": inputs.flushed()});
        let entry: BlockEntry = serde_json::from_str(&entry.to_string()).unwrap();

        let BlockEntry { level, created, .. } = entry;
        let meta = BlockMeta { signal, level, epoch, created, order: 0, after: 0, shard: 0, flushed: Vec::new() };
        let (data, _) = block::write_block(meta, part);
        self.bucket.store.put(&name, data.clone()).await.unwrap();
        BlockEntry { bytes: data.len() as u64, ..entry }
    }

    pub fn expire_all(&mut self) {
        self.apply(CatalogCommand::Remove { names: self.object_names(), epoch: None });
    }

    fn object_names(&self) -> Vec<String> {
        let blocks = self.catalog.blocks().map(|block| block.name.clone());
        blocks.chain(self.catalog.segments().map(|segment| segment.name.clone())).collect()
    }

    /// Returns what a query would: the lines in order, and the losses of which it warns.
    pub fn read_lines(&self) -> (Vec<i64>, Vec<PartFinding>) {
        let signals = builtin_signals::default_registry();
        let mut lines = Vec::new();
        let mut losses = Vec::new();
        for name in self.object_names() {
            let parts = PartFinding::list_parts(&self.catalog, &name);
            let salvaged = SalvagedObject::examine(self.bucket.store.object(&name), parts, &signals).unwrap();
            losses.extend(salvaged.findings.into_iter().filter(|finding| finding.condition.lacks_rows()));
            if let Some(sections) = salvaged.reader.and_then(|reader| reader.tenant_sections(&TenantId::anonymous())) {
                for page in LogPartReader::open(sections).unwrap().pages(&LineSelection::all()) {
                    lines.extend(page.unwrap().times.iter());
                }
            }
        }
        lines.sort_unstable();
        (lines, losses)
    }

    pub fn snapshot(&self) -> ControlSnapshot {
        let catalog = String::from_utf8(self.catalog.encode()).unwrap();
        serde_json::from_str(&format!(r#"{{"catalog": {catalog}, "credentials": "{TOKENS}"}}"#)).unwrap()
    }

    /// As a backup that is killed before it writes its manifest.
    pub async fn copy_to(&mut self, backups: &TestBucket) -> CopiedSnapshot {
        let mark = draw_mark();
        self.apply(CatalogCommand::MarkBackup { mark });
        let repository = backups.repository();
        let run = BackupRun::begin(&self.bucket.store, &repository).await.unwrap();
        run.copy_snapshot(self.snapshot(), Some(mark), &|_| {}).await.unwrap()
    }

    pub async fn back_up(&mut self, backups: &TestBucket) -> BackupManifest {
        let manifest = self.copy_to(backups).await.manifest;
        backups.repository().write_manifest(&manifest).await.unwrap();
        manifest
    }

    pub async fn prune(
        &self,
        backups: &TestBucket,
        created: &BackupManifest,
        keep: usize,
    ) -> Result<PruneReport, BackupError> {
        prune_backups(&backups.repository(), &self.bucket.store, created, keep).await
    }

    pub async fn back_up_and_prune(&mut self, backups: &TestBucket, keep: usize) -> PruneReport {
        let manifest = self.back_up(backups).await;
        self.prune(backups, &manifest, keep).await.unwrap()
    }

    /// As a release that takes the id from its clock, copies objects unexamined, and writes neither mark nor spare.
    pub async fn back_up_as_released(&self, backups: &TestBucket, id: &str) {
        let mut objects = Vec::new();
        for name in self.object_names() {
            let data = self.bucket.store.get(&name).await.unwrap();
            let copy = manifest::ObjectCopy::new(&name, losses::created_time(&self.catalog, &name).unwrap(), &data);
            backups.repository().write_copy(&copy, data).await.unwrap();
            objects.push(copy);
        }
        let manifest = json!({"id": id, "snapshot": self.snapshot(), "objects": objects, "missing": []});
        let compressed = crate::compression::compress_json(&manifest).unwrap();
        backups.store.put(&format!("backup-manifests/{id}.json.zst"), compressed.into()).await.unwrap();
    }
}

fn encode_lines(lines: &[i64]) -> TenantPart {
    let mut builder = wire::loki::LokiPushBuilder::new();
    builder.begin_stream(r#"{app="shop"}"#);
    for time in lines {
        builder.entry(*time, &format!("order {time}"), None::<(&str, &str)>);
    }
    let body = builder.finish();
    let header = BatchHeader::of_loki_push(BatchId(1), TenantId::anonymous(), &body).unwrap();
    let payload = Bytes::from(encoding::snappy::compress(&body));
    let head = LogHead::new(Default::default());
    head.apply(1, &header, &payload, Arc::new(payload.clone())).unwrap();
    head.freeze(1).encode().next().unwrap().unwrap()
}
