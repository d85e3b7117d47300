//! The objects `usage/2026-03-01.json`, which outlast the rows that they count. Days are numbered from 1970, in UTC.

use control::catalog::Catalog;
use control::catalog::usage::{DAY_MS, DayUsage};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::CompactCollect;
use objects::{ObjectStorage, ObjectStorageError};
use std::collections::BTreeSet;

pub fn format_day(day: i64) -> String {
    Timestamp::from_millisecond(day.saturating_mul(DAY_MS)).unwrap_or_default().strftime("%F").to_string()
}

pub fn parse_day(text: &str) -> Option<i64> {
    Some(format!("{text}T00:00Z").parse::<Timestamp>().ok()?.as_millisecond().div_euclid(DAY_MS))
}

pub fn today() -> i64 {
    Timestamp::now().as_millisecond().div_euclid(DAY_MS)
}

fn report_name(day: i64) -> String {
    format!("usage/{}.json", format_day(day))
}

/// A day without a report is empty.
pub fn load_report(store: &ObjectStorage, day: i64) -> BoxFuture<'_, Result<DayUsage, ObjectStorageError>> {
    Box::pin(async move {
        let name = report_name(day);
        let Some(json) = store.get_if_exists(&name).await? else { return Ok(DayUsage::new()) };
        serde_json::from_slice(&json).map_err(|error| ObjectStorageError::Failed {
            operation: "decode",
            name,
            why: error.to_string(),
        })
    })
}

/// Writes the reports of recent days that differ from the catalog.
pub async fn save_reports(store: &ObjectStorage, catalog: &Catalog, today: i64) -> Result<(), ObjectStorageError> {
    for day in catalog.recent_usage_days().chain([today]).compact_collect::<BTreeSet<_>>() {
        let saved = load_report(store, day).await?;
        let mut report = saved.clone();
        catalog.update_usage(&mut report, day, today);
        if report != saved {
            store.put(&report_name(day), serde_json::to_vec(&report).unwrap_or_default().into()).await?;
        }
    }
    Ok(())
}
