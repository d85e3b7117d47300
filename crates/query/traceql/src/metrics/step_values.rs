//! What one thread has aggregated. A group has one or more lines, such as a sum and a count, or the buckets of a
//! histogram. A line has a value for each step, and is allocated when it gets its first one.

use eval::EvalError;
use eval::budget::EvalBudget;

const NO_LINE: usize = usize::MAX;

/// How two values of a step become one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepFold {
    Sum,
    Min,
    Max,
}

impl StepFold {
    /// `old` is NaN if there is none.
    #[inline(always)]
    fn apply(self, old: f64, new: f64) -> f64 {
        match self {
            StepFold::Sum if old.is_nan() => new,
            StepFold::Sum => old + new,
            StepFold::Min => old.min(new),
            StepFold::Max => old.max(new),
        }
    }
}

pub(super) struct StepValues {
    fold: StepFold,
    step_count: usize,
    lines_per_group: usize,
    /// For each group and line, its position in `lines`.
    positions: Vec<usize>,
    lines: Vec<Vec<f64>>,
}

impl StepValues {
    pub fn new(fold: StepFold, step_count: usize, lines_per_group: usize) -> StepValues {
        StepValues { fold, step_count, lines_per_group, positions: Vec::new(), lines: Vec::new() }
    }

    #[inline(always)]
    pub fn add(
        &mut self,
        group: u32,
        line: usize,
        step: usize,
        value: f64,
        budget: &EvalBudget<'_>,
    ) -> Result<(), EvalError> {
        let slot = group as usize * self.lines_per_group + line;
        let position = match self.positions.get(slot) {
            Some(position) if *position != NO_LINE => *position,
            _ => self.allocate(slot, budget)?,
        };
        let old = &mut self.lines[position][step];
        *old = self.fold.apply(*old, value);
        Ok(())
    }

    #[cold]
    fn allocate(&mut self, slot: usize, budget: &EvalBudget<'_>) -> Result<usize, EvalError> {
        let new_slots = (slot + 1).saturating_sub(self.positions.len());
        budget.charge(new_slots * size_of::<usize>() + self.line_bytes())?;
        self.positions.resize(self.positions.len() + new_slots, NO_LINE);
        self.positions[slot] = self.lines.len();
        self.lines.push(vec![f64::NAN; self.step_count]);
        Ok(self.positions[slot])
    }

    pub fn has_line(&self, line: usize, step_count: usize) -> bool {
        line < self.lines_per_group && step_count == self.step_count
    }

    fn line_bytes(&self) -> usize {
        size_of::<Vec<f64>>() + self.step_count * size_of::<f64>()
    }

    pub fn merge(&mut self, mut other: StepValues, budget: &EvalBudget<'_>) -> Result<(), EvalError> {
        for group in 0..other.positions.len().div_ceil(other.lines_per_group) as u32 {
            budget.check_cancelled()?;
            for (line, values) in other.take_lines(group, budget) {
                for (step, value) in values.into_iter().enumerate().filter(|(_, value)| !value.is_nan()) {
                    self.add(group, line, step, value, budget)?;
                }
            }
        }
        Ok(())
    }

    /// Removes the lines of a group that have values, and releases their memory. A step without a value has NaN.
    pub fn take_lines(&mut self, group: u32, budget: &EvalBudget<'_>) -> Vec<(usize, Vec<f64>)> {
        let slots = self.positions.iter_mut().skip(group as usize * self.lines_per_group).take(self.lines_per_group);
        let used =
            slots.map(|position| std::mem::replace(position, NO_LINE)).enumerate().filter(|(_, at)| *at != NO_LINE);
        let lines: Vec<_> = used.map(|(line, position)| (line, std::mem::take(&mut self.lines[position]))).collect();
        budget.release(lines.len() * self.line_bytes());
        lines
    }
}
