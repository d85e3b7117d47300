//! Columns of one table, whose values depend on each other and on the times of the rows.

use crate::choices::RandomChoices;
use crate::value_texts::{ODD_TEXTS, ValuePrinter};

const NANOS_IN_UNITS: [i64; 4] = [1, 1_000, 1_000_000, 1_000_000_000];
/// 2026-01-01, in Unix nanoseconds.
const FIRST_TIME: i64 = 1_767_225_600_000_000_000;
const EDGE_NUMBERS: [i64; 12] =
    [0, -1, 127, 128, 65_535, 65_536, 1 << 32, (1 << 53) + 1, 999_999_999_999_999_999, -1 << 62, i64::MIN, i64::MAX];
const EDGE_FLOATS: [f64; 9] =
    [0.0, -0.0, f64::NAN, f64::INFINITY, f64::NEG_INFINITY, f64::MAX, f64::MIN_POSITIVE, 5e-324, 0.1 + 0.2];

pub struct CorrelatedColumns {
    /// The time of each row in Unix nanoseconds. Ascending, with repeats.
    pub times: Vec<i64>,
    /// The numbers of the columns so far, from which later ones are derived.
    earlier: Vec<Vec<i64>>,
}

impl CorrelatedColumns {
    /// `rows` must be at least 1.
    pub fn new(rows: usize, choices: &mut RandomChoices) -> CorrelatedColumns {
        let unit = choices.pick(&NANOS_IN_UNITS);
        let step = choices.pick(&[0, 1, 15, 1000]);
        let jitter = choices.pick(&[1, 1, 2, 30]);
        let mut of_rows = choices.fork();
        let mut time = FIRST_TIME;
        let mut times = Vec::with_capacity(rows);
        for _ in 0..rows {
            time += unit * (step + of_rows.below(jitter) as i64);
            times.push(time);
        }
        CorrelatedColumns { times, earlier: Vec::new() }
    }

    /// Draws a number for each row.
    pub fn draw_numbers(&mut self, choices: &mut RandomChoices) -> Vec<i64> {
        let mut numbers = match choices.one_in(2) {
            true => self.draw_derived(choices),
            false => self.draw_independent(choices),
        };
        // A single row that breaks the pattern is what a sample of the column misses.
        if choices.one_in(6) {
            let row = choices.below(numbers.len());
            numbers[row] = if choices.one_in(2) { numbers[row].wrapping_add(1) } else { choices.pick(&EDGE_NUMBERS) };
        }
        self.earlier.push(numbers.clone());
        numbers
    }

    /// Draws a float for each row. Compare them by their bits: some are NaN.
    pub fn draw_floats(&mut self, choices: &mut RandomChoices) -> Vec<f64> {
        let numbers = self.draw_numbers(choices);
        let divisor = choices.pick(&[1.0, 1.0, 10.0, 1000.0, 1e9, 3.0, 1024.0, 1e-300]);
        let kind = choices.below(8);
        let mut sum = 0.0;
        let mut floats = Vec::with_capacity(numbers.len());
        for number in numbers {
            let value = number as f64 / divisor;
            sum += value;
            floats.push(match kind {
                0 => f64::from_bits(number as u64),
                1 => f64::from(value as f32),
                2 | 3 => sum,
                _ => value,
            });
        }
        for _ in 0..choices.pick(&[0, 0, 0, 1, 5]) {
            let row = choices.below(floats.len());
            floats[row] = choices.pick(&EDGE_FLOATS);
        }
        floats
    }

    /// Draws a text for each row: mostly numbers, addresses, times and ids as programs print them.
    pub fn draw_texts(&mut self, choices: &mut RandomChoices) -> Vec<String> {
        let rows = self.times.len();
        let first = self.draw_numbers(choices);
        // The two numbers of one value often go together, like a host and its port.
        let second = if choices.one_in(2) { first.clone() } else { self.draw_numbers(choices) };
        let forms = [ValuePrinter::draw(choices), ValuePrinter::draw(choices)];
        let change_of_form = if choices.one_in(8) { choices.below(rows) } else { rows };

        let write =
            |row: usize| forms[usize::from(row >= change_of_form)].write(first[row], second[row], self.times[row]);
        let mut texts: Vec<String> = (0..rows).map(write).collect();
        let odd_rows = choices.pick(&[0, 0, 0, 0, 0, 1, 3, rows / 60, rows / 8]);
        let mut of_rows = choices.fork();
        for _ in 0..odd_rows {
            texts[of_rows.below(rows)] = of_rows.pick(ODD_TEXTS).to_owned();
        }
        texts
    }

    fn draw_independent(&self, choices: &mut RandomChoices) -> Vec<i64> {
        let base: i64 = choices.pick(&[0, 0, 0, 1, -3, 200, 8000, 1_700_000_000]);
        let spread = choices.pick(&[1, 2, 2, 3, 7, 300, 70_000, 1 << 33, 1 << 59]);
        let run = choices.pick(&[2, 63, 64, 500]);
        let kind = choices.below(7);
        let mut of_rows = choices.fork();
        let edges = [of_rows.pick(&EDGE_NUMBERS), of_rows.pick(&EDGE_NUMBERS), base];
        let number_at = |row: usize| match kind {
            0 => base + row as i64,
            1 => base + (row / run % spread) as i64,
            2 => of_rows.pick(&edges),
            3 => (of_rows.bits() >> of_rows.below(64)) as i64,
            _ => base + of_rows.below(spread) as i64,
        };
        (0..self.times.len()).map(number_at).collect()
    }

    fn draw_derived(&self, choices: &mut RandomChoices) -> Vec<i64> {
        let [a, b] = [self.pick_source(choices), self.pick_source(choices)];
        let offset = choices.pick(&[0, 0, 1, -7, 8000]);
        let derive: fn(i64, i64) -> i64 = choices.pick(&[
            |a, _| a,
            |a, _| a,
            |a: i64, _| a.wrapping_neg(),
            |a: i64, _| a.wrapping_mul(1000),
            |a, _| a % 3,
            |a, _| a / 10,
            i64::wrapping_add,
            i64::wrapping_sub,
        ]);
        a.iter().zip(&b).map(|(a, b)| derive(*a, *b).wrapping_add(offset)).collect()
    }

    fn pick_source(&self, choices: &mut RandomChoices) -> Vec<i64> {
        if self.earlier.is_empty() || choices.one_in(5) {
            let unit = choices.pick(&NANOS_IN_UNITS);
            return self.times.iter().map(|time| time / unit).collect();
        }
        let back = if choices.one_in(2) { 0 } else { choices.below(self.earlier.len()) };
        self.earlier[self.earlier.len() - 1 - back].clone()
    }
}
