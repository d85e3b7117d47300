//! Flips single bits in journals, segments, blocks and derived objects.

use super::retention_model::TENANTS;
use super::row_formats::{page_rows, series_rows};
use super::row_model::RowNumber;
use super::run_state::LifecycleRun;
use super::workload::{RowView, read_and_check};
use crate::ingester_process::raft_folder;
use crate::simulation::Simulation;
use anyhow::Result;
use block::{PartSections, SegmentReader};
use bytes::Bytes;
use control::catalog::Catalog;
use integrity::LoadedObject;
use logs::{LineSelection, LogPartReader};
use metrics::MetricPartReader;
use model::{Signal, TimeRange};
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

/// Where the header of a journal file has the mark with which each of its records begins.
const FILE_MARK: Range<usize> = 16..24;
/// A header and the start of a payload.
const RECORD_BYTES: usize = 96;
/// About the part of a journal that is not flushed yet.
const RECENT_BYTES: u64 = 2000;

/// Flips a bit in the written part of an ingester's journal, or in a snapshot. Returns false if there is none.
pub fn flip_journal_bit(sim: &Simulation, name: &str) -> Result<bool> {
    let is_snapshot = sim.random.happens(150);
    let entries = fs::read_dir(raft_folder(sim, name).join(if is_snapshot { "snapshots" } else { "journal" }))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.retain(|path| match path.extension() {
        Some(extension) => extension == "log",
        None => is_snapshot && !path.ends_with("reserve"),
    });
    paths.sort();

    let is_recent = !is_snapshot && sim.random.happens(800);
    let Some(path) = (if is_recent { paths.last() } else { sim.random.choose(&paths) }) else { return Ok(false) };
    let data = fs::read(path)?;
    let end = if is_snapshot { data.len() } else { find_written_end(&data).min(data.len()) } as u64;
    if end == 0 {
        return Ok(false);
    }
    let offset = sim.random.in_range(if is_recent { end.saturating_sub(RECENT_BYTES)..end } else { 0..end });

    let flipped = data[offset as usize] ^ (1 << sim.random.in_range(0..8));
    fs::OpenOptions::new().write(true).open(path)?.write_all_at(&[flipped], offset)?;
    sim.trace.record_event(format!("a bit flips in byte {offset} of {}", path.strip_prefix(&*sim.folder)?.display()));
    Ok(true)
}

/// Returns about where the last record of a journal file ends.
fn find_written_end(file: &[u8]) -> usize {
    let last_mark = file.chunks(FILE_MARK.len()).rposition(|word| Some(word) == file.get(FILE_MARK));
    last_mark.map_or(0, |word| word * FILE_MARK.len() + RECORD_BYTES)
}

/// Flips a bit in one of some objects, and tells the model which rows that makes unreadable. Counts it as `kind`.
pub async fn flip_object_bit(run: &LifecycleRun, objects: Vec<(&String, Signal)>, kind: &'static str) -> Result<()> {
    let sim = &run.sim;
    let Some((name, signal)) = sim.random.choose(&objects).copied() else { return Ok(()) };
    let Some(intact) = sim.bucket.peek(name) else { return Ok(()) };
    let offset = sim.random.in_range(0..intact.len() as u64) as usize;
    let mut damaged = intact.clone();
    damaged[offset] ^= 1 << sim.random.in_range(0..8);
    let damaged = Bytes::from(damaged);

    let before = decode_rows(intact.into(), signal);
    let lost = &before - &decode_rows(damaged.clone(), signal);
    for number in &lost {
        run.model().rows[*number].is_damaged = true;
    }
    run.model().damaged_objects.insert(name.clone());
    let what = format!("a bit flips in byte {offset} of {name}; of its rows {before:?}, that damages {lost:?}");
    sim.trace.record_counted(kind, what);
    sim.bucket.overwrite(name, damaged).await?;

    // A compactor would mostly repair the object before a random read meets it.
    for tenant in TENANTS {
        read_and_check(run, &run.reader, tenant, signal, RowView::Stored).await;
    }
    Ok(())
}

/// Flips a bit in a derived object, which must cost no row.
pub async fn flip_derived_bit(run: &LifecycleRun, catalog: &Catalog) -> Result<()> {
    let sim = &run.sim;
    let names: Vec<&String> = catalog.all_derived_objects().map(|entry| &entry.name).collect();
    let Some(name) = sim.random.choose(&names).copied() else { return Ok(()) };
    let Some(mut data) = sim.bucket.peek(name) else { return Ok(()) };
    let offset = sim.random.in_range(0..data.len() as u64) as usize;
    data[offset] ^= 1 << sim.random.in_range(0..8);
    sim.trace.record_counted("bits flipped in derived objects", format!("a bit flips in byte {offset} of {name}"));
    sim.bucket.overwrite(name, data.into()).await
}

/// Returns the rows of an object that can be decoded.
fn decode_rows(data: Bytes, signal: Signal) -> BTreeSet<RowNumber> {
    let Ok(object) = SegmentReader::open(LoadedObject { name: String::new(), data }) else { return BTreeSet::new() };
    let decode = if signal == Signal::Logs { decode_lines } else { decode_samples };
    let parts = object.directory().parts.iter().filter_map(|part| object.tenant_sections(&part.tenant));
    parts.filter_map(decode).flatten().map(|(number, _)| number).collect()
}

/// Each row group is decoded completely or not at all.
fn decode_lines(part: Arc<dyn PartSections>) -> Option<Vec<(RowNumber, i64)>> {
    let reader = LogPartReader::open(part).ok()?;
    let groups = reader.estimate_rows(&reader.match_streams(&[]), TimeRange::ALL).len();
    let decode_group =
        |group| reader.pages_in_groups(&LineSelection::all(), group..group + 1).collect::<Result<Vec<_>, _>>().ok();
    let pages: Vec<_> = (0..groups).filter_map(decode_group).flatten().collect();
    Some(pages.iter().flat_map(page_rows).collect())
}

/// A tenant's part is decoded completely or not at all.
fn decode_samples(part: Arc<dyn PartSections>) -> Option<Vec<(RowNumber, i64)>> {
    let reader = MetricPartReader::open(part).ok()?;
    let series: Vec<_> = reader.select(&[], TimeRange::ALL).ok()?.collect::<Result<_, _>>().ok()?;
    Some(series.iter().flat_map(series_rows).collect())
}
