//! The limits of a tenant's spans, and how their traces are sampled after some time.

use model::ByteSize;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceLimits {
    /// `limits.traces.max_span_size`: maximum size of a span, a resource or a scope as OTLP, after long values are cut.
    pub max_span_size: ByteSize,
    /// `limits.traces.max_value_size`: longer texts in a span are cut to this size.
    pub max_value_size: ByteSize,
    /// `limits.traces.max_attributes`: maximum number of attributes of a span, including those of its events and links.
    pub max_attributes: u32,
    /// `limits.traces.max_attribute_keys`: maximum number of distinct attribute keys in one push. Each key is a column.
    pub max_attribute_keys: u32,
    /// `limits.traces.max_duration`: how far before and after its range a query looks for other spans of a trace. Longer
    /// traces are stored whole, and found whole by their id.
    #[serde(with = "settings::duration")]
    pub max_duration: Duration,
    /// `limits.traces.dimensions`: attributes of spans or resources that become labels of span metrics.
    pub dimensions: Vec<String>,
    /// `limits.traces.sampling`: which traces are kept once they are old.
    pub sampling: TraceSamplingSettings,
}

impl Default for TraceLimits {
    fn default() -> TraceLimits {
        TraceLimits {
            max_span_size: ByteSize::mib(4),
            max_value_size: ByteSize(256 << 10),
            max_attributes: 4096,
            max_attribute_keys: 10_000,
            max_duration: Duration::from_secs(6 * 3600),
            dimensions: Vec::new(),
            sampling: TraceSamplingSettings::default(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceSamplingSettings {
    /// `limits.traces.sampling.after`: the age at which traces are sampled; null or "unlimited" keeps all of them.
    #[serde(with = "settings::duration::option")]
    pub after: Option<Duration>,
    /// `limits.traces.sampling.keep`: a TraceQL query. Traces that it finds are kept whole.
    pub keep: String,
    /// `limits.traces.sampling.share`: the share of the other traces that is kept, from 0 to 1.
    pub share: f64,
}

impl Default for TraceSamplingSettings {
    fn default() -> TraceSamplingSettings {
        TraceSamplingSettings { after: None, keep: "{ status = error || trace:duration > 2s }".into(), share: 0.05 }
    }
}
