//! The random numbers of a run. They depend only on its seed and on the order of the calls.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The increment of the state of SplitMix64.
pub const SPLITMIX_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns the output of SplitMix64 for a state.
pub fn splitmix_output(state: u64) -> u64 {
    let number = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

/// A SplitMix64 generator. Clones share one sequence.
#[derive(Clone)]
pub struct SeededRandom(Arc<Mutex<u64>>);

impl SeededRandom {
    pub fn new(seed: u64) -> SeededRandom {
        SeededRandom(Arc::new(Mutex::new(seed)))
    }

    pub fn next_u64(&self) -> u64 {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *state = state.wrapping_add(SPLITMIX_STEP);
        splitmix_output(*state)
    }

    pub fn in_range(&self, range: Range<u64>) -> u64 {
        range.start + self.next_u64() % (range.end - range.start).max(1)
    }

    /// Returns a random duration from a range of milliseconds.
    pub fn millis_in(&self, range: Range<u64>) -> Duration {
        Duration::from_millis(self.in_range(range))
    }

    /// Returns true with a probability in thousandths.
    pub fn happens(&self, thousandths: u64) -> bool {
        self.in_range(0..1000) < thousandths
    }

    /// Returns one of some values, of which there must be at least one.
    pub fn one_of<T: Copy, const N: usize>(&self, values: [T; N]) -> T {
        values[self.in_range(0..N as u64) as usize]
    }

    /// Returns a value with a probability that follows its weight, or `None` if all weights are zero.
    pub fn choose_weighted<T: Copy>(&self, from: &[(T, u64)]) -> Option<T> {
        let mut drawn = self.in_range(0..from.iter().map(|(_, weight)| weight).sum());
        for (value, weight) in from {
            if drawn < *weight {
                return Some(*value);
            }
            drawn -= weight;
        }
        None
    }

    /// Returns a random element, or `None` if there is none.
    pub fn choose<'a, T>(&self, from: &'a [T]) -> Option<&'a T> {
        from.get(self.in_range(0..from.len() as u64) as usize)
    }
}
