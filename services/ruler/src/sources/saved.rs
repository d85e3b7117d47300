//! What a tenant has saved through the API, in parsed form.

use crate::error::RulerError;
use crate::files::{GroupOrigin, GroupText, yaml};
use crate::group::{GroupSource, RuleGroup};
use alerting_store::{DocumentKey, TenantDocuments};
use model::{ByteSize, Signal, TenantId};
use notifications::{ConfigSource, NotificationConfig, Silence};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub const MAX_CONFIG_SIZE: ByteSize = ByteSize(128 << 10);

#[derive(Default)]
pub struct SavedAlerting {
    pub documents: Arc<TenantDocuments>,
    pub groups: BTreeMap<DocumentKey, Arc<SavedGroup>>,
    pub config: Option<Arc<NotificationConfig>>,
    pub silences: Vec<Silence>,
    /// Documents that this version cannot read.
    pub faults: Vec<String>,
}

pub struct SavedGroup {
    pub group: Arc<RuleGroup>,
    pub written: GroupText,
    /// The size as it was sent or with its aliases expanded, whichever is larger.
    pub size_bytes: usize,
}

/// A notification configuration as Mimir's API has it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigDocument {
    pub alertmanager_config: String,
    pub template_files: Option<BTreeMap<String, String>>,
}

impl ConfigDocument {
    pub fn parse_config(&self) -> Result<NotificationConfig, RulerError> {
        yaml::check_bounds(&self.alertmanager_config).map_err(RulerError::Invalid)?;
        yaml::check_expanded_size(&self.alertmanager_config, MAX_CONFIG_SIZE.0 as usize)
            .map_err(RulerError::Invalid)?;
        let source = ConfigSource::Tenant { template_files: &self.template_files.clone().unwrap_or_default() };
        NotificationConfig::parse(&self.alertmanager_config, source).map_err(RulerError::invalid)
    }
}

impl SavedGroup {
    pub fn new((group, written): (Arc<RuleGroup>, GroupText), text: &str) -> SavedGroup {
        SavedGroup { size_bytes: written.to_yaml().len().max(text.len()), group, written }
    }
}

pub fn namespace_origin<'a>(
    tenant: &'a TenantId,
    api: Signal,
    namespace: &'a str,
    interval: Duration,
) -> GroupOrigin<'a> {
    GroupOrigin {
        tenant,
        source: GroupSource::Api(api),
        file: namespace,
        place: format!("namespace {namespace}"),
        interval,
    }
}

impl SavedAlerting {
    /// Parses the documents that have changed. `interval` is the default of groups.
    pub fn updated(&self, tenant: &TenantId, documents: Arc<TenantDocuments>, interval: Duration) -> SavedAlerting {
        let mut next = SavedAlerting { documents: documents.clone(), ..SavedAlerting::default() };
        for (key, text) in &documents.texts {
            let is_reused = self.documents.get(key) == Some(text) && next.reuse(self, key).is_some();
            if !is_reused && let Err(error) = next.add(tenant, key, text, interval) {
                tracing::error!(%tenant, ?key, %error, "cannot read a saved document");
                next.faults.push(error.to_string());
            }
        }
        next
    }

    pub fn silence(&self, id: &str) -> Option<&Silence> {
        self.silences.iter().find(|silence| silence.id.as_deref() == Some(id))
    }

    fn reuse(&mut self, before: &SavedAlerting, key: &DocumentKey) -> Option<()> {
        match key {
            DocumentKey::RuleGroup { .. } => drop(self.groups.insert(key.clone(), before.groups.get(key)?.clone())),
            DocumentKey::NotificationConfig => self.config = Some(before.config.clone()?),
            DocumentKey::Silence { id } => self.silences.push(before.silence(id)?.clone()),
        }
        Some(())
    }

    fn add(&mut self, tenant: &TenantId, key: &DocumentKey, text: &str, interval: Duration) -> Result<(), RulerError> {
        match key {
            DocumentKey::RuleGroup { api, namespace, .. } => {
                let parsed = namespace_origin(tenant, *api, namespace, interval).parse_group(text)?;
                self.groups.insert(key.clone(), Arc::new(SavedGroup::new(parsed, text)));
            }
            DocumentKey::NotificationConfig => {
                let document: ConfigDocument = serde_json::from_str(text).map_err(RulerError::invalid)?;
                self.config = Some(Arc::new(document.parse_config()?));
            }
            DocumentKey::Silence { .. } => self.silences.push(serde_json::from_str(text).map_err(RulerError::invalid)?),
        }
        Ok(())
    }
}
