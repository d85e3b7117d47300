//! A few names with values in one buffer, so that it can be filled for each line without allocating.

use model::Labels;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The text of a removed field that stands for JSON's `null`. Saved runs have no origin for it.
const NULL_TEXT: &str = "null";

/// Where a value comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FieldOrigin {
    /// The configuration, or a small fixed set.
    Trusted,
    /// Whoever writes the lines can choose it.
    Line,
    /// The field has no value, and hides the source's label of the same name.
    Removed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MapField<'m> {
    pub name: &'m str,
    pub value: &'m str,
    pub origin: FieldOrigin,
}

impl<'m> MapField<'m> {
    pub fn value_if_set(self) -> Option<&'m str> {
        (self.origin != FieldOrigin::Removed).then_some(self.value)
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct FieldMap {
    text: String,
    fields: Vec<FieldRanges>,
    /// Whether `text` may have values that were replaced since.
    has_stale_text: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct FieldRanges {
    name: Range<usize>,
    value: Range<usize>,
    origin: FieldOrigin,
}

impl FieldMap {
    pub fn clear(&mut self) {
        self.text.clear();
        self.fields.clear();
        self.has_stale_text = false;
    }

    pub fn bytes(&self) -> usize {
        self.text.len()
    }

    pub fn get(&self, name: &str) -> Option<MapField<'_>> {
        self.position(name).map(|index| self.resolve(&self.fields[index]))
    }

    /// In the order in which they were first set.
    pub fn iter(&self) -> impl Iterator<Item = MapField<'_>> {
        self.fields.iter().map(|ranges| self.resolve(ranges))
    }

    /// The names and values of the fields that are not removed.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.iter().filter_map(|field| Some((field.name, field.value_if_set()?)))
    }

    /// Sets a value that comes from the line.
    pub fn set(&mut self, name: &str, value: &str) {
        self.set_with_origin(name, value, FieldOrigin::Line);
    }

    pub fn remove(&mut self, name: &str) {
        self.set_with_origin(name, "", FieldOrigin::Removed);
    }

    /// Like `remove`, but [`is_null`](Self::is_null) can tell the difference.
    pub fn set_null(&mut self, name: &str) {
        self.set_with_origin(name, NULL_TEXT, FieldOrigin::Removed);
    }

    pub fn is_null(&self, name: &str) -> bool {
        self.get(name).is_some_and(|field| field.origin == FieldOrigin::Removed && field.value == NULL_TEXT)
    }

    pub fn set_with_origin(&mut self, name: &str, value: &str, origin: FieldOrigin) {
        let Some(index) = self.position(name) else { return self.push(name, value, origin) };
        self.fields[index].value = self.append(value);
        self.fields[index].origin = origin;
        self.has_stale_text = true;
    }

    /// Adds a field without looking for one of the same name.
    pub fn push(&mut self, name: &str, value: &str, origin: FieldOrigin) {
        let name = self.append(name);
        let value = self.append(value);
        self.fields.push(FieldRanges { name, value, origin });
    }

    /// Removes all fields whose name `keep` refuses, and hides such labels of `source`.
    pub fn retain(&mut self, source: &Labels, keep: impl Fn(&str) -> bool) {
        // A source can have many labels. They are unique, so they need not be compared with each other.
        let own_fields = self.fields.len();
        for (name, _) in source.iter().filter(|(name, _)| !keep(name)) {
            if !self.iter().take(own_fields).any(|field| field.name == name) {
                self.push(name, "", FieldOrigin::Removed);
            }
        }
        for field in &mut self.fields {
            if !keep(self.text.get(field.name.clone()).unwrap_or_default()) {
                field.value = 0..0;
                field.origin = FieldOrigin::Removed;
                self.has_stale_text = true;
            }
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|field| self.text.as_bytes().get(field.name.clone()) == Some(name.as_bytes()))
    }

    fn append(&mut self, text: &str) -> Range<usize> {
        let start = self.text.len();
        self.text.push_str(text);
        start..self.text.len()
    }

    /// The ranges may come from a damaged position, so they are checked.
    fn resolve(&self, ranges: &FieldRanges) -> MapField<'_> {
        let text = |range: &Range<usize>| self.text.get(range.clone()).unwrap_or_default();
        MapField { name: text(&ranges.name), value: text(&ranges.value), origin: ranges.origin }
    }
}

impl PartialEq for FieldMap {
    fn eq(&self, other: &FieldMap) -> bool {
        match self.has_stale_text || other.has_stale_text {
            true => self.iter().eq(other.iter()),
            false => self.text == other.text && self.fields == other.fields,
        }
    }
}
