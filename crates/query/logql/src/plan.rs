//! Plans the stages of a query: drops needless ones, runs cheap filters first, finds the labels that are needed, and
//! derives what the index can look up.

mod explain;
mod index_condition;

pub use explain::{PlanDescription, explain};

use crate::ast::{LabelSelector, LineMatch, LineOp, LogExpr, PipelineStage};
use crate::classify::is_classified_label;
use crate::columns::{ColumnProgram, ColumnRunner};
use crate::error::LogqlParseError;
use crate::line_filter::required_text;
use crate::options::LogqlOptions;
use crate::pipeline::{LabelFormatter, LogPipeline, PipelineStep};
use crate::row::is_error;
use eval::source::LogRead;
use eval::tenant_label::TENANT_LABEL;
use line_reading::{CLASSIFIED_LABELS, STORED_LABELS};
use log_columns::{LineSelection, RowFilterFactory, ScanHints, TextCondition};
use model::{RegexBudget, TimeRange};
use std::sync::Arc;

/// What a query uses of the rows that pass all stages.
pub(crate) struct PlanOutput {
    pub needs_line: bool,
    /// `None` for all. Otherwise parsers skip the labels that neither these nor any stage needs, and a line that
    /// cannot be parsed to its end is no error if all needed labels come before the fault.
    pub labels: Option<Vec<String>>,
}

impl PlanOutput {
    pub(crate) const WHOLE_ROWS: PlanOutput = PlanOutput { needs_line: true, labels: None };
}

pub(crate) struct LogPlan {
    /// In the order in which they run.
    stages: Vec<PipelineStage>,
    dropped: Vec<PipelineStage>,
    /// Has one step for each of `stages`.
    pub pipeline: Arc<LogPipeline>,
    pub condition: Option<Arc<TextCondition>>,
}

/// The stages while rules change them.
#[derive(Default)]
struct PlanDraft {
    kept: Vec<(PipelineStage, PipelineStep)>,
    dropped: Vec<PipelineStage>,
}

impl LogPlan {
    /// Without `options`, `now` is the start of 1970 in templates, and no search is cancelled.
    ///
    /// # Errors
    /// A stage cannot be compiled.
    pub(crate) fn new(
        stages: &[PipelineStage],
        output: PlanOutput,
        options: Option<&LogqlOptions>,
    ) -> Result<LogPlan, LogqlParseError> {
        let now = options.map_or(0, |options| options.now);
        let mut regexes = RegexBudget::default().with_cancellation(options.map(LogqlOptions::search_cancellation));
        let mut draft = PlanDraft::default();
        for stage in stages {
            draft.kept.push((stage.clone(), PipelineStep::compile(stage, &mut regexes)?));
        }

        draft.drop_where(|stage, _| passes_every_line(stage));
        if !output.needs_line {
            draft.drop_unread_lines();
        }
        let wanted = output.labels.and_then(|labels| draft.drop_unused_labels(labels));
        draft.move_line_filters_first();
        draft.drop_handling_of_no_error();

        let (stages, steps): (Vec<_>, Vec<_>) = draft.kept.into_iter().unzip();
        let condition = index_condition::find_condition(&stages).map(Arc::new);
        Ok(LogPlan {
            stages,
            dropped: draft.dropped,
            pipeline: Arc::new(LogPipeline::new(steps, wanted, now)),
            condition,
        })
    }

    /// Returns strings that every stored line must contain to pass.
    pub(crate) fn contains(&self) -> Vec<String> {
        let of_stage = |stage: &PipelineStage| match stage {
            PipelineStage::Line(filter) => required_text(filter),
            _ => None,
        };
        self.stages.iter().take_while(|stage| !changes_line(stage)).filter_map(of_stage).collect()
    }

    /// Whether the stages use nothing of a row but its labels and its stored class.
    pub(crate) fn reads_only_classes(&self) -> bool {
        self.pipeline.steps().iter().all(|step| match step {
            PipelineStep::Label(_) | PipelineStep::Drop(_) | PipelineStep::Keep(_) => true,
            PipelineStep::LabelFormat(formats) => {
                formats.iter().all(|(_, format)| matches!(format, LabelFormatter::Rename(_)))
            }
            PipelineStep::Classify => {
                CLASSIFIED_LABELS.iter().all(|name| STORED_LABELS.contains(name) || !self.pipeline.wants_label(name))
            }
            _ => false,
        })
    }

    fn may_read_tenant_label(&self) -> bool {
        let mut labels = Vec::new();
        let knows_all_labels = self.pipeline.steps().iter().all(|step| step.collect_labels(&mut labels));
        !knows_all_labels
            || labels.iter().any(|name| name.contains(TENANT_LABEL))
            || self.stages.iter().any(may_compare_tenant)
    }

    /// Returns the stages up to the last filter, with the labels that these read. `None` if there is no filter.
    pub(crate) fn filter_program(&self) -> Option<ColumnProgram> {
        let mut labels = Vec::new();
        let mut last_filter = None;
        for (at, step) in self.pipeline.steps().iter().enumerate() {
            step.collect_labels(&mut labels);
            if step.filters_lines() || matches!(step, PipelineStep::Label(_)) {
                last_filter = Some((at, labels.len()));
            }
        }

        let (last, label_count) = last_filter?;
        labels.truncate(label_count);
        labels.extend(self.pipeline.wanted_labels().into_iter().flatten().cloned());
        Some(ColumnProgram::new(self.pipeline.clone(), last + 1, Some(labels)))
    }

    /// Returns all stages, with the labels that the query uses.
    pub(crate) fn column_program(&self) -> ColumnProgram {
        ColumnProgram::new(self.pipeline.clone(), self.stages.len(), self.pipeline.wanted_labels().map(<[_]>::to_vec))
    }

    /// Returns what the selector and the stages need of the rows within `range`.
    pub(crate) fn read(&self, log: &LogExpr, range: TimeRange, options: &LogqlOptions) -> LogRead {
        let selection = LineSelection {
            matchers: log.matchers.clone(),
            range,
            contains: self.contains(),
            hints: self.scan_hints(options),
            ..LineSelection::all()
        };
        let depends_on_tenant_label =
            log.matchers.iter().any(|matcher| matcher.name.contains(TENANT_LABEL)) || self.may_read_tenant_label();
        LogRead { selection, needs_levels: options.needs_levels, depends_on_tenant_label }
    }

    fn scan_hints(&self, options: &LogqlOptions) -> ScanHints {
        let filter = self.filter_program().map(|program| -> RowFilterFactory {
            let is_cancelled = options.is_cancelled.clone();
            Arc::new(move || {
                let mut runner = ColumnRunner::new(program.clone(), is_cancelled.clone());
                Box::new(move |rows| runner.select_rows(rows))
            })
        });
        ScanHints {
            condition: self.condition.clone(),
            filter,
            stats: options.scan_stats.clone(),
            ..ScanHints::default()
        }
    }
}

impl PlanDraft {
    fn drop_where(&mut self, mut is_needless: impl FnMut(&PipelineStage, &PipelineStep) -> bool) {
        let needless = self.kept.extract_if(.., |(stage, step)| is_needless(stage, step));
        self.dropped.extend(needless.map(|(stage, _)| stage));
    }

    /// Drops the last changes of the line.
    fn drop_unread_lines(&mut self) {
        let ignores_line = |stage: &PipelineStage| matches!(stage, PipelineStage::Drop(_) | PipelineStage::Keep(_));
        while let Some(last) = self.kept.iter().rposition(|(stage, _)| !ignores_line(stage))
            && matches!(self.kept[last].0, PipelineStage::LineFormat(_) | PipelineStage::Decolorize)
        {
            self.dropped.push(self.kept.remove(last).0);
        }
    }

    /// Drops the stages that only add labels which nothing uses. Returns `used` with the labels that stages read, if
    /// these are known.
    fn drop_unused_labels(&mut self, mut used: Vec<String>) -> Option<Vec<String>> {
        self.kept.iter().all(|(_, step)| step.collect_labels(&mut used)).then_some(())?;
        if !used.iter().any(|name| is_classified_label(name)) {
            self.drop_where(|stage, _| *stage == PipelineStage::Classify);
        }
        if used.is_empty() {
            self.drop_where(|_, step| step.only_changes_labels());
        }
        Some(used)
    }

    /// A line filter can run as soon as the line has its form. The cheapest come first.
    fn move_line_filters_first(&mut self) {
        for same_line in self.kept.split_mut(|(stage, _)| changes_line(stage)) {
            same_line.sort_by_key(|(stage, _)| match stage {
                PipelineStage::Line(filter) if filter.op == LineOp::Contains => 0,
                PipelineStage::Line(filter) if filter.op == LineOp::NotContains => 1,
                PipelineStage::Line(_) | PipelineStage::Search(_) => 2,
                PipelineStage::Where(_) => 3,
                _ => 4,
            });
        }
    }

    /// Grafana adds `drop __error__` to any query.
    fn drop_handling_of_no_error(&mut self) {
        let names_error = |label: &LabelSelector| matches!(label, LabelSelector::Name(name) if is_error(name));
        let mut can_fail = false;
        self.drop_where(|stage, step| {
            let is_needless =
                !can_fail && matches!(stage, PipelineStage::Drop(labels) if labels.iter().all(names_error));
            can_fail |= !is_needless && !step.filters_lines();
            is_needless
        });
    }
}

fn passes_every_line(stage: &PipelineStage) -> bool {
    let PipelineStage::Line(filter) = stage else { return false };
    filter.alternatives.iter().any(|alternative| match (filter.op, alternative) {
        (LineOp::Contains, LineMatch::Text(text)) => text.is_empty(),
        (LineOp::Matches, LineMatch::Text(text)) => crate::regex_analysis::matches_everything(text),
        _ => false,
    })
}

/// Whether the stage is a `where` whose field may be the label with the tenant. It ignores case and punctuation.
fn may_compare_tenant(stage: &PipelineStage) -> bool {
    let names_tenant = |text: &String| {
        text.replace(|c: char| !c.is_ascii_alphanumeric(), "_").to_ascii_lowercase().contains(TENANT_LABEL)
    };
    matches!(stage, PipelineStage::Where(filter) if filter.alternatives.iter().any(names_tenant))
}

fn changes_line(stage: &PipelineStage) -> bool {
    matches!(stage, PipelineStage::LineFormat(_) | PipelineStage::Unpack | PipelineStage::Decolorize)
}
