//! Aggregations that select input series: `topk`, `bottomk`, `limitk`, `limit_ratio`.

use crate::{
    aggregate::AggregateOperator,
    annotation::{AnnotationSink, EvalAnnotation},
    budget::EvalBudget,
    column::{ColumnCell, SeriesColumn},
    error::EvalError,
};
use model::Labels;
use std::{cmp::Ordering, collections::BTreeMap};
use xxhash_rust::xxh64::xxh64;

/// The selected cells of one group. A series is kept while at least one of its cells is selected.
pub struct SeriesSelection {
    op: AggregateOperator,
    steps: usize,
    /// Per step, the selected values and the ids of their series, worst first. Empty until the second series.
    chosen: Vec<Vec<(f64, usize)>>,
    columns: BTreeMap<usize, SelectedColumn>,
    next_id: usize,
    /// The greatest labels pushed so far. Of equal values the one with the lesser labels wins, so the result does not
    /// depend on the order of the input.
    greatest_labels: Option<Labels>,
}

/// A series that is being pushed.
struct SeriesCandidate {
    id: usize,
    labels: Labels,
    /// Whether its labels are greater than those of all earlier series.
    has_greatest_labels: bool,
}

struct SelectedColumn {
    column: SeriesColumn,
    selected_steps: usize,
}

impl SeriesSelection {
    pub fn new(op: AggregateOperator, steps: usize) -> SeriesSelection {
        SeriesSelection { op, steps, chosen: Vec::new(), columns: BTreeMap::new(), next_id: 0, greatest_labels: None }
    }

    pub fn push(
        &mut self,
        mut column: SeriesColumn,
        numbers: &[f64],
        budget: &EvalBudget<'_>,
        annotate: AnnotationSink<'_>,
    ) -> Result<(), EvalError> {
        if self.chosen.is_empty() && !self.columns.is_empty() {
            self.rank_first_series();
        }

        let id = self.next_id;
        let labels = column.labels.clone();
        self.next_id += 1;
        let has_greatest_labels = self.greatest_labels.as_ref().is_none_or(|greatest| labels > *greatest);
        if has_greatest_labels {
            self.greatest_labels = Some(labels.clone());
        }
        let candidate = SeriesCandidate { id, labels, has_greatest_labels };
        let mut selected_steps = 0;
        // `limit_ratio` maps each series to a fixed point in [0, 1) by hashing its labels. Prometheus hashes the same
        // bytes with the same function (for names and values shorter than 127 bytes).
        let place = xxh64(column.labels.packed(), 0) as f64 / u64::MAX as f64;
        for step in column.occupied_steps() {
            if budget.is_cancelled() {
                break;
            }
            let number = numbers[step];
            let cell = column.get(step);
            let (chosen, evicted) = match (self.op, cell) {
                (_, ColumnCell::Absent) => continue,
                (AggregateOperator::LimitRatio, _) => {
                    let within = if number >= 0.0 { place < number || number == 1.0 } else { place >= 1.0 + number };
                    (within && number != 0.0, None)
                }
                // All values rank equally.
                (AggregateOperator::LimitK, _) => self.insert_if_best(step, 0.0, &candidate, number),
                (op, ColumnCell::Histogram(_)) => {
                    annotate(EvalAnnotation::HistogramIgnored { aggregation: op.name() });
                    (false, None)
                }
                (_, ColumnCell::Float(value)) => self.insert_if_best(step, value, &candidate, number),
            };
            if chosen {
                selected_steps += 1;
            } else {
                column.clear(step);
            }
            if let Some(loser) = evicted {
                self.evict(loser, step, budget);
            }
        }
        if selected_steps > 0 {
            budget.charge(column.size())?;
            self.columns.insert(id, SelectedColumn { column, selected_steps });
        }
        Ok(())
    }

    /// Many groups have a single series, which needs no ranks.
    fn rank_first_series(&mut self) {
        self.chosen = vec![Vec::new(); self.steps];
        let Some((id, SelectedColumn { column, .. })) = self.columns.first_key_value() else { return };
        for step in column.occupied_steps().filter(|step| column.has_value(*step)) {
            let value = if self.op == AggregateOperator::LimitK { 0.0 } else { column.floats()[step] };
            self.chosen[step].push((value, *id));
        }
    }

    /// Returns the selected series in the order in which they were pushed.
    pub fn into_columns(self) -> impl Iterator<Item = SeriesColumn> {
        self.columns.into_values().map(|kept| kept.column)
    }

    /// Merges a selection whose input series follow those of `self`. What it has dropped could not be selected here
    /// either.
    pub fn merge(
        &mut self,
        other: SeriesSelection,
        numbers: &[f64],
        budget: &EvalBudget<'_>,
        annotate: AnnotationSink<'_>,
    ) -> Result<(), EvalError> {
        for column in other.into_columns() {
            budget.release(column.size());
            self.push(column, numbers, budget, annotate)?;
        }
        Ok(())
    }

    /// Selects a value if it is among the `k` best so far. Returns whether it is selected, and the id of the series it
    /// evicts.
    fn insert_if_best(
        &mut self,
        step: usize,
        value: f64,
        candidate: &SeriesCandidate,
        k: f64,
    ) -> (bool, Option<usize>) {
        if k < 1.0 {
            return (false, None);
        }
        let top = self.op == AggregateOperator::TopK;
        let columns = &self.columns;
        let Some(chosen) = self.chosen.get_mut(step) else { return (true, None) };
        let is_before = |id: &usize| columns.get(id).is_some_and(|kept| candidate.labels < kept.column.labels);
        let is_worse = |(other, id): &(f64, usize)| match compare_rank(top, *other, value) {
            Ordering::Equal => !candidate.has_greatest_labels && is_before(id),
            ordering => ordering.is_lt(),
        };
        let full = chosen.len() >= k as usize;
        if full && !chosen.first().is_some_and(is_worse) {
            return (false, None);
        }
        let at = chosen.partition_point(is_worse);
        chosen.insert(at, (value, candidate.id));
        (true, full.then(|| chosen.remove(0).1))
    }

    fn evict(&mut self, loser: usize, step: usize, budget: &EvalBudget<'_>) {
        let Some(kept) = self.columns.get_mut(&loser) else { return };
        kept.column.clear(step);
        kept.selected_steps -= 1;
        if kept.selected_steps == 0 {
            budget.release(kept.column.size());
            self.columns.remove(&loser);
        }
    }

    /// Returns the selected series. `topk` and `bottomk` of an instant query return the best first.
    pub fn finish(mut self) -> Vec<SeriesColumn> {
        if self.chosen.len() == 1 && matches!(self.op, AggregateOperator::TopK | AggregateOperator::BottomK) {
            let best_first = self.chosen[0].iter().rev();
            return best_first.filter_map(|(_, id)| self.columns.remove(id)).map(|kept| kept.column).collect();
        }
        self.into_columns().collect()
    }
}

/// Compares the ranks of two values. NaN ranks below every number.
fn compare_rank(top: bool, a: f64, b: f64) -> Ordering {
    match (a.is_nan(), b.is_nan()) {
        (true, true) => Ordering::Equal,
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
        _ => {
            let ordering = a.partial_cmp(&b).unwrap_or(Ordering::Equal);
            if top { ordering } else { ordering.reverse() }
        }
    }
}
