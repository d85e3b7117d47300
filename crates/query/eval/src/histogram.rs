//! Native histograms in the form that queries work on: sparse buckets by index, and their arithmetic.
//!
//! Schemas, zero buckets, custom buckets and reset hints follow the rules of Prometheus.

pub mod buckets;
pub mod quantile;
pub mod reset;
pub mod trim;

use model::{
    Histogram,
    histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint},
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A histogram whose buckets are pairs of index and count, ascending by index, instead of spans.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct NativeHistogram {
    /// -4 to 8 for exponential buckets, -53 for custom buckets.
    pub schema: i32,
    pub zero_threshold: f64,
    pub zero_count: f64,
    pub count: f64,
    pub sum: f64,
    pub reset: ResetHint,
    pub positive: Vec<(i32, f64)>,
    pub negative: Vec<(i32, f64)>,
    /// Upper bounds of custom buckets, ascending, without +Inf.
    pub custom: Arc<[f64]>,
}

/// A histogram with exponential buckets cannot be combined with one with custom buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IncompatibleSchemas;

/// What an addition or subtraction had to adjust. The user is informed about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MergeAdjustments {
    /// One histogram has the hint that its counter was reset, the other that it was not.
    pub hints_conflict: bool,
    /// Custom bounds differed. The result has only those that both have.
    pub bounds_reconciled: bool,
}

impl NativeHistogram {
    pub fn from_model(from: &Histogram) -> NativeHistogram {
        NativeHistogram {
            schema: from.schema,
            zero_threshold: from.zero_threshold,
            zero_count: from.zero_count,
            count: from.count,
            sum: from.sum,
            reset: from.reset,
            positive: expand_spans(&from.positive_spans, &from.positive),
            negative: expand_spans(&from.negative_spans, &from.negative),
            custom: Arc::clone(&from.custom_values),
        }
    }

    /// Converts to the stored form with spans, without empty buckets.
    pub fn to_model(&self) -> Histogram {
        let (positive_spans, positive) = build_spans(&self.positive);
        let (negative_spans, negative) = build_spans(&self.negative);
        Histogram {
            schema: self.schema,
            zero_threshold: self.zero_threshold,
            zero_count: self.zero_count,
            count: self.count,
            sum: self.sum,
            reset: self.reset,
            integer: false,
            positive_spans,
            positive,
            negative_spans,
            negative,
            custom_values: Arc::clone(&self.custom),
        }
    }

    pub fn is_custom(&self) -> bool {
        self.schema == CUSTOM_BUCKETS
    }

    /// The approximate size in memory in bytes.
    pub fn size(&self) -> usize {
        160 + 16 * (self.positive.len() + self.negative.len())
    }

    /// Returns an empty histogram with the same schema and custom bounds.
    pub fn empty_like(&self) -> NativeHistogram {
        NativeHistogram { schema: self.schema, custom: Arc::clone(&self.custom), ..NativeHistogram::default() }
    }

    pub fn mean(&self) -> f64 {
        self.sum / self.count
    }

    /// Multiplies all counts and the sum.
    pub fn scale(&mut self, factor: f64) {
        self.map_counts(|v| v * factor);
        if factor < 0.0 {
            self.reset = ResetHint::Gauge;
        }
    }

    /// Divides all counts and the sum. Division by zero removes the buckets.
    pub fn divide(&mut self, divisor: f64) {
        self.map_counts(|v| v / divisor);
        if divisor == 0.0 {
            self.positive.clear();
            self.negative.clear();
        }
        if divisor < 0.0 {
            self.reset = ResetHint::Gauge;
        }
    }

    fn map_counts(&mut self, f: impl Fn(f64) -> f64) {
        self.zero_count = f(self.zero_count);
        self.count = f(self.count);
        self.sum = f(self.sum);
        self.positive.iter_mut().chain(&mut self.negative).for_each(|(_, count)| *count = f(*count));
    }

    /// Adds `other`. The result has the coarser layout of the two.
    pub fn add(&mut self, other: &NativeHistogram) -> Result<MergeAdjustments, IncompatibleSchemas> {
        self.combine(other, 1.0)
    }

    /// Subtracts `other`.
    pub fn sub(&mut self, other: &NativeHistogram) -> Result<MergeAdjustments, IncompatibleSchemas> {
        self.combine(other, -1.0)
    }

    fn combine(&mut self, other: &NativeHistogram, sign: f64) -> Result<MergeAdjustments, IncompatibleSchemas> {
        if self.is_custom() != other.is_custom() {
            return Err(IncompatibleSchemas);
        }
        let mut adjustments =
            MergeAdjustments { hints_conflict: self.merge_reset_hint(other.reset), bounds_reconciled: false };
        self.count += sign * other.count;
        self.sum += sign * other.sum;
        if self.is_custom() {
            if same_bounds(&self.custom, &other.custom) {
                add_buckets(&mut self.positive, &other.positive, sign);
                return Ok(adjustments);
            }
            adjustments.bounds_reconciled = true;
            let common = common_bounds(&self.custom, &other.custom);
            let mut mine = merge_into_bounds(&self.positive, &self.custom, &common);
            add_buckets(&mut mine, &merge_into_bounds(&other.positive, &other.custom, &common), sign);
            self.positive = mine;
            self.custom = common.into();
            return Ok(adjustments);
        }
        if self.schema == other.schema && self.zero_threshold == other.zero_threshold && !other.has_covered_buckets() {
            self.zero_count += sign * other.zero_count;
            add_buckets(&mut self.positive, &other.positive, sign);
            add_buckets(&mut self.negative, &other.negative, sign);
            return Ok(adjustments);
        }

        let other_zero = self.reconcile_zero(other);
        self.zero_count += sign * other_zero;
        let schema = self.schema.min(other.schema);
        self.reduce_to(schema);
        let positive = buckets::in_layout_of(self, &other.positive, other.schema);
        let negative = buckets::in_layout_of(self, &other.negative, other.schema);
        add_buckets(&mut self.positive, &positive, sign);
        add_buckets(&mut self.negative, &negative, sign);
        Ok(adjustments)
    }

    /// Whether the zero bucket covers other buckets completely. These are neither added nor subtracted.
    pub fn has_covered_buckets(&self) -> bool {
        let is_covered = |(index, _): &(i32, f64)| buckets::upper_bound(*index, self.schema) <= self.zero_threshold;
        !self.is_custom()
            && self.zero_threshold > 0.0
            && (self.positive.first().is_some_and(is_covered) || self.negative.first().is_some_and(is_covered))
    }

    /// Combines the reset hints. Returns whether they conflict.
    fn merge_reset_hint(&mut self, other: ResetHint) -> bool {
        use ResetHint::{Gauge, Unknown};
        match (self.reset, other) {
            (a, b) if a == b => false,
            (Gauge, _) | (Unknown, Unknown) => false,
            (_, Gauge) => {
                self.reset = Gauge;
                false
            }
            (Unknown, _) => false,
            (_, Unknown) => {
                self.reset = Unknown;
                false
            }
            _ => {
                self.reset = Unknown;
                true
            }
        }
    }

    /// Merges buckets to the coarser schema `schema`. Does nothing if it is not coarser.
    pub fn reduce_to(&mut self, schema: i32) {
        if schema >= self.schema || self.is_custom() {
            return;
        }
        self.positive = buckets::reduce_resolution(self.positive.iter().copied(), self.schema, schema);
        self.negative = buckets::reduce_resolution(self.negative.iter().copied(), self.schema, schema);
        self.schema = schema;
    }

    /// Widens the zero buckets until both have the same threshold. Returns the count of the widened zero bucket of
    /// `other`.
    fn reconcile_zero(&mut self, other: &NativeHistogram) -> f64 {
        let mut count = other.zero_count;
        let mut threshold = other.zero_threshold;
        // Thresholds only grow, from one bucket bound to the next, so the loop ends.
        while threshold != self.zero_threshold {
            if self.zero_threshold > threshold {
                (count, threshold) = other.zero_count_within(self.zero_threshold);
            } else if threshold > self.zero_threshold {
                (self.zero_count, self.zero_threshold) = self.zero_count_within(threshold);
                let schema = self.schema;
                let threshold = self.zero_threshold;
                self.positive.retain(|(index, _)| buckets::lower_bound(*index, schema) >= threshold);
                self.negative.retain(|(index, _)| buckets::lower_bound(*index, schema) >= threshold);
            } else {
                break; // A threshold that is not a number.
            }
        }
        count
    }

    /// Returns the count of a zero bucket up to `threshold`, and the threshold that it needs so that it splits no
    /// bucket.
    fn zero_count_within(&self, threshold: f64) -> (f64, f64) {
        // The histogram's own threshold may lie within a bucket, which then has only the observations above it.
        if threshold == self.zero_threshold {
            return (self.zero_count, threshold);
        }

        let mut threshold = threshold;
        loop {
            let mut count = self.zero_count;
            let mut grown = threshold;
            for (index, observed) in self.positive.iter().chain(&self.negative) {
                if buckets::lower_bound(*index, self.schema) >= threshold {
                    continue;
                }
                count += observed;
                let upper = buckets::upper_bound(*index, self.schema);
                if upper > grown && *observed != 0.0 {
                    grown = upper;
                }
            }
            // NaN never equals itself, but does not grow either.
            if grown == threshold || threshold.is_nan() {
                return (count, threshold);
            }
            threshold = grown;
        }
    }

    /// Whether both have the same observations. Empty buckets and reset hints are ignored.
    pub fn is_equivalent(&self, other: &NativeHistogram) -> bool {
        let equal = |a: f64, b: f64| a == b || (a.is_nan() && b.is_nan());
        let buckets = |a: &[(i32, f64)], b: &[(i32, f64)]| {
            let some = |v: &[(i32, f64)]| v.iter().copied().filter(|(_, c)| *c != 0.0).collect::<Vec<_>>();
            let a = some(a);
            let b = some(b);
            a.len() == b.len() && a.iter().zip(&b).all(|(a, b)| a.0 == b.0 && equal(a.1, b.1))
        };
        self.schema == other.schema
            && equal(self.count, other.count)
            && equal(self.sum, other.sum)
            && (self.is_custom() && same_bounds(&self.custom, &other.custom)
                || !self.is_custom()
                    && self.zero_threshold == other.zero_threshold
                    && equal(self.zero_count, other.zero_count))
            && buckets(&self.positive, &other.positive)
            && buckets(&self.negative, &other.negative)
    }
}

/// Whether two lists of custom bounds are the same.
pub fn same_bounds(a: &[f64], b: &[f64]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| a == b)
}

/// Returns the bounds that both lists have.
fn common_bounds(a: &[f64], b: &[f64]) -> Vec<f64> {
    a.iter().copied().filter(|bound| b.binary_search_by(|x| x.total_cmp(bound)).is_ok()).collect()
}

/// Merges custom buckets into the wider buckets between `common` bounds.
fn merge_into_bounds(from: &[(i32, f64)], bounds: &[f64], common: &[f64]) -> Vec<(i32, f64)> {
    let mut out: Vec<(i32, f64)> = Vec::new();
    for (index, count) in from {
        let upper = usize::try_from(*index).ok().and_then(|i| bounds.get(i)).copied().unwrap_or(f64::INFINITY);
        let target = common.partition_point(|bound| *bound < upper) as i32;
        match out.last_mut() {
            Some(last) if last.0 == target => last.1 += count,
            _ => out.push((target, *count)),
        }
    }
    out
}

fn add_buckets(to: &mut Vec<(i32, f64)>, from: &[(i32, f64)], sign: f64) {
    // Add in place up to the first bucket that `to` lacks.
    let mut added = 0;
    for (own, other) in to.iter_mut().zip(from).take_while(|(own, other)| own.0 == other.0) {
        own.1 += sign * other.1;
        added += 1;
    }
    for (index, count) in &mut to[added..] {
        let Some(other) = from.get(added) else { break };
        if other.0 == *index {
            *count += sign * other.1;
            added += 1;
        }
    }
    let from = &from[added..];
    if from.is_empty() {
        return;
    }

    let mut out = Vec::with_capacity(to.len().max(from.len()));
    let mut mine = to.iter().peekable();
    let mut theirs = from.iter().peekable();
    loop {
        match (mine.peek(), theirs.peek()) {
            (Some(a), Some(b)) if a.0 == b.0 => {
                out.push((a.0, a.1 + sign * b.1));
                mine.next();
                theirs.next();
            }
            (Some(a), Some(b)) if a.0 < b.0 => {
                out.push(**a);
                mine.next();
            }
            (_, Some(b)) => {
                out.push((b.0, sign * b.1));
                theirs.next();
            }
            (Some(a), None) => {
                out.push(**a);
                mine.next();
            }
            (None, None) => break,
        }
    }
    *to = out;
}

/// Converts spans to indexes. The result has at most as many buckets as there are counts, even if the spans are
/// invalid.
fn expand_spans(spans: &[BucketSpan], counts: &[f64]) -> Vec<(i32, f64)> {
    let mut out = Vec::with_capacity(counts.len());
    let mut index = 0i32;
    let mut counts = counts.iter();
    for span in spans {
        index = index.saturating_add(span.offset);
        for _ in 0..span.length {
            let Some(count) = counts.next() else { return out };
            // Keep the result ascending if an invalid span goes backwards.
            if out.last().is_none_or(|(last, _)| *last < index) {
                out.push((index, *count));
            }
            index = index.saturating_add(1);
        }
    }
    out
}

fn build_spans(buckets: &[(i32, f64)]) -> (Vec<BucketSpan>, Vec<f64>) {
    model::histogram::pack_buckets(buckets.iter().copied().filter(|(_, count)| *count != 0.0))
}

#[cfg(test)]
mod tests;
