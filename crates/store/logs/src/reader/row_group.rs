//! An opened row group, with its templates and columns.

use super::LogPartState;
use super::column::{ColumnKind, ColumnReader};
use super::lines::{ExactTimes, PageChannel, PageLines};
use super::pages::RoundedTimes;
use super::search::TemplateHit;
use crate::column::id_pool::{IDS_PER_CHUNK, IdPacking, PackedIds};
use crate::error::LogStoreError;
use crate::index::{DATA_SECTION, IDS_SECTION, LogPartIndex, RowGroupEntry};
use crate::row_counts;
use bytes::Bytes;
use codecs::frame;
use codecs::ints;
use model::TimeGrid;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use wire::cursor::ByteCursor;

/// Page directories are rarely longer than this.
const DIRECTORY_READ_BYTES: u64 = 2048;

/// The parts of a row group that all readers share.
pub struct RowGroupLayout {
    times: ints::IntDecoder,
    /// Number of ids, and their packing. Before version 5, the packing is stored with the ids.
    ids: (usize, Option<IdPacking>),
    /// Where the ids are before version 4: before the dictionaries.
    legacy_ids: Option<Range<u64>>,
    channels: Vec<ChannelLayout>,
}

/// How lines, or structured metadata, are stored.
pub struct ChannelLayout {
    pub row_templates: ints::IntDecoder,
    pub templates: Vec<StoredTemplate>,
    pub columns: Vec<Arc<ColumnKind>>,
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
    /// The last id that was searched, and its position.
    last_found_id: Option<(u128, Option<i64>)>,
}

/// Decoded data of a channel.
pub struct ChannelReader {
    /// Created on first use: row groups have hundreds of columns, and most queries read a few.
    pub columns: Vec<Option<Box<ColumnReader>>>,
    pub ids: Arc<IdPoolReader>,
    /// What a search found in each template. The search is the same for the whole row group.
    pub template_hits: Vec<Option<TemplateHit>>,
}

pub struct StoredTemplate {
    /// Text before each slot, and the slot's column.
    pub slots: Vec<(Range<u32>, u32)>,
    pub last_literal: Range<u32>,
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
            channels.push(ChannelLayout { row_templates, templates, columns });
        }
        if channels.is_empty() {
            return Err(LogStoreError::corrupt("a row group has no lines"));
        }
        Ok(RowGroupLayout { times, ids: (ids, packing), legacy_ids, channels })
    }

    /// Approximate memory use in bytes, with everything unpacked.
    pub fn memory_bytes(&self) -> usize {
        let channel_bytes = |channel: &ChannelLayout| {
            let columns = channel.columns.iter().map(|kind| kind.memory_bytes()).sum::<usize>();
            channel.row_templates.memory_bytes()
                + columns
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
            template_hits: Vec::new(),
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
            last_found_id: None,
        })
    }

    /// Returns whether any row has structured metadata.
    pub fn has_metadata(&self) -> bool {
        self.channels.len() > 1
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
    pub fn find_id(&mut self, inner: &LogPartState, id: u128) -> Result<Option<i64>, LogStoreError> {
        Ok(match self.last_found_id {
            Some((known, position)) if known == id => position,
            _ => {
                let position = self.ids.find(inner, id)?;
                self.last_found_id = Some((id, position));
                position
            }
        })
    }

    /// Returns whether any ids were read.
    pub fn has_read_ids(&self) -> bool {
        self.ids.chunks.iter().any(|chunk| chunk.get().is_some())
    }

    /// Reads all ids, to verify them.
    pub fn verify_ids(&self, inner: &LogPartState) -> Result<(), LogStoreError> {
        (0..self.ids.chunks.len()).try_for_each(|chunk| self.ids.read_chunk(inner, chunk).map(drop))
    }

    /// Opens the lines of the first `until` rows of a page. `rounded`: `times` are not exact. `separately`: few columns
    /// will be read, so they are read separately.
    pub fn lines<'a>(
        &'a mut self,
        inner: &'a LogPartState,
        page: usize,
        (times, until): (&Arc<Vec<i64>>, usize),
        (rounded, separately): (bool, bool),
    ) -> Result<PageLines<'a>, LogStoreError> {
        let count = self.row_count(page);
        let region = PageRegion::open(inner, self.meta().pages[page].clone(), separately)?;
        let (head, body) = region.directory()?;
        let mut directory = PageDirectory { lengths: ByteCursor::new(head), rest: body..region.range.end };
        // Rows with metadata, the second channel, never have rounded times.
        let frame = self.meta().times[page].clone();
        let mut exact = rounded.then_some(ExactTimes { inner, frame, decoder: &self.layout.times });
        let mut channels = Vec::with_capacity(self.channels.len());
        for (layout, channel) in self.layout.channels.iter().zip(&mut self.channels) {
            let frames = directory.read_frames(1 + layout.columns.len())?;
            channels.push(PageChannel::open(
                (layout, channel),
                times,
                (count, until),
                exact.take(),
                region.clone(),
                frames,
            )?);
        }
        PageLines::new(channels)
    }
}

/// The ids of a row group. Chunks are read on first use.
pub struct IdPoolReader {
    section: u8,
    range: Range<u64>,
    count: usize,
    /// `None` before version 5: there all ids are one chunk, which begins with its packing.
    packing: Option<IdPacking>,
    chunks: Vec<OnceLock<PackedIds>>,
}

impl IdPoolReader {
    fn new(
        section: u8,
        range: Range<u64>,
        count: usize,
        packing: Option<IdPacking>,
    ) -> Result<IdPoolReader, LogStoreError> {
        let chunks = match packing {
            Some(packing) => {
                let chunks = count.div_ceil(IDS_PER_CHUNK);
                let len = packing.packed_len(count).saturating_add(chunks * frame::CHECKSUM_BYTES);
                if len as u64 != range.end - range.start {
                    return Err(LogStoreError::corrupt("the id pool has the wrong length"));
                }
                chunks
            }
            None => usize::from(count > 0),
        };
        Ok(IdPoolReader { section, range, count, packing, chunks: (0..chunks).map(|_| OnceLock::new()).collect() })
    }

    fn read_chunk(&self, inner: &LogPartState, number: usize) -> Result<&PackedIds, LogStoreError> {
        let chunk = &self.chunks[number];
        if let Some(ids) = chunk.get() {
            return Ok(ids);
        }
        let ids = match self.packing {
            Some(packing) => {
                let start =
                    self.range.start + (number * (packing.packed_len(IDS_PER_CHUNK) + frame::CHECKSUM_BYTES)) as u64;
                let count = IDS_PER_CHUNK.min(self.count - number * IDS_PER_CHUNK);
                let frame = inner
                    .read(self.section, start..start + (packing.packed_len(count) + frame::CHECKSUM_BYTES) as u64)?;
                PackedIds::new(frame.slice(..frame::open(&frame)?.len()), packing, count)?
            }
            None => {
                let frame = inner.read(self.section, self.range.clone())?;
                let data = frame::open(&frame)?;
                let packing = IdPacking::from_code(data.first().copied().unwrap_or(u8::MAX))?;
                PackedIds::new(frame.slice(1..data.len()), packing, self.count)?
            }
        };
        Ok(chunk.get_or_init(|| ids))
    }

    /// Returns the chunk of a position, and the position within it.
    fn locate(&self, position: i64) -> Option<(usize, usize)> {
        let position = usize::try_from(position).ok()?;
        Some(if self.packing.is_some() { (position / IDS_PER_CHUNK, position % IDS_PER_CHUNK) } else { (0, position) })
    }

    /// Reads the chunks of some positions, most of which are close to each other.
    pub fn read_ids(&self, inner: &LogPartState, positions: &[i64]) -> Result<(), LogStoreError> {
        let mut last = None;
        for position in positions {
            let chunk = self.locate(*position).map(|(chunk, _)| chunk).filter(|chunk| *chunk < self.chunks.len());
            if let Some(number) = chunk.filter(|_| chunk != last) {
                self.read_chunk(inner, number)?;
                last = chunk;
            }
        }
        Ok(())
    }

    /// Returns the id at a position, if its chunk was read.
    pub fn get(&self, position: i64) -> Option<u128> {
        let (chunk, position) = self.locate(position)?;
        self.chunks.get(chunk)?.get()?.get(position)
    }

    fn find(&self, inner: &LogPartState, id: u128) -> Result<Option<i64>, LogStoreError> {
        for number in 0..self.chunks.len() {
            if let Some(position) = self.read_chunk(inner, number)?.find(id) {
                return Ok(Some((number * IDS_PER_CHUNK + position) as i64));
            }
        }
        Ok(None)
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
    fn open(inner: &'a LogPartState, range: Range<u64>, in_parts: bool) -> Result<PageRegion<'a>, LogStoreError> {
        let head = range.start..range.end.min(range.start + DIRECTORY_READ_BYTES);
        if in_parts && range.end - range.start > inner.sections.read_size() / 4 {
            let region = PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, head)? };
            if region.directory().is_ok() {
                return Ok(region);
            }
        }
        Ok(PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, range)? })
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
        Ok(StoredTemplate { slots, last_literal, text })
    }

    fn memory_bytes(&self) -> usize {
        size_of::<StoredTemplate>() + self.text.capacity() + self.slots.capacity() * size_of::<(Range<u32>, u32)>()
    }
}

impl RowGroupReader {
    /// Returns the bytes of each column, named after its encoding and the text before its slot.
    pub fn sizes(&mut self, inner: &LogPartState) -> Result<Vec<(String, u64)>, LogStoreError> {
        let mut sizes = vec![
            ("header".to_owned(), self.meta().header.end - self.meta().header.start),
            ("filter".to_owned(), self.meta().filter.end - self.meta().filter.start),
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
