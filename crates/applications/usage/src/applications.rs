//! The usage of one tenant on each day, divided among its applications.

use crate::error::UsageError;
use crate::prices::{UsagePrices, daily_cost};
use crate::shares::{DAY_SECONDS, DayShares, TenantShares};
use crate::tenants::{MAX_CONCURRENT_READS, UsageRow, UsageViewer, format_counts, format_spans, read_current_rows};
use crate::unflushed::read_unflushed;
use control::catalog::usage::TenantUsage;
use counts::CountKeeper;
use counts::figures::{DAY_MS, FigureQuery, FigureStep, HOUR_MS, TenantFigures};
use encoding::csv::csv_text;
use futures::{StreamExt, TryStreamExt, stream};
use integrity::usage_reports::{format_day, parse_day};
use model::clock::unix_millis;
use model::{QueryMemory, TenantId};
use querier::UsageTenants;
use serde::Serialize;
use std::ops::RangeInclusive;
use tenancy::{ReadAccess, TenantAccess};

const CSV_HEADER: &str = "day,tenant,application,log_lines,log_bytes,samples,series,stored_log_bytes,\
    stored_metric_bytes,cost,currency,spans,span_bytes,stored_trace_bytes\n";

/// What an application takes for each day: its share, its row, and its text in the answer.
const ROW_BYTES: u64 = 1024;
/// Rows usually wait for less than this, until they are flushed and counted.
const MAX_COUNTING_DELAY_MS: i64 = 2 * HOUR_MS;

#[derive(Serialize)]
pub struct UsageByApplication<'a> {
    prices: &'a UsagePrices,
    rows: Vec<ApplicationRow>,
    pub warnings: Vec<String>,
}

#[derive(Serialize)]
struct ApplicationRow {
    day: String,
    tenant: TenantId,
    /// `None` for the remainder.
    application: Option<String>,
    #[serde(flatten)]
    usage: TenantUsage,
    cost: f64,
}

/// The rows are charged to `memory`. Figures that cannot be read are a warning.
pub async fn read_applications<'a>(
    counts: &CountKeeper,
    admitted: &TenantAccess<ReadAccess>,
    prices: &'a UsagePrices,
    days: RangeInclusive<i64>,
    accepts_partial: Option<bool>,
    memory: &QueryMemory,
) -> Result<UsageByApplication<'a>, UsageError> {
    let tenant = admitted.tenant();
    let is_shown = |other: &TenantId| other == tenant;
    let shown = UsageTenants::Listed([tenant.clone()].into());
    let unflushed = read_unflushed(&counts.querier, &days, accepts_partial, &shown).await?;
    // The names of applications end with their tenant, also for the operator.
    let totals = read_current_rows(&unflushed, &counts.store, prices, days, UsageViewer::Team, is_shown).await?;

    let load_shares = |total: UsageRow| async move {
        let day = parse_day(&total.day).unwrap_or_default();
        let shares: TenantShares =
            DayShares::load(&counts.store, day).await?.tenants.remove(tenant).unwrap_or_default();
        memory.charge(shares.applications.len() as u64 * ROW_BYTES)?;
        Ok::<_, UsageError>((day, total, shares))
    };
    // All reads end before the first query begins, which would stall them.
    let days: Vec<_> = stream::iter(totals).map(load_shares).buffered(MAX_CONCURRENT_READS).try_collect().await?;
    let [first_day, last_day] = [days.first(), days.last()].map(|own| own.map_or(0, |(day, ..)| *day));
    let query = FigureQuery::new(first_day * DAY_MS, (last_day + 1) * DAY_MS, FigureStep::Day);
    let read = counts.read_figures_with_unnamed(admitted, &query).await;
    let mut warnings = match &read {
        Ok(figures) => list_warnings(figures, unix_millis()),
        Err(error) => vec![format_warning(query.start_ms, query.end_ms, &error.to_string())],
    };
    warnings.extend(unflushed.warnings);
    let figures = read.unwrap_or_default();

    let now = unix_millis() / 1000 + 1;
    let mut rows = Vec::new();
    for (day, total, estimated) in days {
        let elapsed_seconds = (now - day * DAY_SECONDS).min(DAY_SECONDS);
        let shares =
            TenantShares::from_figures(&figures, (day - first_day) as usize, elapsed_seconds).completed_by(estimated);
        memory.charge(shares.applications.len() as u64 * ROW_BYTES)?;
        rows.extend(shares.divide(&total.usage, elapsed_seconds).into_iter().map(|(application, usage)| {
            let cost = daily_cost(&usage, prices);
            ApplicationRow { day: total.day.clone(), tenant: tenant.clone(), application, usage, cost }
        }));
    }

    if !counts.options.keeps_figures {
        warnings.push("services are not measured (web.usage_by_application)".into());
    }
    Ok(UsageByApplication { prices, rows, warnings })
}

impl UsageByApplication<'_> {
    pub fn format_csv(&self) -> String {
        let mut csv = CSV_HEADER.to_owned();
        csv.extend(self.rows.iter().map(|row| row.format_csv(&self.prices.currency)));
        csv
    }
}

fn list_warnings(figures: &TenantFigures, now_ms: i64) -> Vec<String> {
    let mut warnings = Vec::new();
    for range in &figures.incomplete {
        warnings.push(format_warning(range.start_ms, range.end_ms, "some rows could not be counted"));
    }
    if let Some(until_ms) = figures.counted_until_ms
        && until_ms < figures.end_ms.min(now_ms - MAX_COUNTING_DELAY_MS)
    {
        warnings.push(format_warning(until_ms.max(figures.start_ms), figures.end_ms, "some rows are not counted yet"));
    }
    warnings.dedup();
    warnings
}

fn format_warning(start_ms: i64, end_ms: i64, reason: &str) -> String {
    let [first, last] = [start_ms, end_ms - 1].map(|time_ms| format_day(time_ms / DAY_MS));
    let days = if first == last { first } else { format!("{first} to {last}") };
    format!("{days} is not fully attributed: {reason}")
}

impl ApplicationRow {
    fn format_csv(&self, currency: &str) -> String {
        let ApplicationRow { day, tenant, application, usage, cost } = self;
        let tenant = csv_text(tenant.as_str());
        let application = csv_text(application.as_deref().unwrap_or_default());
        format!("{day},{tenant},{application},{},{cost:.6},{currency},{}\n", format_counts(usage), format_spans(usage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unusual_delay_is_a_warning() {
        let figures = TenantFigures { end_ms: 2 * DAY_MS, counted_until_ms: Some(DAY_MS), ..TenantFigures::default() };
        assert!(list_warnings(&figures, DAY_MS + HOUR_MS).is_empty());
        assert_eq!(
            list_warnings(&figures, 2 * DAY_MS),
            ["1970-01-02 is not fully attributed: some rows are not counted yet"]
        );
    }
}
