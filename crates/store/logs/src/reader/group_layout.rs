//! What the header of a row group says: its templates, and how and where its columns are stored.

use super::LogPartState;
use super::column::ColumnKind;
use super::group_data::{ColumnPlace, GroupData};
use crate::column::id_pool::IdPacking;
use crate::error::LogStoreError;
use crate::index::{DATA_SECTION, GroupBody, RowGroupEntry};
use crate::page_templates::PageTemplates;
use crate::short_text::COPIED_BYTES;
use block::codecs::{frame, ints};
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use log_columns::ValueShape;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

static NEXT_NUMBERING: AtomicU64 = AtomicU64::new(0);

/// The parts of a row group that all readers share.
pub struct RowGroupLayout {
    /// Unique in this process.
    pub numbering: u64,
    pub times: ints::IntDecoder,
    /// Number of ids, and their packing.
    pub ids: (usize, IdPacking),
    pub channels: Vec<ChannelLayout>,
    /// All names in the structured metadata, if they are known.
    pub metadata_names: Option<Vec<String>>,
}

/// How lines, or structured metadata, are stored.
pub struct ChannelLayout {
    pub row_templates: ints::IntDecoder,
    /// From version 6 on, the pages of the template numbers, and their place within these bytes.
    pub template_pages: Bytes,
    pub template_place: ColumnPlace,
    pub page_templates: PageTemplates,
    pub templates: Vec<StoredTemplate>,
    pub columns: Vec<Arc<ColumnKind>>,
    pub places: Vec<Arc<ColumnPlace>>,
    /// For each column, the shape of the values that are stored as texts, if it is known.
    pub text_shapes: Vec<Option<ValueShape>>,
}

pub struct StoredTemplate {
    /// Text before each slot, and the slot's column.
    pub slots: Vec<(Range<u32>, u32)>,
    pub last_literal: Range<u32>,
    /// The literals, and room to copy more than the last.
    pub text: Vec<u8>,
}

/// Takes `len` bytes from the beginning of a range.
fn take_bytes(rest: &mut Range<u64>, len: u64) -> Result<Range<u64>, LogStoreError> {
    let start = rest.start;
    let end = start.checked_add(len).filter(|end| *end <= rest.end);
    rest.start = end.ok_or(LogStoreError::corrupt("a column extends past its row group"))?;
    Ok(start..rest.start)
}

impl RowGroupLayout {
    pub(super) fn read(inner: &LogPartState, data: &GroupData) -> Result<RowGroupLayout, LogStoreError> {
        let entry: &RowGroupEntry = &inner.index.groups[data.group];
        let mut front = match entry.body {
            GroupBody::Pages { .. } => inner.read(DATA_SECTION, entry.header.clone())?,
            GroupBody::Columns { .. } => data.read_front(&entry.front())?,
        };
        let header = frame::unpack(frame::open(&front.split_to((entry.header.end - entry.header.start) as usize))?)?;
        let mut cursor = ByteCursor::new(&header);
        let times = ints::IntDecoder::new(cursor.read_bytes()?)?;
        let ids = cursor.read_at_most(usize::MAX)?;
        let packing = IdPacking::from_code(cursor.read_u8()?)?;
        let mut rest = match &entry.body {
            GroupBody::Pages { dictionaries, .. } => dictionaries.clone(),
            GroupBody::Columns { columns, .. } => columns.clone(),
        };

        let channel_count = cursor.read_u8()?;
        if !(1..=2).contains(&channel_count) {
            return Err(LogStoreError::corrupt("a row group has neither one channel nor two"));
        }
        let described = (0..channel_count).map(|_| ChannelLayout::read(&mut cursor));
        let mut channels = Vec::new();
        for (mut channel, dictionary_lengths) in described.collect::<Result<Vec<_>, _>>()? {
            match entry.body {
                GroupBody::Pages { .. } => channel.place_dictionaries(&dictionary_lengths, &mut rest)?,
                GroupBody::Columns { .. } => {
                    channel.read_places(&mut cursor, &dictionary_lengths, &mut front, &mut rest)?
                }
            }
            channels.push(channel);
        }

        let numbering = NEXT_NUMBERING.fetch_add(1, Ordering::Relaxed);
        let mut layout = RowGroupLayout { numbering, times, ids: (ids, packing), channels, metadata_names: None };
        layout.read_appendix(&mut cursor, inner.index.format())?;
        // Releases up to 0.4.0 end the header here.
        if !cursor.is_empty() {
            for channel in &mut layout.channels {
                channel.page_templates = PageTemplates::read(&mut cursor, entry.page_count(), channel.templates.len())?;
            }
        }
        Ok(layout)
    }

    /// Approximate memory use in bytes.
    pub fn memory_bytes(&self) -> usize {
        let channels: usize = self.channels.iter().map(ChannelLayout::memory_bytes).sum();
        size_of::<RowGroupLayout>() + self.times.memory_bytes() + channels
    }
}

impl ChannelLayout {
    /// Also returns the length of each column's dictionary. The columns have no places yet.
    fn read(cursor: &mut ByteCursor<'_>) -> Result<(ChannelLayout, Vec<u64>), LogStoreError> {
        let mut columns = Vec::new();
        let mut dictionary_lengths = Vec::new();
        for _ in 0..cursor.read_count(1)? {
            let descriptor = cursor.read_bytes()?;
            let dictionary_len = cursor.read_varint()?;
            columns.push(Arc::new(ColumnKind::read(descriptor, dictionary_len)?));
            dictionary_lengths.push(dictionary_len);
        }
        let row_templates = ints::IntDecoder::new(cursor.read_bytes()?)?;
        let templates = (0..cursor.read_count(1)?).map(|_| StoredTemplate::read(cursor, columns.len()));
        let channel = ChannelLayout {
            row_templates,
            template_pages: Bytes::new(),
            template_place: ColumnPlace::default(),
            page_templates: PageTemplates::default(),
            templates: templates.collect::<Result<_, _>>()?,
            places: Vec::with_capacity(columns.len()),
            text_shapes: vec![None; columns.len()],
            columns,
        };
        Ok((channel, dictionary_lengths))
    }

    fn place_dictionaries(&mut self, lengths: &[u64], rest: &mut Range<u64>) -> Result<(), LogStoreError> {
        for len in lengths {
            let bytes = take_bytes(rest, *len)?;
            self.places.push(Arc::new(ColumnPlace { pages_start: bytes.end, bytes, ..ColumnPlace::default() }));
        }
        Ok(())
    }

    /// Takes the channel's pages from `template_pages`, and the bytes of its columns from `rest`.
    fn read_places(
        &mut self,
        cursor: &mut ByteCursor<'_>,
        dictionary_lengths: &[u64],
        template_pages: &mut Bytes,
        rest: &mut Range<u64>,
    ) -> Result<(), LogStoreError> {
        let (names, _) = cursor.read_slice(2 * self.columns.len())?.as_chunks();
        let len = cursor.read_at_most(template_pages.len())?;
        // A slice would keep a larger buffer in the cache.
        self.template_pages = Bytes::copy_from_slice(&template_pages.split_to(len));
        self.template_place =
            ColumnPlace { bytes: 0..len as u64, page_lengths: cursor.read_bytes()?.into(), ..ColumnPlace::default() };

        for (name, dictionary_len) in names.iter().zip(dictionary_lengths) {
            let dictionary = take_bytes(rest, *dictionary_len)?;
            let pages = take_bytes(rest, cursor.read_varint()?)?;
            self.places.push(Arc::new(ColumnPlace {
                name: u16::from_le_bytes(*name),
                bytes: dictionary.start..pages.end,
                pages_start: pages.start,
                page_lengths: cursor.read_bytes()?.into(),
            }));
        }
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        let columns: usize = self.columns.iter().map(|kind| kind.memory_bytes()).sum();
        let places: usize = self.places.iter().map(|place| size_of::<ColumnPlace>() + place.page_lengths.len()).sum();
        let templates: usize = self.templates.iter().map(StoredTemplate::memory_bytes).sum();
        let numbers =
            self.row_templates.memory_bytes() + self.template_pages.len() + self.page_templates.memory_bytes();
        columns + places + templates + numbers + size_of_val(&self.text_shapes[..])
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
