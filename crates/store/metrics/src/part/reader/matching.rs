//! Finds the series of a part that meet matchers.

use super::MetricPartReader;
use crate::error::MetricStoreError;
use crate::part::label_columns::LabelColumn;
use model::Matcher;

impl MetricPartReader {
    /// Returns the series that meet all matchers, in ascending order.
    pub(super) fn matching_series(&self, matchers: &[Matcher]) -> Result<Vec<u32>, MetricStoreError> {
        let mut conditions = Vec::with_capacity(matchers.len());
        for matcher in matchers {
            let Some(column) = self.column_named(&matcher.name)? else {
                if matcher.matches_absent() {
                    continue;
                }
                return Ok(Vec::new());
            };
            if matcher.values().is_some_and(|values| values.iter().all(|value| column.find(value).is_none())) {
                return Ok(Vec::new());
            }
            conditions.push((column, matcher));
        }

        // Start with values that can be looked up, and with columns that need not be scanned completely.
        conditions
            .sort_by_key(|(column, matcher)| (matcher.values().is_none(), column.is_dense(), column.value_count()));
        let mut chosen: Option<Vec<u32>> = None;
        for (column, matcher) in conditions {
            let keep = matching_values(&column, matcher, chosen.as_deref());
            if !keep.contains(&true) {
                return Ok(Vec::new());
            }
            if keep.contains(&false) {
                chosen = Some(column.filter(chosen, self.directory.series, &keep));
            }
        }
        Ok(chosen.unwrap_or_else(|| (0..self.directory.series).collect()))
    }
}

/// Returns for each value number whether it matches. Values that no series in `chosen` has may be left false.
fn matching_values(column: &LabelColumn, matcher: &Matcher, chosen: Option<&[u32]>) -> Vec<bool> {
    let mut keep = vec![false; column.value_count() + 1];
    // Values are sorted, so a matcher with few values looks them up instead of testing all.
    if let Some(values) = matcher.values() {
        values.iter().filter_map(|value| column.find(value)).for_each(|at| keep[at as usize] = true);
        return keep;
    }

    match chosen.filter(|chosen| chosen.len() < column.value_count()) {
        Some(chosen) => {
            for series in chosen {
                if let Some(is_kept) = keep.get_mut(column.value_number(*series) as usize) {
                    *is_kept = true;
                }
            }
        }
        None => keep.fill(true),
    }
    for (number, is_kept) in (0u32..).zip(&mut keep) {
        *is_kept = *is_kept && matcher.matches(&column.value(number));
    }
    keep
}
