//! Replaces objects of a scan by the sums of their rows.
//!
//! That is exact if no window or end of the range cuts a sum, the sums have the labels that the query uses, no selected
//! row is hidden, and none is a repeat. The catalog says that of a settled object. Any other object is summed only if
//! the times of its streams overlap nothing. Rows of heads are compared later, by `duplicate_rows`.

use crate::error::QueryError;
use crate::log_plan::scan_plan::{ObjectSet, ScanUnit, UnitScope, UnitSource};
use crate::log_rows::duplicate_rows::SummedObjects;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::rollups::source_runs::{SourceRun, keep_usable, read_stream_lists, remove_sources};
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::read_control::read_budget::MemoryCharge;
use hashbrown::{HashMap, HashSet};
use logs::repeats::{OccupiedTimes, StreamIndex};
use logs::{RowGroupRange, stream_key};
use model::{Labels, Matcher, TimeRange};
use stored_logs::rollup::{RollupSection, StreamExtent, StreamList, SumInterval, has_summed_levels};

/// A run of sources, or an object that is read anyway.
struct ComparedRows {
    /// Set if its sums are exact, as far as the run itself can tell.
    sums: Option<(SourceRun, SumInterval)>,
    /// Set if it has several sources, which can be tried one by one.
    parts: Option<SourceRun>,
    /// Its first source that is not settled.
    unsettled: Option<String>,
    /// The keys and times of the selected streams.
    extents: Vec<(u64, TimeRange)>,
}

/// Decides which objects of a unit are summed.
struct SumPlanner<'a> {
    scope: &'a UnitScope,
    objects: HashMap<&'a str, &'a PendingObject>,
    charge: MemoryCharge,
}

/// Moves the objects that can be summed to a unit of their own. Blocks.
pub fn use_rollups(scope: UnitScope, mut set: ObjectSet) -> Result<Vec<ScanUnit>, QueryError> {
    let tenant = &scope.tenant;
    if tenant.selection.hints.summed_labels.is_none() || !has_summed_levels(&tenant.selection) {
        return Ok(scope.object_units(set));
    }

    let names: Vec<String> = set.objects.iter().map(|object| object.name.clone()).collect();
    let runs = SourceRun::find(&tenant.rows, &tenant.catalog, &names)?;
    let runs = keep_usable(runs, |run| exact_interval(run, &scope).is_some());
    if runs.is_empty() {
        return Ok(scope.object_units(set));
    }
    let objects = set.objects.iter().map(|object| (object.name.as_str(), object)).collect();
    let all = SumPlanner { scope: &scope, objects, charge: tenant.rows.budget.charge() }.choose_sums(runs, names)?;

    let mut sums = Vec::new();
    let mut summed_names = HashSet::new();
    for compared in &all {
        let Some((run, interval)) = &compared.sums else { continue };
        summed_names.extend(run.names());

        let times = run.split().map(|source| source.span.times);
        let objects: SummedObjects = run.names().iter().cloned().zip(times).collect();
        for (key, times) in &compared.extents {
            set.moved.summed.add(*key, *times, objects.clone());
        }
        if !compared.extents.is_empty() {
            sums.push((run.clone(), *interval));
        }
    }

    let unsettled_times = find_unsettled_times(&scope, &all, &set.moved.summed)?;
    set.objects.retain_mut(|object| {
        object.is_summed = summed_names.contains(&object.name);
        !object.is_summed || unsettled_times.overlaps(object.times)
    });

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

/// Returns the times of the objects that are read, and may repeat summed rows.
fn find_unsettled_times(
    scope: &UnitScope,
    all: &[ComparedRows],
    summed: &StreamIndex<SummedObjects>,
) -> Result<OccupiedTimes, QueryError> {
    let mut names = Vec::new();
    for compared in all.iter().filter(|compared| compared.sums.is_none()) {
        if let Some(name) = &compared.unsettled
            && compared.extents.iter().any(|(key, times)| summed.overlapping(*key, *times).next().is_some())
        {
            names.push(name.clone());
        }
    }
    let opened = select_row_groups(scope.tenant.rows.opener(), &names, &scope.selection())?;
    Ok(OccupiedTimes::find(opened, scope.range)?)
}

impl SumPlanner<'_> {
    /// Describes the runs and the rest of `others`. A run that cannot be summed is tried again source by source.
    fn choose_sums(
        mut self,
        mut runs: Vec<SourceRun>,
        mut others: Vec<String>,
    ) -> Result<Vec<ComparedRows>, QueryError> {
        remove_sources(&mut others, &runs);
        let mut all = Vec::new();
        loop {
            all.extend(self.describe_rows(&std::mem::take(&mut runs), std::mem::take(&mut others))?);
            let overlaps = find_overlaps(&all);
            let mut inexact = Vec::new();
            for (compared, overlaps) in std::mem::take(&mut all).into_iter().zip(overlaps) {
                let is_exact = compared.sums.is_some() && (compared.unsettled.is_none() || !overlaps);
                match &compared.parts {
                    _ if is_exact => all.push(compared),
                    Some(run) => runs.extend(run.split()),
                    None => inexact.push(compared),
                }
            }

            if runs.is_empty() {
                all.extend(inexact.into_iter().map(|compared| ComparedRows { sums: None, ..compared }));
                return Ok(all);
            }
            all.append(&mut inexact);
        }
    }

    fn describe_rows(&mut self, runs: &[SourceRun], mut objects: Vec<String>) -> Result<Vec<ComparedRows>, QueryError> {
        let rows = &self.scope.tenant.rows;
        let mut all = Vec::new();
        for frame in read_stream_lists(rows, runs) {
            match frame? {
                (position, Some(list)) => all.push(self.describe_run(&runs[position], list)?),
                (position, None) => objects.extend_from_slice(runs[position].names()),
            }
        }
        for range in select_row_groups(rows.opener(), &objects, &self.scope.selection())? {
            all.push(self.describe_object(&range)?);
        }
        Ok(all)
    }

    fn describe_run(&mut self, run: &SourceRun, mut list: StreamList) -> Result<ComparedRows, QueryError> {
        let scope = self.scope;
        let selection = &scope.tenant.selection;
        list.streams.retain(|(labels, extent)| {
            extent.times.overlaps(scope.range) && Matcher::all_match(&selection.matchers, labels)
        });

        let sources = || run.names().iter().map(|name| self.objects[name.as_str()]);
        let unsettled = sources().find(|source| source.repeats.is_none()).map(|source| source.name.clone());
        let has_repeats = sources().any(|source| source.repeats.is_some() && !source.is_distinct());
        let names = selection.hints.summed_labels.as_ref().and_then(|names| names.0.as_deref());
        let is_exact = |(labels, extent): &(Labels, StreamExtent)| {
            let may_hide = scope.hidden.as_ref().is_some_and(|hidden| hidden.may_hide(labels, extent.times));
            let may_repeat = has_repeats || (extent.may_repeat && unsettled.is_some());
            !may_repeat && list.sums_by(labels, names) && !may_hide
        };
        let interval = exact_interval(run, scope).filter(|_| list.streams.iter().all(is_exact));

        let extents = list.streams.iter().map(|(labels, extent)| (stream_key(labels.as_packed()), extent.times));
        self.hold(ComparedRows {
            sums: interval.map(|interval| (run.clone(), interval)),
            parts: (run.names().len() > 1).then(|| run.clone()),
            unsettled,
            extents: extents.collect(),
        })
    }

    fn describe_object(&mut self, range: &RowGroupRange) -> Result<ComparedRows, QueryError> {
        let spans = range.stream_spans(self.scope.range);
        let extents = spans.iter().map(|(stream, span)| (range.reader.stream_key(*stream), span.times)).collect();
        let unsettled = self.objects[&*range.name].repeats.is_none().then(|| range.name.to_string());
        self.hold(ComparedRows { sums: None, parts: None, unsettled, extents })
    }

    fn hold(&mut self, compared: ComparedRows) -> Result<ComparedRows, QueryError> {
        // `find_overlaps` makes a second list of them.
        self.charge.add(2 * size_of_val(&*compared.extents))?;
        Ok(compared)
    }
}

/// Returns for each whether another one has rows of one of its streams within the same time.
fn find_overlaps(all: &[ComparedRows]) -> Vec<bool> {
    let mut extents = Vec::new();
    for (owner, compared) in all.iter().enumerate() {
        extents.extend(compared.extents.iter().map(|(key, times)| (*key, *times, owner)));
    }
    extents.sort_unstable_by_key(|(key, times, _)| (*key, times.min));

    let mut overlaps = vec![false; all.len()];
    for stream in extents.chunk_by(|a, b| a.0 == b.0) {
        let mut latest_end = None;
        for (position, &(_, times, owner)) in stream.iter().enumerate() {
            let reaches_next = stream.get(position + 1).is_some_and(|(_, next, _)| next.min <= times.max);
            overlaps[owner] |= reaches_next || latest_end >= Some(times.min);
            latest_end = latest_end.max(Some(times.max));
        }
    }
    overlaps
}
