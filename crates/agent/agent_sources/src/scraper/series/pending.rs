//! The samples and metadata of a scrape that may still fail.

use super::histogram::put_histogram;
use super::table::{CachedSeries, SeriesState};
use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use agent_core::context::put_label;
use encoding::protobuf::{put_bytes, put_double, put_uint};
use exposition::{ExemplarList, ExposedValue, MetricFamily, ServedSample};
use xxhash_rust::xxh3::xxh3_64;

/// Fields of remote write 1.0.
const REQUEST_METADATA: u32 = 3;
const METADATA_TYPE: u32 = 1;
const METADATA_NAME: u32 = 2;
const METADATA_HELP: u32 = 4;
const METADATA_UNIT: u32 = 5;
const SERIES_EXEMPLAR: u32 = 3;
const EXEMPLAR_VALUE: u32 = 2;
const EXEMPLAR_TIME: u32 = 3;

const MAX_HELP_BYTES: usize = 2048;
/// OpenMetrics allows this many characters in the names and values of an exemplar's labels.
const MAX_EXEMPLAR_CHARACTERS: usize = 128;
/// What the allocator and the list add to the metadata of a family.
const METADATA_OVERHEAD_BYTES: usize = 64;

#[derive(Default)]
pub struct PendingScrape {
    /// Unix milliseconds.
    pub time: i64,
    pub counts: ScrapeCounts,
    pub samples: Vec<PendingSample>,
    /// Histograms and exemplars as fields of `TimeSeries`, in the order of their samples.
    pub further_fields: Vec<u8>,
    /// The size of the labels of all samples, as they will be sent.
    pub output_bytes: u64,
    /// Otherwise only the metadata of new series is collected.
    pub wants_all_metadata: bool,
    /// Fields of `WriteRequest`, each with the index of a tenant.
    pub metadata: Vec<(u16, Vec<u8>)>,
    metadata_bytes: usize,
    /// The tenants that need the metadata of the current family.
    family_tenants: Vec<u16>,
}

#[derive(Default)]
pub struct ScrapeCounts {
    pub served: usize,
    /// Samples after relabeling.
    pub kept: usize,
    /// Series that the last scrape did not have.
    pub added: usize,
    pub duplicates: usize,
    pub without_tenant: usize,
}

pub struct PendingSample {
    /// An index of the table.
    pub series: u32,
    pub further_bytes: u32,
    pub time: i64,
    pub value: f64,
    pub is_float: bool,
}

impl PendingScrape {
    pub fn new(time: i64, expected_samples: usize, wants_all_metadata: bool) -> PendingScrape {
        let samples = Vec::with_capacity(expected_samples);
        PendingScrape { time, samples, wants_all_metadata, ..PendingScrape::default() }
    }

    #[inline]
    pub fn add(
        &mut self,
        index: u32,
        series: &mut CachedSeries,
        sample: &ServedSample<'_>,
        settings: &ScrapeSettings,
    ) -> Result<(), ScrapeError> {
        self.counts.kept += 1;
        if self.counts.kept > settings.limits.sample_limit {
            return Err(ScrapeError::SampleCount(settings.limits.sample_limit));
        }
        let time = sample.time.filter(|_| settings.honor_timestamps).unwrap_or(self.time);
        let was_seen = std::mem::replace(&mut series.is_seen, true);
        if std::mem::replace(&mut series.last_time, time) == time {
            // The first sample wins. One that an earlier scrape had with the same time is no loss.
            self.counts.duplicates += usize::from(was_seen);
            return Ok(());
        }
        let wants_metadata = self.wants_all_metadata || series.state == SeriesState::Unwritten;
        if wants_metadata && sample.kind.is_some() && !self.family_tenants.contains(&series.tenant) {
            self.family_tenants.push(series.tenant);
        }
        let fields_start = self.further_fields.len();
        if !sample.exemplars.is_empty() {
            self.add_exemplars(sample.exemplars, series, time);
        }
        let (value, is_float) = match sample.value {
            ExposedValue::Float(value) => (value, true),
            ExposedValue::Histogram(histogram) => {
                put_histogram(&mut self.further_fields, time, histogram, settings)?;
                (0.0, false)
            }
        };
        let further_bytes = (self.further_fields.len() - fields_start) as u32;
        self.samples.push(PendingSample { series: index, further_bytes, time, value, is_float });
        self.output_bytes += u64::from(series.label_bytes);
        Ok(())
    }

    pub fn add_report_sample(&mut self, index: u32, value: f64) {
        self.samples.push(PendingSample { series: index, further_bytes: 0, time: self.time, value, is_float: true });
    }

    /// A target serves the same exemplars until it has new ones. They are sent once.
    fn add_exemplars(&mut self, exemplars: &ExemplarList, series: &mut CachedSeries, sample_time: i64) {
        let start = self.further_fields.len();
        put_exemplars(&mut self.further_fields, exemplars, 0);
        let hash = xxh3_64(&self.further_fields[start..]) as u32;
        self.further_fields.truncate(start);
        if std::mem::replace(&mut series.exemplar_hash, hash) != hash {
            put_exemplars(&mut self.further_fields, exemplars, sample_time);
        }
    }

    pub fn end_family(&mut self, family: &MetricFamily) {
        if self.family_tenants.is_empty() {
            return;
        }
        let field = encode_metadata(family);
        self.metadata_bytes += self.family_tenants.len() * (field.len() + METADATA_OVERHEAD_BYTES);
        self.metadata.extend(self.family_tenants.drain(..).map(|tenant| (tenant, field.clone())));
    }

    /// Keeps the time and the counts.
    pub fn discard_samples(&mut self) {
        let counts = std::mem::take(&mut self.counts);
        *self = PendingScrape { time: self.time, counts, ..PendingScrape::default() };
    }

    pub fn memory_bytes(&self) -> usize {
        self.samples.len() * size_of::<PendingSample>() + self.further_fields.len() + self.metadata_bytes
    }
}

fn put_exemplars(out: &mut Vec<u8>, exemplars: &ExemplarList, default_time: i64) {
    let mut message = Vec::new();
    for (labels, value, time) in exemplars.iter() {
        message.clear();
        let mut characters = 0;
        for (name, value) in labels {
            characters += name.chars().count() + value.chars().count();
            put_label(&mut message, name, value);
        }
        put_double(&mut message, EXEMPLAR_VALUE, value);
        put_uint(&mut message, EXEMPLAR_TIME, time.unwrap_or(default_time) as u64);
        if characters <= MAX_EXEMPLAR_CHARACTERS {
            put_bytes(out, SERIES_EXEMPLAR, &message);
        }
    }
}

fn encode_metadata(family: &MetricFamily) -> Vec<u8> {
    let mut message = Vec::new();
    put_uint(&mut message, METADATA_TYPE, family.kind as u64);
    put_bytes(&mut message, METADATA_NAME, family.name.as_bytes());
    for (number, text) in [(METADATA_HELP, &family.help), (METADATA_UNIT, &family.unit)] {
        put_bytes(&mut message, number, &text.as_bytes()[..text.floor_char_boundary(MAX_HELP_BYTES)]);
    }
    let mut field = Vec::new();
    put_bytes(&mut field, REQUEST_METADATA, &message);
    field
}
