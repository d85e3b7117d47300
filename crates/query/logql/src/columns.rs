//! Runs stages on a batch of stored rows, one column at a time.
//!
//! The line and each label that the query uses are a column of *cells* (`table`). A cell is a text, or a *form*:
//! literals with the slots of stored columns between them (`forms`). The line begins as the form of its template.
//!
//! A stage that reads the line first looks at its form, once for each row group. With the shapes of the slots, that
//! usually tells which part of the form a field is (`form_parsers`), or in which parts a match can be (`search_plan`).
//! If it does not, a parser reads the slot that decides (`narrowing`), or else builds the lines of those rows
//! (`parsers`). Stages that read labels run once for each distinct combination of values (`label_steps`). Filters on
//! one stored value test each entry of its dictionary once (`value_filter`). A `line_format` without functions joins
//! forms into new ones (`concatenation`). The values by which rows are grouped are built once for each row group
//! (`label_values`).
//!
//! `pipeline` defines what stages mean. Rows that an operator cannot handle exactly are *deferred* to it.

mod awaited_field;
mod classes;
mod concatenation;
mod extracted_labels;
mod form_captures;
mod form_json;
mod form_logfmt;
mod form_parsers;
mod form_subject;
mod forms;
mod label_steps;
mod label_values;
mod line_search;
mod metadata;
mod narrowing;
mod parsers;
mod search_plan;
mod table;
mod value_filter;

pub(crate) use label_values::{GroupLabelValues, RowValueNumbers};
pub(crate) use table::{BatchStop, RowGroups, RowTable};

use crate::pipeline::{LogPipeline, PipelineStep};
use awaited_field::AwaitedField;
use forms::GroupForms;
use log_columns::{ReadFailed, StoredRows};
use std::sync::Arc;
use table::TrackedLabels;

/// The first steps of a pipeline, and the labels to compute.
#[derive(Clone)]
pub(crate) struct ColumnProgram {
    pipeline: Arc<LogPipeline>,
    /// One for each step that runs.
    awaited: Arc<[Option<AwaitedField>]>,
    tracked: TrackedLabels,
}

impl ColumnProgram {
    /// `labels` must include those that the steps read. `None` stands for all.
    pub(crate) fn new(pipeline: Arc<LogPipeline>, steps: usize, labels: Option<Vec<String>>) -> ColumnProgram {
        let awaited = (0..steps).map(|at| AwaitedField::find(&pipeline.steps()[at..steps])).collect();
        ColumnProgram { pipeline, awaited, tracked: TrackedLabels::new(labels) }
    }
}

/// Runs a program on one thread.
pub(crate) struct ColumnRunner {
    program: ColumnProgram,
    is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    numbering: Option<u64>,
    group: GroupAnalysis,
}

/// What was found out about the templates of a row group.
#[derive(Default)]
struct GroupAnalysis {
    forms: GroupForms,
    metadata: metadata::MetadataTemplates,
    searches: search_plan::FormSearches,
    /// For each step.
    parsed: Vec<parsers::ParsedForms>,
    matchers: value_filter::MatcherSearches,
}

impl ColumnRunner {
    pub(crate) fn new(program: ColumnProgram, is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>) -> ColumnRunner {
        ColumnRunner { program, is_cancelled, numbering: None, group: GroupAnalysis::default() }
    }

    /// Returns the rows that may pass.
    pub(crate) fn select_rows(&mut self, batch: &mut dyn StoredRows) -> Result<Vec<u32>, ReadFailed> {
        let all = 0..batch.times().len() as u32;
        match self.run(batch, all.clone().collect()) {
            Ok(mut table) => {
                table.defer_where(|_, _| true);
                Ok(table.into_deferred())
            }
            Err(BatchStop::Unreadable) => Err(ReadFailed),
            Err(BatchStop::DeferAll) => Ok(all.collect()),
        }
    }

    /// Runs all steps on some rows of a batch.
    pub(crate) fn run<'t>(
        &'t mut self,
        batch: &'t mut dyn StoredRows,
        rows: Vec<u32>,
    ) -> Result<RowTable<'t>, BatchStop> {
        let ColumnProgram { pipeline, awaited, tracked } = &self.program;
        if self.numbering.replace(batch.numbering()) != self.numbering || self.group.forms.is_full() {
            self.group = GroupAnalysis { forms: self.group.forms.successor(), ..GroupAnalysis::default() };
            self.group.parsed.resize_with(awaited.len(), Default::default);
        }
        let GroupAnalysis { forms, metadata, searches, parsed, matchers } = &mut self.group;
        let mut table = RowTable::new(batch, rows, forms, tracked, &*self.is_cancelled);

        // Labels are loaded only for the rows that pass the leading line filters.
        let mut has_labels = false;
        for ((step, parsed), awaited) in pipeline.steps().iter().zip(parsed).zip(awaited.iter()) {
            if table.rows.is_empty() {
                return Ok(table);
            }
            if !step.filters_lines() && !std::mem::replace(&mut has_labels, true) {
                table.load_labels(metadata)?;
            }
            match step {
                PipelineStep::Line(filter) => table.filter_lines(filter, searches)?,
                PipelineStep::Search(search) => table.search_terms(search, searches, metadata)?,
                PipelineStep::Where(filter) => table.filter_fields(filter, searches, metadata)?,
                PipelineStep::Parse(parser) => {
                    table.parse_lines(parser, pipeline, parsed, awaited.as_ref(), searches)?
                }
                PipelineStep::Classify => table.classify_lines(pipeline, parsed)?,
                PipelineStep::Label(filter) => table.filter_labels(filter, matchers)?,
                PipelineStep::LabelFormat(formats) => table.format_labels(formats, pipeline.now())?,
                PipelineStep::LineFormat(template) => table.format_lines(template, pipeline.now())?,
                PipelineStep::Drop(labels) => table.drop_labels(labels)?,
                PipelineStep::Keep(labels) => table.keep_labels(labels)?,
                PipelineStep::Decolorize(stage) => table.decolorize_lines(stage, searches)?,
            }
            table.check_limits()?;
        }
        if !has_labels && !table.rows.is_empty() {
            table.load_labels(metadata)?;
        }
        Ok(table)
    }
}
