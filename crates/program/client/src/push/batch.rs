//! Builds push requests from lines. A retry sends the same body, so that the server recognizes it.

use encoding::error::DecodeError;
use encoding::snappy;
use model::clock::unix_nanos;
use model::labels::batch_id;
use std::time::{Duration, Instant};
use wire::lines::{EntryBatch, LineDecoder, LineEntry, LineNotices, RepeatWindow};
use wire::loki::{LokiPushBuilder, PushEntry, count_unfinished_lines, parse_cri_line, streams};

/// Approximate size of the lines in a batch, in bytes.
const BATCH_BYTES: usize = 512 << 10;
/// A batch grows up to this size for one line of a container, which the server redacts only within a request.
const MAX_BATCH_BYTES: usize = 4 << 20;
/// How long whole lines wait behind the first parts of a container's line. Its process may have ended within it.
const MAX_WAIT_BEHIND_PARTS: Duration = Duration::from_secs(60);

/// Lines that are sent in one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushBatch {
    /// A compressed Loki push request.
    pub body: Vec<u8>,
    pub entries: u64,
    /// Number of lines that continue an entry, as in a stack trace.
    pub joined: u64,
    /// First and last line number.
    pub lines: (u64, u64),
    /// Position in the input after the last line.
    pub end: u64,
    /// First and last time, in Unix nanoseconds.
    pub times: (i64, i64),
    /// Number of entries that got their arrival time.
    pub undated: u64,
    /// Input for building the same batch again.
    pub seed: BatchSeed,
}

impl PushBatch {
    /// Splits the batch in two, for a server that rejects larger ones. Returns `None` for a single entry.
    pub fn split_in_half(&self) -> Option<[PushBatch; 2]> {
        let body = snappy::decompress(&self.body, usize::MAX).ok()?;
        let stream = streams(&body).next()?.ok()?;
        let entries = stream.entries().collect::<Result<Vec<_>, _>>().ok()?;
        // The parts of a container's line stay together if they can.
        let unfinished = count_unfinished_lines(entries.iter().map(|entry| entry.line));
        let len = (1..entries.len()).min_by_key(|len| (unfinished[len - 1], len.abs_diff(entries.len() / 2)))?;
        let (first, second) = entries.split_at(len);
        let half = |entries: &[PushEntry<'_>]| {
            let mut builder = LokiPushBuilder::new();
            builder.begin_stream(stream.labels);
            for entry in entries {
                builder.copy_entry(entry);
            }
            let joined = count_joined(entries.iter().map(|entry| entry.line));
            PushBatch {
                body: snappy::compress(&builder.finish()),
                entries: entries.len() as u64,
                joined,
                ..self.clone()
            }
        };
        Some([half(first), half(second)])
    }
}

/// What the body of a batch depends on, in addition to its lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct BatchSeed {
    /// Time for lines without one, in Unix nanoseconds.
    pub now: i64,
    /// The last time that a previous line contained.
    pub previous: Option<i64>,
}

/// Splits input into batches.
pub struct BatchReader {
    decoder: LineDecoder,
    pending: Vec<LineEntry>,
    labels: String,
    /// Identifies the input, so that shards do not take a batch for the retry of another one.
    input: u64,
    /// Position in the input after the last batch.
    end: u64,
    seed: BatchSeed,
    /// Since when whole lines wait behind an unfinished one.
    blocked_since: Option<Instant>,
    /// The most recent lines of the batches so far.
    pub window: RepeatWindow,
}

impl BatchReader {
    pub fn new(decoder: LineDecoder, labels: &str, input: u64) -> BatchReader {
        let seed = BatchSeed::default();
        let window = RepeatWindow::default();
        BatchReader {
            decoder,
            pending: Vec::new(),
            labels: labels.to_owned(),
            input,
            end: 0,
            seed,
            blocked_since: None,
            window,
        }
    }

    /// Continues with another file of the same log, which `decoder` reads from position `start`. Returns the
    /// decoder of the previous file.
    pub fn switch_file(&mut self, decoder: LineDecoder, start: u64) -> LineDecoder {
        self.pending.clear();
        self.end = start;
        self.seed.previous = None;
        std::mem::replace(&mut self.decoder, decoder)
    }

    /// See [`LineDecoder::check_text`].
    pub fn check_text(&self, bytes: &[u8]) -> Result<(), DecodeError> {
        self.decoder.check_text(bytes)
    }

    pub fn feed(&mut self, bytes: &[u8]) {
        self.decoder.set_now(unix_nanos());
        self.decoder.feed(bytes, &mut self.pending);
    }

    /// Returns the next full batch.
    pub fn next_full(&mut self) -> Option<PushBatch> {
        self.take_batch(false, None)
    }

    /// Like [`next_complete`](Self::next_complete), but a line that a container runtime has divided waits for its last
    /// part, and the lines behind it wait too.
    pub fn next_after_pause(&mut self, now: Instant) -> Option<PushBatch> {
        self.decoder.flush(&mut self.pending);
        let unfinished = count_unfinished_lines(self.pending.iter().map(|entry| entry.line.as_str()));
        let ready = unfinished.iter().rposition(|count| *count == 0).map_or(0, |last| last + 1);
        let is_part = |entry: &LineEntry| parse_cri_line(&entry.line).is_some_and(|part| part.is_partial);
        if ready == self.pending.len() {
            return self.next_complete();
        }
        if ready == 0 && !self.pending.iter().all(is_part) {
            let since = *self.blocked_since.get_or_insert(now);
            return if now - since >= MAX_WAIT_BEHIND_PARTS { self.next_complete() } else { None };
        }

        let waiting = self.pending.split_off(ready);
        let batch = self.take_batch(true, None);
        self.pending.extend(waiting);
        batch
    }

    /// Returns all complete lines. The next line without a time gets its arrival time, and not that of the line before.
    pub fn next_complete(&mut self) -> Option<PushBatch> {
        self.decoder.flush(&mut self.pending);
        let batch = self.take_batch(true, None);
        if self.pending.is_empty() {
            self.seed.previous = None;
        }
        batch
    }

    /// Builds a batch again that was built from the same lines before.
    pub fn next_repeated(&mut self, seed: BatchSeed) -> Option<PushBatch> {
        self.decoder.flush(&mut self.pending);
        self.take_batch(true, Some(seed))
    }

    /// Returns the remaining batches after the end of the input.
    pub fn next_last(&mut self) -> Option<PushBatch> {
        self.decoder.finish(&mut self.pending);
        self.take_batch(true, None)
    }

    pub fn take_notices(&mut self) -> LineNotices {
        self.decoder.take_notices()
    }

    fn take_batch(&mut self, complete: bool, seed: Option<BatchSeed>) -> Option<PushBatch> {
        let mut batch = EntryBatch::take(&mut self.pending, BATCH_BYTES, MAX_BATCH_BYTES, complete)?;
        self.blocked_since = None;
        let now = unix_nanos().max(self.seed.now + 1);
        let seed = seed.unwrap_or(BatchSeed { now, ..self.seed });
        let mut previous = seed.previous;
        let undated = batch.assign_times(&mut previous, seed.now, &mut self.window);
        let id = batch_id(&self.end.to_string(), &self.input.to_le_bytes()).0 as u64;
        let times = batch.entries.iter().filter_map(|entry| entry.time);
        let times = times.fold((i64::MAX, i64::MIN), |(first, last), time| (first.min(time), last.max(time)));
        let first = batch.entries.first()?;
        let last = batch.entries.last()?;
        self.end = last.end_offset;
        // Times of undated lines must keep increasing in the next batch.
        self.seed = BatchSeed { now: seed.now + undated as i64, previous };
        Some(PushBatch {
            body: snappy::compress(&batch.encode_push(&self.labels, Some(id))),
            entries: batch.entries.len() as u64,
            joined: count_joined(batch.entries.iter().map(|entry| entry.line.as_str())),
            lines: (first.line_number, last.line_number),
            end: last.end_offset,
            times,
            undated,
            seed,
        })
    }
}

fn count_joined<'a>(entries: impl Iterator<Item = &'a str>) -> u64 {
    entries.map(|text| text.matches('\n').count() as u64).sum()
}

/// Identifies a file by its name.
pub fn input_id(name: &[u8]) -> u64 {
    batch_id("", name).0 as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::lines::LineOptions;

    fn reader(input: u64, at: u64) -> BatchReader {
        let decoder = |at| LineDecoder::resume(LineOptions::default(), unix_nanos(), b"one\n", at);
        let mut reader = BatchReader::new(decoder(0), "{a=\"b\"}", input);
        reader.switch_file(decoder(at), at);
        reader
    }

    #[test]
    fn a_batch_can_be_built_again() {
        let mut first = reader(1, 4);
        let mut again = reader(1, 4);
        first.feed(b"two\nTraceback (most recent call last):\n  x\nthr");
        let batch = first.next_complete().expect("two entries");
        assert_eq!((batch.entries, batch.lines, batch.end, batch.undated, batch.joined), (2, (1, 2), 47, 2, 1));
        again.feed(&b"two\nTraceback (most recent call last):\n  x\nthr"[..43]);
        assert_eq!(again.next_repeated(batch.seed), Some(batch.clone()));
        first.feed(b"ee\n");
        let next = first.next_complete().expect("an entry");
        assert!(next.times.0 > batch.times.1 && next.end == 53, "{next:?}");
    }

    #[test]
    fn a_batch_can_be_split() {
        let mut reader = reader(1, 4);
        reader.feed(b"one\ntwo\nthree\n");
        let halves = reader.next_complete().and_then(|batch| batch.split_in_half()).expect("several entries");
        let lines = halves.each_ref().map(|half| {
            let body = snappy::decompress(&half.body, 1000).expect("snappy");
            let stream = streams(&body).next().expect("a stream").expect("reads");
            (half.entries, stream.entries().map(|entry| entry.expect("reads").line.to_owned()).collect::<String>())
        });
        assert_eq!(lines, [(1, "one".to_owned()), (2, "twothree".to_owned())]);
        assert_eq!(halves[0].split_in_half(), None);
    }

    #[test]
    fn a_split_keeps_the_parts_of_a_line_together() {
        for (tags, expected) in [("FPPFF", [1, 4]), ("PPFF", [3, 1]), ("PPPF", [2, 2])] {
            let mut reader = reader(1, 4);
            for tag in tags.chars() {
                reader.feed(format!("2026-01-02T03:04:05Z stdout {tag} text\n").as_bytes());
            }
            let halves = reader.next_complete().and_then(|batch| batch.split_in_half()).expect("several entries");
            assert_eq!(halves.map(|half| half.entries), expected, "{tags}");
        }
    }

    #[test]
    fn the_parts_of_a_line_wait_for_its_end_in_a_pause() {
        let mut reader = reader(1, 4);
        let start = Instant::now();
        // The lines that arrive, the second of the pause after them, and how many entries are then sent.
        for (tags, second, expected) in [
            (&["stdout F", "stdout P"][..], 0, 1),
            (&["stdout P"], 1000, 0),
            (&["stderr F"], 2000, 0),
            (&[], 2059, 0),
            (&["stdout F", "stdout P", "stderr F"], 2059, 4),
            (&[], 2100, 0),
            (&[], 2119, 2),
        ] {
            for tags in tags {
                reader.feed(format!("2026-01-02T03:04:05Z {tags} text\n").as_bytes());
            }
            let batches = std::iter::from_fn(|| reader.next_after_pause(start + Duration::from_secs(second)));
            assert_eq!(batches.map(|batch| batch.entries).sum::<u64>(), expected, "at {second}");
        }
    }

    #[test]
    fn equal_lines_have_different_bodies() {
        let line = b"2026-12-20 08:54:04 tick\n";
        let mut bodies: Vec<Vec<u8>> = Vec::new();
        for input in [1, 2] {
            let mut reader = reader(input, 0);
            for _ in 0..2 {
                reader.feed(line);
                bodies.push(reader.next_complete().expect("an entry").body);
            }
        }
        bodies.sort();
        bodies.dedup();
        assert_eq!(bodies.len(), 4);
    }
}
