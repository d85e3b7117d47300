//! Finds the pages of a part that are damaged or cannot be decoded. Frames that many pages depend on are corrected if
//! one bit has flipped.

use super::reader::MetricPartReader;
use super::{FORMAT_VERSION, section};
use crate::error::MetricStoreError;
use block::{BlockError, FrameChecksum, PartDamage, PartSections, UnreadableCause};
use model::TimeRange;
use std::sync::Arc;

impl MetricPartReader {
    /// Reads a whole part to find its damage. Returns `None` if damage leaves no row. Blocks.
    pub fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, MetricStoreError> {
        let mut damage = PartDamage::default();
        if !correct_directory(&*sections, &mut damage)? {
            return Ok(None);
        }
        let corrected = damage.apply(sections.clone());
        let Some(reader) = unless_refused(MetricPartReader::open(corrected.clone()))? else {
            let has_right_version = corrected.read(section::DIRECTORY, 0..1)?[0] == FORMAT_VERSION;
            return Ok(has_right_version.then(PartDamage::wholly_undecodable));
        };

        let has_intact_labels = reader.correct_labels(&mut damage)?;
        reader.correct_times(&mut damage)?;
        let has_intact_extras = damage.correct_section(&*sections, section::EXTRAS, FrameChecksum::FirstBytes)?;
        let reader = reader.with_sections(|_| damage.apply(sections));
        if unless_refused(reader.labels_where(|_| true))?.is_none() {
            return Ok(has_intact_labels.then(PartDamage::wholly_undecodable));
        }
        if unless_refused(reader.metadata())?.is_none() {
            damage.mark_unusable(section::EXTRAS, 0);
            damage.add_loss(UnreadableCause::of_refused_bytes(has_intact_extras), 0, TimeRange::ALL);
        }

        reader.find_damaged_pages(&mut damage)?;
        Ok(Some(damage))
    }

    /// Returns whether all frames of labels are intact or corrected.
    fn correct_labels(&self, damage: &mut PartDamage) -> Result<bool, MetricStoreError> {
        let mut are_intact = true;
        let mut start = 0;
        for frame in &self.directory.frames {
            let checksum = FrameChecksum::Listed(frame.crc);
            are_intact &= damage.correct_frame(&*self.sections, section::LABELS, start..start + frame.len, checksum)?;
            start += frame.len;
        }
        Ok(are_intact)
    }

    fn correct_times(&self, damage: &mut PartDamage) -> Result<(), MetricStoreError> {
        for (page, place) in self.directory.times.iter().zip(&self.times_places) {
            let checksum = FrameChecksum::Listed(page.crc);
            if !damage.correct_frame(&*self.sections, section::TIMES, place.bytes.clone(), checksum)? {
                damage.mark_broken(section::TIMES, place.bytes.clone());
            }
        }
        Ok(())
    }

    fn find_damaged_pages(&self, damage: &mut PartDamage) -> Result<(), MetricStoreError> {
        let mut readable_rows = 0;
        let mut refused = Vec::new();
        for (number, page) in self.directory.pages.iter().enumerate() {
            let cause = match unless_refused(self.count_page_rows(number)) {
                Ok(Some(rows)) => {
                    readable_rows += rows;
                    continue;
                }
                Ok(None) => UnreadableCause::of_refused_bytes(self.has_right_checksum(number)?),
                Err(MetricStoreError::Block(BlockError::BrokenFrame { .. })) => UnreadableCause::Damaged,
                Err(error) => return Err(error),
            };
            damage.mark_unusable(section::PAGES, number);
            refused.push((cause, page.times));
        }
        if refused.is_empty() && readable_rows != self.rows() {
            refused.push((UnreadableCause::Undecodable, TimeRange::ALL));
        }

        // The directory has only the sum of the samples of all pages, so the first page gets all that are lost.
        let mut lost_rows = self.rows().saturating_sub(readable_rows);
        for (cause, times) in refused {
            damage.add_loss(cause, lost_rows, times);
            lost_rows = 0;
        }
        Ok(())
    }

    fn has_right_checksum(&self, page: usize) -> Result<bool, MetricStoreError> {
        let data = self.sections.read(section::PAGES, self.pages_places[page].bytes.clone())?;
        Ok(crc32c::crc32c(&data) == self.directory.pages[page].crc)
    }

    fn count_page_rows(&self, page: usize) -> Result<u64, MetricStoreError> {
        let numbers = self.pages_places[page].numbers.clone().collect();
        let mut all = self.read_series(numbers, TimeRange::ALL);
        let mut rows = 0;
        while let Some(series) = all.next_unlabelled()? {
            rows += series.map_or(0, |series| series.times.len() + series.histograms.len()) as u64;
        }
        Ok(rows)
    }
}

/// Returns whether the directory is intact or corrected. Its first byte, the version, is outside of its checksum.
fn correct_directory(sections: &dyn PartSections, damage: &mut PartDamage) -> Result<bool, MetricStoreError> {
    let len = sections.len(section::DIRECTORY).unwrap_or(0);
    if !damage.correct_frame(sections, section::DIRECTORY, 1..len, FrameChecksum::FirstBytes)? {
        return Ok(false);
    }
    let difference = sections.read(section::DIRECTORY, 0..1)?[0] ^ FORMAT_VERSION;
    if difference.is_power_of_two() {
        damage.correct_bit(section::DIRECTORY, difference.trailing_zeros().into());
    }
    Ok(true)
}

/// Returns `None` if the reader refuses the bytes. Other errors, such as those of the store, say nothing about them.
fn unless_refused<T>(result: Result<T, MetricStoreError>) -> Result<Option<T>, MetricStoreError> {
    match result {
        Err(
            MetricStoreError::Corrupt { .. }
            | MetricStoreError::Decode(_)
            | MetricStoreError::Block(BlockError::Range { .. }),
        ) => Ok(None),
        other => other.map(Some),
    }
}
