//! A filter of the whole texts of a row group, so that a search for an absent value reads no columns.

use crate::broken_encoder::is_broken;
use crate::error::TraceStoreError;
use block::EncodingForm;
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

    /// Whether a search for any of the texts among these values would read the row group.
    pub(crate) fn passes_all(&self, values: &PackedValues, value_type: AttributeType) -> bool {
        let Some(layout) = FilterLayout::new(&self.0) else { return true };
        let mut hashes = Vec::with_capacity(values.len());
        hash_texts(values, value_type, &mut hashes);
        hashes.into_iter().all(|hash| layout.probe(hash).matches(&self.0, 0))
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
    pub fn add_values(&mut self, values: &PackedValues, value_type: AttributeType) {
        hash_texts(values, value_type, &mut self.hashes);
    }

    /// The plain form is a filter without bytes, which every text passes.
    pub fn finish(mut self, form: EncodingForm) -> Vec<u8> {
        if is_broken("filter") {
            self.hashes.iter_mut().for_each(|hash| *hash ^= 1);
        }
        let mut filter = match form {
            EncodingForm::Compact => fuse::build_filter(&mut self.hashes).unwrap_or_default(),
            EncodingForm::Plain => Vec::new(),
        };
        frame::seal(&mut filter, 0);
        filter
    }
}

/// Appends the keys of the texts among values. Those of [`AttributeType::Encoded`] are in arrays, at any depth.
fn hash_texts(values: &PackedValues, value_type: AttributeType, hashes: &mut Vec<u64>) {
    if value_type != AttributeType::Encoded {
        hashes.extend(values.iter().filter(|text| !text.is_empty()).map(xxh3_64));
        return;
    }

    let mut pending: Vec<_> = values.iter().map(|value| AttributeType::Encoded.decode(value)).collect();
    while let Some(value) = pending.pop() {
        match value {
            AttributeValue::Text(text) => hashes.push(xxh3_64(text.as_bytes())),
            AttributeValue::Array(items) => {
                pending.extend(items.map_while(Result::ok).filter_map(|item| AttributeValue::read(&item).ok()));
            }
            _ => {}
        }
    }
}
