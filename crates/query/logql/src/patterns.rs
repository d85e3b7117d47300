//! Counts the patterns of a log query's lines by level and time.
//!
//! The first lines are all passed to the miner, and later ones are sampled. Stored lines have templates already. Lines
//! of one stream, row group, level and template are alike, so a few of them are passed to the miner, and all are
//! distributed over the patterns of these few. In pages without templates, every nth line of a level is passed to the
//! miner and represents the lines up to the next one.

mod group_templates;

use crate::ast::LogqlExpr;
use crate::columns::{BatchStop, ColumnProgram, ColumnRunner, RowGroups};
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::pattern_miner::{MinedPattern, PatternMiner};
use crate::pipeline::LogPipeline;
use crate::plan::{LogPlan, PlanOutput};
use crate::row::PipelineRow;
use crate::term_search::DETECTED_LEVEL;
use eval::budget::EvalBudget;
use eval::source::{LogRead, LogSource, RowBatch, read_page, visit_rows};
use group_templates::GroupTemplates;
use line_reading::UNKNOWN_LEVEL;
use log_columns::{ReadFailed, StoredRows};
use model::{Labels, LogPage, TimeGrid, TimeRange};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

/// Up to this many lines, each is passed to the miner.
const MAX_EXACT_LINES: usize = 2000;
/// Number of lines of one level and template or page that are passed to the miner.
const SAMPLED_LINES: usize = 16;
/// After this many sampled lines, one line of each is sampled.
const MAX_FULL_SAMPLES: usize = 20_000;

/// Finds the patterns of the lines with `start_ns <= time < end_ns` that a log query selects, those with the most
/// lines first. The level of a line is its `detected_level` before any stage.
///
/// Counts are by start of the step, a multiple of `step_ns`. They add up to all lines, unless there are more than
/// [`MAX_PATTERNS`](crate::pattern_miner::MAX_PATTERNS) patterns. Beyond 2,000 lines, the distribution of a level's
/// lines over its patterns is an estimate.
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
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, Some(options))?;
    let pipeline = plan.pipeline.clone();
    let budget = options.new_budget();
    let range = TimeRange::new(start_ns, end_ns - 1);
    let read = LogRead { needs_levels: true, ..plan.read(log, range, options) };
    let level_program = ColumnProgram::new(pipeline.clone(), 0, Some(vec![DETECTED_LEVEL.to_owned()]));
    let mut sampler = PatternSampler {
        range,
        step: step_ns,
        pipeline: &pipeline,
        budget: &budget,
        level_reader: ColumnRunner::new(level_program, options.is_cancelled.clone()),
        seen_lines: 0,
        sampled_lines: 0,
        miner: PatternMiner::default(),
        templates: GroupTemplates::new(None, Labels::empty()),
    };
    let mut filter = read.selection.hints.filter.as_ref().map(|new_filter| new_filter());
    visit_rows(source, &read, TimeGrid::ALL, |rows| {
        budget.check_cancelled()?;
        match rows {
            RowBatch::Lines(page) => sampler.add_page(&page),
            RowBatch::Stored(part) if pipeline.is_empty() => sampler.add_stored_rows(part)?,
            RowBatch::Stored(part) => sampler.add_page(&read_page(part, filter.as_mut())?),
            RowBatch::Counted(_) | RowBatch::Summed(_) => {} // not requested by this selection
        }
        Ok::<(), LogqlError>(())
    })?;
    budget.check_cancelled()?;
    Ok(sampler.miner.finish())
}

struct PatternSampler<'s> {
    range: TimeRange,
    step: i64,
    pipeline: &'s LogPipeline,
    budget: &'s EvalBudget<'s>,
    /// Runs no stage, and only loads `detected_level`.
    level_reader: ColumnRunner,
    seen_lines: usize,
    sampled_lines: usize,
    miner: PatternMiner,
    templates: GroupTemplates,
}

/// Consecutive rows of a stored batch, with their levels.
struct LevelledRows {
    rows: Vec<u32>,
    /// For each of `rows`, a position in `names`.
    levels: Vec<u32>,
    names: Vec<String>,
}

impl LevelledRows {
    fn level_of(&self, row: u32) -> &str {
        &self.names[self.levels[(row - self.rows[0]) as usize] as usize]
    }
}

/// The times and lines of each level.
type LinesByLevel<'p> = BTreeMap<&'p str, Vec<(i64, Cow<'p, str>)>>;

impl PatternSampler<'_> {
    fn add_stored_rows(&mut self, batch: &mut dyn StoredRows) -> Result<(), ReadFailed> {
        let first = batch.times().partition_point(|time| *time < self.range.min) as u32;
        let end = batch.times().partition_point(|time| *time <= self.range.max) as u32;
        if first >= end {
            return Ok(());
        }
        let rows = match self.read_levels(batch, first..end) {
            Ok(rows) => rows,
            Err(BatchStop::Unreadable) => return Err(ReadFailed),
            Err(BatchStop::DeferAll) => {
                self.add_page(&batch.read_rows(&Vec::from_iter(first..end))?);
                return Ok(());
            }
        };

        self.seen_lines += rows.rows.len();
        if self.seen_lines <= MAX_EXACT_LINES {
            self.add_each_row(batch, &rows)
        } else {
            self.add_by_template(batch, &rows)
        }
    }

    fn read_levels(&mut self, batch: &mut dyn StoredRows, rows: Range<u32>) -> Result<LevelledRows, BatchStop> {
        let is_level = |name: &str| name == DETECTED_LEVEL;
        let mut table = self.level_reader.run(batch, rows.collect())?;
        let groups = table.group_by_labels(&is_level)?;
        if table.has_deferred() {
            return Err(BatchStop::DeferAll);
        }

        let column = table.used_labels(&is_level).pop();
        let mut names = Vec::new();
        for row in groups.first_rows {
            let name = column.map(|(_, column)| table.value(column, row)).filter(|name| !name.is_empty());
            names.push(name.unwrap_or(UNKNOWN_LEVEL).to_owned());
        }
        Ok(LevelledRows { rows: table.rows, levels: groups.of_rows, names })
    }

    fn add_each_row(&mut self, batch: &mut dyn StoredRows, rows: &LevelledRows) -> Result<(), ReadFailed> {
        let lines = batch.read_lines(&rows.rows)?;
        for (row, code) in rows.rows.iter().zip(&lines.codes) {
            if let Some(pattern) = self.miner.learn(rows.level_of(*row), lines.get(*code)) {
                self.miner.count(pattern, step_start(batch.times()[*row as usize], self.step), 1);
            }
        }
        Ok(())
    }

    fn add_by_template(&mut self, batch: &mut dyn StoredRows, rows: &LevelledRows) -> Result<(), ReadFailed> {
        let is_same_group = self.templates.group == Some(batch.numbering());
        if !is_same_group || (self.templates.stream != *batch.labels() && self.sampled_lines < MAX_FULL_SAMPLES) {
            self.templates = GroupTemplates::new(Some(batch.numbering()), batch.labels().clone());
        }

        // Rows are alike if they have the same level and template.
        let templates = batch.line_templates()?;
        let own = &templates[rows.rows[0] as usize..][..rows.rows.len()];
        let level_count = rows.names.len();
        let keys = (own.iter().copied().fold(0, u32::max) as usize + 1) * level_count;
        let alike = RowGroups::by_key(&rows.rows, keys, |at| own[at] as usize * level_count + rows.levels[at] as usize);

        let mut slots = Vec::with_capacity(alike.first_rows.len());
        for &row in &alike.first_rows {
            let template = templates[row as usize];
            let slot = self.templates.find_or_add(rows.level_of(row), template);
            // Rows with template 0 are stored as whole lines and have nothing in common.
            if template == 0 && self.sampled_lines < MAX_FULL_SAMPLES {
                self.templates.slots[slot].patterns.clear();
            }
            slots.push(slot);
        }

        self.learn_samples(batch, rows, &alike, &slots)?;
        self.count_by_step(&batch.times()[rows.rows[0] as usize..][..rows.rows.len()], &alike, &slots);
        Ok(())
    }

    /// Passes a few rows of each group without patterns to the miner. `slots` has a slot of `templates` for each group.
    fn learn_samples(
        &mut self,
        batch: &mut dyn StoredRows,
        rows: &LevelledRows,
        alike: &RowGroups,
        slots: &[usize],
    ) -> Result<(), ReadFailed> {
        let is_new: Vec<bool> = slots.iter().map(|slot| self.templates.slots[*slot].patterns.is_empty()).collect();
        if !is_new.contains(&true) {
            return Ok(());
        }
        let mut new_rows = vec![Vec::new(); slots.len()];
        for (&row, &group) in rows.rows.iter().zip(&alike.of_rows) {
            if is_new[group as usize] {
                new_rows[group as usize].push(row);
            }
        }

        let mut samples = Vec::new();
        for (own, slot) in new_rows.iter().zip(slots) {
            let count = sample_size(&mut self.sampled_lines, own.len());
            samples.extend((0..count).map(|sample| (own[sample * own.len() / count], *slot)));
        }
        // Lines must be read in row order.
        samples.sort();
        let lines = batch.read_lines(&Vec::from_iter(samples.iter().map(|(row, _)| *row)))?;
        for ((row, slot), code) in samples.into_iter().zip(&lines.codes) {
            let pattern = self.miner.learn(rows.level_of(row), lines.get(*code));
            self.templates.slots[slot].patterns.push(pattern);
        }
        for slot in slots {
            self.templates.slots[*slot].merge_equal_patterns();
        }
        Ok(())
    }

    /// `times` are sorted, and belong to the rows of `alike`.
    fn count_by_step(&mut self, times: &[i64], alike: &RowGroups, slots: &[usize]) {
        let mut counts = vec![0; slots.len()];
        let mut counted_groups = Vec::new();
        let mut first = 0;
        while first < times.len() {
            let start = step_start(times[first], self.step);
            let end = first + 1 + times[first + 1..].partition_point(|time| *time < start.saturating_add(self.step));
            for &group in &alike.of_rows[first..end] {
                if counts[group as usize] == 0 {
                    counted_groups.push(group as usize);
                }
                counts[group as usize] += 1;
            }

            for group in counted_groups.drain(..) {
                let lines = std::mem::take(&mut counts[group]);
                self.templates.slots[slots[group]].count_lines(lines, start, &mut self.miner);
            }
            first = end;
        }
    }

    fn add_page(&mut self, page: &LogPage) {
        let levels = self.run_stages(page);
        self.seen_lines += levels.values().map(Vec::len).sum::<usize>();

        for (level, lines) in levels {
            let is_exact = self.seen_lines <= MAX_EXACT_LINES;
            let samples = if is_exact { lines.len() } else { sample_size(&mut self.sampled_lines, lines.len()) };
            for sample in 0..samples {
                let chunk = &lines[sample * lines.len() / samples..(sample + 1) * lines.len() / samples];
                let Some(pattern) = self.miner.learn(level, &chunk[0].1) else { continue };
                for (time, _) in chunk {
                    self.miner.count(pattern, step_start(*time, self.step), 1);
                }
            }
        }
    }

    /// Returns the selected lines as they are after the last stage.
    fn run_stages<'p>(&self, page: &'p LogPage) -> LinesByLevel<'p> {
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let stream_level = page.labels.get(DETECTED_LEVEL);
        let mut row = PipelineRow::new(&labels);
        let mut levels = LinesByLevel::new();

        for at in self.pipeline.candidate_rows(page).unwrap_or_else(|| (0..page.len()).collect()) {
            if self.budget.is_cancelled() {
                break;
            }
            if !self.range.contains(page.times[at]) || !self.pipeline.passes_line_filters(page, at) {
                continue;
            }
            let mut line = Cow::Borrowed(page.line(at));
            if !self.pipeline.only_filters_lines() {
                row.load(page, at);
                if !self.pipeline.run(&mut row) {
                    continue;
                }
                line = Cow::Owned(row.line.to_string());
            }
            let level = stream_level.or_else(|| page.metadata(at)?.get(DETECTED_LEVEL));
            levels.entry(level.unwrap_or(UNKNOWN_LEVEL)).or_default().push((page.times[at], line));
        }
        levels
    }
}

fn step_start(time: i64, step: i64) -> i64 {
    time.div_euclid(step).saturating_mul(step)
}

/// Returns how many of `lines` lines to sample, and adds them to `sampled`.
fn sample_size(sampled: &mut usize, lines: usize) -> usize {
    let samples = lines.min(if *sampled < MAX_FULL_SAMPLES { SAMPLED_LINES } else { 1 });
    *sampled += samples;
    samples
}
