//! Applies `limits.redact` to lines and their metadata, and to spans.
//!
//! Two lines of one time can become equal, and would then count as one. Plain lines are therefore redacted before
//! their repeats are moved apart. In other pushes, such a line moves by a keyed hash of its original text, so that it
//! gets the same time in any push that repeats it.

use encoding::error::DecodeError;
use log_stages::{RedactionRun, Redactor, shift_range_nanos};
use spans::requests::replace_texts;
use std::collections::HashMap;
use tenancy::TenantLimits;
use wire::lines::LineEntry;
use wire::loki::{PushEntry, put_entry, put_stream, streams};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Each further try to find a free time doubles the range.
const MAX_SHIFT_TRIES: u32 = 24;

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
    for entry in entries {
        if let Some(line) = run.redact(None, &entry.line) {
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

/// Redacts a request of OTLP. Fails if it grows beyond `limit`.
pub fn redact_spans(redactor: &Redactor, body: &[u8], limit: usize) -> Result<RedactedBody, DecodeError> {
    let mut run = redactor.start_run();
    let changed = replace_texts(body, limit, &mut |path, text| {
        let name = if path.is_empty() { None } else { Some(path) };
        run.redact(name, text).map(str::to_owned)
    })?;
    Ok(RedactedBody { changed, match_counts: run.into_match_counts() })
}

/// Redacts an uncompressed Loki push. Fails if it grows beyond `limit`.
pub fn redact_push(redactor: &Redactor, body: &[u8], limit: usize) -> Result<RedactedBody, DecodeError> {
    let mut push =
        PushRedaction { redactor, run: redactor.start_run(), moved: HashMap::new(), is_changed: false, limit };
    let mut redacted = Vec::new();
    let mut entries = Vec::new();
    for stream in streams(body) {
        let stream = stream?;
        let stream_hash = xxh3_64(stream.labels.as_bytes());
        entries.clear();
        for entry in stream.entries() {
            push.put_redacted(&mut entries, stream_hash, &entry?)?;
            let len = redacted.len() + entries.len();
            if len > limit {
                return Err(DecodeError::TooLarge { len, limit });
            }
        }
        put_stream(&mut redacted, stream.labels, &entries);
    }
    let changed = if push.is_changed { Some(redacted) } else { None };
    Ok(RedactedBody { changed, match_counts: push.run.into_match_counts() })
}

impl PushRedaction<'_> {
    fn put_redacted(&mut self, out: &mut Vec<u8>, stream: u64, entry: &PushEntry<'_>) -> Result<(), DecodeError> {
        let sent = entry.metadata().collect::<Result<Vec<_>, _>>()?;
        let changed_metadata = self.redact_metadata(&sent)?;
        let changed_line = self.run.redact(None, entry.line).map(str::to_owned);
        self.is_changed |= changed_line.is_some() || !changed_metadata.is_empty();

        let line = changed_line.as_deref().unwrap_or(entry.line);
        let mut metadata = sent.clone();
        for (index, value) in &changed_metadata {
            metadata[*index].1 = value;
        }
        let mut time = entry.time;
        if self.run.take_has_lost_text() {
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
