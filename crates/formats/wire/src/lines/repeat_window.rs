//! Makes equal lines of one input distinct, by adding nanoseconds to their times.
//!
//! Entries of a stream with the same time, line and metadata count as one, which makes it safe to send an input twice.
//! But a log with times in whole seconds has equal lines that are different events. So each line gets a *step*, which
//! is 0 until a line repeats an earlier one. Later lines of that time keep the higher step, and thereby their order:
//! `A B A C` gets the steps 0, 0, 1, 1. Steps depend only on the lines before, so a second reading gives the same ones.
//!
//! A step is added to the time as nanoseconds, and never changes the millisecond. What does not fit becomes the
//! metadata [`REPEAT_METADATA`].

use super::LineEntry;
use hashbrown::{HashMap, HashSet};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of lines that a window remembers. Changing it changes the steps of unsorted files, which would then be
/// stored again.
pub const WINDOW_LINES: usize = 1 << 16;
/// The structured metadata that distinguishes equal lines for which their millisecond has no room.
pub const REPEAT_METADATA: &str = "repeat";

const NANOS_PER_MILLI: i64 = 1_000_000;
/// The search for a free step doubles its stride up to this, so that it crosses long runs of equal lines quickly.
const MAX_STRIDE: u64 = 1024;

/// The most recent lines of an input.
#[derive(Debug, Default)]
pub struct RepeatWindow {
    /// Oldest first.
    lines: VecDeque<WindowLine>,
    keys: HashSet<u64>,
    /// The step of the last line of each time, unless it is 0.
    steps: HashMap<i64, u64>,
    summary: WindowSummary,
}

/// A line in a window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowLine {
    /// Unix nanoseconds, without the step.
    pub time: i64,
    pub step: u64,
    /// A hash of the entry as it is stored.
    pub key: u64,
}

/// The state of a window other than its lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowSummary {
    /// The number of lines that were ever added.
    pub count: u64,
    /// The keys of the window's lines, combined by XOR.
    checksum: u64,
    forgotten: Option<ForgottenLines>,
}

/// Bounds of the lines that have left a window. A line with a time in this range may repeat one of them, so it gets a
/// step above all of theirs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ForgottenLines {
    min_time: i64,
    max_time: i64,
    max_step: u64,
}

impl RepeatWindow {
    /// Rebuilds a window from its [`summary`](Self::summary) and [`lines`](Self::lines). Returns `None` if they do not
    /// belong together.
    pub fn restore(summary: WindowSummary, lines: impl IntoIterator<Item = WindowLine>) -> Option<RepeatWindow> {
        let mut window = RepeatWindow::default();
        lines.into_iter().for_each(|line| window.remember(line));
        (window.summary.checksum == summary.checksum).then_some(RepeatWindow { summary, ..window })
    }

    pub fn summary(&self) -> WindowSummary {
        self.summary
    }

    /// The last [`WINDOW_LINES`] lines, oldest first.
    pub fn lines(&self) -> &VecDeque<WindowLine> {
        &self.lines
    }

    /// Makes room for further lines at once.
    pub(super) fn reserve(&mut self, lines: usize) {
        self.keys.reserve(lines.min(WINDOW_LINES - self.lines.len()));
    }

    /// Gives the next entry of the input the time `time` plus its step.
    pub(super) fn place_entry(&mut self, entry: &mut LineEntry, time: i64) {
        let content = entry.content_hash();
        let mut step = self.lowest_step(time);
        let mut stride = 1;
        let mut key = stored_key(content, time, step);
        while self.keys.contains(&key) {
            step += stride;
            stride = MAX_STRIDE.min(2 * stride);
            key = stored_key(content, time, step);
        }
        self.remember(WindowLine { time, step, key });
        let (stored_time, round) = apply_step(time, step);
        entry.time = Some(stored_time);
        if round > 0 {
            entry.metadata.push((REPEAT_METADATA, round.to_string()));
        }
    }

    fn lowest_step(&self, time: i64) -> u64 {
        let last = self.steps.get(&time).copied().unwrap_or(0);
        match self.summary.forgotten {
            Some(old) if (old.min_time..=old.max_time).contains(&time) => last.max(old.max_step + 1),
            _ => last,
        }
    }

    fn remember(&mut self, line: WindowLine) {
        if self.lines.len() == WINDOW_LINES {
            self.forget_oldest();
        }
        self.lines.push_back(line);
        self.keys.insert(line.key);
        if line.step > 0 {
            self.steps.insert(line.time, line.step);
        }
        self.summary.count += 1;
        self.summary.checksum ^= line.key;
    }

    fn forget_oldest(&mut self) {
        let Some(WindowLine { time, step, key }) = self.lines.pop_front() else { return };
        self.keys.remove(&key);
        if self.steps.get(&time) == Some(&step) {
            self.steps.remove(&time);
        }
        self.summary.checksum ^= key;
        let old = self.summary.forgotten.get_or_insert(ForgottenLines { min_time: time, max_time: time, max_step: 0 });
        old.min_time = old.min_time.min(time);
        old.max_time = old.max_time.max(time);
        old.max_step = old.max_step.max(step);
    }
}

impl LineEntry {
    /// A hash of the line and its metadata.
    pub fn content_hash(&self) -> u64 {
        let texts = self.metadata.iter().flat_map(|(name, value)| [*name, value.as_str()]);
        texts.chain([self.line.as_str()]).fold(0, |hash, text| xxh3_64_with_seed(text.as_bytes(), hash))
    }
}

/// The nanoseconds that can be added to a time without changing its millisecond.
fn spare_nanos(time: i64) -> u64 {
    let spare = NANOS_PER_MILLI - 1 - time.rem_euclid(NANOS_PER_MILLI);
    spare.min(i64::MAX.saturating_sub(time)) as u64
}

/// Returns the time to store, and how often the steps have used up the millisecond.
fn apply_step(time: i64, step: u64) -> (i64, u64) {
    let room = spare_nanos(time) + 1;
    (time + (step % room) as i64, step / room)
}

fn stored_key(content: u64, time: i64, step: u64) -> u64 {
    let (stored_time, round) = apply_step(time, step);
    xxh3_64_with_seed([stored_time.to_le_bytes(), round.to_le_bytes()].as_flattened(), content)
}

#[cfg(test)]
mod tests;
