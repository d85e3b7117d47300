//! Each promise of the store, for every declared kind.

mod migration;

use crate::fixture::DocumentFixture;
use crate::upkeep::ReplacedBodyJob;
use crate::*;
use control::catalog::{Catalog, CatalogCommand};
use control::deletes::{DeleteCommand, DeleteRequest};
use control::state::{AnyPart, ControlPart};
use futures::future::join_all;
use integrity::part_copies::PartCopyWriter;
use model::{Signal, TenantId, lock};
use scheduler::PeriodicJob;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn owner(name: &str) -> DocumentOwner {
    DocumentOwner::tenant(&tenant(name))
}

async fn save(documents: &SavedDocuments, owner: &DocumentOwner, kind: DocumentKind, id: &str, body: &str) {
    documents.set(owner, kind, id, Some(SavedDocument::new(body.to_owned()))).await.expect("saved");
}

/// Returns `ID=BODY` for each document, followed by the tenants of its parts.
async fn describe(documents: &SavedDocuments, owner: &DocumentOwner, kind: DocumentKind) -> Vec<String> {
    let mut lines = Vec::new();
    for (id, document) in documents.current().await.expect("a view").read_all(owner, kind).await.expect("read") {
        let tenants = document.parts.iter().flat_map(|parts| parts.texts.keys());
        let tenants = Vec::from_iter(tenants.map(|tenant| format!(" {tenant}"))).concat();
        lines.push(format!("{id}={}{tenants}", String::from_utf8_lossy(&document.body)));
    }
    lines
}

async fn count_objects(fixture: &DocumentFixture, folder: &str) -> usize {
    // Lets dropped edits delete their uploads. The time is paused.
    tokio::time::sleep(Duration::from_secs(1)).await;
    fixture.bucket.list(folder).await.expect("listed").len()
}

/// Does what the leader of the control group does after each change.
async fn copy_to_bucket(fixture: &DocumentFixture) {
    let part = AnyPart::new(lock(&fixture.records).clone());
    let mut writer = PartCopyWriter::open(&fixture.bucket, part.info, 1).await.expect("opens");
    writer.write(&fixture.bucket, part).await.expect("copied");
}

async fn increment(documents: &SavedDocuments, kind: DocumentKind) -> Result<(), DocumentError> {
    let mut edit = documents.edit(&owner("a")).await?;
    loop {
        let count: u32 = edit.read(kind, "count").await?.map_or(Ok(0), |document| document.decode())?;
        edit.put(kind, "count", SavedDocument::encode(&(count + 1))?);
        if edit.commit().await? {
            return Ok(());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_edits_lose_nothing_and_leave_nothing() {
    for kind in DocumentKind::ALL {
        let fixture = DocumentFixture::start().await;
        let queriers = [fixture.connect().await, fixture.connect().await];
        let results = join_all((0..8).map(|number| increment(&queriers[number % 2], kind))).await;
        assert!(results.iter().all(Result::is_ok), "{results:?}");

        for (grace, bodies) in [(Duration::from_hours(1), 8), (Duration::ZERO, 1)] {
            let job = ReplacedBodyJob { documents: queriers[0].clone(), grace };
            job.run_turn(&owner("a"), &mut ()).await.expect("a turn");
            assert_eq!(count_objects(&fixture, "documents").await, if kind.rules().is_inline { 0 } else { bodies });
            assert!(job.list_subjects().await.expect("listed").is_empty());
        }
        assert_eq!(describe(&fixture.connect().await, &owner("a"), kind).await, ["count=8"]);
    }
}

#[tokio::test(start_paused = true)]
async fn only_one_of_two_queriers_gets_the_last_place() {
    let fixture = DocumentFixture::start().await;
    let queriers = [fixture.connect().await, fixture.connect().await];
    let owner = owner("a.b");
    let mut edit = queriers[0].edit(&owner).await.expect("an edit");
    for number in 1..DocumentKind::Search.rules().max_count {
        edit.put(DocumentKind::Search, &number.to_string(), SavedDocument::new("{}"));
    }
    assert!(edit.commit().await.expect("saved"));

    let add = |at: usize, id| queriers[at].set(&owner, DocumentKind::Search, id, Some(SavedDocument::new("{}")));
    let errors = join_all([add(0, "x"), add(1, "y")]).await.into_iter().filter_map(Result::err);
    assert_eq!(
        Vec::from_iter(errors.map(|error| error.to_string())),
        ["tenant a.b can have 200 searches with 32 MiB together; delete some first"]
    );
    assert_eq!(count_objects(&fixture, "documents").await, 200);
    save(&queriers[0], &owner, DocumentKind::Search, "1", "a longer one").await;
}

#[tokio::test(start_paused = true)]
async fn without_the_control_group_reads_go_on_and_saves_fail() {
    let fixture = DocumentFixture::start().await;
    let running = fixture.connect().await;
    save(&running, &owner("a"), DocumentKind::Link, "x", "1").await;
    copy_to_bucket(&fixture).await;

    fixture.is_away.store(true, Ordering::Relaxed);
    for documents in [running, fixture.connect().await] {
        assert_eq!(describe(&documents, &owner("a"), DocumentKind::Link).await, ["x=1"]);
        let unknown = documents.current().await.expect("a view").read(&owner("a"), DocumentKind::Link, "y").await;
        assert!(matches!(unknown, Err(DocumentError::ControlGroup(_))), "{unknown:?}");
        assert!(matches!(increment(&documents, DocumentKind::Link).await, Err(DocumentError::ControlGroup(_))));
    }
}

#[tokio::test(start_paused = true)]
async fn a_changed_body_is_damage_and_a_save_mends_it() {
    let fixture = DocumentFixture::start().await;
    let documents = fixture.connect().await;
    save(&documents, &owner("a"), DocumentKind::Search, "x", "1").await;
    let object = fixture.bucket.list("documents").await.expect("listed").remove(0);
    fixture.bucket.put(&object.name, "2".into()).await.expect("written");

    assert!(matches!(
        documents.current().await.expect("a view").read(&owner("a"), DocumentKind::Search, "x").await,
        Err(DocumentError::Damaged(_))
    ));
    save(&documents, &owner("a"), DocumentKind::Search, "x", "1").await;
    assert_eq!(describe(&documents, &owner("a"), DocumentKind::Search).await, ["x=1"]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_tenant_loses_what_is_public_at_once_and_later_all() {
    for kind in DocumentKind::ALL {
        let fixture = DocumentFixture::start().await;
        let documents = fixture.connect().await;
        let installation = DocumentOwner::installation();
        let shared = SavedDocument::new("1").with_parts(&BTreeMap::from([(tenant("a"), 1), (tenant("b"), 2)]));
        documents.set(&installation, kind, "x", shared.ok()).await.expect("saved");
        save(&documents, &owner("a"), kind, "x", "1").await;
        save(&documents, &owner("b"), kind, "x", "1").await;
        let check = async |has_ended: bool| {
            let fresh = fixture.connect().await;
            assert_eq!(describe(&fresh, &owner("a"), kind).await.is_empty(), has_ended, "{kind:?}");
            assert_eq!(describe(&fresh, &owner("b"), kind).await, ["x=1"]);
            assert_eq!(describe(&fresh, &installation, kind).await, [if has_ended { "x=1 b" } else { "x=1 a b" }]);
        };

        withdraw_tenant(&fixture.directory(), &fixture.bucket, &tenant("a")).await.expect("withdrawn");
        check(kind.rules().ends_early).await;
        fixture.remove_tenant(&tenant("a"));
        delete_tenant_objects(&fixture.bucket, &tenant("a")).await.expect("deleted");
        check(true).await;
        assert_eq!(count_objects(&fixture, &bodies::owner_folder(&owner("a"))).await, 0);
    }
}

struct SparingCheck(Catalog);

impl QuoteCheck for SparingCheck {
    type Error = DocumentError;
    const KIND: DocumentKind = DocumentKind::ErrorMark;

    fn catalog(&self) -> Arc<Catalog> {
        Arc::new(self.0.clone())
    }

    async fn find_unaffected(
        &self,
        _: &TenantId,
        _: &DeleteRequest,
        _: &DocumentsById,
    ) -> Result<BTreeSet<String>, DocumentError> {
        Ok(BTreeSet::from(["spared".to_owned()]))
    }
}

#[tokio::test(start_paused = true)]
async fn a_delete_request_erases_quotes_once_and_only_when_it_destroys_rows() {
    let fixture = DocumentFixture::start().await;
    let documents = fixture.connect().await;
    for kind in DocumentKind::ALL {
        save(&documents, &owner("a"), kind, "spared", "1").await;
        save(&documents, &owner("a"), kind, "other", "1").await;
    }
    let before = documents.last_records();
    let mut check = SparingCheck(Catalog::default());
    let query = "{app=`a`}".to_owned();
    let request =
        DeleteCommand::Request { tenant: tenant("a"), signal: Signal::Logs, query, start: 0, end: 9, created: 9 };
    for (command, is_erased) in [(request, false), (DeleteCommand::Finish { done: vec![(tenant("a"), 1)] }, true)] {
        check.0.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
        documents.erase_quotes(&check, &tenant("a")).await.expect("applied");
        for kind in DocumentKind::ALL {
            let kept = if is_erased && kind.rules().quotes_rows { usize::from(kind == SparingCheck::KIND) } else { 2 };
            assert_eq!(describe(&documents, &owner("a"), kind).await.len(), kept, "{kind:?}");
        }
        assert_eq!(documents.last_records().replaces_secrets(&before), is_erased);
    }

    save(&documents, &owner("a"), DocumentKind::ErrorMark, "later", "1").await;
    documents.erase_quotes(&check, &tenant("a")).await.expect("nothing is due");
    assert_eq!(describe(&documents, &owner("a"), DocumentKind::ErrorMark).await, ["later=1", "spared=1"]);
}
