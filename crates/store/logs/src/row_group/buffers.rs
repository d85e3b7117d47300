//! Passes the rows of a row group to the splitters of lines and of metadata, and to the annotator.

use super::GroupFormat;
use crate::annotator::{RowAnnotator, SplitRow};
use crate::column::SharedBuffers;
use crate::column::id_pool::IdPool;
use crate::error::LogStoreError;
use crate::group_rows::GroupRows;
use crate::line_splitter::LineSplitter;
use crate::metadata_text::{parse_metadata, split_metadata};
use crate::search_keys::{KeyCollector, KeyScope};
use block::EncodingForm;
use block::codecs::frame::FrameCompressor;
use model::{LabelSets, Labels, PackedLabels};
use std::collections::BTreeSet;

/// Below this size, the descriptions of columns cost more than columns save.
pub const MIN_COLUMNAR_BYTES: u64 = 12 << 10;
/// The header lists the names in metadata without a template, unless there are more than this.
const MAX_LISTED_NAMES: usize = 256;
/// The lines of this many rows are loaded into the CPU cache together.
const PREFETCHED_ROWS: usize = 16;

/// Buffers that are reused for every row group.
pub struct EncoderBuffers {
    pub(super) line_splitter: LineSplitter,
    pub(super) metadata_splitter: LineSplitter,
    pub(super) pool: IdPool,
    pub(super) shared: SharedBuffers,
    /// The names in metadata without a template, unless they are too many.
    pub(super) listed_names: Option<BTreeSet<String>>,
}

impl EncoderBuffers {
    pub fn new() -> EncoderBuffers {
        let mut line_splitter = LineSplitter::new();
        line_splitter.sorts_members = true;
        EncoderBuffers {
            line_splitter,
            metadata_splitter: LineSplitter::new(),
            pool: IdPool::default(),
            shared: SharedBuffers::default(),
            listed_names: None,
        }
    }

    /// Frees the memory of the last row group. The templates stay.
    pub fn release_memory(&mut self) {
        self.line_splitter.release_buffers();
        self.metadata_splitter.release_buffers();
        self.pool = IdPool::default();
        self.shared = SharedBuffers::default();
    }

    fn begin_row_group(&mut self, rows: &GroupRows, stored: GroupFormat) {
        let raw_bytes = rows.raw_bytes();
        let is_compact = stored.form == EncodingForm::Compact;
        let has_keys = is_compact && raw_bytes >= MIN_COLUMNAR_BYTES;
        self.shared.keys = if has_keys { Some(KeyCollector::new(KeyScope::RowGroup, raw_bytes)) } else { None };
        self.shared.page_count = rows.rows.len().div_ceil(stored.page_rows as usize);
        self.shared.repeats_texts = !is_compact;
        self.listed_names = is_compact.then(BTreeSet::new);
        self.pool.clear();
        self.line_splitter.begin_row_group();
        if !rows.metadata.is_empty() {
            self.metadata_splitter.begin_row_group();
        }
    }

    fn end_page(&mut self, rows: &GroupRows, compressor: &mut FrameCompressor) -> Result<(), LogStoreError> {
        self.line_splitter.end_page(&rows.text, &mut self.pool);
        let mut metadata_columns = &mut [][..];
        if !rows.metadata.is_empty() {
            self.metadata_splitter.end_page(&rows.metadata, &mut self.pool);
            self.list_metadata_names()?;
            metadata_columns = self.metadata_splitter.columns_mut();
        }
        let mut columns = self.line_splitter.columns_mut().iter_mut().chain(metadata_columns);
        columns.try_for_each(|column| column.pack_texts(&mut self.shared, compressor))
    }

    fn list_metadata_names(&mut self) -> Result<(), LogStoreError> {
        let mut pairs = Vec::new();
        for text in self.metadata_splitter.columns()[0].pending_texts() {
            let Some(names) = &mut self.listed_names else { break };
            split_metadata(as_text(text)?, &mut pairs)?;
            pairs.retain(|(name, _)| !names.contains(*name));
            names.extend(pairs.iter().map(|(name, _)| (*name).to_owned()));
            self.listed_names.take_if(|names| names.len() > MAX_LISTED_NAMES);
        }
        Ok(())
    }

    pub(super) fn add_whole_rows(
        &mut self,
        rows: &GroupRows,
        stored: GroupFormat,
        compressor: &mut FrameCompressor,
    ) -> Result<(), LogStoreError> {
        self.begin_row_group(rows, stored);
        for page in rows.rows.chunks(stored.page_rows as usize) {
            for row in page {
                self.line_splitter.add_whole_row(&rows.text, row.start, row.end, &mut self.pool);
                if !rows.metadata.is_empty() {
                    self.metadata_splitter.add_whole_row(&rows.metadata, row.meta_start, row.meta_end, &mut self.pool);
                }
            }
            self.end_page(rows, compressor)?;
        }
        Ok(())
    }

    /// Splits the rows into templates and columns. Returns the class of each, if there is an annotator.
    pub(super) fn split_rows(
        &mut self,
        rows: &GroupRows,
        streams: &LabelSets,
        stored: GroupFormat,
        compressor: &mut FrameCompressor,
        mut annotator: Option<&mut (dyn RowAnnotator + 'static)>,
    ) -> Result<Vec<i64>, LogStoreError> {
        self.begin_row_group(rows, stored);
        self.line_splitter.sample_lines(rows.rows.iter().map(|row| rows.line(row)));

        let mut new_runs = rows.runs.iter().flat_map(|run| (0..run.rows).map(move |at| (at == 0).then_some(run)));
        let mut classes = Vec::with_capacity(rows.rows.len());
        let mut pairs = Vec::new();
        let mut unescaped = None;
        // Rows that share their metadata share `pairs` and `unescaped` too.
        let mut split_place = (0, 0);
        for page in rows.rows.chunks(stored.page_rows as usize) {
            let prefetched = page.chunks(PREFETCHED_ROWS).inspect(|next| rows.prefetch_lines(next)).flatten();
            for (row, new_run) in prefetched.zip(&mut new_runs) {
                if let Some(run) = new_run {
                    self.line_splitter.begin_stream(run.rows);
                }
                self.line_splitter.add_row(&rows.text, row.start, row.end, &mut self.pool);
                if !rows.metadata.is_empty() {
                    self.metadata_splitter.add_row(&rows.metadata, row.meta_start, row.meta_end, &mut self.pool);
                }

                let Some(annotator) = &mut annotator else { continue };
                if let Some(run) = new_run {
                    annotator.begin_stream(
                        &streams.get(run.stream as usize).map_or_else(Labels::empty, PackedLabels::to_labels),
                    );
                }
                if split_place != (row.meta_start, row.meta_end) {
                    split_place = (row.meta_start, row.meta_end);
                    let metadata = as_text(rows.metadata(row))?;
                    split_metadata(metadata, &mut pairs)?;
                    unescaped = metadata.contains('\\').then(|| parse_metadata(metadata)).transpose()?;
                }
                let unescaped = unescaped.as_ref().map(Vec::from_iter);
                let (template, slots) = self.line_splitter.last_row();
                let class = annotator.add_row(&SplitRow {
                    time: row.time,
                    line: as_text(rows.line(row))?,
                    metadata: unescaped.as_deref().unwrap_or(&pairs),
                    template: template.local_number,
                    slots,
                    first_json_slot: template.first_json_slot,
                });
                classes.push(class.into());
            }
            self.end_page(rows, compressor)?;
        }
        Ok(classes)
    }
}

fn as_text(bytes: &[u8]) -> Result<&str, LogStoreError> {
    simdutf8::basic::from_utf8(bytes).map_err(|error| LogStoreError::Encode { what: "a row", why: error.to_string() })
}
