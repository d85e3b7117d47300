//! Counts each failure of an application once, however many errors it has logged for it.
//!
//! A request that raises an exception can leave the logger's header, each exception of a chain, and an access line. A
//! summary knows the first two from the order of a stream. The access line is often in another stream and shares no id,
//! so it is paired with any other error of its own or a neighbouring minute.

use crate::steps::CountSteps;
use line_reading::{LinePattern, PrecedingError};
use std::collections::BTreeMap;

const MINUTE_SECONDS: i64 = 60;

/// The error lines of one application, by their Unix second.
#[derive(Default)]
pub struct FailureCounts(BTreeMap<i64, ErrorLines>);

#[derive(Clone, Copy, Default)]
struct ErrorLines {
    /// Access lines that name no cause.
    requests: u64,
    /// Those that begin a chain, or are alone.
    exceptions: u64,
    /// The part of `exceptions` whose header is among `messages`, unless a mark has muted it.
    headed_exceptions: u64,
    chained_exceptions: u64,
    /// All other lines.
    messages: u64,
}

impl FailureCounts {
    /// Takes the seconds and counts of an error's lines. Returns about the bytes by which it has grown.
    pub fn add(&mut self, pattern: &LinePattern, counts: impl Iterator<Item = (i64, u32)>) -> usize {
        let mut line = ErrorLines::default();
        match pattern.preceded_by {
            Some(PrecedingError::Cause) => line.chained_exceptions = 1,
            _ if pattern.is_exception() => line.exceptions = 1,
            _ if pattern.is_failed_request() => line.requests = 1,
            _ => line.messages = 1,
        }
        line.headed_exceptions = u64::from(pattern.preceded_by == Some(PrecedingError::Header));

        let known = self.0.len();
        for (second, count) in counts {
            self.0.entry(second).or_default().add(line, count.into());
        }
        // The nodes of the map are half full at worst.
        2 * size_of::<(i64, ErrorLines)>() * (self.0.len() - known)
    }

    pub fn count_by_step(&self, steps: CountSteps) -> Vec<u64> {
        let mut minutes: BTreeMap<i64, ErrorLines> = BTreeMap::new();
        for (second, lines) in &self.0 {
            minutes.entry(second.div_euclid(MINUTE_SECONDS)).or_default().add(*lines, 1);
        }
        remove_repeats(&mut minutes);

        // A step can be shorter than a minute. The first lines of each kind then stand for those that are left.
        let mut counts = vec![0; steps.count()];
        for (second, lines) in &self.0 {
            let left = minutes.entry(second.div_euclid(MINUTE_SECONDS)).or_default();
            let failures = lines.exceptions
                + take(&mut left.requests, lines.requests)
                + take(&mut left.chained_exceptions, lines.chained_exceptions)
                + take(&mut left.messages, lines.messages);
            if let Some(step) = steps.index(*second) {
                counts[step] += failures;
            }
        }
        counts
    }
}

fn remove_repeats(minutes: &mut BTreeMap<i64, ErrorLines>) {
    let mut unpaired_causes = BTreeMap::new();
    for (minute, lines) in minutes.iter_mut() {
        take(&mut lines.messages, lines.headed_exceptions);
        // Otherwise a mark has muted the start of the chain.
        if lines.exceptions > 0 {
            lines.chained_exceptions = 0;
        }
        unpaired_causes.insert(*minute, lines.exceptions + lines.chained_exceptions + lines.messages);
    }

    // An access line has the time at which its request began, or that at which it ended.
    for distance in [0, -1, 1] {
        for (minute, lines) in minutes.iter_mut() {
            if let Some(causes) = unpaired_causes.get_mut(&(minute + distance)) {
                lines.requests -= take(causes, lines.requests);
            }
        }
    }
}

/// Lowers `left` by at most `wanted`, and returns by how much.
fn take(left: &mut u64, wanted: u64) -> u64 {
    let taken = wanted.min(*left);
    *left -= taken;
    taken
}

impl ErrorLines {
    fn add(&mut self, other: ErrorLines, times: u64) {
        self.requests += other.requests * times;
        self.exceptions += other.exceptions * times;
        self.headed_exceptions += other.headed_exceptions * times;
        self.chained_exceptions += other.chained_exceptions * times;
        self.messages += other.messages * times;
    }
}
