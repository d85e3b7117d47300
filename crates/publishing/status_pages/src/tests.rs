//! Edits, loads and erases pages with a store in memory. The readings are made up.

use crate::definition::{PageDefinition, PageNotice};
use crate::error::PageError;
use crate::jobs::snapshots::{read_snapshot, update_snapshot};
use crate::live_page::LivePage;
use crate::notices::PageNotices;
use crate::readings::{PageReadOutcome, PanelReading};
use crate::registry::{PageCopies, PageOptions, PageRegistry};
use crate::storage::edits::{PageConditions, PageEditor, PageEdits};
use crate::storage::loader::PageLoader;
use access::accounts::LastingOwner;
use control::catalog::{Catalog, CatalogCommand};
use control::deletes::DeleteCommand;
use documents::fixture::DocumentFixture;
use documents::{DocumentKind, DocumentOwner, SavedDocument};
use futures::future::join_all;
use model::{Signal, TenantId};
use serde_json::json;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tenancy::RequestCaller;

static CALLER: LazyLock<RequestCaller> = LazyLock::new(|| RequestCaller::trusted_for("a"));

struct PageTestQuerier {
    edits: PageEdits,
    folder: tempfile::TempDir,
}

/// Returns whether the page has a new owner.
pub async fn save_page(
    edits: &PageEdits,
    editor: &PageEditor<'_>,
    creator: &LastingOwner,
    id: &str,
    definition: &PageDefinition,
) -> Result<bool, PageError> {
    let save = crate::PageSave { id, definition: Some(definition), conditions: &PageConditions::default() };
    edits.save_all(editor, creator, &[save], false).await.map(|owned| !owned.is_empty()).map_err(|failed| failed.error)
}

impl PageTestQuerier {
    async fn connect(fixture: &DocumentFixture) -> PageTestQuerier {
        let edits = PageEdits { documents: fixture.connect().await, catalog: Arc::default(), is_access_open: false };
        PageTestQuerier { edits, folder: tempfile::tempdir().expect("a folder") }
    }

    async fn save(&self, name: &'static str, id: &str, tenants: &[&str]) -> Result<bool, PageError> {
        let expires = if name == "guest" { Some(u64::MAX - 1) } else { None };
        let creator = LastingOwner { name: Some(name.into()), creators: None, expires };
        save_page(&self.edits, &editor(name), &creator, id, &definition_of(tenants)).await
    }

    fn local_file(&self) -> PathBuf {
        self.folder.path().join("status-pages.json")
    }

    fn start_without_store(&self, catalog: &Catalog) -> PageRegistry {
        let options = PageOptions {
            is_enabled: true,
            server_notice: String::new(),
            data_folder: self.folder.path().into(),
            mailer: None,
        };
        let registry = PageRegistry::new(options, false);
        registry.restore_pages(registry.read_local_file(), catalog);
        registry
    }

    async fn start(&self) -> PageRegistry {
        let registry = self.start_without_store(&Catalog::default());
        let listing = PageLoader::default().load(&self.edits.documents, None).await.expect("loaded");
        registry.replace_pages(listing.expect("a listing"), registry.read_local_file(), &Catalog::default());
        registry
    }
}

/// The administrator and the guest manage all tenants, and others the tenant of their name.
fn editor(name: &'static str) -> PageEditor<'static> {
    let manages_all = move |tenants: &[TenantId]| matches!(name, "admin" | "guest") || *tenants == [tenant(name)];
    PageEditor { caller: &CALLER, is_admin: name == "admin", manages_all: Box::new(manages_all) }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn definition_of(tenants: &[&str]) -> PageDefinition {
    let top = json!({"label": "project", "days": 7, "limit": 5});
    let panels =
        Vec::from_iter(tenants.iter().map(|name| json!({"tenant": name, "title": "Top", "metric": "m", "top": top})));
    serde_json::from_value(json!({"title": "Status", "panels": panels})).expect("a definition")
}

fn main_page(registry: &PageRegistry) -> Arc<LivePage> {
    registry.find("main").expect("a page")
}

/// Ends the read of a tenant's ranking. It fails without a `name`.
fn record_ranking(page: &LivePage, of: &str, deletions: u64, name: Option<&str>) {
    let reading = name.map(|name| PanelReading { top: vec![(name.into(), 1.0)], ..PanelReading::default() });
    let outcome = PageReadOutcome::Panel(page.definition.panels[0].query(), reading.ok_or(PageError::Late));
    page.record(&(tenant(of), 0), deletions, outcome, 1);
}

fn shows(page: &LivePage, text: &str) -> bool {
    page.render_if_due();
    page.files().values().any(|file| String::from_utf8_lossy(&file.plain).contains(text))
}

fn change_deletes(catalog: &mut Catalog, command: DeleteCommand) {
    catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
}

/// The tenant `a` has a delete request.
fn catalog_with_request() -> Catalog {
    let mut catalog = Catalog::default();
    let query = "m".to_owned();
    let request =
        DeleteCommand::Request { tenant: tenant("a"), signal: Signal::Metrics, query, start: 0, end: 1, created: 1 };
    change_deletes(&mut catalog, request);
    catalog
}

/// Its page shows "unwanted" of the tenant `a`, and "numpy" of `b`.
async fn start_with_rankings(fixture: &DocumentFixture) -> (PageTestQuerier, PageRegistry) {
    let querier = PageTestQuerier::connect(fixture).await;
    querier.save("admin", "main", &["a", "b"]).await.expect("saved");
    let registry = querier.start().await;
    let page = main_page(&registry);
    record_ranking(&page, "a", 0, Some("unwanted"));
    record_ranking(&page, "b", 0, Some("numpy"));
    assert!(shows(&page, "unwanted"));
    registry.save_local_file();
    (querier, registry)
}

#[tokio::test(start_paused = true)]
async fn saves_at_the_same_time_pass_neither_a_quota_nor_a_right() {
    let fixture = DocumentFixture::start().await;
    let first = PageTestQuerier::connect(&fixture).await;
    let second = PageTestQuerier::connect(&fixture).await;

    let mut saves = Vec::new();
    for (querier, id) in [(&first, "1"), (&second, "2"), (&first, "3"), (&second, "4"), (&first, "5")] {
        saves.push(querier.save("c", id, &["c"]));
    }
    assert_eq!(join_all(saves).await.iter().filter(|saved| saved.is_ok()).count(), 3);

    let both = tokio::join!(first.save("a", "main", &["a"]), second.save("b", "main", &["b"]));
    assert!(matches!(both, (Ok(_), Err(PageError::Forbidden)) | (Err(PageError::Forbidden), Ok(_))), "{both:?}");
}

#[tokio::test(start_paused = true)]
async fn a_page_keeps_its_owner_until_it_is_withdrawn() {
    let querier = PageTestQuerier::connect(&DocumentFixture::start().await).await;
    assert!(querier.save("a", "main", &["a"]).await.expect("saved"));
    assert!(!querier.save("guest", "main", &["a"]).await.expect("saved"));
    assert!(matches!(querier.save("guest", "main", &["a", "b"]).await, Err(PageError::Access(_))));
    assert_eq!(main_page(&querier.start().await).stored.owner().name.as_deref(), Some("a"));

    querier.edits.withdraw(&editor("admin"), "main").await.expect("withdrawn");
    assert!(main_page(&querier.start().await).files().is_empty());
    assert!(querier.save("guest", "main", &["a", "b"]).await.expect("saved"));
    assert!(main_page(&querier.start().await).is_public);
}

#[tokio::test(start_paused = true)]
async fn only_the_administrator_replaces_or_deletes_a_damaged_page() {
    let querier = PageTestQuerier::connect(&DocumentFixture::start().await).await;
    for id in ["main", "other"] {
        let damaged = Some(SavedDocument::new("{"));
        querier
            .edits
            .documents
            .set(&DocumentOwner::installation(), DocumentKind::StatusPage, id, damaged)
            .await
            .expect("set");
    }
    assert!(querier.start().await.list().is_empty());

    assert!(matches!(querier.save("a", "main", &["a"]).await, Err(PageError::Forbidden)));
    assert!(matches!(querier.edits.delete(&editor("a"), "other").await, Err(PageError::Forbidden)));
    assert!(querier.save("admin", "main", &["a"]).await.expect("saved"));
    assert!(querier.edits.delete(&editor("admin"), "other").await.expect("deleted"));
}

#[tokio::test(start_paused = true)]
async fn a_notice_outlasts_a_restart_without_the_store() {
    let fixture = DocumentFixture::start().await;
    let (querier, registry) = start_with_rankings(&fixture).await;
    let mut notices = main_page(&registry).notices();
    for text in ["Uploads fail", "We are on it"] {
        notices.write_notice(PageNotice { text: text.into(), ..PageNotice::default() }, 0);
    }
    registry.show_notices("main", &notices);

    fixture.is_away.store(true, Ordering::Relaxed);
    let restarted = querier.start_without_store(&Catalog::default());
    let loaded = PageLoader::default().load(&fixture.connect().await, restarted.version()).await;
    assert!(loaded.is_err(), "the bucket has no copy of the page yet, which must not remove it");
    let page = main_page(&restarted);
    assert!(shows(&page, "We are on it") && shows(&page, "numpy") && !page.are_notices_stored());
    assert!(shows(&page, "Uploads fail"));

    fixture.is_away.store(false, Ordering::Relaxed);
    for stored in [notices, PageNotices::default()] {
        querier.edits.store_notices("main", &stored).await.expect("stored");
    }
    let elsewhere = main_page(&PageTestQuerier::connect(&fixture).await.start().await);
    assert!(shows(&elsewhere, "We are on it") && shows(&elsewhere, "Uploads fail") && elsewhere.are_notices_stored());
    assert_eq!(elsewhere.stored.version(), page.stored.version());
}

#[tokio::test(start_paused = true)]
async fn a_maintenance_is_stored_for_the_applications_that_the_page_had() {
    let querier = PageTestQuerier::connect(&DocumentFixture::start().await).await;
    let owner = LastingOwner { name: Some("a".into()), creators: None, expires: None };
    let applications = ["web", "db"].map(|name| json!({"tenant": "a", "application": name, "name": name}));
    let both: PageDefinition =
        serde_json::from_value(json!({"title": "Status", "applications": applications})).expect("a definition");
    let first = PageDefinition { applications: both.applications[..1].to_vec(), ..both.clone() };
    let admin = editor("admin");
    save_page(&querier.edits, &admin, &owner, "main", &first).await.expect("saved");

    // The page is as old as its maintenance, which was in 1970.
    let mut header = main_page(&querier.start().await).stored.head.common.clone();
    header.notices = PageNotices::default();
    let plan = serde_json::from_value(json!({"text": "Upgrade", "start": 60, "end": 120})).expect("a plan");
    header.notices.plan_maintenance(plan, &first, 1000).expect("planned");
    let document = SavedDocument::encode(&header).and_then(|document| document.with_parts(&first.split_by_tenant()));
    let document = Some(document.expect("encoded"));
    let installation = DocumentOwner::installation();
    querier.edits.documents.set(&installation, DocumentKind::StatusPage, "main", document).await.expect("set");
    save_page(&querier.edits, &admin, &owner, "main", &both).await.expect("saved");

    std::fs::remove_file(querier.local_file()).expect("removed");
    let page = main_page(&querier.start().await);
    let announced = page.announced_times();
    let hours = both.applications.iter().map(|one| announced.list_minutes(one.key(), 0..3600).len());
    assert_eq!(Vec::from_iter(hours), [1, 0]);

    // Only a maintenance makes the figures due.
    let mut notices = page.notices();
    notices.write_notice(PageNotice { text: "Uploads fail".into(), ..PageNotice::default() }, 0);
    page.show_notices(&notices);
    assert_eq!(page.maintenance_changes(), 0);
    let plan = serde_json::from_value(json!({"text": "Upgrade", "start": 180, "end": 240})).expect("a plan");
    notices.plan_maintenance(plan, &both, 2000).expect("planned");
    page.show_notices(&notices);
    assert_eq!(page.maintenance_changes(), 1);
}

async fn follow_store(querier: &PageTestQuerier, registry: &PageRegistry) {
    let listing = PageLoader::default().load(&querier.edits.documents, None).await.expect("loaded");
    registry.replace_pages(listing.expect("a listing"), PageCopies::new(), &Catalog::default());
}

#[tokio::test(start_paused = true)]
async fn the_history_outlasts_saves_but_removed_text_leaves_every_copy() {
    let (querier, registry) = start_with_rankings(&DocumentFixture::start().await).await;
    let mut notices = main_page(&registry).notices();
    for text in ["Uploads fail", "The password is hunter2"] {
        notices.write_notice(PageNotice { text: text.into(), ..PageNotice::default() }, 0);
    }
    querier.edits.store_notices("main", &notices).await.expect("stored");
    querier.save("admin", "main", &["a"]).await.expect("saved");
    let registry = querier.start().await;
    assert!(shows(&main_page(&registry), "hunter2"));

    notices.remove_event(&notices.notice.event_id(), 0).expect("removed");
    querier.edits.store_notices("main", &notices).await.expect("stored");
    follow_store(&querier, &registry).await;
    let page = main_page(&registry);
    assert!(shows(&page, "Uploads fail") && !shows(&page, "hunter2") && page.are_notices_stored());
    assert!(!std::fs::read_to_string(querier.local_file()).expect("a file").contains("hunter2"));

    // The stored page lacks the history.
    let mut header = page.stored.head.common.clone();
    header.notices = PageNotices { notice: notices.notice, ..PageNotices::default() };
    let document = SavedDocument::encode(&header).and_then(|document| document.with_parts(&page.stored.parts));
    let owner = DocumentOwner::installation();
    let documents = &querier.edits.documents;
    documents.set(&owner, DocumentKind::StatusPage, "main", Some(document.expect("encoded"))).await.expect("set");
    follow_store(&querier, &registry).await;
    let page = main_page(&registry);
    assert!(shows(&page, "Uploads fail") && !page.are_notices_stored());
}

#[tokio::test(start_paused = true)]
async fn the_local_file_of_a_release_opens_but_shows_no_deleted_text() {
    let querier = PageTestQuerier::connect(&DocumentFixture::start().await).await;
    let panel = definition_of(&["a"]).panels.remove(0);
    let notice = json!({"text": "", "kind": "information", "written_ms": 1});
    let common = json!({
        "title": "Status", "description": "", "hides_traffic": false, "notice": notice,
        "published_by": "a", "creators": null, "expires": null, "is_withdrawn": false,
    });
    let head =
        json!({"version": "1-a", "tenants": ["a"], "parts_written_ms": 1, "parts_version": "1-a", "common": common});
    let copy = json!({
        "stored": {"head": head, "parts": {"a": {"applications": {}, "panels": {"0": panel}}}},
        "notice": notice,
        "readings": {"a": {"panels": {panel.query(): {"time": 1, "value": {"end": 1, "top": [["unwanted", 1.0]]}}}}},
    });

    for (catalog, is_shown) in [(Catalog::default(), true), (catalog_with_request(), false)] {
        std::fs::write(querier.local_file(), json!([["main", copy]]).to_string()).expect("written");
        assert_eq!(shows(&main_page(&querier.start_without_store(&catalog)), "unwanted"), is_shown);
    }

    let written = std::fs::read(querier.local_file()).expect("a file");
    let written: serde_json::Value = serde_json::from_slice(&written).expect("JSON");
    let head = &written[0][1]["stored"]["head"];
    assert_eq!(head["common"], common);
}

#[tokio::test(start_paused = true)]
async fn deleted_text_leaves_every_copy_whatever_the_next_read_does() {
    for next_read in ["succeeds", "fails", "hangs"] {
        let (querier, registry) = start_with_rankings(&DocumentFixture::start().await).await;
        let documents = &querier.edits.documents;
        let page = main_page(&registry);
        let a = tenant("a");
        update_snapshot(documents, &page, &a, &Catalog::default()).await.expect("stored");
        let former = read_snapshot(documents, "main", &a).await.expect("read").expect("a snapshot");

        let mut catalog = catalog_with_request();
        assert!(registry.apply_endings(&catalog));
        assert!(!std::fs::read_to_string(querier.local_file()).expect("a file").contains("unwanted"));
        // Neither a read that began earlier nor a snapshot brings it back.
        record_ranking(&page, "a", 0, Some("unwanted"));
        page.restore_snapshot(&a, former, &catalog);
        assert!(!shows(&page, "Not available"), "the page waits for the next read");

        match next_read {
            "succeeds" => record_ranking(&page, "a", page.deletions_of(&a), Some("boto3")),
            "fails" => record_ranking(&page, "a", page.deletions_of(&a), None),
            _ => tokio::time::sleep(Duration::from_secs(5)).await,
        }
        assert!(!shows(&page, "unwanted") && shows(&page, "numpy"), "{next_read}");
        update_snapshot(documents, &page, &a, &catalog).await.expect("updated");
        let snapshot = read_snapshot(documents, "main", &a).await.expect("read");
        assert!(!json!(snapshot).to_string().contains("unwanted"), "{next_read}");

        let request = catalog.deletes().tenant_requests(&a)[0].version;
        change_deletes(
            &mut catalog,
            DeleteCommand::Cancel { tenant: a, signal: Signal::Metrics, request, force: false },
        );
        assert!(registry.apply_endings(&catalog) && !page.is_all_read(), "a cancellation reads again");
    }
}

#[tokio::test(start_paused = true)]
async fn a_querier_takes_the_readings_of_the_owner_but_no_deleted_text() {
    let fixture = DocumentFixture::start().await;
    let (_querier, registry) = start_with_rankings(&fixture).await;
    let owner = main_page(&registry);
    record_ranking(&owner, "b", 0, None);
    let message = serde_json::to_vec(&owner.share_readings()).expect("JSON");
    let follower = main_page(&PageTestQuerier::connect(&fixture).await.start().await);

    for (catalog, is_shown) in [(Catalog::default(), true), (catalog_with_request(), false)] {
        follower.adopt_readings(serde_json::from_slice(&message).expect("readings"), &catalog);
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!([shows(&follower, "unwanted"), shows(&follower, "numpy")], [is_shown, true]);
        assert_eq!(follower.problems(), owner.problems());
    }
}

#[tokio::test(start_paused = true)]
async fn a_querier_without_a_file_shows_the_snapshot_while_reads_fail() {
    let fixture = DocumentFixture::start().await;
    let (querier, registry) = start_with_rankings(&fixture).await;
    let documents = &querier.edits.documents;
    let catalog = Catalog::default();
    let b = tenant("b");
    let started = main_page(&PageTestQuerier::connect(&fixture).await.start().await);
    for name in ["a", "b"] {
        record_ranking(&started, name, 0, None);
    }
    for page in [main_page(&registry), started.clone()] {
        update_snapshot(documents, &page, &b, &catalog).await.expect("updated");
    }

    let snapshot = read_snapshot(documents, "main", &b).await.expect("read").expect("a snapshot");
    started.restore_snapshot(&b, snapshot, &catalog);
    assert!(shows(&started, "numpy") && shows(&started, r#""is_stale":true"#));
}
