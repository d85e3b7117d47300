//! Keeps the lines of one pattern apart by the values behind its wildcards, where these are few: statuses, but no ids.

use crate::long_tail::{PatternSums, TitledSums};
use crate::value_meaning::{is_error_status, is_id};
use crate::variants::{MIN_WORD_VARIANTS, move_values};
use line_reading::{LinePattern, MaskedValues};

/// Of the values of all wildcards together.
const MAX_COMBINATIONS: usize = 16;
/// The same if a wildcard has many statuses or names. All statuses of errors fit.
const MAX_NAMED_COMBINATIONS: usize = 64;
const MAX_NAME_BYTES: usize = 64;

/// What a value looks like. A wildcard has the first form that one of its values has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ValueForm {
    /// Numbers, times and ids.
    Other,
    /// Such as `db17` and `ORA-00942`.
    Name,
    Status,
}

/// Sums for each combination of values. A wildcard's value is known in all combinations or in none.
///
/// A wildcard forgets its values once it has a line in which it is unknown, or [`MIN_WORD_VARIANTS`] values that are not
/// all statuses or names. If there are too many combinations, so does the one with the most values. Only that can
/// depend on the order of the lines.
#[derive(Debug, Clone)]
pub struct SumsByValues<S>(Vec<(MaskedValues, S)>);

impl<S> Default for SumsByValues<S> {
    fn default() -> Self {
        SumsByValues(Vec::new())
    }
}

impl<S: PatternSums> SumsByValues<S> {
    /// Returns the sums to which lines with these values are added. `values` is as in [`MaskedValues`].
    #[inline]
    pub fn get_or_insert_with(&mut self, values: &str, new_sums: impl FnOnce() -> S) -> &mut S {
        let at = match self.find(values) {
            Some(at) => at,
            None => self.insert(values, new_sums()),
        };
        &mut self.0[at].1
    }

    pub fn iter(&self) -> impl Iterator<Item = &(MaskedValues, S)> {
        self.0.iter()
    }

    pub fn sums_mut(&mut self) -> impl Iterator<Item = &mut S> {
        self.0.iter_mut().map(|(_, sums)| sums)
    }

    pub fn into_sorted(mut self) -> Vec<(MaskedValues, S)> {
        self.0.sort_unstable_by(|a, b| a.0.0.cmp(&b.0.0));
        self.0
    }

    #[inline]
    fn find(&self, values: &str) -> Option<usize> {
        self.0.iter().position(|(known, _)| known.0.is_empty() || *known.0 == *values || agrees(known, values))
    }

    /// Returns the position at which the sums are afterwards.
    #[inline(never)]
    fn insert(&mut self, values: &str, sums: S) -> usize {
        let new = MaskedValues(values.into());
        let Some((first, _)) = self.0.first() else {
            // Most patterns never get a second combination.
            self.0 = vec![(new, sums)];
            return 0;
        };

        let new = keep_places(&new, |place| !first.get(place).is_empty());
        let lacks_value = first.iter().enumerate().any(|(place, value)| !value.is_empty() && new.get(place).is_empty());
        self.0.push((new, sums));
        if !lacks_value && self.0.len() < MIN_WORD_VARIANTS {
            return self.0.len() - 1;
        }
        self.forget_varied_places();
        self.find(values).expect("forgetting values only widens a combination")
    }

    fn forget_varied_places(&mut self) {
        let count = self.0.iter().map(|(values, _)| values.iter().count()).max().unwrap_or(0);
        let mut places = Vec::from_iter((0..count).map(|place| self.describe_place(place)));
        loop {
            let has_forgotten = |values: &MaskedValues| {
                values.iter().zip(&places).any(|(value, place)| !value.is_empty() && place.is_none())
            };
            if self.0.iter().any(|(values, _)| has_forgotten(values)) {
                self.rewrite(|values| keep_places(values, |place| places[place].is_some()));
            }
            let has_names = places.iter().flatten().any(|(form, values)| *form > ValueForm::Other && *values > 1);
            if self.0.len() <= if has_names { MAX_NAMED_COMBINATIONS } else { MAX_COMBINATIONS } {
                return;
            }

            let rank = |place: &Option<(ValueForm, usize)>| {
                place.map(|(form, values)| (values > 1, form != ValueForm::Status, values))
            };
            let Some(most) = places.iter_mut().max_by_key(|place| rank(place)).filter(|most| most.is_some()) else {
                return;
            };
            *most = None;
        }
    }

    /// Returns the form and the number of a wildcard's values, or `None` if they are to be forgotten.
    fn describe_place(&self, place: usize) -> Option<(ValueForm, usize)> {
        let mut distinct = Vec::from_iter(self.0.iter().map(|(values, _)| values.get(place)));
        distinct.sort_unstable();
        distinct.dedup();
        let form = distinct.iter().map(|value| ValueForm::of(value)).min()?;
        let are_few = distinct.len() < MIN_WORD_VARIANTS || form > ValueForm::Other;
        if are_few && !distinct.contains(&"") { Some((form, distinct.len())) } else { None }
    }

    /// Changes each combination, and merges those that become equal.
    fn rewrite(&mut self, change: impl Fn(&MaskedValues) -> MaskedValues) {
        for (values, sums) in std::mem::take(&mut self.0) {
            let values = change(&values);
            match self.0.iter_mut().find(|(known, _)| *known == values) {
                Some((_, known)) => known.merge(&sums),
                None => self.0.push((values, sums)),
            }
        }
    }
}

impl<S: PatternSums + Clone> PatternSums for SumsByValues<S> {
    fn lines(&self) -> u64 {
        self.0.iter().map(|(_, sums)| sums.lines()).sum()
    }

    fn merge(&mut self, other: &Self) {
        for (values, sums) in &other.0 {
            match self.find(&values.0) {
                Some(at) => self.0[at].1.merge(sums),
                None => _ = self.insert(&values.0, sums.clone()),
            }
        }
    }
}

impl<S: PatternSums + Clone> TitledSums for SumsByValues<S> {
    fn generalize(&mut self, pattern: &LinePattern, general: &str) {
        if pattern.is_error() || self.0.iter().any(|(values, _)| !values.0.is_empty()) {
            self.rewrite(|values| move_values(&values.0, pattern, general));
        }
    }
}

impl ValueForm {
    fn of(value: &str) -> ValueForm {
        if is_error_status(value) {
            return ValueForm::Status;
        }
        let is_name = value.starts_with(char::is_alphabetic) && value.len() <= MAX_NAME_BYTES && !is_id(value);
        // Neighbouring values, such as those of a date, share a wildcard.
        if is_name && !value.contains(' ') { ValueForm::Name } else { ValueForm::Other }
    }
}

/// Whether a line has each of the known values.
fn agrees(known: &MaskedValues, values: &str) -> bool {
    // Values are short, so comparing bytes is faster than searching for line breaks.
    let mut others = values.as_bytes().split(|byte| *byte == b'\n');
    let mut own = known.0.as_bytes().split(|byte| *byte == b'\n');
    own.all(|own| others.next().unwrap_or_default() == own || own.is_empty())
}

fn keep_places(values: &MaskedValues, is_kept: impl Fn(usize) -> bool) -> MaskedValues {
    values.iter().enumerate().map(|(place, value)| if is_kept(place) { value } else { "" }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::prelude::*;

    #[derive(Clone)]
    struct Lines(u64);

    impl PatternSums for Lines {
        fn lines(&self) -> u64 {
            self.0
        }

        fn merge(&mut self, other: &Lines) {
            self.0 += other.0;
        }
    }

    fn count(lines: &[String]) -> SumsByValues<Lines> {
        let mut sums = SumsByValues::default();
        for values in lines {
            sums.get_or_insert_with(values, || Lines(0)).0 += 1;
        }
        sums
    }

    /// `values_of` gives those of each of 120 lines. They are counted in any order, and in two parts.
    fn check(values_of: fn(usize) -> String, want: &[(&str, u64)]) {
        let mut lines = Vec::from_iter((0..120).map(values_of));
        for seed in 0..30 {
            let mut random = StdRng::seed_from_u64(seed);
            lines.shuffle(&mut random);
            let (first, second) = lines.split_at(random.random_range(0..120));
            let mut sums = count(first);
            sums.merge(&count(second));

            let sorted = sums.into_sorted();
            assert_eq!(Vec::from_iter(sorted.iter().map(|(values, lines)| (&*values.0, lines.0))), want, "seed {seed}");
        }
    }

    #[test]
    fn many_statuses_and_names_stay_apart() {
        let statuses = Vec::from_iter((400..420).map(|status| format!("\n{status}\n")));
        let statuses = Vec::from_iter(statuses.iter().map(|values| (values.as_str(), 6)));
        check(|line| format!("{line}\n{}\n", 400 + line % 20), &statuses);
        check(|line| format!("web{}\n{}\n", line / 20, 400 + line % 20), &statuses);

        let hosts = Vec::from_iter((10..50).map(|host| format!("db{host}\n")));
        check(|line| format!("db{}\n", 10 + line % 40), &Vec::from_iter(hosts.iter().map(|host| (host.as_str(), 3))));
    }

    #[test]
    fn few_values_stay_apart_and_many_are_forgotten() {
        check(|line| format!("{line}\n{}\n", 401 + line % 2), &[("\n401\n", 60), ("\n402\n", 60)]);
        check(|line| format!("{}\n7\n", line % 12), &[("\n7\n", 120)]);
        check(|line| format!("{}\n{}\n", line % 2, line / 2 % 10), &[("0\n\n", 60), ("1\n\n", 60)]);
        check(|line| format!("id{line}\n"), &[("", 120)]);
        check(|line| if line == 5 { String::new() } else { format!("{}\n", line % 3) }, &[("", 120)]);
    }
}
