//! Chooses the label whose values divide series best.

use eval::aggregate::{SeriesGrouping, is_reserved};
use model::Labels;
use std::collections::BTreeMap;

/// If one partition has more of the series than this, dividing them saves too little.
const MAX_PARTITION_SHARE: f64 = 0.75;
/// Neighbouring series share pages. This is the part of a query's work that each partition repeats if they alternate.
const PAGE_WORK_SHARE: f64 = 0.25;

/// Divides series by the value of a label. A series without the label has the empty value.
#[derive(Debug, PartialEq)]
pub struct LabelBounds {
    pub label: String,
    /// The first value of each partition, ascending. That of the first one is empty.
    pub starts: Vec<String>,
}

impl LabelBounds {
    /// Returns up to `count` partitions of about equal size, or `None` if no allowed label divides the series.
    /// `sample` has some of them, in their stored order.
    pub fn choose(sample: &[Labels], allowed: &SeriesGrouping, count: usize) -> Option<LabelBounds> {
        let mut series_by_name: BTreeMap<&str, usize> = BTreeMap::new();
        for (name, _) in sample.iter().flat_map(Labels::iter) {
            *series_by_name.entry(name).or_default() += 1;
        }

        let mut best: Option<(f64, LabelBounds)> = None;
        for (name, series) in series_by_name {
            let is_rare = (series as f64) < (1.0 - MAX_PARTITION_SHARE) * sample.len() as f64;
            if is_rare || is_reserved(name) || !allowed.keeps_label(name) {
                continue;
            }
            let bounds = LabelBounds::divide_evenly(sample, name, count);
            if let Some(work) = bounds.estimate_work(sample)
                && best.as_ref().is_none_or(|(least, _)| work < *least)
            {
                best = Some((work, bounds));
            }
        }
        best.map(|(_, bounds)| bounds)
    }

    fn divide_evenly(sample: &[Labels], label: &str, count: usize) -> LabelBounds {
        let mut values: Vec<&str> = sample.iter().map(|labels| labels.value(label)).collect();
        values.sort_unstable();
        let changes: Vec<usize> = (1..values.len()).filter(|at| values[at - 1] != values[*at]).collect();

        let mut starts = vec![String::new()];
        for number in 1..count {
            let ideal = values.len() * number / count;
            if let Some(nearest) = changes.iter().min_by_key(|at| at.abs_diff(ideal)) {
                starts.push(values[*nearest].to_owned());
            }
        }
        starts.dedup();
        LabelBounds { label: label.to_owned(), starts }
    }

    /// Returns the share of the work that the largest partition has, unless that has too many series.
    fn estimate_work(&self, sample: &[Labels]) -> Option<f64> {
        let numbers: Vec<usize> = sample.iter().map(|labels| self.partition_of(labels)).collect();
        let mut sizes = vec![0; self.starts.len()];
        for number in &numbers {
            sizes[*number] += 1;
        }
        let share = |series: usize| series as f64 / sample.len() as f64;
        let largest = share(sizes.into_iter().max()?);
        let alternating = share(numbers.windows(2).filter(|pair| pair[0] != pair[1]).count());
        if largest > MAX_PARTITION_SHARE { None } else { Some(largest + PAGE_WORK_SHARE * alternating) }
    }

    pub fn partition_of(&self, labels: &Labels) -> usize {
        let value = labels.value(&self.label);
        self.starts[1..].partition_point(|start| start.as_str() <= value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_label_with_the_most_even_and_contiguous_partitions_is_chosen() {
        let series = |at: usize| {
            let values = [("__name__", at / 16), ("job", 0), ("le", at % 4), ("pod", at / 8), ("zone", at / 32)];
            Labels::from_pairs(values.map(|(name, value)| (name, value.to_string())))
        };
        let sample: Vec<Labels> = (0..64).map(series).collect();
        for (without, labels, want) in [
            (true, &[][..], Some("pod: ,2,4,6")),
            (true, &["pod"], Some("le: ,1,2,3")),
            (false, &["zone", "job"], Some("zone: ,1")),
            (false, &["job", "__name__", "missing"], None),
        ] {
            let allowed = SeriesGrouping { without, labels: labels.iter().map(|name| (*name).to_owned()).collect() };
            let bounds = LabelBounds::choose(&sample, &allowed, 4);
            let got = bounds.map(|bounds| format!("{}: {}", bounds.label, bounds.starts.join(",")));
            assert_eq!(got.as_deref(), want, "{allowed:?}");
        }
    }
}
