//! Counts the samples of each series by day.

use super::{DAY_MS, RowCounts, find_unequal_count, format_selector};
use crate::compare::answer::ComparedAnswer;
use crate::compare::systems::{ComparedRange, ComparedSystems};
use crate::export::logs::MILLISECOND_NS;
use model::{MatchOp, Matcher, RuleLanguage};
use std::collections::BTreeMap;
use std::ops::Range;

pub const MAX_DAYS_PER_REQUEST: i64 = 10;
const NAME_LABEL: &str = "__name__";

/// By the time of the point, in Unix nanoseconds.
type DailyCounts = BTreeMap<i64, RowCounts>;

/// `days` are whole days or a part of one, in Unix milliseconds.
pub async fn compare_sample_counts(
    systems: &ComparedSystems,
    matchers: &[Matcher],
    days: &Range<i64>,
) -> anyhow::Result<Option<String>> {
    if let Some(name) = matchers.iter().find(|matcher| matcher.name == NAME_LABEL && matcher.op == MatchOp::Equal) {
        return compare_metric(systems, &name.value, matchers, days).await;
    }

    // A count drops the name, so the series of several metrics would collide.
    let range = ComparedRange { start: days.start / 1000, end: days.end / 1000 + 1, step: 1 };
    for name in systems.label_values(NAME_LABEL, &format_selector(matchers), RuleLanguage::PromQl, range).await? {
        let matchers = [matchers, &[Matcher::equal(NAME_LABEL, &name)]].concat();
        if let Some(difference) = compare_metric(systems, &name, &matchers, days).await? {
            return Ok(Some(difference));
        }
    }
    Ok(None)
}

async fn compare_metric(
    systems: &ComparedSystems,
    name: &str,
    matchers: &[Matcher],
    days: &Range<i64>,
) -> anyhow::Result<Option<String>> {
    let width = DAY_MS.min(days.end - days.start);
    let is_version_2 = systems.has_closed_windows().await;
    let old_width = if is_version_2 { (width - 1).max(1) } else { width };

    // Points lie on multiples of the step. The offset ends each window at the last millisecond of its day.
    let end = (days.end + 999) / 1000;
    let offset = end * 1000 - days.end + 1;
    let step = if width == DAY_MS { DAY_MS / 1000 } else { 1 };
    let points = ComparedRange { start: end - (days.end - days.start - width) / 1000, end, step };

    let selector = format_selector(matchers);
    let windows = [old_width, width].map(|width| format!("{selector}[{width}ms] offset {offset}ms"));
    let queries = windows.each_ref().map(|window| format!("count_over_time({window})"));
    let [old, own] = fetch_counts(systems, queries, points).await;
    let mut answers = [old?, own?];

    // Some releases of Prometheus 2 also count the staleness markers of native histograms.
    if is_version_2 && answers[0] != answers[1] {
        let queries = windows.map(|window| format!("histogram_count(last_over_time({window}))"));
        let [_, histograms] = fetch_counts(systems, queries, points).await;
        let histograms = histograms?;
        for answer in &mut answers {
            count_once(answer, &histograms);
        }
    }

    for point in (points.start..=points.end).step_by(step as usize) {
        let [old, own] =
            answers.each_mut().map(|days| days.remove(&(point * 1000 * MILLISECOND_NS)).unwrap_or_default());
        let day_end = days.end.min(point * 1000);
        if let Some((_, difference)) = find_unequal_count(&old, &own, &(day_end - width..day_end), "samples") {
            return Ok(Some(format!("{name}{difference}")));
        }
    }
    Ok(None)
}

async fn fetch_counts(
    systems: &ComparedSystems,
    [old, own]: [String; 2],
    points: ComparedRange,
) -> [anyhow::Result<DailyCounts>; 2] {
    let ignored = systems.ignored_labels("");
    let answers = systems.ask_each([&old, &own], RuleLanguage::PromQl, points.to_params(0), &ignored).await;
    answers.map(|answer| read_counts(answer?))
}

fn read_counts(mut answer: ComparedAnswer) -> anyhow::Result<DailyCounts> {
    answer.normalize_bounds();
    answer.into_counts()
}

/// Keeps of the given series only that they exist.
fn count_once(answer: &mut DailyCounts, series: &DailyCounts) {
    for (time, counts) in answer {
        for (labels, count) in counts {
            if series.get(time).is_some_and(|of_day| of_day.contains_key(labels)) {
                *count = 1;
            }
        }
    }
}
