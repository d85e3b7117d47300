//! Rebuilds the lines of a page from templates and columns.

use super::LogPartState;
use super::column::{ColumnKind, ColumnReader};
use super::row_group::{ChannelLayout, ChannelReader, PageRegion, StoredTemplate};
use crate::column::relation::{RelationTerm, TIME_UNITS, TermSource};
use crate::error::LogStoreError;
use codecs::frame;
use codecs::ints;
use memchr::memmem::Finder;
use model::{FragmentFilter, FragmentMatches, Labels, LogPage, TextColumn, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// One page of a channel.
pub struct PageChannel<'a> {
    layout: &'a ChannelLayout,
    pub(super) channel: &'a mut ChannelReader,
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
    region: PageRegion<'a>,
    /// The bounds of the frames: of the template numbers, then of each column.
    frames: Vec<u64>,
}

/// Returns how often each of `templates` numbers occurs.
fn count_templates(numbers: &[i64], templates: usize) -> Result<Vec<usize>, LogStoreError> {
    let mut counts = vec![0; templates];
    for alike in numbers.chunk_by(|a, b| a == b) {
        let Some(count) = usize::try_from(alike[0]).ok().and_then(|number| counts.get_mut(number)) else {
            return Err(LogStoreError::corrupt("a row refers to an unknown template"));
        };
        *count += alike.len();
    }
    Ok(counts)
}

impl<'a> PageChannel<'a> {
    /// Opens the first `until` of `count` rows. `frames` has the bounds of the channel's frames.
    pub fn open(
        (layout, channel): (&'a ChannelLayout, &'a mut ChannelReader),
        times: &Arc<Vec<i64>>,
        (count, until): (usize, usize),
        exact: Option<ExactTimes<'a>>,
        region: PageRegion<'a>,
        frames: Vec<u64>,
    ) -> Result<PageChannel<'a>, LogStoreError> {
        let frame = region.read(frames[0]..frames[1])?;
        let data = if frame.is_empty() { &[][..] } else { frame::open(&frame)? };
        let data = if layout.row_templates.has_pages() { data } else { &[] };
        let mut numbers = Vec::new();
        layout.row_templates.decode_page(data, count, &mut numbers)?;
        let (opened, later) = numbers.split_at(until.min(numbers.len()));
        let opened_rows = count_templates(opened, layout.templates.len())?;
        let later_rows = count_templates(later, layout.templates.len())?;

        let mut used_templates = Vec::new();
        let mut value_counts = vec![(0, 0); layout.columns.len()];
        for (number, (opened, later)) in opened_rows.into_iter().zip(later_rows).enumerate() {
            if opened + later == 0 {
                continue;
            }
            used_templates.extend((opened > 0).then_some(number as u32));
            for (_, column) in &layout.templates[number].slots {
                let (stored, count) = &mut value_counts[*column as usize];
                *stored += opened + later;
                *count += opened;
            }
        }
        for (column, (stored, count)) in channel.columns.iter_mut().zip(&value_counts) {
            column.iter_mut().for_each(|column| column.select_page(*stored, *count));
        }
        Ok(PageChannel {
            layout,
            channel,
            row_templates: opened.iter().map(|number| *number as u32).collect(),
            used_templates,
            passed_values: vec![0; value_counts.len()],
            value_counts,
            next_row: 0,
            times: times.clone(),
            exact,
            region,
            frames,
        })
    }

    /// Returns the reader of a column, which must exist.
    #[inline]
    fn reader(&mut self, column: usize) -> &mut ColumnReader {
        self.channel.columns[column].get_or_insert_with(|| {
            let mut reader = Box::new(ColumnReader::new(&self.layout.columns[column], &self.channel.ids));
            let (stored, count) = self.value_counts[column];
            reader.select_page(stored, count);
            reader
        })
    }

    /// Decodes the page of a column, without the terms of derived numbers.
    fn decode_column(&mut self, column: usize) -> Result<(), LogStoreError> {
        let frame = self.frames[column + 1]..self.frames[column + 2];
        let region = self.region.clone();
        self.reader(column).decode_page(|| region.read(frame))
    }

    /// Decodes the page of a column, and of the columns that it is derived from.
    #[cold]
    fn prepare_column(&mut self, column: usize) -> Result<(), LogStoreError> {
        let terms: Vec<Vec<RelationTerm>> = self.reader(column).terms().map(<[RelationTerm]>::to_vec).collect();
        self.decode_column(column)?;
        for (part, term) in terms.iter().enumerate().flat_map(|(part, terms)| terms.iter().map(move |t| (part, *t))) {
            match term.source {
                TermSource::Time(unit) => {
                    if let Some(exact) = self.exact.take() {
                        self.times = exact.read(self.times.len())?;
                    }
                    let times = self.value_times(column, unit);
                    self.reader(column).add_term(part, times.into_iter(), term.negative)?;
                }
                TermSource::Number(number) => {
                    let other = number as usize / 2;
                    let other_part = number as usize % 2;
                    if other == column || other >= self.layout.columns.len() {
                        return Err(LogStoreError::corrupt("a column is derived from an unknown column"));
                    }
                    if self.reader(other).terms().nth(other_part).is_none_or(|terms| !terms.is_empty()) {
                        return Err(LogStoreError::corrupt("a column is derived from a derived column"));
                    }
                    self.decode_column(other)?;
                    if let Ok([Some(own), Some(other)]) = self.channel.columns.get_disjoint_mut([column, other]) {
                        own.add_term(part, other.numbers(other_part).iter().copied(), term.negative)?;
                    }
                }
            }
        }
        let inner = self.region.inner;
        let reader = self.reader(column);
        if let Some(ids) = reader.id_pool() {
            ids.read_ids(inner, reader.numbers(0))?;
        }
        reader.mark_ready();
        Ok(())
    }

    /// Returns the row time for each value of a column, in a [unit](UNITS).
    fn value_times(&self, column: usize, unit: u8) -> Vec<i64> {
        // A damaged page may have fewer times than rows. `ColumnReader::add_term` refuses that.
        let uses = self.values_per_row(column as u32);
        let times = &self.times[..self.row_templates.len().min(self.times.len())];
        let mut out = match self.has_one_each(&uses) {
            true => times.to_vec(),
            false => {
                let rows = self.row_templates.iter().zip(times);
                rows.flat_map(|(id, time)| std::iter::repeat_n(*time, uses[*id as usize])).collect()
            }
        };
        match unit {
            1 => divide_by::<{ TIME_UNITS[1] }>(&mut out),
            2 => divide_by::<{ TIME_UNITS[2] }>(&mut out),
            3 => divide_by::<{ TIME_UNITS[3] }>(&mut out),
            _ => {}
        }
        out
    }

    /// Returns whether each row has exactly one value of a column, given the values per template.
    fn has_one_each(&self, uses: &[usize]) -> bool {
        self.used_templates.iter().all(|template| uses[*template as usize] == 1)
    }

    /// Skips rows without rebuilding their lines.
    fn skip_to(&mut self, row: usize) {
        if row == self.next_row {
            return;
        }
        let mut uses = vec![0u32; self.templates().len()];
        self.row_templates[self.next_row..row].iter().for_each(|id| uses[*id as usize] += 1);
        for template in self.used_templates.iter().map(|template| *template as usize) {
            for (_, column) in &self.layout.templates[template].slots {
                self.passed_values[*column as usize] += uses[template];
            }
        }
        self.next_row = row;
    }

    /// Returns the rows of the page that contain the pooled id at `position`.
    fn rows_with_id(&mut self, position: i64) -> Result<Vec<usize>, LogStoreError> {
        let mut found = Vec::new();
        for (column, kind) in self.layout.columns.iter().enumerate() {
            if self.value_counts[column].1 == 0 || !kind.is_pooled() {
                continue;
            }
            self.decode_column(column)?;
            let numbers = self.reader(column).numbers(0).iter().enumerate();
            let hits: Vec<usize> = numbers.filter(|(_, number)| **number == position).map(|(at, _)| at).collect();
            found.extend(self.rows_of_values(column as u32, hits));
        }
        found.sort_unstable();
        found.dedup();
        Ok(found)
    }

    /// Replaces positions in the page of a column, which must be ascending, with their rows.
    pub fn rows_of_values(&self, column: u32, mut positions: Vec<usize>) -> Vec<usize> {
        if positions.is_empty() {
            return positions;
        }
        let uses = self.values_per_row(column);
        if self.has_one_each(&uses) {
            positions.retain(|row| *row < self.row_templates.len());
            return positions;
        }
        let mut rows = self.row_templates.iter().enumerate();
        // A row, and the number of values up to its end.
        let mut current = (0, 0);
        let find_row = |position: usize| {
            while current.1 <= position {
                let (row, template) = rows.next()?;
                current = (row, current.1 + uses[*template as usize]);
            }
            Some(current.0)
        };
        positions.into_iter().map_while(find_row).collect()
    }

    pub fn templates(&self) -> &'a [StoredTemplate] {
        &self.layout.templates
    }

    /// The template of each row.
    pub fn row_templates(&self) -> &[u32] {
        &self.row_templates
    }

    pub fn columns(&self) -> &'a [Arc<ColumnKind>] {
        &self.layout.columns
    }

    pub fn column_mut(&mut self, column: u32) -> Result<&mut ColumnReader, LogStoreError> {
        if column as usize >= self.layout.columns.len() {
            return Err(LogStoreError::corrupt("a template refers to an unknown column"));
        }
        Ok(self.reader(column as usize))
    }

    /// Returns a column, with its page decoded.
    pub fn column(&mut self, column: u32) -> Result<&ColumnReader, LogStoreError> {
        if !self.column_mut(column)?.is_ready() {
            self.prepare_column(column as usize)?;
        }
        Ok(self.reader(column as usize))
    }

    /// Returns how many values of a column a row has, by template. 0 for templates that no row has.
    fn values_per_row(&self, column: u32) -> Vec<usize> {
        let mut uses = vec![0; self.templates().len()];
        for template in self.used_templates.iter().map(|template| *template as usize) {
            uses[template] = self.templates()[template].slots.iter().filter(|(_, own)| *own == column).count();
        }
        uses
    }

    /// Returns the position of the first value of each row in a column. Fastest if called in the order of rows.
    fn value_positions(&mut self, column: u32, rows: Range<usize>) -> ValuePositions {
        let uses = self.values_per_row(column);
        if self.has_one_each(&uses) {
            return ValuePositions::Range(rows);
        }
        let values_of = |template: &u32| uses[*template as usize];
        let last_lookup = self.reader(column as usize).page.last_lookup;
        let (row, passed) = if last_lookup.0 <= rows.start { last_lookup } else { (0, 0) };
        let start = passed + self.row_templates[row..rows.start].iter().map(values_of).sum::<usize>();
        self.reader(column as usize).page.last_lookup = (rows.start, start);
        let templates = &self.row_templates[rows];
        if templates.iter().all(|template| values_of(template) == 1) {
            return ValuePositions::Range(start..start + templates.len());
        }
        let mut next = start;
        let positions = templates.iter().map(|template| {
            let position = next;
            next += values_of(template);
            (next > position).then_some(position)
        });
        ValuePositions::List(positions.collect())
    }

    /// Appends the text of the next row.
    fn append_line(&mut self, out: &mut Vec<u8>) -> Result<(), LogStoreError> {
        let template = &self.templates()[self.row_templates[self.next_row] as usize];
        self.next_row += 1;
        for (literal, column) in &template.slots {
            out.extend_from_slice(&template.text[literal.start as usize..literal.end as usize]);
            let position = self.passed_values[*column as usize] as usize;
            self.passed_values[*column as usize] += 1;
            match &self.channel.columns[*column as usize] {
                Some(reader) if reader.is_ready() => reader.append(position, out)?,
                _ => self.column(*column)?.append(position, out)?,
            }
        }
        out.extend_from_slice(&template.text[template.last_literal.start as usize..template.last_literal.end as usize]);
        Ok(())
    }
}

/// Division by a constant is many times faster.
fn divide_by<const BY: i64>(times: &mut [i64]) {
    times.iter_mut().for_each(|time| *time = time.div_euclid(BY));
}

/// Where the exact times of a page are stored.
pub struct ExactTimes<'a> {
    pub inner: &'a LogPartState,
    pub frame: Range<u64>,
    pub decoder: &'a ints::IntDecoder,
}

impl ExactTimes<'_> {
    fn read(self, count: usize) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let mut times = Vec::new();
        self.inner.read_times(self.frame, self.decoder, (count, count), &mut times)?;
        Ok(Arc::new(times))
    }
}

/// Positions of the values of some rows in the page of a column.
pub enum ValuePositions {
    /// Each of the rows has one value.
    Range(Range<usize>),
    List(Vec<Option<usize>>),
}

/// Lines and metadata of a page. Must be read in order.
pub struct PageLines<'a> {
    lines: PageChannel<'a>,
    metadata: Option<PageChannel<'a>>,
    text: Vec<u8>,
    /// The rows that searches must cover.
    searched_rows: Vec<Range<usize>>,
    /// If set, only these rows are returned, in order.
    candidate_rows: Option<Vec<usize>>,
    /// Result of `match_fragments`.
    fragment_matches: Option<FragmentMatches>,
}

pub const INVALID_UTF8: LogStoreError = LogStoreError::Corrupt { why: "a line is not UTF-8" };

impl<'a> PageLines<'a> {
    pub fn new(channels: Vec<PageChannel<'a>>) -> Result<PageLines<'a>, LogStoreError> {
        let mut channels = channels.into_iter();
        let lines = channels.next().ok_or(LogStoreError::Corrupt { why: "a row group has no lines" })?;
        Ok(PageLines {
            lines,
            metadata: channels.next(),
            text: Vec::new(),
            searched_rows: Vec::new(),
            candidate_rows: None,
            fragment_matches: None,
        })
    }

    /// The template of each row of the page.
    pub fn row_templates(&self) -> &[u32] {
        &self.lines.row_templates
    }

    pub fn template(&self, number: u32) -> Option<&StoredTemplate> {
        self.lines.templates().get(number as usize)
    }

    /// Returns the values of some rows in a column.
    pub fn column_values(&mut self, column: u32, rows: Range<usize>) -> Result<TextColumn, LogStoreError> {
        self.lines.column(column)?;
        let positions = self.lines.value_positions(column, rows);
        self.lines.column(column)?.text_column(positions)
    }

    /// Returns the values of some rows in a column as numbers.
    pub fn column_numbers(&mut self, column: u32, rows: Range<usize>) -> Result<Option<Vec<f64>>, LogStoreError> {
        self.lines.column(column)?;
        let positions = self.lines.value_positions(column, rows);
        Ok(self.lines.column(column)?.decimals(positions))
    }

    /// Returns whether each value of a column that is not a plain number passes a test, and whether that holds for all
    /// pages.
    pub fn check_column(&mut self, column: u32, test: &dyn Fn(&str) -> bool) -> Result<(bool, bool), LogStoreError> {
        if let Some(all) = self.lines.column_mut(column)?.check_group(test)? {
            return Ok((all, true));
        }
        Ok((self.lines.column(column)?.check_page(test)?, false))
    }

    /// Restricts the rows to those that contain the pooled id at `position`. Returns whether there are any.
    pub fn restrict_to_id(&mut self, position: i64) -> Result<bool, LogStoreError> {
        Ok(!self.candidate_rows.insert(self.lines.rows_with_id(position)?).is_empty())
    }

    /// Sets the rows in which `restrict_to_text` and `match_fragments` search.
    pub fn search_in(&mut self, rows: Vec<Range<usize>>) {
        self.searched_rows = rows;
    }

    /// Restricts the rows to those that may contain a text.
    pub fn restrict_to_text(&mut self, finder: &Finder<'_>) -> Result<(), LogStoreError> {
        let FragmentMatches { undecided, .. } = self.lines.search(&self.searched_rows, finder, None)?;
        self.candidate_rows = Some(undecided);
        Ok(())
    }

    /// Restricts the rows to those whose line or metadata may contain an id. `is_outside_pool` says that the id has 32
    /// hexadecimal digits, and that the pool does not have it.
    pub fn restrict_to_mention(&mut self, finder: &Finder<'_>, is_outside_pool: bool) -> Result<(), LogStoreError> {
        let mut rows = Vec::new();
        for channel in std::iter::once(&mut self.lines).chain(&mut self.metadata) {
            rows.extend(channel.search_id(&self.searched_rows, finder, is_outside_pool)?);
        }
        rows.sort_unstable();
        rows.dedup();
        self.candidate_rows = Some(rows);
        Ok(())
    }

    /// Applies a filter to the rows of the page. Later calls return the first result.
    pub fn match_fragments(&mut self, filter: &FragmentFilter<'_>) -> Result<&FragmentMatches, LogStoreError> {
        if self.fragment_matches.is_none() {
            let finder = Finder::new(filter.required_text);
            self.fragment_matches = Some(self.lines.search(&self.searched_rows, &finder, Some(filter))?);
        }
        self.fragment_matches.as_ref().ok_or(LogStoreError::Corrupt { why: "there is no page" })
    }

    /// Appends those of the rows that are in the range and contain all search texts. Rows must be requested in order.
    pub fn append(
        &mut self,
        rows: Range<usize>,
        times: &[i64],
        range: TimeRange,
        finders: &[Finder<'_>],
        out: &mut LogPage,
    ) -> Result<(), LogStoreError> {
        if rows.end > times.len() || rows.end > self.lines.row_templates.len() {
            return Err(LogStoreError::corrupt("a page has fewer rows than the index says"));
        }
        let only = self.candidate_rows.take();
        let result = match &only {
            None => self.append_rows(rows, times, range, finders, out),
            Some(only) => {
                let inside = only.iter().copied().filter(|row| rows.contains(row));
                self.append_rows(inside, times, range, finders, out)
            }
        };
        self.candidate_rows = only;
        result
    }

    pub fn append_rows(
        &mut self,
        rows: impl Iterator<Item = usize>,
        times: &[i64],
        range: TimeRange,
        finders: &[Finder<'_>],
        out: &mut LogPage,
    ) -> Result<(), LogStoreError> {
        // UTF-8 is checked once for all lines.
        let mut text = std::mem::take(&mut out.text).into_bytes();
        for row in rows {
            if !range.contains(times[row]) {
                continue;
            }
            self.lines.skip_to(row);
            let start = text.len();
            self.lines.append_line(&mut text)?;
            if !finders.iter().all(|finder| finder.find(&text[start..]).is_some()) {
                text.truncate(start);
                continue;
            }
            let end =
                u32::try_from(text.len()).map_err(|_| LogStoreError::Corrupt { why: "a page has more than 4 GiB" })?;
            if let Some(metadata) = &mut self.metadata {
                metadata.skip_to(row);
                self.text.clear();
                metadata.append_line(&mut self.text)?;
                let labels =
                    crate::group_rows::parse_metadata(std::str::from_utf8(&self.text).map_err(|_| INVALID_UTF8)?)?;
                if !labels.is_empty() && out.metadata.is_empty() {
                    out.metadata = vec![Labels::empty(); out.times.len()];
                }
                if !labels.is_empty() || !out.metadata.is_empty() {
                    out.metadata.push(labels);
                }
            }
            out.times.push(times[row]);
            out.ends.push(end);
        }
        // No line may end within a character.
        out.text = String::from_utf8(text).map_err(|_| INVALID_UTF8)?;
        if out.ends.iter().any(|end| !out.text.is_char_boundary(*end as usize)) {
            return Err(INVALID_UTF8);
        }
        Ok(())
    }
}
