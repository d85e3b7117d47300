//! Finds the rows that meet a condition. A column is read only if it can still change the result.

use super::condition::SpanCondition;
use super::value_test::FieldTest;
use crate::bound_expr::BoundExpr;
use crate::columns::{ColumnLevel, ColumnSource, FieldColumn, LevelMap, LevelSources, entry_rows, find_sources};
use crate::error::TraceqlResult;
use crate::expr::FieldExpr;
use crate::field::{Intrinsic, SpanField};
use crate::row_set::RowSet;
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use spans::{NumberField, RowLevel, SpanTable};

impl SpanCondition {
    /// Returns false only if no span of a table meets it. Reads no column.
    pub fn may_match(&self, table: &dyn SpanTable) -> TraceqlResult<bool> {
        let (parts, decisive) = match self {
            SpanCondition::Constant(flag) => return Ok(*flag),
            SpanCondition::Test(field, test) => return Ok(!find_relevant_sources(table, field, test)?.is_empty()),
            SpanCondition::Not(_) | SpanCondition::IsRoot | SpanCondition::IsEntry | SpanCondition::Computed(_) => {
                return Ok(true);
            }
            SpanCondition::All(parts) => (parts, false),
            SpanCondition::Any(parts) => (parts, true),
        };
        for part in parts {
            if part.may_match(table)? == decisive {
                return Ok(decisive);
            }
        }
        Ok(!decisive)
    }

    /// Returns the spans that meet it, among `within` or else among all.
    pub fn select_rows(
        &self,
        table: &dyn SpanTable,
        within: Option<&RowSet>,
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<RowSet> {
        if !self.may_match(table)? {
            return Ok(RowSet::default());
        }
        let within = match within {
            Some(within) => within.clone(),
            None => RowSet::all(table.row_count(RowLevel::Span)?),
        };
        RowSelector { table, budget }.select(self, within)
    }
}

/// Returns the levels of a field, up to the last that can pass a test. The others matter because they hide later ones.
fn find_relevant_sources(
    table: &dyn SpanTable,
    field: &SpanField,
    test: &FieldTest,
) -> TraceqlResult<Vec<LevelSources>> {
    let mut levels = find_sources(table, field);
    let last = levels.iter().rposition(|level| level.sources.iter().any(|source| can_pass(*source, test)));
    levels.truncate(last.map_or(0, |last| last + 1));
    if !levels.is_empty() && !may_have_required_text(table, field, test)? {
        levels.clear();
    }
    Ok(levels)
}

fn can_pass(source: ColumnSource, test: &FieldTest) -> bool {
    match source {
        ColumnSource::Attribute { value_type, .. } => test.accepts_type(value_type),
        ColumnSource::Intrinsic(_) => true,
    }
}

fn may_have_required_text(table: &dyn SpanTable, field: &SpanField, test: &FieldTest) -> TraceqlResult<bool> {
    let is_indexed =
        matches!(field, SpanField::Attribute { .. } | SpanField::Intrinsic(Intrinsic::Name | Intrinsic::StatusMessage));
    let Some(texts) = test.required_texts().filter(|_| is_indexed) else { return Ok(true) };
    for text in texts {
        if text.is_empty() || table.may_have_text(text)? {
            return Ok(true);
        }
    }
    Ok(false)
}

struct RowSelector<'a> {
    table: &'a dyn SpanTable,
    budget: &'a EvalBudget<'a>,
}

impl RowSelector<'_> {
    fn select(&self, condition: &SpanCondition, mut within: RowSet) -> TraceqlResult<RowSet> {
        self.budget.check_cancelled()?;
        if within.is_empty() {
            return Ok(within);
        }
        match condition {
            SpanCondition::Constant(true) => {}
            SpanCondition::Constant(false) => return Ok(RowSet::default()),
            SpanCondition::Not(inner) => within.subtract(&self.select(inner, within.clone())?),
            SpanCondition::All(parts) => return parts.iter().try_fold(within, |rows, part| self.select(part, rows)),
            SpanCondition::Any(parts) => return self.select_any(parts, within),
            SpanCondition::IsRoot => {
                within.intersect(&RowSet::from_values(self.table.numbers(NumberField::ParentId)?, |id| id == 0));
            }
            SpanCondition::IsEntry => {
                within.intersect(&RowSet::from_rows(self.table.row_count(RowLevel::Span)?, entry_rows(self.table)?));
            }
            SpanCondition::Test(field, test) => return self.select_tested(field, test, within),
            SpanCondition::Computed(expr) => return self.select_computed(expr, &within),
        }
        Ok(within)
    }

    fn select_any(&self, parts: &[SpanCondition], mut undecided: RowSet) -> TraceqlResult<RowSet> {
        let mut selected = RowSet::default();
        for part in parts {
            if part.may_match(self.table)? {
                let rows = self.select(part, undecided.clone())?;
                undecided.subtract(&rows);
                selected.unite(&rows);
            }
            self.budget.check_cancelled()?;
        }
        Ok(selected)
    }

    fn select_tested(&self, field: &SpanField, test: &FieldTest, mut undecided: RowSet) -> TraceqlResult<RowSet> {
        let levels = find_relevant_sources(self.table, field, test)?;
        let mut selected = RowSet::default();
        for (position, level) in levels.iter().enumerate() {
            let mut rows = self.select_at_level(level, test, &undecided)?;
            rows.intersect(&undecided);
            selected.unite(&rows);
            if position + 1 < levels.len() {
                undecided.subtract(&self.select_at_level(level, &FieldTest::Exists, &undecided)?);
            }
        }
        Ok(selected)
    }

    /// Returns the spans that have a value at one level that passes. Outside of `wanted`, the result is arbitrary.
    fn select_at_level(&self, level: &LevelSources, test: &FieldTest, wanted: &RowSet) -> TraceqlResult<RowSet> {
        let mut rows = RowSet::default();
        if wanted.is_empty() {
            return Ok(rows);
        }
        let mut memory = WorkingMemory::new(self.budget);
        let wanted = (level.level == ColumnLevel::Rows(RowLevel::Span)).then_some(wanted);
        for source in level.sources.iter().filter(|source| can_pass(**source, test)) {
            let column = FieldColumn::load(self.table, *source, &mut memory)?;
            rows.unite(&test.select(&column, wanted, self.budget)?);
        }
        if rows.is_empty() {
            return Ok(rows);
        }
        Ok(LevelMap::load(self.table, level.level, &mut memory)?.spans_of(rows))
    }

    fn select_computed(&self, expr: &FieldExpr, within: &RowSet) -> TraceqlResult<RowSet> {
        let bound = BoundExpr::new(expr, self.table, self.budget)?;
        let mut selected = RowSet::default();
        for row in within.iter() {
            if bound.is_true(row) {
                selected.insert(row);
            }
            self.budget.check_cancelled()?;
        }
        Ok(selected)
    }
}
