//! Repeated rows are found with little memory and few reads, and readers leave them out.

use crate::merge::{LineTuple, flushed, lines, sorted};
use model::{ByteSize, TimeRange};
use ouro_logs::repeats::{ComparedPart, ComparisonControl, RunReadError, find_repeats, settle_parts, settle_readers};
use ouro_logs::{LineSelection, LogPartReader, RowGroupRange};
use proptest::prelude::*;
use std::cell::RefCell;
use std::collections::HashSet;

const HOUR: i64 = 3_600_000_000_000;

struct MeasuredComparison {
    working_bytes: usize,
    peak_bytes: usize,
}

impl ComparisonControl for MeasuredComparison {
    type Error = RunReadError;

    fn working_bytes(&self) -> usize {
        self.working_bytes
    }

    fn charge(&mut self, bytes: usize) -> Result<(), RunReadError> {
        self.peak_bytes = self.peak_bytes.max(bytes);
        Ok(())
    }

    fn check(&self) -> Result<(), RunReadError> {
        Ok(())
    }

    fn is_distinct(&self, _: u64) -> bool {
        false
    }

    fn remember_distinct(&self, _: u64) {}
}

fn line(time: i64, text: impl ToString) -> LineTuple {
    ("a".to_owned(), time, text.to_string(), String::new())
}

/// Returns the lines that stay in each part, and the most memory that was held.
fn compare(parts: &[Vec<Vec<LineTuple>>], working_bytes: usize) -> (Vec<Vec<LineTuple>>, usize) {
    let readers = parts.iter().filter_map(|batches| flushed(batches));
    let ranges = Vec::from_iter(readers.filter_map(|reader| RowGroupRange::select("", reader, &LineSelection::all())));
    let mut control = MeasuredComparison { working_bytes, peak_bytes: 0 };
    let repeats = find_repeats(&ranges, TimeRange::ALL, &mut control).expect("compares");
    let left =
        ranges.iter().zip(repeats).map(|(groups, repeats)| sorted(lines(&groups.reader.without_repeats(repeats))));
    (left.collect(), control.peak_bytes)
}

fn any_line() -> impl Strategy<Value = LineTuple> {
    let time = (0..3i64, 0..6i64).prop_map(|(hour, nanos)| hour * HOUR + nanos);
    ("[ab]", time, "[x-z]-{90}", "t?")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn the_first_copy_of_each_row_stays(
        parts in prop::collection::vec(prop::collection::vec(prop::collection::vec(any_line(), 1..40), 1..4), 1..5),
        working_bytes in prop_oneof![0..2000usize, Just(1 << 20)],
    ) {
        let mut seen = HashSet::new();
        for (sent, left) in parts.iter().zip(compare(&parts, working_bytes).0) {
            let new = sent.concat().into_iter().filter(|line| seen.insert(line.clone()));
            prop_assert_eq!(left, sorted(new.collect()));
        }
    }

    #[test]
    fn the_size_of_repeats_is_what_they_add_to_a_part(
        first in prop::collection::vec(any_line(), 1..80),
        second in prop::collection::vec(prop::collection::vec(any_line(), 1..40), 1..4),
    ) {
        let readers = [flushed(std::slice::from_ref(&first)), flushed(&second)].map(|reader| reader.expect("has lines"));
        let settled = settle_readers(&readers, ByteSize(3000)).expect("compares");
        let repeated_bytes = settled[1].measure_repeats().expect("reads");

        let together = flushed(&[[first, second.concat()].concat()]).expect("has lines");
        prop_assert_eq!(readers[0].raw_bytes() + readers[1].raw_bytes() - repeated_bytes, together.raw_bytes());
    }
}

#[test]
fn memory_does_not_grow_with_the_rows_at_shared_times() {
    for rows_per_time in [1, 50] {
        let peak = |rows: i64| {
            let part = |edge: i64| vec![Vec::from_iter((0..rows).map(|row| line(row / rows_per_time, row * 2 + edge)))];
            compare(&[part(0), part(1)], 16_000).1
        };
        assert!(peak(4400) < peak(1100) * 5 / 4);
    }
}

#[test]
fn a_late_line_is_compared_only_with_the_part_of_its_time() {
    let mut sent = Vec::from_iter((0..7).map(|hour| vec![line(hour * HOUR, "first"), line(hour * HOUR + 9, "last")]));
    sent[6].insert(0, line(9, "last"));
    let readers: Vec<LogPartReader> = sent.chunks(1).filter_map(flushed).collect();
    let parts = Vec::from_iter(sent.iter().enumerate().map(|(number, lines)| ComparedPart {
        name: number.to_string(),
        times: TimeRange::new(lines[0].1, lines[lines.len() - 1].1),
        is_wanted: number == 6,
    }));

    let opened = RefCell::new(String::new());
    let repeats = settle_parts(&parts, model::ByteSize::mib(4), &|name| {
        opened.borrow_mut().push_str(name);
        Ok(readers[name.parse::<usize>().expect("a number")].clone())
    });
    assert_eq!(opened.into_inner(), "60");
    assert_eq!(lines(&readers[6].without_repeats(repeats.expect("compares").remove(6))), sent[6][1..]);
}
