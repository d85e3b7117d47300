//! Merges a tenant's lines, adds their classes and summaries, and checks that none is lost.

use crate::error::BuiltinSignalError;
use block::TenantPart;
use delete_filter::HiddenRows;
use logs::{LogMerge, LogPartReader, LogStoreSettings};
use signals::MergeRequest;
use std::sync::Arc;

pub struct CheckedLogMerge {
    merge: LogMerge,
    /// Including duplicates. `None` if it is unknown, or was checked.
    expected_rows: Option<u64>,
    merged_rows: u64,
}

impl CheckedLogMerge {
    pub fn new(
        inputs: &[LogPartReader],
        request: &MergeRequest<'_>,
        settings: &LogStoreSettings,
    ) -> Result<CheckedLogMerge, BuiltinSignalError> {
        let hidden = HiddenRows::from_requests(request.deletes.iter().map(|request| &**request))?;
        let mut inputs = inputs.to_vec();
        for (input, repeats) in inputs.iter_mut().zip(request.repeats) {
            *input = input.without_repeats(repeats.clone());
        }
        let mut merge = LogMerge::new(request.tenant.clone(), &inputs, request.range, request.part_bytes, settings)?
            .with_annotator(stored_logs::new_annotator);
        if !hidden.is_empty() {
            merge = merge.with_filter(Arc::new(move |page| hidden.remove_hidden(page)));
        }
        Ok(CheckedLogMerge { merge, expected_rows: request.expected_rows, merged_rows: 0 })
    }
}

impl Iterator for CheckedLogMerge {
    type Item = Result<TenantPart, BuiltinSignalError>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.merge.next() {
            Some(Ok(part)) => {
                self.merged_rows += part.rows;
                Some(Ok(part))
            }
            Some(Err(error)) => Some(Err(error.into())),
            None => {
                let rows = self.expected_rows.take()?;
                let found = self.merged_rows;
                (rows != found + self.merge.duplicates())
                    .then_some(Err(BuiltinSignalError::RowCountMismatch { rows, found }))
            }
        }
    }
}
