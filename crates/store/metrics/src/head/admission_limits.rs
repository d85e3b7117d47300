//! The limits for incoming samples of a tenant, and the reasons for refusing samples.

use std::time::Duration;
use tenancy::SeriesShare;

/// Limits of one tenant in one head.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AdmissionLimits {
    /// How much older than the newest sample of its series a sample may be. `None`: no limit.
    pub out_of_order_window: Option<Duration>,
    /// The current time in Unix milliseconds. The window ends here at the latest, so that one sample from a wrong clock
    /// does not make all following ones too old.
    pub now_ms: Option<i64>,
    /// Maximum number of series of the tenant in all shards. `None`: no limit.
    pub series: Option<u64>,
    /// Maximum number of series per metric name in all shards. `None`: no limit.
    pub series_per_metric: Option<u64>,
    /// Memory that the new series of the batch may take. `None`: no limit.
    pub new_series_bytes: Option<u64>,
    /// What this head gets of the tenant's series, and so of their limits.
    pub share: SeriesShare,
}

/// Why samples are refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalReason {
    /// Older than the newest sample of the series by more than the out-of-order window.
    TooOld,
    /// Another sample has the same time but another value.
    ConflictingValue,
    /// The tenant has reached its limit of series.
    SeriesLimit,
    /// The tenant has reached its limit of series with this metric name.
    MetricSeriesLimit,
    /// The tenant has used its share of the memory for series.
    SeriesMemory,
}

impl RefusalReason {
    /// Stable name for metrics and alerts. Uses Mimir's name if there is one.
    pub fn name(self) -> &'static str {
        match self {
            RefusalReason::TooOld => "sample_too_old",
            RefusalReason::ConflictingValue => "new_value_for_timestamp",
            RefusalReason::SeriesLimit => "per_user_series_limit",
            RefusalReason::MetricSeriesLimit => "per_metric_series_limit",
            RefusalReason::SeriesMemory => "memory_series_limit",
        }
    }
}

/// Samples that are refused for one reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampleRefusal {
    pub reason: RefusalReason,
    pub rows: u32,
    /// Describes the first of them: series, time, and the values or the limit.
    pub text: String,
}
