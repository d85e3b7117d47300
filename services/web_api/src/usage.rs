//! What tenants sent and stored on each day, at the operator's prices.

use crate::error::WebError;
use crate::request::WebRequest;
use crate::settings::UsagePrices;
use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use catalog::usage::TenantUsage;
use futures::{StreamExt, stream};
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use tenancy::TenantRight;
use usage_reports::{format_day, load_report, parse_day, today};

const DAYS_PER_MONTH: i64 = 30;
const MAX_REPORT_DAYS: i64 = 366;
const MAX_CONCURRENT_READS: usize = 16;
const CSV_HEADER: &str = "day,tenant,log_lines,log_bytes,samples,series,stored_log_bytes,stored_metric_bytes,\
    log_retention_seconds,metric_retention_seconds,cost,currency\n";

#[derive(Deserialize)]
pub struct UsageParams {
    from: Option<String>,
    to: Option<String>,
    format: Option<String>,
}

#[derive(Serialize)]
struct UsageResponse<'a> {
    prices: &'a UsagePrices,
    rows: Vec<UsageRow>,
}

#[derive(Serialize)]
struct UsageRow {
    day: String,
    tenant: TenantId,
    #[serde(flatten)]
    usage: TenantUsage,
    /// As they are now.
    log_retention_seconds: Option<u64>,
    metric_retention_seconds: Option<u64>,
    cost: f64,
}

pub async fn report_usage(request: WebRequest, Query(params): Query<UsageParams>) -> Result<Response, WebError> {
    let rows = read_rows(&request, params.days()?).await?;
    let prices = &request.backends.settings.prices;
    if params.format.as_deref() != Some("csv") {
        return Ok(Json(UsageResponse { prices, rows }).into_response());
    }
    let lines: String = rows.iter().map(|row| row.format_csv(&prices.currency)).collect();
    let headers = [(header::CONTENT_TYPE, "text/csv"), (header::CONTENT_DISPOSITION, "attachment; filename=usage.csv")];
    Ok((headers, format!("{CSV_HEADER}{lines}")).into_response())
}

impl UsageParams {
    fn days(&self) -> Result<RangeInclusive<i64>, WebError> {
        let parse = |text: &String| {
            parse_day(text).ok_or_else(|| WebError::Invalid(format!("{text:?} is not a day such as 2026-03-01")))
        };
        let last = self.to.as_ref().map_or(Ok(today()), parse)?;
        let first = self.from.as_ref().map_or(Ok(last + 1 - DAYS_PER_MONTH), parse)?;
        match last - first {
            0..MAX_REPORT_DAYS => Ok(first..=last.min(today())),
            _ => Err(WebError::Invalid(format!("from and to must span 1 to {MAX_REPORT_DAYS} days"))),
        }
    }
}

async fn read_rows(
    WebRequest { backends, caller, .. }: &WebRequest,
    days: RangeInclusive<i64>,
) -> Result<Vec<UsageRow>, WebError> {
    let catalog = backends.querier.newest_catalog().await?;
    let mut rows = Vec::new();
    let mut reports = stream::iter(days)
        .map(|day| async move { (day, load_report(&backends.store, day).await) })
        .buffered(MAX_CONCURRENT_READS);
    while let Some((day, report)) = reports.next().await {
        let mut report = report?;
        catalog.update_usage(&mut report, day, today());
        report.retain(|tenant, _| caller.has_right(tenant, TenantRight::Read));
        rows.extend(report.into_iter().map(|(tenant, usage)| {
            let retention = &backends.gate.store.limits().tenant_limits(&tenant).retention;
            let [log_retention_seconds, metric_retention_seconds] = [Signal::Logs, Signal::Metrics]
                .map(|signal| retention.period(signal).map(|kept| kept.as_secs()).filter(|kept| *kept > 0));
            let cost = daily_cost(&usage, &backends.settings.prices);
            UsageRow { day: format_day(day), tenant, usage, log_retention_seconds, metric_retention_seconds, cost }
        }));
    }
    Ok(rows)
}

fn daily_cost(usage: &TenantUsage, prices: &UsagePrices) -> f64 {
    let sent = usage.log_bytes as f64 / 1e9 * prices.log_gb + usage.samples as f64 / 1e6 * prices.million_samples;
    let stored_gb = usage.stored_bytes() as f64 / 1e9;
    let monthly = usage.series as f64 / 1e3 * prices.thousand_series_month + stored_gb * prices.stored_gb_month;
    sent + monthly / DAYS_PER_MONTH as f64
}

impl UsageRow {
    fn format_csv(&self, currency: &str) -> String {
        let UsageRow { day, tenant, usage, cost, .. } = self;
        let counts = [
            usage.log_lines,
            usage.log_bytes,
            usage.samples,
            usage.series,
            usage.stored_log_bytes,
            usage.stored_metric_bytes,
        ];
        let numbers = counts.map(Some).into_iter().chain([self.log_retention_seconds, self.metric_retention_seconds]);
        let numbers: Vec<String> =
            numbers.map(|number| number.as_ref().map(u64::to_string).unwrap_or_default()).collect();
        // Spreadsheets would take the name for a formula.
        let quote = if tenant.as_str().starts_with('-') { "'" } else { "" };
        format!("{day},{quote}{tenant},{},{cost:.6},{currency}\n", numbers.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_price_has_its_unit() {
        let gb = 1_000_000_000;
        let usage = TenantUsage {
            log_lines: 9,
            log_bytes: gb,
            samples: 2_000_000,
            series: 90_000,
            stored_log_bytes: 100 * gb,
            stored_metric_bytes: 20 * gb,
            ..TenantUsage::default()
        };
        let prices = UsagePrices {
            log_gb: 1000.0,
            million_samples: 100.0,
            thousand_series_month: 10.0,
            stored_gb_month: 1.0,
            ..UsagePrices::default()
        };
        assert_eq!(daily_cost(&usage, &prices), 1234.0);
    }
}
