//! Finds the row groups of a part that are damaged or cannot be decoded.

use super::index::TracePartIndex;
use super::reader::TracePartReader;
use crate::error::TraceStoreError;
use crate::row_group::SpanGroupEntry;
use crate::sections::{INDEX_SECTION, SPAN_COUNTS_SECTION, SpanSection, TRACE_INDEX_SECTION};
use block::{BlockError, FrameChecksum, PartDamage, PartSections, UnreadableCause};
use spans::{OtlpWriter, SpanTable};
use std::sync::Arc;

impl TracePartReader {
    /// Reads a whole part to find its damage. Returns `None` if damage leaves no row. Blocks.
    pub fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, TraceStoreError> {
        let mut damage = PartDamage::default();
        if !damage.correct_section(&*sections, INDEX_SECTION, FrameChecksum::LastBytes)? {
            return Ok(None);
        }
        let has_counts = sections.len(SPAN_COUNTS_SECTION).is_some();
        if has_counts && !damage.correct_section(&*sections, SPAN_COUNTS_SECTION, FrameChecksum::LastBytes)? {
            damage.mark_unusable(SPAN_COUNTS_SECTION, 0);
        }
        let Some(reader) = unless_refused(TracePartReader::open(damage.apply(sections.clone())))? else {
            return Ok(Some(PartDamage::wholly_undecodable()));
        };
        let index = TracePartIndex::read(&*damage.apply(sections.clone()))?;

        for (group, meta) in reader.row_groups().iter().enumerate() {
            if unless_refused(reader.decode_row_group(group))?.is_none() {
                damage.mark_unusable(SpanSection::Core.kind(), group);
                damage.add_loss(find_cause(&*sections, &index.entry(group))?, meta.spans.into(), meta.times);
            } else if unless_refused(reader.text_filter(group))?.is_none() {
                damage.mark_unusable(SpanSection::Filters.kind(), group);
            }
        }

        // The stored index of traces has the numbers of row groups, which change if one is left out.
        if damage.loss().is_some() || unless_refused(reader.trace_index())?.is_none() {
            damage.mark_unusable(TRACE_INDEX_SECTION, 0);
        }
        Ok(Some(damage))
    }

    fn decode_row_group(&self, group: usize) -> Result<(), TraceStoreError> {
        let spans = self.row_group(group)?;
        spans.check_columns()?;
        // The writer requests all columns.
        OtlpWriter::new(&*spans)?;
        spans.tree()?;
        Ok(())
    }
}

/// Returns why the spans of a row group were refused.
fn find_cause(sections: &dyn PartSections, group: &SpanGroupEntry) -> Result<UnreadableCause, BlockError> {
    for section in [SpanSection::Headers].into_iter().chain(SpanSection::OF_COLUMNS) {
        if !block::has_right_checksums(sections, section.kind(), group.ranges[section as usize].clone())? {
            return Ok(UnreadableCause::Damaged);
        }
    }
    Ok(UnreadableCause::Undecodable)
}

/// Returns `None` if the reader refuses the bytes. Other errors, such as those of the store, say nothing about them.
fn unless_refused<T>(result: Result<T, TraceStoreError>) -> Result<Option<T>, TraceStoreError> {
    match result {
        Err(
            TraceStoreError::Corrupt { .. }
            | TraceStoreError::Column(_)
            | TraceStoreError::Block(BlockError::Range { .. }),
        ) => Ok(None),
        other => other.map(Some),
    }
}
