//! Gaps keep objects, warn the right tenants, and shrink as their segments return.

use crate::catalog::{
    Catalog, CatalogCommand, CatalogGap, CatalogReply, GapKind, HistoryId, LogRange, ObjectName, SegmentEntry,
};
use crate::state::{ControlPart, FeatureVersion};
use model::{ShardCounts, ShardId, Signal, TenantId, TimeRange};

fn entries(after: u64, through: u64) -> LogRange {
    LogRange { shard: ShardId::new(Signal::Logs, 0), after, through }
}

pub fn segment(after: u64, through: u64) -> SegmentEntry {
    let shard = entries(after, through).shard;
    SegmentEntry {
        name: ObjectName::Segment { shard, after, through, term: 1 }.to_string(),
        shard,
        level: 0,
        after,
        through,
        term: 1,
        created: 0,
        order: 0,
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        tenants: Vec::new(),
    }
}

pub fn is_done(catalog: &mut Catalog, command: CatalogCommand) -> bool {
    matches!(catalog.apply(&command.encode()), CatalogReply::Done { .. })
}

#[test]
fn a_gap_shrinks_as_its_segments_return() {
    let mut catalog = Catalog::default();
    let open = |after| CatalogCommand::OpenGap { gap: CatalogGap::missing(entries(after, 9), 100) };
    assert!(!is_done(&mut catalog, open(1)), "it must begin at the flush position");
    assert!(is_done(&mut catalog, open(0)));
    assert!(is_done(&mut catalog, CatalogCommand::Add { segment: segment(9, 12) }));

    for (after, through, fits, left) in [
        (3, 5, true, vec![(0, 3), (5, 9)]),
        (3, 5, false, vec![(0, 3), (5, 9)]),
        (5, 10, false, vec![(0, 3), (5, 9)]),
        (0, 3, true, vec![(5, 9)]),
        (5, 9, true, vec![]),
    ] {
        let older = catalog.clone();
        assert_eq!(is_done(&mut catalog, CatalogCommand::FillGap { segment: segment(after, through) }), fits);
        let gaps = catalog.gaps().filter_map(|gap| gap.entries()).map(|own| (own.after, own.through));
        assert_eq!(Vec::from_iter(gaps), left, "after {after}..{through}");
        assert_eq!(catalog.is_in_gap(&segment(8, 10).name), !left.is_empty());

        let mut copy = older.clone();
        for change in catalog.changes_since(&older) {
            copy.apply_change(change);
        }
        assert_eq!(copy, catalog);
    }
    assert_eq!(catalog.segments().count(), 4);
}

#[test]
fn skipped_entries_take_late_segments_and_warn_nobody() {
    let mut catalog = Catalog::default();
    assert!(is_done(&mut catalog, CatalogCommand::Add { segment: segment(0, 5) }));
    catalog.skip_entries(ShardCounts::none().with_count(Signal::Logs, 2));

    assert!(!is_done(&mut catalog, CatalogCommand::Add { segment: segment(5, 7) }));
    assert!(catalog.is_in_gap(&segment(5, 7).name) && !catalog.is_in_gap(&segment(0, 5).name));
    let of_unflushed_shard =
        ObjectName::Segment { shard: ShardId::new(Signal::Logs, 1), after: 0, through: 3, term: 1 };
    assert!(catalog.is_in_gap(&of_unflushed_shard.to_string()));
    assert!(is_done(&mut catalog, CatalogCommand::FillGap { segment: segment(5, 7) }));
    assert_eq!(catalog.gaps().count(), 0);
    assert_eq!(catalog.find_gap(&TenantId::anonymous(), Signal::Logs, TimeRange::ALL), None);
}

#[test]
fn a_block_concerns_only_its_tenant_signal_and_times() {
    let [own, other] = ["a", "ab"].map(|name| TenantId::new(name).expect("a name"));
    for tenant in [Some(own.clone()), None] {
        let name = ObjectName::block(&own, Signal::Logs, 1, 0).to_string();
        let kind = GapKind::UnlistedBlock { signal: Signal::Logs, tenant };
        let mut catalog = Catalog::default();
        let gap = CatalogGap { name: name.clone(), kind, min: 5, max: 9 };
        assert!(is_done(&mut catalog, CatalogCommand::OpenGap { gap }));

        assert!(catalog.is_in_gap(&name));
        assert!(catalog.find_gap(&own, Signal::Logs, TimeRange::new(9, 20)).is_some());
        assert!(catalog.find_gap(&own, Signal::Logs, TimeRange::new(10, 20)).is_none());
        assert!(catalog.find_gap(&own, Signal::Metrics, TimeRange::ALL).is_none());
        assert!(catalog.find_gap(&other, Signal::Logs, TimeRange::ALL).is_none());
    }
}

#[test]
fn an_older_cluster_gets_no_gap() {
    for (gap, first_version) in [
        (CatalogGap::missing(entries(0, 9), 100), FeatureVersion::CATALOG_GAPS),
        (CatalogGap::lost(entries(0, 9), HistoryId::UNNAMED, None, TimeRange::ALL), FeatureVersion::LOST_ENTRIES),
    ] {
        let mut catalog = Catalog::default();
        catalog.apply_command(&CatalogCommand::OpenGap { gap }.encode(), FeatureVersion(first_version.0 - 1));
        assert_eq!(catalog, Catalog::default());
    }
}
