//! What a run must do with a line after a stage.

pub(crate) enum StageOutcome {
    Continue,
    Skip { stages: usize },
    Drop,
    Join(LinePart),
}

/// A line that belongs together with others.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LinePart {
    pub role: PartRole,
    /// The length of a prefix that only the first part keeps.
    pub prefix_bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PartRole {
    /// A container's line that continues.
    Partial,
    /// A container's whole line, or its last part.
    Final,
    BlockStart,
    BlockContinuation {
        max_lines: usize,
    },
}
