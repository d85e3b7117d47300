//! Encodes one row group: its times, the templates and columns of its lines and metadata, and what is derived from them.

mod buffers;
mod data_layout;

pub use buffers::EncoderBuffers;

use crate::annotator::RowAnnotator;
use crate::column::EncodedColumn;
use crate::column::id_pool::{IDS_PER_CHUNK, IdPool};
use crate::column::relation::{self, ColumnNumber, NumberRelation, RelationCandidate};
use crate::column::shape::write_shape;
use crate::error::LogStoreError;
use crate::group_rows::{GroupRows, LogRow};
use crate::index::{
    CLASSES_SECTION, DATA_SECTION, IDS_SECTION, LENGTHS_SECTION, PerSection, ROW_GROUP_SECTIONS, RowGroupEntry,
    SEARCH_SECTION, TIMES_SECTION,
};
use crate::line_splitter::LineSplitter;
use crate::page_templates::write_page_templates;
use crate::row_classes::encode_classes;
use crate::row_counts::{self, CountInterval};
use crate::row_numbers::write_row_numbers;
use crate::search_keys::{KeyCollector, Stripes, encode_key_table};
use block::EncodingForm;
use block::codecs::frame::{self, FrameCompressor};
use block::codecs::ints;
use buffers::MIN_COLUMNAR_BYTES;
use data_layout::{write_column_table, write_columns};
use encoding::varint;
use model::LabelSets;
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

/// The encoded sections of a part, except for the index.
pub type SectionBuffers = PerSection<Vec<u8>>;

/// Below this size, both encodings are tried. That is cheap, and either may be the smaller one.
const MAX_TRY_BOTH_BYTES: u64 = 256 << 10;
/// Building fewer lines takes no longer than reading their stored lengths.
const MIN_BYTES_FOR_LENGTHS: u64 = 64 << 10;

impl SectionBuffers {
    pub fn lengths(&self) -> PerSection<u64> {
        PerSection(self.0.each_ref().map(|buffer| buffer.len() as u64))
    }

    pub fn bytes(&self) -> u64 {
        self.lengths().0.iter().sum()
    }

    /// Removes and returns what was appended since `lengths` was taken.
    pub fn split_off(&mut self, lengths: PerSection<u64>) -> SectionBuffers {
        PerSection(ROW_GROUP_SECTIONS.map(|kind| self.get_mut(kind).split_off(*lengths.get(kind) as usize)))
    }

    fn append(&mut self, mut tail: SectionBuffers) {
        ROW_GROUP_SECTIONS.iter().for_each(|kind| self.get_mut(*kind).append(tail.get_mut(*kind)));
    }
}

/// How the row groups of a part are stored.
#[derive(Clone, Copy)]
pub struct GroupFormat {
    pub page_rows: u32,
    pub form: EncodingForm,
}

/// The templates and columns of lines, or of structured metadata.
struct EncodedChannel {
    /// The template number of each row.
    row_templates: ints::EncodedInts,
    columns: Vec<EncodedColumn>,
    /// See [`log_columns::UsedColumns`].
    column_names: Vec<u16>,
}

/// Encodes the rows and appends them to `out`. Small and plain row groups have no columns, keys or classes.
pub fn encode_row_group(
    rows: &GroupRows,
    streams: &LabelSets,
    stored: GroupFormat,
    buffers: &mut EncoderBuffers,
    compressor: &mut FrameCompressor,
    mut annotator: Option<&mut (dyn RowAnnotator + 'static)>,
    out: &mut SectionBuffers,
) -> Result<RowGroupEntry, LogStoreError> {
    annotator.iter_mut().for_each(|annotator| annotator.begin_group());
    if stored.form == EncodingForm::Plain || rows.raw_bytes() < MIN_COLUMNAR_BYTES {
        buffers.add_whole_rows(rows, stored, compressor)?;
        return write_row_group(rows, stored, buffers, compressor, out);
    }

    let classes = buffers.split_rows(rows, streams, stored, compressor, annotator.as_deref_mut())?;
    let mut group = write_smaller_form(rows, stored, buffers, compressor, out)?;
    let ends = page_ends(group.rows, stored.page_rows);
    if let Some(annotator) = annotator {
        group.classes = append_section(out.get_mut(CLASSES_SECTION), |out| {
            encode_classes(&annotator.take_classes(), &classes, &ends, compressor, out)
        })?;
    }
    drop(classes);

    if group.raw_bytes >= MIN_BYTES_FOR_LENGTHS {
        let lengths: Vec<i64> = rows.rows.iter().map(|row| i64::from(row.end - row.start)).collect();
        let lengths = ints::encode(&lengths, &ends)?;
        group.line_lengths = append_section(out.get_mut(LENGTHS_SECTION), |out| {
            write_row_numbers(&lengths.descriptor, &lengths.pages, out);
            Ok(())
        })?;
    }
    Ok(group)
}

/// Writes the split rows. If they are few, tries whole lines too, and keeps the smaller result.
fn write_smaller_form(
    rows: &GroupRows,
    stored: GroupFormat,
    buffers: &mut EncoderBuffers,
    compressor: &mut FrameCompressor,
    out: &mut SectionBuffers,
) -> Result<RowGroupEntry, LogStoreError> {
    let before = out.lengths();
    let used = out.bytes();
    let split = write_row_group(rows, stored, buffers, compressor, out)?;
    if split.raw_bytes >= MAX_TRY_BOTH_BYTES {
        return Ok(split);
    }
    // Whole lines take at least as much as zstd alone makes of them.
    buffers.shared.scratch.clear();
    rows.rows.iter().for_each(|row| buffers.shared.scratch.extend_from_slice(rows.line(row)));
    let mut packed = Vec::new();
    compressor.pack(&mut packed, &buffers.shared.scratch)?;
    if packed.len() as u64 >= out.bytes() - used {
        return Ok(split);
    }
    let split_sections = out.split_off(before);
    buffers.add_whole_rows(rows, stored, compressor)?;
    let whole = write_row_group(rows, stored, buffers, compressor, out)?;
    if out.bytes() - used < split_sections.bytes() {
        return Ok(whole);
    }
    drop(out.split_off(before));
    out.append(split_sections);
    Ok(split)
}

/// Encodes the rows that were added to the buffers.
fn write_row_group(
    rows: &GroupRows,
    stored: GroupFormat,
    buffers: &mut EncoderBuffers,
    compressor: &mut FrameCompressor,
    out: &mut SectionBuffers,
) -> Result<RowGroupEntry, LogStoreError> {
    let ends = page_ends(rows.rows.len() as u32, stored.page_rows);
    let raw_bytes = rows.raw_bytes();
    let EncoderBuffers { line_splitter, metadata_splitter, pool, shared, listed_names } = buffers;
    let with_metadata = !rows.metadata.is_empty();
    let splitters: Vec<&LineSplitter> = [(true, &*line_splitter), (with_metadata, &*metadata_splitter)]
        .into_iter()
        .filter_map(|(present, splitter)| present.then_some(splitter))
        .collect();
    let mut channels = Vec::new();
    for splitter in &splitters {
        let ids: Vec<i64> = splitter.row_templates().iter().map(|id| i64::from(*id)).collect();
        let relations = find_relations(splitter, &rows.rows);
        let columns = splitter.columns().iter().enumerate().map(|(at, column)| {
            let relation_of = |part: usize| relations.get(&ColumnNumber { column: at, part });
            column.encode([relation_of(0), relation_of(1)], compressor, &mut shared.scratch)
        });
        channels.push(EncodedChannel {
            row_templates: ints::encode(&ids, &ends)?,
            columns: columns.collect::<Result<_, _>>()?,
            column_names: splitter.column_names(),
        });
    }
    let times: Vec<i64> = rows.rows.iter().map(|row| row.time).collect();
    let times = match stored.form {
        EncodingForm::Compact => ints::encode(&times, &ends)?,
        EncodingForm::Plain => ints::encode_packed(&times, &ends),
    };

    let mut group =
        RowGroupEntry { rows: rows.rows.len() as u32, raw_bytes, runs: rows.runs.clone(), ..RowGroupEntry::default() };
    // A section that grows page by page is copied several times.
    let columns = channels.iter().flat_map(|channel| &channel.columns);
    let bytes: usize = columns.flat_map(|column| column.pages.iter().chain([&column.dictionary])).map(Vec::len).sum();
    out.get_mut(DATA_SECTION).reserve(bytes + bytes / 4);
    group.header = append_section(out.get_mut(DATA_SECTION), |out| {
        let mut header = build_header(&splitters, &channels, &times, pool);
        write_column_table(&channels, &mut header);
        if raw_bytes >= MIN_COLUMNAR_BYTES {
            write_appendix(&splitters, listed_names.as_ref(), &mut header);
            for splitter in &splitters {
                let pages = splitter.row_templates().chunks(stored.page_rows as usize);
                write_page_templates(pages, splitter.templates().len(), &rows.runs, &mut header);
            }
        }
        compressor.pack(out, &header)?;
        frame::seal(out, 0);
        Ok(())
    })?;
    group.ids = append_section(out.get_mut(IDS_SECTION), |out| {
        let packing = pool.choose_packing();
        out.reserve(size_of_val(pool.ids()));
        for chunk in pool.ids().chunks(IDS_PER_CHUNK) {
            let start = out.len();
            packing.pack(chunk, out);
            frame::seal(out, start);
        }
        Ok(())
    })?;
    group.body = write_columns(&channels, out.get_mut(DATA_SECTION));
    for page in 0..ends.len() {
        group.times.push(append_section(out.get_mut(TIMES_SECTION), |out| {
            if let Some(bytes) = times.pages.get(page) {
                out.extend_from_slice(bytes);
                frame::seal(out, 0);
            }
            Ok(())
        })?);
    }
    group.counts_metadata = with_metadata;
    let counts_section = group.row_counts_section();
    for (position, interval) in group.row_counts.iter_mut().zip(CountInterval::ALL) {
        *position = append_section(out.get_mut(counts_section), |out| {
            let times = rows.rows.iter().map(|row| row.time);
            if stored.form == EncodingForm::Compact
                && let Some(marks) = row_counts::encode(&rows.runs, times, interval)
            {
                compressor.pack(out, &marks)?;
                frame::seal(out, 0);
            }
            Ok(())
        })?;
    }
    group.key_table = append_section(out.get_mut(SEARCH_SECTION), |out| {
        if let Some(collector) = shared.keys.take()
            && let Some(keys) = collect_keys(&splitters, pool, stored.page_rows, collector)
            && let Some(table) = encode_key_table(keys)?
        {
            group.key_directory_len = table.directory_len;
            *out = table.bytes;
        }
        Ok(())
    })?;
    Ok(group)
}

fn collect_keys(
    splitters: &[&LineSplitter],
    pool: &IdPool,
    page_rows: u32,
    mut keys: KeyCollector,
) -> Option<Vec<u64>> {
    for splitter in splitters {
        for column in splitter.columns_of_lines() {
            column.add_keys(pool, &mut keys);
        }

        let mut of_templates = vec![Stripes::NONE; splitter.templates().len()];
        let pages = splitter.row_templates().chunks(page_rows as usize);
        let page_count = pages.len();
        for (page, templates) in pages.enumerate() {
            let own = Stripes::of_page(page, page_count);
            for template in templates {
                of_templates[*template as usize] = of_templates[*template as usize].union(own);
            }
        }
        for (template, stripes) in splitter.templates().zip(of_templates) {
            for literal in template.literals() {
                keys.add_text(literal, stripes);
            }
        }
    }
    keys.finish()
}

fn page_ends(rows: u32, page_rows: u32) -> Vec<u32> {
    (1..=rows.div_ceil(page_rows)).map(|page| page.saturating_mul(page_rows).min(rows)).collect()
}

/// Runs `write` with an empty buffer, appends the result to `out` and returns its range.
fn append_section(
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), LogStoreError>,
) -> Result<Range<u64>, LogStoreError> {
    let start = out.len() as u64;
    let mut written = Vec::new();
    write(&mut written)?;
    out.extend_from_slice(&written);
    Ok(start..out.len() as u64)
}

/// Finds numbers that can be derived from others in the same rows.
fn find_relations(splitter: &LineSplitter, rows: &[LogRow]) -> HashMap<ColumnNumber, NumberRelation> {
    let mut templates_of_columns: Vec<Vec<u32>> = vec![Vec::new(); splitter.columns().len()];
    for (number, template) in splitter.templates().enumerate() {
        for column in &template.columns {
            templates_of_columns[*column as usize].push(number as u32);
        }
    }

    // Columns that belong to the same templates have values in the same rows.
    let mut aligned: HashMap<&[u32], Vec<RelationCandidate<'_>>> = HashMap::new();
    for (column, (encoder, templates)) in splitter.columns().iter().zip(&templates_of_columns).enumerate() {
        for (part, (values, unit_nanos)) in encoder.derivable_numbers().enumerate() {
            let candidate = RelationCandidate { number: ColumnNumber { column, part }, values, unit_nanos };
            aligned.entry(templates).or_default().push(candidate);
        }
    }

    let mut relations = HashMap::new();
    for (templates, candidates) in aligned {
        relations.extend(relation::find_relations(candidates, || times_of_templates(splitter, rows, templates)));
    }
    relations
}

/// Returns the times of the rows that have one of the templates.
fn times_of_templates(splitter: &LineSplitter, rows: &[LogRow], templates: &[u32]) -> Vec<i64> {
    let mut is_wanted = vec![false; splitter.templates().len()];
    for template in templates {
        is_wanted[*template as usize] = true;
    }

    // Templates alternate unpredictably, so this loop has no branch.
    let mut times = vec![0; rows.len()];
    let mut len = 0;
    for (row, template) in rows.iter().zip(splitter.row_templates()) {
        times[len] = row.time;
        len += usize::from(is_wanted[*template as usize]);
    }
    times.truncate(len);
    times
}

fn build_header(
    splitters: &[&LineSplitter],
    channels: &[EncodedChannel],
    times: &ints::EncodedInts,
    pool: &IdPool,
) -> Vec<u8> {
    let mut out = Vec::new();
    varint::put_bytes(&mut out, &times.descriptor);
    varint::put_varint(&mut out, pool.ids().len() as u64);
    out.push(pool.choose_packing() as u8);
    out.push(channels.len() as u8);
    for (splitter, channel) in splitters.iter().zip(channels) {
        varint::put_varint(&mut out, channel.columns.len() as u64);
        for column in &channel.columns {
            varint::put_bytes(&mut out, &column.descriptor);
            varint::put_varint(&mut out, column.dictionary.len() as u64);
        }
        varint::put_bytes(&mut out, &channel.row_templates.descriptor);
        let templates = splitter.templates();
        varint::put_varint(&mut out, templates.len() as u64);
        for template in templates {
            varint::put_varint(&mut out, template.columns.len() as u64);
            template.columns.iter().for_each(|column| varint::put_varint(&mut out, (*column).into()));
            template.literals().for_each(|literal| varint::put_bytes(&mut out, literal));
        }
    }
    out
}

/// Appends to the header what spares queries reading columns.
fn write_appendix(splitters: &[&LineSplitter], names: Option<&BTreeSet<String>>, out: &mut Vec<u8>) {
    // The first column has whole lines.
    for column in splitters.iter().flat_map(|splitter| &splitter.columns()[1..]) {
        write_shape(column.text_shape(), out);
    }

    let Some(names) = names else { return out.push(0) };
    out.push(1);
    varint::put_varint(out, names.len() as u64);
    names.iter().for_each(|name| varint::put_bytes(out, name.as_bytes()));
}
