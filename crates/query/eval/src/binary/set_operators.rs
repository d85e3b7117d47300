//! Set operators: `and`, `or`, `unless`.

use crate::{
    binary::{BinaryOperator, VectorMatching},
    budget::EvalBudget,
    column::SeriesColumn,
    error::EvalError,
};
use hashbrown::HashMap;
use model::Labels;

/// The signatures of one side of a set operator, with their steps.
///
/// For `and` and `unless`, add all series of the right side, then filter those of the left side. For `or`, add the
/// series of the left side while emitting them, then filter those of the right side.
pub struct SignatureSteps<'a> {
    matching: &'a VectorMatching,
    signatures: HashMap<Labels, Vec<bool>>,
    budget: &'a EvalBudget<'a>,
}

impl<'a> SignatureSteps<'a> {
    pub fn new(matching: &'a VectorMatching, budget: &'a EvalBudget<'a>) -> SignatureSteps<'a> {
        SignatureSteps { matching, signatures: HashMap::new(), budget }
    }

    pub fn add(&mut self, column: &SeriesColumn) -> Result<(), EvalError> {
        self.budget.check_cancelled()?;
        let signature = self.matching.signature(&column.labels);
        if !self.signatures.contains_key(&signature) {
            self.budget.charge(signature.packed().len() + column.steps() + 64)?;
        }
        let present = self.signatures.entry(signature).or_insert_with(|| vec![false; column.steps()]);
        for step in column.occupied_steps() {
            present[step] |= column.has_value(step);
        }
        Ok(())
    }

    /// Removes the steps of a series of the other side that the operator does not keep.
    pub fn filter(&self, op: BinaryOperator, column: &mut SeriesColumn) {
        let present = self.signatures.get(&self.matching.signature(&column.labels));
        for step in self.budget.steps(column.occupied_steps()) {
            let present = present.is_some_and(|steps| steps[step]);
            if present != (op == BinaryOperator::And) {
                column.clear(step);
            }
        }
    }
}
