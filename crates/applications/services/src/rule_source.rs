//! Reads the samples of an exact rule as requests. They have no status, so only a probe gives an availability.

use crate::declaration::RequestChoice;
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::request_amounts::RequestAmounts;
use control::catalog::counts::{IncompleteCause, IncompleteRange};
use counts::figures::{FigureGrid, HOUR_MS, RequestSource, SelectedHours, TenantFigures};
use model::{Matcher, TenantId, quoted};
use querier::{DirectQuery, FloatSeries, RuleSamples};
use std::collections::{BTreeMap, BTreeSet};

type RuleLabels = BTreeMap<String, String>;

impl ServiceDirectory {
    /// Adds the requests of each step to its last hour, and notes in `figures` what the rule lacks.
    pub(crate) async fn add_rule_hours(
        &self,
        rule: &RequestChoice,
        grid: FigureGrid,
        hours: &mut SelectedHours,
        figures: &mut TenantFigures,
    ) -> Result<(), ServiceError> {
        let RequestChoice::Rule { tenant, metric, labels, bytes_metric } = rule else { return Ok(()) };
        for (end_ms, count) in self.sum_rule(tenant, metric, labels, grid, figures).await? {
            let hour = hours.entry(end_ms).or_default();
            hour.source = Some(RequestSource::Rule);
            hour.requests.requests = count;
        }
        if let Some(bytes_metric) = bytes_metric {
            for (end_ms, bytes) in self.sum_rule(tenant, bytes_metric, labels, grid, figures).await? {
                hours.entry(end_ms).or_default().requests.bytes = Some(bytes);
            }
        }
        Ok(())
    }

    /// Returns the requests of each step that count for a rule's service, and not for one of its `rivals`.
    pub(crate) async fn read_rule_requests(
        &self,
        rule: &RequestChoice,
        rivals: &[&RequestChoice],
        grid: FigureGrid,
    ) -> Result<Vec<u64>, ServiceError> {
        let RequestChoice::Rule { tenant, metric, labels, .. } = rule else { return Ok(Vec::new()) };
        let all = self.sum_rule(tenant, metric, labels, grid, &mut TenantFigures::default()).await?;
        let taken = self.sum_shared_series(tenant, metric, labels, rivals, grid).await?;
        Ok(Vec::from_iter(to_steps(all, grid).into_iter().zip(taken).map(|(all, taken)| all.saturating_sub(taken))))
    }

    /// Returns what a rule's service selects of the requests of its `rivals`, by step.
    pub(crate) async fn read_taken_amounts(
        &self,
        rule: &RequestChoice,
        rivals: &[&RequestChoice],
        grid: FigureGrid,
    ) -> Result<Vec<RequestAmounts>, ServiceError> {
        let RequestChoice::Rule { tenant, metric, labels, bytes_metric } = rule else { return Ok(Vec::new()) };
        let mut steps = Vec::new();
        for requests in self.sum_shared_series(tenant, metric, labels, rivals, grid).await? {
            steps.push(RequestAmounts { requests, without_status: requests, ..RequestAmounts::default() });
        }

        if let Some(bytes_metric) = bytes_metric {
            // Sizes stay here unless the other service counts them.
            let mut with_sizes = rivals.to_vec();
            with_sizes.retain(|rival| matches!(rival, RequestChoice::Rule { bytes_metric: Some(_), .. }));
            let sizes = self.sum_shared_series(tenant, bytes_metric, labels, &with_sizes, grid).await?;
            for (step, bytes) in steps.iter_mut().zip(sizes) {
                step.bytes = bytes;
            }
        }
        Ok(steps)
    }

    async fn sum_rule(
        &self,
        tenant: &TenantId,
        metric: &str,
        labels: &RuleLabels,
        grid: FigureGrid,
        figures: &mut TenantFigures,
    ) -> Result<Vec<(i64, f64)>, ServiceError> {
        let text = format!("sum({})", format_steps(metric, labels, Vec::new(), grid));
        let series = self.query_rule(tenant, metric, text, grid, figures).await?;
        Ok(series.into_iter().flat_map(|series| series.points).collect())
    }

    /// Adds up the series that have `labels` and those of any rival, by step. Rivals with the same names of labels
    /// share a query, so a service for each of many packages needs only one.
    async fn sum_shared_series(
        &self,
        tenant: &TenantId,
        metric: &str,
        labels: &RuleLabels,
        rivals: &[&RequestChoice],
        grid: FigureGrid,
    ) -> Result<Vec<u64>, ServiceError> {
        let mut wanted: Vec<&RuleLabels> = Vec::new();
        for rival in rivals {
            if let RequestChoice::Rule { labels, .. } = rival {
                wanted.push(labels);
            }
        }
        let names = BTreeSet::from_iter(wanted.iter().flat_map(|rival| rival.keys().cloned()));
        let names = Vec::from_iter(names);
        let grouping = names.join(", ");

        // All queries group by the same labels, so a sum that two of them return is kept once.
        let mut sums: BTreeMap<Vec<String>, Vec<(i64, f64)>> = BTreeMap::new();
        for matchers in list_rival_matchers(&wanted) {
            let text = format!("sum by ({grouping}) ({})", format_steps(metric, labels, matchers, grid));
            let found = self.query_rule(tenant, metric, text, grid, &mut TenantFigures::default()).await?;
            for series in found {
                if wanted.iter().any(|rival| rival.iter().all(|(name, value)| series.labels.value(name) == value)) {
                    let values = Vec::from_iter(names.iter().map(|name| series.labels.value(name).to_owned()));
                    sums.insert(values, series.points);
                }
            }
        }
        Ok(to_steps(sums.into_values().flatten().collect(), grid))
    }

    /// Returns only the points that are positive.
    async fn query_rule(
        &self,
        tenant: &TenantId,
        metric: &str,
        text: String,
        grid: FigureGrid,
        figures: &mut TenantFigures,
    ) -> Result<Vec<FloatSeries>, ServiceError> {
        // Any other metric may be a counter, or may have been pushed.
        let Some(mut limits) = self.counts.read_rule_limits(tenant, metric, grid).await? else { return Ok(Vec::new()) };

        let FigureGrid { start_ms, end_ms, step_ms, is_stored_only, .. } = grid;
        let query = DirectQuery::range(text, start_ms + step_ms, end_ms, step_ms);
        let query = DirectQuery { rule_samples: RuleSamples::Published, is_stored_only, ..query };
        let answer = self.counts.querier.query_metrics(&self.admit(tenant)?.for_own_reads(), &query).await;
        let mut answer = answer.map_err(|error| ServiceError::of_source(tenant, &error))?;
        if !is_stored_only && !answer.lacks_lines {
            limits.counted_until_ms = Some(grid.now_ms);
        }
        figures.add_limits_of(&limits);

        // The count explains its own warnings. Others are about objects that cannot be read.
        if !answer.warnings.is_empty() && limits.incomplete.is_empty() {
            figures.incomplete.push(IncompleteRange { start_ms, end_ms, cause: IncompleteCause::Unreadable });
        }
        for series in &mut answer.series {
            series.points.retain(|(_, sum)| sum.is_finite() && *sum > 0.0);
        }
        Ok(answer.series)
    }
}

/// Returns the PromQL for the sum of each series in a step.
fn format_steps(metric: &str, labels: &RuleLabels, more_matchers: Vec<String>, grid: FigureGrid) -> String {
    let pairs = [("__name__", metric)].into_iter().chain(labels.iter().map(|(name, value)| (&**name, &**value)));
    let mut matchers = Vec::from_iter(pairs.map(|(name, value)| Matcher::equal(name, value).to_string()));
    matchers.extend(more_matchers);
    format!("sum_over_time({{{}}}[{}h])", matchers.join(", "), grid.step_ms / HOUR_MS)
}

/// Returns matchers for each set of label names. They also select other combinations of the rivals' values.
fn list_rival_matchers(rivals: &[&RuleLabels]) -> Vec<Vec<String>> {
    let mut groups: BTreeMap<Vec<&String>, BTreeMap<&String, Vec<String>>> = BTreeMap::new();
    for rival in rivals {
        let patterns = groups.entry(Vec::from_iter(rival.keys())).or_default();
        for (name, value) in rival.iter() {
            patterns.entry(name).or_default().push(escape_pattern(value));
        }
    }

    let mut all = Vec::new();
    for patterns in groups.into_values() {
        let matchers = patterns.into_iter().map(|(name, values)| format!("{name}=~{}", quoted(&values.join("|"))));
        all.push(Vec::from_iter(matchers));
    }
    all
}

fn escape_pattern(value: &str) -> String {
    let mut pattern = String::new();
    for character in value.chars() {
        if r"\.+*?()|[]{}^$".contains(character) {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern
}

/// Adds up points by their steps. A point has the time of its step's end.
fn to_steps(points: Vec<(i64, f64)>, grid: FigureGrid) -> Vec<u64> {
    let mut steps = vec![0u64; ((grid.end_ms - grid.start_ms) / grid.step_ms) as usize];
    for (end_ms, sum) in points {
        if let Some(step) = steps.get_mut(((end_ms - 1 - grid.start_ms) / grid.step_ms) as usize) {
            *step = step.saturating_add(sum as u64);
        }
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rivals_with_the_same_label_names_share_their_matchers() {
        let six = RuleLabels::from([("project".into(), "six".into())]);
        let zope = RuleLabels::from([("project".into(), "zope.event".into())]);
        let wheels = RuleLabels::from([("kind".into(), "wheel".into())]);
        let matchers = list_rival_matchers(&[&six, &wheels, &zope]);
        assert_eq!(matchers, [[r#"kind=~"wheel""#], [r#"project=~"six|zope\\.event""#]]);
    }
}
