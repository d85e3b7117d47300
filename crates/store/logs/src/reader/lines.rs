//! One page of a row group. Its lines, its structured metadata and its classes are each opened on first use.

use super::LogPartState;
use super::channel::{ExactTimes, INVALID_UTF8, PAGE_TOO_LARGE, PageChannel, PageFrames};
use super::group_layout::RowGroupLayout;
use super::outdated_levels::OutdatedLevels;
use super::page_region::PageRegion;
use super::row_group::ChannelReader;
use crate::error::LogStoreError;
use crate::index::{CLASSES_SECTION, GroupBody, LENGTHS_SECTION, RowGroupEntry};
use crate::metadata_text::parse_metadata;
use crate::row_classes::StoredClasses;
use crate::row_numbers::RowNumbers;
use log_columns::{ColumnId, ScanStats, TextColumn};
use model::{Labels, LogPage};
use std::sync::Arc;

pub const LINE_CHANNEL: usize = 0;
pub const METADATA_CHANNEL: usize = 1;

/// Building this many lines needs most columns, so the page is read at once.
const MIN_ROWS_FOR_WHOLE_PAGE: usize = 64;

/// The first rows of a page.
pub struct PagePrefix {
    pub page: usize,
    pub rows: usize,
    pub times: Arc<Vec<i64>>,
    pub has_exact_times: bool,
}

pub struct PageLines<'a> {
    pub(super) inner: &'a LogPartState,
    pub(super) entry: &'a RowGroupEntry,
    pub(super) layout: &'a RowGroupLayout,
    pub(super) prefix: PagePrefix,
    pub(super) unopened: Vec<Option<&'a mut ChannelReader>>,
    pub(super) group_classes: &'a mut Option<StoredClasses>,
    pub(super) group_lengths: &'a mut Option<RowNumbers>,
    pub(super) opened: OpenedParts<'a>,
}

#[derive(Default)]
pub struct OpenedParts<'a> {
    region: Option<PageRegion<'a>>,
    channels: [Option<PageChannel<'a>>; 2],
    classes: Vec<u32>,
    outdated_levels: Option<OutdatedLevels>,
    line_lengths: Vec<u32>,
    pub lines_built: u64,
}

impl<'a> PageLines<'a> {
    fn stored_rows(&self) -> usize {
        self.entry.rows_of_page(self.prefix.page, self.inner.index.page_rows).len()
    }

    /// Returns `None` from version 6 on.
    fn region(&mut self, is_whole: bool) -> Result<Option<PageRegion<'a>>, LogStoreError> {
        let GroupBody::Pages { pages, .. } = &self.entry.body else { return Ok(None) };
        if self.opened.region.as_ref().is_none_or(|region| is_whole && !region.is_whole()) {
            let region = PageRegion::open(self.inner, pages[self.prefix.page].clone(), !is_whole)?;
            for (own, _) in
                self.opened.channels.iter_mut().flatten().filter_map(|channel| channel.frames.region.as_mut())
            {
                *own = region.clone();
            }
            self.opened.region = Some(region);
        }
        Ok(self.opened.region.clone())
    }

    pub fn channel(&mut self, number: usize) -> Result<&mut PageChannel<'a>, LogStoreError> {
        if let Some(reader) = self.unopened.get_mut(number).and_then(Option::take) {
            let mut frames = PageFrames { inner: self.inner, page: self.prefix.page, region: None };
            if let Some(region) = self.region(false)? {
                let bounds = region.frames_of_last(&self.layout.channels[..=number])?;
                frames.region = Some((region, bounds));
            }
            let PagePrefix { page, rows, ref times, has_exact_times } = self.prefix;
            let stored_rows = self.stored_rows();
            let frame = self.entry.times[page].clone();
            let exact = ExactTimes { inner: self.inner, frame, decoder: &self.layout.times, rows: stored_rows };
            let exact = if has_exact_times { None } else { Some(exact) };
            let channel = (&self.layout.channels[number], reader);
            let opened = PageChannel::open(channel, times, (stored_rows, rows), exact, frames)?;
            self.opened.channels[number] = Some(opened);
        }
        self.opened.channels[number].as_mut().ok_or(LogStoreError::corrupt("a channel of a page cannot be opened"))
    }

    /// Returns the channel of a column, and the column's number in it.
    pub fn locate(&mut self, column: ColumnId) -> Result<(&mut PageChannel<'a>, usize), LogStoreError> {
        let (channel, number) = self.layout.locate(column);
        Ok((self.channel(channel)?, number))
    }

    /// Returns the classes of the row group, and the class of each row of the page.
    pub fn classes(&mut self) -> Result<Option<(&StoredClasses, &[u32])>, LogStoreError> {
        if self.group_classes.is_none() && !self.entry.classes.is_empty() {
            let stored = self.inner.read(CLASSES_SECTION, self.entry.classes.clone())?;
            *self.group_classes = Some(StoredClasses::open(&stored)?);
        }
        let Some(classes) = &*self.group_classes else { return Ok(None) };
        if self.opened.classes.is_empty() {
            self.opened.classes = classes.decode_page(self.prefix.page, self.stored_rows())?;
        }
        Ok(Some((classes, &self.opened.classes)))
    }

    /// Returns the rows whose stored levels may not hold for these level fields. `None` if all do, or none are stored.
    pub fn outdated_levels(&mut self, fields: &[String]) -> Result<Option<&OutdatedLevels>, LogStoreError> {
        if self.opened.outdated_levels.is_none()
            && let Some((classes, _)) = self.classes()?
            && classes.table.level_fields != fields
        {
            let stored = classes.table.level_fields.clone();
            self.opened.outdated_levels = Some(OutdatedLevels::find(self, &stored, fields)?);
        }
        Ok(self.opened.outdated_levels.as_ref())
    }

    /// Returns the length of each line of the page, if it is stored.
    pub fn line_lengths(&mut self) -> Result<Option<&[u32]>, LogStoreError> {
        if self.group_lengths.is_none() && !self.entry.line_lengths.is_empty() {
            let stored = self.inner.read(LENGTHS_SECTION, self.entry.line_lengths.clone())?;
            *self.group_lengths = Some(RowNumbers::open(&stored)?);
        }
        let Some(lengths) = &*self.group_lengths else { return Ok(None) };
        if self.opened.line_lengths.is_empty() {
            self.opened.line_lengths = lengths.decode_page(self.prefix.page, self.stored_rows())?;
        }
        Ok(Some(&self.opened.line_lengths))
    }

    fn build_texts(&mut self, channel: usize, rows: &[u32]) -> Result<TextColumn, LogStoreError> {
        self.region(rows.len() >= MIN_ROWS_FOR_WHOLE_PAGE.min(self.stored_rows()))?;
        let usual_len = (self.entry.raw_bytes / u64::from(self.entry.rows.max(1))).min(1 << 10) as usize;
        let (text, ends) = self.channel(channel)?.build_lines(rows, usual_len)?;
        checked_column((0..rows.len() as u32).collect(), text, ends)
    }

    pub fn read_lines(&mut self, rows: &[u32]) -> Result<TextColumn, LogStoreError> {
        self.opened.lines_built += rows.len() as u64;
        self.build_texts(LINE_CHANNEL, rows)
    }

    pub fn read_metadata(&mut self, rows: &[u32]) -> Result<Vec<Labels>, LogStoreError> {
        if !self.layout.has_metadata() {
            return Ok(vec![Labels::empty(); rows.len()]);
        }
        let texts = self.build_texts(METADATA_CHANNEL, rows)?;
        let mut all: Vec<Labels> = Vec::with_capacity(rows.len());
        for code in texts.codes.iter().copied() {
            let same = all.last().filter(|_| texts.get(code - 1) == texts.get(code)).cloned();
            all.push(same.map_or_else(|| parse_metadata(texts.get(code)), Ok)?);
        }
        Ok(all)
    }

    /// Without `needs_lines`, the lines are empty.
    pub fn read_rows(&mut self, labels: Labels, rows: &[u32], needs_lines: bool) -> Result<LogPage, LogStoreError> {
        let mut page = LogPage::new(labels);
        page.times = rows.iter().map(|row| self.prefix.times[*row as usize]).collect();
        if needs_lines {
            let lines = self.read_lines(rows)?;
            page.text = lines.text;
            page.ends = lines.ends;
        } else {
            page.ends.resize(rows.len(), 0);
        }

        if self.layout.has_metadata() {
            page.metadata = self.read_metadata(rows)?;
        }
        if page.metadata.iter().all(Labels::is_empty) {
            page.metadata.clear();
        }
        Ok(page)
    }

    pub fn record_work(&self, rows_read: usize, stats: &ScanStats) {
        stats.record(|counts| {
            counts.rows_read += rows_read as u64;
            counts.lines_built += self.opened.lines_built;
            counts.bytes_decoded +=
                self.opened.channels.iter().flatten().map(|channel| channel.bytes_decoded).sum::<u64>();
        });
    }
}

/// Checks all texts at once.
pub fn checked_column(codes: Vec<u32>, text: Vec<u8>, ends: Vec<u32>) -> Result<TextColumn, LogStoreError> {
    if u32::try_from(text.len()).is_err() {
        return Err(PAGE_TOO_LARGE);
    }
    let text = String::from_utf8(text).map_err(|_| INVALID_UTF8)?;
    if ends.iter().any(|end| !text.is_char_boundary(*end as usize)) {
        return Err(INVALID_UTF8);
    }
    Ok(TextColumn { codes, text, ends })
}
