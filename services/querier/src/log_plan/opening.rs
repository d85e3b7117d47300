//! Opens objects. This is the one place in which a scan finds the rows that are stored twice.

use crate::error::QueryError;
use crate::log_plan::hidden_groups::confine_hidden_rows;
use crate::log_plan::scan_plan::{HeadLines, ObjectSet, RowGroupScan, ScanPlan, ScanUnit, UnitScope, UnitSource};
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::query_comparison::drop_repeats;
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::read_control::read_budget::MemoryCharge;
use logs::RowGroupRange;
use std::collections::HashSet;
use std::sync::Arc;

/// Readers of this size fit into their cache, so only the rest counts as memory of the query.
const UNCHARGED_READER_BYTES: usize = 32 << 20;
const OBJECTS_PER_CHARGE: usize = 128;

/// Replaces all unopened objects by their row groups, and the lines of heads by those that no object has. Blocks.
pub fn open_objects(plan: ScanPlan) -> Result<ScanPlan, QueryError> {
    let all = plan.units.iter().enumerate().filter(|(_, unit)| unit.object_set().is_some());
    let positions = all.map(|(position, _)| position).collect();
    open_objects_at(plan, &positions)
}

/// Like [`open_objects`], for the units at some positions.
pub fn open_objects_at(plan: ScanPlan, positions: &HashSet<usize>) -> Result<ScanPlan, QueryError> {
    let uncharged_bytes = UNCHARGED_READER_BYTES / positions.len().max(1);
    let open = |scope, set| open_object_set(&scope, set, uncharged_bytes);
    Ok(plan.rewrite_chosen_objects(&|position| positions.contains(&position), &open)?.rewrite(confine_hidden_rows))
}

/// Opens row groups of which another querier has found that they repeat no rows. Blocks.
pub fn open_row_groups(scope: &UnitScope, objects: &[PendingObject]) -> Result<ScanPlan, QueryError> {
    let (ranges, charge) = select_groups(scope, objects, UNCHARGED_READER_BYTES)?;
    Ok(ScanPlan { units: row_group_units(scope, &ranges, &charge) }.rewrite(confine_hidden_rows))
}

/// Opens objects without the rows that some `earlier` row groups have too. Blocks.
pub fn open_after(
    scope: &UnitScope,
    earlier: &[RowGroupRange],
    objects: &[PendingObject],
) -> Result<ScanPlan, QueryError> {
    let (mut ranges, charge) = select_groups(scope, objects, UNCHARGED_READER_BYTES)?;
    drop_repeats(&scope.tenant.rows, earlier, &mut ranges, scope.range)?;
    Ok(ScanPlan { units: row_group_units(scope, &ranges, &charge) }.rewrite(confine_hidden_rows))
}

fn open_object_set(scope: &UnitScope, set: ObjectSet, uncharged_bytes: usize) -> Result<Vec<ScanUnit>, QueryError> {
    let rows = &scope.tenant.rows;
    let (summed, read): (Vec<_>, Vec<_>) = set.objects.into_iter().partition(|object| object.is_summed);
    let (mut ranges, charge) = select_groups(scope, &read, uncharged_bytes)?;
    let (summed, _summed_charge) = select_groups(scope, &summed, uncharged_bytes)?;
    drop_repeats(rows, &summed, &mut ranges, scope.range)?;
    let mut units = row_group_units(scope, &ranges, &charge);

    if let Some(HeadLines { pages, head_count }) = set.head_lines {
        let mut stored = StoredStreams::new(rows, ranges, scope.range)?.with_unopened(set.moved)?;
        let pages = charge.hold_during(pages).map(move |page| Ok(stored.remove_stored(page?)?));
        let lines = HeadLines { pages: Box::new(pages), head_count };
        units.push(scope.with_range(scope.tenant.selection.range).unit(UnitSource::HeadLines(lines)));
    }
    Ok(units)
}

/// Row groups with repeats get units of their own. The others can be cached, and sent to other queriers.
fn row_group_units(scope: &UnitScope, ranges: &[RowGroupRange], charge: &Arc<MemoryCharge>) -> Vec<ScanUnit> {
    let mut units = Vec::new();
    for range in ranges {
        for (_, groups) in range.split_by(&Vec::from_iter(range.groups().map(|group| range.reader.has_repeats(group))))
        {
            units.push(scope.unit(UnitSource::RowGroups(new_scan(scope, groups, charge))));
        }
    }
    units
}

fn new_scan(scope: &UnitScope, groups: RowGroupRange, charge: &Arc<MemoryCharge>) -> RowGroupScan {
    let time_grid = scope.tenant.time_grid;
    RowGroupScan { groups, time_grid, cache_key: None, reader_charge: charge.clone() }
}

/// Returns the row groups that may have selected rows, and the charge for their readers.
fn select_groups(
    scope: &UnitScope,
    objects: &[PendingObject],
    uncharged_bytes: usize,
) -> Result<(Vec<RowGroupRange>, Arc<MemoryCharge>), QueryError> {
    let rows = &scope.tenant.rows;
    let selection = scope.selection();
    let mut ranges = Vec::new();
    let mut reader_bytes = 0usize;
    let mut charge = rows.budget.charge();

    for some in objects.chunks(OBJECTS_PER_CHARGE) {
        let names: Vec<String> = some.iter().map(|object| object.name.clone()).collect();
        for mut opened in select_row_groups(rows.opener(), &names, &selection)? {
            reader_bytes += opened.reader.memory_bytes();
            let object = some.iter().find(|object| *object.name == *opened.name);
            // After a period index, the keys of a row group could only rule out some of its pages. They are larger than
            // most columns.
            if object.is_some_and(|object| object.is_looked_up) {
                opened.reader = opened.reader.without_key_tables();
            }
            if let Some(repeats) = object.and_then(|object| object.repeats.clone()) {
                opened.reader = opened.reader.without_repeats(repeats);
            }
            ranges.extend(opened.keep_groups(object.and_then(|object| object.groups.as_deref())));
        }
        charge.resize(reader_bytes.saturating_sub(uncharged_bytes))?;
    }
    Ok((ranges, Arc::new(charge)))
}
