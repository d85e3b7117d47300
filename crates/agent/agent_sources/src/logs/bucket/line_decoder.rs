//! Converts the bytes of an object to lines with times.

use encoding::error::DecodeError;
use model::clock::since_epoch;
use objects::ListedObject;
use serde::{Deserialize, Serialize};
use wire::lines::{
    HTTP_WINDOW_LOG, InputCompression, LineDecoder, LineEntry, LineNotices, LineOptions, StreamInflater,
};
use xxhash_rust::xxh3::Xxh3;

/// Identifies the decompressed text of an object. It is saved for each object, and so is small.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextDigest {
    pub bytes: u64,
    hash: u32,
}

struct TextHasher {
    state: Xxh3,
    bytes: u64,
    max_bytes: u64,
}

impl TextHasher {
    fn update(&mut self, text: &[u8]) {
        let bytes = (text.len() as u64).min(self.max_bytes - self.bytes);
        self.state.update(&text[..bytes as usize]);
        self.bytes += bytes;
    }
}

/// The same object gives the same lines and times in each reading.
pub struct ObjectDecoder {
    inflater: StreamInflater,
    lines: LineDecoder,
    text: Vec<u8>,
    hasher: TextHasher,
    /// For lines without a time: that of the line before, or else that of the object.
    last_time: i64,
}

impl ObjectDecoder {
    /// `now` is in Unix nanoseconds.
    pub fn new(object: &ListedObject, options: &LineOptions, now: i64) -> Result<ObjectDecoder, DecodeError> {
        Ok(ObjectDecoder {
            inflater: StreamInflater::new(InputCompression::Detect, HTTP_WINDOW_LOG)?,
            lines: LineDecoder::new(options.clone(), now),
            text: Vec::new(),
            hasher: TextHasher { state: Xxh3::new(), bytes: 0, max_bytes: u64::MAX },
            last_time: i64::try_from(since_epoch(object.modified).as_nanos()).unwrap_or(now).min(now),
        })
    }

    /// Makes the digest cover only the start of the text. Call it before the first input.
    pub fn limit_digest(&mut self, bytes: u64) {
        self.hasher.max_bytes = bytes;
    }

    pub fn digest(&self) -> TextDigest {
        TextDigest { bytes: self.hasher.bytes, hash: self.hasher.state.digest() as u32 }
    }

    /// Consumes a part of `input`, which gives at most 64 KiB of text. Returns whether it must be called again.
    pub fn feed(&mut self, input: &mut &[u8], entries: &mut Vec<LineEntry>) -> Result<bool, DecodeError> {
        let (text, has_more) = self.inflater.next_text(input, &mut self.text)?;
        // The digest says which text was sent.
        self.lines.check_text(text)?;
        self.hasher.update(text);
        self.lines.feed(text, entries);
        Ok(has_more)
    }

    pub fn finish(&mut self, entries: &mut Vec<LineEntry>) -> Result<(), DecodeError> {
        self.text.clear();
        self.inflater.finish(&mut self.text)?;
        self.hasher.update(&self.text);
        self.lines.feed(&self.text, entries);
        self.lines.finish(entries);
        Ok(())
    }

    /// After an error, appends the complete lines and the elements of an array that are still held back.
    pub fn salvage(&mut self, entries: &mut Vec<LineEntry>) {
        self.lines.salvage(entries);
    }

    pub fn take_notices(&mut self) -> LineNotices {
        self.lines.take_notices()
    }

    /// Must be called for each entry in order.
    pub fn time_of(&mut self, entry: &LineEntry) -> i64 {
        self.last_time = entry.time.unwrap_or(self.last_time);
        self.last_time
    }
}
