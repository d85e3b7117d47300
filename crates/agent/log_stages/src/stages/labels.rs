//! The stages that change labels, structured metadata or the tenant.

use super::buffers::StageBuffers;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use crate::field_map::FieldOrigin;
use agent_core::config::ConfigValue;
use agent_core::context::TENANT_LABEL;
use model::Labels;
use wire::loki::is_label_name;

/// Pairs are a label's name, and where its value comes from.
#[derive(Debug)]
pub(crate) enum LabelStage {
    SetExtracted(Vec<(String, String)>),
    SetStatic(Vec<(String, String)>),
    SetFromMetadata(Vec<(String, String)>),
    RemoveMetadata(Vec<String>),
    Remove(Vec<String>),
    Allow(Vec<String>),
    TenantFromLabel(String),
    TenantFromExtracted(String),
}

impl LabelStage {
    pub fn read_labels(config: &ConfigValue<'_>) -> LabelStage {
        let values = config.get("values");
        if !values.is_section() {
            return LabelStage::SetExtracted(read_pairs(config, |name| Some(name)));
        }

        let pairs = read_pairs(&values, |name| Some(name));
        let source_type = config.get("source_type");
        match source_type.text() {
            Some("structured_metadata") => return LabelStage::SetFromMetadata(pairs),
            Some("extracted") | None => {}
            Some(other) => source_type.error(format!("expected extracted or structured_metadata, found {other:?}")),
        }
        LabelStage::SetExtracted(pairs)
    }

    pub fn read_static_labels(config: &ConfigValue<'_>) -> LabelStage {
        config.get(TENANT_LABEL).tenant();
        LabelStage::SetStatic(read_pairs(config, |_| None))
    }

    pub fn read_allowed(config: &ConfigValue<'_>, dialect: StageDialect) -> LabelStage {
        let mut names = config.texts();
        if names.is_empty() {
            config.error("at least one label is required");
        }
        if !dialect.is_alloy() {
            names.push(TENANT_LABEL.to_owned());
        }
        LabelStage::Allow(names)
    }

    pub fn read_tenant(config: &ConfigValue<'_>) -> Option<LabelStage> {
        let set_tenant = |from: &str| vec![(TENANT_LABEL.to_owned(), from.to_owned())];
        let value = config.get("value");
        match (config.get("label").non_empty_text(), config.get("source").non_empty_text(), value.non_empty_text()) {
            (Some(label), None, None) => Some(LabelStage::TenantFromLabel(label.to_owned())),
            (None, Some(source), None) => Some(LabelStage::TenantFromExtracted(source.to_owned())),
            (None, None, Some(_)) => Some(LabelStage::SetStatic(set_tenant(value.tenant()?.as_str()))),
            _ => {
                config.error("exactly one of `label`, `source` and `value` is required");
                None
            }
        }
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        match self {
            LabelStage::SetExtracted(pairs) => set_extracted(pairs, entry, &mut buffers.input),
            LabelStage::SetStatic(pairs) => {
                for (name, value) in pairs {
                    entry.label_changes.set_with_origin(name, value, FieldOrigin::Trusted);
                }
            }
            LabelStage::SetFromMetadata(pairs) => set_from_metadata(pairs, entry),
            LabelStage::RemoveMetadata(names) => {
                entry.metadata.retain(&Labels::empty(), |name| !names.iter().any(|removed| removed == name));
            }
            LabelStage::Remove(names) => names.iter().for_each(|name| entry.label_changes.remove(name)),
            LabelStage::Allow(names) => {
                entry.label_changes.retain(&entry.source.labels, |name| names.iter().any(|allowed| allowed == name));
                if entry.source.tenant.is_some() && !names.iter().any(|allowed| allowed == TENANT_LABEL) {
                    entry.label_changes.remove(TENANT_LABEL);
                }
            }
            LabelStage::TenantFromExtracted(source) => {
                if let Some(tenant) = entry.copy_input(Some(source), &mut buffers.input)
                    && !tenant.is_empty()
                {
                    entry.label_changes.set(TENANT_LABEL, tenant);
                }
            }
            LabelStage::TenantFromLabel(label) => {
                let tenant = &mut buffers.input;
                entry.label(label).clone_into(tenant);
                if !tenant.is_empty() {
                    entry.label_changes.set(TENANT_LABEL, tenant);
                }
            }
        }
    }
}

/// Reads names with texts. `default` gives the text for a name that has none.
pub(super) fn read_pairs(config: &ConfigValue<'_>, default: fn(&str) -> Option<&str>) -> Vec<(String, String)> {
    let read_pair = |(name, value): (&str, ConfigValue<'_>)| {
        if !is_label_name(name) {
            value.refuse("invalid label name; use letters, digits and `_`, and do not start with a digit");
            return None;
        }
        Some((name.to_owned(), value.non_empty_text().or(default(name))?.to_owned()))
    };
    config.entries().into_iter().filter_map(read_pair).collect()
}

fn set_extracted(pairs: &[(String, String)], entry: &mut StageEntry, buffer: &mut String) {
    for (name, source) in pairs {
        if let Some(value) = entry.copy_input(Some(source), buffer) {
            entry.label_changes.set(name, value);
        }
    }
}

fn set_from_metadata(pairs: &[(String, String)], entry: &mut StageEntry) {
    for (name, source) in pairs {
        if let Some(value) = entry.metadata.get(source).and_then(|field| field.value_if_set()) {
            entry.label_changes.set(name, value);
        }
    }
}
