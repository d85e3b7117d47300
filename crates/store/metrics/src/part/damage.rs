//! Finds the pages of a part that are damaged. Frames that many pages depend on are corrected if one bit has flipped.

use super::reader::MetricPartReader;
use super::{FORMAT_VERSION, section};
use crate::error::MetricStoreError;
use block::{FrameChecksum, PartDamage, PartSections};
use model::TimeRange;
use std::sync::Arc;

impl MetricPartReader {
    /// Reads a whole part to find its damage. Returns `None` if no row can be read. Blocks.
    pub fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, MetricStoreError> {
        let mut damage = PartDamage::default();
        if !correct_directory(&*sections, &mut damage)? {
            return Ok(None);
        }
        let opened = MetricPartReader::open(damage.apply(sections.clone()));
        let Some(reader) = unless_corrupt(opened)? else { return Ok(None) };

        reader.correct_shared_frames(&mut damage)?;
        let reader = reader.with_sections(|_| damage.apply(sections));
        if unless_corrupt(reader.labels_where(|_| true))?.is_none() {
            return Ok(None);
        }
        if unless_corrupt(reader.metadata())?.is_none() {
            damage.mark_unusable(section::EXTRAS, 0);
            damage.add_loss(0, TimeRange::ALL);
        }

        reader.find_damaged_pages(&mut damage)?;
        Ok(Some(damage))
    }

    /// A frame that cannot be corrected fails when it is used.
    fn correct_shared_frames(&self, damage: &mut PartDamage) -> Result<(), MetricStoreError> {
        let sections = &*self.sections;
        let mut start = 0;
        for frame in &self.directory.frames {
            damage.correct_frame(
                sections,
                section::LABELS,
                start..start + frame.len,
                FrameChecksum::Listed(frame.crc),
            )?;
            start += frame.len;
        }
        for (page, place) in self.directory.times.iter().zip(&self.times_places) {
            damage.correct_frame(sections, section::TIMES, place.bytes.clone(), FrameChecksum::Listed(page.crc))?;
        }
        damage.correct_section(sections, section::EXTRAS, FrameChecksum::FirstBytes)?;
        Ok(())
    }

    fn find_damaged_pages(&self, damage: &mut PartDamage) -> Result<(), MetricStoreError> {
        // The directory has only the sum of the samples of all pages.
        let mut lost_rows = self.rows();
        let mut lost_times = TimeRange::EMPTY;
        for (number, page) in self.directory.pages.iter().enumerate() {
            if let Some(rows) = unless_corrupt(self.count_page_rows(number))? {
                lost_rows = lost_rows.saturating_sub(rows);
            } else {
                damage.mark_unusable(section::PAGES, number);
                lost_times = lost_times.union(page.times);
            }
        }
        if !lost_times.is_empty() {
            damage.add_loss(lost_rows, lost_times);
        }
        Ok(())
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

/// Returns `None` if the stored bytes are at fault. Other errors, such as those of the store, say nothing about them.
fn unless_corrupt<T>(result: Result<T, MetricStoreError>) -> Result<Option<T>, MetricStoreError> {
    match result {
        Err(MetricStoreError::Corrupt { .. }) => Ok(None),
        other => other.map(Some),
    }
}
