//! Rows of one stream and page, as the engine reads them.

use super::lines::{LINE_CHANNEL, METADATA_CHANNEL, PageLines};
use crate::detected_levels::{add_detected_levels, add_known_levels};
use crate::error::LogStoreError;
use log_columns::{
    ColumnId, LineTemplate, ReadFailed, RowClasses, StoredRows, TextColumn, TextSpans, ValueCodes, ValueSearch,
    ValueShape,
};
use model::{Labels, LogPage};
use std::borrow::Cow;
use std::ops::Range;
use wire::discover::DETECTED_LEVEL;

/// The column of the lines that have no template.
const WHOLE_LINES: ColumnId = ColumnId(0);

pub struct RowPart<'p, 'l> {
    pub labels: &'p Labels,
    /// In the page.
    pub rows: Range<usize>,
    pub page: &'p mut PageLines<'l>,
    /// See [`crate::LineSelection::level_fields`].
    pub level_fields: Option<&'p [String]>,
    /// The cause of the first [`ReadFailed`].
    pub failure: &'p mut Option<LogStoreError>,
}

impl<'l> RowPart<'_, 'l> {
    fn read<'s, T>(
        &'s mut self,
        read: impl FnOnce(&'s mut PageLines<'l>) -> Result<T, LogStoreError>,
    ) -> Result<T, ReadFailed> {
        read(self.page).map_err(|error| {
            self.failure.get_or_insert(error);
            ReadFailed
        })
    }

    pub fn rows_in_page<'r>(&self, rows: &'r [u32]) -> Cow<'r, [u32]> {
        match self.rows.start as u32 {
            0 => rows.into(),
            start => rows.iter().map(|row| start + row).collect(),
        }
    }

    /// Adds detected levels to the `page` of some rows, if they are wanted and the classes have them.
    pub fn add_stored_levels(&mut self, version: u8, rows: &[u32], page: &mut LogPage) -> Result<(), ReadFailed> {
        if self.detects_levels() && self.labels.get(DETECTED_LEVEL).is_none() && self.classes(version)?.is_some() {
            add_known_levels(page, &self.detect_levels(version, rows)?);
        }
        Ok(())
    }

    fn detect_levels_in_lines(&mut self, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        let page = self.read_rows(rows)?;
        Ok(TextColumn::of_label(DETECTED_LEVEL, &page.metadata, (0..rows.len() as u32).collect()))
    }

    fn templates(&mut self, channel: usize) -> Result<&[u32], ReadFailed> {
        let rows = self.rows.clone();
        self.read(|page| Ok(&page.channel(channel)?.row_templates()?[rows]))
    }
}

impl StoredRows for RowPart<'_, '_> {
    fn labels(&self) -> &Labels {
        self.labels
    }

    fn times(&self) -> &[i64] {
        &self.page.prefix.times[self.rows.clone()]
    }

    fn numbering(&self) -> u64 {
        self.page.layout.numbering
    }

    fn line_templates(&mut self) -> Result<&[u32], ReadFailed> {
        self.templates(LINE_CHANNEL)
    }

    fn used_line_templates(&mut self) -> Result<Option<&[u32]>, ReadFailed> {
        // The templates of other streams would mostly be in the way.
        if self.rows != (0..self.page.prefix.rows) {
            return Ok(None);
        }
        self.read(|page| Ok(Some(page.channel(LINE_CHANNEL)?.used_templates())))
    }

    fn line_template(&self, number: u32) -> Option<LineTemplate<'_>> {
        self.page.layout.line_template(number)
    }

    fn may_have_metadata(&self, test: &dyn Fn(&str) -> bool) -> bool {
        self.page.layout.metadata_names.as_ref().is_none_or(|names| names.iter().any(|name| test(name)))
    }

    fn metadata_templates(&mut self) -> Result<&[u32], ReadFailed> {
        self.templates(METADATA_CHANNEL)
    }

    fn metadata_template(&self, number: u32) -> Option<Vec<(String, ColumnId)>> {
        let fields = self.page.layout.metadata_template(number)?;
        Some(fields.into_iter().map(|(name, column)| (name.to_owned(), column)).collect())
    }

    fn value_shape(&self, column: ColumnId) -> ValueShape {
        self.page.layout.value_shape(column)
    }

    fn read_values(&mut self, column: ColumnId, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        if column == WHOLE_LINES {
            self.page.opened.lines_built += rows.len() as u64;
        }
        let rows = self.rows_in_page(rows);
        self.read(|page| {
            let (channel, column) = page.locate(column)?;
            let positions = channel.value_positions(column, &rows)?;
            channel.column(column)?.text_column(&positions)
        })
    }

    fn read_numbers(&mut self, column: ColumnId, rows: &[u32]) -> Result<Option<Vec<f64>>, ReadFailed> {
        let rows = self.rows_in_page(rows);
        self.read(|page| {
            let (channel, column) = page.locate(column)?;
            let positions = channel.value_positions(column, &rows)?;
            Ok(channel.column(column)?.decimals(&positions))
        })
    }

    fn read_codes(&mut self, column: ColumnId) -> Result<Option<ValueCodes>, ReadFailed> {
        let own = self.rows.clone();
        self.read(|page| {
            let (channel, column) = page.locate(column)?;
            channel.read_codes(column, own)
        })
    }

    fn read_entries(&mut self, column: ColumnId, codes: Range<u32>, out: &mut TextSpans) -> Result<bool, ReadFailed> {
        self.read(|page| {
            let (channel, column) = page.locate(column)?;
            let reader = channel.reader(column);
            let dictionary = reader.dictionary.as_ref().ok_or(LogStoreError::corrupt("a column has no dictionary"))?;
            dictionary.read_entries(codes.start as usize..codes.end as usize, &reader.bytes, out)
        })
    }

    fn search_values(&mut self, column: ColumnId, search: &dyn ValueSearch) -> Result<Vec<u32>, ReadFailed> {
        let own = self.rows.start as u32..self.rows.end as u32;
        self.read(|page| {
            let (channel, column) = page.locate(column)?;
            let found = channel.search_values(column, search)?;
            let from_own = found[found.partition_point(|row| *row < own.start)..].iter();
            Ok(from_own.take_while(|row| own.contains(row)).map(|row| row - own.start).collect())
        })
    }

    fn classes(&mut self, version: u8) -> Result<Option<RowClasses<'_>>, ReadFailed> {
        let own = self.rows.clone();
        let stored = self.read(PageLines::classes)?.filter(|(classes, _)| classes.table.version == version);
        Ok(stored.map(|(classes, rows)| RowClasses { labels: &classes.table.labels, rows: &rows[own] }))
    }

    fn line_lengths(&mut self) -> Result<Option<&[u32]>, ReadFailed> {
        let own = self.rows.clone();
        Ok(self.read(PageLines::line_lengths)?.map(|lengths| &lengths[own]))
    }

    fn detects_levels(&self) -> bool {
        self.level_fields.is_some()
    }

    fn detect_levels(&mut self, version: u8, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        let in_page = self.rows_in_page(rows);
        let stored = self.read(PageLines::classes)?.filter(|(classes, _)| classes.table.version == version);
        let Some((classes, of_rows)) = stored else { return self.detect_levels_in_lines(rows) };
        let codes = in_page.iter().map(|row| of_rows[*row as usize]).collect();
        let mut levels = TextColumn::of_label(DETECTED_LEVEL, &classes.table.labels, codes);

        let fields = self.level_fields.unwrap_or_default();
        let stream = self.labels;
        let outdated = self.read(|page| page.outdated_levels(fields))?;
        let positions = outdated.map(|outdated| outdated.positions_among(stream, &in_page)).unwrap_or_default();
        if positions.is_empty() {
            return Ok(levels);
        }

        let outdated_rows: Vec<u32> = positions.iter().map(|position| rows[*position]).collect();
        let detected = self.detect_levels_in_lines(&outdated_rows)?;
        let new_codes: Vec<u32> =
            (0..detected.ends.len() as u32).map(|code| levels.add_text(detected.get(code))).collect();
        for (position, code) in positions.into_iter().zip(detected.codes) {
            levels.codes[position] = new_codes[code as usize];
        }
        Ok(levels)
    }

    fn read_lines(&mut self, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        let rows = self.rows_in_page(rows);
        self.read(|page| page.read_lines(&rows))
    }

    fn read_metadata(&mut self, rows: &[u32]) -> Result<Vec<Labels>, ReadFailed> {
        let rows = self.rows_in_page(rows);
        self.read(|page| page.read_metadata(&rows))
    }

    fn read_rows(&mut self, rows: &[u32]) -> Result<LogPage, ReadFailed> {
        let rows = self.rows_in_page(rows);
        let labels = self.labels.clone();
        let mut page = self.read(|page| page.read_rows(labels, &rows, true))?;
        self.level_fields.into_iter().for_each(|fields| add_detected_levels(&mut page, fields));
        Ok(page)
    }
}
