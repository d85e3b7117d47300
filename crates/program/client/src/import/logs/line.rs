//! A line as the import compares and stores it.

use crate::export::logs::{ByteArrayPairs, ExportedLine};
use delete_filter::HiddenRows;
use model::{Labels, LogPage, TimeRange};
use std::collections::HashMap;
use std::sync::Arc;
use wire::discover::DETECTED_LEVEL;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128_with_seed};

pub struct ImportedLine {
    pub time: i64,
    pub text: String,
    pub stream: Labels,
    /// Without the level. Each system detects its own, so it does not tell lines apart.
    pub metadata: Labels,
    /// Empty if there is none.
    pub level: String,
}

impl ImportedLine {
    pub fn new(time: i64, text: String, stream: Labels, metadata: &Labels) -> ImportedLine {
        let level = metadata.value(DETECTED_LEVEL).to_owned();
        ImportedLine { time, text, stream, metadata: metadata.without(|name| name == DETECTED_LEVEL), level }
    }

    pub fn from_page(page: &[ExportedLine]) -> Vec<ImportedLine> {
        let mut streams: HashMap<_, Labels> = HashMap::new();
        let address = |labels: &ByteArrayPairs| Arc::as_ptr(labels).addr();
        let mut lines = Vec::with_capacity(page.len());
        for line in page {
            let stream = streams.entry(address(&line.labels)).or_insert_with(|| line.stream());
            lines.push(ImportedLine::new(line.time, line.text().to_owned(), stream.clone(), &line.metadata()));
        }
        lines
    }

    /// A hash of the time and the text.
    pub fn text_id(&self) -> u64 {
        xxh3_64_with_seed(self.text.as_bytes(), xxh3_64_with_seed(&self.time.to_le_bytes(), 0))
    }

    /// A hash of all but the level.
    pub fn id(&self) -> u128 {
        let parts = [&self.time.to_le_bytes(), self.text.as_bytes(), self.stream.packed(), self.metadata.packed()];
        parts.iter().fold(0, |hash, part| hash ^ xxh3_128_with_seed(part, hash as u64))
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<ImportedLine>() + self.text.len() + self.metadata.packed().len()
    }

    /// Whether two systems can have made both lines of one record. Their settings decide which attributes of OTLP
    /// become labels, and which are dropped.
    pub fn is_variant_of(&self, other: &ImportedLine) -> bool {
        self.time == other.time
            && self.text == other.text
            && self.has_fields(&other.stream)
            && other.has_fields(&self.stream)
            && (self.has_fields(&other.metadata) || other.has_fields(&self.metadata))
    }

    pub fn has_fields(&self, fields: &Labels) -> bool {
        fields.iter().all(|(name, value)| self.stream.value(name) == value || self.metadata.value(name) == value)
    }

    pub fn is_among(&self, rows: &HiddenRows) -> bool {
        if !rows.may_hide(&self.stream, TimeRange::new(self.time, self.time)) {
            return false;
        }
        let mut page = LogPage::new(self.stream.clone());
        page.push(self.time, &self.text, self.metadata.clone());
        rows.remove_hidden(page).is_empty()
    }
}

#[cfg(test)]
impl ImportedLine {
    /// Takes the labels, the metadata and the text, as in `app=web pod=1|user=7|GET /`.
    pub fn parse(line: &str) -> ImportedLine {
        let parts: Vec<&str> = line.splitn(3, '|').collect();
        let labels = |text: &str| Labels::from_pairs(text.split(' ').filter_map(|pair| pair.split_once('=')));
        ImportedLine::new(1, parts[2].to_owned(), labels(parts[0]), &labels(parts[1]))
    }
}
