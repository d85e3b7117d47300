//! Saves through several queriers that share a store, conditions, and the limits of versions.

use crate::SaveCondition::{Absent, Always, Content, Version};
use crate::listing::{ListedDocument, describe_by_title};
use crate::versions::{MAX_VERSIONS_PER_DASHBOARD, StoredVersion, surplus_versions};
use crate::*;
use documents::DocumentKind::{Dashboard, DashboardVersion};
use documents::SavedDocument;
use documents::fixture::DocumentFixture;
use futures::future::join_all;
use model::{ByteSize, MemoryPool, Reason, TenantId};
use serde_json::{Value, json};

struct DashboardFixture(DocumentFixture);

impl DashboardFixture {
    async fn start() -> DashboardFixture {
        DashboardFixture(DocumentFixture::start().await)
    }

    /// Each call is another querier.
    async fn connect(&self) -> TenantDashboards {
        TenantDashboards::new(&self.0.connect().await, TenantId::ouro())
    }

    async fn save(&self, text: &str, condition: SaveCondition) -> Result<u64, DashboardError> {
        let json = text.to_owned().into();
        let save = DashboardSave { id: "a".into(), json, condition, author: "ann".into(), message: "\0".repeat(9999) };
        self.connect().await.save(save).await
    }

    async fn set_without_version(&self, id: &str, text: Option<&str>) {
        let TenantDashboards { documents, owner, .. } = self.connect().await;
        documents.set(&owner, Dashboard, id, text.map(|text| SavedDocument::new(text.to_owned()))).await.unwrap();
    }

    async fn lose_dashboard_bodies(&self) {
        for object in self.0.bucket.list("documents").await.unwrap() {
            if object.name.contains("/dashboards/") {
                self.0.bucket.delete(&object.name).await.unwrap();
            }
        }
    }

    async fn describe_versions(&self) -> Vec<String> {
        let dashboards = self.connect().await;
        let mut descriptions = Vec::new();
        for summary in dashboards.list_versions("a").await.unwrap() {
            let json = dashboards.read_version("a", summary.version).await.unwrap();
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
    let fixture = DashboardFixture::start().await;
    fixture.save("first", Absent).await.unwrap();
    for version in 1..4 {
        let texts = ["a", "b", "c", "d"].map(|text| format!("{text}{version}"));
        let results = join_all(texts.iter().map(|text| fixture.save(text, Version(version)))).await;
        let conflicts = results.iter().filter(|result| matches!(result, Err(DashboardError::Conflict(_)))).count();
        assert_eq!(conflicts, 3, "{results:?}");
        let winner = results.iter().position(Result::is_ok).unwrap();
        assert_eq!(fixture.connect().await.read("a").await.unwrap(), texts[winner]);
    }
}

#[tokio::test]
async fn a_save_needs_its_condition() {
    let fixture = DashboardFixture::start().await;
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
        assert_eq!(fixture.save(text, condition).await.ok(), expected, "{text} {condition:?}");
    }
    assert_eq!(fixture.describe_versions().await, ["3 three ann", "2 two ann", "1 one ann"]);
}

#[tokio::test]
async fn changes_by_a_querier_without_versions_are_noticed() {
    let fixture = DashboardFixture::start().await;
    fixture.save("one", Always).await.unwrap();
    fixture.set_without_version("a", Some("two")).await;
    assert_eq!(fixture.describe_versions().await, ["2 two ", "1 one ann"]);
    assert!(fixture.save("three", Version(1)).await.is_err());
    fixture.save("three", Version(2)).await.unwrap();
    assert_eq!(fixture.describe_versions().await, ["3 three ann", "2 two ", "1 one ann"]);

    fixture.set_without_version("a", None).await;
    assert!(fixture.connect().await.read_version("a", 1).await.is_err());
    fixture.save("new", Absent).await.unwrap();
    assert_eq!(fixture.describe_versions().await, ["1 new ann"]);
}

#[tokio::test]
async fn versions_are_bounded_and_deleted_with_their_dashboard() {
    let fixture = DashboardFixture::start().await;
    for number in 1..=MAX_VERSIONS_PER_DASHBOARD + 2 {
        fixture.save(&number.to_string(), Always).await.unwrap();
    }
    assert_eq!(fixture.describe_versions().await.last().unwrap(), "3 3 ann");
    let dashboards = fixture.connect().await;
    dashboards.delete("a", "ann", &MemoryPool::unlimited().new_query()).await.unwrap();
    let view = dashboards.documents.current().await.unwrap();
    for kind in [Dashboard, DashboardVersion] {
        assert!(view.list_owners(kind).is_empty());
    }
}

#[test]
fn the_oldest_versions_of_a_tenant_make_room() {
    let version =
        |id: &str, number, saved_ms| StoredVersion { id: id.into(), number, hash: 0, bytes: 20 << 20, saved_ms };
    let versions = [version("a", 3, 9), version("a", 2, 8), version("b", 2, 2), version("b", 1, 1), version("a", 1, 7)];
    let surplus = surplus_versions(&versions);
    let names: Vec<_> = surplus.iter().map(|version| format!("{}{}", version.id, version.number)).collect();
    assert_eq!(names, ["a1", "b1"]);
}

#[tokio::test]
async fn a_damaged_dashboard_can_be_restored_or_deleted() {
    let fixture = DashboardFixture::start().await;
    fixture.save("one", Absent).await.unwrap();
    fixture.lose_dashboard_bodies().await;
    assert_eq!(fixture.connect().await.read("a").await.unwrap_err().reason(), Reason::Internal);
    assert_eq!(fixture.describe_versions().await, ["1 one ann"]);

    assert_eq!(fixture.save("one", Version(1)).await.unwrap(), 2);
    assert_eq!(fixture.connect().await.read("a").await.unwrap(), "one");

    fixture.lose_dashboard_bodies().await;
    fixture.connect().await.delete_as_grafana("a", "ann", &MemoryPool::unlimited().new_query()).await.unwrap();
    assert_eq!(fixture.connect().await.read("a").await.unwrap_err().reason(), Reason::NotFound);
}

#[tokio::test]
async fn a_script_that_runs_again_finds_its_dashboard_by_the_title() {
    let dashboards = DashboardFixture::start().await.connect().await;
    let memory = MemoryPool::unlimited().new_query();
    for (tag, overwrite, expected) in [("a", false, Some(1)), ("b", false, None), ("c", true, Some(2))] {
        let json = json!({ "dashboard": { "title": "Shop", "tags": [tag] }, "overwrite": overwrite }).to_string();
        let body = DashboardBody::parse_wrapped(json.as_bytes()).unwrap();
        let answer = dashboards.save_as_grafana(body, "ann", &memory).await.unwrap_or_default();
        assert_eq!(answer["version"].as_u64(), expected, "{tag}");
    }

    for (name, value, count) in [("query", "SHO", 1), ("tag", "a", 0), ("tag", "c", 1), ("page", "2", 0)] {
        let search = DashboardSearch::parse(vec![(name.into(), value.into())]).unwrap();
        assert_eq!(dashboards.search(&search, &memory).await.unwrap().len(), count, "{name}={value}");
    }
}

#[tokio::test]
async fn every_call_checks_its_id() {
    let dashboards = DashboardFixture::start().await.connect().await;
    let TenantDashboards { documents, tenant, .. } = &dashboards;
    let json = r#"{"title": "A", "query": "a"}"#;
    for id in ["", "a.1", "../a", &"a".repeat(65)] {
        let save = DashboardSave {
            id: id.into(),
            json: json.into(),
            condition: Always,
            author: "ann".into(),
            message: "".into(),
        };
        let errors = [
            dashboards.save(save).await.err(),
            dashboards.read(id).await.err(),
            dashboards.list_versions(id).await.err(),
            dashboards.delete(id, "ann", &MemoryPool::unlimited().new_query()).await.err(),
            save_search(documents, tenant, id, json.into(), "ann").await.err(),
            delete_search(documents, tenant, id, "ann").await.err(),
        ];
        assert_eq!(errors.map(|error| error.unwrap().reason()), [Reason::BadInput; 6], "{id}");
    }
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

#[tokio::test]
async fn a_listing_is_charged_for_what_it_keeps() {
    let fixture = DashboardFixture::start().await;
    let TenantDashboards { documents, owner, .. } = fixture.connect().await;
    for (id, title) in [("1", "c"), ("2", "B"), ("3", "a"), ("4", "D")] {
        let json = json!({ "title": title, "text": "x".repeat(1 << 20) }).to_string();
        fixture.set_without_version(id, Some(&json)).await;
    }
    let pool = MemoryPool::new(ByteSize::mib(3), ByteSize::mib(6));

    let only_title = |document: ListedDocument<Value>| Some(json!({ "title": document.content["title"] }));
    let titles = describe_by_title(&documents, &owner, Dashboard, &pool.new_query(), only_title).await.unwrap();
    assert_eq!(json!(titles), json!(["a", "B", "c", "D"].map(|title| json!({ "title": title }))));
    let whole =
        describe_by_title(&documents, &owner, Dashboard, &pool.new_query(), |document| Some(document.content)).await;
    assert!(matches!(whole, Err(DashboardError::Memory(_))));
}
