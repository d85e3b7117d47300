//! Continues the shards of a catalog with the segments that it does not know. Their names say which log entries they hold.

use crate::error::IntegrityError;
use crate::segment_entry::segment_entry;
use crate::stored_directory::read_directories;
use block::{ContainerDirectory, ContainerMeta};
use control::catalog::{Catalog, CatalogCommand, CatalogGap, GapKind, LogRange, SKIPPED_ENTRIES, SegmentEntry};
use model::ShardId;
use model::clock::unix_millis;
use objects::{ListedObject, ObjectStorage};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::time::UNIX_EPOCH;

/// How far the time of a row can be after its flush: the default of `limits.creation_grace`.
const FUTURE_ROWS_MILLIS: i64 = 10 * 60_000;

struct LaterSegment {
    name: String,
    entries: LogRange,
    written_millis: i64,
    /// `None` if its directory is damaged.
    entry: Option<SegmentEntry>,
}

/// Segments of which each begins where the one before ended.
#[derive(Clone, Copy)]
struct SegmentChain<'a> {
    first: &'a LaterSegment,
    end: u64,
    damaged: usize,
}

/// Returns commands that account for all log entries in later segments. `known_ends` has further log indexes up to which
/// shards are known to have been flushed.
pub(super) async fn continue_shards(
    store: &ObjectStorage,
    catalog: &Catalog,
    listed: &[ListedObject],
    known_ends: &BTreeMap<ShardId, u64>,
) -> Result<Vec<CatalogCommand>, IntegrityError> {
    // A segment that begins earlier is in the catalog, has been replaced, or has lost against another leader's flush.
    let is_later = |entries: LogRange| catalog.shard(entries.shard).through <= entries.after;
    let mut by_shard = BTreeMap::from_iter(known_ends.keys().map(|shard| (*shard, Vec::new())));
    for segment in read_segments(store, catalog, listed, is_later).await? {
        by_shard.entry(segment.entries.shard).or_default().push(segment);
    }

    let mut commands = Vec::new();
    for (shard, segments) in by_shard {
        let ends = segments.iter().map(|segment| segment.entries.through).chain(known_ends.get(&shard).copied());
        let entries = LogRange { shard, after: catalog.shard(shard).through, through: ends.max().unwrap_or(0) };
        commands.extend(cover_entries(entries, &segments));
    }
    Ok(commands)
}

/// Returns the readable segments of a catalog's histories that fit into its gaps. No two have an entry in common.
pub async fn find_returned_segments(
    store: &ObjectStorage,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<Vec<SegmentEntry>, IntegrityError> {
    let is_own = |object: &&ListedObject| !catalog.contains(&object.name) && catalog.has_history_of(&object.name);
    let own = Vec::from_iter(listed.iter().filter(is_own).cloned());

    let mut by_shard: BTreeMap<ShardId, Vec<LaterSegment>> = BTreeMap::new();
    for segment in read_segments(store, catalog, &own, |entries| catalog.gap_around(entries).is_some()).await? {
        by_shard.entry(segment.entries.shard).or_default().push(segment);
    }

    let mut returned = Vec::new();
    for (shard, segments) in by_shard {
        for command in cover_entries(LogRange { shard, after: 0, through: u64::MAX }, &segments) {
            if let CatalogCommand::Add { segment } = command {
                returned.push(segment);
            }
        }
    }
    Ok(returned)
}

async fn read_segments(
    store: &ObjectStorage,
    catalog: &Catalog,
    listed: &[ListedObject],
    is_wanted: impl Fn(LogRange) -> bool,
) -> Result<Vec<LaterSegment>, IntegrityError> {
    // Their log indexes are those of another history.
    let unlisted = catalog.gaps().filter(|gap| matches!(gap.kind, GapKind::UnlistedSegment { .. }));
    let foreign: HashSet<&String> = unlisted.map(|gap| &gap.name).chain(catalog.discarded_objects()).collect();

    let mut objects = Vec::new();
    let mut ranges = Vec::new();
    for object in listed {
        if let Some(entries) = LogRange::of_segment(&object.name)
            && entries.after < entries.through
            && is_wanted(entries)
            && !foreign.contains(&object.name)
        {
            objects.push(object);
            ranges.push(entries);
        }
    }

    let directories = read_directories(store, &objects).await?;
    let mut segments = Vec::new();
    for ((object, entries), directory) in objects.into_iter().zip(ranges).zip(directories) {
        segments.push(LaterSegment {
            name: object.name.clone(),
            entries,
            written_millis: object.modified.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64,
            entry: directory.and_then(|directory| to_segment_entry(&directory, object)),
        });
    }
    Ok(segments)
}

fn to_segment_entry(directory: &ContainerDirectory, object: &ListedObject) -> Option<SegmentEntry> {
    match &directory.meta {
        ContainerMeta::Segment(meta) => Some(segment_entry(meta, directory, object.bytes)),
        ContainerMeta::Block(_) => None,
    }
}

fn cover_entries(mut rest: LogRange, segments: &[LaterSegment]) -> Vec<CatalogCommand> {
    let chains = find_best_chains(segments);
    let mut commands = Vec::new();
    while rest.after < rest.through {
        let next = chains.range(rest.after..).next().map(|(_, chain)| chain.first);
        match next {
            Some(segment) if segment.entries.after == rest.after => {
                commands.push(place_segment(segment));
                rest.after = segment.entries.through;
            }
            _ => {
                let through = next.map_or(rest.through, |segment| segment.entries.after);
                commands.push(CatalogCommand::OpenGap { gap: gap_before(LogRange { through, ..rest }, next) });
                rest.after = through;
            }
        }
    }
    commands
}

/// Returns the best chain from each log index at which a segment begins. Two leaders can have written overlapping
/// segments. Their logs were the same, so the chain that reaches furthest is best, and then that with the least damage.
fn find_best_chains(segments: &[LaterSegment]) -> BTreeMap<u64, SegmentChain<'_>> {
    let mut last_first = Vec::from_iter(segments);
    last_first.sort_by_key(|segment| Reverse((segment.entries.after, segment.entries.through)));

    let rank = |chain: &SegmentChain<'_>| (chain.end, Reverse(chain.damaged));
    let mut chains: BTreeMap<u64, SegmentChain<'_>> = BTreeMap::new();
    for first in last_first {
        let LogRange { after, through, .. } = first.entries;
        let (end, damaged) = chains.get(&through).map_or((through, 0), |rest| (rest.end, rest.damaged));
        let chain = SegmentChain { first, end, damaged: damaged + usize::from(first.entry.is_none()) };
        if chains.get(&after).is_none_or(|best| rank(best) < rank(&chain)) {
            chains.insert(after, chain);
        }
    }
    chains
}

fn place_segment(segment: &LaterSegment) -> CatalogCommand {
    if let Some(entry) = &segment.entry {
        return CatalogCommand::Add { segment: entry.clone() };
    }
    let kind = GapKind::DamagedSegment(segment.entries);
    let max = latest_row_time(segment.entries.shard, segment.written_millis);
    CatalogCommand::OpenGap { gap: CatalogGap { name: segment.name.clone(), kind, min: i64::MIN, max } }
}

fn gap_before(entries: LogRange, next: Option<&LaterSegment>) -> CatalogGap {
    // An earlier rebuild has skipped them, after the copy was written.
    if next.is_some() && entries.through.is_multiple_of(SKIPPED_ENTRIES) {
        return CatalogGap::skipped(entries);
    }
    let flushed_by_millis = next.map_or_else(unix_millis, |segment| segment.written_millis);
    CatalogGap::missing(entries, latest_row_time(entries.shard, flushed_by_millis))
}

/// Returns the latest time, in the signal's unit, of rows that had arrived by `flushed_millis`.
pub fn latest_row_time(shard: ShardId, flushed_millis: i64) -> i64 {
    (flushed_millis + FUTURE_ROWS_MILLIS).saturating_mul(shard.signal.units_per_milli())
}
