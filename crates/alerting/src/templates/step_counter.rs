//! Limits the steps and the time of a template, since tenants write the rules.

use go_template::ValueError;
use std::time::{Duration, Instant};

/// Reading or copying this many bytes of text counts as a step.
pub(crate) const BYTES_PER_STEP: usize = 16;
/// Nested blocks, parentheses and calls of templates.
pub(crate) const MAX_NESTING: usize = 100;
/// Executed nodes, plus the items that functions read.
const MAX_STEPS: usize = 1_000_000;
/// Steps cannot foresee the time of every search and every format. Ordinary templates take microseconds.
const MAX_TIME: Duration = Duration::from_secs(5);
/// The clock is read at each multiple of this many steps.
const STEPS_PER_CLOCK_READ: usize = 16;

pub(crate) struct StepCounter {
    steps: usize,
    deadline: Instant,
}

impl StepCounter {
    pub fn start() -> StepCounter {
        StepCounter { steps: 0, deadline: Instant::now() + MAX_TIME }
    }

    pub fn count(&mut self, steps: usize) -> Result<(), ValueError> {
        let before = self.steps;
        self.steps = before.saturating_add(steps);
        if self.steps > MAX_STEPS {
            return Err(format!("it does not end within {MAX_STEPS} steps").into());
        }
        if self.steps / STEPS_PER_CLOCK_READ > before / STEPS_PER_CLOCK_READ && Instant::now() > self.deadline {
            return Err(format!("it does not end within {MAX_TIME:?}").into());
        }
        Ok(())
    }
}
