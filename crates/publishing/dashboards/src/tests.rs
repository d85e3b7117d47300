//! Saves through several queriers that share a store, conditions, and the limits of versions.

use super::body::DashboardBody;
use super::history::SaveCondition::{Absent, Always, Content, Version};
use super::history::{DashboardHistory, DashboardSave, SaveCondition};
use super::lease::CLAIM_EXPIRY;
use super::parse_etag;
use super::versions::{MAX_VERSIONS_PER_DASHBOARD, StoredVersion, VersionObjects, content_hash, surplus_versions};
use crate::api::documents::{ListedDocument, TenantDocuments, WriteLocks};
use crate::api::error::WebError;
use control::catalog::object_name::DASHBOARD_FOLDER;
use futures::future::join_all;
use model::{ByteSize, MemoryPool, TenantId};
use objects::{ObjectStorage, ObjectStorageSettings};
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

struct SharedBucket {
    folder: TempDir,
    store: ObjectStorage,
    history: DashboardHistory,
}

impl SharedBucket {
    fn new() -> SharedBucket {
        let folder = TempDir::new().unwrap();
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).unwrap();
        let history = DashboardHistory::new(&store, &TenantId::ouro());
        SharedBucket { folder, store, history }
    }

    /// Each call has locks of its own, as another querier has.
    async fn save(&self, text: &str, condition: SaveCondition) -> Result<u64, WebError> {
        let json = text.to_owned().into();
        let save = DashboardSave { id: "a".into(), json, condition, author: "ann".into(), message: "\0".repeat(9999) };
        self.history.save(save, &WriteLocks::default()).await
    }

    /// What a querier that keeps no versions works with.
    fn documents(&self) -> TenantDocuments {
        TenantDocuments::new(&self.store, DASHBOARD_FOLDER, &TenantId::ouro())
    }

    async fn describe_versions(&self) -> Vec<String> {
        let mut descriptions = Vec::new();
        for summary in self.history.list_versions("a").await.unwrap() {
            let json = self.history.read_version("a", summary.version).await.unwrap();
            descriptions.push(format!(
                "{} {} {}",
                summary.version,
                String::from_utf8_lossy(&json),
                summary.note.author
            ));
        }
        descriptions
    }
}

#[tokio::test]
async fn of_concurrent_saves_of_one_version_exactly_one_succeeds() {
    let bucket = SharedBucket::new();
    bucket.save("first", Absent).await.unwrap();
    for version in 1..4 {
        let texts = ["a", "b", "c", "d"].map(|text| format!("{text}{version}"));
        let results = join_all(texts.iter().map(|text| bucket.save(text, Version(version)))).await;
        let conflicts = results.iter().filter(|result| matches!(result, Err(WebError::Conflict(_)))).count();
        assert_eq!(conflicts, 3, "{results:?}");
        let winner = results.iter().position(Result::is_ok).unwrap();
        assert_eq!(bucket.documents().read("a").await.unwrap().unwrap(), texts[winner]);
    }
}

#[tokio::test]
async fn a_save_needs_its_condition() {
    let bucket = SharedBucket::new();
    for (text, condition, expected) in [
        ("one", Content(1), None),
        ("one", Version(7), Some(1)),
        ("two", Absent, None),
        ("two", Version(0), None),
        ("two", Content(content_hash(b"other")), None),
        ("two", Content(content_hash(b"one")), Some(2)),
        ("two", Always, Some(2)),
        ("three", Version(2), Some(3)),
    ] {
        assert_eq!(bucket.save(text, condition).await.ok(), expected, "{text} {condition:?}");
    }
    assert_eq!(bucket.describe_versions().await, ["3 three ann", "2 two ann", "1 one ann"]);
}

#[tokio::test]
async fn changes_by_a_querier_without_versions_are_noticed() {
    let bucket = SharedBucket::new();
    bucket.save("one", Always).await.unwrap();
    bucket.documents().write("a", "two".into(), &WriteLocks::default()).await.unwrap();
    assert_eq!(bucket.describe_versions().await, ["2 two ", "1 one ann"]);
    assert!(bucket.save("three", Version(1)).await.is_err());
    bucket.save("three", Version(2)).await.unwrap();
    assert_eq!(bucket.describe_versions().await, ["3 three ann", "2 two ", "1 one ann"]);

    bucket.documents().delete("a").await.unwrap();
    assert!(bucket.history.read_version("a", 1).await.is_err());
    bucket.save("new", Absent).await.unwrap();
    assert_eq!(bucket.describe_versions().await, ["1 new ann"]);
}

#[tokio::test]
async fn versions_are_bounded_and_deleted_with_their_dashboard() {
    let bucket = SharedBucket::new();
    for number in 1..=MAX_VERSIONS_PER_DASHBOARD + 2 {
        bucket.save(&number.to_string(), Always).await.unwrap();
    }
    assert_eq!(bucket.describe_versions().await.last().unwrap(), "3 3 ann");
    bucket.history.delete("a", "ann", &WriteLocks::default()).await.unwrap();
    assert_eq!(bucket.store.list("").await.unwrap(), []);
}

#[test]
fn the_oldest_versions_of_a_tenant_make_room() {
    let version = |id: &str, number, seconds| {
        let modified = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        StoredVersion { id: id.into(), number, hash: 0, bytes: 20 << 20, modified }
    };
    let versions = [version("a", 3, 9), version("a", 2, 8), version("b", 2, 2), version("b", 1, 1), version("a", 1, 7)];
    let surplus = surplus_versions(&versions, |_| true);
    let names: Vec<_> = surplus.iter().map(|version| format!("{}{}", version.id, version.number)).collect();
    assert_eq!(names, ["a1", "b1"]);
}

#[tokio::test]
async fn the_claim_of_a_crashed_querier_expires() {
    let bucket = SharedBucket::new();
    let claim = format!("{}/claims/crashed", VersionObjects::new(&bucket.store, &TenantId::ouro()).folder);
    bucket.store.put(&claim, "claim".into()).await.unwrap();
    let file = std::fs::File::options().write(true).open(bucket.folder.path().join(&claim)).unwrap();
    file.set_modified(SystemTime::now() - 2 * CLAIM_EXPIRY).unwrap();
    bucket.save("one", Always).await.unwrap();
    assert!(bucket.store.get(&claim).await.is_err());
}

#[test]
fn a_body_is_a_dashboard_or_its_wrapper() {
    let plain = r#"{"title": "T", "version": 3, "dashboard": 1, "overwrite": "x", "tags": 1}"#;
    for (body, expected) in [
        (plain.to_owned(), Some(Always)),
        (format!(r#"{{"dashboard": {plain}, "folderUid": "f"}}"#), Some(Version(3))),
        (format!(r#"{{"dashboard": {plain}, "overwrite": true}}"#), Some(Always)),
        (format!(r#"{{"dashboard": {plain}, "overwrite": "yes"}}"#), None),
        (format!(r#"{{"kind": "Dashboard", "spec": {plain}}}"#), Some(Always)),
        (format!(r#"{{"dashboard": {{"metadata": {{"name": "n"}}, "spec": {plain}}}}}"#), Some(Version(3))),
        (r#"{"dashboard": ["T"]}"#.to_owned(), None),
        (r#"{"dashboard": {"title": ""}}"#.to_owned(), None),
        (r#"{"dashboard": null}"#.to_owned(), None),
    ] {
        let parsed = DashboardBody::parse(body.clone().into()).ok();
        assert_eq!(parsed.as_ref().map(|parsed| parsed.condition), expected, "{body}");
        assert!(parsed.is_none_or(|parsed| parsed.json == plain), "{body}");
    }
}

#[test]
fn an_etag_survives_proxies() {
    assert_eq!(["\"1f\"", "W/\"1f\"", "\"1f-gzip\"", "*"].map(parse_etag), [Some(31), Some(31), Some(31), None]);
}

#[tokio::test]
async fn a_listing_is_charged_for_what_it_keeps() {
    let bucket = SharedBucket::new();
    let documents = bucket.documents();
    for (id, title) in [("1", "c"), ("2", "B"), ("3", "a"), ("4", "D")] {
        let json = json!({ "title": title, "text": "x".repeat(1 << 20) }).to_string();
        documents.write_within_quota(id, json.into()).await.unwrap();
    }
    let pool = MemoryPool::new(ByteSize::mib(3), ByteSize::mib(6));

    let only_title = |document: ListedDocument<Value>| Some(json!({ "title": document.content["title"] }));
    let titles = documents.describe_by_title(&pool.new_query(), only_title).await.unwrap();
    assert_eq!(json!(titles), json!(["a", "B", "c", "D"].map(|title| json!({ "title": title }))));
    let whole = documents.describe_by_title(&pool.new_query(), |document| Some(document.content)).await;
    assert!(matches!(whole, Err(WebError::Memory(_))));
}
