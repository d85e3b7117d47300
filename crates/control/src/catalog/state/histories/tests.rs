//! Only a catalog's own objects become obsolete.

use crate::catalog::state::gaps::tests::{is_done, segment};
use crate::catalog::{
    Catalog, CatalogCommand, CatalogGap, CompactionLease, GapKind, HistoryCommand, HistoryId, ObjectName, SegmentEntry,
};
use crate::state::{ControlPart, FeatureVersion};
use model::{Signal, TenantId};

/// Also checks that copies and snapshots follow.
fn apply(catalog: &mut Catalog, command: HistoryCommand) -> bool {
    let older = catalog.clone();
    let is_done = is_done(catalog, CatalogCommand::History { command });

    let mut copy = older.clone();
    for change in catalog.changes_since(&older) {
        copy.apply_change(serde_json::from_value(serde_json::to_value(change).expect("JSON")).expect("a change"));
    }
    assert_eq!(copy, *catalog);
    assert_eq!(Catalog::decode(&catalog.encode()).expect("a catalog"), *catalog);
    is_done
}

fn begin(catalog: &mut Catalog, random: u32) {
    assert!(apply(catalog, HistoryCommand::Begin { after: catalog.history(), random }));
}

fn next_segment(catalog: &Catalog) -> SegmentEntry {
    let shard = segment(0, 1).shard;
    let after = catalog.shard(shard).through;
    let name = ObjectName::Segment { shard, after, through: after + 1, term: catalog.history().tag_term(1) };
    SegmentEntry { name: name.to_string(), ..segment(after, after + 1) }
}

fn take_lease(catalog: &mut Catalog) -> u64 {
    let lease = CompactionLease { holder: catalog.epoch().to_string(), ..catalog.maintenance_lease().clone() };
    catalog.apply(&CatalogCommand::Lease(lease).encode());
    catalog.epoch()
}

/// Returns the names of an expired segment and an abandoned block.
fn leave_objects(catalog: &mut Catalog) -> [String; 2] {
    let segment = next_segment(catalog);
    let name = segment.name.clone();
    assert!(is_done(catalog, CatalogCommand::Add { segment }));
    assert!(is_done(catalog, CatalogCommand::Remove { names: vec![name.clone()], epoch: None }));
    [name, ObjectName::block(&TenantId::anonymous(), Signal::Logs, take_lease(catalog), 0).to_string()]
}

fn keep(catalog: &mut Catalog, name: &str) {
    let kind = GapKind::UnlistedSegment { signal: Signal::Logs, tenants: None };
    let gaps = vec![CatalogGap { name: name.to_owned(), kind, min: 0, max: 1 }];
    assert!(apply(catalog, HistoryCommand::KeepUnknown { gaps }));
}

#[test]
fn objects_of_other_installations_and_of_a_lost_log_are_unknown() {
    let [mut released, mut other, mut catalog] = [(); 3].map(|()| Catalog::default());
    begin(&mut other, 1);
    begin(&mut catalog, 2);
    let mut own = vec![leave_objects(&mut catalog)];
    let unknown = [&mut released, &mut other, &mut catalog.clone()].map(leave_objects);

    begin(&mut catalog, 3);
    for _ in 0..3 {
        own.push(leave_objects(&mut catalog));
    }
    for name in own.as_flattened() {
        assert!(catalog.is_obsolete(name) && !catalog.is_unknown(name), "{name}");
    }
    for name in unknown.as_flattened() {
        assert!(catalog.is_unknown(name) && !catalog.is_obsolete(name), "{name}");
    }
}

#[test]
fn a_history_ends_once_and_only_when_all_replicas_can_follow() {
    let mut catalog = Catalog::default();
    let command = HistoryCommand::Begin { after: HistoryId::UNNAMED, random: 0 };
    catalog.apply_command(&CatalogCommand::History { command: command.clone() }.encode(), FeatureVersion::LOG_FORKS);
    catalog.apply(&CatalogCommand::Fork.encode());
    assert_eq!(catalog.history(), HistoryId::UNNAMED);

    apply(&mut catalog, command.clone());
    let begun = catalog.clone();
    apply(&mut catalog, command);
    assert_eq!(catalog, begun);
}

#[test]
fn a_flush_that_outlasts_its_history_is_listed_and_later_deleted() {
    let mut catalog = Catalog::default();
    let segment = next_segment(&catalog);
    let name = segment.name.clone();
    begin(&mut catalog, 1);
    keep(&mut catalog, &name);

    assert!(is_done(&mut catalog, CatalogCommand::Add { segment }));
    keep(&mut catalog, &name);
    assert_eq!(catalog.gaps().next(), None);
    assert!(is_done(&mut catalog, CatalogCommand::Remove { names: vec![name.clone()], epoch: None }));
    assert!(catalog.is_obsolete(&name));
}

#[test]
fn an_unknown_object_is_deleted_only_after_it_was_given_up() {
    let [name, _] = leave_objects(&mut Catalog::default());
    let mut catalog = Catalog::default();
    begin(&mut catalog, 1);
    let epoch = take_lease(&mut catalog);
    keep(&mut catalog, &name);
    assert!(!catalog.is_obsolete(&name) && !catalog.is_unknown(&name));

    let give_up = |epoch| HistoryCommand::Reclaim { epoch, gaps: vec![name.clone()], blocks: Vec::new() };
    assert!(!apply(&mut catalog, give_up(epoch + 1)), "it needs a lease");
    assert!(apply(&mut catalog, give_up(epoch)) && catalog.is_obsolete(&name));
    assert!(!apply(&mut catalog, give_up(epoch)), "the gap is closed");

    apply(&mut catalog, HistoryCommand::ForgetDiscarded { names: vec![name.clone()] });
    assert!(catalog.is_unknown(&name), "the next object of this name may be another one");
}
