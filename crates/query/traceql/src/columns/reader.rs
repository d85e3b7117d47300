//! Reads the values of a field for single spans.

use super::{FieldColumn, FieldColumnValues, LevelMap, NumberMeaning, find_sources};
use crate::error::TraceqlResult;
use crate::field::SpanField;
use crate::row_set::RowPositions;
use crate::value::FieldValue;
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use spans::{SpanTable, SpanTree};

type ValuePreference<'a> = Box<dyn Fn(FieldValue<'_>) -> bool + Send + Sync + 'a>;

/// Reads any attribute or intrinsic of the spans of one table.
pub struct SpanFieldReader<'a> {
    /// The table's parents, once for each step up from a span to the one that has the field.
    parent_steps: Vec<&'a [u32]>,
    /// Each has the positions of its columns.
    levels: Vec<(LevelMap<'a>, std::ops::Range<usize>)>,
    columns: Vec<(FieldColumn<'a>, Option<RowPositions>)>,
    preference: Option<ValuePreference<'a>>,
    _memory: WorkingMemory<'a>,
}

/// Where a value is.
#[derive(Clone, Copy)]
struct ValueAddress {
    column: usize,
    position: usize,
}

#[derive(Default)]
struct DistinctFieldValues<'a> {
    values: Vec<FieldValue<'a>>,
    codes: HashMap<FieldValue<'a>, u32>,
}

impl<'a> DistinctFieldValues<'a> {
    fn intern(&mut self, value: FieldValue<'a>) -> u32 {
        *self.codes.entry(value).or_insert_with(|| {
            self.values.push(value);
            self.values.len() as u32 - 1
        })
    }
}

impl<'a> SpanFieldReader<'a> {
    /// Reads the columns of the field. What it derives from them is charged until it is dropped.
    pub fn new(
        table: &'a dyn SpanTable,
        field: &SpanField,
        budget: &'a EvalBudget<'a>,
    ) -> TraceqlResult<SpanFieldReader<'a>> {
        budget.check_cancelled()?;
        let mut memory = WorkingMemory::new(budget);
        let mut levels = Vec::new();
        let mut columns = Vec::new();
        for level in find_sources(table, field) {
            let positions = columns.len()..columns.len() + level.sources.len();
            levels.push((LevelMap::load(table, level.level, &mut memory)?, positions));
            for source in level.sources {
                let column = FieldColumn::load(table, source, &mut memory)?;
                let positions = column.rows.map(|_| RowPositions::new(column.present_rows()));
                memory.charge::<u8>(positions.as_ref().map_or(0, RowPositions::heap_bytes))?;
                columns.push((column, positions));
            }
        }
        let mut parent_steps = Vec::new();
        let mut field = field;
        while let SpanField::Parent(inner) = field {
            parent_steps.push(&table.tree()?.parents[..]);
            field = inner;
        }
        Ok(SpanFieldReader { parent_steps, levels, columns, preference: None, _memory: memory })
    }

    /// Lets a test choose among the events or links of a span.
    pub(crate) fn prefer(&mut self, test: impl Fn(FieldValue<'_>) -> bool + Send + Sync + 'a) {
        if self.levels.iter().any(|(map, _)| matches!(map, LevelMap::Children(_))) {
            self.preference = Some(Box::new(test));
        }
    }

    /// Returns the value of a span. Of its events or links, the first with a preferred value counts, or else the first
    /// with any.
    #[inline]
    pub fn value(&self, row: u32) -> FieldValue<'a> {
        self.chosen_address(row).map_or(FieldValue::Nil, |address| self.value_at(address))
    }

    /// Visits the values of all events or links of a span, or its one value. Nil is not visited.
    pub fn visit_values(&self, row: u32, mut visit: impl FnMut(FieldValue<'a>)) {
        self.find_value(row, |value| {
            visit(value);
            false
        });
    }

    /// Returns the first value of a span that passes a test.
    pub(crate) fn find_value(&self, row: u32, mut test: impl FnMut(FieldValue<'a>) -> bool) -> Option<FieldValue<'a>> {
        self.find_address(row, |address| test(self.value_at(address))).map(|address| self.value_at(address))
    }

    /// Returns the distinct results of [`SpanFieldReader::value`] for some rows, and for each row the position of its.
    pub fn encode(&self, rows: &[u32]) -> (Vec<FieldValue<'a>>, Vec<u32>) {
        match (&self.parent_steps[..], &self.levels[..], &self.columns[..]) {
            ([], [(LevelMap::Shared(shared), _)], _) => self.encode_by_slot(rows, |row| shared[row] as usize),
            (
                [],
                [(LevelMap::Spans, _)],
                [(FieldColumn { values: FieldColumnValues::Dictionary(texts, _), .. }, None)],
            ) => self.encode_by_slot(rows, |row| texts.codes[row] as usize),
            _ => self.encode_by_address(rows),
        }
    }

    /// For a field whose value follows from a small number of each span, such as the row of its resource.
    fn encode_by_slot(&self, rows: &[u32], slot_of_row: impl Fn(usize) -> usize) -> (Vec<FieldValue<'a>>, Vec<u32>) {
        let mut distinct = DistinctFieldValues::default();
        let mut slots = Vec::new();
        let codes = rows.iter().map(|row| {
            let slot = slot_of_row(*row as usize);
            if slot >= slots.len() {
                slots.resize(slot + 1, None);
            }
            *slots[slot].get_or_insert_with(|| distinct.intern(self.value(*row)))
        });
        let codes = codes.collect();
        (distinct.values, codes)
    }

    fn encode_by_address(&self, rows: &[u32]) -> (Vec<FieldValue<'a>>, Vec<u32>) {
        let mut distinct = DistinctFieldValues::default();
        let mut intern = |value| distinct.intern(value);
        let mut nil_code = None;
        let mut slots: Vec<Vec<Option<u32>>> =
            self.columns.iter().map(|(column, _)| vec![None; slot_count(&column.values)]).collect();
        let codes = rows.iter().map(|row| {
            let Some(address) = self.chosen_address(*row) else {
                return *nil_code.get_or_insert_with(|| intern(FieldValue::Nil));
            };
            match slot_of(&self.columns[address.column].0.values, address.position) {
                Some(slot) => *slots[address.column][slot].get_or_insert_with(|| intern(self.value_at(address))),
                None => intern(self.value_at(address)),
            }
        });
        let codes = codes.collect();
        (distinct.values, codes)
    }

    #[inline]
    fn value_at(&self, address: ValueAddress) -> FieldValue<'a> {
        self.columns[address.column].0.value_at(address.position)
    }

    #[inline]
    fn chosen_address(&self, span: u32) -> Option<ValueAddress> {
        if let Some(is_preferred) = &self.preference
            && let Some(address) = self.find_address(span, |address| is_preferred(self.value_at(address)))
        {
            return Some(address);
        }
        self.find_address(span, |_| true)
    }

    /// Searches the values of the first level that has any for the span.
    #[inline]
    fn find_address(&self, mut span: u32, mut test: impl FnMut(ValueAddress) -> bool) -> Option<ValueAddress> {
        for parents in &self.parent_steps {
            span = Some(parents[span as usize]).filter(|parent| *parent != SpanTree::NO_PARENT)?;
        }
        for (map, columns) in &self.levels {
            let mut has_values = false;
            for row in map.rows_of(span) {
                for address in columns.clone().filter_map(|column| self.address_of(column, row)) {
                    if test(address) {
                        return Some(address);
                    }
                    has_values = true;
                }
            }
            if has_values {
                break;
            }
        }
        None
    }

    #[inline]
    fn address_of(&self, column: usize, row: u32) -> Option<ValueAddress> {
        let position = match &self.columns[column].1 {
            Some(positions) => positions.position_of(row)?,
            None => row as usize,
        };
        Some(ValueAddress { column, position })
    }
}

/// Positions with the same slot have the same value, so only the first of them has to be hashed.
#[inline]
fn slot_of(values: &FieldColumnValues<'_>, position: usize) -> Option<usize> {
    match values {
        FieldColumnValues::Numbers(numbers, meaning) => {
            meaning.is_keyword().then(|| NumberMeaning::keyword_code(numbers[position]))
        }
        FieldColumnValues::Dictionary(column, _) => Some(column.codes[position] as usize),
        FieldColumnValues::Computed(_) => Some(position),
    }
}

fn slot_count(values: &FieldColumnValues<'_>) -> usize {
    match values {
        FieldColumnValues::Numbers(..) => NumberMeaning::KEYWORD_CODES,
        FieldColumnValues::Dictionary(column, _) => column.values.len(),
        FieldColumnValues::Computed(values) => values.len(),
    }
}
