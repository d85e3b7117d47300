//! Memory that is charged to a query for as long as a value lives.

use crate::error::TraceqlResult;
use eval::budget::EvalBudget;

pub(crate) struct WorkingMemory<'a> {
    budget: &'a EvalBudget<'a>,
    bytes: usize,
}

impl<'a> WorkingMemory<'a> {
    pub fn new(budget: &'a EvalBudget<'a>) -> WorkingMemory<'a> {
        WorkingMemory { budget, bytes: 0 }
    }

    /// Charges `count` values of a type. Whatever allocates is also a place to end a cancelled query.
    pub fn charge<T>(&mut self, count: usize) -> TraceqlResult<()> {
        let bytes = count.saturating_mul(size_of::<T>());
        self.budget.check_cancelled()?;
        self.budget.charge(bytes)?;
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for WorkingMemory<'_> {
    fn drop(&mut self) {
        self.budget.release(self.bytes);
    }
}
