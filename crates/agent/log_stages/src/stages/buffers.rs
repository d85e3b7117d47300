//! The buffers that the stages of a run reuse for each line.

use std::ops::Range;

/// Their content means nothing outside one stage.
#[derive(Debug, Default)]
pub(crate) struct StageBuffers {
    pub input: String,
    pub output: String,
    pub json_members: Vec<Option<Range<usize>>>,
}

impl StageBuffers {
    pub fn capacity(&self) -> usize {
        self.input.capacity().max(self.output.capacity())
    }
}
