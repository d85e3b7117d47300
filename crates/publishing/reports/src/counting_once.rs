//! Applies the author's choices among sources of the same requests, and words what is still to be chosen.

use crate::definition::{ReportDefinition, ReportProject};
use crate::totals::MonthTally;
use services::{CountedSide, DoubleCounts, SuspectedPair, describe_entries};
use std::collections::{BTreeSet, HashMap};

/// `tallies` are those of `projects`, which have all tenants of `found`.
pub fn apply_double_counts(
    found: &DoubleCounts,
    definition: &ReportDefinition,
    projects: &[ReportProject],
    tallies: &mut [MonthTally],
) {
    let mut indexes = HashMap::new();
    for (index, project) in projects.iter().enumerate() {
        for tenant in &project.tenants {
            indexes.insert(tenant, index);
        }
    }

    for left_out in &found.left_out {
        let index = indexes[&left_out.entry.tenant];
        let mut others = BTreeSet::from_iter(left_out.counted_for.iter().map(|tenant| indexes[tenant]));
        others.remove(&index);
        let names = BTreeSet::from_iter(others.into_iter().map(|other| projects[other].name.clone()));
        tallies[index].leave_out(&left_out.entry, &left_out.days, names);
    }
    for pair in found.pairs.iter().filter(|pair| needs_choice(pair, definition)) {
        for entry in pair.first.iter().chain(&pair.second) {
            tallies[indexes[&entry.tenant]].may_count_twice = true;
        }
    }
}

fn needs_choice(pair: &SuspectedPair, definition: &ReportDefinition) -> bool {
    pair.counts.is_none() && !definition.are_other_pairs_different
}

pub fn describe_obstacle(pair: &SuspectedPair, definition: &ReportDefinition) -> Option<String> {
    if !needs_choice(pair, definition) {
        return None;
    }
    Some(format!(
        "The requests of {} may be the same as those of {}, because {}. Choose which of them counts, or that they are \
         different: in the form after a preview, or in the report's choices.",
        describe_entries(&pair.first),
        describe_entries(&pair.second),
        pair.evidence?.describe()
    ))
}

/// A choice is carried from month to month, and a site may have left its proxy meanwhile.
pub fn describe_doubt(pair: &SuspectedPair) -> Option<String> {
    let has_effect = pair.counts != Some(CountedSide::Both) && pair.first_requests > 0 && pair.second_requests > 0;
    if !has_effect || pair.evidence.is_some() {
        return None;
    }
    Some(format!(
        "The requests of {} and those of {} count once by your choice, but this month does not show that they are the \
         same. Check the choice.",
        describe_entries(&pair.first),
        describe_entries(&pair.second)
    ))
}
