//! Passes the rows of a row group to the splitters of lines and of metadata, and to the annotator.

use crate::annotator::{RowAnnotator, SplitRow};
use crate::column::id_pool::IdPool;
use crate::error::LogStoreError;
use crate::group_rows::GroupRows;
use crate::line_splitter::LineSplitter;
use crate::metadata_text::{parse_metadata, split_metadata};
use model::{LabelSets, Labels, PackedLabels};

/// Buffers that are reused for every row group.
pub struct EncoderBuffers {
    pub(super) line_splitter: LineSplitter,
    pub(super) metadata_splitter: LineSplitter,
    pub(super) pool: IdPool,
    pub(super) scratch: Vec<u8>,
}

impl EncoderBuffers {
    pub fn new() -> EncoderBuffers {
        EncoderBuffers {
            line_splitter: LineSplitter::new(),
            metadata_splitter: LineSplitter::new(),
            pool: IdPool::default(),
            scratch: Vec::new(),
        }
    }

    /// Frees the memory of the last row group. The templates stay.
    pub fn release_memory(&mut self) {
        self.line_splitter.release_buffers();
        self.metadata_splitter.release_buffers();
        self.pool = IdPool::default();
        self.scratch = Vec::new();
    }

    fn begin_row_group(&mut self, rows: &GroupRows) {
        self.pool.clear();
        self.line_splitter.begin_row_group();
        if !rows.metadata.is_empty() {
            self.metadata_splitter.begin_row_group();
        }
    }

    fn end_page(&mut self, rows: &GroupRows) {
        self.line_splitter.end_page(&rows.text, &mut self.pool);
        if !rows.metadata.is_empty() {
            self.metadata_splitter.end_page(&rows.metadata, &mut self.pool);
        }
    }

    pub(super) fn add_whole_rows(&mut self, rows: &GroupRows, page_rows: u32) {
        self.begin_row_group(rows);
        for page in rows.rows.chunks(page_rows as usize) {
            for row in page {
                self.line_splitter.add_whole_row(&rows.text, row.start, row.end, &mut self.pool);
                if !rows.metadata.is_empty() {
                    self.metadata_splitter.add_whole_row(&rows.metadata, row.meta_start, row.meta_end, &mut self.pool);
                }
            }
            self.end_page(rows);
        }
    }

    /// Splits the rows into templates and columns. Returns the class of each, if there is an annotator.
    pub(super) fn split_rows(
        &mut self,
        rows: &GroupRows,
        streams: &LabelSets,
        page_rows: u32,
        mut annotator: Option<&mut (dyn RowAnnotator + 'static)>,
    ) -> Result<Vec<i64>, LogStoreError> {
        self.begin_row_group(rows);
        self.line_splitter.sample_lines(rows.rows.iter().map(|row| rows.line(row)));

        let mut new_streams = rows.runs.iter().flat_map(|run| (0..run.rows).map(|at| (at == 0).then_some(run.stream)));
        let mut classes = Vec::with_capacity(rows.rows.len());
        let mut pairs = Vec::new();
        for page in rows.rows.chunks(page_rows as usize) {
            for (row, new_stream) in page.iter().zip(&mut new_streams) {
                self.line_splitter.add_row(&rows.text, row.start, row.end, &mut self.pool);
                if !rows.metadata.is_empty() {
                    self.metadata_splitter.add_row(&rows.metadata, row.meta_start, row.meta_end, &mut self.pool);
                }

                let Some(annotator) = &mut annotator else { continue };
                if let Some(stream) = new_stream {
                    annotator.begin_stream(
                        &streams.get(stream as usize).map_or_else(Labels::empty, PackedLabels::to_labels),
                    );
                }
                let metadata = as_text(rows.metadata(row))?;
                split_metadata(metadata, &mut pairs)?;
                let unescaped = metadata.contains('\\').then(|| parse_metadata(metadata)).transpose()?;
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
            self.end_page(rows);
        }
        Ok(classes)
    }
}

pub(super) fn as_text(bytes: &[u8]) -> Result<&str, LogStoreError> {
    std::str::from_utf8(bytes).map_err(|error| LogStoreError::Encode { what: "a row", why: error.to_string() })
}
