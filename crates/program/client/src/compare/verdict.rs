//! Judges the two answers to a query.

use super::queries::ComparedQuery;
use super::systems::ComparedSystems;
use super::version_probes::{VersionProbe, probe_of_selectors, probes_for};
use model::RuleLanguage;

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
}

impl QueryVerdict {
    pub fn word(self) -> &'static str {
        match self {
            QueryVerdict::Same => "same",
            QueryVerdict::Version { .. } => "version",
            QueryVerdict::Different => "DIFFERENT",
            QueryVerdict::Empty => "empty",
            QueryVerdict::Failed => "failed",
        }
    }
}

/// Also returns the lines that explain the verdict.
pub async fn judge_query(query: &ComparedQuery, systems: &ComparedSystems) -> (QueryVerdict, Vec<String>) {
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
    let Some(difference) = old.first_difference(&own, systems.tolerance) else {
        return (
            if old.is_empty() { QueryVerdict::Empty } else { QueryVerdict::Same },
            Vec::from_iter(old.describe_cut()),
        );
    };

    let mut detail = vec![difference];
    let probes = if query.language == RuleLanguage::PromQl { probes_for(&query.text) } else { Vec::new() };
    for probe in probes {
        match run_probe(&probe, systems).await {
            // The probe has avoided all data, so it would also pass if Ouro had none.
            Ok(false) if !has_same_series(&query.text, systems).await => break,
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
