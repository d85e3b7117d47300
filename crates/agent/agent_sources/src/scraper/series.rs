//! The series of one target, from parsed samples to remote write.
//!
//! A scrape first collects its samples as `pending`, since a scrape that fails must store none. The `labeler` runs only
//! for a series that the `table` does not know from the scrape before. `commit` then writes the samples, the `report`
//! and the staleness markers to an `output`.

mod commit;
mod histogram;
mod labeler;
mod output;
mod packing;
mod pending;
mod report;
mod table;

use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use crate::scraper::registry::{METADATA_INTERVAL, TargetRegistry, TenantShare};
use crate::scraper::target::{ScrapeTarget, SeriesTenant, SeriesTenants};
use exposition::{ExpositionItem, ServedSample};
use labeler::SeriesLabeler;
use model::{Labels, TenantId};
use pending::PendingScrape;
use std::sync::Arc;
use std::time::Instant;
use table::{SeriesTable, SourceState};

/// All samples of a scrape with their labels may be this many times as large as the target's memory. They are never
/// in memory together, but they cost CPU and disk.
const MAX_OUTPUT_FACTOR: u64 = 4;
/// Dropped series are cached until the target has one key for this many bytes of its memory limit. Further ones are
/// relabeled in each scrape.
const MEMORY_BYTES_PER_KEY: usize = 256;

pub(crate) struct ScrapedSeries {
    settings: Arc<ScrapeSettings>,
    tenant: Option<TenantId>,
    series_tenants: Option<SeriesTenants>,
    registry: Arc<TargetRegistry>,
    pub share: TenantShare,
    labeler: SeriesLabeler,
    /// Begins with the series of the report.
    table: SeriesTable,
    pending: PendingScrape,
    metadata_sent_at: Option<Instant>,
}

impl ScrapedSeries {
    pub fn new(target: &ScrapeTarget, external_labels: Labels, registry: Arc<TargetRegistry>) -> ScrapedSeries {
        let mut table = SeriesTable::new(target.labels.iter().chain(&external_labels));
        let labeler = SeriesLabeler::new(target, external_labels);
        for name in report::metric_names(&target.settings) {
            let labels = labeler.report_labels(name);
            table.add_series(registry.series_id(target.tenant.as_ref(), &labels), &target.tenant, &labels);
        }
        ScrapedSeries {
            settings: Arc::clone(&target.settings),
            tenant: target.tenant.clone(),
            series_tenants: target.series_tenants.clone(),
            share: registry.join_tenant(target.tenant.as_ref()),
            registry,
            labeler,
            table,
            pending: PendingScrape::default(),
            metadata_sent_at: None,
        }
    }

    /// `time` is in Unix milliseconds.
    pub fn begin_scrape(&mut self, time: i64) {
        let wants_all_metadata = self.metadata_sent_at.is_none_or(|time| time.elapsed() >= METADATA_INTERVAL);
        self.pending = PendingScrape::new(time, self.table.len(), wants_all_metadata);
        self.begin_round();
    }

    /// A served `up` with the labels of the target then counts as a duplicate.
    fn begin_round(&mut self) {
        self.table.begin_round();
        for index in 0..report::metric_names(&self.settings).len() {
            let series = self.table.series_mut(index as u32);
            series.is_seen = true;
            series.last_time = self.pending.time;
        }
    }

    #[inline]
    pub fn add(&mut self, item: ExpositionItem<'_>) -> Result<(), ScrapeError> {
        match item {
            ExpositionItem::Sample(sample) => self.add_sample(sample),
            ExpositionItem::FamilyEnd(family) => {
                self.pending.end_family(family);
                Ok(())
            }
        }
    }

    #[inline]
    fn add_sample(&mut self, sample: &ServedSample<'_>) -> Result<(), ScrapeError> {
        self.pending.counts.served += 1;
        let source = match self.table.find_source(sample.series.key) {
            Some(source) => source,
            None => self.add_source(sample)?,
        };
        match source {
            SourceState::Kept(index) => self.pending.add(index, self.table.series_mut(index), sample, &self.settings),
            SourceState::Dropped => Ok(()),
        }
    }

    /// Relabels a series that the last scrape did not have, and caches the result.
    #[cold]
    fn add_source(&mut self, sample: &ServedSample<'_>) -> Result<SourceState, ScrapeError> {
        let Some(labels) = self.labeler.labels_of(sample)? else { return Ok(self.drop_source(sample)) };
        let tenant = match self.series_tenants.as_ref().map(|tenants| tenants.choose(&labels)) {
            None | Some(SeriesTenant::OfTarget) => self.tenant.clone(),
            Some(SeriesTenant::Known(tenant)) => tenant,
            Some(SeriesTenant::Dropped) => return Ok(self.drop_source(sample)),
            Some(SeriesTenant::Unknown) => return Ok(self.lose_sample_without_tenant()),
        };
        let labels = self.labeler.add_external_labels(labels);
        let known_series = self.table.len();
        let id = self.registry.series_id(tenant.as_ref(), &labels);
        let Some(index) = self.table.add_series(id, &tenant, &labels) else {
            return Ok(self.lose_sample_without_tenant());
        };
        self.pending.counts.added += self.table.len() - known_series;
        self.table.add_source(sample.series.key, SourceState::Kept(index));
        self.check_memory()?;
        Ok(SourceState::Kept(index))
    }

    fn drop_source(&mut self, sample: &ServedSample<'_>) -> SourceState {
        if self.table.source_count() < self.settings.limits.target_memory_limit.as_usize() / MEMORY_BYTES_PER_KEY {
            self.table.add_source(sample.series.key, SourceState::Dropped);
        }
        SourceState::Dropped
    }

    fn lose_sample_without_tenant(&mut self) -> SourceState {
        self.pending.counts.without_tenant += 1;
        SourceState::Dropped
    }

    pub fn check_memory(&mut self) -> Result<(), ScrapeError> {
        let limit = self.settings.limits.target_memory_limit;
        let bytes = self.memory_bytes();
        // The table has offsets of 32 bits.
        if bytes.max(self.pending.output_bytes / MAX_OUTPUT_FACTOR) > limit.0.min(i32::MAX as u64) {
            return Err(ScrapeError::TargetMemory(limit));
        }
        self.share.grow_memory(bytes)
    }

    fn memory_bytes(&self) -> u64 {
        (self.table.memory_bytes() + self.pending.memory_bytes()) as u64
    }
}
