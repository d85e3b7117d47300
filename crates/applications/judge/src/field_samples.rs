//! Compares all fields of lines, which summaries do not count, in samples of the lines.

use eval::source::LogDirection;
use insights::{FieldSampler, SampledChange};
use logql::ast::{LogExpr, LogqlExpr, PipelineStage};
use logql::list_line_fields;
use model::{Labels, Matcher};
use querier::{QueryContext, QueryError, check_query_range};
use serde::Serialize;
use std::collections::HashSet;

/// A sample is taken from the starts of this many equal parts of a range.
const SAMPLE_PARTS: i64 = 8;
const LINES_PER_PART: usize = 125;

/// The compared fields of some lines, and the pattern of each.
#[derive(Default)]
struct FieldSample {
    lines: Vec<Labels>,
    patterns: Vec<String>,
}

#[derive(Serialize)]
pub struct SampledFieldReport {
    /// Compares the selection with the baseline.
    pub lines: Vec<SampledChange>,
    /// Compares the lines of the query with the other lines of its selector.
    pub pattern: Vec<SampledChange>,
}

/// Both ranges are in Unix nanoseconds.
pub fn compare_fields(
    context: &QueryContext,
    query: &LogExpr,
    selection: (i64, i64),
    baseline: (i64, i64),
) -> Result<SampledFieldReport, QueryError> {
    let LogExpr { matchers, stages } = query;
    let mut sampler = FieldSampler::default();
    let mut sample = |stages, range| sample_fields(context, &mut sampler, matchers, stages, range);
    let selected = sample(Vec::new(), selection)?;
    let usual = sample(Vec::new(), baseline)?;
    let of_pattern = if stages.is_empty() { FieldSample::default() } else { sample(stages.clone(), selection)? };

    let titles: HashSet<&String> = of_pattern.patterns.iter().collect();
    let others = selected.lines.iter().zip(&selected.patterns).filter(|(_, title)| !titles.contains(title));
    let others: Vec<Labels> = others.map(|(fields, _)| fields.clone()).collect();
    Ok(SampledFieldReport {
        lines: insights::compare_samples(&selected.lines, &usual.lines),
        pattern: insights::compare_samples(&of_pattern.lines, &others),
    })
}

/// Samples the lines between two times in nanoseconds. Only the lines of one part are in memory at a time.
fn sample_fields(
    context: &QueryContext,
    sampler: &mut FieldSampler,
    matchers: &[Matcher],
    mut stages: Vec<PipelineStage>,
    (start, end): (i64, i64),
) -> Result<FieldSample, QueryError> {
    check_query_range(&context.limits, start, end)?;
    stages.push(PipelineStage::Classify);
    let expr = LogqlExpr::Log(LogExpr { matchers: matchers.to_vec(), stages });
    let options = context.logql_options();
    let part_ns = end.saturating_sub(start).max(0) / SAMPLE_PARTS;

    let mut sample = FieldSample::default();
    for from in (0..SAMPLE_PARTS).map(|part| start + part * part_ns) {
        let direction = LogDirection::Forward;
        let streams =
            logql::select_entries(&context.lines(), &expr, from, from + part_ns, LINES_PER_PART, direction, &options)?;
        for stream in streams {
            for entry in &stream.entries {
                context.check_budget()?;
                let own = entry.parsed.iter().chain(&entry.structured_metadata);
                let mut fields = Vec::from_iter(own.map(|(name, value)| (name.into(), value.into())));
                fields.extend(list_line_fields(&stream.labels, entry));
                let fields = sampler.reduce(&fields);
                context.hold(fields.packed().len())?;
                sample.lines.push(fields);
                sample.patterns.push(entry.parsed.value("line_pattern").to_owned());
            }
            context.memory.release(stream.charged_bytes() as u64);
        }
    }
    Ok(sample)
}
