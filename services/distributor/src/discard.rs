//! The reasons for which rows are discarded. Their names are stable: alerts and clients may depend on them.

use crate::counters::add_to_counter;
use std::sync::atomic::{AtomicU64, Ordering};
use telemetry::Exposition;

/// Where Loki or Mimir has a name for a reason, it is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiscardReason {
    InvalidLabels,
    MissingLabels,
    TooManyLabels,
    LabelNameTooLong,
    LabelValueTooLong,
    DuplicateLabels,
    LineTooLong,
    MetadataTooLarge,
    TooOld,
    TooNew,
    InvalidHistogram,
    MixedSamples,
    NotTranslated,
    /// A shard's leader refused the row for a reason other than the five below.
    RefusedByShard,
    /// The sample is too old for its series.
    SampleTooOld,
    NewValueForTimestamp,
    SeriesLimit,
    MetricSeriesLimit,
    /// The tenant has used its share of an ingester's memory for series.
    SeriesMemory,
    /// Another replica of the same Prometheus cluster is elected.
    ReplicaNotElected,
    /// Dropped by a relabeling rule.
    Relabeled,
    /// An entry of a JSON push is invalid.
    InvalidEntry,
    /// No query would return the row, because it is older than the retention.
    BeyondRetention,
    /// A span is malformed or lacks an id.
    InvalidSpan,
    SpanTooLarge,
    TooManyAttributes,
    TooManyAttributeKeys,
    /// The tenant has too many clusters of Prometheus replicas.
    TooManyClusters,
}

/// In the order of the enum's variants.
const REASON_NAMES: [&str; 28] = [
    "invalid_labels",
    "missing_labels",
    "max_label_names_per_series",
    "label_name_too_long",
    "label_value_too_long",
    "duplicate_label_names",
    "line_too_long",
    "structured_metadata_too_large",
    "greater_than_max_sample_age",
    "too_far_in_future",
    "invalid_histogram",
    "mixed_samples",
    "not_translated",
    "refused_by_shard",
    "sample_too_old",
    "new_value_for_timestamp",
    "per_user_series_limit",
    "per_metric_series_limit",
    "memory_series_limit",
    "replica_not_elected",
    "relabel_configuration",
    "invalid_entry",
    "beyond_retention",
    "invalid_span",
    "span_too_large",
    "too_many_attributes",
    "too_many_attribute_keys",
    "too_many_ha_clusters",
];

impl DiscardReason {
    pub fn name(self) -> &'static str {
        REASON_NAMES[self as usize]
    }

    /// Maps the reason given by a shard's leader.
    pub fn from_shard_reason(word: &str) -> DiscardReason {
        use DiscardReason::{MetricSeriesLimit, NewValueForTimestamp, SampleTooOld, SeriesLimit, SeriesMemory};
        let known = [SampleTooOld, NewValueForTimestamp, SeriesLimit, MetricSeriesLimit, SeriesMemory];
        known.into_iter().find(|discard| discard.name() == word).unwrap_or(DiscardReason::RefusedByShard)
    }
}

/// The number of discarded rows by reason.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiscardedRows([u64; REASON_NAMES.len()]);

impl DiscardedRows {
    pub fn add(&mut self, discard: DiscardReason, rows: u64) {
        self.0[discard as usize] += rows;
    }

    pub fn merge(&mut self, other: &DiscardedRows) {
        self.0.iter_mut().zip(other.0).for_each(|(rows, more)| *rows += more);
    }

    pub fn count(&self, discard: DiscardReason) -> u64 {
        self.0[discard as usize]
    }

    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    /// Lists the number of rows by reason, as `2 line_too_long, 1 too_far_in_future`. `None` if there are fewer than
    /// two reasons.
    pub fn summary(&self) -> Option<String> {
        let each = REASON_NAMES.iter().zip(self.0).filter(|(_, rows)| *rows > 0);
        let each: Vec<String> = each.map(|(name, rows)| format!("{rows} {name}")).collect();
        (each.len() > 1).then(|| each.join(", "))
    }
}

/// Rows discarded since the start of the process, by reason.
#[derive(Debug, Default)]
pub struct DiscardCounters([AtomicU64; REASON_NAMES.len()]);

impl DiscardCounters {
    /// Counts rows that are not reported to the client as refused.
    pub fn count_unreported(&self, discard: DiscardReason, rows: u64) {
        add_to_counter(&self.0[discard as usize], rows);
    }

    pub fn count(&self, discarded: &DiscardedRows) {
        self.0
            .iter()
            .zip(discarded.0)
            .filter(|(_, rows)| *rows > 0)
            .for_each(|(counter, rows)| add_to_counter(counter, rows));
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        for (name, counter) in REASON_NAMES.iter().zip(&self.0) {
            let rows = counter.load(Ordering::Relaxed);
            let help = "Lines, samples and spans that were not stored, by reason.";
            out.counter("ouro_distributor_discarded_rows_total", help, &[("reason", name)], rows);
        }
    }
}
