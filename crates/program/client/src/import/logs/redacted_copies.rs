//! Finds the stored copies of lines that an import has redacted.
//!
//! Ouro can have such a line from before the rules, from an earlier import, or from a push. A distributor moves it by a
//! hash of the push's own notation, which the source does not keep. So copies are counted: a stored line stands for one
//! wanted line with its content and nearly its time.

use crate::export::logs::MILLISECOND_NS;
use crate::source_lines::{ReturnedLine, normalize_text};
use log_stages::shift_range_nanos;
use model::TimeRange;
use std::collections::{BTreeMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

/// A distributor doubles the range of a shift whenever an equal line has taken the time. This allows for six times.
const CROWDED_SHIFT_FACTOR: i64 = 64;

pub struct RedactedCopies<'l> {
    /// Each redacted line with its original, in the order of time.
    wanted: Vec<(&'l ReturnedLine, &'l ReturnedLine)>,
    /// The hashes of texts with the milliseconds in which they can be copies.
    places: HashSet<(u64, i64)>,
    /// Possible copies, by the hash of the text, the time, the id, and the id with the level.
    stored: BTreeMap<(u64, i64, u128, u128), ReturnedLine>,
    pub has_met_originals: bool,
}

/// Returns the times at which Ouro can have a line.
pub fn times_of_copies(line: &ReturnedLine) -> TimeRange {
    let mut times = match &line.original {
        None => TimeRange::EMPTY,
        Some(original) if original.time == line.time => times_after_shift(original.time, 1),
        // The import has moved it, so there are equal lines.
        Some(original) => times_after_shift(original.time, CROWDED_SHIFT_FACTOR),
    };
    times.include(line.time);
    times
}

fn times_after_shift(time: i64, factor: i64) -> TimeRange {
    TimeRange::new(time, time + factor * shift_range_nanos(time) - 1)
}

fn hash_text(line: &ReturnedLine) -> u64 {
    xxh3_64(normalize_text(&line.text).as_bytes())
}

impl<'l> RedactedCopies<'l> {
    pub fn new(lines: &'l [ReturnedLine]) -> RedactedCopies<'l> {
        let mut wanted = Vec::from_iter(lines.iter().filter_map(|line| Some((line, line.original.as_deref()?))));
        wanted.sort_by_key(|(line, original)| (original.time, line.time != original.time));

        let mut places = HashSet::new();
        for (line, original) in &wanted {
            let TimeRange { min, max } = times_of_copies(line);
            let text = hash_text(line);
            places.extend((min / MILLISECOND_NS..=max / MILLISECOND_NS).map(|millisecond| (text, millisecond)));
            places.insert((hash_text(original), original.time / MILLISECOND_NS));
        }
        RedactedCopies { wanted, places, stored: BTreeMap::new(), has_met_originals: false }
    }

    pub fn add_stored(&mut self, line: &ReturnedLine) {
        if self.wanted.is_empty() {
            return;
        }
        let text = hash_text(line);
        if self.places.contains(&(text, line.time / MILLISECOND_NS)) {
            self.stored.insert((text, line.time, line.id(), line.id_with_level()), line.clone());
        }
    }

    /// Assigns the surest copies first, so that no line takes the copy of another.
    pub fn take_missing_ids(&mut self) -> HashSet<u128> {
        let mut missing = std::mem::take(&mut self.wanted);
        let wanted_count = missing.len();
        missing.retain(|(_, original)| !self.take_equal(original));
        self.has_met_originals = missing.len() < wanted_count;

        missing.retain(|(line, _)| !self.take_equal(line));
        missing.retain(|(line, original)| !self.take_moved(line, times_after_shift(original.time, 1)));
        missing.retain(|(_, original)| !self.take_variant(original, TimeRange::new(original.time, original.time)));
        missing.retain(|(line, _)| !self.take_variant(line, times_of_copies(line)));
        missing.iter().map(|(line, _)| line.id()).collect()
    }

    fn take_equal(&mut self, line: &ReturnedLine) -> bool {
        let text = hash_text(line);
        let id = line.id();
        let keys = (text, line.time, id, 0)..=(text, line.time, id, u128::MAX);
        self.stored.extract_if(keys, |_, _| true).next().is_some()
    }

    fn take_moved(&mut self, line: &ReturnedLine, times: TimeRange) -> bool {
        self.take_first(line, times, |stored| stored.stream == line.stream && stored.metadata == line.metadata)
    }

    fn take_variant(&mut self, line: &ReturnedLine, times: TimeRange) -> bool {
        self.take_first(line, times, |stored| stored.is_variant_of(line))
    }

    fn take_first(&mut self, line: &ReturnedLine, times: TimeRange, is_copy: impl Fn(&ReturnedLine) -> bool) -> bool {
        let text = hash_text(line);
        let keys = (text, times.min, 0, 0)..=(text, times.max, u128::MAX, u128::MAX);
        self.stored.extract_if(keys, |_, stored| is_copy(stored)).next().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::logs::redaction::redact_numbers;

    #[test]
    fn a_stored_line_stands_for_one_redacted_line() {
        let one = &["a=b||x1"][..];
        let two = &["a=b||x1", "a=b||x2"][..];
        for (wanted, stored, missing) in [
            (two, &[(0, "a=b||x*"), (1, "a=b||x*")][..], 0),
            (two, &[(0, "a=b||x1"), (0, "a=b|c=d|x2")], 0),
            (two, &[(0, "a=b||x1"), (0, "a=b||x*")], 0),
            (two, &[(700, "a=b||x*"), (1_500_000, "a=b||x*")], 0),
            (two, &[(700, "a=b||x*"), (700, "a=b||x*")], 1),
            (one, &[(999_999, "a=b|c=d|x*")], 0),
            (one, &[(1_000_000, "a=b||x*"), (0, "a=c||x*"), (0, "a=b||x2")], 1),
        ] {
            let lines = redact_numbers(0, wanted);
            let mut copies = RedactedCopies::new(&lines);
            for (time, line) in stored {
                copies.add_stored(&ReturnedLine { time: *time, ..ReturnedLine::parse(line) });
            }
            assert_eq!(copies.take_missing_ids().len(), missing, "{wanted:?} in {stored:?}");
        }
    }
}
