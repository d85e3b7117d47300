//! Flushes, removals, and what older releases wrote.

use super::*;
use crate::catalog::entry::TenantEntry;
use crate::catalog::object_name::ObjectName;
use model::{Signal, TenantId, TimeRange};

fn segment(shard: u32, after: u64, through: u64) -> SegmentEntry {
    let tenant = TenantEntry { tenant: TenantId::anonymous(), rows: 1, min: 10, max: 20, size: Default::default() };
    SegmentEntry {
        name: format!("{shard}-{after}-{through}"),
        shard: ShardId::new(Signal::Logs, shard),
        level: 0,
        after,
        through,
        term: 1,
        created: 0,
        order: 0,
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        tenants: vec![tenant],
    }
}

fn add(catalog: &mut Catalog, shard: u32, after: u64, through: u64) -> CatalogReply {
    catalog.apply(&CatalogCommand::Add { segment: segment(shard, after, through) }.encode())
}

#[test]
fn the_segments_of_a_shard_are_contiguous() {
    let mut catalog = Catalog::default();
    assert_eq!(add(&mut catalog, 0, 0, 5), CatalogReply::Done { version: 1 });
    assert_eq!(add(&mut catalog, 1, 0, 9), CatalogReply::Done { version: 2 });
    for (after, through) in [(0, 5), (0, 7), (6, 8), (4, 9), (5, 5)] {
        assert_eq!(add(&mut catalog, 0, after, through), CatalogReply::Conflict { through: 5, version: 1 }, "{after}");
    }
    assert_eq!(add(&mut catalog, 0, 5, 8), CatalogReply::Done { version: 3 });
    assert_eq!(catalog.segments().count(), 3);
    assert_eq!(Catalog::decode(&catalog.encode()).expect("reads"), catalog);
}

#[test]
fn a_removed_segment_cannot_be_added_again() {
    let mut catalog = Catalog::default();
    add(&mut catalog, 0, 0, 5);
    let names = vec!["0-0-5".into(), "unknown".into()];
    catalog.apply(&CatalogCommand::Remove { names, epoch: None }.encode());
    assert_eq!(catalog.segments().count(), 0);
    assert_eq!(add(&mut catalog, 0, 0, 5), CatalogReply::Conflict { through: 5, version: 1 });
}

#[test]
fn the_installation_changes_neither_with_a_restore_nor_the_version() {
    let [mut lost, mut new] = [1, 2].map(|id| {
        let mut catalog = Catalog::default();
        let identify = CatalogCommand::Identify { installation: InstallationId::new(id) };
        assert_eq!(catalog.apply(&identify.encode()), CatalogReply::Done { version: 0 });
        catalog
    });
    add(&mut lost, 0, 0, 5);
    new.apply(&CatalogCommand::Restore { catalog: Box::new(lost) }.encode());
    let new = Catalog::decode(&new.encode()).expect("reads");
    assert_eq!((new.installation(), new.segments().count()), (Some(&InstallationId::new(2)), 1));
}

#[test]
fn segments_are_selected_by_tenant_and_time() {
    let segment = segment(0, 0, 1);
    let other = TenantId::new("other").expect("a name");
    assert!(segment.has_rows(&TenantId::anonymous(), TimeRange::new(20, 30)));
    assert!(!segment.has_rows(&TenantId::anonymous(), TimeRange::new(21, 30)));
    assert!(!segment.has_rows(&other, TimeRange::ALL));
}

#[test]
fn malformed_commands_are_refused_and_change_nothing() {
    let mut catalog = Catalog::default();
    for command in [&b""[..], b"{}", b"{\"do\":\"explode\"}", b"{\"do\":\"replace\"}"] {
        assert!(matches!(catalog.apply(command), CatalogReply::Refused { .. }));
    }
    assert_eq!(catalog.version(), 0);
}

#[test]
fn catalogs_and_commands_written_before_blocks_existed_are_read() {
    let old = r#"{"version":7,"shards":[[{"signal":"logs","index":0},{"through":5,"version":7}]],"segments":{"s":
        {"name":"s","shard":{"signal":"logs","index":0},"level":0,"after":0,"through":5,"term":1,"created":0,
         "rows":1,"raw_bytes":1,"bytes":1,"tenants":[{"tenant":"anonymous","rows":1,"min":10,"max":20}]}}}"#;
    let mut catalog = Catalog::decode(old.as_bytes()).expect("reads");
    assert_eq!((catalog.version(), catalog.segments().count(), catalog.blocks().count()), (7, 1, 0));
    let done = catalog.apply(br#"{"do":"remove","names":["s"]}"#);
    assert_eq!((done, catalog.segments().count()), (CatalogReply::Done { version: 8 }, 0));
}

fn derived_lease() -> Vec<u8> {
    let inputs = vec![CompactionLease::derived_input(&TenantId::anonymous(), "index", "0-0-1")];
    CatalogCommand::Lease(CompactionLease { holder: "a".into(), inputs, ..CompactionLease::default() }).encode()
}

#[test]
fn a_source_is_in_one_derived_object_of_a_kind() {
    let mut catalog = Catalog::default();
    add(&mut catalog, 0, 0, 1);
    add(&mut catalog, 0, 1, 2);
    catalog.apply(&derived_lease());
    assert!(!catalog.is_being_merged("0-0-1"));

    let tenant = TenantId::anonymous();
    let name = |kind, number| ObjectName::derived(&tenant, Signal::Logs, kind, number).to_string();
    let cases = [
        (1, "index", vec!["0-0-1"], None, true),
        (2, "index", vec!["0-1-2"], None, false),
        (1, "index", vec!["0-1-2", "gone"], None, false),
        (1, "index", vec!["0-1-2", "0-1-2"], None, false),
        (1, "index", vec!["0-0-1", "0-1-2"], None, false),
        (1, "index", vec!["0-0-1", "0-1-2"], Some(0), true),
        (1, "rollup", vec!["0-0-1"], None, true),
    ];
    for (number, (epoch, kind, sources, removed, is_accepted)) in (0..).zip(cases) {
        let added = Some(DerivedEntry {
            name: name(kind, number),
            tenant: tenant.clone(),
            signal: Signal::Logs,
            kind: kind.to_owned(),
            level: 0,
            bytes: 1,
            checksum: u64::MAX,
            min: 10,
            max: 20,
            sources: sources.into_iter().map(str::to_owned).collect(),
        });
        let removed = Vec::from_iter(removed.map(|number| name(kind, number)));
        let before = catalog.clone();
        catalog.apply(&CatalogCommand::ReplaceDerived { epoch, removed, added }.encode());
        assert_eq!(catalog != before, is_accepted, "case {number}");

        let mut copy = before.clone();
        catalog.changes_since(&before).for_each(|change| copy.apply_change(change));
        assert_eq!(copy, Catalog::decode(&catalog.encode()).expect("reads"));
    }
    let indexes = catalog.derived_objects(&tenant, Signal::Logs, "index");
    assert!(indexes.map(|entry| &entry.name).eq([&name("index", 5)]));
    assert_eq!(catalog.derived_objects(&TenantId::ouro(), Signal::Logs, "index").count(), 0);
}

#[test]
fn newer_commands_wait_for_their_feature_version() {
    let replace = CatalogCommand::ReplaceDerived { epoch: 0, removed: Vec::new(), added: None };
    let mark = CatalogCommand::MarkUnaffected { epoch: 0, blocks: Vec::new(), requests: Vec::new() };
    let mut catalog = Catalog::default();
    for command in [replace, mark] {
        let reply = catalog.apply_at(&command.encode(), FeatureVersion::KEPT_TOKENS);
        assert!(matches!(reply, CatalogReply::Refused { .. }), "{reply:?}");
    }
    assert_eq!(catalog.apply_at(&derived_lease(), FeatureVersion::KEPT_TOKENS), CatalogReply::Gone { version: 0 });
    assert_eq!(catalog, Catalog::default());
}
