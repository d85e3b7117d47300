//! How many spans a stored span stands for, because its sender or a compactor has dropped others like it.
//!
//! A sender puts a threshold into the trace state: `ot=th:c` means that the spans were kept whose 56 random bits are at
//! least `c0000000000000`. A compactor puts its weight into the upper half of the flags, of which OTLP has only the lower.

use crate::fields::{NumberField, TextField};
use crate::table::{ColumnResult, SpanColumns};

const THRESHOLD_DIGITS: usize = 14;
/// All thresholds are below this.
const THRESHOLD_LIMIT: u64 = 1 << (4 * THRESHOLD_DIGITS);

pub struct SpanWeights<'c> {
    states: &'c [u32],
    /// For each code of a trace state.
    sender_weights: Vec<f64>,
    flags: Option<&'c [i64]>,
}

impl<'c> SpanWeights<'c> {
    /// Without `is_sampled`, only the weights of senders apply, which saves reading a column.
    pub fn read(columns: &'c (impl SpanColumns + ?Sized), is_sampled: bool) -> ColumnResult<SpanWeights<'c>> {
        let states = columns.texts(TextField::TraceState)?;
        let weight_of = |code| 1.0 + dropped_by_sender(states.values.text(code));
        Ok(SpanWeights {
            states: &states.codes,
            sender_weights: (0..states.values.len() as u32).map(weight_of).collect(),
            flags: is_sampled.then(|| columns.numbers(NumberField::Flags)).transpose()?,
        })
    }

    /// At least 1.
    #[inline]
    pub fn of(&self, row: u32) -> f64 {
        let sampled = self.flags.map_or(1.0, |flags| stored_weight(flags[row as usize]));
        self.sender_weights[self.states[row as usize] as usize] * f64::from(sampled)
    }
}

#[inline]
fn stored_weight(flags: i64) -> f32 {
    f32::from_bits((flags >> 32) as u32).max(1.0)
}

/// Returns the flags of a span that was kept as part of a share. Shares are nested, so the smallest one so far applies.
pub fn weigh_flags(flags: i64, share: f64) -> i64 {
    let weight = stored_weight(flags).max(share.recip() as f32);
    i64::from(weight.to_bits()) << 32 | i64::from(flags as u32)
}

/// Returns how many spans a sender drops for each that it sends. Zero if the state has no valid threshold.
pub fn dropped_by_sender(trace_state: &str) -> f64 {
    let threshold = parse_threshold(trace_state).unwrap_or(0);
    threshold as f64 / (THRESHOLD_LIMIT - threshold) as f64
}

fn parse_threshold(trace_state: &str) -> Option<u64> {
    let entry = trace_state.split(',').find_map(|entry| entry.trim().strip_prefix("ot="))?;
    let digits = entry.split(';').find_map(|field| field.strip_prefix("th:"))?;
    let missing_digits = THRESHOLD_DIGITS.checked_sub(digits.len())?;
    let value = u64::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))?;
    Some(value << (4 * missing_digits))
}
