//! Reads the stored summaries of row groups, and what they refer to.

use super::LogPartReader;
use crate::error::LogStoreError;
use crate::summary_section::read_summary;
use model::Labels;

impl LogPartReader {
    /// Returns the number of rows of each row group.
    pub fn group_row_counts(&self) -> impl Iterator<Item = u64> {
        self.0.index.groups.iter().map(|group| group.rows.into())
    }

    /// Returns the streams of a row group in the order of its rows.
    pub fn group_streams(&self, group: usize) -> Result<Vec<Labels>, LogStoreError> {
        let runs = self.0.index.groups.get(group).into_iter().flat_map(|group| &group.runs);
        runs.map(|run| self.0.labels(run.stream)).collect()
    }

    /// Returns the columns of a row group's summary, or `None` if it has none of this version.
    ///
    /// # Errors
    /// The summary cannot be read, or is damaged. The rows do not depend on it.
    pub fn summary_columns(&self, group: usize, version: u8) -> Result<Option<Vec<Vec<u8>>>, LogStoreError> {
        read_summary(&*self.0.sections, group, self.0.index.groups.len(), version)
    }
}
