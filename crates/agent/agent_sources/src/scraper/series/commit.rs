//! Writes the result of a scrape, and the staleness markers of the series that have ended.

use super::ScrapedSeries;
use super::output::SampleOutput;
use super::pending::PendingScrape;
use super::report;
use super::table::{CachedSeries, SeriesState};
use crate::scraper::error::ScrapeError;
use agent_core::context::{SampleWriter, SourceContext};
use agent_core::status::StatusBoard;
use model::rows::STALE_NAN_BITS;
use std::time::{Duration, Instant};

impl ScrapedSeries {
    /// Ends the scrape, and returns the number of served samples that it has stored. `outcome` is the size of the
    /// response.
    pub async fn commit(
        &mut self,
        outcome: &Result<u64, ScrapeError>,
        duration: Duration,
        context: &SourceContext,
    ) -> u64 {
        self.count_losses(outcome.is_ok(), &context.status);
        if outcome.is_err() {
            self.pending.discard_samples();
            self.begin_round();
        } else if self.pending.wants_all_metadata {
            self.metadata_sent_at = Some(Instant::now());
        }
        let stored = self.pending.samples.len() as u64;
        let pending_bytes = self.pending.memory_bytes();
        let mut pending = std::mem::take(&mut self.pending);
        report::add_samples(&mut pending, outcome, duration, &self.settings);
        self.hold_new_series();
        let ended = self.release(|series| !series.is_seen);
        self.write_markers(&ended, pending.time, &context.samples).await;
        self.write_samples(&pending, &context.samples).await;
        self.table.remove_unseen();
        // The next scrape will need as much for its samples.
        self.share.set_memory((self.table.memory_bytes() + pending_bytes) as u64);
        stored
    }

    /// Gives up all series. Returns those that need a marker.
    pub fn release_all(&mut self) -> Vec<u32> {
        self.pending = PendingScrape::default();
        self.release(|_| true)
    }

    /// Marks the series as stale, except those that another target has: a marker would hide its samples.
    pub async fn write_markers(&self, ended: &[u32], time: i64, writer: &SampleWriter) {
        let mut output = SampleOutput::new(&self.table, writer);
        for &index in ended.iter().filter(|index| !self.registry.is_held(self.table.series(**index).id)) {
            output.add_sample(index, Some((time, f64::from_bits(STALE_NAN_BITS))), &[]);
            if output.is_full() {
                output.flush().await;
            }
        }
        output.flush().await;
    }

    async fn write_samples(&mut self, pending: &PendingScrape, writer: &SampleWriter) {
        for sample in &pending.samples {
            let is_tracked = sample.time == pending.time || self.settings.track_timestamps_staleness;
            let state = if is_tracked { SeriesState::Tracked } else { SeriesState::Untracked };
            self.table.series_mut(sample.series).state = state;
        }
        let mut output = SampleOutput::new(&self.table, writer);
        for (tenant, field) in &pending.metadata {
            if self.share.claim_metadata(&self.registry, self.table.tenant(*tenant), field) {
                output.add_metadata(*tenant, field);
            }
            if output.is_full() {
                output.flush().await;
            }
        }
        let mut all_fields = &pending.further_fields[..];
        for sample in &pending.samples {
            let (fields, rest) = all_fields.split_at(sample.further_bytes as usize);
            all_fields = rest;
            output.add_sample(sample.series, sample.is_float.then_some((sample.time, sample.value)), fields);
            if output.is_full() {
                output.flush().await;
            }
        }
        output.flush().await;
    }

    fn hold_new_series(&mut self) {
        let mut ids = Vec::new();
        for series in self.table.iter_mut().filter(|series| series.is_seen && series.state == SeriesState::Unwritten) {
            series.state = SeriesState::Untracked;
            ids.push(series.id);
        }
        self.registry.hold_series(&ids);
    }

    /// Returns the released series that need a marker.
    fn release(&mut self, has_ended: impl Fn(&CachedSeries) -> bool) -> Vec<u32> {
        let mut ids = Vec::new();
        let mut tracked = Vec::new();
        for (index, series) in (0..).zip(self.table.iter_mut()).filter(|(_, series)| has_ended(series)) {
            match std::mem::replace(&mut series.state, SeriesState::Unwritten) {
                SeriesState::Unwritten => continue,
                SeriesState::Tracked => tracked.push(index),
                SeriesState::Untracked => {}
            }
            ids.push(series.id);
        }
        self.registry.release_series(&ids);
        tracked
    }

    fn count_losses(&self, has_succeeded: bool, status: &StatusBoard) {
        let counts = &self.pending.counts;
        let losses: &[_] = if has_succeeded {
            &[("duplicate_sample", counts.duplicates), ("unknown_tenant", counts.without_tenant)]
        } else {
            &[("scrape_failed", counts.kept)]
        };
        for (reason, samples) in losses.iter().filter(|(_, samples)| *samples > 0) {
            status.count_lost_rows(self.tenant.as_ref(), reason, *samples as u64);
        }
    }
}
