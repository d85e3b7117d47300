//! The section `global`.

use super::limits::read_size;
use super::scrape_settings::ScrapeSettings;
use crate::scraper::registry::TargetRegistry;
use agent_core::config::{ConfigValue, expand_variables};
use model::{ByteSize, Labels};
use std::sync::Arc;

const DEFAULT_TENANT_MEMORY: ByteSize = ByteSize::mib(64);
const RULE_KEYS: [&str; 3] = ["evaluation_interval", "rule_query_offset", "query_log_file"];

/// All targets that are started with one value or its clones know of each other's series, and share the memory limit
/// of their tenant.
#[derive(Debug, Clone)]
pub struct ScrapeDefaults {
    /// What a job gets for the keys that it does not set.
    pub settings: ScrapeSettings,
    /// They take effect when the caller puts them into the `SourceContext`.
    pub external_labels: Labels,
    /// Changes with the section.
    pub fingerprint: u64,
    pub(crate) registry: Arc<TargetRegistry>,
}

impl Default for ScrapeDefaults {
    fn default() -> ScrapeDefaults {
        let registry = Arc::new(TargetRegistry::new(DEFAULT_TENANT_MEMORY));
        ScrapeDefaults {
            settings: ScrapeSettings::default(),
            external_labels: Labels::empty(),
            fingerprint: 0,
            registry,
        }
    }
}

impl ScrapeDefaults {
    /// Reads the section `global`.
    pub fn read(section: &ConfigValue<'_>) -> ScrapeDefaults {
        for key in RULE_KEYS {
            section.get(key).ignore("the agent runs no rules and no queries");
        }
        let tenant_memory = read_size(&section.get("tenant_memory_limit")).unwrap_or(DEFAULT_TENANT_MEMORY);
        ScrapeDefaults {
            settings: ScrapeSettings::default().with_global_keys(section),
            external_labels: read_external_labels(&section.get("external_labels")),
            fingerprint: section.fingerprint(),
            registry: Arc::new(TargetRegistry::new(tenant_memory)),
        }
    }

    /// Lets the targets that are started with this value know of those of `other`. The settings stay.
    pub fn share_series_with(&mut self, other: &ScrapeDefaults) {
        let mut registry = TargetRegistry::clone(&other.registry);
        registry.tenant_memory_limit = self.registry.tenant_memory_limit;
        self.registry = Arc::new(registry);
    }
}

/// Prometheus 3 always replaces variables here.
fn read_external_labels(section: &ConfigValue<'_>) -> Labels {
    let written = section.labels();
    let expand = |value| expand_variables(value, |name| std::env::var(name).ok());
    Labels::from_pairs(written.iter().map(|(name, value)| (name, expand(value))))
}
