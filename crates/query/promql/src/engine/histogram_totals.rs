//! Prepares native histograms for `histogram_count`, `histogram_sum` and `histogram_avg`. Once each sample says whether
//! it follows a reset, most arguments of these functions need no buckets.

use crate::{
    ast::{ExprKind, PromqlExpr, RangeEdges},
    engine::selector::is_stale,
};
use eval::{aggregate::AggregateOperator, binary::BinaryOperator, histogram::NativeHistogram};
use model::{Histogram, SeriesSamples, histogram::ResetHint};
use std::sync::Arc;

pub(super) fn is_totals_function(name: &str) -> bool {
    matches!(name, "histogram_count" | "histogram_sum" | "histogram_avg")
}

/// Whether buckets can change the result of any such function in a query.
pub(super) fn totals_need_buckets(query: &PromqlExpr) -> bool {
    query.any(&mut |expr| match &expr.kind {
        ExprKind::Call { function, args } if is_totals_function(function.name) => {
            args.iter().any(|arg| arg.any(&mut may_use_buckets))
        }
        _ => false,
    })
}

fn may_use_buckets(expr: &PromqlExpr) -> bool {
    use BinaryOperator::{TrimLower, TrimUpper};
    match &expr.kind {
        ExprKind::Number(_) | ExprKind::String(_) | ExprKind::Paren(_) | ExprKind::Plus(_) | ExprKind::Negate(_) => {
            false
        }
        ExprKind::Selector(selector) | ExprKind::Range(selector, _) => selector.range_edges != RangeEdges::Plain,
        // A subquery removes the reset hints.
        ExprKind::Subquery(_) => true,
        ExprKind::Call { function, .. } => function.name == "changes",
        ExprKind::Aggregate { op, .. } => !matches!(op, AggregateOperator::Sum | AggregateOperator::Avg),
        ExprKind::Binary { op, .. } => op.is_comparison() || matches!(op, TrimLower | TrimUpper),
    }
}

/// Sets missing reset hints by comparing each histogram with its predecessor.
pub(super) fn fill_reset_hints(series: &mut SeriesSamples) {
    let mut previous: Option<&Histogram> = None;
    for sample in series.histograms.iter_mut().filter(|sample| !is_stale(&sample.value)) {
        if sample.value.reset == ResetHint::Unknown
            && let Some(previous) = previous
        {
            let is_reset = !has_only_grown(&sample.value, previous)
                && NativeHistogram::from_model(&sample.value).is_reset_after(&NativeHistogram::from_model(previous));
            Arc::make_mut(&mut sample.value).reset = if is_reset { ResetHint::Yes } else { ResetHint::No };
        }
        previous = Some(&*sample.value);
    }
}

/// Whether both have the same layout and no count has decreased.
pub(super) fn has_only_grown(now: &Histogram, before: &Histogram) -> bool {
    // This loop has no branches, so it is vectorized.
    let have_grown = |now: &[f64], before: &[f64]| {
        now.len() == before.len() && now.iter().zip(before).fold(true, |all, (now, before)| all & (now >= before))
    };
    now.schema == before.schema
        && now.zero_threshold == before.zero_threshold
        && now.positive_spans == before.positive_spans
        && now.negative_spans == before.negative_spans
        && now.custom_values == before.custom_values
        && now.count >= before.count
        && now.zero_count >= before.zero_count
        && have_grown(&now.positive, &before.positive)
        && have_grown(&now.negative, &before.negative)
}

/// Schemas and custom bounds stay, because annotations depend on them.
pub(super) fn remove_buckets(series: &mut SeriesSamples) {
    let has_spans =
        |histogram: &Histogram| !histogram.positive_spans.is_empty() || !histogram.negative_spans.is_empty();
    for sample in series.histograms.iter_mut().filter(|sample| has_spans(&sample.value)) {
        let histogram = Arc::make_mut(&mut sample.value);
        histogram.positive_spans = Vec::new();
        histogram.positive = Vec::new();
        histogram.negative_spans = Vec::new();
        histogram.negative = Vec::new();
    }
}
