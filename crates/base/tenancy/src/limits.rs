//! The limits of one tenant. Every error that a limit causes names it as `limits.<field>`.

use crate::alerting::{NotificationLimits, RuleLimits};
use crate::ha::HaSettings;
use crate::otlp::{DiscoverySettings, OtlpSettings};
use crate::rate_limit::RateLimitStatus;
use crate::redaction::RedactionSettings;
use crate::relabel::RelabelRules;
use crate::retention::RetentionSettings;
use crate::shards::ShardSetting;
use crate::traces::TraceLimits;
use model::{ByteSize, Signal};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The limits of a tenant. In settings: `limits` for all tenants, `tenants.<name>` for one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TenantLimits {
    /// `limits.max_push_body`: maximum size of a push as received, that is, compressed.
    pub max_push_body: ByteSize,
    /// `limits.max_push_inflated`: maximum size of a push after decompression.
    pub max_push_inflated: ByteSize,
    /// `limits.ingestion_rate`: decompressed bytes per second of all signals together, for the whole cluster; null or
    /// "unlimited" for no limit.
    #[serde(with = "unlimited")]
    pub ingestion_rate: Option<ByteSize>,
    /// `limits.ingestion_burst`: decompressed bytes that may exceed the rate at once.
    pub ingestion_burst: ByteSize,
    /// `limits.rate_limit_status`: the HTTP status for pushes above the rate: 429, 503, or `auto` for the one that
    /// senders of the protocol retry.
    pub rate_limit_status: RateLimitStatus,
    /// `limits.max_line_size`: maximum size of a log line.
    pub max_line_size: ByteSize,
    /// `limits.line_truncate`: cut longer lines instead of refusing them. The original size is stored as the structured
    /// metadata `truncated_from`.
    pub line_truncate: bool,
    /// `limits.max_metadata_size`: maximum size of all structured metadata of a log line.
    pub max_metadata_size: ByteSize,
    /// `limits.max_label_names`: maximum number of labels of a series.
    pub max_label_names: u32,
    /// `limits.max_label_name_length`: maximum length of a label name in bytes.
    pub max_label_name_length: u32,
    /// `limits.max_label_value_length`: maximum length of a label value in bytes.
    pub max_label_value_length: u32,
    /// `limits.creation_grace`: how far in the future the time of a row may be; null or "unlimited" for no limit.
    #[serde(with = "settings::duration::option")]
    pub creation_grace: Option<Duration>,
    /// `limits.reject_old`: maximum age of a row when it arrives; null or "unlimited" for no limit. The default of 50
    /// years rejects times in a wrong unit, which would be in 1970.
    #[serde(with = "settings::duration::option")]
    pub reject_old: Option<Duration>,
    /// `limits.out_of_order_window`: how much older than the newest sample of its series a sample may be; null or
    /// "unlimited" for no limit. Log lines may arrive in any order.
    #[serde(with = "settings::duration::option")]
    pub out_of_order_window: Option<Duration>,
    /// `limits.max_series`: maximum number of series with samples of the last hours, over all shards. Each shard
    /// enforces its share and refuses samples of further series. null or "unlimited" for no limit.
    #[serde(with = "unlimited")]
    pub max_series: Option<u64>,
    /// `limits.max_series_per_metric`: the same limit for the series of one metric name.
    #[serde(with = "unlimited")]
    pub max_series_per_metric: Option<u64>,
    /// `limits.shards`: number of shards of each signal over which the tenant's rows are spread. With `auto`, it
    /// follows the tenant's load, up to the number of ingesters.
    pub shards: ShardSetting,
    /// `limits.ha`: deduplication of pairs of Prometheus servers.
    pub ha: HaSettings,
    /// `limits.relabel`: rules that change the labels of samples or drop series, applied in order. The syntax is that
    /// of Prometheus's `metric_relabel_configs`.
    pub relabel: RelabelRules,
    /// `limits.redact`: text that distributors replace or hash before it reaches any disk.
    pub redact: RedactionSettings,
    /// `limits.otlp`: how OTLP data is translated.
    pub otlp: OtlpSettings,
    /// `limits.discover`: what is derived from log lines, such as their level.
    pub discover: DiscoverySettings,
    /// `limits.traces`: the size of spans, their metrics, and the sampling of old traces.
    pub traces: TraceLimits,
    /// `limits.retention`: how long rows are kept.
    pub retention: RetentionSettings,
    /// `limits.deletion`: allow delete requests of the tenant.
    pub deletion: bool,
    /// `limits.max_concurrent_pushes`: maximum number of pushes in progress on each distributor; null or
    /// "unlimited" for no limit.
    #[serde(with = "unlimited")]
    pub max_concurrent_pushes: Option<u32>,
    /// `limits.max_concurrent_requests`: maximum number of other requests of one kind that run or wait on each member;
    /// null or "unlimited" for no limit. The kinds are queries, lookups of names, tails that begin, calls of tools,
    /// and requests for what tenants save.
    #[serde(with = "unlimited")]
    pub max_concurrent_requests: Option<u32>,
    /// `limits.request_timeout`: maximum duration of a request for rules, alerts, silences, dashboards, links or tokens.
    #[serde(with = "settings::duration")]
    pub request_timeout: Duration,
    /// `limits.query_memory`: maximum memory of one query or tail, including its answer.
    pub query_memory: ByteSize,
    /// `limits.query_bytes`: maximum bytes of segments, blocks and recent lines that one query may read.
    pub query_bytes: ByteSize,
    /// `limits.query_timeout`: maximum duration of a query.
    #[serde(with = "settings::duration")]
    pub query_timeout: Duration,
    /// `limits.max_query_range`: maximum time range of a query; null or "unlimited" for no limit.
    #[serde(with = "settings::duration::option")]
    pub max_query_range: Option<Duration>,
    /// `limits.max_log_rows`: maximum value of `limit` in a log query.
    pub max_log_rows: u32,
    /// `limits.max_tails`: maximum number of concurrent tails on each querier.
    pub max_tails: u32,
    /// `limits.promql_experimental`: enable PromQL's experimental functions.
    pub promql_experimental: bool,
    /// `limits.delayed_name_removal`: drop metric names at the end of a PromQL query instead of immediately.
    pub delayed_name_removal: bool,
    /// `limits.rules`: recording and alerting rules.
    pub rules: RuleLimits,
    /// `limits.notifications`: the notifications that Ouro sends itself.
    pub notifications: NotificationLimits,
}

impl TenantLimits {
    /// Returns the number of shards that the tenant writes to, if its load asks for `by_load`.
    pub fn count_shards(&self, signal: Signal, by_load: u32) -> u32 {
        let series_limit = self.max_series.into_iter().chain(self.max_series_per_metric).min();
        self.shards.count(signal, by_load, series_limit)
    }
}

impl Default for TenantLimits {
    fn default() -> TenantLimits {
        TenantLimits {
            max_push_body: ByteSize::mib(15),
            max_push_inflated: ByteSize::mib(100),
            ingestion_rate: None,
            ingestion_burst: ByteSize::mib(64),
            rate_limit_status: RateLimitStatus::Auto,
            max_line_size: ByteSize(256 << 10),
            line_truncate: false,
            max_metadata_size: ByteSize(64 << 10),
            max_label_names: 40,
            max_label_name_length: 1024,
            max_label_value_length: 4096,
            creation_grace: Some(Duration::from_secs(10 * 60)),
            reject_old: Some(Duration::from_secs(50 * 365 * 86_400)),
            out_of_order_window: Some(Duration::from_secs(60 * 60)),
            max_series: None,
            max_series_per_metric: None,
            shards: ShardSetting::Auto,
            ha: HaSettings::default(),
            relabel: RelabelRules::default(),
            redact: RedactionSettings::default(),
            otlp: OtlpSettings::default(),
            discover: DiscoverySettings::default(),
            traces: TraceLimits::default(),
            retention: RetentionSettings::default(),
            deletion: false,
            max_concurrent_pushes: Some(1000),
            max_concurrent_requests: Some(500),
            request_timeout: Duration::from_secs(60),
            query_memory: ByteSize::mib(1024),
            query_bytes: ByteSize::mib(256 << 10),
            query_timeout: Duration::from_secs(120),
            max_query_range: None,
            max_log_rows: 5000,
            max_tails: 10,
            promql_experimental: false,
            delayed_name_removal: false,
            rules: RuleLimits::default(),
            notifications: NotificationLimits::default(),
        }
    }
}

mod unlimited {
    //! For serde: a value, or `null` or `"unlimited"` for none.

    use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

    pub fn serialize<T: Serialize, S: Serializer>(value: &Option<T>, serializer: S) -> Result<S::Ok, S::Error> {
        match value {
            Some(value) => value.serialize(serializer),
            None => serializer.serialize_str("unlimited"),
        }
    }

    pub fn deserialize<'de, T, D>(deserializer: D) -> Result<Option<T>, D::Error>
    where
        T: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        // An untagged enum would hide the error of the inner type, so this goes through a JSON value.
        let value = Option::<serde_json::Value>::deserialize(deserializer)?;
        match value {
            None | Some(serde_json::Value::Null) => Ok(None),
            Some(serde_json::Value::String(text)) if text == "unlimited" => Ok(None),
            Some(value) => T::deserialize(value).map(Some).map_err(de::Error::custom),
        }
    }
}
