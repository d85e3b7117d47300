//! Reads the units of one thread, a few ahead of the engine.

use crate::error::QueryError;
use crate::log_execution::read_observers::{ReadObservers, UnitPlace};
use crate::log_plan::opening::open_objects;
use crate::log_plan::partial_cache::use_cached_results;
use crate::log_plan::placement::divide_between_threads;
use crate::log_plan::scan_plan::{ObjectSet, RowGroupScan, ScanPlan, ScanUnit, UnitScope, UnitSource};
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::rollups::source_runs::{SourceRun, read_frames};
use crate::log_rows::row_mask::RowMask;
use crate::result_cache::CachedPartial;
use eval::source::{LocalRows, RowBatch, RowProducer, RowRun, RowSink, RunStep, SourceError, produce_pages};
use model::Reason;
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering::Relaxed;
use stored_logs::rollup::{RollupSection, SumInterval, decode_sums, select_sums};

/// How many units are prefetched while the engine evaluates one.
const READAHEAD_UNITS: usize = 3;

/// Returns the runs for as many threads as the engine gets.
pub fn run_on_threads<'a>(plan: ScanPlan, observers: ReadObservers) -> LocalRows<'a, RowRun<'a>> {
    Box::new(move |ways| {
        let to_run = |plan: ScanPlan| -> RowRun<'a> {
            Box::new(UnitRun { waiting: plan.units.into(), started: VecDeque::new(), observers: observers.clone() })
        };
        Ok(divide_between_threads(plan, ways)?.into_iter().map(to_run).collect())
    })
}

struct UnitRun<'a> {
    waiting: VecDeque<ScanUnit>,
    started: VecDeque<RunStep<'a>>,
    observers: ReadObservers,
}

impl<'a> Iterator for UnitRun<'a> {
    type Item = Result<RunStep<'a>, SourceError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Err(error) = self.start_units() {
            self.waiting.clear();
            self.started.clear();
            return Some(Err(error.into()));
        }
        self.started.pop_front().map(Ok)
    }
}

impl UnitRun<'_> {
    fn start_units(&mut self) -> Result<(), QueryError> {
        while self.started.len() <= READAHEAD_UNITS
            && let Some(unit) = self.waiting.pop_front()
        {
            if unit.object_set().is_none() {
                self.observers.record_unit(&unit, self.observers.place);
                self.started.push_back(start_unit(unit, &self.observers)?);
            } else if self.started.is_empty() {
                let opened = use_cached_results(open_objects(ScanPlan { units: vec![unit] })?, 1);
                for unit in opened.units.into_iter().rev() {
                    self.waiting.push_front(unit);
                }
            } else {
                // The objects of only one unit are open at a time.
                self.waiting.push_front(unit);
                break;
            }
        }
        Ok(())
    }
}

fn start_unit(ScanUnit { scope, source }: ScanUnit, observers: &ReadObservers) -> Result<RunStep<'static>, QueryError> {
    Ok(match source {
        UnitSource::RowGroups(scan) => start_row_groups(&scope, scan, observers),
        UnitSource::HeadLines(lines) => RunStep::Rows(produce_pages(observers.present_pages(&scope, lines.pages))),
        UnitSource::CachedResult { partial, .. } => RunStep::CachedPartial { partial, within: scope.range },
        UnitSource::RollupSums(runs) => {
            let own_scope = scope.clone();
            let own_observers = observers.clone();
            let rows = Box::new(move |sink: RowSink<'_>| read_sums(&own_scope, &runs, &own_observers, sink));
            RunStep::Rows(observers.present_rows(&scope, rows))
        }
        UnitSource::Objects(_) | UnitSource::HeadResults(_) => {
            return Err(QueryError::new(Reason::Internal, "a thread got a unit that has no rows to read"));
        }
    })
}

fn start_row_groups(scope: &UnitScope, mut scan: RowGroupScan, observers: &ReadObservers) -> RunStep<'static> {
    let cache = scan.cache_key.take().zip(scope.tenant.rows.backends.results.clone());
    let rows = observers.present_rows(scope, read_row_groups(scope, scan));
    let Some((key, results)) = cache else { return RunStep::Rows(rows) };

    let covered = scope.range;
    let store = move |encoded: Vec<u8>| results.insert_partial(key, CachedPartial { covered, encoded: encoded.into() });
    RunStep::CacheableRows { rows, store: Box::new(store) }
}

/// Starts to prefetch.
fn read_row_groups(scope: &UnitScope, scan: RowGroupScan) -> RowProducer<'static> {
    let RowGroupScan { groups, time_grid, reader_charge, .. } = scan;
    if scope.hidden.is_some() {
        scope.tenant.rows.backends.missed_shortcuts.filtered_groups.fetch_add(groups.groups().len() as u64, Relaxed);
    }
    let mask = RowMask::new(scope.hidden.clone());
    let rows = mask.read(groups.name.clone(), groups.pages(&scope.selection()), time_grid);
    Box::new(move |sink| {
        let _charged = reader_charge;
        rows(sink)
    })
}

/// Passes the sums of rollups, and the rows of the objects whose sums cannot be read.
fn read_sums(
    scope: &UnitScope,
    runs: &[(SourceRun, SumInterval)],
    observers: &ReadObservers,
    sink: RowSink<'_>,
) -> Result<(), SourceError> {
    let selection = scope.selection();
    let wanted = runs.iter().map(|(run, interval)| (run, RollupSection::Sums(*interval))).collect();
    let mut unreadable = Vec::new();
    for frame in read_frames(&scope.tenant.rows, wanted, |position, frame| decode_sums(frame, runs[position].1)) {
        let (position, sums) = frame?;
        let (run, _) = &runs[position];
        let Some(sums) = sums else {
            unreadable.extend(run.names().iter().map(|name| PendingObject::new(name.clone(), run.span.times, 0)));
            continue;
        };

        for series in sums.into_iter().filter_map(|series| select_sums(series, run.span.times, &selection)) {
            selection.hints.stats.record(|counts| counts.rows_counted += series.row_count());
            if sink(RowBatch::Summed(series)).is_break() {
                return Ok(());
            }
        }
    }

    // Their duplicates can only be within themselves.
    for unit in open_objects(ScanPlan { units: scope.object_units(ObjectSet::new(unreadable)) })?.units {
        observers.record_unit(&unit, UnitPlace::Querier);
        let UnitSource::RowGroups(scan) = unit.source else { continue };
        let mut flow = ControlFlow::Continue(());
        read_row_groups(&unit.scope, scan)(&mut |batch| {
            flow = sink(batch);
            flow
        })?;
        if flow.is_break() {
            break;
        }
    }
    Ok(())
}
