//! Numbers the groups of `by`. All threads share the numbers, so they agree on which groups are within the limit.

use crate::named_fields::NamedFields;
use crate::working_memory::WorkingMemory;
use crate::{FieldValue, SpanField, TraceqlResult, TraceqlValue};
use eval::EvalError;
use eval::budget::EvalBudget;
use hashbrown::{HashMap, HashSet};
use model::lock;
use spans::SpanTable;
use std::sync::{Mutex, PoisonError};

/// The group of rows whose own is beyond the limit.
pub(super) const NO_GROUP: u32 = u32::MAX;
/// Combinations of up to this many codes are looked up in an array.
const MAX_DENSE_COMBINATIONS: usize = 1 << 16;

/// What a code stands for: the code of the earlier fields, and the value of one more field.
type RefinedCode<'a> = (usize, FieldValue<'a>);

pub(super) struct GroupNumbers {
    max_groups: usize,
    known: Mutex<KnownGroups>,
}

#[derive(Default)]
struct KnownGroups {
    numbers: HashMap<Vec<TraceqlValue>, u32>,
    is_truncated: bool,
}

impl GroupNumbers {
    pub fn new(max_groups: usize) -> GroupNumbers {
        GroupNumbers { max_groups, known: Mutex::default() }
    }

    /// Returns the group of each row. Without fields, that is 0.
    pub fn groups_of(
        &self,
        table: &dyn SpanTable,
        fields: &[SpanField],
        named: &NamedFields<'_>,
        rows: &[u32],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<Vec<u32>> {
        let Some((first, others)) = fields.split_first() else { return Ok(vec![0; rows.len()]) };
        let (first_values, mut codes) = named.reader(table, first, budget)?.encode(rows);
        let mut code_count = first_values.len();
        let mut memory = WorkingMemory::new(budget);
        let mut refinements: Vec<Vec<RefinedCode<'_>>> = Vec::new();
        for field in others {
            let (values, field_codes) = named.reader(table, field, budget)?.encode(rows);
            let pairs = refine_codes(&mut codes, code_count, &field_codes, values.len());
            code_count = pairs.len();
            memory.charge::<RefinedCode<'_>>(code_count)?;
            refinements.push(pairs.into_iter().map(|(earlier, value)| (earlier, values[value])).collect());
        }
        let keys = (0..code_count).map(|code| group_key(code, &first_values, &refinements));
        let mut known = lock(&self.known);
        let numbers = keys.map(|key| known.number_of(key, self.max_groups, budget));
        let numbers: Vec<u32> = numbers.collect::<Result<_, _>>()?;
        drop(known);
        codes.iter_mut().for_each(|code| *code = numbers[*code as usize]);
        Ok(codes)
    }

    pub fn max_groups(&self) -> usize {
        self.max_groups
    }

    /// Returns the number of each key. Returns `None`, and adds no group, unless all are within the limit.
    pub fn add_all(&self, keys: &[&[TraceqlValue]], budget: &EvalBudget<'_>) -> Result<Option<Vec<u32>>, EvalError> {
        let mut known = lock(&self.known);
        let new_keys: HashSet<&[TraceqlValue]> =
            keys.iter().copied().filter(|key| !known.numbers.contains_key(*key)).collect();
        if known.numbers.len() + new_keys.len() > self.max_groups {
            return Ok(None);
        }
        let numbers = keys.iter().map(|key| known.number_of(key.to_vec(), self.max_groups, budget));
        numbers.collect::<Result<_, _>>().map(Some)
    }

    /// Returns the values and the number of each group, and whether groups were left out.
    pub fn finish(self) -> (HashMap<Vec<TraceqlValue>, u32>, bool) {
        let known = self.known.into_inner().unwrap_or_else(PoisonError::into_inner);
        (known.numbers, known.is_truncated)
    }
}

impl KnownGroups {
    fn number_of(
        &mut self,
        key: Vec<TraceqlValue>,
        max_groups: usize,
        budget: &EvalBudget<'_>,
    ) -> Result<u32, EvalError> {
        budget.check_cancelled()?;
        if let Some(number) = self.numbers.get(&key) {
            return Ok(*number);
        }
        if self.numbers.len() >= max_groups {
            self.is_truncated = true;
            return Ok(NO_GROUP);
        }
        let value_bytes = size_of_val(&key[..]) + key.iter().map(TraceqlValue::heap_bytes).sum::<usize>();
        budget.charge(2 * size_of::<(Vec<TraceqlValue>, u32)>() + value_bytes)?;
        let number = self.numbers.len() as u32;
        self.numbers.insert(key, number);
        Ok(number)
    }
}

/// Returns the values of all fields that a code of the last refinement stands for.
fn group_key(
    mut code: usize,
    first_values: &[FieldValue<'_>],
    refinements: &[Vec<RefinedCode<'_>>],
) -> Vec<TraceqlValue> {
    let mut key = Vec::with_capacity(1 + refinements.len());
    for refinement in refinements.iter().rev() {
        let (earlier, value) = refinement[code];
        key.push(value.to_value());
        code = earlier;
    }
    key.push(first_values[code].to_value());
    key.reverse();
    key
}

/// Replaces each code by one for its combination with another code. Returns the two codes of each combination.
fn refine_codes(codes: &mut [u32], code_count: usize, others: &[u32], other_count: usize) -> Vec<(usize, usize)> {
    let mut dense = vec![NO_GROUP; (code_count * other_count).min(MAX_DENSE_COMBINATIONS)];
    let mut sparse: HashMap<usize, u32> = HashMap::new();
    let mut pairs = Vec::new();
    for (code, other) in codes.iter_mut().zip(others) {
        let combination = *code as usize * other_count + *other as usize;
        let refined = dense.get_mut(combination).unwrap_or_else(|| sparse.entry(combination).or_insert(NO_GROUP));
        if *refined == NO_GROUP {
            *refined = pairs.len() as u32;
            pairs.push((*code as usize, *other as usize));
        }
        *code = *refined;
    }
    pairs
}
