//! The minutes in which something was logged.

use super::restarts::{EventChain, MAX_PAUSE_MINUTES};
use std::ops::Range;

/// Positions among the minutes of an activity, in ascending order, each with a positive count.
pub struct MinuteCounts(Vec<(usize, u32)>);

impl MinuteCounts {
    pub fn new(mut counts: Vec<(usize, u32)>) -> MinuteCounts {
        counts.sort();
        let mut merged: Vec<(usize, u32)> = Vec::new();
        for (minute, count) in counts {
            match merged.last_mut() {
                Some((last, sum)) if *last == minute => *sum = sum.saturating_add(count),
                _ if count > 0 => merged.push((minute, count)),
                _ => {}
            }
        }
        MinuteCounts(merged)
    }

    pub fn all(&self) -> &[(usize, u32)] {
        &self.0
    }

    pub fn within(&self, minutes: &Range<usize>) -> &[(usize, u32)] {
        let rest = &self.0[self.0.partition_point(|(minute, _)| *minute < minutes.start)..];
        &rest[..rest.partition_point(|(minute, _)| *minute < minutes.end)]
    }

    pub fn sum(&self, minutes: &Range<usize>) -> f64 {
        self.within(minutes).iter().map(|(_, count)| f64::from(*count)).sum()
    }

    /// Lines in a minute.
    pub fn rate(&self, minutes: &Range<usize>) -> f64 {
        self.sum(minutes) / minutes.len().max(1) as f64
    }

    /// The oldest comes first.
    pub fn chains(&self) -> impl DoubleEndedIterator<Item = EventChain> {
        self.0.chunk_by(|a, b| b.0 - a.0 <= MAX_PAUSE_MINUTES).map(|events| EventChain {
            first: events[0].0,
            last: events[events.len() - 1].0,
            minutes: events.len(),
            count: events.iter().fold(0, |sum, (_, count)| count.saturating_add(sum)),
        })
    }
}

/// The minutes from one count to the next. It is 1 if none lies between them.
pub fn longest_pause(counts: &[(usize, u32)]) -> usize {
    counts.windows(2).map(|pair| pair[1].0 - pair[0].0).max().unwrap_or(0)
}
