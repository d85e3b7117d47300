//! When links begin and end on several queriers, and what they outlast.

use crate::public_dashboard::{PublicLanguage, PublicQuery};
use crate::results::{LinkQueryTurns, MAX_RUNNING_QUERIES};
use crate::visits::MIN_CONFIRM_INTERVAL;
use crate::*;
use access::accounts::LastingOwner;
use dashboards::TenantDashboards;
use documents::fixture::DocumentFixture;
use documents::{DocumentKind, DocumentOwner, SavedDocument, SavedDocuments};
use futures::FutureExt;
use futures::future::join_all;
use model::{MemoryPool, Reason, TenantId};
use querier::EvaluationTimes;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

fn owner() -> DocumentOwner {
    DocumentOwner::tenant(&TenantId::ouro())
}

fn new_link(creator: Option<&str>, expires: Option<u64>) -> StoredLink {
    let shown = json!({"title": "Shop", "dashboard": {}, "queries": [], "range_seconds": 60, "expires": u64::MAX});
    let creator = LastingOwner { name: creator.map(str::to_owned), creators: None, expires };
    StoredLink::new(serde_json::from_str(&shown.to_string()).unwrap(), None, creator)
}

async fn store(documents: &SavedDocuments, link: StoredLink) -> Result<CreatedLink, PublicLinkError> {
    let memory = MemoryPool::unlimited().new_query();
    let links = TenantLinks { documents, tenant: TenantId::ouro(), is_access_open: false, memory: &memory };
    links.create(link, "ann").await
}

async fn create(documents: &SavedDocuments, creator: Option<&str>, expires: Option<u64>) -> CreatedLink {
    store(documents, new_link(creator, expires)).await.unwrap()
}

async fn visit(visited: &VisitedDocuments<StoredLink>, secret: &str) -> Result<(), Reason> {
    visited.open_link(secret, false).await.map(drop).map_err(|error| error.reason())
}

#[tokio::test(start_paused = true)]
async fn another_querier_serves_a_link_at_once_and_until_it_learns_of_the_revocation() {
    let fixture = DocumentFixture::start().await;
    let first = fixture.connect().await;
    let second = fixture.connect().await;
    let visited = VisitedDocuments::new(second.clone(), DocumentKind::Link);

    let CreatedLink { summary, secret } = create(&first, Some("ann"), None).await;
    assert_eq!(visit(&visited, &secret).await, Ok(()));
    for wrong in ["", "ouro", "ouro.", &secret.replace("ouro", "other"), &summary.id] {
        assert_eq!(visit(&visited, wrong).await, Err(Reason::NotFound), "{wrong}");
    }

    revoke_link(&first, &owner(), &summary.id, "ann").await.unwrap();
    second.current().await.unwrap();
    assert_eq!(visit(&visited, &secret).await, Err(Reason::NotFound));
}

#[tokio::test(start_paused = true)]
async fn a_visited_link_needs_neither_the_control_group_nor_the_bucket() {
    let fixture = DocumentFixture::start().await;
    let documents = fixture.connect().await;
    let visited = VisitedDocuments::new(documents.clone(), DocumentKind::Link);
    let link = create(&documents, Some("ann"), None).await;
    assert_eq!(visit(&visited, &link.secret).await, Ok(()));

    create(&documents, Some("bob"), None).await;
    for object in fixture.bucket.list("documents").await.unwrap() {
        fixture.bucket.delete(&object.name).await.unwrap();
    }
    fixture.is_away.store(true, Ordering::Relaxed);
    assert_eq!(visit(&visited, &link.secret).await, Ok(()));
    assert_eq!(visit(&visited, "ouro.unknown").await, Err(Reason::Unavailable));
}

#[tokio::test(start_paused = true)]
async fn a_link_ends_with_its_dashboard_and_never_returns() {
    let documents = DocumentFixture::start().await.connect().await;
    let visited = VisitedDocuments::new(documents.clone(), DocumentKind::Link);
    let link_of = |id: Option<&str>| StoredLink { dashboard_id: id.map(str::to_owned), ..new_link(Some("ann"), None) };
    for id in ["a", "b"] {
        documents.set(&owner(), DocumentKind::Dashboard, id, Some(SavedDocument::new("{}"))).await.unwrap();
    }
    let mut links = Vec::new();
    for (id, expected) in [(Some("a"), Err(Reason::NotFound)), (Some("b"), Ok(())), (None, Ok(()))] {
        let link = store(&documents, link_of(id)).await.unwrap();
        assert_eq!(visit(&visited, &link.secret).await, Ok(()));
        links.push((link, expected));
    }

    let memory = MemoryPool::unlimited().new_query();
    TenantDashboards::new(&documents, TenantId::ouro()).delete("a", "ann", &memory).await.unwrap();
    assert!(matches!(store(&documents, link_of(Some("a"))).await, Err(PublicLinkError::Invalid(_))));
    documents.set(&owner(), DocumentKind::Dashboard, "a", Some(SavedDocument::new("{}"))).await.unwrap();
    for (link, expected) in links {
        assert_eq!(visit(&visited, &link.secret).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn guesses_share_paced_confirmations() {
    let visited = VisitedDocuments::new(DocumentFixture::start().await.connect().await, DocumentKind::Link);
    let guesses = Vec::from_iter((0..100).map(|number| format!("ouro.{number}")));
    let begun = Instant::now();
    let answers = join_all(guesses.iter().map(|guess| visit(&visited, guess))).await;
    assert_eq!(answers, [Err(Reason::NotFound); 100]);
    assert!((MIN_CONFIRM_INTERVAL..3 * MIN_CONFIRM_INTERVAL).contains(&begun.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn a_link_ends_by_the_rule_of_ownership_and_then_makes_room() {
    let documents = DocumentFixture::start().await.connect().await;
    let visited = VisitedDocuments::new(documents.clone(), DocumentKind::Link);
    for (creator, expires, is_served) in [(None, None, false), (Some("ci"), Some(1), false), (Some("ann"), None, true)]
    {
        let link = create(&documents, creator, expires).await;
        assert_eq!(visit(&visited, &link.secret).await.is_ok(), is_served, "{creator:?}");
        assert_eq!(documents.recent().await.unwrap().list(&owner(), DocumentKind::Link).len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_offboarding_finds_every_acknowledged_link_or_fails() {
    let fixture = DocumentFixture::start().await;
    let first = fixture.connect().await;
    let second = fixture.connect().await;
    first.set(&owner(), DocumentKind::Link, "damaged", Some(SavedDocument::new("{"))).await.unwrap();
    create(&first, Some("ann"), None).await;
    create(&first, None, None).await;

    let memory = MemoryPool::unlimited().new_query();
    for (owners, count) in [(None, 1), (Some(BTreeSet::from([owner()])), 1), (Some(BTreeSet::new()), 0)] {
        assert_eq!(list_link_origins(&second, owners, &memory).await.unwrap().len(), count);
    }
    fixture.is_away.store(true, Ordering::Relaxed);
    assert!(list_link_origins(&second, None, &memory).await.is_err());
}

#[test]
fn the_links_of_a_tenant_have_a_share_of_queries() {
    let turns = LinkQueryTurns::default();
    let busy = TenantId::ouro();
    let limit = Some(MAX_RUNNING_QUERIES as u32 + 1);
    let take = |tenant: &TenantId| turns.take_turn(tenant, limit).now_or_never().expect("no wait");
    let running = Vec::from_iter((0..MAX_RUNNING_QUERIES).map(|_| take(&busy).expect("a turn")));

    let mut waiting = Box::pin(turns.take_turn(&busy, limit));
    assert!(waiting.as_mut().now_or_never().is_none());
    assert!(take(&busy).is_none());
    assert!(take(&TenantId::anonymous()).is_some());

    drop(running);
    assert!(waiting.now_or_never().flatten().is_some());
}

#[test]
fn a_range_ends_with_a_step() {
    let range = |start_ms, end_ms, step_ms| Some(EvaluationTimes::Range { start_ms, end_ms, step_ms });
    for (step, aligned, expected) in [
        (None, true, Some(EvaluationTimes::Instant { time_ms: 1_000_400 })),
        (Some(25.0), false, range(951_000, 1_001_000, 25_000)),
        (Some(25.0), true, range(950_000, 1_000_000, 25_000)),
        (Some(0.5), true, range(941_000, 1_001_000, 500)),
        (Some(90.0), false, range(941_000, 1_001_000, 90_000)),
        (Some(0.0), true, None),
        (Some(-1.0), false, None),
    ] {
        let query = PublicQuery { language: PublicLanguage::Promql, query: "up".into(), step, aligned };
        assert_eq!(query.to_direct_query(60, 1_000_400).map(|query| query.times), expected, "{step:?}");
    }
}
