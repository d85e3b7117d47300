//! Counts the series of each value of each label.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use model::Labels;
use std::collections::{BTreeMap, HashSet};

/// What a value takes in its map, and in a sorted list.
const VALUE_BYTES: usize = 96;
/// The same for a name, with the first node of its map.
const NAME_BYTES: usize = 448;

/// The number of series by name and value.
pub type LabelCounts<'l> = BTreeMap<&'l str, BTreeMap<&'l str, u64>>;

/// The counts can be much larger than the packed labels, so they are charged.
pub fn count_series_by_value<'l>(
    series: &'l HashSet<Labels>,
    is_wanted: impl Fn(&str) -> bool,
    budget: &ReadBudget,
) -> Result<LabelCounts<'l>, QueryError> {
    let mut counts = LabelCounts::new();
    for (name, value) in series.iter().flatten().filter(|(name, _)| is_wanted(name)) {
        let values = counts.entry(name).or_default();
        let name_bytes = if values.is_empty() { NAME_BYTES } else { 0 };
        let count = values.entry(value).or_default();
        *count += 1;
        if *count == 1 {
            budget.hold(name_bytes + VALUE_BYTES)?;
        }
    }
    Ok(counts)
}
