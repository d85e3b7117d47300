//! The counts are those of the plain rows, across shards and days, and however many passes they need.

use super::*;
use crate::test_catalogs::{apply_command, catalog_with, segment_entry};
use block::SegmentMeta;
use control::catalog::repeats::{FoundRepeats, PartRepeats};
use control::catalog::usage::{DAY_MS, DayUsage};
use metrics::{MetricEncoder, MetricStoreSettings};
use model::health_series::HEALTH_METRICS;
use model::{ByteSize, Labels, SeriesSamples, TenantId};
use objects::{ObjectStorage, ObjectStorageSettings};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MINUTE_MS: i64 = 60_000;

/// The number of a series and a time.
type PlainRows = BTreeSet<(u64, i64)>;

fn tenant() -> TenantId {
    TenantId::new("a").expect("a name")
}

/// Adds a verdict of health, which counts as neither a series nor a copy.
fn encode_samples(rows: &PlainRows) -> block::TenantPart {
    let mut by_name: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for (series, time) in rows {
        by_name.entry(format!("series_{series}")).or_default().push(*time);
    }
    by_name
        .insert(HEALTH_METRICS[0].to_owned(), BTreeSet::from_iter(rows.iter().map(|row| row.1)).into_iter().collect());

    let mut encoder = MetricEncoder::new(&MetricStoreSettings::default()).expect("an encoder");
    for (name, times) in by_name {
        let labels = Some(Labels::from_pairs([("__name__", name.as_str())]));
        let series =
            SeriesSamples { labels, values: vec![1.0; times.len()], times: times.into(), ..Default::default() };
        encoder.push(&series, &[]).expect("encodes");
    }
    encoder.finish(tenant()).expect("encodes")
}

async fn flush(catalog: &mut Catalog, store: &ObjectStorage, shard: u32, day: i64, rows: &PlainRows) {
    let shard = model::ShardId::new(Signal::Metrics, shard);
    let after = catalog.shard(shard).through;
    let meta = SegmentMeta { shard, level: 0, after, through: after + 1, term: 1, created: day * DAY_MS };
    let (data, directory) = block::write_segment(meta, vec![encode_samples(rows)]);
    let mut segment = integrity::segment_entry(&meta, &directory, data.len() as u64);
    segment.tenants[0].size.series = 1;
    segment.tenants[0].size.free_rows = segment.rows - rows.len() as u64;

    store.put(&segment.name, data).await.expect("stored");
    apply_command(catalog, &CatalogCommand::Add { segment });
}

/// Returns the commands of all checks and counts that are due. Blocks.
fn count_due(catalog: &Catalog, rows: &StoredRows) -> Vec<CatalogCommand> {
    let mut commands = Vec::new();
    for segment in list_due_segments(catalog, 0) {
        let copies = rows.count_copies(catalog, &segment).expect("read");
        commands.push(CatalogCommand::RecordCopies { segment: segment.name.clone(), copies });
    }
    for count in catalog.due_series_counts() {
        let series = rows.count_active_series(&select_counted_parts(catalog, &count), ACTIVE_WINDOW_MS).expect("read");
        commands.push(CatalogCommand::RecordSeries { count, series });
    }
    commands
}

fn count_plainly(rows: &PlainRows) -> u64 {
    let mut by_window: BTreeMap<i64, BTreeSet<u64>> = BTreeMap::new();
    for (series, time) in rows {
        by_window.entry(time.div_euclid(ACTIVE_WINDOW_MS)).or_default().insert(*series);
    }
    by_window.values().map(|series| series.len() as u64).max().unwrap_or(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn series_and_copies_are_counted_once_across_shards() {
    for seed in 0..12 {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let signal = builtin_signals::default_registry().get(Signal::Metrics).expect("built in").clone();
        let max_list_bytes = if seed % 2 == 0 { 200 } else { usize::MAX };
        let draw = |number: u64, end: u64| xxh3_64_with_seed(&number.to_le_bytes(), seed) % end;

        let mut catalog = Catalog::default();
        let mut all = PlainRows::new();
        let mut by_day = [PlainRows::new(), PlainRows::new()];
        let mut rows_before_day = 0;
        for round in 0..4 {
            let day = round as i64 / 2;
            if round == 2 {
                rows_before_day = all.len();
            }
            // Two flushes of two shards overlap each other and the earlier ones.
            for shard in 0..2 {
                let numbers = (0..60).map(|row| 1000 * round + 200 * u64::from(shard) + 2 * row);
                let minute = |number| (8 * round + draw(number + 1, 20)) as i64 - 10;
                let rows = PlainRows::from_iter(numbers.map(|number| (draw(number, 70), minute(number) * MINUTE_MS)));
                flush(&mut catalog, &store, shard, day, &rows).await;
                by_day[day as usize].extend(&rows);
                all.extend(rows);
            }

            let rows = StoredRows::new(signal.clone(), store.clone(), max_list_bytes, ByteSize::mib(1));
            let counted = catalog.clone();
            for command in tokio::task::spawn_blocking(move || count_due(&counted, &rows)).await.expect("counted") {
                apply_command(&mut catalog, &command);
            }

            let mut report = DayUsage::new();
            catalog.update_usage(&mut report, day, day);
            let used = &report[&tenant()];
            let want = ((all.len() - rows_before_day) as u64, count_plainly(&by_day[day as usize]));
            assert_eq!((used.samples, used.series), want, "seed {seed}, round {round}");
        }
    }
}

#[test]
fn a_segment_with_many_lines_waits_until_they_are_settled() {
    let mut segment = segment_entry(Signal::Logs, 0, 0, 0);
    segment.tenants[0].rows = MIN_SETTLED_ROWS;
    let name = segment.name.clone();
    let mut catalog = catalog_with([segment, segment_entry(Signal::Logs, 0, 1, 0)]);
    assert_eq!(list_due_segments(&catalog, 0).len(), 1);
    assert_eq!(list_due_segments(&catalog, MAX_SETTLING_MS + 1).len(), 2);

    let comparison = catalog.comparison_id(&tenant(), std::slice::from_ref(&name));
    let found = FoundRepeats { tenant: tenant(), comparison, parts: vec![(name, PartRepeats::default())] };
    apply_command(&mut catalog, &CatalogCommand::RecordRepeats { found });
    assert_eq!(list_due_segments(&catalog, 0).len(), 2);
}
