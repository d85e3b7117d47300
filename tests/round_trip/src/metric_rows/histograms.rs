//! Draws the native histograms of a series.

use crate::choices::RandomChoices;
use model::Histogram;
use model::histogram::{CUSTOM_BUCKETS, ResetHint, pack_buckets};
use model::rows::STALE_NAN_BITS;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Around the lengths of varints, and the last integers that floats have exactly.
const LARGE_COUNTS: [f64; 4] = [127.0, 16_384.0, 9_007_199_254_740_991.0, 9_007_199_254_740_992.0];

/// Returns a histogram for each sum. They mostly grow from the one before.
pub fn draw_histograms(sums: &[f64], choices: &mut RandomChoices) -> Vec<Arc<Histogram>> {
    let changes_one_in = choices.pick(&[3, 20, 1000]);
    let mut counter = BucketCounter::draw(choices);
    let mut of_rows = choices.fork();
    let mut all = Vec::with_capacity(sums.len());
    for &sum in sums {
        let mut reset = of_rows.pick(&[ResetHint::Unknown, ResetHint::Unknown, ResetHint::No]);
        if of_rows.one_in(changes_one_in) {
            reset = counter.change(&mut of_rows);
        }
        counter.observe(&mut of_rows);
        let histogram = match of_rows.one_in(40) {
            true => Histogram { sum: f64::from_bits(STALE_NAN_BITS), integer: true, ..Histogram::default() },
            false => counter.to_histogram(sum, reset),
        };
        all.push(Arc::new(histogram));
    }
    all
}

struct BucketCounter {
    /// Without counts.
    layout: Histogram,
    is_gauge: bool,
    /// What one observation adds.
    weight: f64,
    first_index: i32,
    index_count: usize,
    has_negative: bool,
    zero_count: f64,
    positive: BTreeMap<i32, f64>,
    negative: BTreeMap<i32, f64>,
}

impl BucketCounter {
    fn draw(choices: &mut RandomChoices) -> BucketCounter {
        let integer = !choices.one_in(3);
        let index_count = choices.pick(&[1, 5, 12, 40]);
        let is_custom = choices.one_in(4);
        let mut layout = Histogram { integer, ..Histogram::default() };
        if is_custom {
            layout.schema = CUSTOM_BUCKETS;
            layout.custom_values = (1..index_count).map(|bound| bound as f64 * 0.1 - 0.3).collect();
        } else {
            layout.schema = choices.below(13) as i32 - 4;
            layout.zero_threshold = choices.pick(&[2f64.powi(-128), 2f64.powi(-128), 0.0, 0.001]);
        }
        BucketCounter {
            layout,
            is_gauge: choices.one_in(5),
            weight: if integer { choices.pick(&[1.0, 1.0, 100.0]) } else { choices.pick(&[1.0, 0.5, 0.1, 1e300]) },
            first_index: if is_custom { 0 } else { choices.pick(&[0, -3, 100, -70_000, 1 << 30]) },
            index_count,
            has_negative: !is_custom && choices.one_in(2),
            zero_count: 0.0,
            positive: BTreeMap::new(),
            negative: BTreeMap::new(),
        }
    }

    /// Resets the counts, or changes the schema, the kind or one count.
    fn change(&mut self, choices: &mut RandomChoices) -> ResetHint {
        match choices.below(4) {
            0 => *self = BucketCounter::draw(choices),
            1 if self.layout.schema > -4 => self.layout.schema -= 1,
            2 => {
                self.positive.insert(self.first_index, choices.pick(&LARGE_COUNTS));
            }
            _ => {
                self.zero_count = 0.0;
                self.positive.clear();
                self.negative.clear();
            }
        }
        choices.pick(&[ResetHint::Unknown, ResetHint::Yes])
    }

    fn observe(&mut self, choices: &mut RandomChoices) {
        for _ in 0..choices.below(5) {
            let index = self.first_index + choices.below(self.index_count) as i32;
            let count = match choices.below(6) {
                0 if self.layout.schema != CUSTOM_BUCKETS => &mut self.zero_count,
                1 | 2 if self.has_negative => self.negative.entry(index).or_default(),
                _ => self.positive.entry(index).or_default(),
            };
            *count = if self.is_gauge { self.weight * choices.below(200) as f64 } else { *count + self.weight };
        }
    }

    fn to_histogram(&self, sum: f64, reset: ResetHint) -> Histogram {
        let (positive_spans, positive) = pack_buckets(self.positive.iter().map(|(index, count)| (*index, *count)));
        let (negative_spans, negative) = pack_buckets(self.negative.iter().map(|(index, count)| (*index, *count)));
        Histogram {
            count: positive.iter().chain(&negative).fold(self.zero_count, |all, count| all + count),
            zero_count: self.zero_count,
            sum,
            reset: if self.is_gauge { ResetHint::Gauge } else { reset },
            positive_spans,
            positive,
            negative_spans,
            negative,
            ..self.layout.clone()
        }
    }
}
