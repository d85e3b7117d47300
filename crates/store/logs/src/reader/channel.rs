//! The lines of a page, or its structured metadata: decodes columns on first use, and builds texts from them.

mod line_building;
mod piece_check;

use super::LogPartState;
use super::column::ColumnReader;
use super::group_data::ColumnBytes;
use super::group_layout::{ChannelLayout, StoredTemplate};
use super::page_region::PageRegion;
use super::row_group::ChannelReader;
use crate::column::relation::{ColumnNumber, RelationTerm, RowTimeUnit, TermSource};
use crate::error::LogStoreError;
use crate::page_templates::{TemplateRows, list_templates};
use block::codecs::frame;
use block::codecs::ints;
use bytes::Bytes;
use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

pub const INVALID_UTF8: LogStoreError = LogStoreError::Corrupt { why: "a line is not UTF-8" };
pub const PAGE_TOO_LARGE: LogStoreError = LogStoreError::Corrupt { why: "a page has more than 4 GiB" };
const WRONG_TEMPLATE_LIST: LogStoreError = LogStoreError::Corrupt { why: "a page has other templates than are listed" };

/// One page of a channel.
pub struct PageChannel<'a> {
    layout: &'a ChannelLayout,
    channel: &'a mut ChannelReader,
    /// The number of rows that were opened.
    rows: usize,
    /// The template of each of them. Empty until it is needed, if the header lists the templates of the page.
    row_templates: Vec<u32>,
    /// The templates that these rows have. Most templates of a row group are in few of its pages.
    used_templates: Vec<u32>,
    /// For each column.
    value_counts: Vec<PageValueCounts>,
    /// Number of values of each column that belong to rows before `next_row`.
    passed_values: Vec<u32>,
    next_row: usize,
    times: Arc<Vec<i64>>,
    /// Where to read the exact times, if `times` are rounded.
    exact: Option<ExactTimes<'a>>,
    pub frames: PageFrames<'a>,
    pub bytes_decoded: u64,
}

/// The values of a column in a page.
#[derive(Clone, Copy, Default)]
struct PageValueCounts {
    stored: usize,
    /// Those of the rows that were opened.
    opened: usize,
    /// How many of these rows have any.
    rows: u32,
    /// The template that was counted last, plus 1. Older releases gave a template several slots of one column.
    template: u32,
}

/// Where the frames of a channel's page are.
pub struct PageFrames<'a> {
    pub inner: &'a LogPartState,
    pub page: usize,
    /// Up to version 5, the page and the bounds of the frames in it: of the template numbers, then of each column.
    pub region: Option<(PageRegion<'a>, Vec<u64>)>,
}

impl PageFrames<'_> {
    fn read_templates(&self, layout: &ChannelLayout) -> Result<Bytes, LogStoreError> {
        if let Some((region, bounds)) = &self.region {
            return region.read(bounds[0]..bounds[1]);
        }
        let range = layout.template_place.locate_pages(self.page..self.page + 1)?;
        Ok(layout.template_pages.slice(range.start as usize..range.end as usize))
    }

    fn read_column(&self, column: usize, bytes: &ColumnBytes) -> Result<Bytes, LogStoreError> {
        match &self.region {
            Some((region, bounds)) => region.read(bounds[column + 1]..bounds[column + 2]),
            None => bytes.read_page(self.page),
        }
    }
}

/// Returns the numbers, if none is negative and all are below `limit`, which has at most 32 bits.
pub(super) fn narrow_numbers(numbers: &[i64], limit: usize) -> Option<Vec<u32>> {
    // Without branches, this compiles to vector instructions. A number outside of the range leaves a sign bit.
    let mut narrow = vec![0; numbers.len()];
    let mut signs = 0;
    for (narrow, number) in narrow.iter_mut().zip(numbers) {
        signs |= number | (limit as i64 - 1).wrapping_sub(*number);
        *narrow = *number as u32;
    }
    if signs < 0 { None } else { Some(narrow) }
}

impl<'a> PageChannel<'a> {
    /// Opens the first `until` of `count` rows.
    pub fn open(
        (layout, channel): (&'a ChannelLayout, &'a mut ChannelReader),
        times: &Arc<Vec<i64>>,
        (count, until): (usize, usize),
        exact: Option<ExactTimes<'a>>,
        frames: PageFrames<'a>,
    ) -> Result<PageChannel<'a>, LogStoreError> {
        let mut page = PageChannel {
            layout,
            channel,
            rows: count.min(until),
            row_templates: Vec::new(),
            used_templates: Vec::new(),
            value_counts: vec![PageValueCounts::default(); layout.columns.len()],
            passed_values: vec![0; layout.columns.len()],
            next_row: 0,
            times: times.clone(),
            exact,
            bytes_decoded: 0,
            frames,
        };
        match layout.page_templates.of_page(page.frames.page) {
            Some(listed) if page.rows == count => {
                if listed.iter().map(|own| own.rows as usize).sum::<usize>() != count {
                    return Err(WRONG_TEMPLATE_LIST);
                }
                page.count_values(listed, &[]);
            }
            _ => {
                page.row_templates = page.decode_templates(count)?;
                let (opened, later) = page.row_templates.split_at(page.rows);
                let [opened, later] = [opened, later].map(|numbers| list_templates(numbers, layout.templates.len()));
                page.count_values(&opened, &later);
                page.row_templates.truncate(until);
            }
        }

        for (column, counts) in page.channel.columns.iter_mut().zip(&page.value_counts) {
            if let Some(column) = column {
                column.select_page(page.frames.page, counts.stored, counts.opened);
            }
        }
        page.channel.was_opened = true;
        Ok(page)
    }

    fn decode_templates(&mut self, count: usize) -> Result<Vec<u32>, LogStoreError> {
        let frame = self.frames.read_templates(self.layout)?;
        self.bytes_decoded += frame.len() as u64;
        let data = if frame.is_empty() { &[][..] } else { frame::open(&frame)? };
        let data = if self.layout.row_templates.has_pages() { data } else { &[] };
        let mut numbers = Vec::new();
        self.layout.row_templates.decode_page(data, count, &mut numbers)?;
        narrow_numbers(&numbers, self.layout.templates.len())
            .ok_or(LogStoreError::corrupt("a row refers to an unknown template"))
    }

    /// Takes the templates of the rows that were opened, and of the others.
    fn count_values(&mut self, opened: &[TemplateRows], later: &[TemplateRows]) {
        self.used_templates.reserve_exact(opened.len());
        for &TemplateRows { template, rows } in opened {
            self.used_templates.push(template);
            for (_, column) in &self.layout.templates[template as usize].slots {
                let counts = &mut self.value_counts[*column as usize];
                counts.stored += rows as usize;
                counts.opened += rows as usize;
                if counts.template != template + 1 {
                    counts.template = template + 1;
                    counts.rows += rows;
                }
            }
        }
        for &TemplateRows { template, rows } in later {
            for (_, column) in &self.layout.templates[template as usize].slots {
                self.value_counts[*column as usize].stored += rows as usize;
            }
        }
    }

    /// Returns the template of each row.
    pub fn row_templates(&mut self) -> Result<&[u32], LogStoreError> {
        if self.row_templates.len() < self.rows {
            let numbers = self.decode_templates(self.rows)?;
            let found = list_templates(&numbers, self.layout.templates.len());
            if self.layout.page_templates.of_page(self.frames.page) != Some(&found) {
                return Err(WRONG_TEMPLATE_LIST);
            }
            self.row_templates = numbers;
        }
        Ok(&self.row_templates)
    }

    /// The templates that any row has, in ascending order.
    pub fn used_templates(&self) -> &[u32] {
        &self.used_templates
    }

    /// Returns the reader of a column, which must exist.
    #[inline]
    pub fn reader(&mut self, column: usize) -> &mut ColumnReader {
        self.channel.columns[column].get_or_insert_with(|| {
            let bytes = ColumnBytes::new(&self.channel.data, &self.layout.places[column]);
            let mut reader = Box::new(ColumnReader::new(&self.layout.columns[column], bytes, &self.channel.ids));
            let PageValueCounts { stored, opened, .. } = self.value_counts[column];
            reader.select_page(self.frames.page, stored, opened);
            reader
        })
    }

    /// Decodes the page of a column, without the terms of derived numbers.
    fn decode_column(&mut self, column: usize) -> Result<(), LogStoreError> {
        self.reader(column);
        let Some(reader) = &mut self.channel.columns[column] else { return Ok(()) };
        reader.decode_page(|bytes| {
            let frame = self.frames.read_column(column, bytes)?;
            self.bytes_decoded += frame.len() as u64;
            Ok(frame)
        })
    }

    /// Decodes the page of a column, and of the columns that it is derived from.
    #[cold]
    fn prepare_column(&mut self, column: usize) -> Result<(), LogStoreError> {
        let terms: Vec<Vec<RelationTerm>> = self.reader(column).terms().map(<[RelationTerm]>::to_vec).collect();
        self.decode_column(column)?;
        for (part, terms) in terms.iter().enumerate() {
            for term in terms {
                let values = match term.source {
                    TermSource::Time(unit) => self.value_times(column, unit)?,
                    TermSource::Number(number) => self.stored_numbers(number)?,
                };
                self.reader(column).add_term(part, &values, term.negative)?;
            }
        }
        let inner = self.frames.inner;
        let reader = self.reader(column);
        if let Some(ids) = reader.id_pool() {
            ids.read_ids(inner, reader.numbers(0))?;
        }
        reader.mark_ready();
        Ok(())
    }

    /// Returns the numbers that a term refers to. They may be in the same column as the derived ones.
    fn stored_numbers(&mut self, ColumnNumber { column, part }: ColumnNumber) -> Result<Vec<i64>, LogStoreError> {
        if column >= self.layout.columns.len() {
            return Err(LogStoreError::corrupt("a column is derived from an unknown column"));
        }
        if self.reader(column).terms().nth(part).is_none_or(|terms| !terms.is_empty()) {
            return Err(LogStoreError::corrupt("a column is derived from a derived column"));
        }
        self.decode_column(column)?;
        Ok(self.reader(column).numbers(part).to_vec())
    }

    /// Returns the row time for each value of a column.
    fn value_times(&mut self, column: usize, unit: RowTimeUnit) -> Result<Vec<i64>, LogStoreError> {
        if let Some(exact) = self.exact.take() {
            self.times = exact.read()?;
        }
        // A damaged page may have fewer times than rows. `ColumnReader::add_term` refuses that.
        if self.has_one_each(column) {
            return Ok(unit.convert(self.times[..self.rows.min(self.times.len())].to_vec()));
        }
        let uses = self.values_per_row(column);
        let times = self.times.clone();
        let rows = self.row_templates()?.iter().zip(times.iter());
        Ok(unit.convert(rows.flat_map(|(id, time)| std::iter::repeat_n(*time, uses[*id as usize])).collect()))
    }

    /// Returns whether each row has exactly one value of a column.
    fn has_one_each(&self, column: usize) -> bool {
        let counts = &self.value_counts[column];
        counts.rows as usize == self.rows && counts.opened == self.rows
    }

    pub fn has_values(&self, column: usize) -> bool {
        self.value_counts[column].opened > 0
    }

    /// Returns for each row and the end how many values of a column come before. `None` if each row has one.
    pub(super) fn row_starts(&mut self, column: usize) -> Result<Option<&[u32]>, LogStoreError> {
        if self.has_one_each(column) {
            return Ok(None);
        }
        if self.reader(column).page.row_starts.is_empty() {
            let uses = self.values_per_row(column);
            let mut starts = vec![0; self.rows + 1];
            let mut passed = 0;
            for (start, template) in starts[1..].iter_mut().zip(self.row_templates()?) {
                passed += uses[*template as usize] as u32;
                *start = passed;
            }
            self.reader(column).page.row_starts = starts;
        }
        Ok(Some(&self.reader(column).page.row_starts))
    }

    /// Returns the position of each row's value in the page of a column.
    pub fn value_positions<'r>(&mut self, column: usize, rows: &'r [u32]) -> Result<Cow<'r, [u32]>, LogStoreError> {
        let starts = self.row_starts(column)?;
        Ok(starts.map_or(rows.into(), |starts| rows.iter().map(|row| starts[*row as usize]).collect()))
    }

    /// Replaces ascending positions in the page of a column with their rows.
    pub fn rows_of_values(&mut self, column: usize, mut positions: Vec<u32>) -> Result<Vec<u32>, LogStoreError> {
        positions.retain(|position| (*position as usize) < self.value_counts[column].opened);
        if !positions.is_empty()
            && let Some(starts) = self.row_starts(column)?
        {
            let mut row = 0;
            for position in &mut positions {
                row += starts[row + 1..].iter().take_while(|next| **next <= *position).count();
                *position = row as u32;
            }
        }
        Ok(positions)
    }

    pub fn templates(&self) -> &'a [StoredTemplate] {
        &self.layout.templates
    }

    /// Returns a column, with its page decoded.
    pub fn column(&mut self, column: usize) -> Result<&ColumnReader, LogStoreError> {
        if !self.reader(column).is_ready() {
            self.prepare_column(column)?;
        }
        Ok(self.reader(column))
    }

    /// Returns how many values of a column a row has, by template. 0 for templates that no row has.
    fn values_per_row(&self, column: usize) -> Vec<usize> {
        let mut uses = vec![0; self.templates().len()];
        for template in self.used_templates.iter().map(|template| *template as usize) {
            uses[template] = self.templates()[template].slots.iter().filter(|(_, own)| *own as usize == column).count();
        }
        uses
    }
}

/// Where the exact times of a page are stored.
pub struct ExactTimes<'a> {
    pub inner: &'a LogPartState,
    pub frame: Range<u64>,
    pub decoder: &'a ints::IntDecoder,
    pub rows: usize,
}

impl ExactTimes<'_> {
    fn read(self) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let mut times = Vec::new();
        self.inner.read_times(self.frame, self.decoder, (self.rows, self.rows), &mut times)?;
        Ok(Arc::new(times))
    }
}
