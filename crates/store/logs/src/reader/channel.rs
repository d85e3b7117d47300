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
use block::codecs::frame;
use block::codecs::ints;
use bytes::Bytes;
use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

pub const INVALID_UTF8: LogStoreError = LogStoreError::Corrupt { why: "a line is not UTF-8" };
pub const PAGE_TOO_LARGE: LogStoreError = LogStoreError::Corrupt { why: "a page has more than 4 GiB" };

/// One page of a channel.
pub struct PageChannel<'a> {
    layout: &'a ChannelLayout,
    channel: &'a mut ChannelReader,
    /// The template of each row of the page.
    row_templates: Vec<u32>,
    /// The templates that these rows have. Most templates of a row group are in few of its pages.
    used_templates: Vec<u32>,
    /// For each column, how many values the page has, and how many of them belong to `row_templates`.
    value_counts: Vec<(usize, usize)>,
    /// Number of values of each column that belong to rows before `next_row`.
    passed_values: Vec<u32>,
    next_row: usize,
    times: Arc<Vec<i64>>,
    /// Where to read the exact times, if `times` are rounded.
    exact: Option<ExactTimes<'a>>,
    pub frames: PageFrames<'a>,
    pub bytes_decoded: u64,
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

/// Returns the numbers, if all are below `templates`.
fn check_templates(numbers: &[i64], templates: usize) -> Result<Vec<u32>, LogStoreError> {
    // Without branches, this compiles to vector instructions. A number outside of the range leaves a sign bit.
    let signs = numbers.iter().fold(0, |signs, number| signs | number | (templates as i64 - 1).wrapping_sub(*number));
    if signs < 0 {
        return Err(LogStoreError::corrupt("a row refers to an unknown template"));
    }
    Ok(numbers.iter().map(|number| *number as u32).collect())
}

/// Returns how often each of `templates` numbers occurs.
fn count_templates(numbers: &[u32], templates: usize) -> Vec<u32> {
    let mut counts = vec![0; templates];
    // Most rows have the template of their neighbours.
    let (chunks, rest) = numbers.as_chunks::<16>();
    for chunk in chunks {
        if chunk.iter().fold(0, |differences, number| differences | (number ^ chunk[0])) == 0 {
            counts[chunk[0] as usize] += chunk.len() as u32;
            continue;
        }
        for number in chunk {
            counts[*number as usize] += 1;
        }
    }
    for number in rest {
        counts[*number as usize] += 1;
    }
    counts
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
        let frame = frames.read_templates(layout)?;
        let data = if frame.is_empty() { &[][..] } else { frame::open(&frame)? };
        let data = if layout.row_templates.has_pages() { data } else { &[] };
        let mut numbers = Vec::new();
        layout.row_templates.decode_page(data, count, &mut numbers)?;
        let mut row_templates = check_templates(&numbers, layout.templates.len())?;
        let later_rows = count_templates(row_templates.get(until..).unwrap_or_default(), layout.templates.len());
        row_templates.truncate(until);
        let opened_rows = count_templates(&row_templates, layout.templates.len());

        let mut used_templates = Vec::new();
        let mut value_counts = vec![(0, 0); layout.columns.len()];
        for (number, (opened, later)) in opened_rows.into_iter().zip(later_rows).enumerate() {
            if opened + later == 0 {
                continue;
            }
            used_templates.extend((opened > 0).then_some(number as u32));
            for (_, column) in &layout.templates[number].slots {
                let (stored, count) = &mut value_counts[*column as usize];
                *stored += (opened + later) as usize;
                *count += opened as usize;
            }
        }
        for (column, (stored, count)) in channel.columns.iter_mut().zip(&value_counts) {
            if let Some(column) = column {
                column.select_page(frames.page, *stored, *count);
            }
        }
        channel.was_opened = true;
        Ok(PageChannel {
            layout,
            channel,
            row_templates,
            used_templates,
            passed_values: vec![0; value_counts.len()],
            value_counts,
            next_row: 0,
            times: times.clone(),
            exact,
            bytes_decoded: frame.len() as u64,
            frames,
        })
    }

    /// Returns the reader of a column, which must exist.
    #[inline]
    pub fn reader(&mut self, column: usize) -> &mut ColumnReader {
        self.channel.columns[column].get_or_insert_with(|| {
            let bytes = ColumnBytes::new(&self.channel.data, &self.layout.places[column]);
            let mut reader = Box::new(ColumnReader::new(&self.layout.columns[column], bytes, &self.channel.ids));
            let (stored, count) = self.value_counts[column];
            reader.select_page(self.frames.page, stored, count);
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
        let uses = self.values_per_row(column);
        let times = &self.times[..self.row_templates.len().min(self.times.len())];
        let out = match self.has_one_each(&uses) {
            true => times.to_vec(),
            false => {
                let rows = self.row_templates.iter().zip(times);
                rows.flat_map(|(id, time)| std::iter::repeat_n(*time, uses[*id as usize])).collect()
            }
        };
        Ok(unit.convert(out))
    }

    /// Returns whether each row has exactly one value of a column, given the values per template.
    fn has_one_each(&self, uses: &[usize]) -> bool {
        self.used_templates.iter().all(|template| uses[*template as usize] == 1)
    }

    pub fn has_values(&self, column: usize) -> bool {
        self.value_counts[column].1 > 0
    }

    /// Returns for each row and the end how many values of a column come before. `None` if each row has one.
    pub(super) fn row_starts(&mut self, column: usize) -> Option<&[u32]> {
        if self.reader(column).page.row_starts.is_empty() {
            let uses = self.values_per_row(column);
            if self.has_one_each(&uses) {
                return None;
            }
            let mut starts = vec![0; self.row_templates.len() + 1];
            let mut passed = 0;
            for (start, template) in starts[1..].iter_mut().zip(&self.row_templates) {
                passed += uses[*template as usize] as u32;
                *start = passed;
            }
            self.reader(column).page.row_starts = starts;
        }
        Some(&self.reader(column).page.row_starts)
    }

    /// Returns the position of each row's value in the page of a column.
    pub fn value_positions<'r>(&mut self, column: usize, rows: &'r [u32]) -> Cow<'r, [u32]> {
        self.row_starts(column).map_or(rows.into(), |starts| rows.iter().map(|row| starts[*row as usize]).collect())
    }

    /// Replaces ascending positions in the page of a column with their rows.
    pub fn rows_of_values(&mut self, column: usize, mut positions: Vec<u32>) -> Vec<u32> {
        positions.retain(|position| (*position as usize) < self.value_counts[column].1);
        if !positions.is_empty()
            && let Some(starts) = self.row_starts(column)
        {
            let mut row = 0;
            for position in &mut positions {
                row += starts[row + 1..].iter().take_while(|next| **next <= *position).count();
                *position = row as u32;
            }
        }
        positions
    }

    pub fn templates(&self) -> &'a [StoredTemplate] {
        &self.layout.templates
    }

    /// The template of each row.
    pub fn row_templates(&self) -> &[u32] {
        &self.row_templates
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
