//! A real replica with one more part than Ouro has, used through its service as other members would.

mod migration;

use super::*;
use ::integrity::backup::{BackupRepository, BackupRun, finish_restore, restore_objects};
use consensus::{NoPeers, NodeId};
use control::alerting_store::{AlertingCommand, AlertingStore, DocumentKey};
use control::catalog::{CatalogCommand, HistoryId, InstallationId};
use control::credentials::{CredentialCommand, CredentialState};
use control::document_records::{DocumentOwner, DocumentRecords, ERASURE_KIND};
use control::new_state;
use control::state::collections::value_change;
use http_body_util::BodyExt;
use mesh::PeerIdentity;
use mesh::control_client::{Confirmation, ControlGroupClient, PartCopy, WatchOptions};
use model::{Role, TenantId};
use objects::{ObjectStorage, ObjectStorageSettings};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use tonic::Code;
use tonic::body::Body;
use tower::ServiceExt;

/// The motto of each tenant. A command is the JSON of a tenant and its motto.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct TenantMottos {
    version: u64,
    by_tenant: BTreeMap<TenantId, String>,
}

impl ControlPart for TenantMottos {
    const TAG: u8 = 200;
    const NAME: &str = "mottos";
    const MIN_VERSION: FeatureVersion = FeatureVersion::SUPPORTED;
    const READERS: &[Role] = &[Role::Querier];

    type Change = TenantMottos;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Ruler
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        if let Ok((tenant, motto)) = serde_json::from_slice(command) {
            self.by_tenant.insert(tenant, motto);
            self.version += 1;
        }
        Vec::new()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = Self> + Send + 'a {
        value_change(older, self).into_iter()
    }

    fn apply_change(&mut self, change: Self) {
        *self = change;
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.by_tenant.remove(tenant);
    }
}

struct TestGroup {
    folder: tempfile::TempDir,
    host: RaftHost,
    control: ControlReplica,
    /// The bytes of all responses.
    sent_bytes: Arc<AtomicUsize>,
}

impl TestGroup {
    async fn open(folder: tempfile::TempDir, size_limit: ByteSize) -> TestGroup {
        let host = RaftHost::open(&folder.path().join("raft"), NodeId(1), Default::default(), Arc::new(NoPeers));
        let host = host.expect("opens");
        let state = new_state().with_part::<TenantMottos>();
        let control =
            ControlReplica::open(&host, &[NodeId(1)], IngesterPeers::none(), state, size_limit).expect("opens");
        control.wait_for_leadership().await.expect("leads");
        TestGroup { folder, host, control, sent_bytes: Arc::default() }
    }

    /// A group with its own id that is still to be restored.
    async fn new(id: u64) -> TestGroup {
        let group = TestGroup::open(tempfile::tempdir().expect("a folder"), ByteSize::mib(1024)).await;
        let identify = CatalogCommand::Identify { installation: InstallationId::new(id) };
        group.control.commit_catalog(&identify).await.expect("committed");
        group.control.raise_version(FeatureVersion::SUPPORTED).await.expect("raised");
        group
    }

    async fn with_catalog(id: u64, catalog: Catalog) -> TestGroup {
        let group = TestGroup::new(id).await;
        group.restore().restore_catalog(catalog).await.expect("restored");
        group
    }

    async fn restart(self, size_limit: ByteSize) -> TestGroup {
        self.control.truncate_log().await;
        self.host.shutdown().await;
        TestGroup::open(self.folder, size_limit).await
    }

    fn restore(&self) -> StateRestore<'_> {
        StateRestore { control: &self.control, supported: FeatureVersion::SUPPORTED }
    }

    fn store(&self, name: &str) -> ObjectStorage {
        ObjectStorage::open(&ObjectStorageSettings::default(), &self.folder.path().join(name)).expect("opens")
    }

    fn client(&self, role: Role) -> ControlGroupClient {
        let routes = self.control.services().prepare();
        let sent_bytes = self.sent_bytes.clone();
        let peer = Arc::new(PeerIdentity { cluster: "test".into(), role, name: "member".into() });
        ControlGroupClient::new(transport::link::in_memory(tower::service_fn(
            move |mut request: http::Request<Body>| {
                request.extensions_mut().insert(peer.clone());
                let sent_bytes = sent_bytes.clone();
                let count = move |frame: http_body::Frame<Bytes>| {
                    sent_bytes.fetch_add(frame.data_ref().map_or(0, Bytes::len), Ordering::Relaxed);
                    frame
                };
                let response = routes.clone().oneshot(request);
                async move { response.await.map(|response| response.map(|body| Body::new(body.map_frame(count)))) }
            },
        )))
    }

    /// Also returns the bytes that were sent.
    async fn update<P: ControlPart>(&self, copy: &PartCopy<P>) -> (PartCopy<P>, usize) {
        self.sent_bytes.store(0, Ordering::Relaxed);
        let updated = self.client(P::READERS[0]).update(copy, WatchOptions::default()).await.expect("updated");
        (updated, self.sent_bytes.load(Ordering::Relaxed))
    }

    async fn set_motto(&self, tenant: &str, motto: &str) -> tonic::Result<Bytes> {
        self.client(Role::Ruler).commit::<TenantMottos>(json!([tenant, motto]).to_string().into_bytes()).await
    }

    async fn save_silence(&self, name: &str, id: &str, text: Option<&str>) -> tonic::Result<Bytes> {
        self.save_document(name, DocumentKey::Silence { id: id.into() }, text).await
    }

    async fn save_document(&self, name: &str, key: DocumentKey, text: Option<&str>) -> tonic::Result<Bytes> {
        let tenant = tenant(name);
        let planned_on = self.control.part::<AlertingStore>().documents(&tenant).map_or(0, |own| own.version);
        let changes = vec![(key, text.map(Arc::from))];
        let command = AlertingCommand::Change { tenant, planned_on, changes, now: 0 };
        self.client(Role::Ruler).commit::<AlertingStore>(command.encode()).await
    }

    async fn save_record(&self, kind: &str, text: &str) {
        let owner = DocumentOwner::installation();
        let planned_on = self.control.part::<DocumentRecords>().documents(&owner).map_or(0, |own| own.version);
        let changes = json!([[{"kind": kind, "id": "a"}, {"saved_ms": 1, "body": {"text": text}}]]);
        let command = json!({"change": {"tenant": owner, "planned_on": planned_on, "changes": changes, "now": 0}});
        let reply = self.client(Role::Querier).commit::<DocumentRecords>(command.to_string().into_bytes()).await;
        assert_eq!(reply.expect("committed"), "true");
    }

    fn documents_of(&self, name: &str) -> Vec<(DocumentKey, Arc<str>)> {
        self.control.part::<AlertingStore>().documents(&tenant(name)).expect("it has some").texts.clone()
    }

    async fn flush(&self) {
        let after = self.control.catalog().shards().next().map_or(0, |(_, entry)| entry.through);
        let segment = json!({"name": format!("segments/{after}"), "shard": {"signal": "logs", "index": 0}, "level": 0,
            "after": after, "through": after + 1, "term": 1, "created": 0, "rows": 1, "raw_bytes": 1, "bytes": 1,
            "tenants": [{"tenant": "t0", "rows": 1, "min": 0, "max": 1}]});
        let segment = serde_json::from_value(segment).expect("a segment");
        self.control.commit_catalog(&CatalogCommand::Add { segment }).await.expect("committed");
    }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

/// Each tenant has 100 blocks.
fn catalog_of(tenants: usize) -> Catalog {
    let block = |number: usize| {
        let name = format!("blocks/t{}/logs/{number:016x}-00000000.blk", number / 100);
        let shard = json!({"signal": "logs", "index": 0});
        let entry = json!({"name": name, "signal": "logs", "tenant": format!("t{}", number / 100), "level": 3,
            "place": {"order": number, "after": 0, "shard": shard}, "created": 0, "rows": number, "raw_bytes": 1,
            "bytes": 1, "min": 0, "max": 1, "flushed": []});
        (name, entry)
    };
    let blocks = serde_json::Map::from_iter((0..tenants * 100).map(block));
    serde_json::from_value(json!({"version": 5, "shards": [], "segments": {}, "blocks": blocks})).expect("a catalog")
}

#[tokio::test]
async fn a_new_part_is_committed_copied_stored_backed_up_and_cleaned() {
    let group = TestGroup::with_catalog(1, catalog_of(0)).await;
    let querier = group.client(Role::Querier);
    let empty = PartCopy::<TenantMottos>::default();
    let waiting = querier.update(&empty, WatchOptions::at_least(2, Duration::from_secs(60)));
    let (copy, ()) = tokio::join!(waiting, async {
        group.set_motto("leaves", "secret").await.expect("committed");
        group.set_motto("stays", "onward").await.expect("committed");
    });
    let copy = copy.expect("updated");
    assert_eq!(copy.part.by_tenant.len(), 2);

    let group = group.restart(ByteSize::mib(1)).await;
    group
        .control
        .commit_to_cluster(&ClusterCommand::RemoveTenant { tenant: tenant("leaves") })
        .await
        .expect("committed");
    let (copy, _) = group.update(&copy).await;
    assert_eq!(copy.part.by_tenant, BTreeMap::from([(tenant("stays"), "onward".to_owned())]));

    let snapshot = serde_json::from_slice(&group.control.encode_snapshot().await.expect("encodes")).expect("decodes");
    let repository = BackupRepository::new(group.store("backups"), Default::default());
    let source = group.store("objects");
    let run = BackupRun::begin(&source, &repository).await.expect("begun");
    let manifest = run.copy_snapshot(snapshot, None, &|_| {}).await.expect("copied").manifest;
    let restored = TestGroup::new(2).await;
    restore_objects(&manifest, &repository, &restored.store("objects"), &|_| {}).await.expect("restored");
    finish_restore(&manifest, &restored.store("objects")).await.expect("finished");
    assert_eq!(
        restored.save_silence("early", "1", Some("quiet")).await.expect_err("it would end the restore").code(),
        Code::Unavailable
    );
    restored.restore().restore_saved_parts(&restored.store("objects")).await.expect("restored");
    assert_eq!(restored.control.part::<TenantMottos>(), copy.part);
    assert_eq!(restored.store("objects").list("control/restore").await.expect("listed").len(), 0);
}

#[tokio::test]
async fn each_part_decides_which_roles_use_it() {
    let group = TestGroup::with_catalog(1, catalog_of(0)).await;
    let roles = [Role::Distributor, Role::Querier, Role::Compactor, Role::Ruler];
    let allowed =
        async |call: &dyn Fn(ControlGroupClient) -> futures::future::BoxFuture<'static, tonic::Result<()>>| {
            let mut allowed = Vec::new();
            for role in roles {
                match call(group.client(role)).await {
                    Ok(()) => allowed.push(role),
                    Err(status) => assert_eq!(status.code(), Code::PermissionDenied, "{role}: {status}"),
                }
            }
            allowed
        };
    let revoke = CredentialCommand::Revoke { id: "a".into() }.encode();
    let record_use = CredentialCommand::RecordUse { ids: Vec::new(), now: 0 }.encode();
    let remove_tenant = ClusterCommand::RemoveTenant { tenant: tenant("a") }.encode();
    for (tag, command, expected) in [
        (Catalog::TAG, Vec::new(), &[Role::Compactor][..]),
        (PlacementTable::TAG, Vec::new(), &[]),
        (control::rule_leases::RuleLeases::TAG, Vec::new(), &[Role::Ruler]),
        (control::ha_tracker::ReplicaElections::TAG, Vec::new(), &[Role::Distributor]),
        (AlertingStore::TAG, Vec::new(), &[Role::Ruler]),
        (CredentialState::TAG, revoke, &[Role::Querier]),
        (CredentialState::TAG, record_use, &roles),
        (ClusterCommand::TAG, remove_tenant, &[]),
        (control::state::encode_restore_entry(0, b"")[0], vec![AlertingStore::TAG, b'[', b']'], &[]),
    ] {
        let command = Bytes::from(command);
        let commit = |client: ControlGroupClient| -> futures::future::BoxFuture<'static, _> {
            let command = command.clone();
            Box::pin(async move { client.forward(tag, command).await.map(drop) })
        };
        assert_eq!(allowed(&commit).await, expected, "tag {tag}");
    }
    fn read<P: ControlPart>(client: ControlGroupClient) -> futures::future::BoxFuture<'static, tonic::Result<()>> {
        Box::pin(async move { client.update(&PartCopy::<P>::default(), WatchOptions::default()).await.map(drop) })
    }
    assert_eq!(allowed(&read::<Catalog>).await, [Role::Querier, Role::Compactor]);
    assert_eq!(allowed(&read::<AlertingStore>).await, [Role::Ruler]);
    assert_eq!(allowed(&read::<control::rule_leases::RuleLeases>).await, []);
}

#[tokio::test]
async fn a_flush_costs_a_reader_the_same_with_any_number_of_blocks() {
    let mut costs = Vec::new();
    for tenants in [1, 100] {
        let group = TestGroup::with_catalog(1, catalog_of(tenants)).await;
        let (copy, whole_bytes) = group.update(&PartCopy::<Catalog>::default()).await;
        assert_eq!(copy.part.blocks().count(), tenants * 100);
        group.flush().await;
        let (copy, bytes) = group.update(&copy).await;
        assert!(copy.part == group.control.catalog() && bytes < whole_bytes);
        costs.push(bytes);
    }
    assert!(costs[0] == costs[1] && costs[0] < 1000, "{costs:?}");
}

#[tokio::test]
async fn a_copy_follows_a_rebuilt_group_but_no_replica_that_may_lag() {
    let lost = TestGroup::with_catalog(1, catalog_of(2)).await;
    let (copy, _) = lost.update(&PartCopy::<Catalog>::default()).await;

    let rebuilt = TestGroup::new(2).await;
    let (kept, _) = rebuilt.update(&copy).await;
    assert!(kept.part == copy.part && !kept.is_confirmed, "nothing confirms a group that is starting");
    let required = WatchOptions::confirmed(Confirmation::Required(Duration::from_secs(5)));
    assert!(rebuilt.client(Role::Querier).update(&copy, required).await.is_err());

    // Its log and its version pass those of the copy, whose position therefore looks like one of its own.
    rebuilt.restore().restore_catalog(catalog_of(1)).await.expect("restored");
    for _ in 0..10 {
        rebuilt.flush().await;
    }
    assert!(rebuilt.update(&copy).await.0.part == rebuilt.control.catalog());
}

#[tokio::test]
async fn a_copy_from_lost_entries_is_replaced() {
    let lost = TestGroup::with_catalog(1, catalog_of(1)).await;
    for _ in 0..3 {
        lost.set_motto("a", "lost").await.expect("committed");
    }
    let (copy, _) = lost.update(&PartCopy::<Catalog>::default()).await;

    // Its first flushes get log indexes that the copy has passed.
    let recovered = TestGroup::with_catalog(1, catalog_of(1)).await;
    for _ in 0..10 {
        recovered.flush().await;
    }
    recovered.control.record_fork(&recovered.store("objects"), HistoryId::UNNAMED).await.expect("recorded");
    assert_eq!(recovered.update(&copy).await.0.part.segments().count(), 10);
}

#[tokio::test]
async fn a_fork_keeps_blocks_that_only_lost_entries_knew() {
    let group = TestGroup::with_catalog(1, catalog_of(0)).await;
    let store = group.store("objects");
    let [replaced, unknown] = [0, 1].map(|epoch| format!("blocks/t0/logs/{epoch:016x}-00000000.blk"));
    for name in [&replaced, &unknown] {
        store.put(name, Bytes::from_static(b"rows")).await.expect("written");
    }

    group.control.record_fork(&store, HistoryId::UNNAMED).await.expect("recorded");
    assert_eq!([replaced, unknown].map(|name| group.control.catalog().is_in_gap(&name)), [false, true]);
}

#[tokio::test]
async fn a_short_log_is_truncated_after_a_while() {
    let group = TestGroup::with_catalog(1, catalog_of(20)).await;
    let mut kept = group.control.shared.lock();
    for (seconds, is_due) in [(0, false), (10, true)] {
        kept.snapshot_at = Instant::now().checked_sub(Duration::from_secs(seconds));
        assert_eq!(kept.entries_before_truncation() == 1, is_due, "after {seconds} s");
    }
}

#[tokio::test]
async fn above_the_size_limit_tenants_can_only_delete_and_flushes_go_on() {
    let group = TestGroup::with_catalog(1, catalog_of(1)).await;
    group.save_silence("a", "1", Some("quiet")).await.expect("saved");
    let limit = ByteSize(group.control.state().size_bytes() - 1);
    let group = group.restart(limit).await;
    let error = group.save_silence("a", "2", Some("quiet")).await.expect_err("the state is full");
    assert!(error.message().contains("(ingester.control_size)"), "{error}");
    group.flush().await;
    group.save_silence("a", "1", None).await.expect("deleted");
}

#[tokio::test]
async fn a_new_group_takes_every_part_from_the_bucket() {
    let lost = TestGroup::with_catalog(1, catalog_of(0)).await;
    let store = lost.store("objects");
    lost.set_motto("a", "onward").await.expect("committed");
    lost.save_silence("a", "1", Some("quiet")).await.expect("saved");
    StateCopier::new(lost.control.clone(), store.clone()).save_changes().await.expect("copied");

    let new = TestGroup::new(2).await;
    new.restore().restore_saved_parts(&store).await.expect("restored");
    assert_eq!(new.control.part::<TenantMottos>(), lost.control.part());
    assert_eq!(new.documents_of("a"), lost.documents_of("a"));
}

#[tokio::test]
async fn a_group_that_has_lost_entries_catches_up_and_never_goes_back() {
    let ahead = TestGroup::with_catalog(1, catalog_of(0)).await;
    let behind = TestGroup::with_catalog(1, catalog_of(0)).await;
    for group in [&ahead, &behind] {
        group.set_motto("a", "revoked").await.expect("committed");
    }
    ahead.set_motto("a", "current").await.expect("committed");
    let store = ahead.store("objects");
    StateCopier::new(ahead.control.clone(), store.clone()).save_changes().await.expect("copied");

    behind.control.set_awaits_repair(true);
    behind.set_motto("b", "early").await.expect_err("its version would pass that of the copy");
    StateCopier::new(behind.control.clone(), store.clone()).save_changes().await.expect("nothing is written");
    behind.control.catch_up_with_copies(&store).await.expect("caught up");
    assert_eq!(behind.control.part::<TenantMottos>(), ahead.control.part());

    ahead.set_motto("a", "later").await.expect("committed");
    ahead.control.catch_up_with_copies(&store).await.expect("nothing to do");
    assert_eq!(ahead.control.part::<TenantMottos>().by_tenant[&tenant("a")], "later");
}

#[tokio::test]
async fn earlier_forms_of_a_configuration_leave_the_disk_and_the_object_store() {
    let group = TestGroup::with_catalog(1, catalog_of(0)).await;
    let store = group.store("objects");
    group.save_silence("large", "1", Some(&"x".repeat(400_000))).await.expect("saved");
    let mut removal = SecretRemoval::default();
    let copier = StateCopier::new(group.control.clone(), store);
    for text in ["{plain-hush}", "encrypted:1:old:old-hush", "encrypted:1:new:kept"] {
        group.save_document("a", DocumentKey::NotificationConfig, Some(text)).await.expect("saved");
        copier.save_changes().await.expect("copied");
        removal.advance(&group.control, &group.host).await;
        assert!(has_bytes(group.folder.path(), text));
    }
    wait_for_removal(&group, removal).await;
}

async fn wait_for_removal(group: &TestGroup, mut removal: SecretRemoval) {
    let removed = async {
        while has_bytes(group.folder.path(), "-hush") {
            removal.advance(&group.control, &group.host).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), removed).await.expect("removed");
}

#[tokio::test]
async fn an_erased_quote_leaves_the_disk_and_the_object_store() {
    let group = TestGroup::with_catalog(1, catalog_of(0)).await;
    let copier = StateCopier::new(group.control.clone(), group.store("objects"));
    group.save_record("large", &"x".repeat(400_000)).await;
    for (kind, text) in [("marks", "quoted-hush"), ("marks", ""), (ERASURE_KIND, "")] {
        group.save_record(kind, text).await;
        copier.save_changes().await.expect("copied");
        assert_eq!(has_bytes(&group.folder.path().join("objects"), "-hush"), kind != ERASURE_KIND);
    }
    wait_for_removal(&group, SecretRemoval::default()).await;
}

#[tokio::test]
async fn an_adopted_bucket_keeps_its_newer_documents() {
    let ahead = TestGroup::with_catalog(1, catalog_of(0)).await;
    let behind = TestGroup::with_catalog(2, catalog_of(0)).await;
    for (group, text) in [(&behind, "old"), (&ahead, "old"), (&ahead, "new")] {
        group.save_record("pages", text).await;
    }
    let store = ahead.store("objects");
    StateCopier::new(ahead.control.clone(), store.clone()).save_changes().await.expect("copied");

    behind.control.adopt_documents(&store).await.expect("adopted");
    let [ahead, behind] = [&ahead, &behind].map(|group| group.control.part::<DocumentRecords>());
    assert_eq!(behind.changed_owners(&ahead).count(), 0);
}

fn has_bytes(path: &std::path::Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_bytes(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).contains(text),
    }
}
