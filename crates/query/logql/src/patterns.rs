//! Counts the patterns of a log query's lines over time, from a sample of the lines.
//!
//! Stored lines have templates already. Lines of one stream, row group and template are alike, so a few of them are
//! passed to the miner, and all are distributed over the patterns of these few. In pages without templates, every nth
//! line is passed to the miner and represents the lines up to the next one.

use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::pattern_miner::{MinedPattern, PatternMiner};
use crate::pipeline::LogPipeline;
use crate::plan::{LogPlan, PlanOutput};
use crate::row::PipelineRow;
use eval::budget::EvalBudget;
use eval::source::{LogRead, LogSource, RowBatch, read_page, visit_rows};
use log_columns::StoredRows;
use model::{Labels, LogPage, TimeGrid, TimeRange};
use std::borrow::Cow;
use std::collections::HashMap;

/// Number of lines of one template or page that are passed to the miner.
const SAMPLED_LINES: usize = 16;
/// After this many sampled lines, one line of each template or page is sampled.
const MAX_FULL_SAMPLES: usize = 20_000;

/// Finds the patterns of the lines with `start_ns <= time < end_ns` that a log query selects, those with the most
/// lines first.
///
/// Counts are by start of the step, a multiple of `step_ns`. They add up to all lines, unless there are more than
/// [`MAX_PATTERNS`](crate::pattern_miner::MAX_PATTERNS) patterns. The distribution of lines over patterns is an
/// estimate.
///
/// # Errors
/// Fails for a metric query, or if the query exceeds its memory limit or was cancelled.
pub fn mine_patterns(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    (start_ns, end_ns): (i64, i64),
    step_ns: i64,
    options: &LogqlOptions,
) -> Result<Vec<MinedPattern>, LogqlError> {
    let LogqlExpr::Log(log) = expr else {
        return Err(LogqlError::WrongQueryType("expected a log query, got a metric query"));
    };
    if end_ns <= start_ns {
        return Ok(Vec::new());
    }
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, options.now)?;
    let pipeline = plan.pipeline.clone();
    let budget = options.new_budget();
    let range = TimeRange::new(start_ns, end_ns - 1);
    let read = LogRead { needs_levels: expr.names_level(), ..plan.read(log, range, options) };
    let mut mining = PatternSampler {
        range,
        step: step_ns,
        sampled_lines: 0,
        miner: PatternMiner::default(),
        current_group: GroupTemplates::new(None, Labels::empty()),
    };
    let mut filter = read.selection.hints.filter.as_ref().map(|new_filter| new_filter());
    visit_rows(source, &read, TimeGrid::ALL, |rows| {
        budget.check_cancelled()?;
        match rows {
            RowBatch::Lines(page) => mining.add_page(&page, &pipeline, &budget),
            RowBatch::Stored(part) if pipeline.is_empty() => mining.add_stored_rows(part)?,
            RowBatch::Stored(part) => mining.add_page(&read_page(part, filter.as_mut())?, &pipeline, &budget),
            RowBatch::Counted(_) | RowBatch::Summed(_) => {} // not requested by this selection
        }
        Ok::<(), LogqlError>(())
    })?;
    budget.check_cancelled()?;
    Ok(mining.miner.finish())
}

struct PatternSampler {
    range: TimeRange,
    step: i64,
    sampled_lines: usize,
    miner: PatternMiner,
    current_group: GroupTemplates,
}

/// The patterns of a row group's templates, for the current stream.
struct GroupTemplates {
    group: Option<u64>,
    labels: Labels,
    templates: HashMap<u32, TemplatePatterns>,
}

/// The patterns of the sampled lines of one template. Its lines are counted for them in turn.
#[derive(Default)]
struct TemplatePatterns {
    patterns: Vec<Option<usize>>,
    /// Number of lines counted so far.
    lines: usize,
}

impl GroupTemplates {
    fn new(group: Option<u64>, labels: Labels) -> GroupTemplates {
        GroupTemplates { group, labels, templates: HashMap::new() }
    }
}

impl PatternSampler {
    fn add_stored_rows(&mut self, part: &mut dyn StoredRows) -> Result<(), LogqlError> {
        let same_group = self.current_group.group == Some(part.numbering());
        if !same_group || (self.current_group.labels != *part.labels() && self.sampled_lines < MAX_FULL_SAMPLES) {
            self.current_group = GroupTemplates::new(Some(part.numbering()), part.labels().clone());
        }
        let shapes = part.line_templates()?.to_vec();
        let steps = self.step_starts(part.times());
        // Grouped by template, in time order.
        let mut rows: Vec<usize> = (0..steps.len()).filter(|row| self.range.contains(part.times()[*row])).collect();
        rows.sort_by_key(|row| shapes[*row]);
        let by_shape = || rows.chunk_by(|a, b| shapes[*a] == shapes[*b]);
        let mut chosen = Vec::new();
        for rows in by_shape() {
            let shape = self.current_group.templates.entry(shapes[rows[0]]).or_default();
            // Rows with template 0 are stored as whole lines and have nothing in common.
            if shape.patterns.is_empty() || (shapes[rows[0]] == 0 && self.sampled_lines < MAX_FULL_SAMPLES) {
                shape.patterns.clear();
                let samples = sample_size(&mut self.sampled_lines, rows.len());
                chosen.extend((0..samples).map(|look| rows[look * rows.len() / samples] as u32));
            }
        }
        // Lines must be read in row order.
        chosen.sort_unstable();
        if !chosen.is_empty() {
            let lines = part.read_lines(&chosen)?;
            for (code, row) in lines.codes.iter().zip(chosen) {
                let template = self.miner.learn(lines.get(*code));
                self.current_group.templates.entry(shapes[row as usize]).or_default().patterns.push(template);
            }
        }
        for rows in by_shape() {
            let shape = self.current_group.templates.entry(shapes[rows[0]]).or_default();
            for alike in rows.chunk_by(|a, b| steps[*a] == steps[*b]) {
                shape.count_lines(alike.len(), |template, lines| self.miner.count(template, steps[alike[0]], lines));
            }
        }
        Ok(())
    }

    /// Returns the start of the step that contains each time.
    fn step_starts(&self, times: &[i64]) -> Vec<i64> {
        times.iter().map(|time| time.div_euclid(self.step).saturating_mul(self.step)).collect()
    }

    /// Adds a page of lines.
    fn add_page(&mut self, page: &LogPage, pipeline: &LogPipeline, budget: &EvalBudget<'_>) {
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        // Lines after the last stage, with the start of their step.
        let mut lines: Vec<(i64, Cow<'_, str>)> = Vec::new();
        let steps = self.step_starts(&page.times);
        let candidates = pipeline.candidate_rows(page);
        for next in 0..candidates.as_ref().map_or(page.len(), Vec::len) {
            if budget.is_cancelled() {
                return;
            }
            let at = candidates.as_ref().map_or(next, |rows| rows[next]);
            if !self.range.contains(page.times[at]) || !pipeline.passes_line_filters(page, at) {
                continue;
            }
            if pipeline.is_empty() {
                lines.push((steps[at], page.line(at).into()));
                continue;
            }
            row.load(page, at);
            if pipeline.run(&mut row) {
                lines.push((steps[at], row.line.clone().into_owned().into()));
            }
        }
        let samples = sample_size(&mut self.sampled_lines, lines.len());
        for look in 0..samples {
            let chunk = &lines[look * lines.len() / samples..(look + 1) * lines.len() / samples];
            let Some(template) = self.miner.learn(&chunk[0].1) else { continue };
            chunk.iter().for_each(|(step, _)| self.miner.count(template, *step, 1));
        }
    }
}

/// Returns how many of `lines` lines to sample, and adds them to `sampled`.
fn sample_size(sampled: &mut usize, lines: usize) -> usize {
    let samples = lines.min(if *sampled < MAX_FULL_SAMPLES { SAMPLED_LINES } else { 1 });
    *sampled += samples;
    samples
}

impl TemplatePatterns {
    /// Distributes `lines` lines over the patterns in turn.
    fn count_lines(&mut self, lines: usize, mut count: impl FnMut(usize, u64)) {
        let ways = self.patterns.len();
        for (at, template) in self.patterns.iter().enumerate() {
            // The number of lines among the first `lines` whose turn is pattern `at`.
            let turns = |lines: usize| (lines + ways - 1 - at) / ways;
            let own = turns(self.lines + lines) - turns(self.lines);
            if let (Some(template), 1..) = (template, own) {
                count(*template, own as u64);
            }
        }
        self.lines += lines;
    }
}
