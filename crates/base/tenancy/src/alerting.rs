//! A tenant's limits for rules and notifications.

use model::{ByteSize, TenantId};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleLimits {
    /// `limits.rules.shipped`: the sets of [shipped rules](../guides/rules.md#shipped-rules) to evaluate: `application`,
    /// `kubernetes`, `ouro`.
    pub shipped: Vec<ShippedRules>,
    /// `limits.rules.max_rules`: maximum number of rules that are saved through the API; 0 allows none.
    pub max_rules: usize,
    /// `limits.rules.max_size`: maximum size of these rules as YAML.
    pub max_size: ByteSize,
    /// `limits.rules.max_regex_size`: maximum size of all regular expressions in these rules, once compiled. One
    /// that is repeated within a group counts once.
    pub max_regex_size: ByteSize,
    /// `limits.rules.max_exact_rules`: maximum number of exact rules among them. Each reads all new lines.
    pub max_exact_rules: usize,
    /// `limits.rules.max_exact_series`: maximum number of series in one interval of an exact rule. Further ones are
    /// left out, and the interval is reported as incomplete.
    pub max_exact_series: u64,
    /// `limits.rules.min_interval`: the shortest `interval` that a group can set through the API.
    #[serde(with = "settings::duration")]
    pub min_interval: Duration,
    /// `limits.rules.time_per_minute`: how long the tenant's groups may run in total per minute, on each ruler. Above
    /// it, the slowest groups skip evaluations. null or "unlimited" for no limit.
    #[serde(with = "settings::duration::option")]
    pub time_per_minute: Option<Duration>,
    /// `limits.rules.source_tenants`: other tenants whose logs and metrics the tenant's groups may read.
    pub source_tenants: Vec<TenantId>,
}

/// A set of rules that is part of the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ShippedRules {
    Application,
    Kubernetes,
    Ouro,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NotificationLimits {
    /// `limits.notifications.max_alerts`: maximum number of firing alerts. Nobody is notified of further ones.
    pub max_alerts: usize,
    /// `limits.notifications.max_silences`: maximum number of silences that have not expired.
    pub max_silences: usize,
    /// `limits.notifications.max_regex_size`: maximum size of the compiled regular expressions in the tenant's
    /// configuration, and again in all its silences.
    pub max_regex_size: ByteSize,
    /// `limits.notifications.max_per_minute`: maximum number of attempts to notify per minute. Further ones wait.
    pub max_per_minute: usize,
}

impl Default for RuleLimits {
    fn default() -> RuleLimits {
        RuleLimits {
            shipped: Vec::new(),
            max_rules: 2000,
            max_size: ByteSize::mib(1),
            max_regex_size: ByteSize::mib(32),
            max_exact_rules: 20,
            max_exact_series: 30_000_000,
            min_interval: Duration::from_secs(5),
            time_per_minute: Some(Duration::from_secs(10 * 60)),
            source_tenants: Vec::new(),
        }
    }
}

impl Default for NotificationLimits {
    fn default() -> NotificationLimits {
        NotificationLimits {
            max_alerts: 5000,
            max_silences: 200,
            max_regex_size: ByteSize::mib(4),
            max_per_minute: 300,
        }
    }
}
