//! Completes the usage that flushes report. A flush cannot tell which of its rows other objects have too, or which of
//! its series other shards have.
//!
//! Both counts read the stored rows, so they need to know nothing about routes or leaders. This file selects the objects
//! and records the results, and `stored_rows` reads them.

mod stored_rows;
#[cfg(test)]
mod tests;

use crate::error::CompactorError;
use crate::merger::BlockMerger;
use control::catalog::counts::CountSource;
use control::catalog::repeats::MIN_SETTLED_ROWS;
use control::catalog::usage::{ACTIVE_WINDOW_MS, UsageSeriesCount};
use control::catalog::{Catalog, CatalogCommand, CatalogReply, SegmentEntry};
use model::{Signal, TimeRange};
use node::WorkKind;
use std::sync::Arc;
use std::time::Duration;
use stored_rows::StoredRows;
use tokio::time::Instant;

const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// A large tenant flushes many times in a window, and each count of its series reads all of it. So these counts pause
/// this many times as long as they took.
const PAUSE_PER_COUNT_TIME: u32 = 20;
const MAX_CHECKS_BEFORE_MERGE: u32 = 3;
const PAUSE_PER_FAILED_CHECK: Duration = Duration::from_secs(2);
/// Lines are never settled while a damaged part overlaps them.
const MAX_SETTLING_MS: i64 = 15 * 60_000;

impl BlockMerger {
    /// Never returns. It can be interrupted anywhere.
    pub async fn keep_usage_counted(&self) {
        let mut next_series_count = Instant::now();
        loop {
            if let Err(error) = self.count_due_usage(&mut next_series_count).await {
                // Merges and the maintenance report the same faults, less often.
                tracing::debug!(%error, "cannot count usage, retrying");
            }
            tokio::time::sleep(self.settings.interval.min(MAX_POLL_INTERVAL)).await;
        }
    }

    /// One failure does not hold up the other counts.
    async fn count_due_usage(&self, next_series_count: &mut Instant) -> Result<(), CompactorError> {
        let catalog = self.control.catalog(0).await?;
        let mut result = Ok(());
        for segment in list_due_segments(&catalog, model::clock::unix_millis()) {
            result = result.and(self.check_segment(&catalog, segment, WorkKind::DerivedObjects).await);
        }

        let begun = Instant::now();
        if begun >= *next_series_count {
            for count in catalog.due_series_counts() {
                result = result.and(self.count_series(&catalog, count).await);
            }
            *next_series_count = Instant::now() + (begun.elapsed() * PAUSE_PER_COUNT_TIME).min(Duration::from_hours(1));
        }
        result
    }

    /// Checks the inputs of a merge that nobody has checked yet. Its blocks cannot tell on which day a row was counted.
    ///
    /// It gives up in the end, because one neighbour that the store keeps refusing must not stop all merges.
    pub async fn check_inputs(&self, inputs: &[Arc<SegmentEntry>]) -> Result<(), CompactorError> {
        for segment in inputs {
            for attempt in 1..=MAX_CHECKS_BEFORE_MERGE {
                let catalog = self.control.catalog(0).await?;
                if !catalog.is_unchecked(segment) {
                    break;
                }
                match self.check_segment(&catalog, segment.clone(), WorkKind::Compactions).await {
                    Ok(()) => break,
                    Err(error) if attempt == MAX_CHECKS_BEFORE_MERGE => {
                        tracing::warn!(segment = segment.name, %error, "usage may keep duplicates");
                    }
                    Err(_) => tokio::time::sleep(PAUSE_PER_FAILED_CHECK * attempt).await,
                }
            }
        }
        Ok(())
    }

    /// Takes the copies among the rows of a segment off the usage.
    async fn check_segment(
        &self,
        catalog: &Catalog,
        segment: Arc<SegmentEntry>,
        kind: WorkKind,
    ) -> Result<(), CompactorError> {
        self.record_count(catalog, segment.shard.signal, kind, move |catalog, rows| {
            let copies = rows.count_copies(catalog, &segment)?;
            Ok(CatalogCommand::RecordCopies { segment: segment.name.clone(), copies })
        })
        .await
    }

    async fn count_series(&self, catalog: &Catalog, count: UsageSeriesCount) -> Result<(), CompactorError> {
        self.record_count(catalog, count.signal, WorkKind::DerivedObjects, move |catalog, rows| {
            let series =
                rows.count_active_series(&select_counted_parts(catalog, &count), window_length(count.signal))?;
            Ok(CatalogCommand::RecordSeries { count, series })
        })
        .await
    }

    /// Runs a count on the compute pool, and commits the command that it returns.
    async fn record_count(
        &self,
        catalog: &Catalog,
        signal: Signal,
        kind: WorkKind,
        count: impl FnOnce(&Catalog, &StoredRows) -> Result<CatalogCommand, CompactorError> + Send + 'static,
    ) -> Result<(), CompactorError> {
        // In a wrong bucket, these would be other objects of the same names.
        self.store.check_owner().await?;
        let signal = self.signals.get(signal).map_err(CompactorError::UnknownSignal)?.clone();
        let max_list_bytes = self.settings.stored_block_bytes.0 as usize / 3;
        let rows = StoredRows::new(signal, self.store.clone(), max_list_bytes, self.settings.logs.row_group);
        let counted_catalog = catalog.clone();
        let work = move || (count(&counted_catalog, &rows), rows.into_unreadable());
        let (command, unreadable) = self.compute.run(kind, work).await;
        let command = command?;

        // The next count finds the rows of a deleted object in the block that has replaced it.
        let newest = self.control.catalog(catalog.version()).await?;
        if !unreadable.iter().all(|name| newest.contains(name)) {
            return Err(CompactorError::InputsGone { version: newest.version() });
        }
        match self.control.propose(&command).await? {
            CatalogReply::Done { .. } => Ok(()),
            other => Err(CompactorError::Refused(format!("{other:?}"))),
        }
    }
}

/// Returns the unchecked segments. One with many lines waits until these are settled, which finds the same copies.
fn list_due_segments(catalog: &Catalog, now_ms: i64) -> Vec<Arc<SegmentEntry>> {
    let mut due = Vec::new();
    for segment in catalog.unchecked_segments() {
        let mut large_parts = catalog.lines_in(&segment.name).filter(|part| part.rows >= MIN_SETTLED_ROWS);
        let has_waited = now_ms - segment.created > MAX_SETTLING_MS;
        if has_waited || large_parts.all(|part| catalog.repeats(part.tenant, part.name).is_some()) {
            due.push(segment.clone());
        }
    }
    due
}

/// In the signal's unit.
fn window_length(signal: Signal) -> i64 {
    ACTIVE_WINDOW_MS * signal.units_per_milli()
}

/// Selects the day's rows in all windows in which its uncounted objects have rows.
fn select_counted_parts<'a>(catalog: &'a Catalog, count: &'a UsageSeriesCount) -> Vec<CountSource<'a>> {
    let mut parts = catalog.flushed_sources(&count.tenant, count.signal);
    parts.retain(|part| part.usage_day() == count.day);
    let uncounted = parts.iter().filter(|part| part.arrival > count.after_order.cast_signed());
    let new = uncounted.map(|part| part.times).fold(TimeRange::EMPTY, TimeRange::union);
    if new.is_empty() {
        return Vec::new();
    }

    let window = window_length(count.signal);
    let min = new.min.saturating_sub(new.min.rem_euclid(window));
    let max = new.max.saturating_add(window - 1 - new.max.rem_euclid(window));
    for part in &mut parts {
        part.times = part.times.intersect(TimeRange::new(min, max));
    }
    parts.retain(|part| !part.times.is_empty());
    parts
}
