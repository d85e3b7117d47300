//! Asks a tenant's period indexes which objects and row groups a query need not read.

mod query_order;

use crate::error::QueryError;
use crate::read_control::parallel_reads::map_on_threads;
use crate::rows::tenant_rows::TenantRows;
use block::period_index::{KeyQuery, PERIOD_INDEX_KIND, PeriodIndex, PeriodIndexError};
use bytes::Bytes;
use control::catalog::{Catalog, DerivedEntry};
use model::Signal;
use query_order::order_by_rarity;
use std::collections::{HashMap, HashSet};
use std::ops::Range;

/// A lookup waits for up to ten reads in a row, so those for a week of a large tenant must all run at once.
const MAX_PARALLEL_LOOKUPS: usize = 160;
/// From this many indexes on, one of them decides the order of the lookups first. That takes three reads in a row.
const MIN_ORDERED_INDEXES: usize = 16;
/// The end of an index is read at once. It has the root and the highest keys, which every search for text needs.
const INDEX_END_BYTES: u64 = 64 << 10;
/// The directories and pages of an index of this size are fetched without the subranges around them. These are many
/// times larger, and another lookup would hardly ever need them.
const MIN_EXACTLY_READ_BYTES: u64 = 16 << 20;

/// What the indexes leave of a query's objects.
#[derive(Default)]
pub struct CandidateGroups {
    /// Has the objects whose index was read. `None` if it rules out nothing.
    groups: HashMap<String, Option<Vec<u32>>>,
    pub skipped_objects: u64,
    pub skipped_groups: u64,
}

impl CandidateGroups {
    /// Looks into all indexes of some objects at once, and ignores those that cannot be read. `new_query` is called
    /// only if the tenant has any. Blocks.
    pub fn find<'o>(
        rows: &TenantRows,
        catalog: &Catalog,
        objects: impl Iterator<Item = &'o String>,
        new_query: impl FnOnce() -> Option<KeyQuery>,
    ) -> Result<CandidateGroups, QueryError> {
        let mut candidates = CandidateGroups::default();
        let kind = if rows.signal == Signal::Logs { logs::LOG_INDEX_KIND } else { PERIOD_INDEX_KIND };
        let mut indexes = catalog.derived_objects(&rows.tenant, rows.signal, kind).peekable();
        let Some(mut query) = indexes.peek().and_then(|_| new_query()) else { return Ok(candidates) };

        // The alias of a damaged object is the name of no source, so it is read whole.
        let objects: HashSet<&String> = objects.collect();
        let indexes: Vec<_> = indexes.filter(|entry| entry.sources.iter().any(|name| objects.contains(name))).collect();
        if indexes.len() >= MIN_ORDERED_INDEXES
            && let Some(largest) = indexes.iter().max_by_key(|entry| entry.bytes)
        {
            query = order_by_rarity(query, |range| count_groups(rows, largest, range))?;
        }

        let found = map_on_threads(
            MAX_PARALLEL_LOOKUPS,
            &indexes,
            |_| true,
            |entry| {
                let wanted: Vec<bool> = entry.sources.iter().map(|name| objects.contains(name)).collect();
                let found = look_up(rows, entry, &query, &wanted);
                rows.budget.check()?;
                Ok(found.unwrap_or_else(|error| {
                    tracing::warn!(object = %entry.name, %error, "cannot use a period index; reading its sources");
                    Vec::new()
                }))
            },
        )?;

        let sources = indexes.iter().zip(found).flat_map(|(entry, flags)| entry.sources.iter().zip(flags));
        for (name, flags) in sources.filter(|(name, _)| objects.contains(name)) {
            if !flags.contains(&false) {
                candidates.groups.entry(name.clone()).or_default();
                continue;
            }
            let groups: Vec<u32> = (0..flags.len() as u32).filter(|group| flags[*group as usize]).collect();
            candidates.skipped_objects += u64::from(groups.is_empty());
            candidates.skipped_groups += (flags.len() - groups.len()) as u64;
            candidates.groups.insert(name.clone(), Some(groups));
        }
        Ok(candidates)
    }

    pub fn has_object(&self, name: &str) -> bool {
        self.groups_of(name).is_none_or(|groups| !groups.is_empty())
    }

    /// Returns the row groups of an object in ascending order, or `None` for all.
    pub fn groups_of(&self, name: &str) -> Option<&[u32]> {
        self.groups.get(name)?.as_deref()
    }

    pub fn is_looked_up(&self, name: &str) -> bool {
        self.groups.contains_key(name)
    }
}

/// Returns how many row groups of an index meet a condition. Without an answer, that is the highest number.
fn count_groups(rows: &TenantRows, entry: &DerivedEntry, query: &KeyQuery) -> Result<usize, QueryError> {
    let found = look_up(rows, entry, query, &vec![true; entry.sources.len()]);
    rows.budget.check()?;
    // The lookup of the whole query meets the error too, and logs it.
    let Ok(flags) = found else { return Ok(usize::MAX) };
    Ok(flags.iter().flatten().filter(|is_kept| **is_kept).count())
}

fn look_up(
    rows: &TenantRows,
    entry: &DerivedEntry,
    query: &KeyQuery,
    wanted_sources: &[bool],
) -> Result<Vec<Vec<bool>>, PeriodIndexError> {
    let end_start = entry.bytes.saturating_sub(INDEX_END_BYTES);
    let end = read_range(rows, entry, end_start..entry.bytes)?;

    let index = PeriodIndex::open(entry.bytes, |range| {
        rows.budget.count_read(range.end - range.start);
        if range.start < end_start {
            return read_range(rows, entry, range);
        }
        Ok(end.slice((range.start - end_start) as usize..(range.end - end_start) as usize))
    })?;
    index.find_groups(query, wanted_sources)
}

fn read_range(rows: &TenantRows, entry: &DerivedEntry, range: Range<u64>) -> Result<Bytes, PeriodIndexError> {
    rows.budget.check().map_err(std::io::Error::other)?;
    // Opened for each read, so that nearby reads start no readahead.
    let object = rows.backends.object_readers.open_derived(entry, &rows.budget);
    let bytes = if entry.bytes < MIN_EXACTLY_READ_BYTES { object.read(range) } else { object.read_exactly(range) };
    Ok(bytes?)
}
