//! Finds the keys of a stored row group for a period index.

use super::LogPartReader;
use super::column::{ColumnKind, ColumnReader};
use super::dictionary::DictionaryReader;
use super::group_data::ColumnBytes;
use super::lines::{LINE_CHANNEL, PagePrefix};
use super::row_group::RowGroupReader;
use crate::error::LogStoreError;
use crate::format::LogFormat;
use crate::index::{DATA_SECTION, IDS_SECTION, TIMES_SECTION};
use crate::search_keys::{FINGERPRINT_KEYS, KeyCollector, KeyScope, Stripes, TypedKeys, UNINDEXED};
use crate::selection::LineSelection;
use xxhash_rust::xxh3::Xxh3;

impl LogPartReader {
    /// Returns a hash of all that the keys of a row group follow from, within [`FINGERPRINT_KEYS`]. It decodes nothing,
    /// and stays the same when a merge copies the row group. `None` for version 5, which no merge copies.
    ///
    /// # Panics
    /// The part has no such row group.
    pub fn group_fingerprint(&self, group: usize) -> Result<Option<u64>, LogStoreError> {
        let index = &self.0.index;
        if index.format() == LogFormat::Pages {
            return Ok(None);
        }

        let entry = &index.groups[group];
        let mut hasher = Xxh3::new();
        hasher.update(&index.page_rows.to_le_bytes());
        for run in &entry.runs {
            hasher.update(&self.0.labels(run.stream)?.id().0.to_le_bytes());
            hasher.update(&run.rows.to_le_bytes());
        }
        // `entry.checksum` cannot stand for these bytes: a CRC over frames that end with their own CRC depends only on
        // their lengths. Times count because columns can be stored relative to them.
        for kind in [TIMES_SECTION, DATA_SECTION, IDS_SECTION] {
            hasher.update(&self.0.read(kind, entry.extent(kind))?);
        }
        Ok(Some(FINGERPRINT_KEYS.start() | (hasher.digest() & FINGERPRINT_KEYS.end())))
    }

    /// Returns the distinct keys of the lines, structured metadata and stream labels of a row group.
    ///
    /// # Panics
    /// The part has no such row group.
    pub fn period_keys(&self, group: usize) -> Result<Vec<u64>, LogStoreError> {
        let entry = &self.0.index.groups[group];
        let mut keys = KeyCollector::new(KeyScope::Period, entry.raw_bytes);
        for run in &entry.runs {
            for (_, value) in self.0.labels(run.stream)?.iter() {
                keys.add_text(value.as_bytes(), Stripes::ALL);
            }
        }
        match self.0.index.format() {
            _ if entry.rows == 0 => {}
            // In version 5, a word could continue from a literal into a value.
            LogFormat::Pages => self.add_lines(group, &mut keys)?,
            LogFormat::Columns => self.add_columns(group, &mut keys)?,
        }
        Ok(keys.finish().unwrap_or_else(|| vec![UNINDEXED]))
    }

    fn add_lines(&self, group: usize, keys: &mut KeyCollector) -> Result<(), LogStoreError> {
        for page in self.pages_in_groups(&LineSelection::all(), group..group + 1) {
            let page = page?;
            for row in 0..page.len() {
                keys.add_text(page.line(row).as_bytes(), Stripes::ALL);
            }
            for (_, value) in page.metadata.iter().flat_map(|metadata| metadata.iter()) {
                keys.add_text(value.as_bytes(), Stripes::ALL);
            }
        }
        Ok(())
    }

    /// Builds no line, and reads no codes of dictionaries.
    fn add_columns(&self, group: usize, keys: &mut KeyCollector) -> Result<(), LogStoreError> {
        let mut reader = self.0.open_group(group)?;
        add_shared_texts(&reader, keys)?;

        let layout = reader.layout.clone();
        let sorted = layout.channels[LINE_CHANNEL].templates.iter().find(|template| template.is_sorted());
        let permutations =
            sorted.and_then(|template| template.slots.last()).map(|(_, column)| (LINE_CHANNEL, *column as usize));
        for page in 0..reader.meta().page_count() {
            let prefix = PagePrefix { page, rows: usize::MAX, times: Default::default(), has_exact_times: false };
            let mut lines = reader.open_page(&self.0, prefix);
            for (number, channel) in layout.channels.iter().enumerate() {
                let opened = lines.channel(number)?;
                for (column, kind) in channel.columns.iter().enumerate() {
                    if kind.has_values_in_pages() && opened.has_values(column) && permutations != Some((number, column))
                    {
                        add_page(opened.column(column)?, keys);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Adds literals, constants and dictionaries.
fn add_shared_texts(reader: &RowGroupReader, keys: &mut KeyCollector) -> Result<(), LogStoreError> {
    for channel in &reader.layout.channels {
        for template in &channel.templates {
            for literal in template.slots.iter().map(|(literal, _)| literal).chain([&template.last_literal]) {
                keys.add_text(template.literal(literal), Stripes::ALL);
            }
        }
        for (kind, place) in channel.columns.iter().zip(&channel.places) {
            match &**kind {
                ColumnKind::Constant(value) => keys.add_text(value, Stripes::ALL),
                ColumnKind::Dictionary(layout) => {
                    let dictionary = DictionaryReader::new(layout);
                    let bytes = ColumnBytes::new(&reader.data, place);
                    for chunk in 0..dictionary.chunk_count() {
                        for text in dictionary.chunk(chunk, &bytes)?.iter() {
                            keys.add_text(text, Stripes::ALL);
                        }
                    }
                }
                ColumnKind::Typed(_) | ColumnKind::Texts => {}
            }
        }
    }
    Ok(())
}

fn add_page(column: &ColumnReader, keys: &mut KeyCollector) {
    for text in column.page.texts.iter().chain(column.page.exception_texts()) {
        keys.add_text(text, Stripes::ALL);
    }
    let ColumnKind::Typed(typed) = &*column.kind else { return };

    let mut keys = TypedKeys::new(keys, typed.form, &typed.prefix, &typed.suffix);
    for (at, first) in column.numbers(0).iter().enumerate() {
        match column.id_pool() {
            None => keys.add_numbers([*first, column.numbers(1).get(at).copied().unwrap_or(0)], Stripes::ALL),
            Some(pool) => {
                if let Some(id) = pool.get(*first) {
                    keys.add_id(id, Stripes::ALL);
                }
            }
        }
    }
    keys.finish();
}
