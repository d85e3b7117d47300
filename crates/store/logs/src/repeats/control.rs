//! What a comparison asks of its caller.

use super::stored_runs::RunReadError;

/// More memory than this does not make a comparison faster.
pub const MAX_COMPARISON_BYTES: usize = 64 << 20;

/// Limits a comparison, and spares it what an earlier one has done.
pub trait ComparisonControl {
    type Error: From<RunReadError>;

    /// The memory for decoded times, and again for the hashes of lines. With less, some pages are decoded again.
    fn working_bytes(&self) -> usize;

    /// Reports all memory that the comparison holds.
    fn charge(&mut self, bytes: usize) -> Result<(), Self::Error>;

    /// Fails if the comparison must stop.
    fn check(&self) -> Result<(), Self::Error>;

    /// Whether `remember_distinct` has got this key.
    fn is_distinct(&self, key: u64) -> bool;

    /// Reports that a run repeats no row of some others. The key is a hash of their places within a tenant's objects.
    fn remember_distinct(&self, key: u64);
}

/// For merges and other work in the background.
pub(super) struct BackgroundComparison {
    pub working_bytes: usize,
}

impl ComparisonControl for BackgroundComparison {
    type Error = RunReadError;

    fn working_bytes(&self) -> usize {
        self.working_bytes
    }

    fn charge(&mut self, _: usize) -> Result<(), RunReadError> {
        Ok(())
    }

    fn check(&self) -> Result<(), RunReadError> {
        Ok(())
    }

    fn is_distinct(&self, _: u64) -> bool {
        false
    }

    fn remember_distinct(&self, _: u64) {}
}
