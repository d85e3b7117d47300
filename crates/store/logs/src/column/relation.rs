//! Finds columns of numbers that can be derived from others: the sum or difference of two, a copy, or the row's time
//! plus an offset.
//!
//! A relation has up to two terms. Its residuals are stored as the column, which is constant if the relation is exact.
//! A term is never derived itself.

use crate::error::LogStoreError;
use encoding::cursor::ByteCursor;
use encoding::varint;
use std::cell::OnceCell;

/// What a number is derived from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelationTerm {
    pub negative: bool,
    pub source: TermSource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermSource {
    /// The row's time in whole units of 1, 10^3, 10^6 or 10^9 nanoseconds, by index.
    Time(u8),
    /// A number of a column: twice the column, plus one for its second number.
    Number(u32),
}

/// Nanoseconds in the units of `TermSource::Time`.
pub const TIME_UNITS: [i64; 4] = [1, 1_000, 1_000_000, 1_000_000_000];

/// Converts nanoseconds to one of [`TIME_UNITS`].
pub fn to_unit(mut times: Vec<i64>, unit: u8) -> Vec<i64> {
    // Division by a constant is many times faster.
    fn divide_by<const BY: i64>(times: &mut [i64]) {
        times.iter_mut().for_each(|time| *time = time.div_euclid(BY));
    }
    match unit {
        1 => divide_by::<{ TIME_UNITS[1] }>(&mut times),
        2 => divide_by::<{ TIME_UNITS[2] }>(&mut times),
        3 => divide_by::<{ TIME_UNITS[3] }>(&mut times),
        _ => {}
    }
    times
}

#[derive(Debug, PartialEq)]
pub struct NumberRelation {
    pub terms: Vec<RelationTerm>,
    /// Only one if the relation is exact.
    pub residuals: Vec<i64>,
}

/// Numbers that may be part of a relation.
pub struct RelationCandidate<'a> {
    /// Twice the column, plus one for its second number.
    pub number: u32,
    pub values: &'a [i64],
    /// Candidates with equal alignment have values in the same rows.
    pub alignment: u32,
    /// Nanoseconds in one unit, for times.
    pub unit: Option<i64>,
}

/// With fewer values, a relation saves nothing.
const MIN_RELATED_VALUES: usize = 16;
const SAMPLED_VALUES: usize = 16;
/// The size of a column is estimated from this many values.
const MAX_ESTIMATED_VALUES: usize = 256;
/// Maximum number of candidates per alignment. The search tries all pairs of them.
const MAX_CANDIDATES: usize = 48;

/// Finds relations for as many candidates as possible, the largest columns first. `times` returns the row times of an
/// alignment.
pub fn find_relations(
    candidates: &[RelationCandidate<'_>],
    mut times: impl FnMut(u32) -> Vec<i64>,
) -> Vec<(u32, NumberRelation)> {
    let mut found = Vec::new();
    let mut alignments: Vec<u32> = candidates.iter().map(|c| c.alignment).collect();
    alignments.sort_unstable();
    alignments.dedup();
    for alignment in alignments {
        let mut members: Vec<(&RelationCandidate<'_>, u64)> = candidates
            .iter()
            .filter(|c| c.alignment == alignment && c.values.len() >= MIN_RELATED_VALUES)
            .map(|c| (c, estimate_bits(c.values)))
            .filter(|(_, cost)| *cost > 0)
            .collect();
        members.sort_by_key(|(candidate, cost)| (candidate.unit.is_none(), std::cmp::Reverse(*cost)));
        members.truncate(MAX_CANDIDATES);
        if !members.is_empty() {
            let times = times(alignment);
            find_aligned(&members.iter().map(|(c, _)| *c).collect::<Vec<_>>(), &times, &mut found);
        }
    }
    found
}

/// Estimates how many bits the values of a column take together. 0 for a constant column.
fn estimate_bits(values: &[i64]) -> u64 {
    let step = values.len().div_ceil(MAX_ESTIMATED_VALUES) | 1;
    let sample = values.iter().copied().step_by(step);
    let min = sample.clone().min().unwrap_or(0);
    let bits: u64 = sample.map(|value| u64::from(64 - (value.wrapping_sub(min) as u64).leading_zeros())).sum();
    (bits * step as u64).max(values.iter().any(|value| *value != min).into())
}

fn find_aligned(members: &[&RelationCandidate<'_>], times: &[i64], found: &mut Vec<(u32, NumberRelation)>) {
    let len = members[0].values.len();
    if times.len() != len || members.iter().any(|m| m.values.len() != len) {
        return;
    }
    let positions: Vec<usize> = (0..SAMPLED_VALUES).map(|n| n * (len - 1) / (SAMPLED_VALUES - 1)).collect();
    let sample = |values: &[i64]| -> [i64; SAMPLED_VALUES] { std::array::from_fn(|n| values[positions[n]]) };
    let mut samples: Vec<[i64; SAMPLED_VALUES]> = members.iter().map(|m| sample(m.values)).collect();
    samples.extend(TIME_UNITS.map(|unit| sample(times).map(|time| time.div_euclid(unit))));
    let in_units: [OnceCell<Vec<i64>>; TIME_UNITS.len()] = Default::default();
    let values = |at: usize| match at.checked_sub(members.len()) {
        None => members[at].values,
        Some(0) => times,
        Some(unit) => in_units[unit].get_or_init(|| to_unit(times.to_vec(), unit as u8)),
    };
    let source = |at: usize| match at.checked_sub(members.len()) {
        Some(unit) => TermSource::Time(unit as u8),
        None => TermSource::Number(members[at].number),
    };
    let mut derived = vec![false; members.len()];
    let mut used = vec![false; members.len()];
    for target in 0..members.len() {
        if used[target] {
            continue;
        }
        let is_free = |at: usize| at != target && (at >= members.len() || !derived[at]);
        // Try the row's time first, so that other columns stay free to be derived.
        let sources = (members.len()..samples.len()).chain(0..members.len());
        let sources: Vec<usize> = sources.filter(|at| is_free(*at)).collect();
        let exact =
            search_terms(&samples, target, &sources, |terms| subtract_terms(values(target), terms, &values, true));
        let from_row_time = || {
            // Times in a line are usually close to the time of the row.
            let unit = TIME_UNITS.iter().position(|unit| Some(*unit) == members[target].unit)?;
            let terms = vec![(members.len() + unit, false)];
            let residuals = subtract_terms(values(target), &terms, &values, false)?;
            (estimate_bits(&residuals) < estimate_bits(values(target))).then_some((terms, residuals))
        };
        let Some((terms, residuals)) = exact.or_else(from_row_time) else { continue };
        derived[target] = true;
        for (at, _) in &terms {
            if let Some(used) = used.get_mut(*at) {
                *used = true;
            }
        }
        let terms = terms.into_iter().map(|(at, negative)| RelationTerm { negative, source: source(at) }).collect();
        found.push((members[target].number, NumberRelation { terms, residuals }));
    }
}

type CandidateTerms = Vec<(usize, bool)>;

/// Tries one source, then two, on the samples. `verify` checks a match on all values.
fn search_terms(
    samples: &[[i64; SAMPLED_VALUES]],
    target: usize,
    sources: &[usize],
    verify: impl Fn(&CandidateTerms) -> Option<Vec<i64>>,
) -> Option<(CandidateTerms, Vec<i64>)> {
    let want = &samples[target];
    let fits = |sum: &dyn Fn(usize) -> i64| {
        let first = want[0].wrapping_sub(sum(0));
        (1..SAMPLED_VALUES).all(|n| want[n].wrapping_sub(sum(n)) == first)
    };
    for a in sources {
        for negative in [false, true] {
            let sum = |n: usize| with_sign(samples[*a][n], negative);
            if fits(&sum) {
                let terms = vec![(*a, negative)];
                if let Some(rest) = verify(&terms) {
                    return Some((terms, rest));
                }
            }
        }
    }
    for (position, a) in sources.iter().enumerate() {
        for b in &sources[position + 1..] {
            for (minus_a, minus_b) in [(false, false), (false, true), (true, false)] {
                let sum =
                    |n: usize| with_sign(samples[*a][n], minus_a).wrapping_add(with_sign(samples[*b][n], minus_b));
                if fits(&sum) {
                    let terms = vec![(*a, minus_a), (*b, minus_b)];
                    if let Some(rest) = verify(&terms) {
                        return Some((terms, rest));
                    }
                }
            }
        }
    }
    None
}

fn with_sign(value: i64, negative: bool) -> i64 {
    if negative { value.wrapping_neg() } else { value }
}

/// Subtracts the terms. Returns `None` if the result should be constant and is not.
fn subtract_terms<'a>(
    target: &[i64],
    terms: &CandidateTerms,
    values: &impl Fn(usize) -> &'a [i64],
    constant: bool,
) -> Option<Vec<i64>> {
    let mut residuals = target.to_vec();
    for (at, negative) in terms {
        residuals
            .iter_mut()
            .zip(values(*at))
            .for_each(|(residual, value)| *residual = residual.wrapping_sub(with_sign(*value, *negative)));
    }
    if constant {
        residuals.iter().all(|value| *value == residuals[0]).then(|| vec![residuals[0]])
    } else {
        Some(residuals)
    }
}

/// Appends the count, then `2 * source + sign` for each term. Sources 0 to 3 are times.
pub fn put_terms(terms: &[RelationTerm], out: &mut Vec<u8>) {
    varint::put_varint(out, terms.len() as u64);
    for term in terms {
        let source = match term.source {
            TermSource::Time(unit) => u64::from(unit),
            TermSource::Number(number) => u64::from(number) + TIME_UNITS.len() as u64,
        };
        varint::put_varint(out, source << 1 | u64::from(term.negative));
    }
}

pub fn read_terms(cursor: &mut ByteCursor<'_>) -> Result<Vec<RelationTerm>, LogStoreError> {
    let count = cursor.read_at_most(2)?;
    let terms = (0..count).map(|_| {
        let code = cursor.read_at_most(u32::MAX as usize)? as u32;
        let source = match (code >> 1).checked_sub(TIME_UNITS.len() as u32) {
            None => TermSource::Time((code >> 1) as u8),
            Some(number) => TermSource::Number(number),
        };
        Ok(RelationTerm { negative: code & 1 == 1, source })
    });
    terms.collect()
}

/// Adds or subtracts the values of a term.
pub fn add_term(sum: &mut [i64], values: impl Iterator<Item = i64>, negative: bool) {
    sum.iter_mut().zip(values).for_each(|(sum, value)| *sum = sum.wrapping_add(with_sign(value, negative)));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(columns: &[(&[i64], Option<i64>)], times: &[i64], want: &[(u32, Vec<RelationTerm>)]) {
        let candidates: Vec<RelationCandidate<'_>> = columns
            .iter()
            .enumerate()
            .map(|(at, (values, unit))| RelationCandidate { number: at as u32 * 2, values, alignment: 0, unit: *unit })
            .collect();
        let found = find_relations(&candidates, |_| times.to_vec());
        let found: Vec<(u32, Vec<RelationTerm>)> = found.into_iter().map(|(number, r)| (number, r.terms)).collect();
        assert_eq!(found, want);
    }

    #[test]
    fn sums_copies_and_times_are_found() {
        let random = |seed: u64| -> Vec<i64> {
            (1..200u64).map(|n| (n.wrapping_mul(seed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40) as i64).collect()
        };
        let a = random(3);
        let b = random(5);
        let times = random(7);
        let sum: Vec<i64> = a.iter().zip(&b).map(|(a, b)| a + b + 7).collect();
        let late: Vec<i64> = times.iter().zip(&a).map(|(t, a)| t - a).collect();
        let millis: Vec<i64> = times.iter().map(|t| t.div_euclid(1000) + 1).collect();
        let plus = |number| RelationTerm { negative: false, source: TermSource::Number(number) };
        let time = |unit| RelationTerm { negative: false, source: TermSource::Time(unit) };
        check(&[(&a, None), (&b, None)], &times, &[]);
        check(&[(&a, None), (&b, None), (&sum, None)], &times, &[(4, vec![plus(2), plus(0)])]);
        check(&[(&b, None), (&b, None)], &times, &[(0, vec![plus(2)])]);
        check(&[(&millis, Some(1000))], &times, &[(0, vec![time(1)])]);
        let minus = RelationTerm { negative: true, source: TermSource::Number(0) };
        check(&[(&a, None), (&late, Some(1))], &times, &[(2, vec![time(0), minus])]);
        check(&[(&[7; 199], None), (&[7; 199], None)], &times, &[]);
    }

    #[test]
    fn terms_round_trip() {
        let terms = vec![
            RelationTerm { negative: true, source: TermSource::Time(3) },
            RelationTerm { negative: false, source: TermSource::Number(77) },
        ];
        let mut out = Vec::new();
        put_terms(&terms, &mut out);
        assert_eq!(read_terms(&mut ByteCursor::new(&out)).ok(), Some(terms));
        assert!(read_terms(&mut ByteCursor::new(&[3, 0, 0, 0])).is_err());
    }
}
