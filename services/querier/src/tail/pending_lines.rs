//! The lines that wait for a tail's client. If they are too many for its memory, the oldest are dropped.

use crate::execution::answer_size;
use logql::{LogEntry, StreamEntries};
use model::{ByteSize, Labels, LogPage, MemoryReservation, QueryMemory};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const MAX_PENDING_LINES: usize = 10_000;
/// The lines may take one part in this many of the free memory, within the following bounds. Many tails therefore get
/// less each, and leave room for queries.
const FREE_MEMORY_DIVISOR: usize = 16;
const MIN_PENDING_BYTES: usize = 256 << 10;
const MAX_PENDING_BYTES: usize = 16 << 20;
/// They also take at most one part in this many of `limits.query_memory`, which leaves room for the next poll.
const LIMIT_DIVISOR: usize = 4;
/// A batch ends at this size, because a connection keeps a buffer as large as its largest message.
const MAX_BATCH_BYTES: usize = 512 << 10;
/// How many dropped lines are listed, and how large their labels may be together.
const MAX_LISTED_DROPS: usize = 1000;
const MAX_LISTED_LABEL_BYTES: usize = 256 << 10;

/// New lines, and the lines that were dropped before them.
#[derive(Debug, Default)]
pub struct TailBatch {
    /// Sorted by labels. The entries of a stream are ordered from oldest to newest.
    pub streams: Vec<StreamEntries>,
    /// The number of dropped lines.
    pub dropped: u64,
    /// Labels and times of some dropped lines. The labels are empty if they are unknown or too large.
    pub dropped_entries: Vec<(Labels, i64)>,
}

/// Keeps lines from the client until it is released. Each of these lines has a clone.
#[derive(Clone, Default)]
pub struct LineHold(Arc<AtomicBool>);

struct PendingLine {
    labels: Labels,
    entry: LogEntry,
    hold: Option<LineHold>,
}

pub struct PendingLines {
    /// Oldest first.
    lines: VecDeque<PendingLine>,
    bytes: usize,
    /// Higher than the positions of all lines so far.
    next_position: usize,
    dropped: DroppedLines,
    memory: MemoryReservation,
}

#[derive(Default)]
struct DroppedLines {
    count: u64,
    listed: Vec<(Labels, i64)>,
    label_bytes: usize,
}

/// Covers both the line in memory and its JSON.
fn line_bytes(line: &PendingLine) -> usize {
    answer_size::entry_bytes(&line.entry) + answer_size::labels_bytes(&line.labels) + size_of::<PendingLine>()
}

impl LineHold {
    pub fn release(&self) {
        self.0.store(true, Relaxed);
    }

    pub fn is_released(&self) -> bool {
        self.0.load(Relaxed)
    }

    /// Whether it has clones.
    pub fn has_lines(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

impl DroppedLines {
    fn add(&mut self, labels: &Labels, time: i64) {
        self.count += 1;
        if self.listed.len() < MAX_LISTED_DROPS {
            self.label_bytes += answer_size::labels_bytes(labels);
            let labels = if self.label_bytes <= MAX_LISTED_LABEL_BYTES { labels.clone() } else { Labels::empty() };
            self.listed.push((labels, time));
        }
    }
}

impl PendingLines {
    pub fn new(account: &Arc<QueryMemory>) -> PendingLines {
        let memory = MemoryReservation::new(account);
        PendingLines { lines: VecDeque::new(), bytes: 0, next_position: 0, dropped: DroppedLines::default(), memory }
    }

    /// Adds the result of a log query. Among lines of one time, it comes after the earlier results.
    pub fn add(&mut self, found: Vec<StreamEntries>) {
        self.add_held(found, None);
    }

    /// Like [`Self::add`], but no batch has the lines before `hold` is released.
    pub fn add_held(&mut self, found: Vec<StreamEntries>, hold: Option<&LineHold>) {
        let first_position = self.next_position;
        for StreamEntries { labels, entries } in found {
            for entry in entries {
                self.push(PendingLine { labels: labels.clone(), entry, hold: hold.cloned() }, first_position);
            }
        }
        self.sort_and_trim();
    }

    /// Moves all lines of `other` here, and its count of dropped ones.
    pub fn append(&mut self, other: PendingLines) {
        let PendingLines { lines, dropped, memory, .. } = other;
        drop(memory);
        for (labels, time) in &dropped.listed {
            self.dropped.add(labels, *time);
        }
        self.dropped.count += dropped.count - dropped.listed.len() as u64;

        let first_position = self.next_position;
        for line in lines {
            self.push(line, first_position);
        }
        self.sort_and_trim();
    }

    /// Counts all rows of some pages as dropped.
    pub fn drop_pages(&mut self, pages: &[LogPage]) {
        for page in pages {
            for time in &page.times {
                self.dropped.add(&page.labels, *time);
            }
        }
    }

    /// Counts lines as dropped of which only the latest possible time is known.
    pub fn drop_unknown(&mut self, count: u64, latest_time: i64) {
        for _ in 0..count {
            self.dropped.add(&Labels::empty(), latest_time);
        }
    }

    /// Returns the oldest lines that are not held, or `None` if there is nothing to report. They stay charged until the
    /// next call.
    pub fn take_batch(&mut self) -> Option<TailBatch> {
        self.trim();

        let mut streams: BTreeMap<Labels, Vec<LogEntry>> = BTreeMap::new();
        let mut held = Vec::new();
        let bytes_before = self.bytes;
        while bytes_before - self.bytes < MAX_BATCH_BYTES
            && let Some(line) = self.lines.pop_front()
        {
            if line.hold.as_ref().is_some_and(|hold| !hold.is_released()) {
                held.push(line);
            } else {
                self.bytes -= line_bytes(&line);
                streams.entry(line.labels).or_default().push(line.entry);
            }
        }
        for line in held.into_iter().rev() {
            self.lines.push_front(line);
        }
        if streams.is_empty() && self.dropped.count == 0 {
            self.lines.shrink_to_fit();
            return None;
        }

        let streams = streams.into_iter().map(|(labels, entries)| StreamEntries { labels, entries }).collect();
        let DroppedLines { count, listed, .. } = std::mem::take(&mut self.dropped);
        Some(TailBatch { streams, dropped: count, dropped_entries: listed })
    }

    fn push(&mut self, mut line: PendingLine, first_position: usize) {
        line.entry.position += first_position;
        self.next_position = self.next_position.max(line.entry.position + 1);
        self.bytes += line_bytes(&line);
        self.lines.push_back(line);
    }

    fn drop_oldest(&mut self) {
        if let Some(line) = self.lines.pop_front() {
            self.bytes -= line_bytes(&line);
            self.dropped.add(&line.labels, line.entry.time_ns);
        }
    }

    fn sort_and_trim(&mut self) {
        self.lines.make_contiguous().sort_by_key(|line| (line.entry.time_ns, line.entry.position));

        let account = self.memory.account();
        let free_bytes = ByteSize(account.free_in_pool()).as_usize().saturating_add(self.memory.bytes());
        let allowed_bytes = (free_bytes / FREE_MEMORY_DIVISOR).min(account.tenant_limit().as_usize() / LIMIT_DIVISOR);
        let max_bytes = allowed_bytes.clamp(MIN_PENDING_BYTES, MAX_PENDING_BYTES);
        while self.lines.len() > MAX_PENDING_LINES || (self.lines.len() > 1 && self.bytes > max_bytes) {
            self.drop_oldest();
        }
        self.trim();
    }

    /// Charges the lines and the encoding of one batch. Drops lines until the account has room for that.
    fn trim(&mut self) {
        while self.memory.resize(self.bytes + self.bytes.min(MAX_BATCH_BYTES)).is_err() {
            self.drop_oldest();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::MemoryPool;
    use std::ops::Range;

    fn stream_entries(stream: &str, times: Range<i64>, line: &str) -> Vec<StreamEntries> {
        let entry = |time_ns| LogEntry {
            time_ns,
            position: 0,
            line: line.to_owned(),
            structured_metadata: Labels::empty(),
            parsed: Labels::empty(),
            empty_fields: Vec::new(),
        };
        vec![StreamEntries { labels: Labels::from_pairs([("s", stream)]), entries: times.map(entry).collect() }]
    }

    /// Returns the times of all lines in the order of their batches, and the first batch.
    fn take_all(lines: &mut PendingLines) -> (Vec<i64>, TailBatch) {
        let mut batches = Vec::from_iter(std::iter::from_fn(|| lines.take_batch()));
        let entries = batches.iter().flat_map(|batch| &batch.streams).flat_map(|stream| &stream.entries);
        (entries.map(|entry| entry.time_ns).collect(), batches.remove(0))
    }

    #[test]
    fn the_newest_lines_are_kept_and_dropped_ones_are_listed() {
        let mut lines = PendingLines::new(&MemoryPool::unlimited().new_query());
        lines.add(stream_entries("a", 0..MAX_PENDING_LINES as i64, "x"));
        lines.add(stream_entries("b", 0..1500, "y"));

        let (times, first) = take_all(&mut lines);
        assert_eq!((first.dropped, first.dropped_entries.len()), (1500, MAX_LISTED_DROPS));
        assert_eq!((times.len(), times.iter().min()), (MAX_PENDING_LINES, Some(&750)));
    }

    #[test]
    fn held_lines_wait_for_their_release() {
        let mut lines = PendingLines::new(&MemoryPool::unlimited().new_query());
        let hold = LineHold::default();
        lines.add_held(stream_entries("a", 0..3, "x"), Some(&hold));
        lines.add(stream_entries("b", 1..2, "y"));
        assert_eq!((take_all(&mut lines).0, hold.has_lines()), (vec![1], true));

        hold.release();
        assert_eq!((take_all(&mut lines).0, hold.has_lines()), (vec![0, 1, 2], false));
    }

    #[test]
    fn lines_take_a_quarter_of_a_low_limit() {
        let mut lines = PendingLines::new(&QueryMemory::with_limit(ByteSize::mib(8)));
        lines.add(stream_entries("a", 0..100, &"x".repeat(100_000)));
        assert_eq!(take_all(&mut lines).0.len(), 20);
    }

    #[test]
    fn lines_take_a_part_of_the_free_memory_until_they_are_sent() {
        for (others_mib, want_lines) in [(0, 41), (48, 10), (64, 2)] {
            let pool = MemoryPool::new(ByteSize::mib(64), ByteSize::mib(128));
            let [tail, others] = [pool.new_query(), pool.new_query()];
            others.charge(others_mib << 20).expect("there is room");
            let mut lines = PendingLines::new(&tail);
            lines.add(stream_entries("a", 0..100, &"x".repeat(100_000)));
            assert!(tail.held() > want_lines * 100_000);

            let (times, first) = take_all(&mut lines);
            assert_eq!(times, Vec::from_iter(100 - want_lines as i64..100));
            assert_eq!((first.dropped, tail.held()), (100 - want_lines, 0));
        }
    }
}
