//! How many shards each signal has.

use crate::{PerSignal, ShardId, Signal};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

const DEFAULT_COUNT: u32 = 4;

/// The number of shards of each signal, serialized as `{"logs": 4, "metrics": 4}`.
///
/// A signal beyond [`Signal::INITIAL`] is listed only if it has shards.
#[derive(Clone, Copy, Eq)]
pub struct ShardCounts {
    /// Number of shards of the signal. It can be raised, never lowered.
    pub by_signal: PerSignal<u32>,
}

impl ShardCounts {
    pub fn none() -> ShardCounts {
        ShardCounts { by_signal: PerSignal::default() }
    }

    pub fn with_count(mut self, signal: Signal, count: u32) -> ShardCounts {
        *self.by_signal.slot(signal) = Some(count);
        self
    }

    pub fn count(self, signal: Signal) -> u32 {
        self.by_signal.get(signal).copied().unwrap_or(0)
    }

    /// The number of shards of all signals.
    pub fn total(self) -> u32 {
        self.by_signal.iter().map(|(_, count)| count).sum()
    }

    /// The larger count of each signal.
    pub fn max_each(self, other: ShardCounts) -> ShardCounts {
        let raise =
            |counts: ShardCounts, signal| counts.with_count(signal, self.count(signal).max(other.count(signal)));
        other.signals().fold(self, raise)
    }

    /// The signals that have shards.
    pub fn signals(self) -> impl Iterator<Item = Signal> {
        Signal::all().filter(move |signal| self.count(*signal) > 0)
    }

    /// All shards of a signal.
    pub fn shards(self, signal: Signal) -> impl Iterator<Item = ShardId> {
        (0..self.count(signal)).map(move |index| ShardId::new(signal, index))
    }

    /// The shards of all signals.
    pub fn all_shards(self) -> impl Iterator<Item = ShardId> {
        self.signals().flat_map(move |signal| self.shards(signal))
    }

    /// The names and counts that are written, which are the same for equal values.
    fn listed(self) -> impl Iterator<Item = (&'static str, u32)> {
        let signals = Signal::all().filter(move |signal| signal.is_initial() || self.count(*signal) > 0);
        signals.map(move |signal| (signal.name(), self.count(signal)))
    }
}

impl Default for ShardCounts {
    fn default() -> ShardCounts {
        Signal::INITIAL.into_iter().map(|signal| (signal, DEFAULT_COUNT)).collect()
    }
}

impl FromIterator<(Signal, u32)> for ShardCounts {
    fn from_iter<I: IntoIterator<Item = (Signal, u32)>>(counts: I) -> ShardCounts {
        ShardCounts { by_signal: counts.into_iter().collect() }
    }
}

/// A count of 0 equals a missing one.
impl PartialEq for ShardCounts {
    fn eq(&self, other: &ShardCounts) -> bool {
        Signal::all().all(|signal| self.count(signal) == other.count(signal))
    }
}

impl fmt::Debug for ShardCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("ShardCounts");
        for (name, count) in self.listed() {
            fields.field(name, &count);
        }
        fields.finish()
    }
}

impl Serialize for ShardCounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.listed())
    }
}

/// A signal that is not listed has its default.
impl<'de> Deserialize<'de> for ShardCounts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ShardCounts, D::Error> {
        let listed = PerSignal::<u32>::deserialize(deserializer)?;
        Ok(listed.iter().fold(ShardCounts::default(), |counts, (signal, count)| counts.with_count(signal, *count)))
    }
}
