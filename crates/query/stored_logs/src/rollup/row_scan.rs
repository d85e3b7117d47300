//! Finds the extents and sums of a source in one pass over the stored times, classes and lengths of its rows.
//!
//! Lines are built only in parts without classes.

use super::frame::FrameLimit;
use super::streams::{StreamExtent, StreamList};
use super::sums::SumInterval;
use crate::annotator::LEVEL_FIELDS;
use eval::source::{RowSum, SummedRows};
use hashbrown::HashMap;
use line_reading::{CLASS_VERSION, LineClassifier, STORED_LABELS};
use log_columns::{ReadFailed, StoredRows, TextColumn};
use logs::{LineSelection, LogPartReader, LogStoreError, VisitedRows};
use model::{Labels, LogPage, TimeRange};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use wire::discover::DETECTED_LEVEL;

/// The structured metadata by which rows are summed. Grafana's histogram groups by both.
const SUMMED_METADATA: [&str; 2] = [DETECTED_LEVEL, "level"];
const MAX_METADATA_NAMES: usize = 4096;
/// An estimate for a series without its texts and sums.
const SERIES_BYTES: usize = 320;

/// Returns the streams of a part, and its sums.
pub fn scan_rows(reader: &LogPartReader, limit: FrameLimit) -> Result<(StreamList, SumTable), LogStoreError> {
    let mut streams = list_streams(reader);
    let mut metadata = MetadataNames::default();
    let mut table = SumTable { limit, ..SumTable::default() };

    let selection = LineSelection { level_fields: Some(LEVEL_FIELDS.as_slice().into()), ..LineSelection::all() };
    reader.pages(&selection).visit(|visited| {
        let VisitedRows::Stored(batch) = visited else { return ControlFlow::Continue(()) };
        let Some(stream) = streams.get_mut(batch.labels()) else { return ControlFlow::Continue(()) };

        let rows = Vec::from_iter(0..batch.times().len() as u32);
        stream.rows += rows.len() as u64;

        // If rows cannot be read, the scan fails with the cause.
        let added = metadata.add_rows(batch, &rows).and_then(|()| table.add_rows(batch, &rows));
        added.map_or(ControlFlow::Break(()), ControlFlow::Continue)
    })?;

    let streams = streams.into_iter().collect();
    let other_metadata = (!metadata.is_full()).then_some(metadata.names);
    Ok((StreamList { streams, other_metadata }, table))
}

/// The names of the structured metadata by which rows are not summed.
#[derive(Default)]
struct MetadataNames {
    names: BTreeSet<String>,
}

impl MetadataNames {
    fn is_full(&self) -> bool {
        self.names.len() > MAX_METADATA_NAMES
    }

    fn is_new(&self, name: &str) -> bool {
        !self.is_full() && !SUMMED_METADATA.contains(&name) && !self.names.contains(name)
    }

    fn add_rows(&mut self, batch: &mut dyn StoredRows, rows: &[u32]) -> Result<(), ReadFailed> {
        if self.is_full() || rows.is_empty() || !batch.may_have_metadata(&|name| self.is_new(name)) {
            return Ok(());
        }
        for (name, _) in batch.read_metadata(rows)?.iter().flat_map(Labels::iter) {
            if self.is_new(name) {
                self.names.insert(name.to_owned());
            }
        }
        Ok(())
    }
}

fn list_streams(reader: &LogPartReader) -> HashMap<Labels, StreamExtent> {
    let mut streams = HashMap::new();
    for (number, span) in reader.stream_spans(&reader.match_streams(&[]), TimeRange::ALL, 0..reader.group_count()) {
        let Some(labels) = reader.streams().get(number as usize) else { continue };
        streams.insert(labels.to_labels(), StreamExtent { times: span.times, rows: 0, may_repeat: !span.is_ordered });
    }
    streams
}

/// Like [`StoredRows::read_rows`], without detected levels.
fn read_stored_page(batch: &mut dyn StoredRows, rows: &[u32]) -> Result<LogPage, ReadFailed> {
    let lines = batch.read_lines(rows)?;
    let mut metadata = batch.read_metadata(rows)?.into_iter();
    let mut page = LogPage::new(batch.labels().clone());
    for (row, code) in rows.iter().zip(&lines.codes) {
        page.push(batch.times()[*row as usize], lines.get(*code), metadata.next().unwrap_or_else(Labels::empty));
    }
    Ok(page)
}

/// Sums rows by the second while these sums are few, then by the minute, and gives up if those are too many.
#[derive(Default)]
pub struct SumTable {
    pub series: Vec<SummedRows>,
    /// By stream, metadata and class.
    positions: HashMap<[Labels; 3], usize>,
    memory_bytes: usize,
    limit: FrameLimit,
}

impl SumTable {
    /// The intervals by which the sums are exact, the finest first.
    pub fn intervals(&self) -> &'static [SumInterval] {
        match self.memory_bytes / self.limit.0 {
            0 => &[SumInterval::Second, SumInterval::Minute],
            1 => &[SumInterval::Minute],
            _ => &[],
        }
    }

    fn add_rows(&mut self, batch: &mut dyn StoredRows, rows: &[u32]) -> Result<(), ReadFailed> {
        let Some(interval) = self.intervals().first().filter(|_| !rows.is_empty()) else { return Ok(()) };
        let [line_level, line_kind, status, backend, router] = read_classes(batch, rows)?;
        let [stated_level, level] = read_summed_metadata(batch, rows)?;
        let detected_level = batch.detect_levels(CLASS_VERSION, rows)?;
        let columns = [stated_level, level, line_level, line_kind, status, backend, router, detected_level];
        let lengths = read_lengths(batch, rows)?;
        let times = batch.times();

        let mut positions = HashMap::new();
        let mut previous = None;
        for (at, (row, bytes)) in rows.iter().zip(lengths).enumerate() {
            let codes = columns.each_ref().map(|column| column.codes[at]);
            let position = match previous {
                Some((previous_codes, position)) if previous_codes == codes => position,
                _ => *positions.entry(codes).or_insert_with(|| {
                    self.find_series(batch.labels(), &columns.each_ref().map(|column| column.get(column.codes[at])))
                }),
            };
            previous = Some((codes, position));
            let time = interval.round_up(times[*row as usize]);
            let sums = &mut self.series[position].sums;
            if let Some(last) = sums.last_mut().filter(|last| last.time == time) {
                last.rows += 1;
                last.bytes += bytes;
            } else {
                sums.push(RowSum { time, rows: 1, bytes });
                self.memory_bytes += size_of::<RowSum>();
            }
        }
        Ok(())
    }

    /// `values` are those of [`SUMMED_METADATA`], of [`STORED_LABELS`], and the detected level.
    fn find_series(&mut self, stream: &Labels, values: &[&str]) -> usize {
        let (metadata, class) = values.split_at(SUMMED_METADATA.len());
        let metadata = Labels::from_pairs(SUMMED_METADATA.into_iter().zip(metadata.iter().copied()));
        let class = Labels::from_pairs(STORED_LABELS.into_iter().chain([DETECTED_LEVEL]).zip(class.iter().copied()));

        *self.positions.entry([stream.clone(), metadata, class]).or_insert_with_key(|key| {
            self.memory_bytes += SERIES_BYTES + key.iter().map(|labels| labels.packed().len()).sum::<usize>();
            let [stream, metadata, class] = key.clone();
            self.series.push(SummedRows { stream, metadata, class, sums: Vec::new() });
            self.series.len() - 1
        })
    }
}

/// Returns the values of [`STORED_LABELS`].
fn read_classes(batch: &mut dyn StoredRows, rows: &[u32]) -> Result<[TextColumn; STORED_LABELS.len()], ReadFailed> {
    if let Some(classes) = batch.classes(CLASS_VERSION)? {
        let codes = || rows.iter().map(|row| classes.rows[*row as usize]).collect();
        return Ok(STORED_LABELS.map(|name| TextColumn::of_label(name, classes.labels, codes())));
    }

    let page = read_stored_page(batch, rows)?;
    let mut classifier = LineClassifier::default();
    let mut classes = Vec::with_capacity(rows.len());
    for row in 0..page.len() {
        let mut pairs = Vec::new();
        classifier.classify(page.line(row), page.metadata(row), &page.labels, |name, value| {
            pairs.extend(STORED_LABELS.contains(&name).then(|| (name, value.to_owned())));
        });
        classes.push(Labels::from_pairs(pairs));
    }
    Ok(STORED_LABELS.map(|name| TextColumn::of_label(name, &classes, (0..rows.len() as u32).collect())))
}

fn read_summed_metadata(batch: &mut dyn StoredRows, rows: &[u32]) -> Result<[TextColumn; 2], ReadFailed> {
    if !batch.may_have_metadata(&|name| SUMMED_METADATA.contains(&name)) {
        return Ok(SUMMED_METADATA.map(|name| TextColumn::of_label(name, &[Labels::empty()], vec![0; rows.len()])));
    }
    let mut metadata = batch.read_metadata(rows)?;
    metadata.resize(rows.len(), Labels::empty());

    // The reader gives neighbours with equal metadata the same label set.
    let mut sets = Vec::new();
    let mut codes = Vec::with_capacity(rows.len());
    for same in metadata.chunk_by(Labels::ptr_eq) {
        codes.resize(codes.len() + same.len(), sets.len() as u32);
        sets.push(same[0].clone());
    }
    Ok(SUMMED_METADATA.map(|name| TextColumn::of_label(name, &sets, codes.clone())))
}

fn read_lengths(batch: &mut dyn StoredRows, rows: &[u32]) -> Result<Vec<u64>, ReadFailed> {
    if let Some(lengths) = batch.line_lengths()? {
        return Ok(rows.iter().map(|row| u64::from(lengths[*row as usize])).collect());
    }
    let lines = batch.read_lines(rows)?;
    Ok(lines.codes.iter().map(|code| lines.get(*code).len() as u64).collect())
}
