//! Merges several parts of a tenant into few, without duplicates. Of equal rows, the first one stays.
//!
//! Full row groups are copied with their keys, classes and summaries. The rows of the others are sorted together with
//! those of their neighbours, and encoded again. Rows with equal stream and time stay in the order of the inputs.

mod sorted_rows;

use crate::annotator::AnnotatorFactory;
use crate::encoder::{LogEncoder, LogPartBuilder};
use crate::error::LogStoreError;
use crate::reader::{LayoutCache, LogPartReader};
use crate::repeats::settle_readers;
use crate::settings::LogStoreSettings;
use block::TenantPart;
use model::{LabelSets, LogPage, PackedLabels, TenantId, TimeRange};
use sorted_rows::SortedRows;
use std::collections::VecDeque;
use std::sync::Arc;

/// A part ends at this encoded size, however well its lines compress.
const MAX_PART_BYTES: u64 = 128 << 20;
/// A flushed row group with more streams is sorted once, so that a query for one stream reads few row groups.
const MAX_COPIED_STREAMS: usize = 32;
/// The row groups that are sorted together each have a page in memory. These pages have at most the size of this many row
/// groups, or the minimum. By default, that suffices for a whole job if its lines have up to 1,000 bytes.
const OPEN_PAGE_GROUPS: u64 = 4;
const MIN_OPEN_PAGE_BYTES: u64 = 1 << 20;

/// Removes rows from a page before it is merged.
pub type LogPageFilter = Arc<dyn Fn(LogPage) -> LogPage + Send + Sync>;

/// Merges parts and encodes the results one by one. Ends after an error.
pub struct LogMerge {
    tenant: TenantId,
    settings: LogStoreSettings,
    part_bytes: u64,
    range: TimeRange,
    filter: Option<LogPageFilter>,
    annotator: Option<AnnotatorFactory>,
    inputs: Vec<MergeInput>,
    /// The sorted streams of all inputs.
    streams: Arc<LabelSets>,
    /// The row groups that are left. `None` until the first part is requested.
    groups: Option<VecDeque<GroupId>>,
    /// The row groups that are being encoded again.
    rewritten: Option<SortedRows>,
    duplicates: u64,
    copied_rows: u64,
    encoder: Option<LogEncoder>,
}

struct MergeInput {
    reader: LogPartReader,
    /// The number of each of its streams among those of all inputs.
    streams: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct GroupId {
    input: usize,
    group: usize,
}

impl LogMerge {
    /// Merges `inputs`, given oldest first, without the rows outside `range`. A part has about `part_bytes` of raw rows
    /// at most. Settled inputs are not compared again.
    pub fn new(
        tenant: TenantId,
        inputs: &[LogPartReader],
        range: TimeRange,
        part_bytes: u64,
        settings: &LogStoreSettings,
    ) -> Result<LogMerge, LogStoreError> {
        let streams = join_streams(inputs)?;
        // For the headers and dictionaries of the row groups that are read side by side.
        let layouts = Arc::new(LayoutCache::new(settings.row_group.0 / 2));
        let to_input = |reader: &LogPartReader| MergeInput {
            reader: reader.clone().with_layout_cache(&layouts),
            streams: reader.streams().iter().map(|labels| find_stream(&streams, labels)).collect(),
        };
        Ok(LogMerge {
            tenant,
            settings: settings.clone(),
            part_bytes,
            range,
            filter: None,
            annotator: None,
            inputs: inputs.iter().map(to_input).collect(),
            streams: Arc::new(streams),
            groups: None,
            rewritten: None,
            duplicates: 0,
            copied_rows: 0,
            encoder: Some(LogEncoder::acquire_without_buffers()?),
        })
    }

    /// Passes every page through `filter` before it is merged. No row group is copied then.
    pub fn with_filter(mut self, filter: LogPageFilter) -> LogMerge {
        self.filter = Some(filter);
        self
    }

    /// Stores classes and summaries with the merged rows.
    pub fn with_annotator(mut self, annotator: AnnotatorFactory) -> LogMerge {
        self.annotator = Some(annotator);
        self
    }

    /// Number of duplicate rows dropped. It is complete after the last part.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Number of rows so far that were not encoded again.
    pub fn copied_rows(&self) -> u64 {
        self.copied_rows
    }

    fn can_copy(&self, id: GroupId) -> bool {
        let index = self.inputs[id.input].reader.index();
        let entry = &index.groups[id.group];
        let settings = &self.settings;
        // A row group of version 6 is also one of version 7.
        let has_format = index.format().has_columns() && index.page_rows == settings.page_rows;
        let is_full = entry.raw_bytes >= settings.row_group.0 / 2 || entry.rows >= settings.group_rows / 2;
        let is_sorted = index.is_merged || entry.runs.len() <= MAX_COPIED_STREAMS;
        let has_classes = self.annotator.is_none() || !entry.classes.is_empty();
        let keeps_all_rows = self.filter.is_none()
            && self.range.intersect(entry.times()) == entry.times()
            && !self.inputs[id.input].reader.has_repeats(id.group);
        has_format && is_full && is_sorted && has_classes && keeps_all_rows
    }

    /// Returns the row groups that have rows within the range.
    fn plan_groups(&mut self) -> Result<VecDeque<GroupId>, LogStoreError> {
        let mut groups = VecDeque::new();
        for (input, MergeInput { reader, .. }) in self.inputs.iter().enumerate() {
            let entries = reader.index().groups.iter().enumerate();
            let within = entries.filter(|(_, entry)| entry.runs.iter().any(|run| run.times.overlaps(self.range)));
            groups.extend(within.map(|(group, _)| GroupId { input, group }));
        }
        // Rows that are all sorted together meet their duplicates anyway.
        if self.count_sorted_together(&groups) < groups.len() || groups.iter().any(|id| self.can_copy(*id)) {
            let readers = Vec::from_iter(self.inputs.iter().map(|input| input.reader.clone()));
            for (input, settled) in self.inputs.iter_mut().zip(settle_readers(&readers, self.settings.row_group)?) {
                input.reader = settled;
            }
        }
        Ok(groups)
    }

    fn merge_part(&mut self, encoder: &mut LogEncoder) -> Result<Option<TenantPart>, LogStoreError> {
        let mut groups = match self.groups.take() {
            Some(groups) => groups,
            None => self.plan_groups()?,
        };
        let mut part = LogPartBuilder::new(&self.settings, self.annotator, self.streams.clone());
        part.reserve(self.estimate_data_bytes(&groups));
        while part.raw_bytes() < self.part_bytes && part.encoded_bytes() < MAX_PART_BYTES {
            if let Some(mut rows) = self.rewritten.take() {
                match rows.load_row_group(&mut encoder.rows, &self.streams, &self.settings)? {
                    true => self.rewritten = Some(rows),
                    false => self.duplicates += rows.duplicates,
                }
                part.add_row_group(encoder)?;
                if self.rewritten.is_none() {
                    // The next row groups are copied, which needs no buffers.
                    encoder.release_memory();
                }
                continue;
            }

            let Some(next) = groups.front().copied() else { break };
            let MergeInput { reader, streams } = &self.inputs[next.input];
            if self.can_copy(next) && part.copy_stored_group(reader, next.group, streams, encoder)? {
                self.copied_rows += u64::from(reader.index().groups[next.group].rows);
                groups.pop_front();
            } else {
                self.begin_rewrite(&mut groups);
            }
        }

        self.groups = Some(groups);
        let part = part.finish_merge(&self.tenant, encoder)?;
        Ok(if part.rows > 0 { Some(part) } else { None })
    }

    fn estimate_data_bytes(&self, groups: &VecDeque<GroupId>) -> u64 {
        let extents = groups.iter().map(|id| self.inputs[id.input].reader.index().groups[id.group].data_bytes());
        extents.sum::<u64>().min(MAX_PART_BYTES + MAX_PART_BYTES / 8)
    }

    /// Returns how many row groups at the front are encoded again together: the first one, and those that follow it
    /// until one can be copied or their pages fill the memory.
    fn count_sorted_together(&self, groups: &VecDeque<GroupId>) -> usize {
        let max_bytes = self.settings.row_group.0.saturating_mul(OPEN_PAGE_GROUPS).max(MIN_OPEN_PAGE_BYTES);
        let mut page_bytes = 0;
        for (position, id) in groups.iter().enumerate() {
            let index = self.inputs[id.input].reader.index();
            let entry = &index.groups[id.group];
            let page_rows = index.page_rows.min(entry.rows);
            page_bytes +=
                (entry.raw_bytes / u64::from(entry.rows.max(1))).saturating_mul(page_rows.into()).min(max_bytes);
            if position > 0 && (page_bytes > max_bytes || self.can_copy(*id)) {
                return position;
            }
        }
        groups.len()
    }

    fn begin_rewrite(&mut self, groups: &mut VecDeque<GroupId>) {
        let count = self.count_sorted_together(groups);
        let mut rows = SortedRows::new(self.range, self.filter.clone());
        for id in groups.drain(..count) {
            rows.add_group(&self.inputs[id.input].reader, id.group);
        }
        self.rewritten = Some(rows);
    }
}

fn join_streams(inputs: &[LogPartReader]) -> Result<LabelSets, LogStoreError> {
    let mut all: Vec<PackedLabels<'_>> = inputs.iter().flat_map(|reader| reader.streams().iter()).collect();
    all.sort();
    all.dedup();
    let mut streams = LabelSets::default();
    if all.into_iter().all(|labels| streams.push(labels)) {
        Ok(streams)
    } else {
        Err(LogStoreError::label_sets_too_large())
    }
}

/// Returns the position of a label set among sorted ones that include it.
fn find_stream(streams: &LabelSets, labels: PackedLabels<'_>) -> u32 {
    let mut candidates = 0..streams.len();
    while !candidates.is_empty() {
        let middle = candidates.start.midpoint(candidates.end);
        if streams.get(middle) < Some(labels) {
            candidates.start = middle + 1;
        } else {
            candidates.end = middle;
        }
    }
    candidates.start as u32
}

impl Iterator for LogMerge {
    type Item = Result<TenantPart, LogStoreError>;

    fn next(&mut self) -> Option<Result<TenantPart, LogStoreError>> {
        let mut encoder = self.encoder.take()?;
        match self.merge_part(&mut encoder) {
            Ok(part) => {
                self.encoder = Some(encoder);
                part.map(Ok)
            }
            Err(error) => Some(Err(error)),
        }
    }
}

impl Drop for LogMerge {
    fn drop(&mut self) {
        if let Some(encoder) = self.encoder.take() {
            encoder.release();
        }
    }
}
