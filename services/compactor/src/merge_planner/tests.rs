//! Objects are merged neither too early nor too late, and rows are not rewritten forever.

mod row_order;

use super::*;
use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry, test_planner};
use model::ByteSize;
use std::time::Duration;

fn settings() -> CompactorSettings {
    let millis = Duration::from_millis;
    CompactorSettings {
        segment_age: millis(100),
        window: millis(1000),
        fan_in: 3,
        block_bytes: ByteSize(1000),
        job_bytes: ByteSize(70),
        ..CompactorSettings::default()
    }
}

/// Returns the log indexes after which the segments of the next job start.
fn next_segment_indexes(catalog: &Catalog, now: i64) -> Vec<u64> {
    let job = test_planner(catalog, &settings(), now, &Arc::default()).segment_job(Signal::Logs);
    job.map(|job| job.inputs.segments.iter().map(|s| s.after).collect()).unwrap_or_default()
}

fn catalog_of_segments(created: &[i64]) -> Catalog {
    catalog_with((0u64..).zip(created).map(|(after, created)| segment_entry(Signal::Logs, 0, after, *created)))
}

#[test]
fn segments_are_merged_when_there_are_enough_old_ones() {
    let check = |created: &[i64], now, want: &[u64]| {
        assert_eq!(next_segment_indexes(&catalog_of_segments(created), now), want, "{created:?} at {now}");
    };
    check(&[0, 10, 20], 119, &[]); // the third is too young
    check(&[0, 10, 20], 120, &[0, 1, 2]);
    check(&[0, 10], 900, &[]); // too few, and more may come
    check(&[0, 10], 1099, &[]);
    check(&[0, 10], 1100, &[0, 1]); // no more will come
    check(&[0], 1100, &[0]); // a single one is merged too
    check(&[980, 990, 1010, 1020, 1030], 1150, &[0, 1]); // windows are merged separately
    check(&[990, 1010, 1020, 1030], 1150, &[0]);
    check(&[0, 1, 2, 3, 4, 5, 6, 7, 8], 150, &[0, 1, 2, 3, 4, 5, 6]); // at most 70 bytes at once
    check(&[0, 99_999, 20, 30], 500, &[1]); // a wrong clock: merged alone
    check(&[0, 550, 20, 30], 500, &[]); // slightly in the future: too few adjacent segments
    check(&[], 500, &[]);
}

#[test]
fn unmergeable_objects_are_skipped() {
    let mut catalog = catalog_of_segments(&[0, 1, 2, 3, 4, 5, 6]);
    let settings = settings();
    let name = |catalog: &Catalog, after| catalog.segments().find(|s| s.after == after).expect("there").name.clone();
    let broken = HashSet::from([name(&catalog, 3)]);
    let next = |catalog: &Catalog| {
        MergePlanner { unmergeable: &broken, ..test_planner(catalog, &settings, 5000, &Arc::default()) }.next_job()
    };
    for want in [[0, 1, 2], [4, 5, 6]] {
        let job = next(&catalog).expect("a job");
        assert_eq!(job.inputs.segments.iter().map(|s| s.after).collect::<Vec<_>>(), want);
        catalog = apply_job(catalog, &job);
    }
    assert!(next(&catalog).is_none(), "the broken one stands between the blocks");
}

fn apply_job(catalog: Catalog, job: &MergeJob) -> Catalog {
    let names = job.names();
    replace_by_block(catalog, "a", &names.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Merges a window of segments while they arrive, and checks how often objects are rewritten and how many remain.
#[test]
fn a_row_is_rewritten_at_most_three_times() {
    let settings = settings();
    let mut catalog = catalog_with([]);
    let mut rewritten = 0;
    for tick in 0..130i64 {
        let now = tick * 10;
        if now < 1000 {
            let one = segment_entry(Signal::Logs, 0, tick as u64, now);
            assert!(matches!(
                catalog.apply(&control::catalog::CatalogCommand::Add { segment: one }.encode()),
                control::catalog::CatalogReply::Done { .. }
            ));
        }
        while let Some(job) = test_planner(&catalog, &settings, now, &Arc::default()).next_job() {
            rewritten += job.inputs.segments.len() + job.inputs.blocks.len();
            catalog = apply_job(catalog, &job);
        }
    }
    assert_eq!(catalog.segments().count(), 0);
    let levels: Vec<u8> = catalog.blocks().map(|b| b.level).collect();
    assert!(levels.len() <= 12 && levels.iter().all(|level| *level <= 3), "{levels:?}");
    assert!(rewritten <= 100 + 34 + 12 + 12, "{rewritten} objects were read to merge 100");
}

#[test]
fn large_blocks_are_not_merged() {
    let base = catalog_of_segments(&[0, 1, 2, 3]);
    let names: Vec<String> = base.segments().map(|s| s.name.clone()).collect();
    let catalog = names.iter().fold(base, |catalog, name| replace_by_block(catalog, "a", &[name]));
    let next = |block_bytes, now| {
        let settings = CompactorSettings { block_bytes: ByteSize(block_bytes), ..settings() };
        let job = test_planner(&catalog, &settings, now, &Arc::default()).next_job();
        job.map_or(0, |job| job.inputs.blocks.len())
    };
    assert_eq!(next(22, 10), 4);
    assert_eq!(next(20, 10), 0, "each is half of a block");
}

/// Simulates two years of a small tenant with one segment per window.
#[test]
fn a_small_tenant_has_few_objects_after_years() {
    let check = |kept: Option<u64>, want: std::ops::RangeInclusive<usize>| {
        let mut catalog = catalog_with([]);
        let mut reads = 0;
        let settings = CompactorSettings { job_bytes: ByteSize(10_000), ..settings() };
        let kept = |_: &TenantId, _| kept.map(Duration::from_millis);
        for day in 0..700i64 {
            let one = segment_entry(Signal::Logs, 0, day as u64, day * 1000);
            catalog.apply(&control::catalog::CatalogCommand::Add { segment: one }.encode());
            let now = day * 1000 + 500;
            while let Some(job) =
                (MergePlanner { retention: &kept, ..test_planner(&catalog, &settings, now, &Arc::default()) })
                    .next_job()
            {
                reads += job.names().len();
                catalog = apply_job(catalog, &job);
            }
        }
        let found = catalog.blocks().count();
        assert!(want.contains(&found), "{found} blocks, {want:?} wanted");
        assert!(reads <= 700 + 700 + 700 / 8, "{reads} objects were read");
    };
    check(None, 15..=25);
    check(Some(400_000), 15..=25);
    check(Some(100_000), 87..=97);
    check(Some(30_000), 699..=700);
}

/// Objects that other compactors merge are skipped, and nothing is merged past them.
#[test]
fn merges_of_other_compactors_are_left_alone() {
    let catalog = catalog_of_segments(&[0, 1, 2, 3, 4, 5, 6]);
    let settings = settings();
    let next = |busy: &[u64]| {
        let busy = catalog.segments().filter(|s| busy.contains(&s.after)).map(|s| s.name.clone()).collect();
        let job = MergePlanner { leased: &busy, ..test_planner(&catalog, &settings, 5000, &Arc::default()) }.next_job();
        job.map(|job| job.inputs.segments.iter().map(|s| s.after).collect::<Vec<_>>()).unwrap_or_default()
    };
    assert_eq!(next(&[]), [0, 1, 2, 3, 4, 5, 6]);
    assert_eq!(next(&[0, 1, 2]), [3, 4, 5, 6]);
    assert_eq!(next(&[2, 3]), [0, 1]);
    assert!(next(&[0, 1, 2, 3, 4, 5, 6]).is_empty());
}

#[test]
fn blocks_are_sized_by_their_stored_bytes() {
    for (raw_mib, stored_mib, blocks) in [(2048, 116, 1), (2048, 129, 2), (500, 400, 4), (4096, 10, 2), (0, 0, 1)] {
        assert_eq!(count_blocks(raw_mib << 20, stored_mib << 20, &CompactorSettings::default()), blocks);
    }
}

#[test]
fn a_run_does_not_end_between_the_blocks_of_one_merge() {
    let segment = segment_entry(Signal::Logs, 0, 0, 0);
    let catalog = replace_by_block(catalog_with([segment.clone()]), "a", &[&segment.name]);
    let model = catalog.blocks().next().expect("a block");
    let blocks = [1, 1, 1, 1, 2, 2, 2, 2]
        .map(|order| Arc::new(BlockEntry { place: RowPlace { order, ..model.place }, ..BlockEntry::clone(model) }));

    // Seven fit into a job, which is fewer than `fan_in`.
    let settings = CompactorSettings { fan_in: 8, ..settings() };
    let due = Arc::default();
    let run = test_planner(&catalog, &settings, 0, &due).find_block_run(Signal::Logs, &blocks.each_ref(), &[], 0);
    assert_eq!(run.map(|run| run.len()), Some(4));
}

#[test]
fn a_block_with_repeats_is_rewritten_after_its_siblings_are_read_back() {
    use control::catalog::CatalogCommand;
    use control::catalog::repeats::{FoundRepeats, PartRepeats};

    let segment = segment_entry(Signal::Logs, 0, 0, 0);
    let mut catalog = catalog_with([segment.clone()]);
    let merged = replace_by_block(catalog.clone(), "a", &[&segment.name]);
    let block = merged.blocks().next().expect("a block");
    let added = ["first", "second"].map(|name| BlockEntry { name: name.into(), ..BlockEntry::clone(block) }).into();
    let removed = vec![segment.name];
    let merge = CatalogCommand::Replace {
        epoch: 1,
        removed,
        added,
        without: Vec::new(),
        is_repair: false,
        settled: Vec::new(),
    };
    catalog.apply(&merge.encode());
    let version = catalog.version();

    let found = FoundRepeats {
        tenant: block.tenant.clone(),
        comparison: catalog.comparison_id(&block.tenant, &["second".into()]),
        parts: vec![("second".into(), PartRepeats::new(&[0..1, 2..3]))],
    };
    for (command, expected) in [
        (CatalogCommand::RecordRepeats { found }, None),
        (CatalogCommand::Settle { version, epoch: 1 }, Some("second")),
    ] {
        catalog.apply(&command.encode());
        let job = test_planner(&catalog, &CompactorSettings::default(), 0, &Arc::default()).rewrite_job();
        assert_eq!(job.map(|job| job.names().concat()).as_deref(), expected);
    }
}

#[test]
fn merges_of_metrics_are_bounded_by_their_stored_bytes_too() {
    let settings = CompactorSettings { stored_block_bytes: ByteSize::mib(16), ..settings() };
    for (signal, inputs) in [(Signal::Logs, 5), (Signal::Metrics, 2)] {
        let segment = |after| SegmentEntry { bytes: ByteSize::mib(15).0, ..segment_entry(signal, 0, after, 0) };
        let catalog = catalog_with((0..5).map(segment));
        let job = test_planner(&catalog, &settings, 500, &Arc::default()).segment_job(signal);
        assert_eq!(job.expect("a job").inputs.segments.len(), inputs, "{signal}");
    }
}
