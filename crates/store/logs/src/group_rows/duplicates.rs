//! Removes duplicate rows from a row group: those with the time, line and metadata of an earlier row of their stream.
//! Agents send duplicates after a restart, when they resume from their last saved position.

use super::{GroupRows, LogRow};
use hashbrown::HashSet;
use std::ops::Range;

/// Up to this many rows of one time are compared directly; larger sets are compared by hash.
const MAX_COMPARED: usize = 8;

/// The last rows of a row group that share one stream and time. The next row group may continue with the same time.
pub struct LastRows {
    time: i64,
    lines: HashSet<u128>,
}

impl GroupRows {
    /// Drops duplicates and returns how many there were. `before` has the last rows of the previous row group, if they
    /// belong to the stream of the first row.
    pub fn drop_duplicates(&mut self, before: Option<&LastRows>) -> usize {
        let mut duplicates = Vec::new();
        if let (Some(before), Some(run)) = (before, self.runs.first()) {
            let own = &self.rows[..run.rows as usize];
            let same = own.iter().take_while(|row| row.time == before.time).enumerate();
            duplicates.extend(same.filter(|(_, row)| before.lines.contains(&self.row_hash(row))).map(|(at, _)| at));
        }
        let mut start = 0;
        for run in &self.runs {
            let end = start + run.rows as usize;
            for same in equal_time_ranges(&self.rows, start..end) {
                self.find_duplicates(same, &mut duplicates);
            }
            start = end;
        }
        if !duplicates.is_empty() {
            duplicates.sort_unstable();
            duplicates.dedup();
            self.remove_rows(&duplicates);
        }
        duplicates.len()
    }

    /// Returns the rows of the last time, for the next row group. `before` is the same as for `drop_duplicates`.
    pub fn last_rows(&self, before: Option<&LastRows>) -> Option<LastRows> {
        let time = self.rows.last()?.time;
        let run = self.runs.last()?;
        let own = self.rows.iter().rev().take(run.rows as usize).take_while(|row| row.time == time);
        let mut lines: HashSet<u128> = own.map(|row| self.row_hash(row)).collect();
        let is_one_time = self.runs.len() == 1 && self.rows[0].time == time;
        let before = before.filter(|before| is_one_time && before.time == time);
        lines.extend(before.into_iter().flat_map(|before| &before.lines));
        Some(LastRows { time, lines })
    }

    /// Adds the positions of duplicates among rows of one stream and time.
    fn find_duplicates(&self, same: Range<usize>, duplicates: &mut Vec<usize>) {
        let rows = &self.rows[same.clone()];
        if rows.len() <= MAX_COMPARED {
            let is_same = |a: &LogRow, b: &LogRow| self.line(a) == self.line(b) && self.metadata(a) == self.metadata(b);
            let is_duplicate = |at: &usize| rows[..*at].iter().any(|earlier| is_same(earlier, &rows[*at]));
            duplicates.extend((1..rows.len()).filter(is_duplicate).map(|at| same.start + at));
            return;
        }
        let mut lines = HashSet::with_capacity(rows.len());
        duplicates.extend(same.filter(|at| !lines.insert(self.row_hash(&self.rows[*at]))));
    }

    /// Removes the rows at these positions, which are sorted. The run times stay valid, since one row of each time
    /// remains.
    fn remove_rows(&mut self, positions: &[usize]) {
        let mut next = positions;
        let mut start = 0;
        for run in &mut self.runs {
            let end = start + run.rows as usize;
            let own = next.partition_point(|position| *position < end);
            run.rows -= own as u32;
            (next, start) = (&next[own..], end);
        }
        self.runs.retain(|run| run.rows > 0);
        let mut next = positions;
        let mut at = 0;
        self.rows.retain(|_| {
            let is_removed = next.first() == Some(&at);
            next = &next[usize::from(is_removed)..];
            at += 1;
            !is_removed
        });
    }
}

/// Returns the ranges of consecutive rows with equal times.
fn equal_time_ranges(rows: &[LogRow], run: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let mut at = run.start;
    std::iter::from_fn(move || {
        while at + 1 < run.end {
            if rows[at].time != rows[at + 1].time {
                at += 1;
                continue;
            }
            let start = at;
            at += rows[start..run.end].iter().take_while(|row| row.time == rows[start].time).count();
            return Some(start..at);
        }
        None
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, LogPage};

    /// Rows of several streams, each sorted by time.
    fn rows(streams: &[&[(i64, &str)]]) -> GroupRows {
        let mut rows = GroupRows::default();
        for (stream, own) in (0..).zip(streams) {
            let mut page = LogPage::new(Labels::empty());
            for (time, line) in *own {
                // The part after a slash is metadata.
                let (line, id) = line.split_once('/').unwrap_or((line, ""));
                page.push(*time, line, Labels::from_pairs([("id", id)]));
            }
            rows.append_page(stream, &page, 0..page.len(), usize::MAX, usize::MAX);
        }
        rows
    }

    fn remaining_rows(rows: &GroupRows) -> Vec<(i64, String)> {
        let text = |row: &LogRow| String::from_utf8_lossy(rows.line(row)).into_owned();
        rows.rows.iter().map(|row| (row.time, text(row))).collect()
    }

    #[test]
    fn duplicates_are_dropped_except_the_first() {
        let check = |streams: &[&[(i64, &str)]], want: &[(i64, &str)], runs: &[u32]| {
            let mut rows = rows(streams);
            rows.drop_duplicates(None);
            assert_eq!(remaining_rows(&rows), want.iter().map(|(t, l)| (*t, (*l).to_owned())).collect::<Vec<_>>());
            assert_eq!(rows.runs.iter().map(|run| run.rows).collect::<Vec<_>>(), runs);
        };
        check(&[&[(1, "a"), (2, "a"), (2, "b")]], &[(1, "a"), (2, "a"), (2, "b")], &[3]);
        check(&[&[(1, "b"), (1, "a"), (1, "b"), (2, "b")]], &[(1, "b"), (1, "a"), (2, "b")], &[3]);
        check(&[&[(1, "a/1"), (1, "a/2"), (1, "a/1"), (1, "a")]], &[(1, "a"), (1, "a"), (1, "a")], &[3]);
        check(&[&[(1, "a"), (1, "a")], &[(1, "a")]], &[(1, "a"), (1, "a")], &[1, 1]);
        let many: Vec<(i64, &str)> = (0..30).map(|at| (7, ["a", "b", "c"][at % 3])).collect();
        check(&[&many], &[(7, "a"), (7, "b"), (7, "c")], &[3]);
    }

    #[test]
    fn duplicates_of_the_previous_row_group_are_dropped() {
        let before = rows(&[&[(1, "x"), (2, "a"), (2, "b")]]).last_rows(None);
        let mut next = rows(&[&[(2, "b"), (2, "c"), (3, "a")], &[(2, "b")]]);
        next.drop_duplicates(before.as_ref());
        assert_eq!(remaining_rows(&next), [(2, "c"), (3, "a"), (2, "b")].map(|(time, line)| (time, line.to_owned())));
        let mut all = rows(&[&[(2, "a")], &[(2, "a")]]);
        all.drop_duplicates(before.as_ref());
        assert_eq!((remaining_rows(&all).len(), all.runs.len(), all.runs[0].stream), (1, 1, 1));
        let still = rows(&[&[(2, "c")]]).last_rows(before.as_ref());
        let mut next = rows(&[&[(2, "a"), (2, "c"), (2, "d")]]);
        next.drop_duplicates(still.as_ref());
        assert_eq!(remaining_rows(&next), [(2, "d".to_owned())]);
    }
}
