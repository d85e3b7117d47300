//! What the editor offers of a tenant, so that nobody types a query.

use super::PageSources;
use crate::definition::{PanelUnit, SHOWN_DAYS};
use crate::error::PageError;
use control::catalog::counts::CountOutput;
use counts::figures::{DAY_MS, FigureQuery, FigureStep, ResourceKind};
use logql::LogqlExpr;
use logql::ast::{MetricExpr, RangeOp};
use model::clock::unix_millis;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

#[derive(Default, Serialize)]
pub struct TenantChoices {
    applications: BTreeSet<String>,
    /// By the name of the metric.
    counts: BTreeMap<String, CountChoice>,
    /// Whether a page could show its capacity.
    has_hosts: bool,
}

#[derive(Default, Serialize)]
struct CountChoice {
    labels: BTreeSet<String>,
    unit: PanelUnit,
}

impl PageSources {
    pub(crate) async fn list_choices(&self, admitted: &TenantAccess<ReadAccess>) -> Result<TenantChoices, PageError> {
        let PageSources { querier, services, judge, .. } = self;
        let now_ms = unix_millis();
        let mut choices = TenantChoices::default();

        let mut statuses = judge.read_stored_statuses(admitted, now_ms / 1000).await?;
        if statuses.is_empty() {
            statuses = judge.judge_applications(admitted, now_ms / 1000).await?;
        }
        choices.applications.extend(statuses.into_iter().map(|status| status.name));
        let query = FigureQuery::new(now_ms - SHOWN_DAYS * DAY_MS, now_ms, FigureStep::Whole);
        match services.read_figures(admitted, &query).await {
            Ok(figures) => choices.applications.extend(figures.applications.into_keys()),
            Err(error) if choices.applications.is_empty() => return Err(error.into()),
            // The running applications can still be chosen, and the preview shows this error.
            Err(_) => {}
        }

        if let Ok(resources) = services.counts.read_resources(admitted, &query).await {
            choices.has_hosts = resources.steps.by_key.keys().any(|key| key.kind == ResourceKind::Host);
        }

        let tenant = admitted.tenant();
        let kept = querier.newest_catalog().await?.tenant_counts(tenant).cloned().unwrap_or_default();
        for rule in kept.rules.values() {
            for output in &rule.outputs {
                let choice = choices.counts.entry(output.record.clone()).or_default();
                if !choice.add_output(output) {
                    let stored = querier.list_metric_labels(admitted, &output.record, now_ms - 2 * DAY_MS).await?;
                    choice.labels.extend(stored);
                }
                choice.labels.retain(|label| !label.starts_with("__"));
            }
        }
        Ok(choices)
    }
}

impl CountChoice {
    /// Returns whether the expression names all of its labels.
    fn add_output(&mut self, output: &CountOutput) -> bool {
        self.labels.extend(output.labels.keys().cloned());
        let Ok(LogqlExpr::Metric(expr)) = logql::parse_stored(&output.expr) else { return false };
        if expr.first_range().is_some_and(|range| range.op == RangeOp::Bytes) {
            self.unit = PanelUnit::Bytes;
        }

        let MetricExpr::Aggregation(sum) = &expr else { return false };
        let Some(grouping) = &sum.grouping else { return true };
        if !grouping.without {
            self.labels.extend(grouping.labels.clone());
        }
        !grouping.without
    }
}
