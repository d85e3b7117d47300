//! A line on its way through the stages.

use crate::field_map::{FieldMap, FieldOrigin};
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
        self.extracted.get(name).map_or_else(|| self.source.labels.get(name), |field| field.value_if_set())
    }

    pub fn all_extracted(&self) -> BTreeMap<String, String> {
        let own_names = self.extracted.iter().map(|field| field.name);
        let names = self.source.labels.iter().map(|(name, _)| name).chain(own_names);
        names.filter_map(|name| Some((name.to_owned(), self.extracted_value(name)?.to_owned()))).collect()
    }

    /// The current value of a label; empty if there is none.
    pub fn label(&self, name: &str) -> &str {
        match self.label_changes.get(name) {
            Some(changed) => changed.value,
            None if name == TENANT_LABEL => self.source.tenant.as_ref().map_or("", TenantId::as_str),
            None => self.source.labels.value(name),
        }
    }

    /// Copies the input of a parsing stage: an extracted value, or the line if `source` is `None`.
    pub fn copy_input<'b>(&self, source: Option<&str>, buffer: &'b mut String) -> Option<&'b str> {
        buffer.clear();
        buffer.push_str(source.map_or(Some(self.line.as_str()), |name| self.extracted_value(name))?);
        Some(buffer)
    }
}
