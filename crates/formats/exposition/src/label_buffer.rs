//! Reusable storage for unescaped labels.

use crate::error::ExpositionFault;
use std::ops::Range;

#[derive(Debug, Default)]
pub struct LabelBuffer {
    text: String,
    labels: Vec<LabelPosition>,
}

#[derive(Debug, Clone, Copy)]
struct LabelPosition {
    name_start: usize,
    value_start: usize,
    end: usize,
}

impl LabelBuffer {
    /// Values may be empty.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.range(0..self.len())
    }

    pub(crate) fn range(&self, range: Range<usize>) -> impl Iterator<Item = (&str, &str)> {
        let labels = self.labels[range].iter();
        labels.map(|at| (&self.text[at.name_start..at.value_start], &self.text[at.value_start..at.end]))
    }

    pub(crate) fn len(&self) -> usize {
        self.labels.len()
    }

    pub(crate) fn clear(&mut self) {
        self.text.clear();
        self.labels.clear();
    }

    /// Adds a label whose value `write_value` appends.
    pub(crate) fn push_with(&mut self, name: &str, write_value: impl FnOnce(&mut String)) {
        self.push_written(|text| text.push_str(name), write_value);
    }

    pub(crate) fn push_written(&mut self, write_name: impl FnOnce(&mut String), write_value: impl FnOnce(&mut String)) {
        let name_start = self.text.len();
        write_name(&mut self.text);
        let value_start = self.text.len();
        write_value(&mut self.text);
        self.labels.push(LabelPosition { name_start, value_start, end: self.text.len() });
    }

    /// Sorts the labels by name. Names must be unique and not empty.
    pub(crate) fn sort(&mut self) -> Result<(), ExpositionFault> {
        let name = |at: &LabelPosition| &self.text[at.name_start..at.value_start];
        self.labels.sort_unstable_by_key(name);
        if self.labels.first().is_some_and(|first| name(first).is_empty()) {
            return Err(ExpositionFault::Invalid("a label has no name"));
        }
        if self.labels.windows(2).any(|pair| name(&pair[0]) == name(&pair[1])) {
            return Err(ExpositionFault::Invalid("a label occurs twice"));
        }
        Ok(())
    }
}

/// Whether the name of a metric needs no quotes.
pub fn is_legacy_metric_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b':';
    name.bytes().next().is_some_and(|first| !first.is_ascii_digit()) && name.bytes().all(is_allowed)
}

/// Whether the name of a label needs no quotes.
pub fn is_legacy_label_name(name: &str) -> bool {
    is_legacy_metric_name(name) && !name.contains(':')
}
