//! The totals of tenants on each day.

use crate::error::UsageError;
use crate::prices::{UsagePrices, daily_cost};
use crate::unflushed::add_unflushed;
use control::catalog::Catalog;
use control::catalog::usage::{SignalUsage, TenantUsage};
use counts::figures::DAY_MS;
use documents::was_deleted_since;
use encoding::csv::csv_text;
use futures::{StreamExt, stream};
use integrity::usage_reports::{format_day, load_report, today};
use model::{Signal, TenantId};
use objects::{ObjectStorage, ObjectStorageError};
use querier::UnflushedUsage;
use serde::Serialize;
use std::ops::RangeInclusive;
use tenancy::{AccessGrants, LimitTable, TenantRight};

pub const MAX_CONCURRENT_READS: usize = 16;
const CSV_HEADER: &str = "day,tenant,log_lines,log_bytes,samples,series,stored_log_bytes,stored_metric_bytes,\
    log_retention_seconds,metric_retention_seconds,cost,currency,spans,span_bytes,stored_trace_bytes,\
    trace_retention_seconds\n";

/// Another team may get the name of a deleted tenant, so the days up to a deletion are not for everyone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum UsageViewer {
    /// May read all tenants, and sees these days.
    Operator,
    Team,
}

impl UsageViewer {
    pub fn of(grants: &AccessGrants) -> UsageViewer {
        if grants.allows_everywhere(TenantRight::Read) { UsageViewer::Operator } else { UsageViewer::Team }
    }
}

#[derive(Serialize)]
pub struct UsageByTenant<'a> {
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

/// Like [`counts::figures::parse_days`], but leaves out the future.
pub fn select_days(from: Option<&str>, to: Option<&str>, today: i64) -> Result<RangeInclusive<i64>, UsageError> {
    let days = counts::figures::parse_days(from, to, today)?;
    Ok(*days.start()..=today.min(*days.end()))
}

/// Returns a row for each day and shown tenant with flushed usage, in that order. `catalog` should be the newest.
pub async fn read_rows(
    catalog: &Catalog,
    store: &ObjectStorage,
    prices: &UsagePrices,
    days: RangeInclusive<i64>,
    viewer: UsageViewer,
    is_shown: impl Fn(&TenantId) -> bool,
) -> Result<Vec<UsageRow>, ObjectStorageError> {
    read_days(catalog, None, store, prices, days, viewer, is_shown).await
}

/// Like [`read_rows`], but with the rows of heads, and without the copies in unchecked segments.
pub async fn read_current_rows(
    unflushed: &UnflushedUsage,
    store: &ObjectStorage,
    prices: &UsagePrices,
    days: RangeInclusive<i64>,
    viewer: UsageViewer,
    is_shown: impl Fn(&TenantId) -> bool,
) -> Result<Vec<UsageRow>, ObjectStorageError> {
    read_days(&unflushed.catalog, Some(unflushed), store, prices, days, viewer, is_shown).await
}

async fn read_days(
    catalog: &Catalog,
    unflushed: Option<&UnflushedUsage>,
    store: &ObjectStorage,
    prices: &UsagePrices,
    days: RangeInclusive<i64>,
    viewer: UsageViewer,
    is_shown: impl Fn(&TenantId) -> bool,
) -> Result<Vec<UsageRow>, ObjectStorageError> {
    let mut rows = Vec::new();
    let mut reports = stream::iter(days)
        .map(|day| async move { (day, load_report(store, day).await) })
        .buffered(MAX_CONCURRENT_READS);
    while let Some((day, report)) = reports.next().await {
        let mut report = report?;
        catalog.update_usage(&mut report, day, today());
        if let Some(unflushed) = unflushed {
            add_unflushed(&mut report, unflushed, day);
        }
        report.retain(|tenant, _| is_shown(tenant));
        if viewer == UsageViewer::Team {
            report.retain(|tenant, _| !was_deleted_since(catalog, tenant, day * DAY_MS));
        }
        for (tenant, mut usage) in report {
            // They are no part of the API.
            usage.duplicates.clear();
            let cost = daily_cost(&usage, prices);
            rows.push(UsageRow { day: format_day(day), tenant, usage, cost });
        }
    }
    Ok(rows)
}

impl<'a> UsageByTenant<'a> {
    pub fn new(rows: Vec<UsageRow>, prices: &'a UsagePrices, limits: &LimitTable) -> UsageByTenant<'a> {
        UsageByTenant { prices, rows: rows.into_iter().map(|row| RowWithRetention::new(row, limits)).collect() }
    }

    pub fn format_csv(&self) -> String {
        let mut csv = CSV_HEADER.to_owned();
        csv.extend(self.rows.iter().map(|row| row.format_csv(&self.prices.currency)));
        csv
    }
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

pub fn format_counts(usage: &TenantUsage) -> String {
    let TenantUsage { log_lines, log_bytes, samples, series, stored_log_bytes, stored_metric_bytes, .. } = usage;
    format!("{log_lines},{log_bytes},{samples},{series},{stored_log_bytes},{stored_metric_bytes}")
}

/// These columns come last, so that the others keep their positions.
pub fn format_spans(usage: &TenantUsage) -> String {
    let SignalUsage { rows, raw_bytes, stored_bytes, .. } = usage.get(Signal::Traces);
    format!("{rows},{raw_bytes},{stored_bytes}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use object_store::memory::InMemory;
    use std::sync::Arc;
    use std::time::Duration;

    #[test]
    fn names_are_harmless_in_a_spreadsheet() {
        for (name, expected) in [("shop", "shop"), ("-a", "'-a"), ("=A(\"b\",1)", "\"'=A(\"\"b\"\",1)\"")] {
            assert_eq!(csv_text(name), expected);
        }
    }

    #[test]
    fn days_end_with_today_and_span_at_most_a_year() {
        for (from, to, expected) in [
            (None, None, Some(371..=400)),
            (None, Some("1970-01-31"), Some(1..=30)),
            (Some("1970-01-02"), Some("1970-01-02"), Some(1..=1)),
            (Some("1970-01-01"), Some("1971-01-01"), Some(0..=365)),
            (Some("1971-01-01"), Some("1971-12-31"), Some(365..=400)),
            (Some("1970-01-01"), Some("1971-01-02"), None),
            (Some("1970-01-02"), Some("1970-01-01"), None),
            (Some("yesterday"), None, None),
        ] {
            assert_eq!(select_days(from, to, 400).ok(), expected, "{from:?} {to:?}");
        }
    }

    #[tokio::test]
    async fn rows_have_the_shown_tenants_of_each_day_with_their_cost() {
        let store = ObjectStorage::from_client(Arc::new(InMemory::new()), None, Duration::from_mins(1));
        for (day, gb) in [(1, 1), (3, 2), (4, 3)] {
            let usage = TenantUsage { log_bytes: gb * 1_000_000_000, ..TenantUsage::default() };
            let report = serde_json::json!({"ouro": usage, "other": usage}).to_string();
            store.put(&format!("usage/{}.json", format_day(day)), report.into()).await.expect("stored");
        }

        let prices = UsagePrices { log_gb: 0.5, ..UsagePrices::default() };
        let rows = read_rows(&Catalog::default(), &store, &prices, 0..=3, UsageViewer::Team, |tenant| {
            *tenant == TenantId::ouro()
        })
        .await;
        let rows = rows.expect("read");
        let costs = Vec::from_iter(rows.iter().map(|row| (row.day.as_str(), row.cost)));
        assert_eq!(costs, [("1970-01-02", 0.5), ("1970-01-04", 1.0)]);
    }
}
