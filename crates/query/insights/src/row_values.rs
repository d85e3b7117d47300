//! What a row of a report says about the values behind its wildcards, and to which of them a mark is bound.
//!
//! A mark must not hide a 502 because its author saw a 401. It must also not end with the next id, duration or process.
//! So a wildcard tells *causes* apart only if its values are codes, or names that repeat.

use crate::by_values::SumsByValues;
use crate::headline::header_length;
use crate::long_tail::PatternSums;
use crate::value_meaning::{is_code, is_subject, may_be_cause};
use line_reading::{MaskedValues, WILDCARD};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

/// Values repeat if they have this many lines on average.
const MIN_LINES_PER_VALUE: u64 = 3;
/// A mark has up to 4 KiB, with its title and its combinations.
const MAX_MARKED_BYTES: usize = 800;
const MAX_HEADLINE_VALUES: usize = 4;
const MAX_HEADLINE_VALUE_BYTES: usize = 48;
/// The lines that have one combination of values.
#[derive(Debug, Clone, Default)]
pub struct ValueTally {
    /// By ascending steps, without the empty ones.
    counts: Vec<(usize, u64)>,
    /// Unix seconds.
    last_seen: i64,
}

impl ValueTally {
    pub fn add(&mut self, step: usize, count: u64, last_seen: i64) {
        self.last_seen = self.last_seen.max(last_seen);
        match self.counts.binary_search_by_key(&step, |(step, _)| *step) {
            Ok(at) => self.counts[at].1 += count,
            Err(at) => self.counts.insert(at, (step, count)),
        }
    }

    /// Carries the remainders from step to step, and rounds their sum up so that no value is lost.
    pub fn keep_share(&mut self, part: u64, whole: u64) {
        let mut remainder = u128::from(whole - 1);
        for (_, count) in &mut self.counts {
            remainder += u128::from(*count) * u128::from(part);
            *count = (remainder / u128::from(whole)) as u64;
            remainder %= u128::from(whole);
        }
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<(MaskedValues, ValueTally)>() + size_of_val(&*self.counts)
    }

    fn count_lines(&self, steps: &Range<usize>) -> u64 {
        self.counts.iter().filter(|(step, _)| steps.contains(step)).map(|(_, count)| count).sum()
    }
}

impl PatternSums for ValueTally {
    fn lines(&self) -> u64 {
        self.count_lines(&(0..usize::MAX))
    }

    fn merge(&mut self, other: &ValueTally) {
        for &(step, count) in &other.counts {
            self.add(step, count, other.last_seen);
        }
    }
}

/// The lines of a pattern that have the same cause.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PatternVariant {
    /// The values by which they differ from the other lines, as in `502`.
    pub text: String,
    pub count: u64,
    /// For a mark of only these lines; see [`ErrorMark::values`](crate::ErrorMark::values).
    pub values: Vec<Vec<String>>,
}

/// The lines of a row that have one combination of values.
pub struct ValueLines<'t> {
    pub values: &'t MaskedValues,
    pub count: u64,
    pub last_seen: i64,
}

pub struct ErrorRowValues<'t> {
    pub combinations: Vec<ValueLines<'t>>,
    /// One for each wildcard.
    places: Vec<PlaceValues<'t>>,
}

struct PlaceValues<'t> {
    /// Sorted. Empty if they are unknown or many.
    values: Vec<&'t str>,
    is_header: bool,
    is_cause: bool,
}

impl<'t> ErrorRowValues<'t> {
    /// Has the values of the lines in `steps`, or those of all lines if there are none.
    pub fn new(title: &str, by_values: &'t SumsByValues<ValueTally>, steps: &Range<usize>) -> ErrorRowValues<'t> {
        let mut combinations = Vec::from_iter(by_values.iter().map(|(values, tally)| ValueLines {
            values,
            count: tally.count_lines(steps),
            last_seen: tally.last_seen,
        }));
        let lines: u64 = combinations.iter().map(|one| one.count).sum();
        combinations.retain(|one| one.count > 0 || lines == 0);

        // A line can have `<_>` as a word of its own, and then its values are out of place.
        let wildcards = title.matches(WILDCARD).count();
        if wildcards == 0 || combinations.iter().any(|one| one.values.iter().count() != wildcards) {
            return ErrorRowValues { combinations, places: Vec::new() };
        }

        let header_end = header_length(title);
        let mut places = Vec::new();
        let mut marked_bytes = 0;
        for (place, (at, _)) in title.match_indices(WILDCARD).enumerate() {
            let mut values = Vec::from_iter(combinations.iter().map(|one| one.values.get(place)));
            values.retain(|value| !value.is_empty());
            values.sort_unstable();
            values.dedup();

            let before = &title[..at];
            let after = &title[at + WILDCARD.len()..];
            let are_codes = values.iter().all(|value| is_code(before, value, after));
            // A name right before the message is its subject.
            let are_subjects = matches!(title.get(at + WILDCARD.len()..header_end), Some(" " | ": "))
                && values.iter().all(|value| is_subject(value));
            let is_header = at < header_end && !are_codes && !are_subjects;
            let repeat = lines >= MIN_LINES_PER_VALUE * values.len() as u64
                && values.iter().all(|value| may_be_cause(before, value));
            let bytes: usize = values.iter().map(|value| value.len() + "\"\",".len()).sum();
            let is_cause =
                !values.is_empty() && !is_header && (are_codes || repeat) && marked_bytes + bytes <= MAX_MARKED_BYTES;
            if is_cause {
                marked_bytes += bytes;
            }
            places.push(PlaceValues { values, is_header, is_cause });
        }
        ErrorRowValues { combinations, places }
    }

    /// Those that all lines have.
    pub fn common(&self) -> MaskedValues {
        self.places.iter().map(|place| if let [only] = place.values[..] { only } else { "" }).collect()
    }

    /// Also has a few causes in place of their wildcard, as in `401 | 502`.
    pub fn common_and_causes(&self) -> MaskedValues {
        let mut texts = Vec::new();
        for PlaceValues { values, is_cause, .. } in &self.places {
            let text = values.join(" | ");
            let is_short = values.len() <= MAX_HEADLINE_VALUES && text.len() <= MAX_HEADLINE_VALUE_BYTES;
            texts.push(if values.len() == 1 || (*is_cause && is_short) { text } else { String::new() });
        }
        texts.iter().map(String::as_str).collect()
    }

    /// Returns the values of a mark that covers the whole row.
    pub fn list_causes(&self) -> Vec<Vec<String>> {
        self.select_causes(|_, place| place.values.iter().map(|value| (*value).to_owned()).collect())
    }

    /// Returns the [`ErrorMark::combinations`](crate::ErrorMark::combinations) that go with [`Self::list_causes`].
    pub fn list_combinations(&self) -> Vec<Vec<usize>> {
        let causes = self.list_causes();
        let seen = self.combinations.iter().filter_map(|lines| find_combination(&causes, lines.values));
        let seen = BTreeSet::from_iter(seen);
        let possible = causes.iter().fold(1, |count: usize, values| count.saturating_mul(values.len().max(1)));
        if seen.len() < possible { Vec::from_iter(seen) } else { Vec::new() }
    }

    /// Returns the values that only some lines have and that are no causes.
    pub fn list_rare_values(&self) -> Vec<String> {
        let varying = self.places.iter().filter(|place| !place.is_cause && !place.is_header && place.values.len() > 1);
        varying.flat_map(|place| &place.values).map(|value| (*value).to_owned()).collect()
    }

    /// Returns none if all lines have the same cause, and otherwise the most frequent first.
    pub fn list_variants(&self) -> Vec<PatternVariant> {
        let varying = self.places.iter().enumerate().filter(|(_, place)| place.is_cause && place.values.len() > 1);
        let varying = Vec::from_iter(varying.map(|(number, _)| number));
        if varying.is_empty() {
            return Vec::new();
        }

        let mut variants: Vec<PatternVariant> = Vec::new();
        for lines in &self.combinations {
            let values = self.causes_of(lines);
            if let Some(known) = variants.iter_mut().find(|known| known.values == values) {
                known.count += lines.count;
                continue;
            }
            let text = Vec::from_iter(varying.iter().map(|place| lines.values.get(*place))).join(", ");
            variants.push(PatternVariant { text, count: lines.count, values });
        }
        variants.sort_by(|a, b| (Reverse(a.count), &a.text).cmp(&(Reverse(b.count), &b.text)));
        variants
    }

    /// Returns the [`PatternVariant::values`] of the variant to which lines belong.
    pub fn causes_of(&self, lines: &ValueLines<'_>) -> Vec<Vec<String>> {
        self.select_causes(|number, _| vec![lines.values.get(number).to_owned()])
    }

    fn select_causes(&self, select: impl Fn(usize, &PlaceValues<'_>) -> Vec<String>) -> Vec<Vec<String>> {
        if !self.places.iter().any(|place| place.is_cause) {
            return Vec::new();
        }
        let places = self.places.iter().enumerate();
        places.map(|(number, place)| if place.is_cause { select(number, place) } else { Vec::new() }).collect()
    }
}

/// Returns the positions of a line's values in those lists of a mark that have several, or `None` if a list lacks one.
pub(crate) fn find_combination(marked: &[Vec<String>], values: &MaskedValues) -> Option<Vec<usize>> {
    let mut positions = Vec::new();
    for (place, listed) in marked.iter().enumerate().filter(|(_, listed)| !listed.is_empty()) {
        let position = listed.iter().position(|value| value == values.get(place))?;
        if listed.len() > 1 {
            positions.push(position);
        }
    }
    Some(positions)
}
