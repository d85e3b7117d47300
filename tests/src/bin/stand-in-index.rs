//! Writes a period index as large as that of many blocks of logs, for `loadtest/logs/scale.py`.
//!
//! Each row group has as many ids as one of a real block, but random ones. Each other key of that block is in the same
//! share of the row groups, which are chosen at random.

use anyhow::Context;
use block::SegmentReader;
use block::period_index::{PeriodIndexWriter, Posting};
use clap::Parser;
use loadtest::seed::SeededRng;
use logs::LogPartReader;
use objects::{ObjectStorage, ObjectStorageSettings};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::PathBuf;

/// The keys of ids are below this (`logs::search_keys`).
const ID_KEYS: u64 = 1 << 40;

#[derive(Parser)]
struct StandInArgs {
    /// The folder of objects.
    #[arg(long)]
    objects: PathBuf,
    /// The name of the real block.
    #[arg(long)]
    block: String,
    /// The number of blocks that the index describes.
    #[arg(long)]
    sources: usize,
    /// The lines of each.
    #[arg(long)]
    source_rows: u64,
    #[arg(long)]
    out: PathBuf,
}

#[derive(Default)]
struct KeyCounts {
    ids: u64,
    /// The number of row groups that have each other key.
    others: BTreeMap<u64, u32>,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args = StandInArgs::parse();
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), &args.objects)?;
    let object = store.object(&args.block);
    tokio::task::spawn_blocking(move || write_index(&SegmentReader::open(object)?, &args)).await?
}

fn write_index(sample: &SegmentReader, args: &StandInArgs) -> anyhow::Result<()> {
    let part = sample.directory().parts.first().and_then(|part| sample.tenant_sections(&part.tenant));
    let reader = LogPartReader::open(part.context("the block has no rows")?)?;
    let counts = count_keys(&reader)?;
    let sample_groups = reader.group_count() as f64;
    let source_groups = (sample_groups * args.source_rows as f64 / reader.rows() as f64).round().max(1.0) as usize;
    let groups = (source_groups * args.sources) as u64;

    let mut out = BufWriter::new(File::create(&args.out)?);
    let mut writer = PeriodIndexWriter::new(&mut out)?;
    let mut rng = SeededRng::new(&[groups]);
    let ids = counts.ids as f64 / sample_groups * groups as f64;
    for key in draw_ascending(ID_KEYS, ids / ID_KEYS as f64, rng.next_u64()) {
        writer.add(Posting { key, group: rng.below(groups) as u32 })?;
    }
    for (key, count) in counts.others {
        for group in draw_ascending(groups, f64::from(count) / sample_groups, rng.next_u64()) {
            writer.add(Posting { key, group: group as u32 })?;
        }
    }

    writer.finish(&vec![source_groups; args.sources])?;
    Ok(out.flush()?)
}

fn count_keys(reader: &LogPartReader) -> anyhow::Result<KeyCounts> {
    let mut counts = KeyCounts::default();
    for group in 0..reader.group_count() {
        for key in reader.period_keys(group)? {
            if key < ID_KEYS {
                counts.ids += 1;
            } else {
                *counts.others.entry(key).or_default() += 1;
            }
        }
    }
    Ok(counts)
}

/// Returns each number below `end` with this probability. The gaps have a geometric distribution.
fn draw_ascending(end: u64, probability: f64, seed: u64) -> impl Iterator<Item = u64> {
    let mut rng = SeededRng::new(&[seed]);
    let log_of_miss = (-probability).ln_1p();
    let mut next = 0u64;
    std::iter::from_fn(move || {
        let gap = (1.0 - rng.next_fraction()).ln() / log_of_miss;
        let drawn = next.saturating_add(gap as u64);
        next = drawn.saturating_add(1);
        (drawn < end).then_some(drawn)
    })
}
