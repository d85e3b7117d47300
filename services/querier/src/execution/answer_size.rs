//! Estimates the JSON of an answer, so that its memory is charged before it is written. Escapes can make it six times as
//! long as its rows.

use encoding::json_string::max_string_bytes;
use logql::{LogEntry, StreamEntries};
use model::Labels;
use serde::Serialize;
use spans::api::TraceApiError;
use std::io;

/// A time with a number, or the punctuation around an entry or a label set.
const ITEM_BYTES: usize = 40;

pub fn labels_bytes(labels: &Labels) -> usize {
    ITEM_BYTES + labels.iter().map(|(name, value)| max_string_bytes(name) + max_string_bytes(value)).sum::<usize>()
}

pub fn entry_bytes(entry: &LogEntry) -> usize {
    max_string_bytes(&entry.line) + labels_bytes(&entry.structured_metadata) + labels_bytes(&entry.parsed)
}

pub fn streams_bytes(streams: &[StreamEntries]) -> usize {
    let entries = streams.iter().flat_map(|stream| &stream.entries).map(entry_bytes);
    streams.iter().map(|stream| labels_bytes(&stream.labels)).chain(entries).sum()
}

/// Returns what the fields in the texts of the lines add.
pub fn line_fields_bytes(streams: &[StreamEntries]) -> usize {
    let mut bytes = 0;
    for stream in streams {
        for entry in &stream.entries {
            bytes += ITEM_BYTES;
            for (name, value) in logql::list_line_fields(&stream.labels, entry) {
                bytes += max_string_bytes(&name) + max_string_bytes(&value);
            }
        }
    }
    bytes
}

pub fn json_bytes(value: &impl Serialize) -> Result<usize, TraceApiError> {
    struct LengthCounter(usize);

    impl io::Write for LengthCounter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let mut counter = LengthCounter(0);
    serde_json::to_writer(&mut counter, value)?;
    Ok(counter.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_is_longer_than_its_estimate() {
        for text in ["", "plain é", "\"quoted\" \\", "\u{1}\u{2}\n"] {
            let written = serde_json::to_string(text).expect("JSON").len();
            assert!((written..written + 6).contains(&max_string_bytes(text)), "{text:?}");
        }
    }
}
