//! Adds up whole numbers by series while consecutive rows are in the same windows.
//!
//! A row then touches eight bytes. The state of its series, or its recorded cell, is touched once for all these rows.

/// Whole numbers below this are the low bits of their sum with it. Sums of two such numbers are exact.
const MAX_AMOUNT: f64 = (1u64 << 52) as f64;
/// Sums of whole numbers do not depend on their order, so several can be computed at once.
const SUMMING_LANES: usize = 8;

#[derive(Default)]
pub(super) struct PendingAmounts {
    /// The first and last step whose windows have the rows.
    pub steps: (usize, usize),
    /// By series: twice the amount plus 1, or 0 without rows.
    amounts: Vec<u64>,
    /// The series that have rows.
    series: Vec<u32>,
    total: f64,
}

impl PendingAmounts {
    /// Whether rows with this sum can be added before the others are taken.
    pub(super) fn accepts(&self, sum: f64, steps: (usize, usize)) -> bool {
        self.series.is_empty() || self.steps == steps && self.total + sum < MAX_AMOUNT
    }

    /// Adds rows that it [accepts](Self::accepts). Each has a series below `all_series`, and a whole amount.
    #[inline]
    pub(super) fn add_rows(
        &mut self,
        rows: impl ExactSizeIterator<Item = (usize, f64)>,
        all_series: usize,
        sum: f64,
        steps: (usize, usize),
    ) {
        let mut count = self.series.len();
        self.total = if count == 0 { sum } else { self.total + sum };
        self.steps = steps;
        self.amounts.resize(all_series, 0);
        self.series.resize(count + rows.len(), 0);

        // Without a branch, which could not be predicted.
        let amounts = &mut self.amounts[..];
        let listed = &mut self.series[..];
        for (series, amount) in rows {
            let before = amounts[series];
            amounts[series] = (before | 1) + 2 * ((amount + MAX_AMOUNT).to_bits() - MAX_AMOUNT.to_bits());
            listed[count] = series as u32;
            count += usize::from(before == 0);
        }
        self.series.truncate(count);
    }

    /// Returns the series that have rows. The caller must take the amount of each.
    pub(super) fn take_series(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.series)
    }

    #[inline]
    pub(super) fn take_amount(&mut self, series: usize) -> u64 {
        std::mem::take(&mut self.amounts[series]) / 2
    }

    /// Never shrinks.
    pub(super) fn memory_bytes(&self) -> usize {
        (size_of::<u64>() + size_of::<u32>()) * self.amounts.len()
    }
}

/// Whether a number has no fraction and no sign. The result means nothing from 2^52 on.
#[inline]
pub(super) fn is_whole(number: f64) -> bool {
    rounding_error_bits(number) == 0
}

#[inline]
fn rounding_error_bits(number: f64) -> u64 {
    // Adding this rounds to a whole number. Unlike `fract`, it needs no call on any CPU.
    ((number.abs() + MAX_AMOUNT) - MAX_AMOUNT).to_bits() ^ number.to_bits()
}

/// Returns `None` unless all numbers are whole, and their sum is small enough for [`PendingAmounts`].
pub(super) fn sum_whole_numbers(numbers: &[f64]) -> Option<f64> {
    let (chunks, rest) = numbers.as_chunks::<SUMMING_LANES>();
    let mut sums = [0.0; SUMMING_LANES];
    let mut errors = [0; SUMMING_LANES];
    for chunk in chunks {
        for (lane, number) in chunk.iter().enumerate() {
            sums[lane] += number;
            errors[lane] |= rounding_error_bits(*number);
        }
    }

    let sum: f64 = sums.iter().chain(rest).sum();
    let are_whole = errors == [0; SUMMING_LANES] && rest.iter().copied().all(is_whole);
    if are_whole && sum < MAX_AMOUNT { Some(sum) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_small_numbers_without_fraction_and_sign_are_summed() {
        for position in [0, 9, 19] {
            let sum_with = |number| {
                let mut numbers = [1.0; 20];
                numbers[position] = number;
                sum_whole_numbers(&numbers)
            };
            assert_eq!([0.0, 7.0, 1e13].map(sum_with), [Some(19.0), Some(26.0), Some(1e13 + 19.0)]);
            let others = [-0.0, -1.0, 0.5, 2.5, 1e-300, MAX_AMOUNT - 1.0, 1e300, f64::INFINITY, f64::NAN];
            assert_eq!(others.map(sum_with), [None; 9]);
        }
    }

    #[test]
    fn a_series_whose_rows_are_zero_has_an_amount() {
        let mut pending = PendingAmounts::default();
        pending.add_rows([(2, 0.0), (0, 5.0), (2, 0.0)].into_iter(), 3, 5.0, (1, 4));
        pending.add_rows([(0, 6.0), (3, 1e15)].into_iter(), 4, 1e15 + 6.0, (1, 4));
        assert!(pending.accepts(1e15, (1, 4)) && !pending.accepts(4e15, (1, 4)) && !pending.accepts(1.0, (1, 5)));

        assert_eq!(pending.take_series(), [2, 0, 3]);
        assert_eq!([2, 0, 3].map(|series| pending.take_amount(series)), [0, 11, 1_000_000_000_000_000]);
        assert!(pending.accepts(4e15, (0, 0)));
    }
}
