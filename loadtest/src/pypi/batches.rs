//! The batches in which a CDN delivers lines.
//!
//! Edges take turns, and each posts the lines that it has gathered since its last one. A batch is only a description,
//! from which the same lines can be generated at any time. Batches that wait or are repeated thus need no memory.

use super::planted::PlantedInstallation;
use super::{PypiLine, PypiTraffic};
use crate::seed::SeededRng;
use std::ops::Range;
use std::time::Duration;

const TURNS_PER_SECOND: usize = 4;
pub const TURN: Duration = Duration::from_millis(1000 / TURNS_PER_SECOND as u64);
/// No line is older than this when the first batch is due.
pub const MAX_GATHERED_SECONDS: i64 = 120;
/// For each turn of a second, how long its edge has gathered. As many edges share that turn, so there are 310.
const GATHERED_SECONDS: [i64; TURNS_PER_SECOND] = [MAX_GATHERED_SECONDS, 10, MAX_GATHERED_SECONDS, 60];

// These are odd, so that all kinds of edges are affected.
const TURNS_PER_LATE_BATCH: usize = 21;
const TURNS_PER_REPEAT: usize = 49;
const TURNS_PER_PLANTED_INSTALLATION: usize = 41;

const MAX_LATE_SECONDS: usize = 600;
/// Two hours, so that some originals have been merged.
const MAX_TURNS_UNTIL_REPEAT: usize = 7200 * TURNS_PER_SECOND;

#[derive(Debug, Clone)]
pub struct EdgeBatch {
    seed: u64,
    pub turn: usize,
    /// Without the planted ones.
    pub lines: u64,
    unix_seconds: Range<i64>,
}

impl EdgeBatch {
    /// The batch that is due in this turn after the start.
    pub fn new(seed: u64, start_unix_seconds: i64, turn: usize, lines: u64) -> EdgeBatch {
        let elapsed_seconds = turn / TURNS_PER_SECOND;
        let mut end = start_unix_seconds + elapsed_seconds as i64;
        if turn.is_multiple_of(TURNS_PER_LATE_BATCH) {
            let max_delay = elapsed_seconds.min(MAX_LATE_SECONDS) as u64;
            end -= SeededRng::new(&[seed, turn as u64]).below(max_delay + 1) as i64;
        }
        EdgeBatch { seed, turn, lines, unix_seconds: end - GATHERED_SECONDS[turn % TURNS_PER_SECOND]..end }
    }

    /// The turn whose batch is sent again after this one. That is alternately this turn and an earlier one.
    pub fn repeated_turn(&self) -> Option<usize> {
        if !self.turn.is_multiple_of(TURNS_PER_REPEAT) {
            return None;
        }
        if self.turn.is_multiple_of(2) {
            return Some(self.turn);
        }
        let max_age = self.turn.min(MAX_TURNS_UNTIL_REPEAT) as u64;
        Some(self.turn - 1 - SeededRng::new(&[self.seed, self.turn as u64]).below(max_age) as usize)
    }

    /// The number of the planted installation with which the batch ends.
    pub fn planted(&self) -> Option<u32> {
        let number = (self.turn / TURNS_PER_PLANTED_INSTALLATION) as u32;
        self.turn.is_multiple_of(TURNS_PER_PLANTED_INSTALLATION).then_some(number)
    }

    /// Calls `visit` with each line and its time in Unix seconds, oldest first.
    pub fn generate_lines(&self, mut visit: impl FnMut(i64, PypiLine<'_>)) {
        let Range { start, end } = self.unix_seconds;
        let mut traffic = PypiTraffic::of_batch(self.seed, self.turn as u64, self.lines);
        for number in 0..self.lines as i64 {
            let time = start + (end - start) * number / self.lines as i64;
            visit(time, traffic.next_line(time));
        }
        if let Some(number) = self.planted() {
            for (format, text) in PlantedInstallation::new(number).into_lines(end - 1) {
                visit(end - 1, PypiLine { format, text: &text, is_counted: false, is_not_found: false });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_has_long_late_and_repeated_batches() {
        let mut delays = Vec::new();
        let mut repeat_ages = Vec::new();
        for turn in 0..3600 * TURNS_PER_SECOND {
            let batch = EdgeBatch::new(1, 0, turn, 0);
            assert!(batch.unix_seconds.start >= -MAX_GATHERED_SECONDS);
            delays.push((turn / TURNS_PER_SECOND) as i64 - batch.unix_seconds.end);
            repeat_ages.extend(batch.repeated_turn().map(|original| (turn - original) / TURNS_PER_SECOND));
        }
        assert!(delays.iter().all(|seconds| (0..=600).contains(seconds)));
        assert!((200..400).contains(&delays.iter().filter(|seconds| **seconds > 300).count()));
        assert!(repeat_ages.iter().filter(|seconds| **seconds == 0).count() > 100);
        assert!(repeat_ages.iter().filter(|seconds| **seconds > 1200).count() > 20);
    }

    fn list_lines(turn: usize) -> Vec<(i64, String)> {
        let mut lines = Vec::new();
        EdgeBatch::new(1, 1000, turn, 240).generate_lines(|time, line| lines.push((time, line.text.to_owned())));
        lines
    }

    #[test]
    fn a_batch_has_its_own_lines_each_time() {
        let lines = list_lines(4);
        assert_eq!((lines[0].0, lines[239].0), (881, 1000));
        assert_eq!(lines, list_lines(4));
        assert!(list_lines(6).iter().all(|line| !lines.contains(line)));
    }
}
