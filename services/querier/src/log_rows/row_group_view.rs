//! Reads row groups for the LogQL engine: as lines, as columns, as counts, or as cached partial results.

use crate::error::{QueryError, in_object};
use crate::log_rows::detected_levels;
use crate::log_rows::duplicate_rows::{self, RangeWithDuplicates};
use crate::log_rows::partial_cache::{PartialCache, RowGroupScan, ScanStep};
use crate::log_rows::row_group_ranges::{RowGroupRange, assign_row_groups, divide_by_weight, name_object_in_errors};
use crate::log_rows::visible_rows;
use crate::result_cache::ResultCache;
use delete_filter::HiddenRows;
use eval::source::{PageIter, PartialEvent, PartialSpec, RowBatch, RowProducer, RowSink, SourceError};
use logs::LineSelection;
use model::{TenantId, TimeGrid, TimeRange};
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;
use stored_logs::row_batches::produce_rows;
use tenancy::TenantLimits;

/// How many ranges of remote objects are prefetched at once.
const READAHEAD_RANGES: usize = 3;

/// How the rows of row groups are returned.
#[derive(Clone)]
pub struct RowGroupView {
    pub selection: LineSelection,
    pub hidden: Arc<HiddenRows>,
    /// See [`eval::source::LogSelection::time_grid`].
    pub time_grid: TimeGrid,
    /// The limits with the settings for level detection, if each line needs a level.
    pub level_limits: Option<Arc<TenantLimits>>,
    pub partials: Option<PartialCache>,
    /// With fewer rows for each, no further thread is used.
    pub rows_per_thread: u64,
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
pub fn split_into_producers<'a>(
    group_ranges: Vec<RowGroupRange>,
    ways: usize,
    view: &RowGroupView,
) -> Vec<RowProducer<'a>> {
    let useful_ways = |rows: u64| (ways as u64).min(rows / view.rows_per_thread).max(1);
    let total: u64 = group_ranges.iter().map(RowGroupRange::row_count).sum();
    let ways = useful_ways(total);
    let Some(partials) = &view.partials else {
        let parts = assign_row_groups(group_ranges, ways as usize, total.div_ceil(ways), |_| None);
        return parts.into_iter().filter(|part| !part.is_empty()).map(|part| view.row_producer(part)).collect();
    };
    let steps = partials.plan(&group_ranges, view.selection.range, ways as usize);
    let total: u64 = steps.iter().map(ScanStep::cost).sum();
    let parts = divide_by_weight(steps, useful_ways(total) as usize, |step| step.cost().into());
    parts.into_iter().filter(|part| !part.is_empty()).map(|part| view.step_producer(part)).collect()
}

impl RowGroupView {
    /// Uses cached partial results, if the query allows that and no selected row is hidden.
    pub fn with_partial_cache(
        self,
        results: Option<&Arc<ResultCache>>,
        tenant: &TenantId,
        spec: Option<&PartialSpec>,
    ) -> RowGroupView {
        let is_complete = !self.hidden.may_hide_selection(&self.selection.matchers);
        let partials = results.zip(spec).filter(|_| is_complete).map(|(results, spec)| {
            let discover = self.level_limits.as_ref().map(|limits| &limits.discover);
            PartialCache::new(results.clone(), tenant, spec, discover)
        });
        RowGroupView { partials, ..self }
    }

    pub fn within(&self, range: TimeRange) -> RowGroupView {
        let mut view = self.clone();
        view.selection.range = view.selection.range.intersect(range);
        view
    }

    /// Removes hidden rows from pages and adds levels.
    pub fn filter_pages<'a>(&self, pages: PageIter<'a>) -> PageIter<'a> {
        let shown = visible_rows::filter_pages(self.hidden.clone(), pages);
        match &self.level_limits {
            Some(limits) => detected_levels::add_to_pages(shown, limits.clone()),
            None => shown,
        }
    }

    /// Returns the rows of ranges as lines.
    pub fn line_pages<'a>(&self, group_ranges: Vec<RowGroupRange>) -> PageIter<'a> {
        let selection = self.selection.clone();
        let waiting =
            group_ranges.into_iter().map(move |group_range| (group_range.name.clone(), group_range.pages(&selection)));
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

    pub fn row_producer<'a>(&self, group_ranges: Vec<RowGroupRange>) -> RowProducer<'a> {
        let scan = |row_groups| RowGroupScan { row_groups, range: self.selection.range, time_grid: self.time_grid };
        self.step_producer(group_ranges.into_iter().map(scan).map(ScanStep::Read).collect())
    }

    fn step_producer<'a>(&self, steps: Vec<ScanStep>) -> RowProducer<'a> {
        let view = self.clone();
        Box::new(move |take| {
            let scans = steps.iter().filter_map(|step| match step {
                ScanStep::Read(scan) | ScanStep::Record(scan, _) => Some(scan),
                ScanStep::Reuse { .. } => None,
            });
            let waiting = scans.map(|scan| (scan.row_groups.name.clone(), view.open_scan(scan)));
            let mut opened = PrefetchedRanges { waiting, started: VecDeque::new() };
            let mut read = |scan: &RowGroupScan, take: RowSink<'_>| match opened.next() {
                Some(next) => view.produce_scan(scan, next?.1, take),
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

    fn open_scan(&self, scan: &RowGroupScan) -> logs::LogPageIter {
        // Rows are hidden individually, so counts per tick cannot be used.
        let time_grid = if self.hidden.is_empty() { scan.time_grid } else { TimeGrid::ALL };
        scan.row_groups.pages(&LineSelection { range: scan.range, ..self.selection.clone() }).with_time_grid(time_grid)
    }

    fn produce_scan(
        &self,
        scan: &RowGroupScan,
        pages: logs::LogPageIter,
        take: RowSink<'_>,
    ) -> Result<ControlFlow<()>, SourceError> {
        let name = &scan.row_groups.name;
        let flow = produce_rows(pages, &mut |rows| visible_rows::pass_visible(&self.hidden, rows, take));
        Ok(flow.map_err(in_object(name))?)
    }
}
