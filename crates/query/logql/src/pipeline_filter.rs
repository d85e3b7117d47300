//! The stages of a log query as a test of stored rows.

use crate::ast::PipelineStage;
use crate::error::LogqlParseError;
use crate::pipeline::{LogPipeline, PipelineStep};
use crate::plan::{LogPlan, PlanOutput};
use crate::row::PipelineRow;
use crate::term_search::DETECTED_LEVEL;
use model::LogPage;
use std::sync::Arc;

/// Passes the rows that a log query with the same stages returns. The default passes all rows.
#[derive(Debug)]
pub struct PipelineFilter(Arc<LogPipeline>);

impl Default for PipelineFilter {
    fn default() -> PipelineFilter {
        PipelineFilter(Arc::new(LogPipeline::new(Vec::new(), None, 0)))
    }
}

impl PipelineFilter {
    /// In templates, `now` is the start of 1970.
    ///
    /// # Errors
    /// A stage cannot be compiled.
    pub fn new(stages: &[PipelineStage]) -> Result<PipelineFilter, LogqlParseError> {
        Ok(PipelineFilter(LogPlan::new(stages, PlanOutput::WHOLE_ROWS, 0)?.pipeline))
    }

    /// Whether the result can depend on the text of a line.
    pub fn reads_lines(&self) -> bool {
        self.0.steps().iter().any(|step| !matches!(step, PipelineStep::Label(_)))
    }

    /// Whether a stage reads the level that queriers add to rows. Stored rows may lack it.
    pub fn reads_detected_level(&self) -> bool {
        let mut names = Vec::new();
        let are_known = self.0.steps().iter().all(|step| step.collect_labels(&mut names));
        !are_known || names.iter().any(|name| name.starts_with(DETECTED_LEVEL))
    }

    /// Whether there are only line filters, and a line passes them.
    pub fn passes_by_text(&self, line: &str) -> bool {
        self.0.steps().iter().all(|step| matches!(step, PipelineStep::Line(filter) if filter.keeps(line)))
    }

    /// Returns those of some rows of a page that pass.
    pub fn select_rows(&self, page: &LogPage, rows: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut selected: Vec<usize> = rows.filter(|at| self.0.passes_line_filters(page, *at)).collect();
        if self.0.only_filters_lines() {
            return selected;
        }

        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        selected.retain(|at| {
            row.load(page, *at);
            self.0.run(&mut row)
        });
        selected
    }
}
