//! An opened row group, with its templates and columns.

use super::LogPartState;
use super::column::{ColumnKind, ColumnReader};
use super::id_pool::IdPoolReader;
use super::lines::{OpenedParts, PageLines, PagePrefix};
use crate::column::id_pool::IdPacking;
use crate::error::LogStoreError;
use crate::index::{DATA_SECTION, IDS_SECTION, LogPartIndex, RowGroupEntry};
use crate::row_classes::StoredClasses;
use crate::row_counts::{self, CountInterval};
use crate::row_numbers::RowNumbers;
use crate::short_text::COPIED_BYTES;
use block::codecs::frame;
use block::codecs::ints;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use log_columns::ValueShape;
use model::TimeGrid;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Page directories are rarely longer than this.
const DIRECTORY_READ_BYTES: u64 = 2048;

static NEXT_NUMBERING: AtomicU64 = AtomicU64::new(0);

/// Where the next tick of each selected row is found without reading its time.
#[derive(Clone, Copy)]
pub enum RoundedTimes {
    /// The rows of each selected run have the same tick.
    FromIndex,
    FromCounts(CountInterval),
}

/// What a scan prefetches beside times.
#[derive(Clone, Copy, PartialEq)]
pub struct ExpectedReads {
    pub columns: bool,
    pub ids: bool,
    pub classes: bool,
    pub line_lengths: bool,
}

/// The parts of a row group that all readers share.
pub struct RowGroupLayout {
    /// Unique in this process.
    pub numbering: u64,
    pub times: ints::IntDecoder,
    /// Number of ids, and their packing. Before version 5, the packing is stored with the ids.
    ids: (usize, Option<IdPacking>),
    /// Where the ids are before version 4: before the dictionaries.
    legacy_ids: Option<Range<u64>>,
    pub channels: Vec<ChannelLayout>,
    /// All names in the structured metadata, if they are known.
    pub metadata_names: Option<Vec<String>>,
}

/// How lines, or structured metadata, are stored.
pub struct ChannelLayout {
    pub row_templates: ints::IntDecoder,
    pub templates: Vec<StoredTemplate>,
    pub columns: Vec<Arc<ColumnKind>>,
    /// For each column, the shape of the values that are stored as texts, if it is known.
    pub text_shapes: Vec<Option<ValueShape>>,
}

/// A row group that is read by one caller.
pub struct RowGroupReader {
    index: Arc<LogPartIndex>,
    group: usize,
    layout: Arc<RowGroupLayout>,
    ids: Arc<IdPoolReader>,
    channels: Vec<ChannelReader>,
    /// Times of the last page. The next page reuses the memory if no one else holds it.
    last_times: Arc<Vec<i64>>,
    /// See [`row_counts::tick_ends`](crate::row_counts::tick_ends).
    tick_ends: Option<Vec<(u32, i64)>>,
    classes: Option<StoredClasses>,
    line_lengths: Option<RowNumbers>,
}

/// Decoded data of a channel.
pub struct ChannelReader {
    /// Created on first use: row groups have hundreds of columns, and most queries read a few.
    pub columns: Vec<Option<Box<ColumnReader>>>,
    pub ids: Arc<IdPoolReader>,
    pub was_opened: bool,
}

pub struct StoredTemplate {
    /// Text before each slot, and the slot's column.
    pub slots: Vec<(Range<u32>, u32)>,
    pub last_literal: Range<u32>,
    /// The literals, and room to copy more than the last.
    pub text: Vec<u8>,
}

impl RowGroupLayout {
    pub fn read(inner: &LogPartState, meta: &RowGroupEntry) -> Result<RowGroupLayout, LogStoreError> {
        let frame = inner.read(DATA_SECTION, meta.header.clone())?;
        let header = frame::unpack(frame::open(&frame)?)?;
        let mut cursor = ByteCursor::new(&header);
        let times = ints::IntDecoder::new(cursor.read_bytes()?)?;
        let ids = cursor.read_at_most(usize::MAX)?;
        let packing = if inner.index.version >= 5 { Some(IdPacking::from_code(cursor.read_u8()?)?) } else { None };
        let (legacy_ids, start) = match inner.index.version {
            ..4 => {
                let end = meta.dictionaries.start.saturating_add(cursor.read_varint()?).min(meta.dictionaries.end);
                (Some(meta.dictionaries.start..end), end)
            }
            _ => (None, meta.dictionaries.start),
        };
        let dictionaries = inner.read(DATA_SECTION, start..meta.dictionaries.end)?;
        let mut rest = &dictionaries[..];
        let mut take = |len: usize| -> Result<&[u8], LogStoreError> {
            if len == 0 {
                return Ok(&[]);
            }
            let (frame, after) = rest
                .split_at_checked(len)
                .ok_or(LogStoreError::Corrupt { why: "a dictionary extends past its section" })?;
            rest = after;
            frame::open(frame).map_err(LogStoreError::from)
        };
        let mut channels = Vec::new();
        for _ in 0..cursor.read_u8()? {
            let mut columns = Vec::new();
            for _ in 0..cursor.read_count(1)? {
                let descriptor = cursor.read_bytes()?;
                let dictionary = take(cursor.read_at_most(usize::MAX)?)?;
                columns.push(Arc::new(ColumnKind::read(descriptor, dictionary)?));
            }
            let row_templates = ints::IntDecoder::new(cursor.read_bytes()?)?;
            let templates = (0..cursor.read_count(1)?).map(|_| StoredTemplate::read(&mut cursor, columns.len()));
            let templates = templates.collect::<Result<_, _>>()?;
            channels.push(ChannelLayout { row_templates, templates, text_shapes: vec![None; columns.len()], columns });
        }
        if !(1..=2).contains(&channels.len()) {
            return Err(LogStoreError::corrupt("a row group has neither one channel nor two"));
        }

        let numbering = NEXT_NUMBERING.fetch_add(1, Ordering::Relaxed);
        let mut layout =
            RowGroupLayout { numbering, times, ids: (ids, packing), legacy_ids, channels, metadata_names: None };
        layout.read_appendix(&mut cursor)?;
        Ok(layout)
    }

    /// Approximate memory use in bytes, with everything unpacked.
    pub fn memory_bytes(&self) -> usize {
        let channel_bytes = |channel: &ChannelLayout| {
            let columns = channel.columns.iter().map(|kind| kind.memory_bytes()).sum::<usize>();
            channel.row_templates.memory_bytes()
                + columns
                + size_of_val(&channel.text_shapes[..])
                + channel.templates.iter().map(StoredTemplate::memory_bytes).sum::<usize>()
        };
        size_of::<RowGroupLayout>() + self.times.memory_bytes() + self.channels.iter().map(channel_bytes).sum::<usize>()
    }
}

impl RowGroupReader {
    pub fn new(
        inner: &LogPartState,
        group: usize,
        layout: Arc<RowGroupLayout>,
    ) -> Result<RowGroupReader, LogStoreError> {
        let (section, range) = match &layout.legacy_ids {
            Some(range) => (DATA_SECTION, range.clone()),
            None => (IDS_SECTION, inner.index.groups[group].ids.clone()),
        };
        let ids = Arc::new(IdPoolReader::new(section, range, layout.ids.0, layout.ids.1)?);
        let open = |channel: &ChannelLayout| ChannelReader {
            columns: channel.columns.iter().map(|_| None).collect(),
            ids: ids.clone(),
            was_opened: false,
        };
        let channels = layout.channels.iter().map(open).collect();
        Ok(RowGroupReader {
            index: inner.index.clone(),
            group,
            layout,
            ids,
            channels,
            last_times: Arc::default(),
            tick_ends: None,
            classes: None,
            line_lengths: None,
        })
    }

    fn meta(&self) -> &RowGroupEntry {
        &self.index.groups[self.group]
    }

    fn row_count(&self, page: usize) -> usize {
        let rows = self.meta().rows_of_page(page, self.index.page_rows);
        (rows.end - rows.start) as usize
    }

    /// Returns the times of the first `until` rows of a page, or of all if it has fewer.
    pub fn times(&mut self, inner: &LogPartState, page: usize, until: usize) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let count = self.row_count(page);
        let mut times = Arc::get_mut(&mut self.last_times).map(std::mem::take).unwrap_or_default();
        inner.read_times(self.meta().times[page].clone(), &self.layout.times, (count, until.min(count)), &mut times)?;
        self.last_times = Arc::new(times);
        Ok(self.last_times.clone())
    }

    /// Returns for each row of a page the next tick. `rounded` and `grid` must be the same for all pages.
    pub fn rounded_times(
        &mut self,
        inner: &LogPartState,
        page: usize,
        rounded: RoundedTimes,
        grid: TimeGrid,
    ) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let meta = &self.index.groups[self.group];
        let ends = match (&mut self.tick_ends, rounded) {
            (Some(ends), _) => ends,
            (none, RoundedTimes::FromIndex) => {
                let ends = meta.runs.iter().scan(0u32, |end, run| {
                    *end = end.saturating_add(run.rows);
                    Some((*end, grid.next_tick(run.times.min)))
                });
                none.insert(ends.collect())
            }
            (none, RoundedTimes::FromCounts(interval)) => {
                let counts = inner.read_row_counts(meta, interval)?;
                none.insert(row_counts::tick_ends(&counts, &meta.runs, interval, grid)?)
            }
        };
        let rows = meta.rows_of_page(page, self.index.page_rows);
        let mut times = Arc::get_mut(&mut self.last_times).map(std::mem::take).unwrap_or_default();
        times.clear();
        let first = ends.partition_point(|(end, _)| *end <= rows.start);
        for (end, time) in &ends[first..] {
            let len = (*end).min(rows.end) - rows.start;
            times.resize(len as usize, *time);
            if *end >= rows.end {
                break;
            }
        }
        self.last_times = Arc::new(times);
        Ok(self.last_times.clone())
    }

    /// Returns the position of an id in the pool.
    pub fn find_id(&self, inner: &LogPartState, id: u128) -> Result<Option<i64>, LogStoreError> {
        self.ids.find(inner, id)
    }

    /// Adds what was read so far.
    pub fn extend_reads(&self, reads: ExpectedReads) -> ExpectedReads {
        ExpectedReads {
            columns: reads.columns || self.channels.iter().any(|channel| channel.was_opened),
            ids: reads.ids || self.ids.chunks.iter().any(|chunk| chunk.get().is_some()),
            classes: reads.classes || self.classes.is_some(),
            line_lengths: reads.line_lengths || self.line_lengths.is_some(),
        }
    }

    /// Reads all ids, to verify them.
    pub fn verify_ids(&self, inner: &LogPartState) -> Result<(), LogStoreError> {
        (0..self.ids.chunks.len()).try_for_each(|chunk| self.ids.read_chunk(inner, chunk).map(drop))
    }

    pub fn open_page<'a>(&'a mut self, inner: &'a LogPartState, prefix: PagePrefix) -> PageLines<'a> {
        PageLines {
            inner,
            entry: &self.index.groups[self.group],
            layout: &self.layout,
            prefix,
            unopened: self.channels.iter_mut().map(Some).collect(),
            group_classes: &mut self.classes,
            group_lengths: &mut self.line_lengths,
            opened: OpenedParts::default(),
        }
    }
}

/// A page of lines that is read completely or in parts.
#[derive(Clone)]
pub struct PageRegion<'a> {
    pub inner: &'a LogPartState,
    range: Range<u64>,
    /// The beginning of the page, or all of it.
    bytes: Bytes,
}

/// The lengths of the frames of a page.
struct PageDirectory<'d> {
    lengths: ByteCursor<'d>,
    /// Where the frames are whose lengths are not read yet.
    rest: Range<u64>,
}

impl PageDirectory<'_> {
    /// Returns where each of the next `count` frames begins, and where the last one ends.
    fn read_frames(&mut self, count: usize) -> Result<Vec<u64>, LogStoreError> {
        let mut bounds = vec![self.rest.start; count + 1];
        let mut next = self.rest.start;
        for bound in &mut bounds[1..] {
            let len = self.lengths.read_varint()?;
            if len > 0 {
                next = next.saturating_add(len).saturating_add(frame::CHECKSUM_BYTES as u64);
            }
            *bound = next;
        }
        if next > self.rest.end {
            return Err(LogStoreError::corrupt("a page ends too early"));
        }
        self.rest.start = next;
        Ok(bounds)
    }
}

impl<'a> PageRegion<'a> {
    /// Reads the whole page, or only its directory if separate reads of the columns pay off.
    pub fn open(inner: &'a LogPartState, range: Range<u64>, in_parts: bool) -> Result<PageRegion<'a>, LogStoreError> {
        let head = range.start..range.end.min(range.start + DIRECTORY_READ_BYTES);
        if in_parts && range.end - range.start > inner.sections.read_size() / 4 {
            let region = PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, head)? };
            if region.directory().is_ok() {
                return Ok(region);
            }
        }
        Ok(PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, range)? })
    }

    pub fn is_whole(&self) -> bool {
        self.bytes.len() as u64 == self.range.end - self.range.start
    }

    /// Returns the bounds of the frames of the last of the first `channels`.
    pub fn frames_of_last(&self, channels: &[ChannelLayout]) -> Result<Vec<u64>, LogStoreError> {
        let (head, body) = self.directory()?;
        let mut directory = PageDirectory { lengths: ByteCursor::new(head), rest: body..self.range.end };
        channels.iter().try_fold(Vec::new(), |_, channel| directory.read_frames(1 + channel.columns.len()))
    }

    /// Returns the lengths of all frames, and the position of the first one.
    fn directory(&self) -> Result<(&[u8], u64), LogStoreError> {
        let mut cursor = ByteCursor::new(&self.bytes);
        let directory = cursor.read_bytes()?;
        let end = self.bytes.len() - cursor.len() + frame::CHECKSUM_BYTES;
        frame::open(self.bytes.get(..end).ok_or(LogStoreError::Corrupt { why: "a page has no directory" })?)?;
        Ok((directory, self.range.start + end as u64))
    }

    pub fn read(&self, frame: Range<u64>) -> Result<Bytes, LogStoreError> {
        let start = frame.start - self.range.start;
        let end = frame.end - self.range.start;
        if start == end {
            return Ok(Bytes::new());
        }
        if end <= self.bytes.len() as u64 {
            return Ok(self.bytes.slice(start as usize..end as usize));
        }
        self.inner.read(DATA_SECTION, frame)
    }
}

impl StoredTemplate {
    fn read(cursor: &mut ByteCursor<'_>, columns: usize) -> Result<StoredTemplate, LogStoreError> {
        let count = cursor.read_count(1)?;
        let columns = (0..count).map(|_| match cursor.read_varint()? {
            column if column < columns as u64 => Ok(column as u32),
            _ => Err(LogStoreError::corrupt("a template refers to an unknown column")),
        });
        let columns = columns.collect::<Result<Vec<u32>, LogStoreError>>()?;
        let mut text = Vec::new();
        let mut slots = Vec::with_capacity(count);
        let mut literal = || -> Result<Range<u32>, LogStoreError> {
            let start = text.len() as u32;
            text.extend_from_slice(cursor.read_bytes()?);
            Ok(start..text.len() as u32)
        };
        for column in columns {
            slots.push((literal()?, column));
        }
        let last_literal = literal()?;
        text.extend([0; COPIED_BYTES]);
        Ok(StoredTemplate { slots, last_literal, text })
    }

    fn memory_bytes(&self) -> usize {
        size_of::<StoredTemplate>() + self.text.capacity() + self.slots.capacity() * size_of::<(Range<u32>, u32)>()
    }
}

impl RowGroupReader {
    /// Returns the bytes of each column, named after its encoding and the text before its slot.
    pub fn sizes(&mut self, inner: &LogPartState) -> Result<Vec<(String, u64)>, LogStoreError> {
        let (_, filter) = self.meta().key_filter();
        let mut sizes = vec![
            ("header".to_owned(), self.meta().header.end - self.meta().header.start),
            ("filter".to_owned(), filter.end - filter.start),
            ("classes of rows".to_owned(), self.meta().classes.end - self.meta().classes.start),
            ("lengths of lines".to_owned(), self.meta().line_lengths.end - self.meta().line_lengths.start),
            ("times".to_owned(), self.meta().times.iter().map(|range| range.end - range.start).sum()),
            (
                "rows of seconds and minutes".to_owned(),
                self.meta().row_counts.iter().map(|range| range.end - range.start).sum(),
            ),
        ];
        let mut names: Vec<Vec<String>> = Vec::new();
        for layout in &self.layout.channels {
            let mut of_columns = vec![String::new(); layout.columns.len()];
            for template in &layout.templates {
                for (literal, column) in &template.slots {
                    let text = &template.text[literal.start as usize..literal.end as usize];
                    let text = String::from_utf8_lossy(&text[text.len().saturating_sub(32)..]).into_owned();
                    let kind = layout.columns[*column as usize].describe();
                    of_columns[*column as usize] = format!("{kind} {text}");
                }
            }
            names.push(of_columns);
        }
        for (channel, names) in self.layout.channels.iter().zip(&names) {
            for (column, name) in channel.columns.iter().zip(names) {
                sizes.push((format!("dictionary of {name}"), column.dictionary_len()));
            }
        }
        sizes.push(("ids".to_owned(), self.ids.range.end - self.ids.range.start));
        for page in &self.meta().pages {
            let region = inner.read(DATA_SECTION, page.clone())?;
            let mut cursor = ByteCursor::new(&region);
            let mut directory = ByteCursor::new(cursor.read_bytes()?);
            let head = region.len() - cursor.len() + frame::CHECKSUM_BYTES;
            sizes.push(("directories of pages".to_owned(), head as u64));
            let mut len =
                || directory.read_varint().map(|len| if len == 0 { 0 } else { len + frame::CHECKSUM_BYTES as u64 });
            for names in &names {
                sizes.push(("templates of rows".to_owned(), len()?));
                for name in names {
                    sizes.push((name.clone(), len()?));
                }
            }
        }
        Ok(sizes)
    }
}
