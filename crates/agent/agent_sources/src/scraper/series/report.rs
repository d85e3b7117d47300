//! The series that describe each scrape: `up` and `scrape_*`.

use super::pending::PendingScrape;
use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use std::time::Duration;

const METRIC_NAMES: [&str; 8] = [
    "up",
    "scrape_duration_seconds",
    "scrape_samples_scraped",
    "scrape_samples_post_metric_relabeling",
    "scrape_series_added",
    "scrape_timeout_seconds",
    "scrape_sample_limit",
    "scrape_body_size_bytes",
];
/// The others need `extra_scrape_metrics`.
const DEFAULT_METRICS: usize = 5;

/// The position of a name is the index of its series in the table.
pub fn metric_names(settings: &ScrapeSettings) -> &'static [&'static str] {
    if settings.extra_scrape_metrics { &METRIC_NAMES } else { &METRIC_NAMES[..DEFAULT_METRICS] }
}

pub fn add_samples(
    pending: &mut PendingScrape,
    outcome: &Result<u64, ScrapeError>,
    duration: Duration,
    settings: &ScrapeSettings,
) {
    let body_bytes = match outcome {
        Ok(bytes) => *bytes as f64,
        Err(ScrapeError::BodySize(_)) => -1.0,
        Err(_) => 0.0,
    };
    let sample_limit = Some(settings.limits.sample_limit).filter(|limit| *limit != usize::MAX);
    let values: [f64; METRIC_NAMES.len()] = [
        f64::from(outcome.is_ok()),
        duration.as_secs_f64(),
        pending.counts.served as f64,
        pending.counts.kept as f64,
        pending.counts.added as f64,
        settings.timeout.as_secs_f64(),
        sample_limit.unwrap_or(0) as f64,
        body_bytes,
    ];
    for (index, value) in (0..).zip(&values[..metric_names(settings).len()]) {
        pending.add_report_sample(index, *value);
    }
}
