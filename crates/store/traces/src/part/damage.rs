//! Finds the row groups of a part that are damaged.

use super::reader::TracePartReader;
use crate::error::TraceStoreError;
use crate::sections::{INDEX_SECTION, SPAN_COUNTS_SECTION, SpanSection, TRACE_INDEX_SECTION};
use block::{FrameChecksum, PartDamage, PartSections};
use std::sync::Arc;

impl TracePartReader {
    /// Reads a whole part to find its damage. Returns `None` if no row can be read. Blocks.
    pub fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, TraceStoreError> {
        let mut damage = PartDamage::default();
        if !damage.correct_section(&*sections, INDEX_SECTION, FrameChecksum::LastBytes)? {
            return Ok(None);
        }
        let has_counts = sections.len(SPAN_COUNTS_SECTION).is_some();
        if has_counts && !damage.correct_section(&*sections, SPAN_COUNTS_SECTION, FrameChecksum::LastBytes)? {
            damage.mark_unusable(SPAN_COUNTS_SECTION, 0);
        }
        let Some(reader) = unless_corrupt(TracePartReader::open(damage.apply(sections)))? else { return Ok(None) };

        for (group, meta) in reader.row_groups().iter().enumerate() {
            if unless_corrupt(reader.row_group(group).and_then(|spans| spans.check_columns()))?.is_none() {
                damage.mark_unusable(SpanSection::Core.kind(), group);
                damage.add_loss(meta.spans.into(), meta.times);
            } else if unless_corrupt(reader.text_filter(group))?.is_none() {
                damage.mark_unusable(SpanSection::Filters.kind(), group);
            }
        }

        // The stored index of traces has the numbers of row groups, which change if one is left out.
        if damage.loss().is_some() || unless_corrupt(reader.trace_index())?.is_none() {
            damage.mark_unusable(TRACE_INDEX_SECTION, 0);
        }
        Ok(Some(damage))
    }
}

/// Returns `None` if the stored bytes are at fault. Other errors, such as those of the store, say nothing about them.
fn unless_corrupt<T>(result: Result<T, TraceStoreError>) -> Result<Option<T>, TraceStoreError> {
    match result {
        Err(TraceStoreError::Corrupt { .. }) => Ok(None),
        other => other.map(Some),
    }
}
