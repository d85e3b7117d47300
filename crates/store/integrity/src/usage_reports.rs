//! The objects `usage/2026-03-01.json`, which outlast the rows that they count. Days are numbered from 1970, in UTC.

use control::catalog::Catalog;
use control::catalog::usage::{DAY_MS, DayUsage};
use futures::future::BoxFuture;
use jiff::Timestamp;
use objects::{ObjectStorage, ObjectStorageError};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Readers add what the catalog knows of recent days, so a report need not be current. This bounds the writes of a key.
const MIN_SAVE_INTERVAL: Duration = Duration::from_hours(1);

/// Decides when the reports are saved: once a day at least, and at most hourly within a day.
#[derive(Default)]
pub struct UsageReportSchedule(Option<SavedReports>);

struct SavedReports {
    catalog_version: u64,
    day: i64,
    at: Instant,
}

impl UsageReportSchedule {
    pub fn is_due(&self, catalog_version: u64, today: i64) -> bool {
        let Some(saved) = &self.0 else { return catalog_version > 0 };
        saved.day != today || (saved.catalog_version != catalog_version && saved.at.elapsed() >= MIN_SAVE_INTERVAL)
    }

    pub fn record_save(&mut self, catalog_version: u64, today: i64) {
        self.0 = Some(SavedReports { catalog_version, day: today, at: Instant::now() });
    }
}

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
    for day in catalog.recent_usage_days().chain([today]).collect::<BTreeSet<_>>() {
        let saved = load_report(store, day).await?;
        let mut report = saved.clone();
        catalog.update_usage(&mut report, day, today);
        if report != saved {
            store.put(&report_name(day), serde_json::to_vec(&report).unwrap_or_default().into()).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn changes_are_saved_hourly_and_a_new_day_at_once() {
        let mut schedule = UsageReportSchedule::default();
        assert!(!schedule.is_due(0, 7) && schedule.is_due(1, 7));
        schedule.record_save(1, 7);
        assert!(!schedule.is_due(2, 7) && schedule.is_due(1, 8));
        tokio::time::sleep(MIN_SAVE_INTERVAL).await;
        assert!(!schedule.is_due(1, 7) && schedule.is_due(2, 7));
    }
}
