//! Operators on series: arithmetic, thresholds, `topk` and `bottomk`. Each works step by step.

use super::series::{MetricsExemplar, StepLabels, StepSeries};
use crate::{ArithmeticOp, RelationalOp, TraceqlValue};
use eval::EvalError;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use model::labels::METRIC_NAME;
use std::cmp::Ordering;

/// Pairs series with equal labels. A series without labels is paired with each one of the other side.
pub(super) fn combine(
    op: ArithmeticOp,
    left: &[StepSeries],
    right: &[StepSeries],
    budget: &EvalBudget<'_>,
) -> Result<Vec<StepSeries>, EvalError> {
    let pairs: Vec<(&StepSeries, &StepSeries)> = match (left, right) {
        (_, [only]) if matching_labels(only).is_empty() => left.iter().map(|series| (series, only)).collect(),
        ([only], _) if matching_labels(only).is_empty() => right.iter().map(|series| (only, series)).collect(),
        _ => {
            let partners: HashMap<_, _> = right.iter().map(|series| (matching_labels(series), series)).collect();
            left.iter().filter_map(|series| Some((series, *partners.get(&matching_labels(series))?))).collect()
        }
    };
    pairs.into_iter().map(|(left, right)| combine_pair(op, left, right, budget)).collect()
}

fn matching_labels(series: &StepSeries) -> Vec<&(String, TraceqlValue)> {
    let mut labels: Vec<_> = series.labels.iter().filter(|(name, _)| name != METRIC_NAME).collect();
    labels.sort_unstable();
    labels
}

fn combine_pair(
    op: ArithmeticOp,
    left: &StepSeries,
    right: &StepSeries,
    budget: &EvalBudget<'_>,
) -> Result<StepSeries, EvalError> {
    let apply = |(a, b): (&f64, &f64)| Some(op.apply(*a, *b)).filter(|value| value.is_finite()).unwrap_or(f64::NAN);
    let values = left.values.iter().zip(&right.values).map(apply).collect();
    let (labels, main) = match (&left.labels[..], &right.labels[..]) {
        ([(a, left_name)], [(b, right_name)]) if a == METRIC_NAME && b == METRIC_NAME => {
            (named(format!("({} {} {})", left_name.to_text(), op.symbol(), right_name.to_text())), left)
        }
        (_, []) => (left.labels.clone(), left),
        _ if matching_labels(left).is_empty() => (right.labels.clone(), right),
        _ => (left.labels.clone(), left),
    };
    let exemplars = main.exemplars.iter().map(|exemplar| MetricsExemplar { value: f64::NAN, ..*exemplar }).collect();
    Ok(StepSeries { exemplars, ..StepSeries::new(labels, values, budget)? })
}

/// Returns the labels of a series that has no others.
pub(super) fn named(name: String) -> StepLabels {
    vec![(METRIC_NAME.to_owned(), TraceqlValue::Text(name))]
}

pub(super) fn keep_if(mut all: Vec<StepSeries>, op: RelationalOp, threshold: f64) -> Vec<StepSeries> {
    let values = all.iter_mut().flat_map(|series| &mut series.values);
    values.filter(|value| !op.holds(**value, threshold)).for_each(|value| *value = f64::NAN);
    all
}

/// Keeps in each step the `count` values that come first in `order`. Of equal ones, those of earlier series stay.
pub(super) fn keep_first(
    mut all: Vec<StepSeries>,
    count: usize,
    order: fn(&f64, &f64) -> Ordering,
    budget: &EvalBudget<'_>,
) -> Result<Vec<StepSeries>, EvalError> {
    let mut ranked: Vec<(f64, usize)> = Vec::new();
    for step in 0..all.first().map_or(0, |series| series.values.len()) {
        budget.check_cancelled()?;
        ranked.clear();
        ranked.extend(all.iter().map(|series| series.values[step]).zip(0..).filter(|(value, _)| !value.is_nan()));
        if ranked.len() > count {
            ranked.select_nth_unstable_by(count, |a, b| order(&a.0, &b.0).then(a.1.cmp(&b.1)));
            ranked[count..].iter().for_each(|(_, series)| all[*series].values[step] = f64::NAN);
        }
    }
    Ok(all)
}
