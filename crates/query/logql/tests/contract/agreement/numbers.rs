//! Reference evaluator for metric queries: follows the definitions step by step and window by window, with maps.

use crate::agreement::needed::needed_labels;
use crate::agreement::obvious::{ERROR, LabelMap, PRESERVE, label_filter, run};
use crate::agreement::quantities::{bytes, duration};
use crate::agreement::random::Row;
use crate::cached_regex;
use eval::aggregate::SeriesGrouping;
use eval::binary::{BinaryOperator, MatchCardinality, VectorMatching};
use model::MatchOp;
use ouro_logql::ast::{
    BinaryExpr, LabelReplace, MetricExpr, RangeAggregation, RangeOp, UnwrapConversion, VectorAggregation, VectorOp,
};
use std::collections::{BTreeMap, BTreeSet};

/// After `label_replace`, labels can repeat.
pub type LabeledValues = Vec<(LabelMap, f64)>;

/// The query fails: a stage could not process a line, or series are ambiguous for an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryFailed;

/// Evaluates an expression at one time.
pub fn eval_vector(rows: &[Row], metric: &MetricExpr, time: i64) -> Result<LabeledValues, QueryFailed> {
    match metric {
        MetricExpr::Range(range) => eval_window(rows, range, None, time),
        MetricExpr::Aggregation(fold) => aggregate(rows, fold, time),
        MetricExpr::Binary(binary) => eval_binary(rows, binary, time),
        MetricExpr::LabelReplace(replace) => Ok(replace_labels(eval_vector(rows, &replace.inner, time)?, replace)),
        MetricExpr::Literal(number) | MetricExpr::Vector(number) => {
            Ok(LabeledValues::from([(LabelMap::new(), *number)]))
        }
    }
}

fn aggregate(rows: &[Row], fold: &VectorAggregation, time: i64) -> Result<LabeledValues, QueryFailed> {
    let none = SeriesGrouping { without: false, labels: Vec::new() };
    let by = fold.grouping.as_ref().unwrap_or(&none);
    // As in Loki, sums group the rows directly, so `by` may contain the unwrapped label.
    let inner = match &fold.inner {
        MetricExpr::Range(range) if fold.op == VectorOp::Sum && !by.without && range.grouping.is_none() => {
            let mut range = range.clone();
            let is_summed = match range.unwrap {
                Some(_) => matches!(range.op, RangeOp::Sum | RangeOp::Rate),
                None => range.op != RangeOp::Absent,
            };
            if is_summed && range.unwrap.is_some() {
                range.grouping = Some(by.clone());
            }
            eval_window(rows, &range, is_summed.then_some(by), time)?
        }
        inner => eval_vector(rows, inner, time)?,
    };
    if matches!(fold.op, VectorOp::Sort | VectorOp::SortDesc) {
        return Ok(inner);
    }
    let mut groups: BTreeMap<LabelMap, Vec<(LabelMap, f64)>> = BTreeMap::new();
    for (labels, value) in inner {
        groups.entry(group_labels(&labels, by)).or_default().push((labels, value));
    }
    let most = fold.param.unwrap_or(0) as usize;
    Ok(match fold.op {
        // Labels decide between equal values.
        VectorOp::Topk | VectorOp::ApproxTopk | VectorOp::Bottomk => {
            let best = |mut group: Vec<(LabelMap, f64)>| {
                let down = fold.op != VectorOp::Bottomk;
                group.sort_by(|(a_labels, a), (b_labels, b)| {
                    let by_value = if down { b.total_cmp(a) } else { a.total_cmp(b) };
                    a.is_nan().cmp(&b.is_nan()).then(by_value).then(a_labels.cmp(b_labels))
                });
                group.truncate(most);
                group
            };
            groups.into_values().flat_map(best).collect()
        }
        op => {
            let values = |group: Vec<(LabelMap, f64)>| group.into_iter().map(|(_, value)| value).collect::<Vec<_>>();
            groups.into_iter().map(|(labels, group)| (labels, aggregate_values(op, &values(group)))).collect()
        }
    })
}

fn eval_binary(rows: &[Row], binary: &BinaryExpr, time: i64) -> Result<LabeledValues, QueryFailed> {
    if let MetricExpr::Literal(number) = binary.right {
        let left = eval_vector(rows, &binary.left, time)?;
        return Ok(left.into_iter().filter_map(|(l, v)| Some((l, apply_operator(binary, v, number, v)?))).collect());
    }
    if let MetricExpr::Literal(number) = binary.left {
        let right = eval_vector(rows, &binary.right, time)?;
        return Ok(right.into_iter().filter_map(|(l, v)| Some((l, apply_operator(binary, number, v, v)?))).collect());
    }
    let left = eval_vector(rows, &binary.left, time)?;
    let right = eval_vector(rows, &binary.right, time)?;
    let matching = binary.matching.as_ref();
    let has = |vector: &LabeledValues, labels: &LabelMap| {
        vector.iter().any(|(other, _)| signature(other, matching) == signature(labels, matching))
    };
    Ok(match binary.op {
        BinaryOperator::And => left.into_iter().filter(|(labels, _)| has(&right, labels)).collect(),
        BinaryOperator::Unless => left.into_iter().filter(|(labels, _)| !has(&right, labels)).collect(),
        BinaryOperator::Or => {
            let more: Vec<_> = right.into_iter().filter(|(labels, _)| !has(&left, labels)).collect();
            left.into_iter().chain(more).collect()
        }
        _ => join_vectors(binary, &left, &right)?,
    })
}

/// Returns the labels that two series must have in common.
fn signature(labels: &LabelMap, matching: Option<&VectorMatching>) -> LabelMap {
    let counts = |name: &String| matching.is_none_or(|m| m.labels.contains(name) == m.on);
    labels.iter().filter(|(name, _)| counts(name)).map(|(n, v)| (n.clone(), v.clone())).collect()
}

/// Joins each series of the "many" side with its one match on the other side. As in Prometheus, nothing is checked if
/// one side is empty.
fn join_vectors(
    binary: &BinaryExpr,
    left: &LabeledValues,
    right: &LabeledValues,
) -> Result<LabeledValues, QueryFailed> {
    let matching = binary.matching.as_ref();
    let group = matching.filter(|matching| matching.cardinality != MatchCardinality::OneToOne);
    let many_is_left = group.is_none_or(|group| group.cardinality == MatchCardinality::ManyToOne);
    let (many, one) = if many_is_left { (left, right) } else { (right, left) };
    if many.is_empty() || one.is_empty() {
        return Ok(LabeledValues::new());
    }
    let mut ones: BTreeMap<LabelMap, (&LabelMap, f64)> = BTreeMap::new();
    for (labels, value) in one {
        if ones.insert(signature(labels, matching), (labels, *value)).is_some() {
            return Err(QueryFailed);
        }
    }
    let mut out = BTreeMap::new();
    let mut matched = BTreeSet::new();
    for (labels, value) in many {
        let own = signature(labels, matching);
        let Some((other, other_value)) = ones.get(&own) else { continue };
        // Two series with the same match are an error even without a result, unless `group_left` or `group_right` is
        // given.
        if !matched.insert(own) && group.is_none() {
            return Err(QueryFailed);
        }
        let (a, b) = if many_is_left { (*value, *other_value) } else { (*other_value, *value) };
        let Some(result) = apply_operator(binary, a, b, a) else { continue };
        let mut labels = if group.is_some() { labels.clone() } else { signature(labels, matching) };
        for name in group.iter().flat_map(|group| &group.include) {
            labels.remove(name);
            labels.extend(other.get(name).map(|value| (name.clone(), value.clone())));
        }
        if out.insert(labels, result).is_some() {
            return Err(QueryFailed);
        }
    }
    Ok(out.into_iter().collect())
}

/// Returns `None` if a comparison does not hold. `kept` is the value that a comparison without `bool` returns.
fn apply_operator(binary: &BinaryExpr, left: f64, right: f64, kept: f64) -> Option<f64> {
    let holds = match binary.op {
        BinaryOperator::Add => return Some(left + right),
        BinaryOperator::Sub => return Some(left - right),
        BinaryOperator::Mul => return Some(left * right),
        BinaryOperator::Div => return Some(if right == 0.0 { f64::NAN } else { left / right }),
        BinaryOperator::Mod => return Some(if right == 0.0 { f64::NAN } else { left % right }),
        BinaryOperator::Pow => return Some(left.powf(right)),
        BinaryOperator::Equal => left == right,
        BinaryOperator::NotEqual => left != right,
        BinaryOperator::Greater => left > right,
        BinaryOperator::GreaterEqual => left >= right,
        BinaryOperator::Less => left < right,
        BinaryOperator::LessEqual => left <= right,
        other => panic!("{other:?} does not apply to numbers"),
    };
    match binary.returns_bool {
        true => Some(f64::from(holds)),
        false => holds.then_some(kept),
    }
}

/// Sets a label from the captures of a regular expression that matches the whole source label.
fn replace_labels(mut vector: LabeledValues, replace: &LabelReplace) -> LabeledValues {
    let regex = cached_regex(&format!("^(?:{})$", replace.regex));
    for (labels, _) in &mut vector {
        let source = labels.get(&replace.source).cloned().unwrap_or_default();
        if let Some(found) = regex.captures(&source) {
            let mut text = replace.replacement.clone();
            for at in 0..10 {
                text = text.replace(&format!("${at}"), found.get(at).map_or("", |found| found.as_str()));
            }
            labels.insert(replace.destination.clone(), text);
            labels.retain(|_, value| !value.is_empty());
        }
    }
    vector
}

fn group_labels(labels: &LabelMap, grouping: &SeriesGrouping) -> LabelMap {
    let named = |name: &String| grouping.labels.contains(name) != grouping.without;
    labels.iter().filter(|(name, _)| named(name)).map(|(n, v)| (n.clone(), v.clone())).collect()
}

fn aggregate_values(op: VectorOp, values: &[f64]) -> f64 {
    let sum = values.iter().sum::<f64>();
    match op {
        VectorOp::Sum => sum,
        VectorOp::Avg => sum / values.len() as f64,
        VectorOp::Min => values.iter().copied().fold(f64::INFINITY, f64::min),
        VectorOp::Max => values.iter().copied().fold(f64::NEG_INFINITY, f64::max),
        VectorOp::Count => values.len() as f64,
        VectorOp::Stdvar => variance(values),
        VectorOp::Stddev => variance(values).sqrt(),
        other => panic!("{other:?} does not make one number of many"),
    }
}

fn variance(values: &[f64]) -> f64 {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / count
}

/// `summed` is the grouping of an outer `sum`.
fn eval_window(
    rows: &[Row],
    range: &RangeAggregation,
    summed: Option<&SeriesGrouping>,
    time: i64,
) -> Result<LabeledValues, QueryFailed> {
    let end = time - range.offset;
    let wanted = needed_labels(range, summed.or(range.grouping.as_ref()));
    let mut all: BTreeMap<LabelMap, Vec<(i64, f64)>> = BTreeMap::new();
    for row in rows.iter().filter(|row| end - range.range < row.time && row.time <= end) {
        let Some(mut seen) = run(row, &range.log, wanted.as_deref()) else { continue };
        let mut number = seen.line.len() as f64;
        if let Some(unwrap) = &range.unwrap {
            let Some(text) = seen.labels.get(&unwrap.label) else { continue };
            let read = match unwrap.conversion {
                None => text.parse().ok(),
                Some(UnwrapConversion::Bytes) => bytes(text),
                Some(UnwrapConversion::Duration | UnwrapConversion::DurationSeconds) => duration(text),
            };
            match read {
                Some(value) => number = value,
                None => drop(seen.labels.entry(ERROR.into()).or_insert("SampleExtractionErr".into())),
            }
            if !unwrap.filters.iter().all(|filter| label_filter(&mut seen.labels, filter)) {
                continue;
            }
        }
        let has_failed = seen.labels.contains_key(ERROR);
        if has_failed && !seen.labels.contains_key(PRESERVE) {
            return Err(QueryFailed);
        }
        // Only `by` can keep the unwrapped label.
        let key = match (&range.grouping, &range.unwrap) {
            // Keep all labels, or the error would be lost.
            _ if has_failed && summed.is_none() => seen.labels.clone(),
            (Some(by), _) if !by.without => group_labels(&seen.labels, by),
            (without, unwrap) => {
                seen.labels.retain(|name, _| !unwrap.iter().any(|unwrap| unwrap.label == *name));
                without.as_ref().map_or(seen.labels.clone(), |without| group_labels(&seen.labels, without))
            }
        };
        all.entry(key).or_default().push((seen.time, number));
    }
    if range.op == RangeOp::Absent {
        return Ok(if all.is_empty() {
            LabeledValues::from([(fixed_labels(range), 1.0)])
        } else {
            LabeledValues::new()
        });
    }
    let value = |(labels, mut samples): (LabelMap, Vec<(i64, f64)>)| {
        samples.sort_by_key(|(time, _)| *time);
        Some((labels, aggregate_window(range, &samples, end)?))
    };
    Ok(all.into_iter().filter_map(value).collect())
}

/// Returns the labels that exactly one equality matcher sets.
fn fixed_labels(range: &RangeAggregation) -> LabelMap {
    let matchers = &range.log.matchers;
    let once = |name: &String| matchers.iter().filter(|m| m.name == *name).count() == 1;
    let equal = matchers.iter().filter(|m| m.op == MatchOp::Equal && once(&m.name));
    equal.map(|m| (m.name.clone(), m.value.clone())).collect()
}

/// Returns the value of the window that ends at `end`, if it has one.
fn aggregate_window(range: &RangeAggregation, samples: &[(i64, f64)], end: i64) -> Option<f64> {
    let count = samples.len() as f64;
    let seconds = range.range as f64 / 1e9;
    let numbers = || samples.iter().map(|(_, number)| *number);
    let sum: f64 = numbers().sum();
    Some(match range.op {
        RangeOp::Count => count,
        RangeOp::Rate if range.unwrap.is_none() => count / seconds,
        RangeOp::Rate | RangeOp::BytesRate => sum / seconds,
        RangeOp::Bytes | RangeOp::Sum => sum,
        RangeOp::Avg => sum / count,
        RangeOp::Min => numbers().fold(f64::INFINITY, f64::min),
        RangeOp::Max => numbers().fold(f64::NEG_INFINITY, f64::max),
        RangeOp::First => samples[0].1,
        RangeOp::Last => samples[samples.len() - 1].1,
        RangeOp::Quantile => {
            let quantile = range.param.unwrap_or(0.0);
            if !(0.0..=1.0).contains(&quantile) {
                return Some(if quantile < 0.0 { f64::NEG_INFINITY } else { f64::INFINITY });
            }
            let mut sorted: Vec<f64> = numbers().collect();
            sorted.sort_by(f64::total_cmp);
            let rank = quantile * (count - 1.0);
            let below = sorted[rank.floor() as usize];
            let above = sorted[rank.ceil() as usize];
            below + (above - below) * rank.fract()
        }
        RangeOp::Stddev => variance(&numbers().collect::<Vec<_>>()).sqrt(),
        RangeOp::Stdvar => variance(&numbers().collect::<Vec<_>>()),
        RangeOp::RateCounter => return counter_rate(samples, end, seconds),
        RangeOp::Absent => panic!("nothing has no samples"),
    })
}

/// Prometheus' `rate`: the increase of a counter with resets, extrapolated to the edges of the window. If an edge is
/// further away than 1.1 average gaps, it is extrapolated by half a gap only. The counter is never extrapolated below
/// zero.
fn counter_rate(samples: &[(i64, f64)], end: i64, seconds: f64) -> Option<f64> {
    let first = samples.first()?;
    let last = samples.last()?;
    if first.0 == last.0 {
        return Some(0.0);
    }
    let increase: f64 = samples.windows(2).map(|w| if w[1].1 < w[0].1 { w[1].1 } else { w[1].1 - w[0].1 }).sum();
    let to_start = seconds - (end - first.0) as f64 / 1e9;
    let to_end = (end - last.0) as f64 / 1e9;
    let covered = (last.0 - first.0) as f64 / 1e9;
    let gap = covered / (samples.len() - 1) as f64;
    let extrapolated = |edge: f64| if edge >= gap * 1.1 { gap / 2.0 } else { edge };
    let mut before = extrapolated(to_start);
    if increase > 0.0 && first.1 >= 0.0 {
        before = before.min(covered * first.1 / increase);
    }
    Some(increase * (covered + before + extrapolated(to_end)) / covered / seconds)
}
