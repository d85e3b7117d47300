//! Writes a bucket with a year of an exact rule by package, version and day, for `python3 -m loadtest logs.counts`.
//!
//! The series are those that 5 billion lines a day of `loadtest run pypi` would have, and the blocks are written by the
//! code of the querier. Today, yesterday and the newest eight days that are joined have all their blocks. Other days have
//! only the block with the counted package.

use clap::Parser;
use control::catalog::counts::{
    CountChange, CountCommand, CountDefinition, CountOutput, CountProgress, SeriesPartition,
};
use control::catalog::usage::DAY_MS;
use control::catalog::{Catalog, CatalogCommand, CatalogReply};
use counts::blocks::layout::{BlockLayout, PartitionRewrite};
use counts::blocks::partition_writer::{BlockIdentity, write_partition};
use counts::blocks::{CountSample, SampleEffect};
use loadtest::pypi::{COUNTED_PACKAGE, daily_downloads};
use loadtest::seed::SeededRng;
use model::clock::unix_millis;
use model::{Labels, TenantId, TimeRange};
use objects::{ObjectStorage, ObjectStorageSettings};
use sample_data::pypi::formats::DOWNLOAD_PARSER;
use sample_data::pypi::packages::{IndexPackage, PACKAGE_COUNT};
use std::collections::BTreeMap;
use std::path::PathBuf;

const RECORD: &str = "downloads";
/// The most days that are ever waiting for their join.
const SINGLE_DAYS: i64 = 9;
const JOINED_DAYS: i64 = 8;
const JOINED_SLICES: i64 = 45;

#[derive(Parser)]
struct YearArgs {
    /// A new data folder.
    #[arg(long)]
    data: PathBuf,
    /// Gives each package only its newest versions.
    #[arg(long, default_value_t = usize::MAX)]
    max_versions: usize,
}

/// The expected downloads a day of each version of a package.
fn list_versions(rank: u64, max_versions: usize) -> Vec<(String, f64)> {
    let package = IndexPackage::new(rank);
    let downloads = daily_downloads(rank);
    package.version_shares().take(max_versions).map(|(version, share)| (version, share * downloads)).collect()
}

/// Has the chance of Poisson's distribution to be 0, and about its spread.
fn draw_downloads(expected: f64, rng: &mut SeededRng) -> f64 {
    if rng.next_fraction() < (-expected).exp() {
        return 0.0;
    }
    (expected + (12.0 * expected).sqrt() * (rng.next_fraction() - 0.5)).round().max(1.0)
}

fn draw_samples(series: &[(Labels, f64)], times: TimeRange, rng: &mut SeededRng) -> Vec<CountSample> {
    let mut samples = Vec::new();
    for (labels, expected) in series {
        for time_ms in (times.min..=times.max).step_by(DAY_MS as usize) {
            let value = draw_downloads(*expected, rng);
            if value > 0.0 {
                samples.push(CountSample { labels: labels.clone(), time_ms, value, effect: SampleEffect::Add });
            }
        }
    }
    samples
}

/// Returns the times of each slice, and whether it gets all its blocks.
fn list_slices(today_ms: i64) -> Vec<(TimeRange, bool)> {
    let days = |age: i64, count: i64| TimeRange::new(today_ms - (age + count - 1) * DAY_MS, today_ms - age * DAY_MS);
    let single = (0..SINGLE_DAYS).map(|age| (days(age, 1), age < 2));
    single.chain((0..JOINED_SLICES).map(|age| (days(SINGLE_DAYS + age * JOINED_DAYS, JOINED_DAYS), age == 0))).collect()
}

fn list_series(names: &[String], partition: &SeriesPartition, max_versions: usize) -> Vec<(Labels, f64)> {
    let mut expected: BTreeMap<(&str, String), f64> = BTreeMap::new();
    for (rank, name) in (0..).zip(names).filter(|(_, name)| partition.contains(name)) {
        for (version, downloads) in list_versions(rank, max_versions) {
            *expected.entry((name, version)).or_default() += downloads;
        }
    }
    let labels =
        |name, version: &str| Labels::from_pairs([("__name__", RECORD), ("project", name), ("version", version)]);
    expected.into_iter().map(|((name, version), downloads)| (labels(name, &version), downloads)).collect()
}

fn count_partitions(max_versions: usize) -> u32 {
    const STRIDE: usize = 100;
    let versions = (0..PACKAGE_COUNT).step_by(STRIDE).flat_map(|rank| list_versions(rank, max_versions));
    let series = STRIDE as f64 * versions.map(|(_, expected)| 1.0 - (-expected).exp()).sum::<f64>();
    BlockLayout::new(&Default::default()).count_partitions(series as u64)
}

fn apply(catalog: &mut Catalog, command: CountCommand) -> CatalogReply {
    catalog.apply(&CatalogCommand::Count { tenant: TenantId::anonymous(), command }.encode())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let YearArgs { data, max_versions } = YearArgs::parse();
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), &data.join("objects"))?;
    let mut catalog = Catalog::default();
    let CatalogReply::Writing { epoch } = apply(&mut catalog, CountCommand::BeginWrite) else {
        anyhow::bail!("no epoch")
    };
    let today_ms = (unix_millis() / DAY_MS + 1) * DAY_MS;
    let names = Vec::from_iter((0..PACKAGE_COUNT).map(|rank| IndexPackage::new(rank).name));
    let count = count_partitions(max_versions);

    let mut rng = SeededRng::new(&[1]);
    let mut added = Vec::new();
    let mut counted_by_day: BTreeMap<i64, f64> = BTreeMap::new();
    for index in 0..count {
        let partition = SeriesPartition { label: "project".into(), count, index };
        let series = list_series(&names, &partition, max_versions);
        for (times, is_whole) in list_slices(today_ms) {
            if !is_whole && !partition.contains(COUNTED_PACKAGE) {
                continue;
            }
            let samples = draw_samples(&series, times, &mut rng);
            for sample in samples.iter().filter(|sample| sample.labels.value("project") == COUNTED_PACKAGE) {
                *counted_by_day.entry(sample.time_ms / 1000).or_default() += sample.value;
            }

            let serial = added.len() as u32;
            let identity = BlockIdentity {
                tenant: TenantId::anonymous(),
                count: RECORD.into(),
                interval_ms: DAY_MS,
                epoch,
                serial,
            };
            let rewrite = PartitionRewrite {
                times,
                partition: partition.clone(),
                inputs: Vec::new(),
                cleared: Default::default(),
                samples,
            };
            if let Some((mut entry, data)) = write_partition(identity, rewrite, Vec::new())? {
                store.put(&entry.name, data).await?;
                if !is_whole {
                    // A querier would otherwise join these slices further than whole ones.
                    entry.rows = BlockLayout::new(&Default::default()).joined_slice_samples;
                }
                added.push(entry);
            }
        }
    }

    let expr =
        format!(r#"sum by (project, version) (count_over_time({{service_name="downloads"}} {DOWNLOAD_PARSER} [1d]))"#);
    let expr = logql::parse(&expr)?.to_string();
    let joined_ms = today_ms - SINGLE_DAYS * DAY_MS;
    let ending_at = |time_ms: i64| added.iter().filter(move |block| block.max == time_ms);
    let manifest = serde_json::json!({
        "expr": expr,
        "series_a_day": ending_at(today_ms).map(|block| block.rows).sum::<u64>(),
        "bytes_a_day": ending_at(joined_ms).map(|block| block.bytes).sum::<u64>() / JOINED_DAYS as u64,
        "today": today_ms / 1000,
        "joined_day": joined_ms / 1000,
        "counted_by_day": counted_by_day,
    });

    let outputs = vec![CountOutput { record: RECORD.into(), labels: BTreeMap::new(), expr }];
    let definition = CountDefinition::new(DAY_MS, outputs);
    apply(&mut catalog, CountCommand::Define([(RECORD.into(), definition.clone())].into()));
    let progress = CountProgress::new(definition, unix_millis());
    let change = CountChange {
        name: RECORD.into(),
        revision: None,
        fork_count: catalog.fork_count(),
        is_last: false,
        progress,
        sources: Vec::new(),
        removed: Vec::new(),
        added,
        epoch: Some(epoch),
    };
    let reply = apply(&mut catalog, CountCommand::Commit(Box::new(change)));
    anyhow::ensure!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
    integrity::catalog_copies::save_copy(&store, &catalog).await?;
    Ok(std::fs::write(data.with_extension("json"), manifest.to_string())?)
}
