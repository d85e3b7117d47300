//! Runs promtool's unit tests for rules with the ruler's own evaluation. Tests can have log lines as input too.

mod expectations;
mod format;
mod input;
mod notation;
mod rule_files;

use crate::error::RulerError;
use crate::evaluate::{GroupEvaluation, RuleEvaluator};
use crate::files;
use crate::group::RuleGroup;
use crate::memory::GroupMemory;
use crate::settings::RulerSettings;
use crate::storage::RuleStorage;
use crate::storage::memory_rows::MemoryRows;
use expectations::{check_alerts, check_query};
use format::{RuleTestCase, RuleTestFile, TestTime};
use futures::future::BoxFuture;
use input::SeriesFeed;
use model::duration::saturating_millis;
use model::{RuleLanguage, lock};
use promql::PromqlOptions;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const MAX_EVALUATIONS: i64 = 1_000_000;
const LOOKBACK_ADVICE: &str = "this test needs a sample that is exactly 5m old. Prometheus 2 sees it, but Prometheus 3 \
                               and Ouro do not; add a value to input_series, or lower eval_time";

#[derive(Debug, Default)]
pub struct RuleTestReport {
    /// A text for each expectation that is not met.
    pub failures: Vec<String>,
    pub warnings: Vec<String>,
}

/// With `RuleLanguage::LogQl`, rules without a type are LogQL.
///
/// # Errors
/// The test file or one of its rule files is invalid.
pub fn run_test_file(path: &Path, api: RuleLanguage) -> BoxFuture<'_, Result<RuleTestReport, RulerError>> {
    // Boxed, so that the evaluation of groups is compiled in this crate only.
    Box::pin(run_cases(path, api))
}

async fn run_cases(path: &Path, api: RuleLanguage) -> Result<RuleTestReport, RulerError> {
    let invalid = |why| RulerError::File { place: path.display().to_string(), why };
    let file = RuleTestFile::parse(&files::read_text(path).map_err(invalid)?).map_err(invalid)?;
    let mut report = RuleTestReport::default();
    let groups = rule_files::load_groups(path, &file, api, &mut report.warnings)?;
    for (n, case) in file.tests.iter().enumerate() {
        let name = if case.name.is_empty() { format!("test {}", n + 1) } else { case.name.clone() };
        let failures = find_failures(case, &groups, file.step_ms()).await.unwrap_or_else(|why| vec![why]);
        report.failures.extend(failures.into_iter().map(|why| format!("{name}: {why}")));
    }
    Ok(report)
}

/// Many tests that were written for Prometheus 2 fail because its lookback included its start. They get advice.
async fn find_failures(case: &RuleTestCase, groups: &[Arc<RuleGroup>], step_ms: i64) -> Result<Vec<String>, String> {
    let lookback = PromqlOptions::default().lookback;
    let mut failures = run_case(case, groups, step_ms, lookback).await?;
    if !failures.is_empty() {
        let inclusive = run_case(case, groups, step_ms, lookback + Duration::from_millis(1)).await;
        failures.extend(inclusive.is_ok_and(|failures| failures.is_empty()).then(|| LOOKBACK_ADVICE.to_owned()));
    }
    Ok(failures)
}

/// As in promtool, all groups but exact ones are evaluated every `step_ms`, whatever their own interval is.
async fn run_case(
    case: &RuleTestCase,
    groups: &[Arc<RuleGroup>],
    step_ms: i64,
    lookback: Duration,
) -> Result<Vec<String>, String> {
    let start_ms = case.start_timestamp.0;
    if case.duration_ms() / step_ms > MAX_EVALUATIONS {
        return Err(format!("it needs more than {MAX_EVALUATIONS} evaluations; raise evaluation_interval"));
    }
    let evaluator = &new_evaluator(case, step_ms, lookback)?;
    let RuleStorage::Memory(rows) = &evaluator.storage else { unreachable!("tests keep their rows in memory") };
    let mut feed = SeriesFeed::new(case, step_ms)?;
    let mut memories: Vec<_> = groups.iter().map(|group| GroupMemory::restore(group, None)).collect();
    for group in groups.iter().filter(|group| group.is_exact) {
        record_exact_group(evaluator, group, case).await?;
    }

    let mut failures = Vec::new();
    for elapsed in (0..=case.duration_ms()).step_by(step_ms as usize) {
        feed.advance(elapsed, &mut lock(rows))?;
        for (group, memory) in groups.iter().zip(&mut memories) {
            if !group.is_exact {
                evaluate_group(evaluator, group, memory, start_ms, elapsed).await?;
            }
        }
        let until_next = elapsed..elapsed + step_ms;
        let due = case.alert_rule_test.iter().filter(|expected| until_next.contains(&expected.eval_time.0));
        failures.extend(due.filter_map(|expected| check_alerts(expected, groups, &memories)));
    }

    let rows = &mut *lock(rows);
    failures.extend(case.queries().filter_map(|(language, expected)| check_query(expected, language, rows, start_ms)));
    Ok(failures)
}

async fn evaluate_group(
    evaluator: &RuleEvaluator,
    group: &RuleGroup,
    memory: &mut GroupMemory,
    start_ms: i64,
    elapsed: i64,
) -> Result<(), String> {
    GroupEvaluation { evaluator, group, lease: None, memory, saved_checkpoint: &mut None }
        .evaluate(start_ms + elapsed)
        .await
        .map_err(|error| error.to_string())?;
    let mut rules = group.rules.iter().zip(&memory.rules);
    if let Some((rule, why)) = rules.find_map(|(rule, memory)| Some((rule, memory.view.error.as_ref()?))) {
        return Err(format!("rule {} at {}: {why}", rule.name, TestTime(elapsed)));
    }
    Ok(())
}

/// Records a sample at the end of each interval of the test.
async fn record_exact_group(evaluator: &RuleEvaluator, group: &RuleGroup, case: &RuleTestCase) -> Result<(), String> {
    let start_ms = case.start_timestamp.0;
    let interval_ms = saturating_millis(group.interval);
    if case.duration_ms() / interval_ms > MAX_EVALUATIONS {
        return Err(format!("it needs more than {MAX_EVALUATIONS} evaluations of {}; lower eval_time", group.name));
    }

    let group = RuleGroup { query_offset: Duration::ZERO, limit: 0, ..group.clone() };
    let first = (interval_ms - start_ms.rem_euclid(interval_ms)) % interval_ms;
    for elapsed in (first..=case.duration_ms()).step_by(interval_ms as usize) {
        // Without a memory of earlier series, there are no stale markers.
        evaluate_group(evaluator, &group, &mut GroupMemory::restore(&group, None), start_ms, elapsed).await?;
    }
    Ok(())
}

fn new_evaluator(case: &RuleTestCase, step_ms: i64, lookback: Duration) -> Result<RuleEvaluator, String> {
    let mut rows = MemoryRows::default();
    rows.options.lookback = lookback;
    rows.options.default_step = Duration::from_millis(step_ms as u64);
    rows.options.experimental = true;
    for stream in &case.input_logs {
        rows.streams.push(input::load_stream(stream, case.start_timestamp.0)?);
    }
    let settings = RulerSettings {
        external_labels: case.external_labels.0.clone(),
        external_url: case.external_url.clone(),
        ..RulerSettings::default()
    };
    Ok(RuleEvaluator::new(RuleStorage::Memory(Mutex::new(rows)), settings, Arc::default()))
}

#[cfg(test)]
mod tests;
