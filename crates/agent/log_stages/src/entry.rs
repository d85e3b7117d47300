//! A line on its way through the stages.

use crate::field_map::{FieldMap, FieldOrigin, MapField};
use agent_core::context::{LogStream, TENANT_LABEL};
use model::{Labels, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A run fills the same entry for each line, so its buffers are allocated once.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StageEntry {
    #[serde(with = "SavedLogStream")]
    pub source: LogStream,
    /// Unix nanoseconds.
    pub time: i64,
    pub line: String,
    /// What parsing stages have found. The labels of the source count as extracted too.
    pub extracted: FieldMap,
    /// What stages have changed in the labels of the source. A tenant is the label [`TENANT_LABEL`].
    pub label_changes: FieldMap,
    pub metadata: FieldMap,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "LogStream")]
struct SavedLogStream {
    tenant: Option<TenantId>,
    labels: Labels,
}

impl StageEntry {
    pub fn new(source: &LogStream) -> StageEntry {
        StageEntry {
            source: source.clone(),
            time: 0,
            line: String::new(),
            extracted: FieldMap::default(),
            label_changes: FieldMap::default(),
            metadata: FieldMap::default(),
        }
    }

    pub fn reset(&mut self, source: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        if !self.source.labels.ptr_eq(&source.labels) || self.source.tenant != source.tenant {
            self.source = source.clone();
        }
        self.time = time;
        self.set_line(line);
        self.extracted.clear();
        self.label_changes.clear();
        self.metadata.clear();
        for (name, value) in metadata {
            self.metadata.push(name, value, FieldOrigin::Line);
        }
    }

    pub fn set_line(&mut self, line: &str) {
        self.line.clear();
        self.line.push_str(line);
    }

    /// Removes a byte order mark that follows the prefix, and carriage returns at the end.
    pub fn trim_line(&mut self, prefix_bytes: usize) {
        self.line.truncate(self.line.trim_end_matches('\r').len());
        if self.line.get(prefix_bytes..).is_some_and(|text| text.starts_with('\u{feff}')) {
            self.line.remove(prefix_bytes);
        }
    }

    pub fn bytes(&self) -> usize {
        self.line.len() + self.extracted.bytes() + self.label_changes.bytes() + self.metadata.bytes()
    }

    pub fn has_source(&self, source: &LogStream) -> bool {
        let labels = &self.source.labels;
        (labels.ptr_eq(&source.labels) || *labels == source.labels) && self.source.tenant == source.tenant
    }

    pub fn extracted_value(&self, name: &str) -> Option<&str> {
        self.extracted.get(name).map_or_else(|| self.source_label(name), |field| field.value_if_set())
    }

    pub fn all_extracted(&self) -> BTreeMap<String, String> {
        self.extracted_pairs().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    pub fn extracted_pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.overlay_source(&self.extracted)
    }

    pub fn label_pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.overlay_source(&self.label_changes)
    }

    fn overlay_source<'e>(&'e self, fields: &'e FieldMap) -> impl Iterator<Item = (&'e str, &'e str)> {
        let unchanged = self.source.labels.iter().filter(|(name, _)| fields.get(name).is_none());
        unchanged.chain(fields.pairs())
    }

    /// The changes that leave a label other than the source has it.
    pub fn effective_label_changes(&self) -> impl Iterator<Item = MapField<'_>> {
        self.label_changes.iter().filter(|change| change.value_if_set() != self.source_label(change.name))
    }

    /// Whether both have the same source and labels, in whatever order stages have set them.
    pub fn has_same_stream(&self, other: &StageEntry) -> bool {
        if !self.has_source(&other.source) {
            return false;
        }
        let mut changes = self.label_changes.iter().chain(other.label_changes.iter());
        self.label_changes == other.label_changes
            || changes.all(|change| self.label_if_set(change.name) == other.label_if_set(change.name))
    }

    /// The current value of a label; empty if there is none.
    pub fn label(&self, name: &str) -> &str {
        self.label_if_set(name).unwrap_or_default()
    }

    /// A stage can set a label to the empty text.
    pub fn label_if_set(&self, name: &str) -> Option<&str> {
        self.label_changes.get(name).map_or_else(|| self.source_label(name), |change| change.value_if_set())
    }

    fn source_label(&self, name: &str) -> Option<&str> {
        match name {
            TENANT_LABEL => self.source.tenant.as_ref().map(TenantId::as_str),
            _ => self.source.labels.get(name),
        }
    }

    /// Copies the input of a parsing stage: an extracted value, or the line if `source` is `None`.
    pub fn copy_input<'b>(&self, source: Option<&str>, buffer: &'b mut String) -> Option<&'b str> {
        buffer.clear();
        buffer.push_str(source.map_or(Some(self.line.as_str()), |name| self.extracted_value(name))?);
        Some(buffer)
    }
}
