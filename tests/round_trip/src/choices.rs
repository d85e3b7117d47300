//! The source of all decisions about the drawn rows.

use std::collections::VecDeque;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Takes each decision from the next byte of a fuzzer's input, and from a seed once that has ended.
pub struct RandomChoices {
    input: VecDeque<u8>,
    seed: u64,
    drawn: u64,
}

impl RandomChoices {
    pub fn from_seed(seed: u64) -> RandomChoices {
        RandomChoices { input: VecDeque::new(), seed, drawn: 0 }
    }

    pub fn from_input(input: &[u8]) -> RandomChoices {
        RandomChoices { input: input.iter().copied().collect(), seed: xxh3_64(input), drawn: 0 }
    }

    /// Returns choices for the single rows, which would otherwise use up the input before the next column is shaped.
    pub fn fork(&mut self) -> RandomChoices {
        RandomChoices::from_seed(self.bits())
    }

    pub fn bits(&mut self) -> u64 {
        if let Some(byte) = self.input.pop_front() {
            return xxh3_64(&[byte]);
        }
        self.drawn += 1;
        xxh3_64_with_seed(&self.drawn.to_le_bytes(), self.seed)
    }

    /// Panics if `end` is 0.
    pub fn below(&mut self, end: usize) -> usize {
        (self.bits() % end as u64) as usize
    }

    pub fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub fn pick<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())].clone()
    }

    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for end in (1..items.len()).rev() {
            items.swap(end, self.below(end + 1));
        }
    }
}
