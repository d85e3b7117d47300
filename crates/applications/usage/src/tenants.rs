//! What tenants sent and stored on each day, at the operator's prices.
//!
//! The catalog counts the totals of tenants. `applications` divides them by `shares`, which come from the figures.

mod applications;
mod shares;

pub use applications::report_applications;

use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use crate::api::settings::UsagePrices;
use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use control::catalog::usage::{SignalUsage, TenantUsage};
use encoding::csv::csv_text;
use futures::{StreamExt, stream};
use integrity::usage_reports::{format_day, load_report, parse_day, today};
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use tenancy::{LimitTable, TenantRight};

const DAYS_PER_MONTH: i64 = 30;
const MAX_REPORT_DAYS: i64 = 366;
const MAX_CONCURRENT_READS: usize = 16;
const CSV_HEADER: &str = "day,tenant,log_lines,log_bytes,samples,series,stored_log_bytes,stored_metric_bytes,\
    log_retention_seconds,metric_retention_seconds,cost,currency,spans,span_bytes,stored_trace_bytes,\
    trace_retention_seconds\n";

#[derive(Deserialize)]
pub struct UsageParams {
    from: Option<String>,
    to: Option<String>,
    format: Option<String>,
}

#[derive(Serialize)]
struct UsageResponse<'a> {
    prices: &'a UsagePrices,
    rows: Vec<RowWithRetention>,
}

#[derive(Serialize)]
pub struct UsageRow {
    pub day: String,
    pub tenant: TenantId,
    #[serde(flatten)]
    pub usage: TenantUsage,
    pub cost: f64,
}

#[derive(Serialize)]
struct RowWithRetention {
    #[serde(flatten)]
    row: UsageRow,
    /// As they are now.
    log_retention_seconds: Option<u64>,
    metric_retention_seconds: Option<u64>,
    trace_retention_seconds: Option<u64>,
}

pub async fn report_usage(request: WebRequest, Query(params): Query<UsageParams>) -> Result<Response, WebError> {
    let backends = &request.backends;
    let grants = request.grants()?;
    let rows = read_rows(backends, params.days()?, |tenant| grants.allows(tenant, TenantRight::Read)).await?;
    let rows = rows.into_iter().map(|row| RowWithRetention::new(row, backends.gate.store.limits()));
    let prices = &backends.settings.prices;
    Ok(match params.is_csv() {
        true => csv_response(CSV_HEADER, rows.map(|row| row.format_csv(&prices.currency))),
        false => Json(UsageResponse { prices, rows: rows.collect() }).into_response(),
    })
}

impl UsageParams {
    fn is_csv(&self) -> bool {
        self.format.as_deref() == Some("csv")
    }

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

pub async fn read_rows(
    backends: &WebBackends,
    days: RangeInclusive<i64>,
    is_shown: impl Fn(&TenantId) -> bool,
) -> Result<Vec<UsageRow>, WebError> {
    let catalog = backends.querier.newest_catalog().await?;
    let mut rows = Vec::new();
    let mut reports = stream::iter(days)
        .map(|day| async move { (day, load_report(&backends.store, day).await) })
        .buffered(MAX_CONCURRENT_READS);
    while let Some((day, report)) = reports.next().await {
        let mut report = report?;
        catalog.update_usage(&mut report, day, today());
        report.retain(|tenant, _| is_shown(tenant));
        rows.extend(report.into_iter().map(|(tenant, usage)| {
            let cost = daily_cost(&usage, &backends.settings.prices);
            UsageRow { day: format_day(day), tenant, usage, cost }
        }));
    }
    Ok(rows)
}

fn daily_cost(usage: &TenantUsage, prices: &UsagePrices) -> f64 {
    let sent = usage.log_bytes as f64 / 1e9 * prices.log_gb
        + usage.samples as f64 / 1e6 * prices.million_samples
        + usage.get(Signal::Traces).raw_bytes as f64 / 1e9 * prices.span_gb;
    let stored_gb = usage.stored_bytes() as f64 / 1e9;
    let monthly = usage.series as f64 / 1e3 * prices.thousand_series_month + stored_gb * prices.stored_gb_month;
    sent + monthly / DAYS_PER_MONTH as f64
}

impl RowWithRetention {
    fn new(row: UsageRow, limits: &LimitTable) -> RowWithRetention {
        let retention = &limits.tenant_limits(&row.tenant).retention;
        let seconds = |signal| retention.period(signal).map(|kept| kept.as_secs()).filter(|kept| *kept > 0);
        let log_retention_seconds = seconds(Signal::Logs);
        let metric_retention_seconds = seconds(Signal::Metrics);
        let trace_retention_seconds = seconds(Signal::Traces);
        RowWithRetention { row, log_retention_seconds, metric_retention_seconds, trace_retention_seconds }
    }

    fn format_csv(&self, currency: &str) -> String {
        let UsageRow { day, tenant, usage, cost } = &self.row;
        let [logs, metrics, traces] =
            [self.log_retention_seconds, self.metric_retention_seconds, self.trace_retention_seconds]
                .map(|seconds| seconds.as_ref().map(u64::to_string).unwrap_or_default());
        let tenant = csv_text(tenant.as_str());
        let counts = format_counts(usage);
        format!("{day},{tenant},{counts},{logs},{metrics},{cost:.6},{currency},{},{traces}\n", format_spans(usage))
    }
}

fn format_counts(usage: &TenantUsage) -> String {
    let TenantUsage { log_lines, log_bytes, samples, series, stored_log_bytes, stored_metric_bytes, .. } = usage;
    format!("{log_lines},{log_bytes},{samples},{series},{stored_log_bytes},{stored_metric_bytes}")
}

/// These columns come last, so that the others keep their positions.
fn format_spans(usage: &TenantUsage) -> String {
    let SignalUsage { rows, raw_bytes, stored_bytes, .. } = usage.get(Signal::Traces);
    format!("{rows},{raw_bytes},{stored_bytes}")
}

fn csv_response(first_line: &str, lines: impl Iterator<Item = String>) -> Response {
    let headers = [(header::CONTENT_TYPE, "text/csv"), (header::CONTENT_DISPOSITION, "attachment; filename=usage.csv")];
    (headers, format!("{first_line}{}", lines.collect::<String>())).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_harmless_in_a_spreadsheet() {
        for (name, expected) in [("shop", "shop"), ("-a", "'-a"), ("=A(\"b\",1)", "\"'=A(\"\"b\"\",1)\"")] {
            assert_eq!(csv_text(name), expected);
        }
    }

    #[test]
    fn each_price_has_its_unit() {
        let gb = 1_000_000_000;
        let spans = SignalUsage { rows: 9, raw_bytes: 5 * gb, series: 0, stored_bytes: 30 * gb };
        let usage = TenantUsage {
            log_lines: 9,
            log_bytes: gb,
            samples: 2_000_000,
            series: 90_000,
            stored_log_bytes: 100 * gb,
            stored_metric_bytes: 20 * gb,
            later_signals: [(Signal::Traces, spans)].into(),
        };
        let prices = UsagePrices {
            log_gb: 1000.0,
            million_samples: 100.0,
            span_gb: 10_000.0,
            thousand_series_month: 10.0,
            stored_gb_month: 1.0,
            ..UsagePrices::default()
        };
        assert_eq!(daily_cost(&usage, &prices), 51_235.0);
    }
}
