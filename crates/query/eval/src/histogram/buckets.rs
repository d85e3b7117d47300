//! Bounds of buckets, and the buckets of a histogram in order.

use crate::histogram::NativeHistogram;
use std::{borrow::Cow, sync::LazyLock};

const FINEST_SCHEMA: i32 = 8;

/// The bounds of the finest schema from 1 up to 2. Coarser schemas use some of them.
static OCTAVE_BOUNDS: LazyLock<[f64; 1 << FINEST_SCHEMA]> =
    LazyLock::new(|| std::array::from_fn(|at| (at as f64 / f64::from(1i32 << FINEST_SCHEMA)).exp2()));

/// A bucket with its bounds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct HistogramBucket {
    pub lower: f64,
    pub upper: f64,
    pub count: f64,
}

/// The upper bound of a positive exponential bucket: 2^(index · 2^-schema), the largest float where that overflows.
pub fn upper_bound(index: i32, schema: i32) -> f64 {
    let bound = exponential_bound(index, schema);
    // The bucket that would end at 2^1024 ends at the largest float, and the next one at infinity.
    if bound.is_infinite() && self::exponential_bound(index.saturating_sub(1), schema).is_finite() {
        f64::MAX
    } else {
        bound
    }
}

/// The lower bound of a positive exponential bucket.
pub fn lower_bound(index: i32, schema: i32) -> f64 {
    upper_bound(index.saturating_sub(1), schema)
}

fn exponential_bound(index: i32, schema: i32) -> f64 {
    if schema <= 0 {
        let exponent = i64::from(index) << (-schema).clamp(0, 16);
        return power_of_two(exponent.clamp(-2000, 2000) as i32);
    }
    let schema = schema.min(16);
    let whole = index >> schema;
    let fraction = index & ((1 << schema) - 1);
    let within_octave = match schema <= FINEST_SCHEMA {
        true => OCTAVE_BOUNDS[(fraction << (FINEST_SCHEMA - schema)) as usize],
        false => (f64::from(fraction) / f64::from(1 << schema)).exp2(),
    };
    power_of_two(whole.clamp(-2000, 2000)) * within_octave
}

fn power_of_two(exponent: i32) -> f64 {
    match exponent {
        -1022..=1023 => f64::from_bits(((exponent + 1023) as u64) << 52),
        _ => 2f64.powi(exponent),
    }
}

/// Returns buckets of `schema` in the layout of `target`, without those that its zero bucket covers completely.
pub(super) fn in_layout_of<'b>(
    target: &NativeHistogram,
    buckets: &'b [(i32, f64)],
    schema: i32,
) -> Cow<'b, [(i32, f64)]> {
    let threshold = target.zero_threshold;
    let covered = buckets.iter().take_while(|(index, _)| threshold > 0.0 && upper_bound(*index, schema) <= threshold);
    let outside = &buckets[covered.count()..];
    match schema == target.schema {
        true => Cow::Borrowed(outside),
        false => Cow::Owned(reduce_resolution(outside.iter().copied(), schema, target.schema)),
    }
}

/// Merges buckets of `schema` into those of the coarser schema `to`.
pub fn reduce_resolution(from: impl Iterator<Item = (i32, f64)>, schema: i32, to: i32) -> Vec<(i32, f64)> {
    let shift = (schema - to).clamp(0, 31) as u32;
    let mut out: Vec<(i32, f64)> = Vec::new();
    for (index, count) in from {
        let target = if shift == 0 { index } else { (index.saturating_sub(1) >> shift) + 1 };
        match out.last_mut() {
            Some(last) if last.0 == target => last.1 += count,
            _ => out.push((target, count)),
        }
    }
    out
}

impl NativeHistogram {
    /// Returns all buckets in ascending order. Buckets that overlap the zero bucket begin at its end.
    pub fn buckets(&self) -> Vec<HistogramBucket> {
        if self.is_custom() {
            return self.positive.iter().map(|(index, count)| self.custom_bucket(*index, *count)).collect();
        }
        let mut out = Vec::with_capacity(self.positive.len() + self.negative.len() + 1);
        let begin = |index: i32| lower_bound(index, self.schema).max(self.zero_threshold);
        for (index, count) in self.negative.iter().rev() {
            out.push(HistogramBucket {
                lower: -upper_bound(*index, self.schema),
                upper: -begin(*index),
                count: *count,
            });
        }
        if self.zero_count != 0.0 {
            out.push(HistogramBucket {
                lower: -self.zero_threshold,
                upper: self.zero_threshold,
                count: self.zero_count,
            });
        }
        for (index, count) in &self.positive {
            out.push(HistogramBucket { lower: begin(*index), upper: upper_bound(*index, self.schema), count: *count });
        }
        out
    }

    /// Formats the histogram as Prometheus does in labels: `{count:4, sum:5, (1,2]:1}`.
    pub fn to_text(&self) -> String {
        use crate::number::format_general;
        let mut out = format!("{{count:{}, sum:{}", format_general(self.count), format_general(self.sum));
        for bucket in self.buckets().iter().filter(|b| b.count != 0.0) {
            let zero = !self.is_custom() && bucket.lower <= 0.0 && bucket.upper >= 0.0;
            let first = self.is_custom() && bucket.lower == f64::NEG_INFINITY;
            let open = if zero || first || bucket.upper < 0.0 { '[' } else { '(' };
            let close = if zero || bucket.upper > 0.0 || self.is_custom() { ']' } else { ')' };
            out += &format!(
                ", {open}{},{}{close}:{}",
                format_general(bucket.lower),
                format_general(bucket.upper),
                format_general(bucket.count)
            );
        }
        out + "}"
    }

    fn custom_bucket(&self, index: i32, count: f64) -> HistogramBucket {
        let at = |i: i64| usize::try_from(i).ok().and_then(|i| self.custom.get(i)).copied();
        let upper = at(i64::from(index)).unwrap_or(f64::INFINITY);
        let lower = match index {
            0 => f64::NEG_INFINITY,
            _ => at(i64::from(index) - 1).unwrap_or_else(|| self.custom.last().copied().unwrap_or(f64::NEG_INFINITY)),
        };
        HistogramBucket { lower, upper, count }
    }
}
