//! The stage `structured_metadata`. A label that becomes metadata is no label any more.

use super::keys::read_optional_regex;
use super::labels::read_pairs;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use crate::field_map::FieldMap;
use agent_core::config::ConfigValue;
use agent_core::context::TENANT_LABEL;
use model::GoRegex;

#[derive(Debug)]
pub(crate) struct MetadataStage {
    /// A name, and where its value comes from.
    pairs: Vec<(String, String)>,
    /// Selects further extracted values and labels by their names.
    regex: Option<GoRegex>,
    dialect: StageDialect,
}

impl MetadataStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> MetadataStage {
        let values = config.get("values");
        if !values.is_section() {
            return MetadataStage { pairs: read_pairs(config, |name| Some(name)), regex: None, dialect };
        }

        // The server converts names such as `trace.id`.
        let mut pairs = Vec::new();
        for (name, source) in values.entries() {
            pairs.push((name.to_owned(), source.non_empty_text().unwrap_or(name).to_owned()));
        }
        MetadataStage { pairs, regex: read_optional_regex(&config.get("regex")), dialect }
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        let mut metadata = std::mem::take(&mut entry.metadata);
        self.copy_extracted(entry, &mut metadata);
        self.move_labels(entry, &mut metadata);
        entry.metadata = metadata;
    }

    fn copy_extracted(&self, entry: &StageEntry, metadata: &mut FieldMap) {
        for (name, source) in &self.pairs {
            if let Some(value) = entry.extracted_value(source)
                && self.is_value(value)
            {
                metadata.set(name, value);
            }
        }
        if let Some(regex) = &self.regex {
            for (name, value) in entry.extracted_pairs().filter(|(name, _)| regex.is_match(name)) {
                metadata.set(name, value);
            }
        }
    }

    /// In Alloy a label wins over an extracted value, and the tenant moves like any label.
    fn move_labels(&self, entry: &mut StageEntry, metadata: &mut FieldMap) {
        let is_alloy = self.dialect.is_alloy();
        let mut has_labels = false;
        for (name, source) in &self.pairs {
            let Some(value) = entry.label_if_set(source).filter(|value| self.is_value(value)) else { continue };
            has_labels = true;
            if is_alloy || entry.extracted_value(source).is_none() {
                metadata.set(name, value);
            }
        }
        for (_, source) in &self.pairs {
            if has_labels && entry.label_if_set(source).is_some() && (is_alloy || source != TENANT_LABEL) {
                entry.label_changes.remove(source);
            }
        }

        let Some(regex) = &self.regex else { return };
        let is_moved = |name: &str| regex.is_match(name) && (is_alloy || name != TENANT_LABEL);
        for (name, value) in entry.label_pairs().filter(|(name, _)| is_moved(name)) {
            metadata.set(name, value);
        }
        entry.label_changes.retain(&entry.source.labels, |name| !is_moved(name));
    }

    /// In Alloy an empty text replaces earlier metadata.
    fn is_value(&self, text: &str) -> bool {
        self.dialect.is_alloy() || !text.is_empty()
    }
}
