//! Replaces objects of a scan by the sums of their rows.
//!
//! That is exact if no window or end of the range cuts a sum, the sums have the labels that the query uses, no selected
//! row is hidden, and no other object has the same row. Rows of heads are compared later, by `duplicate_rows`.

use crate::error::QueryError;
use crate::log_plan::scan_plan::{ObjectSet, ScanUnit, UnitScope, UnitSource};
use crate::log_rows::duplicate_rows::SummedObjects;
use crate::log_rows::rollups::source_runs::{SourceRun, keep_usable, read_stream_lists, remove_sources};
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::read_control::read_budget::MemoryCharge;
use logs::stream_key;
use model::{Labels, Matcher};
use std::collections::HashSet;
use stored_logs::rollup::{RollupSection, StreamExtent, StreamList, SumInterval, kinds_with_sums};

/// If more extents of a stream overlap, they are taken to share rows. That keeps the comparison linear.
const MAX_COMPARED_EXTENTS: usize = 8;

/// A run of sources, or an object that is read anyway.
struct ComparedRows {
    run: Option<SourceRun>,
    can_be_summed: bool,
    /// Those of the selected streams, with their keys.
    extents: Vec<(u64, StreamExtent)>,
}

/// Moves the objects that can be summed to a unit of their own. Blocks.
pub fn use_rollups(scope: UnitScope, mut set: ObjectSet) -> Result<Vec<ScanUnit>, QueryError> {
    let tenant = &scope.tenant;
    if tenant.selection.hints.summed_labels.is_none() {
        return Ok(scope.object_units(set));
    }

    let names: Vec<String> = set.objects.iter().map(|object| object.name.clone()).collect();
    let runs = SourceRun::find_of_kinds(&tenant.rows, &tenant.catalog, &names, kinds_with_sums(&tenant.selection))?;
    let mut sums = Vec::new();
    let mut summed_names = HashSet::new();
    for ComparedRows { run, extents, .. } in find_exact_runs(&scope, runs, names)? {
        let Some(run) = run else { continue };
        summed_names.extend(run.names().iter().cloned());

        let times = run.split().map(|source| source.span.times);
        let objects: SummedObjects = run.names().iter().cloned().zip(times).collect();
        for (key, extent) in &extents {
            set.moved.summed.add(*key, extent.times, objects.clone());
        }
        if !extents.is_empty() {
            sums.extend(exact_interval(&run, &scope).map(|interval| (run, interval)));
        }
    }
    set.objects.retain(|object| !summed_names.contains(&object.name));

    let mut units = Vec::new();
    if !sums.is_empty() {
        units.push(UnitScope { hidden: None, ..scope.clone() }.unit(UnitSource::RollupSums(sums)));
    }
    units.extend(scope.object_units(set));
    Ok(units)
}

fn exact_interval(run: &SourceRun, scope: &UnitScope) -> Option<SumInterval> {
    [SumInterval::Minute, SumInterval::Second].into_iter().find(|interval| {
        run.has(RollupSection::Sums(*interval))
            && interval.is_exact(run.span.times, scope.range, scope.tenant.time_grid)
    })
}

/// Compares the runs with each other and with the rest of `others`. Those that fail are tried again source by source.
fn find_exact_runs(
    scope: &UnitScope,
    runs: Vec<SourceRun>,
    mut others: Vec<String>,
) -> Result<Vec<ComparedRows>, QueryError> {
    let mut runs = keep_usable(runs, |run| exact_interval(run, scope).is_some());
    let mut all = Vec::new();
    if runs.is_empty() {
        return Ok(all);
    }
    remove_sources(&mut others, &runs);
    let mut charge = scope.tenant.rows.budget.charge();

    loop {
        all.extend(describe_rows(scope, &runs, std::mem::take(&mut others), &mut charge)?);
        let may_repeat = find_shared_rows(&all);
        let mut exact = Vec::new();
        runs.clear();
        for (compared, may_repeat) in std::mem::take(&mut all).into_iter().zip(may_repeat) {
            match &compared.run {
                _ if compared.can_be_summed && !may_repeat => exact.push(compared),
                Some(run) if run.names().len() > 1 => runs.extend(run.split()),
                _ => all.push(compared),
            }
        }

        if runs.is_empty() {
            return Ok(exact);
        }
        all.append(&mut exact);
    }
}

fn describe_rows(
    scope: &UnitScope,
    runs: &[SourceRun],
    mut objects: Vec<String>,
    charge: &mut MemoryCharge,
) -> Result<Vec<ComparedRows>, QueryError> {
    let rows = &scope.tenant.rows;
    let mut all = Vec::new();
    let mut add = |compared: ComparedRows| {
        let bytes = compared.extents.iter().map(|(_, extent)| extent.memory_bytes()).sum();
        all.push(compared);
        charge.add(bytes)
    };

    for frame in read_stream_lists(rows, runs) {
        match frame? {
            (position, Some(list)) => add(ComparedRows::of_run(&runs[position], list, scope))?,
            (position, None) => objects.extend_from_slice(runs[position].names()),
        }
    }
    for range in select_row_groups(rows.opener(), &objects, &scope.selection())? {
        add(ComparedRows::of_object(&range, scope))?;
    }
    Ok(all)
}

impl ComparedRows {
    fn of_run(run: &SourceRun, mut list: StreamList, scope: &UnitScope) -> ComparedRows {
        let selection = &scope.tenant.selection;
        list.streams.retain(|(labels, extent)| {
            extent.times.overlaps(scope.range) && Matcher::all_match(&selection.matchers, labels)
        });

        let names = selection.hints.summed_labels.as_ref().and_then(|names| names.0.as_deref());
        let is_exact = |(labels, extent): &(Labels, StreamExtent)| {
            let may_hide = scope.hidden.as_ref().is_some_and(|hidden| hidden.may_hide(labels, extent.times));
            !extent.may_repeat && list.sums_by(labels, names) && !may_hide
        };
        let can_be_summed = exact_interval(run, scope).is_some() && list.streams.iter().all(is_exact);

        let mut extents = Vec::with_capacity(list.streams.len());
        extents.extend(list.streams.into_iter().map(|(labels, extent)| (stream_key(labels.as_packed()), extent)));
        ComparedRows { run: Some(run.clone()), can_be_summed, extents }
    }

    fn of_object(range: &RowGroupRange, scope: &UnitScope) -> ComparedRows {
        let spans = range.reader.stream_spans(&range.selected_streams, scope.range, range.groups());
        let extents =
            spans.iter().map(|(stream, span)| (range.reader.stream_key(*stream), StreamExtent::new(span.times)));
        ComparedRows { run: None, can_be_summed: false, extents: extents.collect() }
    }
}

/// Returns for each whether another one may have one of its rows.
fn find_shared_rows(all: &[ComparedRows]) -> Vec<bool> {
    let mut extents = Vec::new();
    for (owner, compared) in all.iter().enumerate() {
        extents.extend(compared.extents.iter().map(|(key, extent)| (*key, extent, owner)));
    }
    extents.sort_unstable_by_key(|(key, extent, _)| (*key, extent.times.min, extent.times.max));

    let mut may_repeat = vec![false; all.len()];
    for stream in extents.chunk_by(|a, b| a.0 == b.0) {
        // The extents before this position overlap one that was not compared.
        let mut uncompared_end = 0;
        for (position, &(_, extent, owner)) in stream.iter().enumerate() {
            let later = &stream[position + 1..];
            let overlapping = &later[..later.partition_point(|(_, other, _)| other.times.min <= extent.times.max)];
            if overlapping.len() > MAX_COMPARED_EXTENTS {
                uncompared_end = uncompared_end.max(position + 1 + overlapping.len());
            } else {
                for (_, _, other) in overlapping.iter().filter(|(_, other, _)| extent.may_share_rows(other)) {
                    may_repeat[owner] = true;
                    may_repeat[*other] = true;
                }
            }
            may_repeat[owner] |= position < uncompared_end;
        }
    }
    may_repeat
}
