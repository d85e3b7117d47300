//! Random numbers for corpus files.

use crate::hashing::{mix_bits, unit_fraction};
use std::f64::consts::TAU;

/// A xoshiro256** generator that is seeded by SplitMix64.
///
/// Corpus files depend on the order of all draws. Whoever changes a caller must keep that order.
#[derive(Debug, Clone)]
pub struct CorpusRng([u64; 4]);

impl CorpusRng {
    pub fn new(seed: u64) -> CorpusRng {
        let mut counter = seed;
        CorpusRng(std::array::from_fn(|_| {
            counter = counter.wrapping_add(0x9e37_79b9_7f4a_7c15);
            mix_bits(counter)
        }))
    }

    pub fn next_u64(&mut self) -> u64 {
        let state = &mut self.0;
        let drawn = state[1].wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        let shifted = state[1] << 17;
        state[2] ^= state[0];
        state[3] ^= state[1];
        state[1] ^= state[2];
        state[0] ^= state[3];
        state[2] ^= shifted;
        state[3] = state[3].rotate_left(45);
        drawn
    }

    /// Returns a number in `0..limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(limit)) >> 64) as u64
    }

    /// Returns a number in [0, 1).
    pub fn next_fraction(&mut self) -> f64 {
        unit_fraction(self.next_u64())
    }

    /// Returns one of `items`, which must not be empty.
    pub fn pick_item<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }

    /// Returns an index in `0..len`, approximately with Zipf's distribution.
    pub fn skewed_index(&mut self, len: usize) -> usize {
        let drawn = (len as f64 + 1.0).powf(self.next_fraction());
        (drawn as usize - 1).min(len - 1)
    }

    /// Returns one of `items`. The first ones are much more frequent.
    pub fn pick_skewed<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.skewed_index(items.len())]
    }

    pub fn exponential(&mut self, mean: f64) -> f64 {
        -mean * (1.0 - self.next_fraction()).ln()
    }

    /// Returns a number with the standard normal distribution.
    pub fn normal(&mut self) -> f64 {
        let drawn = 1.0 - self.next_fraction();
        (-2.0 * drawn.ln()).sqrt() * (TAU * self.next_fraction()).cos()
    }

    /// Returns a positive number whose logarithm has this mean and standard deviation.
    pub fn log_normal(&mut self, mean: f64, deviation: f64) -> f64 {
        (self.normal() * deviation + mean).exp()
    }

    /// Returns a random UUID, version 4.
    pub fn uuid(&mut self) -> String {
        let high = self.next_u64();
        let low = self.next_u64();
        format!(
            "{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}",
            high >> 32,
            (high >> 16) & 0xffff,
            high & 0xfff,
            0x8000 | (low >> 50),
            low & 0xffff_ffff_ffff
        )
    }

    /// Returns lowercase hexadecimal digits.
    pub fn hex_digits(&mut self, digits: usize) -> String {
        let mut text = String::with_capacity(digits + 16);
        while text.len() < digits {
            // With `format!`, each download of a load test would allocate four more times.
            let number = self.next_u64();
            for shift in (0..64).step_by(4).rev() {
                text.push(char::from(b"0123456789abcdef"[(number >> shift & 15) as usize]));
            }
        }
        text.truncate(digits);
        text
    }

    /// Returns the name of a pod of a Kubernetes deployment.
    pub fn pod_name(&mut self, deployment: &str) -> String {
        let mut suffix =
            |len| -> String { (0..len).map(|_| char::from(*self.pick_item(b"bcdfghjklmnpqrstvwxz2456789"))).collect() };
        let replica_set = suffix(10);
        let pod = suffix(5);
        format!("{deployment}-{replica_set}-{pod}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generator_is_xoshiro256() {
        // The first numbers of the reference implementation for the state 1, 2, 3, 4.
        let mut rng = CorpusRng([1, 2, 3, 4]);
        assert_eq!([(); 4].map(|()| rng.next_u64()), [11_520, 0, 1_509_978_240, 1_215_971_899_390_074_240]);
    }
}
