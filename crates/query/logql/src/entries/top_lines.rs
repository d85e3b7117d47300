//! Keeps the first lines of a log query's result while the source is read.

use crate::error::LogqlError;
use crate::log_entry::{LogEntry, StreamEntries};
use crate::row::{PipelineRow, collect_labels};
use eval::budget::EvalBudget;
use eval::source::LogDirection;
use hashbrown::HashMap;
use hashbrown::hash_map::Entry as Slot;
use model::{Labels, LogPage};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// With more lines at one time than this, only those are kept that are needed if none of them is a duplicate.
const MAX_CANDIDATES_PER_TIME: usize = 10_000;

/// A line that may be part of the result.
#[derive(Clone)]
pub struct LineCandidate {
    pub labels: Labels,
    pub entry: LogEntry,
    order: ReceivedOrder,
    /// Hash of the stream, the stored line and its metadata. Identifies duplicates.
    id: u128,
    /// Only for the task of another member.
    stored: Option<Box<StoredLine>>,
}

/// A row of a page, before any stage.
#[derive(Clone, Serialize, Deserialize)]
pub struct StoredLine {
    pub stream: Labels,
    pub receive_order: (u64, u64),
    pub time_ns: i64,
    pub line: String,
    pub metadata: Labels,
}

/// The order of lines with equal times: by stream, then as received.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ReceivedOrder {
    stream: Labels,
    received: (u64, u64),
    row: usize,
}

/// The first `limit` lines in query order, and all further lines with the same time as the last of them.
///
/// Those are kept because a duplicate that is read later may have been received earlier, which changes the order.
pub struct TopLines<'b> {
    by_time: BTreeMap<i64, Vec<LineCandidate>>,
    /// Index of each candidate in the list of its time.
    positions: HashMap<(i64, u128), usize>,
    count: usize,
    limit: usize,
    order: LogDirection,
    has_repeats: bool,
    /// Whether a line was added since the last preview.
    has_new_lines: bool,
    keeps_stored: bool,
    budget: &'b EvalBudget<'b>,
}

impl LineCandidate {
    /// Returns the approximate memory of the candidate in bytes.
    pub fn size(&self) -> usize {
        let stored = self.stored.as_ref().map_or(0, |stored| stored.line.len() + stored.metadata.packed().len());
        self.entry.memory_bytes(&self.labels) + stored
    }
}

impl<'b> TopLines<'b> {
    pub fn new(limit: usize, order: LogDirection, budget: &'b EvalBudget<'b>) -> TopLines<'b> {
        let by_time = BTreeMap::new();
        let positions = HashMap::new();
        TopLines {
            by_time,
            positions,
            count: 0,
            limit,
            order,
            has_repeats: false,
            has_new_lines: false,
            keeps_stored: false,
            budget,
        }
    }

    /// Keeps what [`Self::into_stored_lines`] returns.
    pub fn keeping_stored(self) -> TopLines<'b> {
        TopLines { keeps_stored: true, ..self }
    }

    pub fn budget(&self) -> &'b EvalBudget<'b> {
        self.budget
    }

    fn is_forward(&self) -> bool {
        self.order == LogDirection::Forward
    }

    /// Returns whether any line was pushed more than once.
    pub fn has_repeats(&self) -> bool {
        self.has_repeats
    }

    /// Returns the last time in query order that has candidates, and their number.
    fn last_time(&self) -> Option<(i64, usize)> {
        let last = if self.is_forward() { self.by_time.last_key_value() } else { self.by_time.first_key_value() };
        last.map(|(time, same)| (*time, same.len()))
    }

    /// Returns the first time, in query order, from which on no line is needed; `None` while there are fewer than
    /// `limit` lines.
    pub fn cutoff_time(&self) -> Option<i64> {
        let (last, _) = self.last_time().filter(|_| self.count >= self.limit)?;
        Some(if self.is_forward() { last.saturating_add(1) } else { last.saturating_sub(1) })
    }

    /// Adds a processed row of a page, unless it is a duplicate.
    pub fn push(&mut self, row: &PipelineRow<'_>, page: &LogPage, at: usize) -> Result<(), LogqlError> {
        let time = page.times[at];
        let id = page.labels.id().0 ^ page.line_hash(at);
        let place = ReceivedOrder { stream: page.labels.clone(), received: page.receive_order, row: at };
        let same = self.by_time.entry(time).or_default();
        match self.positions.entry((time, id)) {
            Slot::Occupied(known) => {
                self.has_repeats = true;
                let first = &mut same[*known.get()].order;
                if place < *first {
                    *first = place;
                }
                return Ok(());
            }
            Slot::Vacant(slot) => {
                slot.insert(same.len());
            }
        }
        let mut candidate = build_candidate(row, page, place, id);
        candidate.stored = self.keeps_stored.then(|| Box::new(copy_stored_line(page, at)));
        self.budget.charge(candidate.size())?;
        same.push(candidate);
        self.count += 1;
        self.has_new_lines = true;
        self.trim();
        Ok(())
    }

    /// Drops candidates that cannot be part of the result.
    fn trim(&mut self) {
        while let Some((time, count)) = self.last_time().filter(|_| self.count > self.limit) {
            if self.count - count >= self.limit {
                self.truncate_time(time, 0);
            } else if count > MAX_CANDIDATES_PER_TIME.max(self.limit.saturating_mul(2)) {
                self.truncate_time(time, self.limit);
            } else {
                return;
            }
        }
    }

    /// Keeps only the first `keep` lines with this time, in query order.
    fn truncate_time(&mut self, time: i64, keep: usize) {
        let same = self.by_time.remove(&time).unwrap_or_default();
        let mut same = self.sort_lines(same);
        for dropped in same.drain(keep.min(same.len())..) {
            self.positions.remove(&(time, dropped.id));
            self.budget.release(dropped.size());
            self.count -= 1;
        }
        for (at, candidate) in same.iter().enumerate() {
            self.positions.insert((time, candidate.id), at);
        }
        if !same.is_empty() {
            self.by_time.insert(time, same);
        }
    }

    /// Sorts lines with equal times in query order.
    fn sort_lines(&self, mut same: Vec<LineCandidate>) -> Vec<LineCandidate> {
        same.sort_unstable_by(compare_order);
        if !self.is_forward() {
            same.reverse();
        }
        same
    }

    /// Returns the result in query order.
    pub fn into_lines(mut self) -> Vec<LineCandidate> {
        let mut lines = Vec::with_capacity(self.count);
        let by_time = std::mem::take(&mut self.by_time).into_values();
        let by_time: Vec<_> = if self.is_forward() { by_time.collect() } else { by_time.rev().collect() };
        by_time.into_iter().for_each(|same| lines.append(&mut self.sort_lines(same)));
        lines.truncate(self.limit);
        lines
    }

    /// Returns all candidates, page by page in the order received.
    pub fn into_stored_lines(self) -> Vec<StoredLine> {
        let mut all: Vec<LineCandidate> = self.by_time.into_values().flatten().collect();
        all.sort_unstable_by(compare_order);
        let in_place = |line: LineCandidate| Some(StoredLine { receive_order: line.order.received, ..*line.stored? });
        all.into_iter().filter_map(in_place).collect()
    }

    /// Copies the first lines, up to about `max_bytes`. Returns `None` if no line was added since the last call.
    pub fn take_preview(&mut self, max_bytes: usize) -> Option<Vec<StreamEntries>> {
        if !std::mem::take(&mut self.has_new_lines) {
            return None;
        }

        let mut all: Vec<&LineCandidate> = self.by_time.values().flatten().collect();
        all.sort_by(|a, b| (a.entry.time_ns, &a.order).cmp(&(b.entry.time_ns, &b.order)));
        if !self.is_forward() {
            all.reverse();
        }

        let mut bytes = 0;
        let first = all.into_iter().take(self.limit).take_while(|line| {
            let has_room = bytes < max_bytes;
            bytes += line.size();
            has_room
        });
        Some(group_by_labels(first.cloned().collect(), self.order))
    }
}

fn compare_order(a: &LineCandidate, b: &LineCandidate) -> Ordering {
    a.order.cmp(&b.order)
}

/// Groups lines by labels and keeps the query order within each group.
pub fn group_by_labels(candidates: Vec<LineCandidate>, direction: LogDirection) -> Vec<StreamEntries> {
    let mut streams: BTreeMap<Labels, Vec<LogEntry>> = BTreeMap::new();
    let count = candidates.len();
    for (at, mut candidate) in candidates.into_iter().enumerate() {
        candidate.entry.position = if direction == LogDirection::Forward { at } else { count - 1 - at };
        streams.entry(candidate.labels).or_default().push(candidate.entry);
    }
    streams.into_iter().map(|(labels, entries)| StreamEntries { labels, entries }).collect()
}

fn copy_stored_line(page: &LogPage, at: usize) -> StoredLine {
    StoredLine {
        stream: page.labels.clone(),
        receive_order: page.receive_order,
        time_ns: page.times[at],
        line: page.line(at).to_owned(),
        metadata: page.metadata(at).cloned().unwrap_or_else(Labels::empty),
    }
}

fn build_candidate(row: &PipelineRow<'_>, page: &LogPage, order: ReceivedOrder, id: u128) -> LineCandidate {
    let mut entry = LogEntry {
        time_ns: row.time,
        position: 0,
        line: row.line.clone().into_owned(),
        structured_metadata: Labels::empty(),
        parsed: Labels::empty(),
        empty_fields: row.empty_fields().map(str::to_owned).collect(),
    };
    if row.has_page_labels() {
        return LineCandidate { labels: page.labels.clone(), entry, order, id, stored: None };
    }
    entry.structured_metadata = collect_labels(row.metadata_labels());
    entry.parsed = collect_labels(row.parsed_labels());
    LineCandidate { labels: row.to_labels(), entry, order, id, stored: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Time and text of each row, in the order received. Each page has two of them, and pages are pushed in different
    /// orders.
    const ROWS: [(i64, &str); 11] =
        [(1, "a"), (2, "z"), (2, "b"), (2, "z"), (2, "m"), (3, "c"), (2, "b"), (2, "n"), (3, "c"), (3, "a"), (2, "z")];

    fn select_lines(order: LogDirection, limit: usize, pages: impl Iterator<Item = usize>) -> Vec<(i64, String)> {
        let budget = EvalBudget::new(usize::MAX, &|| false);
        let mut best = TopLines::new(limit, order, &budget);
        for number in pages {
            let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
            page.receive_order = (0, number as u64);
            ROWS.iter().skip(number * 2).take(2).for_each(|(time, line)| page.push(*time, line, Labels::empty()));
            let mut row = PipelineRow::new(&[("app", "a")]);
            for at in 0..page.len() {
                row.load(&page, at);
                best.push(&row, &page, at).expect("fits");
            }
        }
        best.into_lines().into_iter().map(|line| (line.entry.time_ns, line.entry.line)).collect()
    }

    #[test]
    fn lines_with_equal_times_are_in_the_order_received() {
        let all = [(1, "a"), (2, "z"), (2, "b"), (2, "m"), (2, "n"), (3, "c"), (3, "a")];
        let all = all.map(|(time, line)| (time, line.to_owned()));
        for limit in 1..9 {
            for first in 0..6 {
                let turned = || (0..6).map(|at| (at * 5 + first) % 6);
                let pages: [Vec<usize>; 3] = [turned().collect(), turned().rev().collect(), (0..6).collect()];
                for pages in pages {
                    let forward = select_lines(LogDirection::Forward, limit, pages.iter().copied());
                    assert_eq!(forward, all[..limit.min(7)], "{limit} of {pages:?}");
                    let backward = select_lines(LogDirection::Backward, limit, pages.iter().copied());
                    let want: Vec<_> = all.iter().rev().take(limit).cloned().collect();
                    assert_eq!(backward, want, "{limit} of {pages:?}, backward");
                }
            }
        }
    }

    #[test]
    fn candidates_with_equal_times_are_limited() {
        let budget = EvalBudget::new(usize::MAX, &|| false);
        for (order, want) in [(LogDirection::Forward, ["0", "1"]), (LogDirection::Backward, ["29999", "29998"])] {
            let mut best = TopLines::new(2, order, &budget);
            let mut page = LogPage::new(Labels::empty());
            (0..30_000).for_each(|at| page.push(1, &at.to_string(), Labels::empty()));
            let mut row = PipelineRow::new(&[]);
            for at in 0..page.len() {
                row.load(&page, at);
                best.push(&row, &page, at).expect("fits");
                assert!(best.count <= MAX_CANDIDATES_PER_TIME && best.positions.len() == best.count);
            }
            let lines: Vec<String> = best.into_lines().into_iter().map(|line| line.entry.line).collect();
            assert_eq!(lines, want);
        }
    }
}
