//! Confines hidden rows to the row groups that may have any. All others keep their stored counts and cached results.

use crate::log_plan::scan_plan::{RowGroupScan, ScanUnit, UnitScope, UnitSource};
use delete_filter::HiddenRows;
use logs::RowGroupRange;

pub fn confine_hidden_rows(unit: ScanUnit) -> Vec<ScanUnit> {
    let (Some(hidden), UnitSource::RowGroups(scan)) = (&unit.scope.hidden, &unit.source) else { return vec![unit] };
    let untouched = UnitScope { hidden: None, ..unit.scope.clone() };

    let mut units = Vec::new();
    for (is_touched, groups) in scan.groups.split_by(&find_touched_groups(&unit.scope, hidden, &scan.groups)) {
        let scope = if is_touched { &unit.scope } else { &untouched };
        units.push(scope.unit(UnitSource::RowGroups(RowGroupScan { groups, ..scan.clone() })));
    }
    units
}

/// Returns for each row group whether a request selects the stream and the time of one of its selected rows.
fn find_touched_groups(scope: &UnitScope, hidden: &HiddenRows, range: &RowGroupRange) -> Vec<bool> {
    let mut touched = vec![false; range.groups().len()];
    for (matchers, times) in hidden.overlapping_selections(&scope.tenant.selection.matchers) {
        let times = times.intersect(scope.range);
        if times.is_empty() || range.reader.runs(&range.selected_streams, times, range.groups()).next().is_none() {
            continue;
        }

        let mut streams = range.reader.match_streams(matchers);
        for (is_hidden, is_selected) in streams.iter_mut().zip(&*range.selected_streams) {
            *is_hidden &= is_selected;
        }
        for run in range.reader.runs(&streams, times, range.groups()) {
            touched[run.group - range.first_group] = true;
        }
    }
    touched
}
