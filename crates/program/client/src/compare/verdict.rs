//! Judges the two answers to a query.

use super::answer::IgnoredLabels;
use super::counts::RowCounter;
use super::lines::{LineComparison, compare_lines};
use super::queries::ComparedQuery;
use super::split_probes::{SplitProbe, split_probes_for};
use super::systems::ComparedSystems;
use super::version_probes::{VersionProbe, probe_of_selectors, probes_for};
use logql::LogqlExpr;
use logql::ast::LogExpr;
use model::RuleLanguage;
use printing::format_time;

/// After this shift, Prometheus 2 no longer has the samples that lay at the start of a window.
const PROBE_SHIFT_NANOS: i64 = 1_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryVerdict {
    Same,
    /// The answers agree once a change of Prometheus 3 is avoided.
    Version {
        has_data: bool,
    },
    Different,
    Empty,
    Failed,
    /// The lines agree up to `--limit`.
    Truncated,
}

impl QueryVerdict {
    pub fn word(self) -> &'static str {
        match self {
            QueryVerdict::Same => "same",
            QueryVerdict::Version { .. } => "version",
            QueryVerdict::Different => "DIFFERENT",
            QueryVerdict::Empty => "empty",
            QueryVerdict::Failed | QueryVerdict::Truncated => "failed",
        }
    }
}

/// Also returns the lines that explain the verdict.
pub async fn judge_query(
    query: &ComparedQuery,
    systems: &ComparedSystems,
    counter: &mut RowCounter<'_>,
) -> (QueryVerdict, Vec<String>) {
    let (verdict, mut detail) = judge_answers(query, systems).await;
    if verdict == QueryVerdict::Failed {
        return (verdict, detail);
    }

    for text in std::iter::once(&query.text).chain(&query.widened_text) {
        match counter.find_difference(text, query.language).await {
            Ok(None) => {}
            Ok(Some(difference)) => {
                if verdict != QueryVerdict::Different {
                    detail.clear();
                }
                detail.push(difference);
                return (QueryVerdict::Different, detail);
            }
            Err(_) if matches!(verdict, QueryVerdict::Different | QueryVerdict::Truncated) => break,
            Err(error) => {
                detail.push(error);
                return (QueryVerdict::Failed, detail);
            }
        }
    }
    (verdict, detail)
}

async fn judge_answers(query: &ComparedQuery, systems: &ComparedSystems) -> (QueryVerdict, Vec<String>) {
    if let Some(problem) = &query.problem {
        return (QueryVerdict::Failed, vec![problem.clone()]);
    }
    let (old, own) = match systems.ask_both(&query.text, query.language, 0).await {
        [Ok(old), Ok(own)] => (old, own),
        [Ok(_), Err(error)] => return (QueryVerdict::Different, vec![format!("only Ouro fails: {error:#}")]),
        [Err(error), own] => {
            let errors =
                [Some(format!("the old system: {error:#}")), own.err().map(|error| format!("Ouro: {error:#}"))];
            return (QueryVerdict::Failed, errors.into_iter().flatten().collect());
        }
    };
    if query.language == RuleLanguage::LogQl
        && let Ok(LogqlExpr::Log(log)) = logql::parse(&query.text)
    {
        return judge_lines(&log, systems).await;
    }

    let Some(difference) = old.first_difference(&own, systems.tolerance) else {
        return (if old.is_empty() { QueryVerdict::Empty } else { QueryVerdict::Same }, Vec::new());
    };
    match query.language {
        RuleLanguage::LogQl => try_split_probes(&query.text, difference, systems).await,
        RuleLanguage::PromQl => try_version_probes(&query.text, difference, systems).await,
    }
}

async fn judge_lines(query: &LogExpr, systems: &ComparedSystems) -> (QueryVerdict, Vec<String>) {
    match compare_lines(systems, query, &systems.range.to_nanos(), systems.line_limit).await {
        Ok(LineComparison::Equal { lines: 0 }) => (QueryVerdict::Empty, Vec::new()),
        Ok(LineComparison::Equal { .. }) => (QueryVerdict::Same, Vec::new()),
        Ok(LineComparison::Different(difference)) => (QueryVerdict::Different, vec![difference]),
        Ok(LineComparison::Truncated { lines, time }) => {
            let detail = format!("only the {lines} lines before {} were compared (--limit)", format_time(time));
            (QueryVerdict::Truncated, vec![detail])
        }
        Err(error) => (QueryVerdict::Failed, vec![format!("cannot read all lines: {error:#}")]),
    }
}

async fn try_split_probes(query: &str, difference: String, systems: &ComparedSystems) -> (QueryVerdict, Vec<String>) {
    let ignored = systems.ignored_labels(query);
    for probe in split_probes_for(query, &ignored) {
        if passes_split_probe(&probe, &ignored, systems).await {
            return (QueryVerdict::Same, vec![probe.reason.to_owned()]);
        }
    }
    (QueryVerdict::Different, vec![difference])
}

async fn passes_split_probe(probe: &SplitProbe, ignored: &IgnoredLabels, systems: &ComparedSystems) -> bool {
    for [old, own] in &probe.queries {
        let points = systems.range.aligned().to_params(0);
        match systems.ask_each([old, own], RuleLanguage::LogQl, points, ignored).await {
            [Ok(old), Ok(own)] if old.first_difference(&own, systems.tolerance).is_none() => {}
            _ => return false,
        }
    }
    true
}

async fn try_version_probes(query: &str, difference: String, systems: &ComparedSystems) -> (QueryVerdict, Vec<String>) {
    let mut detail = vec![difference];
    for probe in probes_for(query) {
        match run_probe(&probe, systems).await {
            // The probe has avoided all data, so it would also pass if Ouro had none.
            Ok(false) if !has_same_series(query, systems).await => break,
            Ok(has_data) => {
                detail.truncate(1);
                detail.push(probe.change.to_owned());
                return (QueryVerdict::Version { has_data }, detail);
            }
            Err(remaining) => drop(detail.splice(1.., remaining.map(|text| format!("apart from versions: {text}")))),
        }
    }
    (QueryVerdict::Different, detail)
}

async fn has_same_series(query: &str, systems: &ComparedSystems) -> bool {
    run_probe(&probe_of_selectors(query), systems).await == Ok(true)
}

/// Returns whether the answers have data if they all agree. Else returns their difference, unless a request failed.
async fn run_probe(probe: &VersionProbe, systems: &ComparedSystems) -> Result<bool, Option<String>> {
    let mut has_data = false;
    for (index, query) in probe.queries.iter().enumerate() {
        let [Ok(mut old), Ok(mut own)] = systems.ask_both(query, RuleLanguage::PromQl, PROBE_SHIFT_NANOS).await else {
            return Err(None);
        };
        if probe.normalizes_bounds {
            old.normalize_bounds();
            own.normalize_bounds();
        }
        if let Some(difference) = old.first_difference(&own, systems.tolerance) {
            return Err(Some(if index == 0 { difference } else { format!("{query}: {difference}") }));
        }
        has_data |= !old.is_empty();
    }
    Ok(has_data)
}
