//! Counts the rows that a query reads, by day and by stream or series. Its points alone can step over missing data.

mod logs;
mod metrics;

use super::split_probes::find_ranges;
use super::systems::ComparedSystems;
use crate::export::logs::MILLISECOND_NS;
use control::catalog::usage::DAY_MS;
use logql::LogqlExpr;
use model::{Labels, Matcher, RuleLanguage, TimeRange};
use printing::format_time;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::Duration;

/// The rows of each stream or series.
type RowCounts = BTreeMap<Labels, u64>;

/// The description of a difference, or why the rows could not be counted.
type CountOutcome = Result<Option<String>, String>;

pub struct RowCounter<'a> {
    systems: &'a ComparedSystems,
    /// By selector and range, since many queries read the same rows.
    outcomes: HashMap<(RuleLanguage, String, Range<i64>), CountOutcome>,
}

impl<'a> RowCounter<'a> {
    pub fn new(systems: &'a ComparedSystems) -> RowCounter<'a> {
        RowCounter { systems, outcomes: HashMap::new() }
    }

    /// Describes the first day on which the counts differ for a selector of the query.
    pub async fn find_difference(&mut self, query: &str, language: RuleLanguage) -> CountOutcome {
        let selectors = match language {
            RuleLanguage::LogQl => self.find_log_selectors(query),
            RuleLanguage::PromQl => self.find_metric_selectors(query),
        };
        let max_days = if language == RuleLanguage::LogQl { 1 } else { metrics::MAX_DAYS_PER_REQUEST };

        for (matchers, range) in selectors.map_err(|error| format!("cannot count the rows of {query}: {error:#}"))? {
            for days in cut_into_days(&range, max_days) {
                if let Some(difference) = self.compare_days(&matchers, language, days).await? {
                    return Ok(Some(difference));
                }
            }
        }
        Ok(None)
    }

    async fn compare_days(&mut self, matchers: &[Matcher], language: RuleLanguage, days: Range<i64>) -> CountOutcome {
        let selector = format_selector(matchers);
        let key = (language, selector.clone(), days.clone());
        if let Some(outcome) = self.outcomes.get(&key) {
            return outcome.clone();
        }

        let outcome = match language {
            RuleLanguage::LogQl => logs::compare_line_counts(self.systems, matchers, &days).await,
            RuleLanguage::PromQl => metrics::compare_sample_counts(self.systems, matchers, &days).await,
        };
        let outcome = outcome.map_err(|error| format!("cannot count the rows of {selector}: {error:#}"));
        self.outcomes.insert(key, outcome.clone());
        outcome
    }

    /// Each comes with the Unix milliseconds that its windows cover.
    fn find_log_selectors(&self, query: &str) -> anyhow::Result<Vec<(Vec<Matcher>, Range<i64>)>> {
        let range = self.systems.range.to_millis();
        let mut metric = match logql::parse(query)? {
            LogqlExpr::Log(log) => return Ok(vec![(log.matchers, range)]),
            LogqlExpr::Metric(metric) => metric,
        };

        let first_point = self.systems.range.aligned().to_millis().start;
        let mut selectors = Vec::new();
        for read in find_ranges(&mut metric) {
            let start = range.start.min(first_point - read.range / MILLISECOND_NS + 1);
            let offset = read.offset / MILLISECOND_NS;
            selectors.push((read.log.matchers.clone(), start - offset..range.end - offset.max(0)));
        }
        Ok(selectors)
    }

    fn find_metric_selectors(&self, query: &str) -> anyhow::Result<Vec<(Vec<Matcher>, Range<i64>)>> {
        let range = self.systems.range.to_millis();
        let points = TimeRange::new(self.systems.range.aligned().to_millis().start, range.end);
        // The lookback would reach before the start of an import, where no answer depends on the samples.
        let options = promql::PromqlOptions { lookback: Duration::from_millis(1), ..Default::default() };

        let expr = promql::parse(query)?;
        let mut selectors = Vec::new();
        for (matchers, read) in promql::selector_windows(&expr, points, self.systems.range.step * 1000, &options) {
            let counted =
                if read == TimeRange::ALL { range.clone() } else { read.min.min(range.start)..read.max.min(range.end) };
            selectors.push((matchers.to_vec(), counted));
        }
        Ok(selectors)
    }
}

/// Each part lies within a day of UTC, or consists of whole days.
fn cut_into_days(range: &Range<i64>, max_days: i64) -> Vec<Range<i64>> {
    let mut parts = Vec::new();
    let mut start = range.start.max(0);
    while start < range.end {
        let days = if start % DAY_MS == 0 { ((range.end - start) / DAY_MS).clamp(1, max_days) } else { 1 };
        let end = range.end.min((start / DAY_MS + days) * DAY_MS);
        parts.push(start..end);
        start = end;
    }
    parts
}

fn format_selector(matchers: &[Matcher]) -> String {
    let mut texts = Vec::new();
    for Matcher { name, op, value, .. } in matchers {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        let name = if is_plain { name.clone() } else { model::quoted(name).to_string() };
        texts.push(format!("{name}{}{}", op.symbol(), model::quoted(value)));
    }
    format!("{{{}}}", texts.join(","))
}

/// Returns the first label set whose counts differ, and a description. `rows` names what was counted.
fn find_unequal_count(old: &RowCounts, own: &RowCounts, day: &Range<i64>, rows: &str) -> Option<(Labels, String)> {
    let labels = old.keys().chain(own.keys()).find(|labels| old.get(labels) != own.get(labels))?;
    let [old, own] = [old, own].map(|counts| counts.get(labels).copied().unwrap_or(0));
    let [start, end] = [day.start, day.end].map(|time| format_time(time * MILLISECOND_NS));
    let shown = wire::loki::label_text(labels.iter());
    Some((labels.clone(), format!("{shown} from {start} to {end}: the old system has {old} {rows}, Ouro has {own}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_cut_at_midnight() {
        let parts = cut_into_days(&(5..4 * DAY_MS + 7), 2);
        assert_eq!(parts, [5..DAY_MS, DAY_MS..3 * DAY_MS, 3 * DAY_MS..4 * DAY_MS, 4 * DAY_MS..4 * DAY_MS + 7]);
    }
}
