//! Assigns row groups of log objects to threads and to other queriers. Lines are evaluated individually, so any of them
//! can read any row group.

use crate::error::QueryError;
use crate::log_rows::detected_levels;
use crate::log_rows::duplicate_rows::{self, RangeWithDuplicates};
use crate::log_rows::partial_cache::{PartialCache, PartialSlot};
use crate::log_rows::visible_rows::{self, VisibleRows};
use crate::object_cache::object_readers::in_object;
use crate::result_cache::CachedPartial;
use delete_filter::HiddenRows;
use eval::source::{PageIter, PartialEvent, RowBatch, RowProducer, RowSink, SourceError};
use logs::{LineSelection, LogPartReader};
use model::{TimeGrid, TimeRange};
use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use stored_logs::templated_rows;
use tenancy::TenantLimits;

/// Merging this many bytes of a partial result takes about as long as reading a row.
const PARTIAL_BYTES_PER_ROW: u64 = 16;

/// How many ranges of remote objects are prefetched at once.
const READAHEAD_RANGES: usize = 3;

/// Consecutive row groups of an object.
#[derive(Clone)]
pub struct RowGroupRange<R = LogPartReader> {
    pub name: Arc<str>,
    pub reader: R,
    /// The index of the first row group, and how many rows the query may select in each.
    pub first_group: usize,
    pub group_rows: Vec<u64>,
    /// For each stream of the object, whether the query selects it.
    pub selected_streams: Arc<[bool]>,
}

/// How the rows of row groups are returned.
#[derive(Clone)]
pub struct RowGroupView {
    pub selection: LineSelection,
    pub hidden: Arc<HiddenRows>,
    /// Whether rows that are stored as templates are returned as such.
    pub as_templates: bool,
    /// See [`eval::source::LogSelection::ticks`].
    pub time_grid: TimeGrid,
    /// The limits with the settings for level detection, if each line needs a level.
    pub level_limits: Option<Arc<TenantLimits>>,
    pub partials: Option<PartialCache>,
    /// With fewer rows for each, no further thread is used.
    pub rows_per_thread: u64,
}

/// The selected rows of some row groups within a time range.
pub struct RowGroupScan {
    pub row_groups: RowGroupRange,
    pub range: TimeRange,
    pub time_grid: TimeGrid,
}

/// What a thread passes to the engine next.
pub enum ScanStep {
    Read(RowGroupScan),
    /// Reads rows, and caches the partial result that the engine computes from them.
    Record(RowGroupScan, PartialSlot),
    /// See [`PartialEvent::Reuse`].
    Reuse {
        partial: Arc<CachedPartial>,
        within: TimeRange,
    },
}

impl ScanStep {
    /// Estimates the work in rows.
    fn cost(&self) -> u64 {
        match self {
            ScanStep::Read(scan) | ScanStep::Record(scan, _) => scan.row_groups.row_count(),
            ScanStep::Reuse { partial, .. } => partial.encoded.len() as u64 / PARTIAL_BYTES_PER_ROW,
        }
    }
}

impl RowGroupRange {
    /// Returns the row groups of an object that may have selected rows, or `None` if there are none.
    pub fn select(name: &str, reader: LogPartReader, selection: &LineSelection) -> Option<RowGroupRange> {
        let selected_streams: Arc<[bool]> = reader.match_streams(&selection.matchers).into();
        let rows = reader.estimate_rows(&selected_streams, selection.range);
        let first_group = rows.iter().position(|rows| *rows > 0)?;
        let end = rows.iter().rposition(|rows| *rows > 0)? + 1;
        Some(RowGroupRange {
            name: name.into(),
            reader,
            first_group,
            group_rows: rows[first_group..end].to_vec(),
            selected_streams,
        })
    }

    /// Returns the pages of the selected streams. Ignores `selection.matchers`.
    fn pages(&self, selection: &LineSelection) -> logs::LogPageIter {
        self.reader.pages_of_streams(self.selected_streams.clone(), selection, self.groups())
    }
}

impl<R: Clone> RowGroupRange<R> {
    pub fn groups(&self) -> Range<usize> {
        self.first_group..self.first_group + self.group_rows.len()
    }

    pub fn row_count(&self) -> u64 {
        self.group_rows.iter().sum()
    }

    /// Returns the part of it within some row groups.
    pub fn intersect_groups(&self, groups: Range<usize>) -> Option<RowGroupRange<R>> {
        let from = groups.start.max(self.groups().start);
        let until = groups.end.min(self.groups().end);
        (from < until).then(|| self.subrange(from - self.first_group..until - self.first_group))
    }

    fn subrange(&self, groups: Range<usize>) -> RowGroupRange<R> {
        RowGroupRange {
            first_group: self.first_group + groups.start,
            group_rows: self.group_rows[groups].to_vec(),
            ..self.clone()
        }
    }
}

/// Assigns ranges to `ways` parts with up to `most` rows and one row group each. A range goes to the part that
/// `prefers` returns while that has room, and otherwise to the smallest part. The rest of a range, and ranges without a
/// preference, go to the first part with room. Without preferences, the parts are therefore consecutive.
pub fn assign_row_groups<R: Clone>(
    pieces: Vec<RowGroupRange<R>>,
    ways: usize,
    max_rows: u64,
    prefers: impl Fn(&str) -> Option<usize>,
) -> Vec<Vec<RowGroupRange<R>>> {
    let mut parts: Vec<(u64, Vec<RowGroupRange<R>>)> = vec![(0, Vec::new()); ways.max(1)];
    for piece in pieces {
        let mut way = prefers(&piece.name).filter(|way| *way < ways);
        let mut from = 0;
        while from < piece.group_rows.len() {
            let least = || (0..parts.len()).min_by_key(|way| parts[*way].0);
            // Most of a row group must fit. Otherwise one part could get two row groups and another none.
            let has_room = |weight: u64, group: usize| weight == 0 || weight + piece.group_rows[group] / 2 < max_rows;
            let fits = |way: &usize| has_room(parts[*way].0, from);
            let target = match way.take() {
                Some(way) => Some(way).filter(fits).or_else(least),
                None => (0..parts.len()).find(fits).or_else(least),
            };
            let target = target.unwrap_or(0);
            let (weight, part) = &mut parts[target];
            let mut until = from;
            while until < piece.group_rows.len() && (until == from || has_room(*weight, until)) {
                *weight += piece.group_rows[until];
                until += 1;
            }
            part.push(piece.subrange(from..until));
            from = until;
        }
    }
    parts.into_iter().map(|(_, part)| part).collect()
}

/// Returns pages with the object's name in their errors.
pub fn name_object_in_errors<'a>(name: &str, pages: logs::LogPageIter) -> PageIter<'a> {
    let name: Arc<str> = name.into();
    Box::new(pages.map(move |page| page.map_err(|error| in_object(&name)(error).into())))
}

/// Opens the pages of ranges a few ranges ahead, and starts prefetching for them.
struct PrefetchedRanges<I> {
    waiting: I,
    started: VecDeque<(Arc<str>, logs::LogPageIter)>,
}

impl<I: Iterator<Item = (Arc<str>, logs::LogPageIter)>> Iterator for PrefetchedRanges<I> {
    type Item = Result<(Arc<str>, logs::LogPageIter), QueryError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.started.len() <= READAHEAD_RANGES
            && let Some((name, mut pages)) = self.waiting.next()
        {
            if let Err(error) = pages.start_prefetch() {
                return Some(Err(in_object(&name)(error)));
            }
            self.started.push_back((name, pages));
        }
        self.started.pop_front().map(Ok)
    }
}

/// Divides ranges between up to `ways` threads.
pub fn split_into_producers<'a>(pieces: Vec<RowGroupRange>, ways: usize, view: &RowGroupView) -> Vec<RowProducer<'a>> {
    let useful_ways = |rows: u64| (ways as u64).min(rows / view.rows_per_thread).max(1);
    let total: u64 = pieces.iter().map(RowGroupRange::row_count).sum();
    let ways = useful_ways(total);
    let Some(partials) = &view.partials else {
        let parts = assign_row_groups(pieces, ways as usize, total.div_ceil(ways), |_| None);
        return parts.into_iter().filter(|part| !part.is_empty()).map(|part| view.row_producer(part)).collect();
    };
    let steps = partials.plan(&pieces, view.selection.range, ways as usize);
    let total: u64 = steps.iter().map(ScanStep::cost).sum();
    let ways = useful_ways(total);
    let mut parts: Vec<Vec<ScanStep>> = (0..ways).map(|_| Vec::new()).collect();
    let mut before = 0;
    for step in steps {
        // A step goes to the thread whose share has its middle.
        let way = (before + step.cost() / 2) * ways / (total + 1);
        before += step.cost();
        parts[way as usize].push(step);
    }
    parts.into_iter().filter(|part| !part.is_empty()).map(|part| view.step_producer(part)).collect()
}

impl RowGroupView {
    /// Removes hidden rows from pages and adds levels.
    pub fn filter_pages<'a>(&self, pages: PageIter<'a>) -> PageIter<'a> {
        let shown = visible_rows::filter_pages(self.hidden.clone(), pages);
        match &self.level_limits {
            Some(limits) => detected_levels::add_to_pages(shown, limits.clone()),
            None => shown,
        }
    }

    /// Returns the rows of ranges as lines.
    pub fn line_pages<'a>(&self, pieces: Vec<RowGroupRange>) -> PageIter<'a> {
        let selection = self.selection.clone();
        let waiting = pieces.into_iter().map(move |piece| (piece.name.clone(), piece.pages(&selection)));
        let pages = PrefetchedRanges { waiting, started: VecDeque::new() }.flat_map(|next| -> PageIter<'a> {
            match next {
                Ok((name, pages)) => name_object_in_errors(&name, pages),
                Err(error) => Box::new(std::iter::once(Err(error.into()))),
            }
        });
        self.filter_pages(Box::new(pages))
    }

    /// Returns the rows of row groups as lines, without those that other row groups have too.
    pub fn deduplicated_pages<'a>(&self, repeated: Vec<RangeWithDuplicates>) -> PageIter<'a> {
        let selection = LineSelection { needs_lines: true, ..self.selection.clone() };
        let pages = repeated.into_iter().flat_map(move |RangeWithDuplicates { row_groups, duplicates }| {
            let pages = row_groups.pages(&selection);
            duplicate_rows::remove_rows_from_pages(duplicates, name_object_in_errors(&row_groups.name, pages))
        });
        self.filter_pages(Box::new(pages))
    }

    pub fn row_producer<'a>(&self, pieces: Vec<RowGroupRange>) -> RowProducer<'a> {
        let scan = |row_groups| RowGroupScan { row_groups, range: self.selection.range, time_grid: self.time_grid };
        self.step_producer(pieces.into_iter().map(scan).map(ScanStep::Read).collect())
    }

    fn step_producer<'a>(&self, steps: Vec<ScanStep>) -> RowProducer<'a> {
        let view = self.clone();
        Box::new(move |take| {
            let scans = steps.iter().filter_map(|step| match step {
                ScanStep::Read(scan) | ScanStep::Record(scan, _) => Some(scan),
                ScanStep::Reuse { .. } => None,
            });
            let waiting = scans.map(|scan| (scan.row_groups.name.clone(), view.open_scan(scan)));
            let mut opened = (0..).zip(PrefetchedRanges { waiting, started: VecDeque::new() });
            let mut read = |scan: &RowGroupScan, take: RowSink<'_>| match opened.next() {
                Some((number, next)) => view.produce_scan(scan, next?.1, number, take),
                None => Ok(ControlFlow::Continue(())),
            };
            for step in &steps {
                let continues = match step {
                    ScanStep::Read(scan) => read(scan, take)?.is_continue(),
                    ScanStep::Reuse { partial, within } => {
                        take(RowBatch::Partial(PartialEvent::Reuse { partial: &partial.encoded, within: *within }))
                            .is_continue()
                    }
                    ScanStep::Record(scan, slot) => {
                        let mut encoded = None;
                        let continues = take(RowBatch::Partial(PartialEvent::Begin)).is_continue()
                            && read(scan, take)?.is_continue()
                            && take(RowBatch::Partial(PartialEvent::End(&mut encoded))).is_continue();
                        encoded.into_iter().for_each(|encoded| slot.fill(encoded));
                        continues
                    }
                };
                if !continues {
                    break;
                }
            }
            Ok(())
        })
    }

    /// Returns the grid to which times are rounded, or `None` if rows are returned as whole lines.
    fn stored_rows_grid(&self, scan: &RowGroupScan) -> Option<TimeGrid> {
        // Rows are hidden individually, so counts per tick cannot be used.
        let time_grid = if self.hidden.is_empty() { scan.time_grid } else { TimeGrid::ALL };
        (self.level_limits.is_none() && (self.as_templates || time_grid != TimeGrid::ALL)).then_some(time_grid)
    }

    fn open_scan(&self, scan: &RowGroupScan) -> logs::LogPageIter {
        let pages = scan.row_groups.pages(&LineSelection { range: scan.range, ..self.selection.clone() });
        match self.stored_rows_grid(scan) {
            Some(time_grid) => pages.with_time_grid(time_grid),
            None => pages,
        }
    }

    /// Passes the rows of a scan to `take`. `number` distinguishes the scans of a thread.
    fn produce_scan(
        &self,
        scan: &RowGroupScan,
        pages: logs::LogPageIter,
        number: u32,
        take: RowSink<'_>,
    ) -> Result<ControlFlow<()>, SourceError> {
        let name = &scan.row_groups.name;
        if self.stored_rows_grid(scan).is_none() {
            for page in self.filter_pages(name_object_in_errors(name, pages)) {
                if take(RowBatch::Lines(page?)).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            return Ok(ControlFlow::Continue(()));
        }
        let mut shown = VisibleRows::new(self.hidden.clone(), take);
        let flow = templated_rows::produce_rows(pages, number, &mut |rows| shown.take(rows));
        shown.ended()?;
        Ok(flow.map_err(in_object(name))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn test_ranges(all: &[&[u64]]) -> Vec<RowGroupRange<()>> {
        let piece = |(name, rows): (usize, &&[u64])| RowGroupRange {
            name: name.to_string().into(),
            reader: (),
            first_group: 2,
            group_rows: rows.to_vec(),
            selected_streams: Arc::default(),
        };
        all.iter().enumerate().map(piece).collect()
    }

    /// Returns the names and row groups of ranges.
    fn range_names(parts: &[Vec<RowGroupRange<()>>]) -> Vec<Vec<(&str, Range<usize>)>> {
        parts.iter().map(|part| part.iter().map(|piece| (&*piece.name, piece.groups())).collect()).collect()
    }

    #[test]
    fn without_preferences_parts_are_consecutive() {
        let parts = assign_row_groups(test_ranges(&[&[5, 5], &[5], &[5, 0, 5]]), 2, 13, |_| None);
        assert_eq!(range_names(&parts), [vec![("0", 2..4), ("1", 2..3)], vec![("2", 2..5)]]);
        let parts = assign_row_groups(test_ranges(&[&[1; 6]]), 3, 2, |_| None);
        assert_eq!(range_names(&parts), [vec![("0", 2..4)], vec![("0", 4..6)], vec![("0", 6..8)]]);
    }

    #[test]
    fn a_range_goes_to_the_preferred_part_while_it_has_room() {
        let owner = |name: &str| Some(usize::from(name != "0"));
        let parts = assign_row_groups(test_ranges(&[&[5], &[5], &[5, 5, 5]]), 2, 13, owner);
        assert_eq!(range_names(&parts), [vec![("0", 2..3), ("2", 4..5)], vec![("1", 2..3), ("2", 2..4)]]);
        // A part that is preferred for all ranges does not get all of them.
        let parts = assign_row_groups(test_ranges(&[&[36], &[28]]), 2, 40, |_| Some(0));
        assert_eq!(range_names(&parts), [vec![("0", 2..3)], vec![("1", 2..3)]]);
        let parts = assign_row_groups(test_ranges(&[&[38, 26]]), 2, 40, |_| Some(0));
        assert_eq!(range_names(&parts), [vec![("0", 2..3)], vec![("0", 3..4)]]);
        // The preferred part does not exist.
        assert_eq!(
            range_names(&assign_row_groups(test_ranges(&[&[5]]), 2, 13, |_| Some(7))),
            [vec![("0", 2..3)], vec![]]
        );
    }

    #[test]
    fn a_range_is_intersected_with_row_groups() {
        let [piece] = &test_ranges(&[&[1, 2, 3]])[..] else { panic!("one") };
        let within = |groups| piece.intersect_groups(groups).map(|piece| (piece.groups(), piece.row_count()));
        assert_eq!(within(0..100), Some((2..5, 6)));
        assert_eq!(within(3..4), Some((3..4, 2)));
        assert_eq!(within(0..2), None);
        assert_eq!(within(Range { start: 4, end: 3 }), None);
    }

    proptest! {
        #[test]
        fn each_row_group_is_assigned_once(
            all in prop::collection::vec(prop::collection::vec(0..100u64, 1..8), 0..12),
            ways in 1..6usize,
            most in 0..400u64,
            owner in 0..9usize,
        ) {
            let rows: Vec<&[u64]> = all.iter().map(Vec::as_slice).collect();
            let parts = assign_row_groups(test_ranges(&rows), ways, most, |name| (owner < 8).then(|| name.len() + owner));
            prop_assert_eq!(parts.len(), ways);
            let mut dealt: Vec<(usize, usize)> = Vec::new();
            for piece in parts.iter().flatten() {
                let name: usize = piece.name.parse().expect("a number");
                prop_assert_eq!(&piece.group_rows[..], &all[name][piece.first_group - 2..][..piece.group_rows.len()]);
                dealt.extend(piece.groups().map(|group| (name, group - 2)));
            }
            dealt.sort_unstable();
            let every: Vec<_> = all.iter().enumerate().flat_map(|(name, rows)| (0..rows.len()).map(move |at| (name, at))).collect();
            prop_assert_eq!(dealt, every);
            let total: u64 = all.iter().flatten().sum();
            if most * ways as u64 >= total {
                let weights = parts.iter().map(|part| part.iter().map(RowGroupRange::row_count).sum::<u64>());
                prop_assert!(weights.max() <= Some(most + 99), "{:?}", parts.len());
            }
        }
    }
}
