//! Determines which samples a range query can read. The querier uses it to decide which results can be cached, and for
//! how long.

use crate::{
    ast::{AtModifier, DurationExpr, ExprKind, PromqlExpr, RangeEdges, SeriesSelector, TimeShift},
    options::PromqlOptions,
};
use model::{Matcher, TimeRange};

/// Returns a time range, in milliseconds, that includes all samples on which the steps from `start` to `end` (both
/// included) can depend.
///
/// Returns `None` if no samples are read, or if a step depends on more than its own time and samples: on the start or
/// end of the query, or on the order of series.
pub fn sample_range(expr: &PromqlExpr, start: i64, end: i64, step: i64, options: &PromqlOptions) -> Option<TimeRange> {
    if expr.any(&mut |expr| depends_on_all_steps(expr)) {
        return None;
    }
    let lookback = i64::try_from(options.lookback.as_millis()).ok()?;
    let mut seen = RangeCollector { step, reads: Vec::new() };
    seen.visit_expr(expr, TimeRange::new(start, end))?;
    // Extended range selectors read samples around their window, and histogram functions samples before it.
    let ranges = seen.reads.iter().map(|read| read.range(read.window.checked_add(lookback.checked_mul(2)?)?, lookback));
    ranges.collect::<Option<Vec<_>>>()?.into_iter().reduce(TimeRange::union)
}

/// Returns the selectors of an instant query with the ranges that they usually read. Selectors can be missing, and some
/// functions read more.
pub(crate) fn selector_ranges<'e>(
    expr: &'e PromqlExpr,
    time: i64,
    options: &PromqlOptions,
) -> Vec<(&'e [Matcher], TimeRange)> {
    let lookback = i64::try_from(options.lookback.as_millis()).unwrap_or(i64::MAX);
    let mut seen = RangeCollector { step: 0, reads: Vec::new() };
    let _ = seen.visit_expr(expr, TimeRange::new(time, time));
    let with_range =
        |read: SelectorRead<'e>| Some((&read.selector.matchers[..], read.range(read.window_or(lookback), lookback)?));
    seen.reads.into_iter().filter_map(with_range).collect()
}

/// Returns every selector with the times that its windows cover. From the first one on that depends on the start or end
/// of the query, these are all times.
pub fn selector_windows<'e>(
    expr: &'e PromqlExpr,
    steps: TimeRange,
    step: i64,
    options: &PromqlOptions,
) -> Vec<(&'e [Matcher], TimeRange)> {
    let lookback = i64::try_from(options.lookback.as_millis()).unwrap_or(i64::MAX);
    let mut seen = RangeCollector { step, reads: Vec::new() };
    let _ = seen.visit_expr(expr, steps);

    // A window does not include its start.
    let mut windows = seen.reads.iter().map(|read| read.range(read.window_or(lookback) - 1, lookback));
    expr.selectors()
        .into_iter()
        .map(|matchers| (matchers, windows.next().flatten().unwrap_or(TimeRange::ALL)))
        .collect()
}

/// Whether a step of this expression depends on other steps, apart from its subexpressions, durations and `@`
/// modifiers, which are checked separately.
fn depends_on_all_steps(expr: &PromqlExpr) -> bool {
    match &expr.kind {
        // `info` uses all steps to find out which series are info series themselves.
        ExprKind::Call { function, .. } => matches!(function.name, "info" | "start" | "end" | "range"),
        _ => false,
    }
}

struct SelectorRead<'e> {
    selector: &'e SeriesSelector,
    /// Milliseconds; zero for an instant selector.
    window: i64,
    /// The times of its evaluations, after `offset` and `@`.
    at: TimeRange,
}

impl SelectorRead<'_> {
    fn window_or(&self, lookback: i64) -> i64 {
        if self.window == 0 { lookback } else { self.window }
    }

    fn range(&self, before: i64, lookback: i64) -> Option<TimeRange> {
        let after = if self.selector.range_edges == RangeEdges::Smoothed { lookback } else { 0 };
        Some(TimeRange::new(self.at.min.checked_sub(before)?, self.at.max.checked_add(after)?))
    }
}

struct RangeCollector<'e> {
    step: i64,
    reads: Vec<SelectorRead<'e>>,
}

impl<'e> RangeCollector<'e> {
    /// Adds the samples that an expression reads if it is evaluated at times within `at`.
    fn visit_expr(&mut self, expr: &'e PromqlExpr, at: TimeRange) -> Option<()> {
        match &expr.kind {
            ExprKind::Selector(selector) => self.visit_selector(selector, 0, at),
            ExprKind::Range(selector, range) => self.visit_selector(selector, self.millis(range)?, at),
            ExprKind::Subquery(subquery) => {
                let at = self.shift_range(&subquery.time_shift, at)?;
                let range = self.millis(&subquery.range)?;
                // Its step must not depend on the range of the query either.
                subquery.step.as_ref().map_or(Some(0), |step| self.millis(step))?;
                self.visit_expr(&subquery.expr, TimeRange::new(at.min.checked_sub(range)?, at.max))
            }
            _ => expr.children().into_iter().try_for_each(|child| self.visit_expr(child, at)),
        }
    }

    fn visit_selector(&mut self, selector: &'e SeriesSelector, window: i64, at: TimeRange) -> Option<()> {
        let at = self.shift_range(&selector.time_shift, at)?;
        self.reads.push(SelectorRead { selector, window, at });
        Some(())
    }

    fn shift_range(&self, shift: &TimeShift, at: TimeRange) -> Option<TimeRange> {
        let at = match shift.at {
            None => at,
            Some(AtModifier::Time(time)) => TimeRange::new(time, time),
            Some(AtModifier::Start | AtModifier::End) => return None,
        };
        let offset = shift.offset.as_ref().map_or(Some(0), |span| self.millis(span))?;
        Some(TimeRange::new(at.min.checked_sub(offset)?, at.max.checked_sub(offset)?))
    }

    /// Also returns `None` if the evaluation would fail.
    fn millis(&self, span: &DurationExpr) -> Option<i64> {
        let millis = (span.seconds(Some(self.step as f64 / 1000.0), None).ok()? * 1000.0).round();
        (millis.abs() < i64::MAX as f64 / 4.0).then_some(millis as i64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sample_ranges_follow_from_the_query() {
        let check = |text: &str, want: Option<(i64, i64)>| {
            let expr = crate::parse(text).expect("a query");
            let found = sample_range(&expr, 1_000_000, 2_000_000, 10_000, &PromqlOptions::default());
            assert_eq!(found.map(|range| (range.min, range.max)), want, "{text}");
        };
        const BEFORE: i64 = 600_000;
        check("up", Some((1_000_000 - BEFORE, 2_000_000)));
        check("up offset 1m", Some((940_000 - BEFORE, 1_940_000)));
        check("up offset -1m", Some((1_060_000 - BEFORE, 2_060_000)));
        check("up @ 500", Some((500_000 - BEFORE, 500_000)));
        check("rate(up[1m]) / up offset -1h", Some((940_000 - BEFORE, 5_600_000)));
        check("max_over_time(rate(up[1m])[5m:1m] offset 10s)", Some((630_000 - BEFORE, 1_990_000)));
        check("max_over_time((up @ 3000)[5m:1m])", Some((3_000_000 - BEFORE, 3_000_000)));
        check("rate(up[step()*2])", Some((980_000 - BEFORE, 2_000_000)));
        check("up smoothed", Some((1_000_000 - BEFORE, 2_300_000)));
        check("sum by (a) (topk(2, up)) + on () vector(time())", Some((1_000_000 - BEFORE, 2_000_000)));
        check("count_over_time(up[1h:range()/100])", None);
        for text in ["1", "vector(time())", "up @ end()", "rate(up[1m] @ start())", "info(up)"] {
            check(text, None);
        }
        for text in ["rate(up[range()])", "up + scalar(vector(end()))", "up offset (1m / (step() - step()))"] {
            check(text, None);
        }
    }
}
