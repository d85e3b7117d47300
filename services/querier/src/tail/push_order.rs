//! Keeps the pushes of a stream in order if they go to different shards.
//!
//! Shards do not answer at the same moment, so a round of questions can find a push and miss the one before it. That
//! one was acknowledged before the round ended, so the next complete round has it. Lines are therefore held until then.
//! Of the lines that are read meanwhile, those go with them that are not newer than the held lines of their stream.
//! All others need a further round.

use crate::tail::pending_lines::LineHold;
use model::{LogPage, MemoryReservation, QueryMemory};
use std::collections::HashMap;
use std::sync::Arc;

/// Lines are held for at most this many polls without a complete round. Each waits for a missing leader, so together
/// they outlast an election.
const MAX_INCOMPLETE_POLLS: u32 = 4;
/// What a stream takes in a hash map.
const BYTES_PER_STREAM: usize = 32;

pub struct PushOrder {
    /// The next complete round releases these.
    due: HeldLines,
    /// Read since the wait for that round began.
    later: HeldLines,
    /// Whether the rows of the current round can be from several shards.
    is_spread: bool,
    incomplete_polls: u32,
}

/// Dropping it releases the lines.
struct HeldLines {
    hold: LineHold,
    /// The time of the newest line, by [`logs::stream_key`].
    newest: HashMap<u64, i64>,
    memory: MemoryReservation,
}

impl HeldLines {
    fn new(account: &Arc<QueryMemory>) -> HeldLines {
        HeldLines { hold: LineHold::default(), newest: HashMap::new(), memory: MemoryReservation::new(account) }
    }

    /// Returns the lines, and leaves none.
    fn take(&mut self) -> HeldLines {
        let empty = HeldLines::new(self.memory.account());
        std::mem::replace(self, empty)
    }

    fn record_time(&mut self, stream: u64, time: i64) {
        if let Some(newest) = self.newest.get_mut(&stream) {
            *newest = time.max(*newest);
        } else if self.memory.add(BYTES_PER_STREAM).is_ok() {
            // A tail without memory loses the order of this stream, rather than its lines.
            self.newest.insert(stream, time);
        }
    }
}

impl PushOrder {
    pub fn new(account: &Arc<QueryMemory>) -> PushOrder {
        PushOrder {
            due: HeldLines::new(account),
            later: HeldLines::new(account),
            is_spread: false,
            incomplete_polls: 0,
        }
    }

    /// Whether lines wait for another round.
    pub fn is_holding(&self) -> bool {
        self.due.hold.has_lines() || self.later.hold.has_lines()
    }

    /// Must be called before the shards are asked.
    pub fn begin_round(&mut self) {
        if !self.due.hold.has_lines() {
            self.due = self.later.take();
        }
    }

    /// Must be called before the rows of a round are divided.
    pub fn set_spread(&mut self, is_spread: bool) {
        self.is_spread = is_spread;
    }

    /// Divides new rows by what their lines wait for.
    pub fn divide(&mut self, pages: Vec<LogPage>) -> Vec<(Vec<LogPage>, Option<LineHold>)> {
        if !self.is_spread && !self.is_holding() {
            return vec![(pages, None)];
        }

        let mut due = Vec::new();
        let mut later = Vec::new();
        for page in pages {
            let stream = logs::stream_key(page.labels.as_packed());
            let due_until = self.due.newest.get(&stream).copied();
            let is_due = |row: &usize| Some(page.times[*row]) <= due_until;
            let (due_rows, later_rows): (Vec<usize>, Vec<usize>) = (0..page.len()).partition(is_due);

            if let Some(newest) = later_rows.iter().map(|row| page.times[*row]).max() {
                self.later.record_time(stream, newest);
            }
            if due_rows.is_empty() {
                later.push(page);
            } else {
                due.push(page.select_rows(due_rows));
                later.push(page.select_rows(later_rows));
            }
        }
        vec![(due, Some(self.due.hold.clone())), (later, Some(self.later.hold.clone()))]
    }

    /// Must be called when a round has read all rows that each shard had when it was asked.
    pub fn complete_round(&mut self) {
        self.incomplete_polls = 0;
        self.due.take();
        if !self.is_spread {
            self.later.take();
        }
    }

    /// Must be called after a poll without a complete round. A tail does not wait long for one shard.
    pub fn end_incomplete_poll(&mut self) {
        self.incomplete_polls = self.incomplete_polls.saturating_add(1);
        if self.incomplete_polls >= MAX_INCOMPLETE_POLLS {
            self.due.take();
            self.later.take();
        }
    }
}

impl Drop for HeldLines {
    fn drop(&mut self) {
        self.hold.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, MemoryPool};

    #[derive(Clone, Copy, PartialEq)]
    enum RoundKind {
        Complete,
        Incomplete,
        /// Complete, and of a tenant with one shard.
        Single,
    }
    use RoundKind::{Complete, Incomplete, Single};

    /// Each round has the lines that it reads, and those that are released after it. A line is a letter for its stream
    /// and a digit for its time. An incomplete round ends its poll.
    #[track_caller]
    fn check(rounds: &[(RoundKind, &str, &str)]) {
        let mut order = PushOrder::new(&MemoryPool::unlimited().new_query());
        let mut waiting: Vec<(String, Option<LineHold>)> = Vec::new();
        for (number, &(kind, read, want)) in rounds.iter().enumerate() {
            order.begin_round();
            order.set_spread(kind != Single);
            for line in read.split_whitespace() {
                let mut page = LogPage::new(Labels::from_pairs([("app", &line[..1])]));
                page.push(line[1..].parse().expect("a time"), line, Labels::empty());
                let mut divided = order.divide(vec![page]).into_iter();
                let (_, hold) = divided.find(|(pages, _)| pages.iter().any(|page| !page.is_empty())).expect("the row");
                waiting.push((line.to_owned(), hold));
            }
            if kind == Incomplete {
                order.end_incomplete_poll();
            } else {
                order.complete_round();
            }

            let released = waiting.extract_if(.., |(_, hold)| hold.as_ref().is_none_or(LineHold::is_released));
            let mut released = Vec::from_iter(released.map(|(line, _)| line));
            released.sort();
            assert_eq!(released.join(" "), want, "round {number}");
        }
    }

    #[test]
    fn lines_wait_for_the_earlier_ones_of_their_stream() {
        check(&[(Complete, "a2", ""), (Complete, "a1 a4", "a1 a2"), (Complete, "a3", "a3 a4")]);
        // The time of one stream says nothing about another.
        check(&[(Complete, "a9", ""), (Complete, "b2", "a9"), (Complete, "b1", "b1 b2")]);
        check(&[(Incomplete, "a2", ""), (Incomplete, "a4", ""), (Complete, "a1", "a1 a2"), (Complete, "a3", "a3 a4")]);
    }

    #[test]
    fn lines_of_one_shard_do_not_wait() {
        check(&[(Single, "a1", "a1"), (Complete, "a3", ""), (Single, "a2 a4", "a2 a3 a4"), (Single, "a5", "a5")]);
    }

    #[test]
    fn a_missing_shard_delays_lines_only_once() {
        check(&[
            (Incomplete, "a1", ""),
            (Incomplete, "a2", ""),
            (Incomplete, "", ""),
            (Incomplete, "a3", "a1 a2 a3"),
            (Incomplete, "a4", "a4"),
            (Complete, "a6", ""),
            (Complete, "a5", "a5 a6"),
        ]);
    }
}
