//! Native histograms, as Prometheus remote write 2.0 and its TSDB define them.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The schema of histograms whose bucket bounds are listed in `custom_values`.
pub const CUSTOM_BUCKETS: i32 = -53;

/// How a histogram's counter reset relates to the sample before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub enum ResetHint {
    #[default]
    Unknown,
    Yes,
    No,
    Gauge,
}

impl ResetHint {
    /// The number in remote write's `ResetHint`.
    pub fn code(self) -> u8 {
        match self {
            ResetHint::Unknown => 0,
            ResetHint::Yes => 1,
            ResetHint::No => 2,
            ResetHint::Gauge => 3,
        }
    }

    pub fn from_code(code: u64) -> ResetHint {
        match code {
            1 => ResetHint::Yes,
            2 => ResetHint::No,
            3 => ResetHint::Gauge,
            _ => ResetHint::Unknown,
        }
    }
}

/// `length` consecutive buckets that begin `offset` buckets after the end of the previous span. The first span counts
/// from index 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BucketSpan {
    pub offset: i32,
    pub length: u32,
}

/// A native histogram sample with absolute float counts. Integer histograms are converted without loss up to 2^53;
/// `integer` records that the source was one.
#[derive(Debug, Clone, Default)]
pub struct Histogram {
    /// -4 to 8 for exponential buckets, -53 for custom buckets.
    pub schema: i32,
    pub zero_threshold: f64,
    pub zero_count: f64,
    pub count: f64,
    pub sum: f64,
    pub reset: ResetHint,
    pub integer: bool,
    pub positive_spans: Vec<BucketSpan>,
    /// Absolute counts, one for each bucket of `positive_spans`.
    pub positive: Vec<f64>,
    pub negative_spans: Vec<BucketSpan>,
    pub negative: Vec<f64>,
    /// Upper bounds of custom buckets, ascending, without +Inf. Empty for other schemas.
    pub custom_values: Arc<[f64]>,
}

impl Histogram {
    /// Approximate size in memory in bytes, for budgets. Histograms usually share their custom bounds.
    pub fn memory_bytes(&self) -> usize {
        let spans = self.positive_spans.len() + self.negative_spans.len();
        size_of::<Histogram>() + 8 * (spans + self.positive.len() + self.negative.len())
    }

    /// Merges exponential buckets into those of a lower schema. The upper bound of bucket *i* is base^*i*, so the last
    /// bucket merged into a wider one has the same upper bound.
    pub fn reduce_schema(&mut self, schema: i32) {
        let shift = self.schema - schema;
        let merge = |spans: &[BucketSpan], counts: &[f64]| {
            let mut end = 0;
            let indexes = spans.iter().flat_map(|span| {
                let start = end + i64::from(span.offset);
                end = start + i64::from(span.length);
                start..end
            });
            pack_buckets(indexes.zip(counts).map(|(index, count)| (((index - 1) >> shift) + 1, *count)))
        };
        (self.negative_spans, self.negative) = merge(&self.negative_spans, &self.negative);
        (self.positive_spans, self.positive) = merge(&self.positive_spans, &self.positive);
        self.schema = schema;
    }
}

/// Converts ascending indexes and their counts to spans and counts. Counts with the same index are added.
pub fn pack_buckets(buckets: impl Iterator<Item = (impl Into<i64>, f64)>) -> (Vec<BucketSpan>, Vec<f64>) {
    let mut spans = Vec::<BucketSpan>::new();
    let mut counts = Vec::<f64>::new();
    let mut end = 0i64;
    for (index, count) in buckets {
        let gap = index.into() - end;
        match spans.last_mut().zip(counts.last_mut()) {
            Some((_, sum)) if gap < 0 => {
                *sum += count;
                continue;
            }
            Some((span, _)) if gap == 0 => span.length += 1,
            _ => spans.push(BucketSpan { offset: gap.clamp(i32::MIN.into(), i32::MAX.into()) as i32, length: 1 }),
        }
        counts.push(count);
        end += gap + 1;
    }
    (spans, counts)
}

/// Compares floats bit by bit, so NaN payloads and the sign of zero matter.
impl PartialEq for Histogram {
    fn eq(&self, other: &Histogram) -> bool {
        let bits = |values: &[f64]| values.iter().map(|v| v.to_bits()).collect::<Vec<_>>();
        self.schema == other.schema
            && self.reset == other.reset
            && self.integer == other.integer
            && [self.zero_threshold, self.zero_count, self.count, self.sum].map(f64::to_bits)
                == [other.zero_threshold, other.zero_count, other.count, other.sum].map(f64::to_bits)
            && self.positive_spans == other.positive_spans
            && self.negative_spans == other.negative_spans
            && bits(&self.positive) == bits(&other.positive)
            && bits(&self.negative) == bits(&other.negative)
            && bits(&self.custom_values) == bits(&other.custom_values)
    }
}
