//! What the operator allows the annotations and monitors of tenants.

use crate::pod_metrics::timing::read_interval;
use crate::scraper::ScrapeSettings;
use agent_core::config::ConfigValue;
use model::ByteSize;
use std::time::Duration;

const DEFAULT_POD_LABELS: [&str; 2] = ["app", "app.kubernetes.io/name"];
/// These bound the text that a tenant's `metricRelabelings` get to read.
const MAX_BODY_SIZE: ByteSize = ByteSize::mib(32);
const MAX_LINE_SIZE: ByteSize = ByteSize(16 << 10);

#[derive(Debug, Clone)]
pub struct TargetPolicy {
    /// The pod labels that annotated pods get as target labels; `None` if annotations are not read.
    pub annotated_pod_labels: Option<Vec<String>>,
    pub reads_monitors: bool,
    /// Their monitors may select other namespaces, and their pods may be in the host's network.
    pub trusted_namespaces: Vec<String>,
    pub limits: NamespaceLimits,
    /// What a target gets unless its monitor says otherwise. It has no credentials.
    pub base_settings: ScrapeSettings,
}

/// `kubernetes.namespace_limits`. They hold for the pods of one namespace on one agent.
#[derive(Debug, Clone)]
pub struct NamespaceLimits {
    /// A shorter interval is raised to this.
    pub min_interval: Duration,
    /// Further targets are refused.
    pub max_targets: usize,
    /// The samples of one scrape of all targets. Each target gets an equal share.
    pub max_samples: usize,
}

impl TargetPolicy {
    /// Reads the section `kubernetes`.
    pub fn read(section: &ConfigValue<'_>, defaults: &ScrapeSettings) -> TargetPolicy {
        let read_pod_labels = |annotated: ConfigValue<'_>| match annotated.get("pod_labels") {
            names if names.is_set() => names.texts(),
            _ => DEFAULT_POD_LABELS.map(str::to_owned).into(),
        };
        let mut base_settings = ScrapeSettings { http: Default::default(), ..defaults.clone() };
        let limits = &mut base_settings.limits;
        limits.body_size_limit = limits.body_size_limit.min(MAX_BODY_SIZE);
        limits.line_size_limit = limits.line_size_limit.min(MAX_LINE_SIZE);
        let monitors = section.get("monitors").feature(true);
        TargetPolicy {
            annotated_pod_labels: section.get("annotated_pods").feature(true).map(read_pod_labels),
            reads_monitors: monitors.is_some(),
            trusted_namespaces: section.get("trusted_namespaces").texts(),
            limits: NamespaceLimits::read(&section.get("namespace_limits")),
            base_settings,
        }
    }

    pub fn trusts(&self, namespace: &str) -> bool {
        self.trusted_namespaces.iter().any(|trusted| trusted == namespace)
    }
}

impl NamespaceLimits {
    fn read(section: &ConfigValue<'_>) -> NamespaceLimits {
        NamespaceLimits {
            min_interval: read_interval(&section.get("min_interval"), Duration::from_secs(5)),
            max_targets: section.get("max_targets").parse().unwrap_or(100),
            max_samples: section.get("max_samples").parse().unwrap_or(200_000),
        }
    }
}
