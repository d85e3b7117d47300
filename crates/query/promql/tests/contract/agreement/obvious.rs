//! The reference evaluator: a part of the language, evaluated one step at a time straight from its definition, slowly
//! and without any state.

use eval::{aggregate::AggregateOperator, binary::BinaryOperator};
use model::{Labels, Matcher, SeriesSamples, rows::STALE_NAN_BITS};
use ouro_promql::{
    PromqlExpr,
    ast::{AtModifier, DurationKind, ExprKind, SeriesSelector},
};
use std::collections::BTreeMap;

type InstantVector = BTreeMap<Labels, f64>;
/// The labels of a series, the samples in its window, and the end of the window.
type SeriesWindow = (Labels, Vec<(i64, f64)>, i64);

fn is_stale(value: f64) -> bool {
    value.to_bits() == STALE_NAN_BITS
}

fn millis(span: &ouro_promql::ast::DurationExpr) -> Option<i64> {
    match span.kind {
        DurationKind::Fixed(seconds) => Some((seconds * 1000.0) as i64),
        _ => None,
    }
}

fn nameless(labels: &Labels) -> Labels {
    labels.with("__name__", "")
}

/// Returns each matching series with its samples in `(time - length, time]`.
fn windows(all: &[SeriesSamples], selector: &SeriesSelector, length: i64, time: i64) -> Option<Vec<SeriesWindow>> {
    let base = match selector.time_shift.at {
        None => time,
        Some(AtModifier::Time(at)) => at,
        Some(_) => return None,
    };
    let end = base - selector.time_shift.offset.as_ref().map_or(Some(0), millis)?;
    let chosen = all.iter().filter(|series| Matcher::all_match(&selector.matchers, &series.labels()));
    let window = |series: &SeriesSamples| {
        let samples = series.times.iter().copied().zip(series.values.iter().copied());
        samples.filter(|(at, _)| *at > end - length && *at <= end).collect()
    };
    Some(chosen.map(|series| (series.labels(), window(series), end)).collect())
}

/// Evaluates an expression at a time. Returns `None` for unsupported expressions.
pub fn evaluate_vector(all: &[SeriesSamples], expr: &PromqlExpr, time: i64) -> Option<InstantVector> {
    match &expr.kind {
        ExprKind::Paren(inner) => evaluate_vector(all, inner, time),
        ExprKind::Selector(selector) => {
            let windows = windows(all, selector, 300_000, time)?;
            let last = |samples: Vec<(i64, f64)>| samples.last().map(|s| s.1).filter(|v| !is_stale(*v));
            Some(windows.into_iter().filter_map(|(labels, samples, _)| Some((labels, last(samples)?))).collect())
        }
        ExprKind::Call { function, args } => {
            let ExprKind::Range(selector, range) = &args.first()?.kind else { return None };
            let length = millis(range)?;
            let mut out = InstantVector::new();
            for (labels, mut samples, end) in windows(all, selector, length, time)? {
                samples.retain(|(_, value)| !is_stale(*value));
                let kept = if function.name == "last_over_time" { labels } else { nameless(&labels) };
                if let Some(value) = apply_function(function.name, &samples, end, length)? {
                    out.insert(kept, value);
                }
            }
            Some(out)
        }
        ExprKind::Aggregate { op, grouping, param: None, arg } => {
            let mut groups: BTreeMap<Labels, Vec<f64>> = BTreeMap::new();
            for (labels, value) in evaluate_vector(all, arg, time)? {
                let named = |name: &str| grouping.labels.iter().any(|l| l == name);
                let key = match grouping.without {
                    true => labels.without(|name| name == "__name__" || named(name)),
                    false => labels.keep(named),
                };
                groups.entry(key).or_default().push(value);
            }
            groups.into_iter().map(|(labels, values)| Some((labels, fold(*op, &values)?))).collect()
        }
        ExprKind::Binary { op, left, right, return_bool: false, .. } => {
            let ExprKind::Number(number) = right.without_parens().kind else { return None };
            let vector = evaluate_vector(all, left, time)?;
            match op {
                BinaryOperator::Add | BinaryOperator::Sub | BinaryOperator::Mul | BinaryOperator::Div => {
                    Some(vector.into_iter().map(|(l, v)| (nameless(&l), op.apply_to_floats(v, number))).collect())
                }
                BinaryOperator::Less => Some(vector.into_iter().filter(|(_, v)| *v < number).collect()),
                BinaryOperator::Equal => Some(vector.into_iter().filter(|(_, v)| *v == number).collect()),
                _ => None,
            }
        }
        _ => None,
    }
}

fn fold(op: AggregateOperator, values: &[f64]) -> Option<f64> {
    let numbers = || values.iter().copied().filter(|v| !v.is_nan());
    Some(match op {
        AggregateOperator::Sum => values.iter().sum(),
        AggregateOperator::Avg => values.iter().sum::<f64>() / values.len() as f64,
        AggregateOperator::Min => numbers().reduce(f64::min).unwrap_or(f64::NAN),
        AggregateOperator::Max => numbers().reduce(f64::max).unwrap_or(f64::NAN),
        AggregateOperator::Count => values.len() as f64,
        AggregateOperator::Group => 1.0,
        _ => return None,
    })
}

/// Applies a range function. Returns `None` if it is not supported here, and `Some(None)` if it has no result.
fn apply_function(name: &str, samples: &[(i64, f64)], end: i64, length: i64) -> Option<Option<f64>> {
    let values: Vec<f64> = samples.iter().map(|s| s.1).collect();
    let pairs = || values.windows(2);
    let answer = match name {
        "count_over_time" => values.len() as f64,
        "present_over_time" => 1.0,
        "last_over_time" => *values.last().unwrap_or(&0.0),
        "sum_over_time" => values.iter().sum(),
        "avg_over_time" => values.iter().sum::<f64>() / values.len() as f64,
        "min_over_time" => fold(AggregateOperator::Min, &values)?,
        "max_over_time" => fold(AggregateOperator::Max, &values)?,
        "resets" => pairs().filter(|p| p[1] < p[0]).count() as f64,
        "changes" => pairs().filter(|p| p[0] != p[1] && !(p[0].is_nan() && p[1].is_nan())).count() as f64,
        "rate" | "increase" => return Some(extrapolated_growth(name, samples, end, length)),
        _ => return None,
    };
    Some((!values.is_empty()).then_some(answer))
}

/// Returns the increase or rate of a counter, extrapolated to the borders of its window.
fn extrapolated_growth(name: &str, samples: &[(i64, f64)], end: i64, length: i64) -> Option<f64> {
    let [(first, begin), .., (last, value)] = samples else { return None };
    let lost: f64 = samples.windows(2).filter(|p| p[1].1 < p[0].1).map(|p| p[0].1).sum();
    let grown = value - begin + lost;
    let sampled = (last - first) as f64;
    let average = sampled / (samples.len() - 1) as f64;
    let near = |gap: i64| if gap as f64 >= average * 1.1 { average / 2.0 } else { gap as f64 };
    let mut before = near(first - (end - length));
    if grown > 0.0 && *begin >= 0.0 {
        before = before.min(sampled * (begin / grown));
    }
    let whole = grown * ((sampled + before + near(end - last)) / sampled);
    Some(if name == "rate" { whole / (length as f64 / 1000.0) } else { whole })
}
