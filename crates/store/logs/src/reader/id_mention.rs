//! The search for an id that a row has in its line or in its structured metadata.

use super::LogPartState;
use crate::column::form::parse_hex32;
use crate::error::LogStoreError;
use crate::filter::{FilterProbes, FilterVerdict};
use memchr::memmem::Finder;

#[derive(Clone)]
pub(super) struct IdMention {
    pub finder: Finder<'static>,
    line_probes: FilterProbes,
    /// Empty unless the id has 32 hexadecimal digits.
    pool_probes: FilterProbes,
}

/// Where a row group can have an id, according to its filter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IdPresence {
    Absent,
    /// Filters do not have the ids of 32 digits that are within texts.
    OnlyInTexts,
    Anywhere,
}

impl IdMention {
    pub fn new(id: &str) -> IdMention {
        let mut line_probes = FilterProbes::default();
        line_probes.add(id.as_bytes());
        let pool_probes = parse_hex32(id.as_bytes()).map(FilterProbes::for_pooled_id).unwrap_or_default();
        IdMention { finder: Finder::new(id).into_owned(), line_probes, pool_probes }
    }

    pub fn uses_filters(&self) -> bool {
        !self.line_probes.is_empty() || !self.pool_probes.is_empty()
    }

    pub fn look_up(&self, part: &LogPartState, group: usize) -> Result<IdPresence, LogStoreError> {
        let is_absent = |probes: &FilterProbes| -> Result<bool, LogStoreError> {
            Ok(!probes.is_empty() && part.look_up_in_filter(group, probes)? == FilterVerdict::Absent)
        };
        // Filters do not have the texts of structured metadata. Row groups with counts have none.
        let has_only_lines = part.index.groups[group].row_counts.iter().any(|counts| !counts.is_empty());
        if has_only_lines && is_absent(&self.line_probes)? {
            return Ok(IdPresence::Absent);
        }
        Ok(if is_absent(&self.pool_probes)? { IdPresence::OnlyInTexts } else { IdPresence::Anywhere })
    }
}
