//! Reads the panels of a page from the samples of exact rules.

use super::definition::{ChosenPanel, MAX_NAME_CHARS, SHOWN_DAYS, TopValues};
use crate::api::error::WebError;
use crate::html::format::DAY_SECONDS;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use control::catalog::Catalog;
use control::catalog::counts::CountProgress;
use model::quoting::quoted;
use model::{TenantId, percent};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use tenancy::TENANT_HEADER;
use tower::ServiceExt;

const MAX_ANSWER_BYTES: usize = 1 << 20;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PanelReading {
    /// The end of the period, in Unix seconds.
    pub end: i64,
    /// The greatest first.
    pub top: Vec<(String, f64)>,
    /// By the day since 1970.
    pub days: BTreeMap<i64, f64>,
    pub is_incomplete: bool,
}

impl ChosenPanel {
    /// Returns PromQL.
    pub fn query(&self) -> String {
        let metric = quoted(&self.metric);
        let Some(TopValues { label, days, limit }) = &self.top else {
            return format!("sum(sum_over_time({{__name__={metric}}}[1d]))");
        };
        let label = quoted(label);
        format!(r#"topk({limit}, sum by ({label}) (sum_over_time({{__name__={metric}, {label}!=""}}[{days}d])))"#)
    }

    pub fn find_count<'a>(&self, catalog: &'a Catalog) -> Option<&'a CountProgress> {
        let mut counts = catalog.tenant_counts(&self.tenant)?.progress.values();
        counts.find(|count| count.definition.outputs.iter().any(|output| output.record == self.metric))
    }
}

pub async fn read_panel(
    routes: &Router,
    catalog: &Catalog,
    panel: &ChosenPanel,
    now: i64,
) -> Result<PanelReading, WebError> {
    let count = panel.find_count(catalog);
    let (start, end) =
        choose_period(panel, count.map_or(DAY_SECONDS, |count| count.definition.interval_ms / 1000), now);
    let query = percent::encode(panel.query());
    let path = match panel.top {
        Some(_) => format!("query?time={end}&query={query}"),
        None => format!("query_range?start={}&end={end}&step={DAY_SECONDS}&query={query}", start + DAY_SECONDS),
    };
    let mut answer = query_metrics(routes, &panel.tenant, &path).await?;
    // An answer that is empty because rows are unreadable must not replace the last good one.
    if items(&answer["data"]["result"]).is_empty() && !items(&answer["warnings"]).is_empty() {
        answer = query_metrics(routes, &panel.tenant, &format!("{path}&partial_response=false")).await?;
    }

    let mut reading =
        PanelReading { end, is_incomplete: !items(&answer["warnings"]).is_empty(), ..PanelReading::default() };
    if let Some(count) = count {
        reading.is_incomplete |= count.error.is_some();
    }

    for series in items(&answer["data"]["result"]) {
        if let Some(top) = &panel.top
            && let Some(name) = series["metric"][&top.label].as_str()
            && let Some((_, value)) = parse_sample(&series["value"])
        {
            reading.top.push((name.chars().take(MAX_NAME_CHARS).collect(), value));
        }
        // The sample at midnight has the day before it.
        for (time, value) in items(&series["values"]).iter().filter_map(parse_sample) {
            reading.days.insert(time / DAY_SECONDS - 1, value);
        }
    }
    reading.top.sort_by(|a, b| b.1.total_cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    Ok(reading)
}

/// A ranking includes the open interval, unless that is a day: a day that has just begun would rank almost nothing.
pub fn choose_period(panel: &ChosenPanel, interval_seconds: i64, now: i64) -> (i64, i64) {
    let midnight = now - now % DAY_SECONDS;
    let (days, end) = match &panel.top {
        None => (SHOWN_DAYS, midnight + DAY_SECONDS),
        Some(top) if (1..DAY_SECONDS).contains(&interval_seconds) => {
            (top.days, now - now % interval_seconds + interval_seconds)
        }
        Some(top) => (top.days, midnight),
    };
    (end - days * DAY_SECONDS, end)
}

/// Calls Prometheus's API, under the tenant's limits.
pub async fn query_metrics(routes: &Router, tenant: &TenantId, path: &str) -> Result<Value, WebError> {
    let request = Request::get(format!("/prometheus/api/v1/{path}")).header(TENANT_HEADER, tenant.as_str());
    let request = request.body(Body::empty()).map_err(|error| WebError::Invalid(error.to_string()))?;

    // In a task of its own. Inside of a handler, it could be given the thread that this handler needs to poll it.
    let call = routes.clone().oneshot(request);
    let task = tokio::spawn(async move {
        let Ok(response) = call.await;
        to_bytes(response.into_body(), MAX_ANSWER_BYTES).await
    });
    let body = task.await.map_err(|_| WebError::Stopping)?;

    let answer: Value = serde_json::from_slice(&body.map_err(|error| WebError::Invalid(error.to_string()))?)?;
    if answer["status"] != "success" {
        return Err(WebError::Invalid(answer["error"].as_str().unwrap_or("the query failed").into()));
    }
    Ok(answer)
}

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn parse_sample(sample: &Value) -> Option<(i64, f64)> {
    let value: f64 = sample[1].as_str()?.parse().ok()?;
    if !value.is_finite() {
        return None;
    }
    Some((sample[0].as_f64()? as i64, value))
}
