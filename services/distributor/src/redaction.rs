//! Applies `limits.redact` to lines, spans and series.
//!
//! Two lines of one time can become equal, and would then count as one. Plain lines are therefore redacted before
//! their repeats are moved apart. In other pushes, such a line moves by a keyed hash of its original text, so that it
//! gets the same time in any push that repeats it.

use encoding::error::DecodeError;
use log_stages::{RedactionRun, Redactor, redact_divided_lines, shift_range_nanos};
use spans::requests::replace_texts;
use std::collections::HashMap;
use tenancy::TenantLimits;
use wire::lines::LineEntry;
use wire::loki::{PushEntry, label_text, parse_labels, put_entry, put_stream, streams};
use wire::otlp::{OtlpSignal, replace_byte_values};
use wire::prometheus::{RemoteWriteVersion, SeriesText, replace_series_texts};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Each further try to find a free time doubles the range.
const MAX_SHIFT_TRIES: u32 = 24;
/// Begins the names of the metadata that repeats parts of a traceback.
const EXCEPTION_PREFIX: &str = "exception_";

pub struct RedactedBody {
    /// `None` if the body does not change.
    pub changed: Option<Vec<u8>>,
    /// For each rule.
    pub match_counts: Vec<u64>,
}

/// Redacts the entries of one push.
struct PushRedaction<'r> {
    redactor: &'r Redactor,
    run: RedactionRun<'r>,
    /// The hash of the original for each entry that was moved, by the hash and time of what is stored.
    moved: HashMap<(u64, i64), u64>,
    is_changed: bool,
    /// The most bytes of the result.
    limit: usize,
}

/// Whether plain lines are redacted by [`redact_entries`], and not as a push. Rules must see the lines of containers
/// without their prefixes and in one piece.
pub fn redacts_while_reading(limits: &TenantLimits) -> bool {
    !limits.discover.cri
}

/// Returns how often each rule has matched.
pub fn redact_entries(redactor: &Redactor, entries: &mut [LineEntry]) -> Vec<u64> {
    let mut run = redactor.start_run();
    let lines = Vec::from_iter(entries.iter().map(|entry| entry.line.as_str()));
    let mut parts = redact_divided_lines(&mut run, &lines, |_| false);
    for (index, entry) in entries.iter_mut().enumerate() {
        if let Some((part, _)) = parts.remove(&index) {
            entry.line = part;
        } else if let Some(line) = run.redact(None, &entry.line) {
            line.clone_into(&mut entry.line);
        }
        for (name, value) in &mut entry.metadata {
            if let Some(redacted) = run.redact(Some(name), value) {
                redacted.clone_into(value);
            }
        }
    }
    run.into_match_counts()
}

/// Redacts the labels of a stream. Returns `None` if they do not change.
pub fn redact_label_text(run: &mut RedactionRun<'_>, text: &str) -> Option<String> {
    let Ok(labels) = parse_labels(text) else {
        // The refusal quotes the text, which must stay invalid.
        let redacted = run.redact(None, text).map(|redacted| format!("(redacted) {redacted}"));
        run.take_has_lost_text();
        return redacted;
    };
    Some(label_text(run.redact_labels(&labels)?.iter()))
}

/// Redacts a remote write. Fails if it grows beyond `limit`.
pub fn redact_series(
    redactor: &Redactor,
    body: &[u8],
    version: RemoteWriteVersion,
    limit: usize,
) -> Result<RedactedBody, DecodeError> {
    let mut run = redactor.start_run();
    let changed = replace_series_texts(body, version, limit, &mut |kind, name, text| match kind {
        SeriesText::Label => run.redact_label(name, text),
        SeriesText::ExemplarLabel => run.redact(Some(name), text).map(str::to_owned),
        SeriesText::Help => run.redact(None, text).map(str::to_owned),
    })?;
    Ok(RedactedBody { changed, match_counts: run.into_match_counts() })
}

/// Redacts a request of OTLP. Fails if it grows beyond `limit`.
pub fn redact_spans(redactor: &Redactor, body: &[u8], limit: usize) -> Result<RedactedBody, DecodeError> {
    let mut run = redactor.start_run();
    let changed = replace_texts(body, limit, &mut |path, text| {
        let name = if path.is_empty() { None } else { Some(path) };
        run.redact(name, text).map(str::to_owned)
    })?;
    Ok(RedactedBody { changed, match_counts: run.into_match_counts() })
}

/// Redacts the values of bytes in OTLP's logs or metrics. Like labels, they stay distinct, and so do their rows.
pub fn redact_byte_values(
    run: &mut RedactionRun<'_>,
    body: &[u8],
    signal: OtlpSignal,
    limit: usize,
) -> Result<Vec<u8>, DecodeError> {
    // No attribute is reserved.
    replace_byte_values(body, signal, limit, &mut |path, text| run.redact_label(path.trim_start_matches("__"), text))
}

/// Redacts an uncompressed Loki push. Fails if it grows beyond `limit`. See
/// [`wire::loki::UnwrappedCri::continued_entries`].
pub fn redact_push(
    redactor: &Redactor,
    body: &[u8],
    continued_entries: &[usize],
    limit: usize,
) -> Result<RedactedBody, DecodeError> {
    let mut push =
        PushRedaction { redactor, run: redactor.start_run(), moved: HashMap::new(), is_changed: false, limit };
    let mut redacted = Vec::new();
    let mut entries = Vec::new();
    let mut entry_count = 0;
    for stream in streams(body) {
        let stream = stream?;
        let stream_hash = xxh3_64(stream.labels.as_bytes());
        let labels = redact_label_text(&mut push.run, stream.labels);
        push.is_changed |= labels.is_some();
        let lines = stream.entries().map(|entry| Ok(entry?.line)).collect::<Result<Vec<_>, DecodeError>>()?;
        let is_continued = |index| continued_entries.binary_search(&(entry_count + index)).is_ok();
        let mut parts = redact_divided_lines(&mut push.run, &lines, is_continued);
        entry_count += lines.len();

        entries.clear();
        for (index, entry) in stream.entries().enumerate() {
            push.put_redacted(&mut entries, stream_hash, &entry?, parts.remove(&index))?;
            let len = redacted.len() + entries.len();
            if len > limit {
                return Err(DecodeError::TooLarge { len, limit });
            }
        }
        put_stream(&mut redacted, labels.as_deref().unwrap_or(stream.labels), &entries);
        if redacted.len() > limit {
            return Err(DecodeError::TooLarge { len: redacted.len(), limit });
        }
    }
    let changed = if push.is_changed { Some(redacted) } else { None };
    Ok(RedactedBody { changed, match_counts: push.run.into_match_counts() })
}

impl PushRedaction<'_> {
    /// `part` is the result of [`redact_divided_lines`] for this entry.
    fn put_redacted(
        &mut self,
        out: &mut Vec<u8>,
        stream: u64,
        entry: &PushEntry<'_>,
        part: Option<(String, bool)>,
    ) -> Result<(), DecodeError> {
        let sent = entry.metadata().collect::<Result<Vec<_>, _>>()?;
        let changed_metadata = self.redact_metadata(&sent)?;
        let (changed_line, has_lost_text) = match part {
            Some((line, has_lost_text)) => (Some(line).filter(|line| line != entry.line), has_lost_text),
            None => (self.run.redact(None, entry.line).map(str::to_owned), false),
        };
        self.is_changed |= changed_line.is_some() || !changed_metadata.is_empty();

        let line = changed_line.as_deref().unwrap_or(entry.line);
        let mut metadata = sent.clone();
        for (index, value) in &changed_metadata {
            metadata[*index].1 = value;
        }
        if changed_line.is_some() {
            // A rule can need the text around a secret, which the parts of an exception lack.
            let mut originals = sent.iter().map(|(_, value)| *value);
            metadata.retain(|(name, value)| {
                let original = originals.next().unwrap_or_default();
                !name.starts_with(EXCEPTION_PREFIX) || !entry.line.contains(original) || line.contains(value)
            });
        }
        let mut time = entry.time;
        if self.run.take_has_lost_text() || (has_lost_text && changed_line.is_some()) {
            time = self.choose_time(time, hash_entry(stream, entry.line, &sent), hash_entry(stream, line, &metadata));
        }
        put_entry(out, time, line, &metadata);
        Ok(())
    }

    /// Returns the values that change, with their indexes. A value that a later one of the same name hides is redacted
    /// too, because it reaches the journal.
    fn redact_metadata(&mut self, sent: &[(&str, &str)]) -> Result<Vec<(usize, String)>, DecodeError> {
        let mut changed = Vec::new();
        let mut len = 0;
        for (index, (name, value)) in sent.iter().enumerate() {
            let Some(redacted) = self.run.redact(Some(name), value) else { continue };
            len += redacted.len();
            if len > self.limit {
                return Err(DecodeError::TooLarge { len, limit: self.limit });
            }
            changed.push((index, redacted.to_owned()));
        }
        Ok(changed)
    }

    /// Returns a time at which no other original of this push has the same stored entry.
    fn choose_time(&mut self, time: i64, original: u64, stored: u64) -> i64 {
        // With the time, shifts do not show which lines had the same text.
        let concealed = self.redactor.conceal(xxh3_64_with_seed(&time.to_le_bytes(), original));
        let range = shift_range_nanos(time).unsigned_abs();
        let mut moved = time;
        for attempt in 0..MAX_SHIFT_TRIES {
            let hash = xxh3_64_with_seed(&attempt.to_le_bytes(), concealed);
            moved = time.saturating_add_unsigned(1 + hash % ((range << attempt) - 1));
            if *self.moved.entry((stored, moved)).or_insert(concealed) == concealed {
                break;
            }
        }
        moved
    }
}

/// The order of the metadata does not count.
fn hash_entry(stream: u64, line: &str, metadata: &[(&str, &str)]) -> u64 {
    let mut seed = stream;
    for (name, value) in metadata {
        seed = seed.wrapping_add(xxh3_64_with_seed(value.as_bytes(), xxh3_64(name.as_bytes())));
    }
    xxh3_64_with_seed(line.as_bytes(), seed)
}
