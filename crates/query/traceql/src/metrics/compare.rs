//! `compare`: how often each value of each attribute occurs in the selected spans, and in the others.

use super::MetricsOptions;
use super::series::StepSeries;
use crate::{FieldValue, Intrinsic, RowSet, SpanField, SpanFieldReader, SpanFilter, TraceqlResult, TraceqlValue};
use eval::EvalError;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use model::lock;
use spans::{NumberField, RowLevel, SpanTable};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// Further values of a field count only in its total. Frequent values are met long before this many are.
const MAX_VALUES_PER_FIELD: usize = 2_000;
/// Longer values, such as stack traces, count only in the total too.
const MAX_VALUE_BYTES: usize = 4_096;
const INTRINSICS: [Intrinsic; 6] = [
    Intrinsic::Name,
    Intrinsic::Kind,
    Intrinsic::Status,
    Intrinsic::StatusMessage,
    Intrinsic::ScopeName,
    Intrinsic::ScopeVersion,
];
/// The names of the sides: spans that are not selected, and those that are.
const SIDES: [&str; 2] = ["baseline", "selection"];

/// Numbers the values of all fields. All threads share it.
#[derive(Default)]
pub(super) struct ComparedValues(Mutex<ValueNumbers>);

#[derive(Default)]
struct ValueNumbers {
    /// For each field, the numbers of its values. Nil stands for all values that have none of their own.
    fields: HashMap<SpanField, HashMap<TraceqlValue, u32>>,
    count: u32,
}

pub(super) struct ComparedSpan {
    pub side: u8,
    pub step: u32,
    pub weight: f64,
}

/// The numbers of spans by value, side and step.
#[derive(Default)]
pub(super) struct ComparisonCounts(HashMap<(u32, u8, u32), f64>);

impl ComparisonCounts {
    pub fn merge(&mut self, other: ComparisonCounts) {
        other.0.into_iter().for_each(|(key, count)| *self.0.entry(key).or_default() += count);
    }
}

impl ComparedValues {
    /// Returns the position in [`SIDES`] of each row.
    pub fn sides_of(
        selection: &SpanFilter,
        window: Option<(i64, i64)>,
        table: &dyn SpanTable,
        rows: &[u32],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<Vec<u8>> {
        let starts = table.numbers(NumberField::Start)?;
        let is_in_window = |start: i64| window.is_none_or(|(after, until)| after < start && start <= until);
        let within =
            RowSet::from_rows(starts.len(), rows.iter().copied().filter(|row| is_in_window(starts[*row as usize])));
        let selected = selection.select_rows(table, &within, budget)?;
        Ok(rows.iter().map(|row| u8::from(selected.contains(*row))).collect())
    }

    pub fn add_rows(
        &self,
        counts: &mut ComparisonCounts,
        table: &dyn SpanTable,
        rows: &[u32],
        spans: &[ComparedSpan],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<()> {
        for field in compared_fields(table) {
            budget.check_cancelled()?;
            let (values, codes) = SpanFieldReader::new(table, &field, budget)?.encode(rows);
            let numbers = self.numbers_of(field, &values, &codes, budget)?;
            let known = counts.0.len();
            count_runs(&codes, values.len(), spans, |code, side, step, count| {
                if let Some(number) = numbers[code] {
                    *counts.0.entry((number, side, step)).or_default() += count;
                }
            });
            // A hash table has spare room, and `finish` sorts the counts.
            budget.charge((counts.0.len() - known) * 3 * size_of::<((u32, u8, u32), f64)>())?;
        }
        Ok(())
    }

    /// Returns the number of each value but nil. Frequent values get theirs first.
    fn numbers_of(
        &self,
        field: SpanField,
        values: &[FieldValue<'_>],
        codes: &[u32],
        budget: &EvalBudget<'_>,
    ) -> Result<Vec<Option<u32>>, EvalError> {
        let mut frequencies = vec![0u32; values.len()];
        codes.iter().for_each(|code| frequencies[*code as usize] += 1);
        let mut order: Vec<usize> = (0..values.len()).filter(|code| values[*code] != FieldValue::Nil).collect();
        order.sort_by_key(|code| Reverse(frequencies[*code]));
        let mut numbers = vec![None; values.len()];
        if order.is_empty() {
            return Ok(numbers);
        }
        let mut shared = lock(&self.0);
        let ValueNumbers { fields, count } = &mut *shared;
        if !fields.contains_key(&field) {
            budget.charge(field.to_string().len())?;
        }
        let known = fields.entry(field).or_default();
        for code in order {
            let mut value = values[code].to_value();
            if value.heap_bytes() > MAX_VALUE_BYTES
                || known.len() >= MAX_VALUES_PER_FIELD && !known.contains_key(&value)
            {
                value = TraceqlValue::Nil;
            }
            let bytes = 2 * size_of::<(TraceqlValue, u32)>() + value.heap_bytes();
            numbers[code] = Some(*known.entry(value).or_insert(*count));
            if numbers[code] == Some(*count) {
                *count += 1;
                budget.charge(bytes)?;
            }
        }
        Ok(numbers)
    }

    /// Returns for each field and side its `top` most frequent values, and the total of all its values. Also returns
    /// whether fields were left out, because not all their series are within the limit.
    pub fn finish(
        self,
        counts: ComparisonCounts,
        top: usize,
        options: &MetricsOptions,
        budget: &EvalBudget<'_>,
    ) -> Result<(Vec<StepSeries>, bool), EvalError> {
        let step_count = options.steps.count();
        let mut by_value: BTreeMap<(u32, u8), Vec<(u32, f64)>> = BTreeMap::new();
        for ((number, side, step), count) in counts.0 {
            by_value.entry((number, side)).or_default().push((step, count));
        }
        let fields = self.0.into_inner().unwrap_or_else(PoisonError::into_inner).fields;
        let mut fields: Vec<_> = fields
            .into_iter()
            .map(|(field, numbers)| ((matches!(field, SpanField::Attribute { .. }), field.to_string()), numbers))
            .collect();
        fields.sort_by(|a, b| a.0.cmp(&b.0));

        let mut all: Vec<StepSeries> = Vec::new();
        for ((_, field), numbers) in fields {
            let earlier_series = all.len();
            let mut add = |kind: &str, name: &str, value: &TraceqlValue, values: Vec<f64>| {
                let labels =
                    vec![(kind.to_owned(), TraceqlValue::Text(name.to_owned())), (field.clone(), value.clone())];
                StepSeries::new(labels, values, budget).map(|series| all.push(series))
            };
            let mut is_complete = true;
            for (side, name) in (0..).zip(SIDES) {
                let of_side = |(value, number): (_, &u32)| Some((value, by_value.remove(&(*number, side))?));
                let mut values: Vec<(&TraceqlValue, Vec<(u32, f64)>)> = numbers.iter().filter_map(of_side).collect();
                let value_count = values.len();
                if value_count > 0 {
                    let total = sum_by_step(values.iter().flat_map(|(_, counts)| counts), step_count);
                    add("__meta_type", &format!("{name}_total"), &TraceqlValue::Nil, total)?;
                }
                values.retain(|(value, _)| **value != TraceqlValue::Nil);
                // The bits of positive numbers have their order.
                values.sort_by_cached_key(|(value, counts)| {
                    (Reverse(counts.iter().map(|(_, n)| n).sum::<f64>().to_bits()), *value)
                });
                values.truncate(top);
                is_complete &= values.len() == value_count;
                for (value, counts) in values {
                    add("__meta_type", name, value, sum_by_step(counts.iter(), step_count))?;
                }
            }
            if !is_complete {
                add("__meta_error", "__too_many_values__", &TraceqlValue::Nil, Vec::new())?;
            }
            if all.len() > options.max_series {
                all.truncate(earlier_series);
                return Ok((all, true));
            }
        }
        Ok((all, false))
    }
}

fn compared_fields(table: &dyn SpanTable) -> Vec<SpanField> {
    let keys = table.attribute_keys().iter().filter(|key| matches!(key.level, RowLevel::Span | RowLevel::Resource));
    let names: BTreeSet<(RowLevel, &str)> = keys.map(|key| (key.level, &*key.name)).collect();
    let attributes = names.into_iter().map(|(level, name)| SpanField::attribute(Some(level), name));
    attributes.chain(INTRINSICS.map(SpanField::Intrinsic)).collect()
}

/// Passes on a code, a side, a step and the weight of rows. Most rows with the same code and side are passed together.
fn count_runs(codes: &[u32], code_count: usize, spans: &[ComparedSpan], mut add: impl FnMut(usize, u8, u32, f64)) {
    let mut runs = vec![(0, 0.0); 2 * code_count];
    let mut end_run = |at: usize, (step, count): (u32, f64)| {
        if count > 0.0 {
            add(at / 2, (at % 2) as u8, step, count);
        }
    };
    for (code, ComparedSpan { side, step, weight }) in codes.iter().zip(spans) {
        let at = 2 * *code as usize + usize::from(*side);
        if runs[at].0 != *step {
            end_run(at, std::mem::replace(&mut runs[at], (*step, 0.0)));
        }
        runs[at].1 += *weight;
    }
    runs.into_iter().enumerate().for_each(|(at, run)| end_run(at, run));
}

fn sum_by_step<'c>(counts: impl Iterator<Item = &'c (u32, f64)>, step_count: usize) -> Vec<f64> {
    let mut values = vec![0.0; step_count];
    counts.for_each(|(step, count)| values[*step as usize] += *count);
    values
}
