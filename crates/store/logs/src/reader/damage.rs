//! Verifies a part, and finds the row groups that are damaged or cannot be decoded.

use super::LogPartReader;
use super::lines::{LINE_CHANNEL, PagePrefix};
use crate::error::LogStoreError;
use crate::index::{
    CLASSES_SECTION, COUNTS_SECTION, DATA_SECTION, IDS_SECTION, INDEX_SECTION, LENGTHS_SECTION, LogPartIndex,
    RowGroupEntry, SEARCH_SECTION, TIMES_SECTION,
};
use crate::row_classes::StoredClasses;
use crate::row_counts::{self, CountInterval};
use crate::row_numbers::RowNumbers;
use crate::search_keys::KeyTable;
use crate::selection::LineSelection;
use block::{BlockError, FrameChecksum, PartDamage, PartSections, UnreadableCause};
use std::sync::Arc;

impl LogPartReader {
    /// Decodes everything. Builds only the lines whose literals and values leave a doubt.
    ///
    /// # Errors
    /// The first error found.
    pub fn verify(&self) -> Result<(), LogStoreError> {
        for (number, group) in self.0.index.groups.iter().enumerate() {
            self.verify_rows(number)?;
            self.verify_keys(group)?;
            self.verify_classes(number)?;
            self.verify_line_lengths(number)?;
            self.verify_row_counts(number)?;
        }
        Ok(())
    }

    /// Reads a whole part to find its damage. Returns `None` if damage leaves no row. Blocks.
    pub fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, LogStoreError> {
        let mut damage = PartDamage::default();
        if !damage.correct_section(&*sections, INDEX_SECTION, FrameChecksum::LastBytes)? {
            return Ok(None);
        }
        let Some(reader) = unless_refused(LogPartReader::open(damage.apply(sections.clone())))? else {
            return Ok(Some(PartDamage::wholly_undecodable()));
        };

        for (number, group) in reader.0.index.groups.iter().enumerate() {
            if unless_refused(reader.verify_rows(number))?.is_none() {
                damage.mark_unusable(DATA_SECTION, number);
                damage.add_loss(find_cause(&*sections, group)?, group.rows.into(), group.times());
                continue;
            }
            if unless_refused(reader.verify_keys(group))?.is_none() {
                damage.mark_unusable(SEARCH_SECTION, number);
            }
            if unless_refused(reader.verify_classes(number))?.is_none() {
                damage.mark_unusable(CLASSES_SECTION, number);
            }
            if unless_refused(reader.verify_line_lengths(number))?.is_none() {
                damage.mark_unusable(LENGTHS_SECTION, number);
            }
            if unless_refused(reader.verify_row_counts(number))?.is_none() {
                damage.mark_unusable(COUNTS_SECTION, number);
            }
        }
        Ok(Some(damage))
    }

    fn verify_rows(&self, number: usize) -> Result<(), LogStoreError> {
        let mut rows = 0;
        let without_lines = LineSelection { needs_lines: false, ..LineSelection::all() };
        for page in self.pages_in_groups(&without_lines, number..number + 1) {
            rows += page?.len();
        }
        if rows != self.0.index.groups[number].rows as usize {
            return Err(LogStoreError::corrupt("the pages and the index have different numbers of rows"));
        }

        let mut reader = self.0.open_group(number)?;
        for page in 0..reader.meta().page_count() {
            let times = reader.times(&self.0, page, usize::MAX)?;
            let rows = times.len();
            let mut lines = reader.open_page(&self.0, PagePrefix { page, rows, times, has_exact_times: true });
            if !lines.channel(LINE_CHANNEL)?.has_valid_pieces()? {
                lines.read_lines(&Vec::from_iter(0..rows as u32))?;
            }
        }
        reader.verify_ids(&self.0)
    }

    pub(super) fn verify_keys(&self, group: &RowGroupEntry) -> Result<(), LogStoreError> {
        if group.key_table.is_empty() {
            return Ok(());
        }
        KeyTable::open(group.key_directory_len, |range| self.0.read_key_table(group, range))?.verify()
    }

    fn verify_classes(&self, number: usize) -> Result<(), LogStoreError> {
        let index = &self.0.index;
        let group = &index.groups[number];
        if group.classes.is_empty() {
            return Ok(());
        }
        let classes = StoredClasses::open(&self.0.read(CLASSES_SECTION, group.classes.clone())?)?;
        let rows = |page| group.rows_of_page(page, index.page_rows).len();
        for page in 0..group.page_count() {
            classes.decode_page(page, rows(page))?;
        }
        Ok(())
    }

    fn verify_line_lengths(&self, number: usize) -> Result<(), LogStoreError> {
        let stored = self.0.index.groups[number].line_lengths.clone();
        if stored.is_empty() {
            return Ok(());
        }
        RowNumbers::open(&self.0.read(LENGTHS_SECTION, stored)?).map(drop)
    }

    pub(super) fn verify_row_counts(&self, number: usize) -> Result<(), LogStoreError> {
        let group = &self.0.index.groups[number];
        let mut reader = self.0.open_group(number)?;
        for interval in CountInterval::ALL {
            if group.row_counts[interval as usize].is_empty() {
                continue;
            }
            let pages = (0..group.page_count()).map(|page| reader.times(&self.0, page, usize::MAX));
            let times = pages.collect::<Result<Vec<_>, _>>()?;
            let expected =
                row_counts::encode(&group.runs, times.iter().flat_map(|page| page.iter().copied()), interval);
            if expected != Some(self.0.read_row_counts(group, interval)?) {
                return Err(LogStoreError::corrupt("the row counts of a row group do not match its times"));
            }
        }
        Ok(())
    }
}

/// Returns why the rows of a row group were refused.
fn find_cause(sections: &dyn PartSections, group: &RowGroupEntry) -> Result<UnreadableCause, BlockError> {
    for kind in [TIMES_SECTION, DATA_SECTION, IDS_SECTION] {
        if !block::has_right_checksums(sections, kind, group.extent(kind))? {
            return Ok(UnreadableCause::Damaged);
        }
    }
    Ok(UnreadableCause::Undecodable)
}

/// Removes from an index what `find_damage` has marked. A damaged row group keeps its number, and has no rows.
pub(super) fn skip_unusable(index: &mut LogPartIndex, sections: &dyn PartSections) {
    for (number, group) in index.groups.iter_mut().enumerate() {
        let no_keys = group.key_table.start..group.key_table.start;
        if sections.is_unusable(DATA_SECTION, number) {
            *group = RowGroupEntry { key_table: no_keys, ..RowGroupEntry::default() };
        } else if sections.is_unusable(SEARCH_SECTION, number) {
            group.key_table = no_keys;
        }
        if sections.is_unusable(CLASSES_SECTION, number) {
            group.classes = 0..0;
        }
        if sections.is_unusable(LENGTHS_SECTION, number) {
            group.line_lengths = 0..0;
        }
        if sections.is_unusable(COUNTS_SECTION, number) {
            group.row_counts = Default::default();
        }
    }
}

/// Returns `None` if the reader refuses the bytes. Other errors, such as those of the store, say nothing about them.
fn unless_refused<T>(result: Result<T, LogStoreError>) -> Result<Option<T>, LogStoreError> {
    match result {
        Err(LogStoreError::Corrupt { .. } | LogStoreError::Block(BlockError::Range { .. })) => Ok(None),
        other => other.map(Some),
    }
}
