//! Reads the samples of an exact rule as requests. They have no status, so only a probe gives an availability.

use crate::ServiceDirectory;
use crate::declaration::RequestChoice;
use crate::error::ServiceError;
use control::catalog::counts::{IncompleteCause, IncompleteRange};
use counts::figures::{FigureGrid, HOUR_MS, RequestSource, SelectedHours, TenantFigures};
use model::{Matcher, TenantId};
use querier::DirectQuery;
use std::collections::BTreeMap;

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

    async fn sum_rule(
        &self,
        tenant: &TenantId,
        metric: &str,
        labels: &BTreeMap<String, String>,
        grid: FigureGrid,
        figures: &mut TenantFigures,
    ) -> Result<Vec<(i64, f64)>, ServiceError> {
        // Any other metric may be a counter, or may have been pushed.
        let Some(limits) = self.counts.read_rule_limits(tenant, metric, grid).await? else { return Ok(Vec::new()) };
        figures.add_limits_of(&limits);
        let pairs = [("__name__", metric)].into_iter().chain(labels.iter().map(|(name, value)| (&**name, &**value)));
        let matchers = Vec::from_iter(pairs.map(|(name, value)| Matcher::equal(name, value).to_string()));
        let FigureGrid { start_ms, end_ms, step_ms, .. } = grid;
        let text = format!("sum(sum_over_time({{{}}}[{}h]))", matchers.join(", "), step_ms / HOUR_MS);

        let query = DirectQuery { only_counted: true, ..DirectQuery::range(text, start_ms + step_ms, end_ms, step_ms) };
        let answer = self.counts.querier.query_metrics(&self.admit(tenant)?.for_own_reads(), &query).await;
        let answer = answer.map_err(|error| ServiceError::of_source(tenant, &error))?;
        // The count explains its own warnings. Others are about objects that cannot be read.
        if !answer.warnings.is_empty() && limits.incomplete.is_empty() {
            figures.incomplete.push(IncompleteRange { start_ms, end_ms, cause: IncompleteCause::Unreadable });
        }
        let points = answer.series.into_iter().flat_map(|series| series.points);
        Ok(points.filter(|(_, sum)| sum.is_finite() && *sum > 0.0).collect())
    }
}
