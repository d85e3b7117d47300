//! Converts the JSON formats of a Loki push to protobuf in one pass.
//!
//! The formats are `{"streams": [{"stream": {"name": "value"}, "values": [["<unix ns>", "line", {"name":
//! "value"}]]}]}`, from the public description of Loki's push API, and the older `{"streams": [{"labels":
//! "{name=\"value\"}", "entries": [{"ts": "<RFC 3339>", "line": "line"}]}]}`. Invalid entries are skipped and reported;
//! the others are kept.

use super::LokiPushBuilder;
use super::labels::write_label_text;
use crate::conversion_limit::ConversionLimit;
use encoding::json_scanner::{JsonScanner, JsonSyntaxError};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// What a name and a value take in a list, besides their texts.
const PAIR_BYTES: usize = 2 * size_of::<Cow<'_, str>>();

/// The reason for which a whole JSON push is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LokiJsonError {
    #[error("loki push as JSON: {0}")]
    Syntax(#[from] JsonSyntaxError),
    #[error("loki push as JSON: {0}")]
    Structure(&'static str),
}

/// The result of converting a JSON push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LokiJsonBody {
    /// The uncompressed protobuf body. Empty if there are no streams.
    pub body: Vec<u8>,
    /// The number of invalid entries.
    pub refused: u64,
    /// The position of the first invalid entry, and what is wrong with it.
    pub first_error: Option<String>,
}

/// Like [`from_json_within`], without a limit.
pub fn from_json(json: &[u8]) -> Result<LokiJsonBody, LokiJsonError> {
    from_json_within(json, &ConversionLimit::unlimited())
}

/// Converts a JSON push. Where a string is expected, numbers, booleans, objects and arrays are used as written. Invalid
/// Unicode is replaced by U+FFFD, as in Loki.
pub fn from_json_within(json: &[u8], limit: &ConversionLimit) -> Result<LokiJsonBody, LokiJsonError> {
    let builder = LokiPushBuilder::with_capacity(json.len());
    let mut push = JsonPushReader { limit, builder, refused: 0, first_error: None, metadata: Vec::new() };
    let mut scanner = JsonScanner::new(json);
    let mut streams = Ok(());
    scanner.read_object(|scanner, name| match name.as_ref() {
        "streams" if scanner.peek() == Some(b'[') => push.read_streams(scanner),
        "streams" if !scanner.take_null() => {
            streams = Err(LokiJsonError::Structure("\"streams\" is not an array"));
            scanner.skip_value().map(drop)
        }
        "streams" => Ok(()),
        _ => scanner.skip_value().map(drop),
    })?;
    scanner.expect_end()?;
    streams.map(|()| LokiJsonBody { body: push.builder.finish(), refused: push.refused, first_error: push.first_error })
}

/// The state of the conversion.
struct JsonPushReader<'a> {
    limit: &'a ConversionLimit,
    builder: LokiPushBuilder,
    refused: u64,
    first_error: Option<String>,
    /// The metadata of the current entry. Kept to reuse its memory.
    metadata: Vec<(Cow<'a, str>, Cow<'a, str>)>,
}

/// The time and line of an entry, if present.
#[derive(Default)]
struct EntryParts<'a> {
    time: Option<Cow<'a, str>>,
    line: Option<Cow<'a, str>>,
    /// Whether there are unexpected elements.
    has_unexpected: bool,
}

impl<'a> JsonPushReader<'a> {
    fn read_streams(&mut self, scanner: &mut JsonScanner<'a>) -> Result<(), JsonSyntaxError> {
        let mut at = 0;
        scanner.read_array(|scanner| {
            let place = at;
            at += 1;
            match scanner.peek() {
                Some(b'{') => self.read_stream(scanner, place),
                _ => self.refuse_value(scanner, || format!("streams[{place}] is not an object")),
            }
        })
    }

    /// Converts a stream. If the labels are missing, the stream gets empty ones, which a later check refuses.
    fn read_stream(&mut self, scanner: &mut JsonScanner<'a>, place: usize) -> Result<(), JsonSyntaxError> {
        self.builder.begin_stream("{}");
        scanner.read_object(|scanner, name| {
            match (name.as_ref(), scanner.peek()) {
                ("stream" | "labels", Some(b'{')) => read_labels(scanner, self.limit, self.builder.labels_mut())?,
                ("stream" | "labels", _) if !scanner.take_null() => {
                    *self.builder.labels_mut() = scanner.read_text()?.into_owned()
                }
                ("values" | "entries", Some(b'[')) => self.read_entries(scanner, place, &name)?,
                ("values" | "entries", _) if !scanner.take_null() => {
                    self.refuse_value(scanner, || format!("streams[{place}].{name} is not an array"))?;
                }
                ("stream" | "labels" | "values" | "entries", _) => {}
                _ => {
                    scanner.skip_value()?;
                }
            }
            Ok(())
        })?;
        self.limit.check(self.builder.len(), scanner)
    }

    fn read_entries(&mut self, scanner: &mut JsonScanner<'a>, place: usize, list: &str) -> Result<(), JsonSyntaxError> {
        let mut at = 0;
        scanner.read_array(|scanner| {
            let parts = match scanner.peek() {
                Some(b'[') => self.read_entry_array(scanner)?,
                Some(b'{') => self.read_entry_object(scanner)?,
                _ => {
                    scanner.skip_value()?;
                    EntryParts { has_unexpected: true, ..EntryParts::default() }
                }
            };
            if let Err(why) = self.add_entry(parts) {
                self.refused += 1;
                self.first_error.get_or_insert_with(|| format!("streams[{place}].{list}[{at}]: {why}"));
            }
            at += 1;
            self.limit.check(self.builder.len(), scanner)
        })
    }

    /// Reads an entry of the form `["<unix ns>", "line", {metadata}]`.
    fn read_entry_array(&mut self, scanner: &mut JsonScanner<'a>) -> Result<EntryParts<'a>, JsonSyntaxError> {
        let mut parts = EntryParts::default();
        let mut at = 0;
        self.metadata.clear();
        scanner.read_array(|scanner| {
            at += 1;
            match at {
                _ if scanner.take_null() => {}
                1 => parts.time = Some(scanner.read_text()?),
                2 => parts.line = Some(scanner.read_text()?),
                3 if scanner.peek() == Some(b'{') => self.metadata(scanner)?,
                _ => {
                    parts.has_unexpected = true;
                    scanner.skip_value()?;
                }
            }
            Ok(())
        })?;
        Ok(parts)
    }

    /// Reads an entry of the form `{"ts": "<RFC 3339>", "line": "line"}`.
    fn read_entry_object(&mut self, scanner: &mut JsonScanner<'a>) -> Result<EntryParts<'a>, JsonSyntaxError> {
        let mut parts = EntryParts::default();
        self.metadata.clear();
        scanner.read_object(|scanner, name| {
            match name.as_ref() {
                _ if scanner.take_null() => {}
                "ts" | "timestamp" => parts.time = Some(scanner.read_text()?),
                "line" => parts.line = Some(scanner.read_text()?),
                "structuredMetadata" if scanner.peek() == Some(b'{') => self.metadata(scanner)?,
                _ => {
                    scanner.skip_value()?;
                }
            }
            Ok(())
        })?;
        Ok(parts)
    }

    fn metadata(&mut self, scanner: &mut JsonScanner<'a>) -> Result<(), JsonSyntaxError> {
        scanner.read_object(|scanner, name| {
            if !scanner.take_null() {
                let value = scanner.read_text()?;
                self.metadata.push((name, value));
            }
            self.limit.check(self.metadata.len() * PAIR_BYTES, scanner)
        })
    }

    /// Writes an entry. Returns an error text if it is invalid.
    fn add_entry(&mut self, parts: EntryParts<'a>) -> Result<(), String> {
        let form = "an entry is [\"<unix ns>\", \"line\"], with an object of metadata as a third element";
        let (Some(time), Some(line), false) = (parts.time, parts.line, parts.has_unexpected) else {
            return Err(form.to_owned());
        };
        self.builder.put_entry(read_time(&time)?, &line, &self.metadata);
        Ok(())
    }

    /// Skips a value of the wrong type and reports it.
    fn refuse_value(
        &mut self,
        scanner: &mut JsonScanner<'a>,
        why: impl FnOnce() -> String,
    ) -> Result<(), JsonSyntaxError> {
        self.refused += 1;
        self.first_error.get_or_insert_with(why);
        scanner.skip_value().map(drop)
    }
}

fn read_labels(
    scanner: &mut JsonScanner<'_>,
    limit: &ConversionLimit,
    text: &mut String,
) -> Result<(), JsonSyntaxError> {
    let mut pairs = BTreeMap::new();
    scanner.read_object(|scanner, name| {
        if !scanner.take_null() {
            pairs.insert(name, scanner.read_text()?);
        }
        // The nodes of the map are half full.
        limit.check(2 * pairs.len() * PAIR_BYTES, scanner)
    })?;
    write_label_text(pairs.iter().map(|(name, value)| (name.as_ref(), value.as_ref())), text);
    Ok(())
}

/// The largest plausible numbers in each unit. A number with decimals is not in nanoseconds; this finds the unit to
/// suggest.
const MAX_UNIT_NUMBERS: [(&str, f64); 3] = [("seconds", 1e11), ("milliseconds", 1e14), ("microseconds", 1e17)];

/// Parses Unix nanoseconds, also written as `1.7e18`, or an RFC 3339 time.
fn read_time(text: &str) -> Result<i64, String> {
    if let Ok(nanos) = text.parse() {
        return Ok(nanos);
    }
    let short: String = text.chars().take(50).collect();
    if let Ok(number) = text.parse::<f64>() {
        if number.fract() == 0.0 && number.abs() < 9.2e18 {
            return Ok(number as i64);
        }
        return Err(match MAX_UNIT_NUMBERS.iter().find(|(_, most)| number.abs() < *most) {
            Some((unit, _)) => format!("the time {short} looks like {unit}, but nanoseconds are expected"),
            None => format!("{short} is not a time in Unix nanoseconds"),
        });
    }
    let time = text.parse::<jiff::Timestamp>().ok().and_then(|time| i64::try_from(time.as_nanosecond()).ok());
    time.ok_or_else(|| format!("{short:?} is neither a time in Unix nanoseconds nor in RFC 3339"))
}
