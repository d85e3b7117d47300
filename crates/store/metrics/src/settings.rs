//! Settings of the head and of the encoding of metrics.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MetricStoreSettings {
    /// Exemplars of one series that are kept in memory until the next flush. When there are more, they are thinned
    /// out evenly over that time. 0 keeps none.
    pub exemplars_per_series: usize,
    /// Approximate number of samples in one page of a segment or block, up to 1,048,576. Larger pages compress
    /// better; smaller ones make queries of single series cheaper.
    pub page_samples: usize,
    /// zstd compression level of labels and other data that is not numeric. Higher levels need more CPU time during
    /// flushes and compactions, and less space.
    pub zstd_level: i32,
    /// Compression level of pco, the codec of sample values and times, from 0 to 12. Higher levels need more CPU time
    /// during flushes and compactions, and less space.
    pub number_level: usize,
}

impl Default for MetricStoreSettings {
    fn default() -> MetricStoreSettings {
        MetricStoreSettings { exemplars_per_series: 10, page_samples: 16_384, zstd_level: 3, number_level: 6 }
    }
}
