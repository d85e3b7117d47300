//! Tests of one field against constants, with a loop for each type of column.

use crate::columns::{FieldColumn, FieldColumnValues, NumberMeaning};
use crate::error::TraceqlResult;
use crate::operators::{RelationalOp, match_regex, parse_span_id, test_elements};
use crate::row_set::RowSet;
use crate::value::{FieldValue, TraceqlValue};
use eval::budget::EvalBudget;
use model::{MatchOp, Matcher};
use spans::{AttributeType, DictionaryColumn};
use std::collections::BTreeSet;

/// A longer list of texts is not looked up in a table's filter, since one of them would seem to be there anyway.
const MAX_LOOKED_UP_TEXTS: usize = 32;

/// Nil passes no test.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum FieldTest {
    Exists,
    /// The value is this boolean, and no array.
    Flag(bool),
    Compare(RelationalOp, TraceqlValue),
    /// Is `=` with any of the texts. Ids are not tested with it, since they have several spellings.
    OneOfTexts(BTreeSet<String>),
    Regex(Matcher),
}

impl FieldTest {
    pub fn matches(&self, value: FieldValue<'_>) -> bool {
        match self {
            FieldTest::Exists => !value.is_nil(),
            FieldTest::Flag(wanted) => matches!(value, FieldValue::Bool(flag) if flag == *wanted),
            FieldTest::Compare(op, constant) => op.compare(value, constant.as_scalar()),
            FieldTest::OneOfTexts(texts) => test_elements(value, false, |one| Some(texts.contains(&*one.as_text()?))),
            FieldTest::Regex(matcher) => match_regex(matcher, value, None),
        }
    }

    /// For texts of any length. The result is arbitrary once `budget` is cancelled.
    pub fn matches_within(&self, value: FieldValue<'_>, budget: &EvalBudget<'_>) -> bool {
        match self {
            FieldTest::Regex(matcher) => match_regex(matcher, value, Some(budget)),
            _ => self.matches(value),
        }
    }

    /// Whether any attribute of a type can pass.
    pub(super) fn accepts_type(&self, value_type: AttributeType) -> bool {
        use AttributeType::{Bool, Double, Encoded, Int, Text};
        match self {
            FieldTest::Exists => true,
            FieldTest::Flag(_) => value_type == Bool,
            FieldTest::OneOfTexts(_) | FieldTest::Regex(_) | FieldTest::Compare(_, TraceqlValue::Text(_)) => {
                matches!(value_type, Text | Encoded)
            }
            FieldTest::Compare(_, TraceqlValue::Bool(_)) => matches!(value_type, Bool | Encoded),
            FieldTest::Compare(..) => matches!(value_type, Int | Double | Encoded),
        }
    }

    /// Returns a few texts of which every value that passes is or has one.
    pub(super) fn required_texts(&self) -> Option<Vec<&str>> {
        let texts: Vec<&String> = match self {
            FieldTest::OneOfTexts(texts) => texts.iter().take(MAX_LOOKED_UP_TEXTS + 1).collect(),
            FieldTest::Regex(matcher) if matcher.op == MatchOp::Regex => {
                matcher.values()?.iter().take(MAX_LOOKED_UP_TEXTS + 1).collect()
            }
            _ => return None,
        };
        (texts.len() <= MAX_LOOKED_UP_TEXTS).then(|| texts.into_iter().map(String::as_str).collect())
    }

    /// Returns the rows of a column's level that pass. Outside of `wanted`, the result is arbitrary.
    pub(super) fn select(
        &self,
        column: &FieldColumn<'_>,
        wanted: Option<&RowSet>,
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<RowSet> {
        let positions = match &column.values {
            _ if *self == FieldTest::Exists => return Ok(column.present_rows()),
            FieldColumnValues::Numbers(numbers, meaning) => self.select_numbers(numbers, *meaning, budget),
            FieldColumnValues::Computed(values) => {
                RowSet::from_values(values, |value| !budget.is_cancelled() && self.matches_within(value, budget))
            }
            FieldColumnValues::Dictionary(dictionary, value_type) => {
                let codes = wanted_codes(dictionary, column.rows, wanted);
                self.select_entries(dictionary, *value_type, &codes, budget)?
            }
        };
        budget.check_cancelled()?;
        let Some(rows) = column.rows else { return Ok(positions) };
        let row_count = rows.last().map_or(0, |last| *last as usize + 1);
        if row_count == rows.len() {
            return Ok(positions);
        }
        Ok(RowSet::from_rows(row_count, positions.iter().map(|position| rows[position as usize])))
    }

    fn select_numbers(&self, numbers: &[i64], meaning: NumberMeaning, budget: &EvalBudget<'_>) -> RowSet {
        use NumberMeaning::{Double, Duration, Int, SpanId};
        if meaning.is_keyword() {
            let verdicts: [bool; NumberMeaning::KEYWORD_CODES] =
                std::array::from_fn(|code| self.matches(meaning.value_of(code as i64)));
            return RowSet::from_values(numbers, |number| verdicts[NumberMeaning::keyword_code(number)]);
        }
        if let FieldTest::Compare(op, constant) = self {
            match (meaning, constant, constant.as_scalar().as_f64()) {
                (Int | Duration, TraceqlValue::Int(constant) | TraceqlValue::Duration(constant), _) => {
                    return compare_numbers(numbers, |number| number, *op, *constant);
                }
                (Int | Duration, _, Some(constant)) => {
                    return compare_numbers(numbers, |number| number as f64, *op, constant);
                }
                (Double, _, Some(constant)) => {
                    return compare_numbers(numbers, |bits| f64::from_bits(bits as u64), *op, constant);
                }
                (SpanId, TraceqlValue::Text(id), _) if op.is_equality() => {
                    return compare_numbers(numbers, |id| Some(spans::SpanId(id as u64)), *op, parse_span_id(id));
                }
                _ => {}
            }
        }
        RowSet::from_values(numbers, |number| !budget.is_cancelled() && self.matches(meaning.value_of(number)))
    }

    /// Tests each of `codes` once, and returns the positions that have one that passes.
    fn select_entries(
        &self,
        dictionary: &DictionaryColumn,
        value_type: AttributeType,
        codes: &RowSet,
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<RowSet> {
        let only_text = match self {
            FieldTest::OneOfTexts(texts) if texts.len() == 1 && value_type == AttributeType::Text => texts.first(),
            _ => None,
        };
        let mut verdicts = vec![false; dictionary.values.len()];
        for code in codes.iter() {
            let entry = dictionary.values.get(code);
            verdicts[code as usize] = match only_text {
                Some(text) => entry == text.as_bytes(),
                None => {
                    budget.check_cancelled()?;
                    self.matches_within(value_type.decode(entry).into(), budget)
                }
            };
        }
        if !verdicts.contains(&true) {
            return Ok(RowSet::default());
        }
        Ok(RowSet::from_values(&dictionary.codes, |code| verdicts[code as usize]))
    }
}

/// Returns all entries of a dictionary, or those of the wanted rows if these are fewer.
fn wanted_codes(dictionary: &DictionaryColumn, rows: Option<&[u32]>, wanted: Option<&RowSet>) -> RowSet {
    let entries = dictionary.values.len();
    match (wanted.filter(|wanted| wanted.count() < entries), rows) {
        (None, _) => RowSet::all(entries),
        (Some(wanted), None) => RowSet::from_rows(entries, wanted.iter().map(|row| dictionary.codes[row as usize])),
        (Some(wanted), Some(rows)) => {
            let codes = rows.iter().zip(&dictionary.codes).filter(|(row, _)| wanted.contains(**row));
            RowSet::from_rows(entries, codes.map(|(_, code)| *code))
        }
    }
}

/// Has a loop for each operator, so that no loop has a branch.
fn compare_numbers<T: PartialOrd>(numbers: &[i64], read: impl Fn(i64) -> T, op: RelationalOp, constant: T) -> RowSet {
    match op {
        RelationalOp::Equal => RowSet::from_values(numbers, |number| read(number) == constant),
        RelationalOp::NotEqual => RowSet::from_values(numbers, |number| read(number) != constant),
        RelationalOp::Less => RowSet::from_values(numbers, |number| read(number) < constant),
        RelationalOp::LessOrEqual => RowSet::from_values(numbers, |number| read(number) <= constant),
        RelationalOp::Greater => RowSet::from_values(numbers, |number| read(number) > constant),
        RelationalOp::GreaterOrEqual => RowSet::from_values(numbers, |number| read(number) >= constant),
    }
}
