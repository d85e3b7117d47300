//! The durations that one thread has seen in each group and step, for quantiles that are measured.

use eval::EvalError;
use eval::budget::EvalBudget;
use eval::duration_histogram::DurationHistogram;

pub(super) struct StepDurations {
    step_count: usize,
    /// A group has a histogram for each step once it has a span.
    groups: Vec<Vec<DurationHistogram>>,
}

impl StepDurations {
    pub fn new(step_count: usize) -> StepDurations {
        StepDurations { step_count, groups: Vec::new() }
    }

    /// Lets `add` change a histogram, and charges what that takes.
    #[inline]
    pub fn update(
        &mut self,
        group: u32,
        step: usize,
        budget: &EvalBudget<'_>,
        add: impl FnOnce(&mut DurationHistogram),
    ) -> Result<(), EvalError> {
        let group = group as usize;
        if self.groups.len() <= group {
            self.groups.resize_with(group + 1, Vec::new);
        }
        if self.groups[group].is_empty() {
            budget.charge(self.step_count * size_of::<DurationHistogram>())?;
            self.groups[group].resize_with(self.step_count, DurationHistogram::default);
        }

        let histogram = &mut self.groups[group][step];
        let bytes_before = histogram.heap_bytes();
        add(histogram);
        let added_bytes = histogram.heap_bytes() - bytes_before;
        if added_bytes > 0 { budget.charge(added_bytes) } else { Ok(()) }
    }

    pub fn merge(&mut self, other: &StepDurations, budget: &EvalBudget<'_>) -> Result<(), EvalError> {
        for (group, steps) in other.groups.iter().enumerate() {
            budget.check_cancelled()?;
            for (step, durations) in steps.iter().enumerate() {
                self.update(group as u32, step, budget, |own| own.merge(durations))?;
            }
        }
        Ok(())
    }

    /// Is empty if the group has no spans.
    pub fn of_group(&self, group: u32) -> &[DurationHistogram] {
        self.groups.get(group as usize).map_or(&[], Vec::as_slice)
    }
}
