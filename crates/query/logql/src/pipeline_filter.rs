//! The stages of a log query as a test of stored rows.

use crate::ast::PipelineStage;
use crate::columns::{ColumnProgram, ColumnRunner};
use crate::error::LogqlParseError;
use crate::pipeline::{LogPipeline, PipelineStep};
use crate::plan::{LogPlan, PlanOutput};
use crate::row::PipelineRow;
use crate::term_search::DETECTED_LEVEL;
use log_columns::{ReadFailed, StoredRows};
use model::LogPage;
use std::ops::Range;
use std::sync::Arc;

/// Passes the rows that a log query with the same stages returns, except those that it only returns because a
/// comparison cannot be made. The default passes all rows.
#[derive(Clone)]
pub struct PipelineFilter {
    pipeline: Arc<LogPipeline>,
    program: Option<ColumnProgram>,
}

/// A [`PipelineFilter`] for the batches of stored rows that one thread reads.
pub struct StoredRowFilter {
    filter: PipelineFilter,
    runner: Option<ColumnRunner>,
}

impl Default for PipelineFilter {
    fn default() -> PipelineFilter {
        PipelineFilter { pipeline: Arc::new(LogPipeline::new(Vec::new(), None, 0)), program: None }
    }
}

impl PipelineFilter {
    /// In templates, `now` is the start of 1970.
    ///
    /// # Errors
    /// A stage cannot be compiled.
    pub fn new(stages: &[PipelineStage]) -> Result<PipelineFilter, LogqlParseError> {
        let plan = LogPlan::new(stages, PlanOutput::WHOLE_ROWS, None)?;
        Ok(PipelineFilter { program: plan.filter_program(), pipeline: plan.pipeline })
    }

    pub fn for_stored_rows(&self) -> StoredRowFilter {
        // A cancelled filter drops rows. The caller must be able to rely on this one.
        let runner = self.program.clone().map(|program| ColumnRunner::new(program, Arc::new(|| false)));
        StoredRowFilter { filter: self.clone(), runner }
    }

    /// Whether the result can depend on the text of a line.
    pub fn reads_lines(&self) -> bool {
        self.pipeline.steps().iter().any(|step| !matches!(step, PipelineStep::Label(_)))
    }

    /// Whether a stage reads the level that queriers add to rows. Stored rows may lack it.
    pub fn reads_detected_level(&self) -> bool {
        let mut names = Vec::new();
        let are_known = self.pipeline.steps().iter().all(|step| step.collect_labels(&mut names));
        !are_known || names.iter().any(|name| name.starts_with(DETECTED_LEVEL))
    }

    /// Whether there are only line filters, and a line passes them.
    pub fn passes_by_text(&self, line: &str) -> bool {
        self.pipeline.steps().iter().all(|step| matches!(step, PipelineStep::Line(filter) if filter.keeps(line)))
    }

    /// Returns those of some rows of a page that pass.
    pub fn select_rows(&self, page: &LogPage, rows: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut selected: Vec<usize> = rows.filter(|at| self.pipeline.passes_line_filters(page, *at)).collect();
        if self.pipeline.only_filters_lines() {
            return selected;
        }

        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        row.needs_match = true;
        selected.retain(|at| {
            row.load(page, *at);
            self.pipeline.run(&mut row)
        });
        selected
    }
}

impl StoredRowFilter {
    /// Returns those of some rows of a batch that pass. It builds only the lines that the columns do not rule out.
    pub fn select_rows(&mut self, batch: &mut dyn StoredRows, rows: Range<u32>) -> Result<Vec<u32>, ReadFailed> {
        if self.filter.pipeline.is_empty() || rows.is_empty() {
            return Ok(rows.collect());
        }

        let candidates: Vec<u32> = match &mut self.runner {
            Some(runner) => runner.select_rows(batch)?.into_iter().filter(|row| rows.contains(row)).collect(),
            None => rows.collect(),
        };
        if candidates.is_empty() {
            return Ok(candidates);
        }

        let page = batch.read_rows(&candidates)?;
        Ok(self.filter.select_rows(&page, 0..page.len()).into_iter().map(|row| candidates[row]).collect())
    }
}
