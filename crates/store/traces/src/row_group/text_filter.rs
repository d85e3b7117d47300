//! A filter of the whole texts of a row group, so that a search for an absent value reads no columns.

use crate::error::TraceStoreError;
use block::codecs::frame;
use block::codecs::fuse::{self, FilterLayout};
use bytes::Bytes;
use spans::{AttributeType, AttributeValue, PackedValues};
use xxhash_rust::xxh3::xxh3_64;

/// Has the names, status messages and text attributes of a row group, including the texts in arrays.
#[derive(Clone)]
pub struct SpanTextFilter(Bytes);

impl SpanTextFilter {
    pub(crate) fn decode(sealed: &[u8]) -> Result<SpanTextFilter, TraceStoreError> {
        // A slice would keep a whole subrange of the cache in memory.
        Ok(SpanTextFilter(Bytes::copy_from_slice(frame::open(sealed)?)))
    }

    /// False only if the text is absent. Of absent texts, 0.4 % pass.
    pub fn may_contain(&self, text: &str) -> bool {
        let has_text = |layout: FilterLayout| layout.probe(xxh3_64(text.as_bytes())).matches(&self.0, 0);
        text.is_empty() || FilterLayout::new(&self.0).is_none_or(has_text)
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.len()
    }
}

#[derive(Default)]
pub struct TextFilterBuilder {
    hashes: Vec<u64>,
}

impl TextFilterBuilder {
    pub fn add_texts(&mut self, texts: &PackedValues) {
        self.hashes.extend(texts.iter().filter(|text| !text.is_empty()).map(xxh3_64));
    }

    /// Adds the texts in the arrays among values of [`AttributeType::Encoded`], at any depth.
    pub fn add_encoded(&mut self, values: &PackedValues) {
        let mut pending: Vec<_> = values.iter().map(|value| AttributeType::Encoded.decode(value)).collect();
        while let Some(value) = pending.pop() {
            match value {
                AttributeValue::Text(text) => self.hashes.push(xxh3_64(text.as_bytes())),
                AttributeValue::Array(items) => {
                    pending.extend(items.map_while(Result::ok).filter_map(|item| AttributeValue::read(&item).ok()));
                }
                _ => {}
            }
        }
    }

    pub fn finish(mut self) -> Vec<u8> {
        let mut filter = fuse::build_filter(&mut self.hashes).unwrap_or_default();
        frame::seal(&mut filter, 0);
        filter
    }
}
