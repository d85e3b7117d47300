//! Finds the numbers that can be derived from others in the same rows.

use super::{ColumnNumber, NumberRelation, RelationTerm, RowTimeUnit, TermSource, add_term, with_sign};
use std::cell::OnceCell;
use std::cmp::Reverse;

/// With fewer values, a relation saves nothing.
const MIN_RELATED_VALUES: usize = 16;
/// A relation is tried on this many rows before it is tried on all.
const SAMPLED_ROWS: usize = 16;
/// The size of a column is estimated from this many values.
const MAX_ESTIMATED_VALUES: usize = 256;
/// The search tries all pairs of this many candidates.
const MAX_CANDIDATES: usize = 48;

/// Numbers that may be part of a relation.
pub struct RelationCandidate<'a> {
    pub number: ColumnNumber,
    pub values: &'a [i64],
    /// Nanoseconds in one unit, if the values are times.
    pub unit_nanos: Option<i64>,
}

/// Finds relations for as many candidates as possible, the largest columns first. All candidates have one value in
/// each of the same rows, whose times `read_times` returns.
pub fn find_relations(
    candidates: Vec<RelationCandidate<'_>>,
    read_times: impl FnOnce() -> Vec<i64>,
) -> Vec<(ColumnNumber, NumberRelation)> {
    let mut candidates = rank_candidates(candidates);
    if candidates.is_empty() {
        return Vec::new();
    }
    let times = read_times();
    candidates.retain(|candidate| candidate.values.len() == times.len());
    if candidates.is_empty() {
        return Vec::new();
    }

    // The row's time is tried first, so that other columns stay free to be derived.
    let mut operands: Vec<TermOperand<'_>> =
        RowTimeUnit::ALL.iter().map(|unit| TermOperand::of_times(&times, *unit)).collect();
    operands.extend(candidates.iter().map(TermOperand::of_candidate));

    let mut found: Vec<(ColumnNumber, NumberRelation)> = Vec::new();
    for target in &candidates {
        let own_source = TermSource::Number(target.number);
        let is_term = found.iter().flat_map(|(_, relation)| &relation.terms).any(|term| term.source == own_source);
        if is_term {
            continue;
        }

        let usable: Vec<&TermOperand<'_>> =
            operands.iter().filter(|operand| !operand.is_in(target.number.column)).collect();
        if let Some(relation) = find_exact(target, &usable).or_else(|| find_near_row_time(target, &usable)) {
            found.push((target.number, relation));
            operands.retain(|operand| operand.source != own_source);
        }
    }
    found
}

/// Keeps the candidates that are worth a search: times first, then the largest.
fn rank_candidates(mut candidates: Vec<RelationCandidate<'_>>) -> Vec<RelationCandidate<'_>> {
    candidates.retain(|candidate| candidate.values.len() >= MIN_RELATED_VALUES && !is_constant(candidate.values));
    candidates.sort_by_cached_key(|own| (own.unit_nanos.is_none(), Reverse(estimate_bits(own.values))));
    candidates.truncate(MAX_CANDIDATES);
    candidates
}

/// The values that a term can stand for.
struct TermOperand<'a> {
    source: TermSource,
    /// Times are in nanoseconds here.
    stored: &'a [i64],
    /// Few row groups need all times in another unit.
    converted: OnceCell<Vec<i64>>,
    sample: [i64; SAMPLED_ROWS],
}

impl<'a> TermOperand<'a> {
    fn of_times(times: &'a [i64], unit: RowTimeUnit) -> TermOperand<'a> {
        let sample = take_sample(times).map(|time| time.div_euclid(unit.nanos()));
        TermOperand { source: TermSource::Time(unit), stored: times, converted: OnceCell::new(), sample }
    }

    fn of_candidate(candidate: &RelationCandidate<'a>) -> TermOperand<'a> {
        let source = TermSource::Number(candidate.number);
        TermOperand {
            source,
            stored: candidate.values,
            converted: OnceCell::new(),
            sample: take_sample(candidate.values),
        }
    }

    /// Readers up to 0.4.0 refuse a term from the derived number's own column, so none is written.
    fn is_in(&self, column: usize) -> bool {
        matches!(self.source, TermSource::Number(number) if number.column == column)
    }

    fn values(&self) -> &[i64] {
        match self.source {
            TermSource::Number(_) | TermSource::Time(RowTimeUnit::Nanos) => self.stored,
            TermSource::Time(unit) => self.converted.get_or_init(|| unit.convert(self.stored.to_vec())),
        }
    }
}

#[derive(Clone, Copy)]
struct SignedOperand<'a> {
    operand: &'a TermOperand<'a>,
    negative: bool,
}

/// Tries one term, then two, for a relation that leaves the same residual in all rows.
fn find_exact<'a>(target: &RelationCandidate<'_>, operands: &[&'a TermOperand<'a>]) -> Option<NumberRelation> {
    let sample = take_sample(target.values);
    for operand in operands {
        for negative in [false, true] {
            if let Some(relation) = try_exact(target, &sample, &[SignedOperand { operand, negative }]) {
                return Some(relation);
            }
        }
    }

    for (position, first) in operands.iter().enumerate() {
        for second in &operands[position + 1..] {
            for (is_first_negative, is_second_negative) in [(false, false), (false, true), (true, false)] {
                let terms = [
                    SignedOperand { operand: first, negative: is_first_negative },
                    SignedOperand { operand: second, negative: is_second_negative },
                ];
                if let Some(relation) = try_exact(target, &sample, &terms) {
                    return Some(relation);
                }
            }
        }
    }
    None
}

#[inline]
fn try_exact(
    target: &RelationCandidate<'_>,
    sample: &[i64; SAMPLED_ROWS],
    terms: &[SignedOperand<'_>],
) -> Option<NumberRelation> {
    let first_residual = sampled_residual(sample, terms, 0);
    if (1..SAMPLED_ROWS).any(|row| sampled_residual(sample, terms, row) != first_residual) {
        return None;
    }
    let NumberRelation { terms, residuals } = subtract_terms(target, terms);
    if is_constant(&residuals) { Some(NumberRelation { terms, residuals: vec![first_residual] }) } else { None }
}

fn sampled_residual(sample: &[i64; SAMPLED_ROWS], terms: &[SignedOperand<'_>], row: usize) -> i64 {
    let mut residual = sample[row];
    for term in terms {
        residual = residual.wrapping_sub(with_sign(term.operand.sample[row], term.negative));
    }
    residual
}

/// Times in a line are usually close to the time of the row.
fn find_near_row_time<'a>(target: &RelationCandidate<'_>, operands: &[&'a TermOperand<'a>]) -> Option<NumberRelation> {
    let unit = RowTimeUnit::ALL.into_iter().find(|unit| Some(unit.nanos()) == target.unit_nanos)?;
    let operand = operands.iter().find(|operand| operand.source == TermSource::Time(unit))?;
    let relation = subtract_terms(target, &[SignedOperand { operand, negative: false }]);
    if estimate_bits(&relation.residuals) < estimate_bits(target.values) { Some(relation) } else { None }
}

fn subtract_terms(target: &RelationCandidate<'_>, terms: &[SignedOperand<'_>]) -> NumberRelation {
    let mut relation = NumberRelation { terms: Vec::new(), residuals: target.values.to_vec() };
    for SignedOperand { operand, negative } in terms {
        add_term(&mut relation.residuals, operand.values(), !negative);
        relation.terms.push(RelationTerm { negative: *negative, source: operand.source });
    }
    relation
}

/// Takes evenly spaced values, with the first and the last.
fn take_sample(values: &[i64]) -> [i64; SAMPLED_ROWS] {
    std::array::from_fn(|taken| values[taken * (values.len() - 1) / (SAMPLED_ROWS - 1)])
}

fn is_constant(values: &[i64]) -> bool {
    values.iter().all(|value| *value == values[0])
}

/// Estimates how many bits the values of a column take together. 0 only for a constant column.
fn estimate_bits(values: &[i64]) -> u64 {
    let step = values.len().div_ceil(MAX_ESTIMATED_VALUES) | 1;
    let sample = values.iter().copied().step_by(step);
    let min = sample.clone().min().unwrap_or(0);
    let bits: u64 = sample.map(|value| u64::from(64 - (value.wrapping_sub(min) as u64).leading_zeros())).sum();
    (bits * step as u64).max(u64::from(!is_constant(values)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(column: usize, part: usize) -> ColumnNumber {
        ColumnNumber { column, part }
    }

    fn plus(source: TermSource) -> RelationTerm {
        RelationTerm { negative: false, source }
    }

    fn random(seed: u64) -> Vec<i64> {
        (1..200u64).map(|n| (n.wrapping_mul(seed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40) as i64).collect()
    }

    fn find_terms(candidates: Vec<RelationCandidate<'_>>, times: &[i64]) -> Vec<(usize, Vec<RelationTerm>)> {
        let found = find_relations(candidates, || times.to_vec());
        found.into_iter().map(|(number, relation)| (number.column, relation.terms)).collect()
    }

    fn check(columns: &[(&[i64], Option<i64>)], times: &[i64], want: &[(usize, Vec<RelationTerm>)]) {
        let mut candidates = Vec::new();
        for (column, (values, unit_nanos)) in columns.iter().enumerate() {
            candidates.push(RelationCandidate { number: number(column, 0), values, unit_nanos: *unit_nanos });
        }
        assert_eq!(find_terms(candidates, times), want);
    }

    #[test]
    fn sums_copies_and_times_are_found() {
        let a = random(3);
        let b = random(5);
        let times = random(7);
        let sum: Vec<i64> = a.iter().zip(&b).map(|(a, b)| a + b + 7).collect();
        let late: Vec<i64> = times.iter().zip(&a).map(|(t, a)| t - a).collect();
        let micros: Vec<i64> = times.iter().map(|t| t.div_euclid(1000) + 1).collect();
        let column = |column| plus(TermSource::Number(number(column, 0)));
        let time = |unit| plus(TermSource::Time(unit));
        check(&[(&a, None), (&b, None)], &times, &[]);
        check(&[(&a, None), (&b, None), (&sum, None)], &times, &[(2, vec![column(1), column(0)])]);
        check(&[(&b, None), (&b, None)], &times, &[(0, vec![column(1)])]);
        check(&[(&micros, Some(1000))], &times, &[(0, vec![time(RowTimeUnit::Micros)])]);
        let minus = RelationTerm { negative: true, ..column(0) };
        check(&[(&a, None), (&late, Some(1))], &times, &[(1, vec![time(RowTimeUnit::Nanos), minus])]);
        check(&[(&[7; 199], None), (&[7; 199], None)], &times, &[]);
    }

    #[test]
    fn no_number_is_derived_from_its_own_column() {
        let values = random(3);
        let both = [0, 1].map(|part| RelationCandidate { number: number(4, part), values: &values, unit_nanos: None });
        assert_eq!(find_terms(both.into(), &random(7)), []);
    }
}
