//! One of the destinations of a source, and what is changed on the way there.

use crate::outbox::{BodyFormat, OverflowPolicy, QueueKey};
use model::{Labels, TenantId};
use std::sync::Arc;
use tenancy::RelabelRules;

#[derive(Debug, Clone, PartialEq)]
pub struct OutputRoute {
    /// The name of a destination of the outbox.
    pub destination: Arc<str>,
    /// Added to each stream that lacks them. For samples, see `SourceContext::external_labels`.
    pub stream_labels: Labels,
    /// Prometheus's `write_relabel_configs`.
    pub sample_rules: RelabelRules,
}

impl OutputRoute {
    pub fn to(destination: &str) -> OutputRoute {
        OutputRoute {
            destination: destination.into(),
            stream_labels: Labels::empty(),
            sample_rules: RelabelRules::default(),
        }
    }

    pub fn queue(&self, tenant: Option<&TenantId>, format: BodyFormat, overflow: OverflowPolicy) -> QueueKey {
        QueueKey { destination: Arc::clone(&self.destination), tenant: tenant.cloned(), format, overflow }
    }

    pub(crate) fn stream_text(&self, labels: &Labels) -> String {
        wire::loki::label_text(Labels::from_pairs(self.stream_labels.iter().chain(labels)).iter())
    }
}
