//! The stored forms of usage. Logs and metrics have fields of their own; later signals share one form.

use super::find_or_push;
use crate::catalog::entry::is_zero;
use model::{ShardId, Signal};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a tenant sent and stored of one signal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SignalUsage {
    pub rows: u64,
    /// The size of the rows before encoding. Not recorded for metrics.
    pub raw_bytes: u64,
    /// The peak of active series. Not recorded for logs.
    pub series: u64,
    pub stored_bytes: u64,
}

/// Rows that were counted as sent, and then found to be copies of others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DuplicateUsage {
    pub rows: u64,
    /// Their size before encoding.
    pub raw_bytes: u64,
}

impl DuplicateUsage {
    /// For copies among `total_rows` that together have `total_bytes`.
    pub fn with_average_size(rows: u64, total_rows: u64, total_bytes: u64) -> DuplicateUsage {
        let raw_bytes = u128::from(total_bytes) * u128::from(rows.min(total_rows)) / u128::from(total_rows.max(1));
        DuplicateUsage { rows, raw_bytes: raw_bytes as u64 }
    }

    pub fn plus(self, other: DuplicateUsage) -> DuplicateUsage {
        self.combine(other, u64::saturating_add)
    }

    fn at_least(self, other: DuplicateUsage) -> DuplicateUsage {
        self.combine(other, u64::max)
    }

    fn at_most(self, other: DuplicateUsage) -> DuplicateUsage {
        self.combine(other, u64::min)
    }

    fn combine(self, other: DuplicateUsage, operation: fn(u64, u64) -> u64) -> DuplicateUsage {
        DuplicateUsage { rows: operation(self.rows, other.rows), raw_bytes: operation(self.raw_bytes, other.raw_bytes) }
    }
}

/// One day of one tenant.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantUsage {
    pub log_lines: u64,
    /// Lines and their metadata, uncompressed.
    pub log_bytes: u64,
    pub samples: u64,
    /// The peak of active series.
    pub series: u64,
    pub stored_log_bytes: u64,
    pub stored_metric_bytes: u64,
    #[serde(rename = "signals", skip_serializing_if = "BTreeMap::is_empty")]
    pub later_signals: BTreeMap<Signal, SignalUsage>,
    /// What the other fields leave out. Only the next update of a saved report needs it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub duplicates: BTreeMap<Signal, DuplicateUsage>,
}

impl TenantUsage {
    pub fn get(&self, signal: Signal) -> SignalUsage {
        match signal {
            Signal::Logs => SignalUsage {
                rows: self.log_lines,
                raw_bytes: self.log_bytes,
                series: 0,
                stored_bytes: self.stored_log_bytes,
            },
            Signal::Metrics => SignalUsage {
                rows: self.samples,
                raw_bytes: 0,
                series: self.series,
                stored_bytes: self.stored_metric_bytes,
            },
            later => self.later_signals.get(&later).copied().unwrap_or_default(),
        }
    }

    pub fn by_signal(&self) -> impl Iterator<Item = (Signal, SignalUsage)> {
        let signals = Signal::INITIAL.into_iter().chain(self.later_signals.keys().copied());
        signals.map(|signal| (signal, self.get(signal)))
    }

    /// The stored bytes of all signals.
    pub fn stored_bytes(&self) -> u64 {
        self.by_signal().map(|(_, usage)| usage.stored_bytes).sum()
    }

    pub(super) fn update(&mut self, signal: Signal, change: impl FnOnce(&mut SignalUsage)) {
        let mut usage = self.get(signal);
        change(&mut usage);
        match signal {
            Signal::Logs => {
                self.log_lines = usage.rows;
                self.log_bytes = usage.raw_bytes;
                self.stored_log_bytes = usage.stored_bytes;
            }
            Signal::Metrics => {
                self.samples = usage.rows;
                self.series = usage.series;
                self.stored_metric_bytes = usage.stored_bytes;
            }
            later => drop(self.later_signals.insert(later, usage)),
        }
    }

    /// Raises what was `sent`, which includes copies, and the copies that were `found`. Keeps their difference.
    pub fn raise_sent(&mut self, signal: Signal, sent: SignalUsage, found: DuplicateUsage) {
        let saved = self.get(signal);
        let left_out = self.duplicates.remove(&signal).unwrap_or_default();
        let rows = sent.rows.max(saved.rows.saturating_add(left_out.rows));
        let raw_bytes = sent.raw_bytes.max(saved.raw_bytes.saturating_add(left_out.raw_bytes));
        let duplicates = left_out.at_least(found).at_most(DuplicateUsage { rows, raw_bytes });

        self.update(signal, |own| {
            own.rows = rows - duplicates.rows;
            own.raw_bytes = raw_bytes - duplicates.raw_bytes;
            own.series = own.series.max(sent.series);
        });
        if duplicates != DuplicateUsage::default() {
            self.duplicates.insert(signal, duplicates);
        }
    }

    pub(super) fn clear_stored_bytes(&mut self) {
        self.stored_log_bytes = 0;
        self.stored_metric_bytes = 0;
        self.later_signals.values_mut().for_each(|usage| usage.stored_bytes = 0);
    }
}

/// What a tenant has sent on one day, as the catalog counts it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TenantIntake {
    lines: u64,
    bytes: u64,
    samples: u64,
    /// Those of segments that were added before `shards` was kept.
    series: SeriesByShard,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) shards: BTreeMap<Signal, FlushedShards>,
    #[serde(default, rename = "signals", skip_serializing_if = "BTreeMap::is_empty")]
    later_signals: BTreeMap<Signal, SignalIntake>,
    /// The other fields include them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    duplicates: BTreeMap<Signal, DuplicateUsage>,
}

/// The shards that have flushed a tenant's rows of one signal on one day.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct FlushedShards {
    pub indexes: BTreeSet<u32>,
    /// The most series in one segment, or in a compactor's count. Shards can have the same ones, so none are added up.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub series: u64,
    /// The catalog version that added the newest segment.
    pub newest_order: u64,
    /// The same for the segments whose series a compactor has counted.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub counted_order: u64,
    /// The same for each segment whose copies still count.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unchecked_orders: BTreeSet<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct SignalIntake {
    rows: u64,
    raw_bytes: u64,
    series: SeriesByShard,
}

impl TenantIntake {
    /// Counts the rows of the tenant's part of a segment.
    pub(super) fn add_rows(&mut self, signal: Signal, rows: u64, raw_bytes: u64) {
        match signal {
            Signal::Logs => {
                self.lines += rows;
                self.bytes += raw_bytes;
            }
            Signal::Metrics => self.samples += rows,
            later => {
                let intake = self.later_signals.entry(later).or_default();
                intake.rows += rows;
                intake.raw_bytes += raw_bytes;
            }
        }
    }

    /// Notes the shard and the series of the segment that this catalog version has added.
    pub(super) fn add_flush(&mut self, shard: ShardId, order: u64, series: u64) {
        let shards = self.shards.entry(shard.signal).or_default();
        shards.indexes.insert(shard.index);
        shards.series = shards.series.max(series);
        shards.newest_order = order;
        shards.unchecked_orders.insert(order);
    }

    /// What replicas of 0.4.0 do instead. No tenant changes its shards by itself while there are any.
    pub(super) fn add_series_by_shard(&mut self, shard: ShardId, series: u64) {
        match shard.signal {
            Signal::Logs => {}
            Signal::Metrics => self.series.raise(shard.index, series),
            later => self.later_signals.entry(later).or_default().series.raise(shard.index, series),
        }
    }

    pub(super) fn duplicates(&self, signal: Signal) -> DuplicateUsage {
        self.duplicates.get(&signal).copied().unwrap_or_default()
    }

    /// Counts the copies in the segment that this catalog version has added, unless that was done before.
    pub(super) fn record_copies(&mut self, signal: Signal, order: u64, copies: DuplicateUsage) {
        let was_unchecked = self.shards.get_mut(&signal).is_some_and(|shards| shards.unchecked_orders.remove(&order));
        if was_unchecked && copies.rows > 0 {
            self.duplicates.insert(signal, self.duplicates(signal).plus(copies));
        }
    }

    pub(super) fn by_signal(&self) -> impl Iterator<Item = (Signal, SignalUsage)> {
        let mut sent =
            vec![(Signal::Logs, self.lines, self.bytes, 0), (Signal::Metrics, self.samples, 0, self.series.total())];
        for (signal, intake) in &self.later_signals {
            sent.push((*signal, intake.rows, intake.raw_bytes, intake.series.total()));
        }
        sent.into_iter().map(|(signal, rows, raw_bytes, summed_series)| {
            let series = self.shards.get(&signal).map_or(0, |shards| shards.series).max(summed_series);
            (signal, SignalUsage { rows, raw_bytes, series, stored_bytes: 0 })
        })
    }
}

/// The most series in one segment, with the index of each shard.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct SeriesByShard(Vec<(u32, u64)>);

impl SeriesByShard {
    fn raise(&mut self, shard: u32, series: u64) {
        let most = find_or_push(&mut self.0, shard);
        *most = series.max(*most);
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|(_, series)| series).sum()
    }
}
