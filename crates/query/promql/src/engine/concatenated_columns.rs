//! Joins the results of steps that were evaluated separately.

use eval::{EvalError, budget::EvalBudget, column::SeriesColumn};
use model::Labels;
use std::collections::HashMap;

/// Series with all steps of a grid, in the order of their first values. They are charged to the budget.
pub(super) struct ConcatenatedColumns<'a> {
    steps: usize,
    columns: Vec<SeriesColumn>,
    by_labels: HashMap<(Labels, bool), usize>,
    budget: &'a EvalBudget<'a>,
}

impl<'a> ConcatenatedColumns<'a> {
    pub fn new(steps: usize, budget: &'a EvalBudget<'a>) -> ConcatenatedColumns<'a> {
        ConcatenatedColumns { steps, columns: Vec::new(), by_labels: HashMap::new(), budget }
    }

    /// Adds series whose values begin at `first_step`.
    pub fn extend(&mut self, parts: Vec<SeriesColumn>, first_step: usize) -> Result<(), EvalError> {
        for part in parts {
            self.budget.check_cancelled()?;
            let place = *self.by_labels.entry((part.labels.clone(), part.drop_name)).or_insert(self.columns.len());
            let size_before = self.columns.get(place).map_or(0, SeriesColumn::size);
            if place == self.columns.len() {
                self.columns.push(SeriesColumn::new(part.labels.clone(), self.steps));
            }

            let whole = &mut self.columns[place];
            whole.drop_name = part.drop_name;
            (0..part.steps()).for_each(|step| whole.set_cell(first_step + step, part.get(step)));
            self.budget.charge(whole.size().saturating_sub(size_before))?;
        }
        Ok(())
    }

    pub fn into_columns(self) -> Vec<SeriesColumn> {
        self.columns
    }
}
