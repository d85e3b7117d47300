//! The rows of the list of errors.

use crate::companions::{ErrorRow, join_companions};
use crate::headline::format_headline;
use crate::health::{find_refusing_applications, is_refusal, names_refused_host};
use crate::overview::MAX_STEPS;
use crate::report::{CountedPattern, InsightInput, PatternReport, largest_patterns};
use crate::steps::{CountSteps, SecondsInterval, sum_of};
use crate::tally::{LogTally, TallyDetail};
use hashbrown::HashMap;
use line_reading::is_host_refusal;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

#[derive(Debug, Serialize, Deserialize)]
pub struct ErrorReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub errors: Vec<PatternReport>,
    /// The number of patterns beyond the limit.
    pub omitted: usize,
    pub warnings: Vec<String>,
}

/// Lists the most frequent patterns of errors.
pub fn list_errors(input: &InsightInput<'_>, interval: SecondsInterval, limit: usize) -> ErrorReport {
    let tally = input.tally(interval, MAX_STEPS, TallyDetail::OnlyErrors);
    let steps = tally.steps;
    let mut rows = join_companions(input, &errors_of(input, &tally)).into_iter();
    let listed = rows.by_ref().take(limit).take_while(|_| (input.reserve)(0));
    let errors = listed.map(|row| describe_row(input, &row, steps)).collect();
    ErrorReport { steps, errors, omitted: rows.count(), warnings: tally.warnings() }
}

/// Returns the errors, the most frequent first. Refusals are among them if an application has refused its visitors.
pub(crate) fn errors_of<'t>(input: &InsightInput<'_>, tally: &'t LogTally<'t>) -> Vec<CountedPattern<'t>> {
    let all = 0..tally.steps.count();
    let refusing = find_refusing_applications(input.summaries, input.matchers, tally.steps.interval());
    let mut errors = Vec::new();
    let mut refusals: HashMap<_, Vec<_>> = HashMap::new();
    for found in largest_patterns(tally, all.clone()) {
        let application = (found.application.label, found.application.name);
        if found.pattern.is_error() {
            errors.push(found);
        } else if refusing.contains(&application) && is_refusal(found.pattern) {
            refusals.entry(application).or_default().push(found);
        }
    }

    // One request can have an access line, a message and an exception. Only the kind that says most is listed.
    for mut found in refusals.into_values() {
        let best = found.iter().map(rank_refusal).max();
        found.retain(|one| Some(rank_refusal(one)) == best);
        errors.extend(found);
    }
    errors.sort_by_cached_key(|found| {
        (Reverse(sum_of(&found.tally.counts, all.clone())), found.pattern, found.application.name)
    });
    errors
}

fn rank_refusal(found: &CountedPattern<'_>) -> [bool; 3] {
    let title = &found.pattern.title;
    let has_name = found.tally.values.iter().any(|(values, _)| names_refused_host(title, values));
    [is_host_refusal(title), has_name, !found.pattern.is_exception()]
}

pub(crate) fn describe_row(input: &InsightInput<'_>, row: &ErrorRow<'_>, steps: CountSteps) -> PatternReport {
    let all = 0..steps.count();
    PatternReport {
        headline: format_headline(row.error.shown_title(), &row.error.values(&all).common_and_causes()),
        companions: row.companions.iter().map(CountedPattern::text).collect(),
        ..input.describe(row.error, steps, all)
    }
}
