//! Merges series with equal labels, for operators that need a whole vector.

use crate::{budget::EvalBudget, column::SeriesColumn, error::EvalError};
use hashbrown::hash_map::{Entry, HashMap};
use model::Labels;

/// The longest value that `label_replace` and `label_join` create. Nested calls can multiply its length.
pub const MAX_LABEL_VALUE_BYTES: usize = 1 << 20;
/// The size of an entry of the index by labels.
const KEY_BYTES: usize = 64;

/// Like [`Labels::with`], without an allocation for each label.
pub fn with_label(labels: &Labels, name: &str, value: &str) -> Labels {
    let before = labels.iter().take_while(|(own, _)| *own < name);
    let after = labels.iter().skip_while(|(own, _)| *own <= name);
    Labels::from_sorted(before.chain([(name, value)]).chain(after)).unwrap_or_else(|| labels.with(name, value))
}

/// The series of a vector, each once. They are charged to the budget.
pub struct MergedColumns<'a> {
    columns: Vec<SeriesColumn>,
    by_labels: HashMap<(Labels, bool), usize>,
    budget: &'a EvalBudget<'a>,
}

impl<'a> MergedColumns<'a> {
    pub fn new(budget: &'a EvalBudget<'a>) -> MergedColumns<'a> {
        MergedColumns { columns: Vec::new(), by_labels: HashMap::new(), budget }
    }

    /// Adds a series.
    ///
    /// # Errors
    /// A series with the same labels already has a value at one of its steps.
    pub fn push(&mut self, column: SeriesColumn) -> Result<(), EvalError> {
        self.budget.check_cancelled()?;
        if column.is_empty() {
            return Ok(());
        }
        let entry = match self.by_labels.entry((column.labels.clone(), column.drop_name)) {
            Entry::Vacant(entry) => entry,
            Entry::Occupied(known) => {
                return self.columns[*known.get()]
                    .merge(&column)
                    .map_err(|_| EvalError::execution("vector cannot contain metrics with the same labelset"));
            }
        };
        self.budget.charge(column.size() + KEY_BYTES)?;
        entry.insert(self.columns.len());
        self.columns.push(column);
        Ok(())
    }

    /// Adds all series of `other`.
    pub fn append(&mut self, other: MergedColumns<'a>) -> Result<(), EvalError> {
        self.by_labels.reserve(other.columns.len());
        for column in other.columns {
            self.budget.release(column.size() + KEY_BYTES);
            self.push(column)?;
        }
        Ok(())
    }

    /// Returns the series in the order in which their labels first appeared.
    pub fn into_columns(self) -> Vec<SeriesColumn> {
        self.columns
    }
}
