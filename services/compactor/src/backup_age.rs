//! Measures how long the installation has gone without a backup.
//!
//! `ouro backup` reports each complete backup to a compactor, which records it as an empty object
//! `control/backups/UNIX_MILLIS` and deletes the earlier records. One listing therefore reads them, and no name is
//! written twice. Backups leave these objects out, so a restored installation has none.

use crate::control_group::ControlGroup;
use control::catalog::Catalog;
use model::clock::unix_millis;
use model::lock;
use objects::{ObjectStorage, ObjectStorageError};
use std::sync::Mutex;
use std::time::Duration;
use telemetry::Exposition;

const RECORD_FOLDER: &str = "control/backups";
/// How soon a compactor learns of a backup that another one has recorded.
const REFRESH_INTERVAL: Duration = Duration::from_hours(1);
const STORE_RETRY_INTERVAL: Duration = Duration::from_mins(5);
const CATALOG_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// A record that is further in the future was written under a wrong clock, and would hide missing backups.
const MAX_CLOCK_SKEW_MS: i64 = 5 * 60 * 1000;

pub struct BackupAge {
    store: ObjectStorage,
    /// `compactor.max_backup_age`.
    limit: Duration,
    known: Mutex<BackupTimes>,
}

/// In Unix milliseconds.
#[derive(Default)]
struct BackupTimes {
    /// The records in the bucket. `None` until a listing has succeeded.
    listed: Option<Vec<i64>>,
    /// The last record of this process. A listing that began before it lacks it.
    recorded: Option<i64>,
    oldest_flush: Option<i64>,
}

impl BackupAge {
    pub fn new(store: ObjectStorage, limit: Duration) -> BackupAge {
        BackupAge { store, limit, known: Mutex::default() }
    }

    /// Records that a backup is complete at this time.
    pub async fn record(&self, now_ms: i64) -> Result<(), ObjectStorageError> {
        let earlier = self.store.list(RECORD_FOLDER).await?;
        let name = format!("{RECORD_FOLDER}/{now_ms}");
        self.store.put(&name, Default::default()).await?;
        lock(&self.known).recorded = Some(now_ms);

        for record in earlier.iter().filter(|record| record.name != name) {
            self.store.delete(&record.name).await?;
        }
        Ok(())
    }

    /// Keeps the metrics up to date. Never returns.
    pub async fn watch(&self, control: &ControlGroup) {
        loop {
            let pause = match control.catalog(0).await.map(|catalog| find_oldest_flush(&catalog)) {
                Ok(oldest_flush) if self.refresh(oldest_flush).await.is_ok() => REFRESH_INTERVAL,
                // The probe of the store reports its errors.
                Ok(_) => STORE_RETRY_INTERVAL,
                Err(_) => CATALOG_RETRY_INTERVAL,
            };
            tokio::time::sleep(pause).await;
        }
    }

    async fn refresh(&self, oldest_flush: Option<i64>) -> Result<(), ObjectStorageError> {
        let records = self.store.list(RECORD_FOLDER).await?;
        let times = records.iter().filter_map(|record| record.name.rsplit('/').next()?.parse().ok());

        let mut known = lock(&self.known);
        known.listed = Some(times.collect());
        known.oldest_flush = oldest_flush;
        Ok(())
    }

    /// Returns whether there is a backup, and the time without one. `None` while the records are unread.
    fn measure(&self, now_ms: i64) -> Option<(bool, Duration)> {
        let known = lock(&self.known);
        if known.listed.is_none() && known.recorded.is_none() {
            return None;
        }
        let records = known.listed.iter().flatten().chain(&known.recorded).copied();
        let newest = records.filter(|time| *time <= now_ms + MAX_CLOCK_SKEW_MS).max();
        let since = newest.or(known.oldest_flush).unwrap_or(now_ms);
        Some((newest.is_some(), Duration::from_millis(now_ms.saturating_sub(since).max(0).unsigned_abs())))
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let Some((has_backup, age)) = self.measure(unix_millis()) else { return };
        let help = "1 if `ouro backup` has completed a backup of this installation.";
        out.gauge("ouro_backup_recorded", help, &[], has_backup.into());
        let help = "Time since the last backup. Without one, since the oldest stored rows were flushed.";
        out.gauge("ouro_backup_age_seconds", help, &[], age.as_secs_f64());
        let help = "compactor.max_backup_age; 0 if no backup is expected.";
        out.gauge("ouro_backup_age_limit_seconds", help, &[], self.limit.as_secs_f64());
    }
}

/// Imported blocks carry the time of their rows, which says nothing about how long they have been here.
fn find_oldest_flush(catalog: &Catalog) -> Option<i64> {
    let blocks = catalog.blocks().filter(|block| block.imports.is_empty()).map(|block| block.created);
    catalog.segments().map(|segment| segment.created).chain(blocks).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry};
    use model::Signal;
    use objects::ObjectStorageSettings;

    const DAY_MS: i64 = 86_400_000;

    fn start_compactor(bucket: &tempfile::TempDir) -> BackupAge {
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), bucket.path()).expect("opens");
        BackupAge::new(store, Duration::ZERO)
    }

    fn days_without_backup(backups: &BackupAge, day: i64) -> Option<(bool, u64)> {
        backups.measure(day * DAY_MS).map(|(has_backup, age)| (has_backup, age.as_secs() / 86_400))
    }

    #[tokio::test]
    async fn without_a_backup_the_age_is_that_of_the_oldest_rows() {
        let bucket = tempfile::tempdir().expect("a folder");
        let backups = start_compactor(&bucket);
        assert_eq!(days_without_backup(&backups, 9), None, "unread records are not missing");
        backups.refresh(None).await.expect("listed");
        assert_eq!(days_without_backup(&backups, 9), Some((false, 0)));

        let segments = [segment_entry(Signal::Logs, 0, 0, 2 * DAY_MS), segment_entry(Signal::Logs, 0, 1, 5 * DAY_MS)];
        let oldest = segments[0].name.clone();
        let catalog = replace_by_block(catalog_with(segments), "a", &[&oldest]);
        backups.refresh(find_oldest_flush(&catalog)).await.expect("listed");
        assert_eq!(days_without_backup(&backups, 9), Some((false, 7)));
    }

    #[tokio::test]
    async fn the_last_record_outlasts_the_compactor_and_replaces_earlier_ones() {
        let bucket = tempfile::tempdir().expect("a folder");
        let first = start_compactor(&bucket);
        for day in [3, 4] {
            first.record(day * DAY_MS).await.expect("recorded");
        }
        let second = start_compactor(&bucket);
        second.refresh(Some(0)).await.expect("listed");
        assert_eq!([&first, &second].map(|backups| days_without_backup(backups, 9)), [Some((true, 5)); 2]);
        assert_eq!(second.store.list(RECORD_FOLDER).await.expect("listed").len(), 1);
    }

    #[tokio::test]
    async fn a_record_under_a_fast_clock_hides_nothing() {
        let bucket = tempfile::tempdir().expect("a folder");
        let backups = start_compactor(&bucket);
        backups.record(400 * DAY_MS).await.expect("recorded");
        backups.refresh(Some(0)).await.expect("listed");
        assert_eq!(days_without_backup(&backups, 9), Some((false, 9)));
        backups.record(10 * DAY_MS).await.expect("recorded");
        assert_eq!(days_without_backup(&backups, 11), Some((true, 1)));
    }
}
