//! What the editor offers of a tenant, so that nobody types a query.

use super::definition::{PanelUnit, SHOWN_DAYS};
use super::panels::{items, query_metrics};
use super::publisher::PublishedPages;
use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use axum::{Extension, Json, Router};
use control::catalog::counts::CountOutput;
use counts::figures::{DAY_MS, FigureQuery, FigureStep};
use logql::LogqlExpr;
use logql::ast::{MetricExpr, RangeOp};
use model::TenantId;
use model::clock::unix_millis;
use model::quoting::quoted;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default, Serialize)]
pub struct TenantChoices {
    applications: BTreeSet<String>,
    /// By the name of the metric.
    counts: BTreeMap<String, CountChoice>,
}

#[derive(Default, Serialize)]
struct CountChoice {
    labels: BTreeSet<String>,
    unit: PanelUnit,
}

pub async fn list_choices(
    request: WebRequest,
    pages: Extension<PublishedPages>,
) -> Result<Json<TenantChoices>, WebError> {
    let admitted = request.admit_one_read("applications")?;
    let WebBackends { querier, counts, .. } = &*request.backends;
    let now_ms = unix_millis();
    let mut choices = TenantChoices::default();

    let mut statuses = querier.read_stored_statuses(&admitted, now_ms / 1000).await?;
    if statuses.is_empty() {
        statuses = querier.judge_applications(&admitted, Vec::new(), now_ms / 1000).await?;
    }
    choices.applications.extend(statuses.into_iter().map(|status| status.name));
    let query = FigureQuery::new(now_ms - SHOWN_DAYS * DAY_MS, now_ms, FigureStep::Whole);
    match counts.read_figures(&admitted, &query).await {
        Ok(figures) => choices.applications.extend(figures.applications.into_keys()),
        Err(error) if choices.applications.is_empty() => return Err(error.into()),
        // The running applications can still be chosen, and the preview shows this error.
        Err(_) => {}
    }

    let tenant = admitted.tenant();
    let routes = &pages.sources(&request.backends).query_routes;
    let kept = querier.newest_catalog().await?.tenant_counts(tenant).cloned().unwrap_or_default();
    for rule in kept.rules.values() {
        for output in &rule.outputs {
            let choice = choices.counts.entry(output.record.clone()).or_default();
            if !choice.add_output(output) {
                choice.labels.extend(list_stored_labels(routes, tenant, &output.record).await?);
            }
            choice.labels.retain(|label| !label.starts_with("__"));
        }
    }
    Ok(Json(choices))
}

impl CountChoice {
    /// Returns whether the expression names all of its labels.
    fn add_output(&mut self, output: &CountOutput) -> bool {
        self.labels.extend(output.labels.keys().cloned());
        let Ok(LogqlExpr::Metric(expr)) = logql::parse(&output.expr) else { return false };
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

async fn list_stored_labels(routes: &Router, tenant: &TenantId, metric: &str) -> Result<Vec<String>, WebError> {
    let selector = format!("{{__name__={}}}", quoted(metric));
    let selector = model::percent::encode(selector);
    let start = (unix_millis() - 2 * DAY_MS) / 1000;
    let answer = query_metrics(routes, tenant, &format!("labels?start={start}&match%5B%5D={selector}")).await?;
    Ok(items(&answer["data"]).iter().filter_map(|name| Some(name.as_str()?.to_owned())).collect())
}
