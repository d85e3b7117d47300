//! Steps of a count that race with merges, deletes, expiry and each other.

use super::*;
use crate::catalog::counts::{CountCell, CountDefinition, CountOutput, IncompleteRange, SeriesPartition};
use crate::catalog::{CatalogCommand, CompactionLease, HistoryCommand, MergeInputs, RowPlace};
use crate::deletes::DeleteCommand;
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, ShardId};

const MILLI: i64 = 1_000_000;

fn tenant() -> TenantId {
    TenantId::anonymous()
}

/// Has the segments "1" to "4", with a line at that many milliseconds. The second is of another tenant, and only the
/// first is counted.
fn new_catalog() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.apply(&CatalogCommand::Lease(CompactionLease { holder: "janitor".into(), ..Default::default() }).encode());
    for number in 1..=4u64 {
        let tenant = if number == 2 { TenantId::new("other").expect("a name") } else { tenant() };
        let time = number as i64 * MILLI;
        let segment = SegmentEntry {
            name: number.to_string(),
            shard: ShardId::new(Signal::Logs, 0),
            level: 0,
            after: number - 1,
            through: number,
            term: 1,
            created: 0,
            order: 0,
            rows: 1,
            raw_bytes: 1,
            bytes: 1,
            tenants: vec![TenantEntry { tenant, rows: 1, min: time, max: time, size: Default::default() }],
        };
        catalog.add(segment, FeatureVersion::SUPPORTED);
    }
    let first = step(&catalog, 1);
    assert!(commit(&mut catalog, first));
    catalog
}

fn step(catalog: &Catalog, segment: i64) -> CountChange {
    let outputs = vec![CountOutput { record: "lines".into(), labels: Default::default(), expr: String::new() }];
    let progress = CountProgress::new(CountDefinition::new(1, outputs), 0);
    CountChange {
        name: "lines".into(),
        revision: catalog.count_progress(&tenant(), "lines").map(|progress| progress.revision),
        fork_count: catalog.fork_count(),
        progress: CountProgress { cursor: segment + 1, ..progress },
        is_last: false,
        sources: vec![segment.to_string()],
        removed: Vec::new(),
        added: Vec::new(),
        epoch: None,
    }
}

fn encode(command: CountCommand) -> Vec<u8> {
    CatalogCommand::Count { tenant: tenant(), command }.encode()
}

fn commit(catalog: &mut Catalog, change: CountChange) -> bool {
    matches!(catalog.apply(&encode(CountCommand::Commit(Box::new(change)))), CatalogReply::Done { .. })
}

fn merged_block(catalog: &Catalog, names: &[String]) -> BlockEntry {
    let inputs = MergeInputs::from_names(catalog, names).expect("listed");
    let place = inputs.place().expect("a place");
    BlockEntry {
        name: format!("({})", names.concat()),
        signal: place.shard.signal,
        tenant: tenant(),
        level: inputs.level(),
        place,
        created: 0,
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        min: 0,
        max: inputs.newest_time(&tenant()),
        flushed: inputs.flushed(),
        without: Vec::new(),
        shortened: Vec::new(),
        imports: Vec::new(),
        arrival: None,
        counts: None,
    }
}

fn merge(catalog: &mut Catalog, names: &[&str], without: Option<u64>) -> bool {
    let removed = Vec::from_iter(names.iter().map(ToString::to_string));
    let added = vec![merged_block(catalog, &removed)];
    let without = Vec::from_iter(without.map(|request| (tenant(), request)));
    let replace = CatalogCommand::Replace { epoch: 1, removed, added, without, is_repair: false, settled: Vec::new() };
    matches!(catalog.apply(&replace.encode()), CatalogReply::Done { .. })
}

fn incomplete(catalog: &Catalog) -> Vec<IncompleteRange> {
    catalog.count_progress(&tenant(), "lines").expect("started").incomplete.clone()
}

#[test]
fn merges_keep_counted_and_uncounted_lines_apart() {
    let mut catalog = new_catalog();
    assert!(!merge(&mut catalog, &["1", "2", "3"], None));
    assert!(merge(&mut catalog, &["1", "2"], None));
    assert_eq!(catalog.oldest_uncounted_line(&tenant()), Some(3 * MILLI), "the other tenant's segment is newer");

    let overtaken = step(&catalog, 3);
    assert!(merge(&mut catalog, &["3", "4"], None));
    assert!(!commit(&mut catalog, overtaken));
    assert!(!merge(&mut catalog, &["(12)", "(34)"], None));
}

#[test]
fn a_step_that_was_planned_in_another_order_of_arrival_is_refused() {
    let cases: [(i64, &[&str], bool); 5] = [
        (4, &["3", "4"], true),
        (4, &["4"], false),
        (3, &["4"], false),
        (3, &["3", "4"], false),
        (9, &["3", "4"], false),
    ];
    for (last_arrival, sources, is_accepted) in cases {
        let mut catalog = new_catalog();
        let names = sources.iter().map(ToString::to_string).collect();
        let change = CountChange { sources: names, ..step(&catalog, last_arrival) };
        assert_eq!(commit(&mut catalog, change), is_accepted, "{sources:?} up to {last_arrival}");
    }
}

/// A step of the measured figures names no sources.
#[test]
fn a_step_from_before_a_fork_is_refused() {
    let mut catalog = new_catalog();
    let before = CountChange { sources: Vec::new(), ..step(&catalog, 4) };
    catalog.apply(&CatalogCommand::Fork.encode());
    let after = CountChange { sources: Vec::new(), ..step(&catalog, 4) };

    assert!(!commit(&mut catalog, before));
    assert!(commit(&mut catalog, after));
}

#[test]
fn a_fork_reuses_no_name_of_a_block() {
    let mut catalog = new_catalog();
    let mut lost = catalog.clone();
    lost.apply(&encode(CountCommand::BeginWrite));

    catalog.apply_command(&CatalogCommand::Fork.encode(), FeatureVersion::IMPORTS);
    assert_eq!(catalog.fork_count(), 0, "an older replica would refuse it");
    catalog.apply(&CatalogCommand::Fork.encode());
    assert!(catalog.fork_count() == 1 && catalog.has_lease_ended(lost.epoch()));
}

/// Is named "(3)", and has the samples from 0 to 3.
fn count_block(catalog: &Catalog) -> BlockEntry {
    let partition = SeriesPartition { label: String::new(), count: 1, index: 0 };
    let cell = CountCell {
        count: "lines".into(),
        interval_ms: 1,
        first_ms: 0,
        last_ms: 3,
        partition,
        metrics: Vec::new(),
        labels: None,
        series: 1,
        empty_days: 0,
    };
    let counts = Some(Box::new(cell));
    BlockEntry {
        signal: Signal::Metrics,
        place: RowPlace::of_counts(),
        counts,
        max: 3,
        ..merged_block(catalog, &["3".into()])
    }
}

#[test]
fn a_step_is_committed_once_and_only_under_the_newest_epoch() {
    let mut catalog = new_catalog();
    let block = count_block(&catalog);
    for epoch in [2, 3] {
        assert_eq!(catalog.apply(&encode(CountCommand::BeginWrite)), CatalogReply::Writing { epoch });
    }
    assert!(catalog.has_lease_ended(2) && !catalog.has_lease_ended(3));

    let change = CountChange { added: vec![block.clone()], epoch: Some(3), ..step(&catalog, 3) };
    assert!(!commit(&mut catalog, CountChange { epoch: Some(2), ..change.clone() }));
    assert!(commit(&mut catalog, change.clone()) && catalog.has_lease_ended(3));
    assert!(!commit(&mut catalog, CountChange { added: Vec::new(), ..change }));

    assert!(merge(&mut catalog, &["(3)"], None));
    assert_eq!(catalog.block("((3))").expect("rewritten").counts, block.counts);
    let lease = CompactionLease { holder: "merge".into(), inputs: vec!["((3))".into()], ..Default::default() };
    catalog.apply(&CatalogCommand::Lease(lease).encode());
    catalog.remove_tenant(&tenant());
    assert!(catalog.merge_leases().is_empty());
    assert_eq!((catalog.blocks().count(), catalog.all_counts().count()), (0, 0));
}

fn begin_count_write(catalog: &mut Catalog, name: &str) -> u64 {
    let revision = catalog.count_progress(&tenant(), name).map(|progress| progress.revision);
    match catalog.apply(&encode(CountCommand::BeginCountWrite { name: name.into(), revision })) {
        CatalogReply::Writing { epoch } => epoch,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_write_stops_only_earlier_ones_of_its_count() {
    let mut catalog = new_catalog();
    catalog.apply(&encode(CountCommand::BeginWrite));
    let shared = catalog.epoch();
    let [first, second, other] = ["lines", "lines", "other"].map(|name| begin_count_write(&mut catalog, name));
    let outdated = CountCommand::BeginCountWrite { name: "lines".into(), revision: None };
    assert!(matches!(catalog.apply(&encode(outdated)), CatalogReply::Gone { .. }));
    assert_eq!([shared, first, second, other].map(|epoch| catalog.has_lease_ended(epoch)), [true, true, false, false]);

    let change = CountChange { added: vec![count_block(&catalog)], ..step(&catalog, 3) };
    for epoch in [shared, first, other, second] {
        assert_eq!(commit(&mut catalog, CountChange { epoch: Some(epoch), ..change.clone() }), epoch == second);
    }
    assert!(catalog.has_lease_ended(second) && !catalog.has_lease_ended(other));

    catalog.apply(&encode(CountCommand::Define(Default::default())));
    assert!(catalog.has_lease_ended(other));
}

#[test]
fn only_the_removal_of_its_rule_refuses_a_running_step() {
    for (next_rule, is_committed) in [("lines", true), ("relabelled", false)] {
        let mut catalog = new_catalog();
        let running = step(&catalog, 3);
        for name in ["lines", next_rule] {
            catalog.apply(&encode(CountCommand::Define([(name.into(), running.progress.definition.clone())].into())));
        }
        assert_eq!(commit(&mut catalog, running), is_committed, "{next_rule}");
    }
}

#[test]
fn several_writers_wait_for_the_upgrade() {
    for (features, is_allowed) in [(FeatureVersion::EMPTIED_FOLDERS, false), (FeatureVersion::SPREAD_TENANTS, true)] {
        let mut catalog = new_catalog();
        catalog.apply_at(&encode(CountCommand::Commit(Box::new(step(&catalog, 3)))), features);
        assert_eq!(catalog.counts[&tenant()].allows_several_writers, is_allowed);

        let begin = CountCommand::BeginCountWrite { name: "other".into(), revision: None };
        assert_eq!(matches!(catalog.apply_at(&encode(begin), features), CatalogReply::Writing { .. }), is_allowed);
    }
}

#[test]
fn deleted_lines_stay_until_they_are_subtracted_or_overdue() {
    let mut catalog = new_catalog();
    let query = r#"{a="b"}"#.into();
    let command =
        DeleteCommand::Request { tenant: tenant(), signal: Signal::Logs, query, start: 0, end: MILLI, created: 0 };
    catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
    let request = catalog.version();
    for is_overdue in [false, true] {
        assert!(!merge(&mut catalog, &["1"], Some(request)) && incomplete(&catalog).is_empty());
        catalog.apply(&encode(CountCommand::BeginDelete { request, is_overdue }));
    }
    assert!(merge(&mut catalog, &["1"], Some(request)));
    assert_eq!(
        incomplete(&catalog),
        [IncompleteRange { start_ms: 0, end_ms: 1, cause: IncompleteCause::NotSubtracted }]
    );

    let command = DeleteCommand::Cancel { tenant: tenant(), signal: Signal::Logs, request, force: true };
    catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
    assert!(incomplete(&catalog).iter().any(|range| range.cause == IncompleteCause::DeleteCancelled));
}

#[test]
fn lines_that_expire_uncounted_are_reported() {
    let mut catalog = new_catalog();
    catalog.apply(&CatalogCommand::Remove { names: ["1", "2", "3", "4"].map(Into::into).into(), epoch: None }.encode());
    assert_eq!(incomplete(&catalog), [IncompleteRange { start_ms: 2, end_ms: 4, cause: IncompleteCause::Expired }]);
}

#[test]
fn only_upgraded_clusters_count_and_queriers_change_nothing_else() {
    let reply = Catalog::default().apply_at(&encode(CountCommand::BeginWrite), FeatureVersion::IMPORTS);
    assert!(matches!(reply, CatalogReply::Refused { .. }));
    assert!(Catalog::may_commit(Role::Querier, &encode(CountCommand::BeginWrite)));
    assert!(!Catalog::may_commit(Role::Querier, &encode(CountCommand::BeginDelete { request: 1, is_overdue: true })));
    assert!(!Catalog::may_commit(Role::Querier, &CatalogCommand::Remove { names: Vec::new(), epoch: None }.encode()));
}

#[test]
fn copies_get_counts_in_a_change_that_older_releases_can_read() {
    let mut copy = new_catalog();
    let mut catalog = copy.clone();
    assert!(commit(&mut catalog, step(&copy, 3)));
    let changes = Vec::from_iter(catalog.changes_since(&copy).map(|change| serde_json::json!(change)));
    let lease: CompactionLease = serde_json::from_value(changes[0]["maintenance_lease"].clone()).expect("a lease");
    assert_eq!(lease, catalog.lease);

    for change in changes {
        copy.apply_change(serde_json::from_value(change).expect("a change"));
    }
    assert_eq!(copy, catalog);
}

fn report_damage(object: &str, is_given_up: bool) -> Vec<u8> {
    encode(CountCommand::ReportDamage { object: object.into(), is_given_up })
}

#[test]
fn a_damaged_block_stays_aside_through_a_rewrite_and_leaves_a_mark_once_it_is_given_up() {
    let mut catalog = new_catalog();
    catalog.apply(&encode(CountCommand::BeginWrite));
    let change = CountChange { added: vec![count_block(&catalog)], epoch: Some(2), ..step(&catalog, 3) };
    assert!(commit(&mut catalog, change) && catalog.is_count_block_in_use("(3)"));

    let running = step(&catalog, 4);
    catalog.apply(&report_damage("(3)", false));
    assert!(!commit(&mut catalog, running));
    assert!(merge(&mut catalog, &["(3)"], None) && !catalog.is_count_block_in_use("((3))"));

    let lost = [IncompleteRange { start_ms: -1, end_ms: 3, cause: IncompleteCause::Unreadable }];
    let mut shown = catalog.count_progress(&tenant(), "lines").expect("started").clone();
    catalog.mark_open_losses(&tenant(), "lines", &mut shown);
    assert!(shown.incomplete == lost && incomplete(&catalog).is_empty());
    catalog.apply(&report_damage("((3))", true));
    assert_eq!(incomplete(&catalog), lost);
}

#[test]
fn only_upgraded_clusters_remember_destroyed_lines() {
    let expire = CatalogCommand::Remove { names: vec!["1".into()], epoch: None }.encode();
    for (features, want) in
        [(FeatureVersion::EXACT_COUNTS, [false; 3]), (FeatureVersion::RECOUNTS, [true, false, true])]
    {
        let mut catalog = new_catalog();
        for command in [&expire, &report_damage("3", false), &report_damage("4", true)] {
            catalog.apply_at(command, features);
        }
        let stored = Catalog::decode(&catalog.encode()).expect("decoded");
        let absent = stored.absent_row_times(&tenant(), Signal::Logs);
        assert_eq!([1, 3, 4].map(|line| absent.contains(line * MILLI)), want);
    }
}

#[test]
fn uncounted_lines_are_reported_only_if_they_are_overdue_or_counting_fails() {
    let catalog = new_catalog();
    for (interval_ms, now_ms, error, want) in [
        (1, 10_000, None, None),
        (1, 60_000, None, Some(IncompleteCause::Lagging)),
        (3_600_000, 3_610_000, None, None),
        (3_600_000, 10_000, Some("no memory".to_owned()), Some(IncompleteCause::Failing)),
    ] {
        let mut progress = CountProgress { error, ..step(&catalog, 1).progress };
        progress.definition.interval_ms = interval_ms;
        catalog.mark_lag(&tenant(), "lines", &mut progress, now_ms);
        assert_eq!(progress.incomplete.first().map(|range| range.cause), want, "{interval_ms} at {now_ms}");
    }
}

fn add_count_block(catalog: &mut Catalog, name: &str) {
    catalog.apply(&encode(CountCommand::BeginWrite));
    let added = vec![BlockEntry { name: name.into(), ..count_block(catalog) }];
    let change = CountChange { added, epoch: Some(catalog.epoch()), sources: Vec::new(), ..step(catalog, 1) };
    assert!(commit(catalog, change));
}

#[test]
fn recounted_samples_precede_those_that_are_set_aside() {
    let mut catalog = new_catalog();
    add_count_block(&mut catalog, "a");
    add_count_block(&mut catalog, "b");
    catalog.apply(&report_damage("a", false));
    assert_eq!(catalog.objects(Signal::Metrics, &tenant(), TimeRange::ALL, &[]).expect("no heads"), ["b", "a"]);
}

#[test]
fn samples_that_hide_reclaimed_ones_are_reported() {
    let mut catalog = new_catalog();
    add_count_block(&mut catalog, "a");
    let place = RowPlace::of_reclaimed_counts(7);
    let block = BlockEntry { place, counts: None, flushed: Vec::new(), min: 2, max: 9, ..count_block(&catalog) };
    let command = HistoryCommand::Reclaim { epoch: 1, gaps: Vec::new(), blocks: vec![block] };
    catalog.apply(&CatalogCommand::History { command }.encode());
    assert_eq!(incomplete(&catalog), [IncompleteRange { start_ms: 1, end_ms: 3, cause: IncompleteCause::Expired }]);
}

#[test]
fn joined_marks_keep_their_causes_only_in_upgraded_clusters() {
    for is_upgraded in [false, true] {
        let mut progress = step(&new_catalog(), 1).progress;
        if is_upgraded {
            progress.enable_recounts();
        }
        for time in (0..320).step_by(10) {
            progress.mark_incomplete(TimeRange::new(time, time), IncompleteCause::PipelineError);
        }
        progress.mark_incomplete(TimeRange::new(52, 52), IncompleteCause::SeriesLimit);

        assert_eq!(progress.incomplete.len(), 32);
        assert_eq!(progress.marked_times(IncompleteCause::SeriesLimit).contains(52), is_upgraded);
        assert_eq!(progress.marked_times(IncompleteCause::PipelineError).contains(52), !is_upgraded);
    }
}
