//! A line as a query returns it, and when two systems have the same one.

use crate::export::logs::{ByteArrayPairs, ExportedLine};
use delete_filter::HiddenRows;
use model::{Labels, LogPage, TimeRange};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use wire::discover::DETECTED_LEVEL;
use wire::levels::UNKNOWN_LEVEL;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128_with_seed};

/// Loki adds these when it divides a stream.
pub const SHARD_LABELS: [&str; 2] = ["__stream_shard__", "__time_shard__"];
/// When the sender of a record of OTLP has seen it, in nanoseconds.
pub const OBSERVED_TIME: &str = "observed_timestamp";

#[derive(Clone)]
pub struct ReturnedLine {
    pub time: i64,
    pub text: String,
    pub stream: Labels,
    /// With parsed labels, but without the level. Each system detects its own.
    pub metadata: Labels,
    /// Empty if there is none.
    pub level: String,
    /// The source's line, if an import has redacted it.
    pub original: Option<Box<ReturnedLine>>,
}

impl ReturnedLine {
    pub fn new(time: i64, text: String, stream: Labels, metadata: &Labels) -> ReturnedLine {
        let level = metadata.value(DETECTED_LEVEL).to_owned();
        ReturnedLine {
            time,
            text,
            stream,
            metadata: metadata.without(|name| name == DETECTED_LEVEL),
            level,
            original: None,
        }
    }

    pub fn from_page(page: &[ExportedLine]) -> Vec<ReturnedLine> {
        let mut streams: HashMap<_, Labels> = HashMap::new();
        let address = |labels: &ByteArrayPairs| Arc::as_ptr(labels).addr();
        let mut lines = Vec::with_capacity(page.len());
        for line in page {
            let stream = streams.entry(address(&line.labels)).or_insert_with(|| line.stream());
            lines.push(ReturnedLine::new(line.time, line.text().to_owned(), stream.clone(), &line.metadata()));
        }
        lines
    }

    /// A hash of the time and the text, which variants have in common.
    pub fn text_id(&self) -> u64 {
        xxh3_64_with_seed(normalize_text(&self.text).as_bytes(), xxh3_64_with_seed(&self.time.to_le_bytes(), 0))
    }

    /// A hash of all but the level.
    pub fn id(&self) -> u128 {
        let parts = [&self.time.to_le_bytes(), self.text.as_bytes(), self.stream.packed(), self.metadata.packed()];
        parts.iter().fold(0, |hash, part| hash ^ xxh3_128_with_seed(part, hash as u64))
    }

    pub fn id_with_level(&self) -> u128 {
        self.id() ^ xxh3_128_with_seed(self.level.as_bytes(), 0)
    }

    /// The level, the labels and the metadata.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        [(DETECTED_LEVEL, self.level.as_str())].into_iter().chain(&self.stream).chain(&self.metadata)
    }

    pub fn has_known_level(&self) -> bool {
        !self.level.is_empty() && self.level != UNKNOWN_LEVEL
    }

    /// Moves the line to another stream. Metadata with the name of a label is renamed, as queries would do it.
    pub fn move_to(&mut self, stream: Labels) {
        if self.metadata.iter().any(|(name, _)| stream.get(name).is_some()) {
            let rename =
                |name: &str| if stream.get(name).is_some() { format!("{name}_extracted") } else { name.into() };
            self.metadata = Labels::from_pairs(self.metadata.iter().map(|(name, value)| (rename(name), value)));
        }
        self.stream = stream;
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<ReturnedLine>() + self.text.len() + self.metadata.packed().len()
    }

    /// Whether two systems can have made both lines of one record, given that their `text_id` is equal. Their settings
    /// decide which attributes of OTLP become labels, and which are dropped.
    pub fn is_variant_of(&self, other: &ReturnedLine) -> bool {
        if !self.has_fields(&other.stream) || !other.has_fields(&self.stream) {
            return false;
        }
        if let Some(own) = self.metadata.get(OBSERVED_TIME)
            && let Some(others) = other.metadata.get(OBSERVED_TIME)
        {
            return own == others;
        }
        let [own, others] = [self, other].map(ReturnedLine::normalize_fields);
        own.is_subset(&others) || others.is_subset(&own)
    }

    /// Systems differ in how they replace the characters that names and values cannot have.
    fn normalize_fields(&self) -> BTreeSet<(String, String)> {
        let mut fields = BTreeSet::new();
        for (name, value) in self.stream.iter().chain(&self.metadata) {
            let name = name.trim_start_matches("key_").replace('_', "");
            fields.insert((name, normalize_text(value).replace(' ', "")));
        }
        fields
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

/// Removes how a system has written a structured value of OTLP as JSON, and how it has replaced invalid UTF-8.
pub fn normalize_text(text: &str) -> String {
    let text = text.replace(char::REPLACEMENT_CHARACTER, "");
    let Ok(mut json) = serde_json::from_str::<serde_json::Value>(&text) else { return text };
    json.sort_all_objects();
    json.to_string()
}

#[cfg(test)]
impl ReturnedLine {
    /// Takes the labels, the metadata and the text, as in `app=web pod=1|user=7|GET /`.
    pub fn parse(line: &str) -> ReturnedLine {
        let parts: Vec<&str> = line.splitn(3, '|').collect();
        let labels = |text: &str| Labels::from_pairs(text.split(' ').filter_map(|pair| pair.split_once('=')));
        ReturnedLine::new(1, parts[2].to_owned(), labels(parts[0]), &labels(parts[1]))
    }
}
