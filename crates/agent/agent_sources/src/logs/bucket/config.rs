//! The section `bucket` of a job.

use super::folder_pattern::FolderPattern;
use super::share::BucketShare;
use crate::logs::time_keys::{TIME_KEYS, read_line_options};
use agent_core::config::ConfigValue;
use model::Labels;
use objects::{ForeignBucket, ObjectStorageSettings};
use std::fmt::Display;
use std::time::Duration;
use url::Url;
use wire::lines::LineOptions;

/// An edge that was cut off uploads its files hours later. Old folders are seldom listed, so a day costs only 50 % more
/// listings than three hours.
const DEFAULT_WINDOW: Duration = Duration::from_hours(24);
const DEFAULT_POLL_INTERVAL: Duration = Duration::from_secs(30);
/// Bounds the number of folders of a poll.
const MAX_DURATION: Duration = Duration::from_hours(366 * 24);
/// Each thread takes some megabytes, and an agent often has little memory on a machine with many cores.
const MAX_DEFAULT_THREADS: usize = 4;
const MAX_THREADS: usize = 64;

#[derive(Debug, Clone)]
pub struct BucketConfig {
    pub labels: Labels,
    pub(super) store: ObjectStorageSettings,
    pub(super) folders: FolderPattern,
    /// How long after its time a folder stays open. Only the sweep finds later objects.
    pub(super) window: Duration,
    /// How far back the first start reads.
    pub(super) max_age: Duration,
    pub(super) poll_interval: Duration,
    pub(super) line_options: LineOptions,
    /// How many objects are read at a time.
    pub(super) threads: usize,
    pub(super) share: BucketShare,
}

impl BucketConfig {
    pub fn read(section: &ConfigValue<'_>) -> BucketConfig {
        let mut line_options = LineOptions::default();
        read_line_options(section, &TIME_KEYS, &mut line_options);
        read_line_options(section, &["encoding", "detect"], &mut line_options);
        let window = read_duration(&section.get("window"), DEFAULT_WINDOW);
        BucketConfig {
            labels: section.get("labels").labels(),
            store: read_store(section),
            folders: section.get("folders").parse().unwrap_or_default(),
            window,
            max_age: read_duration(&section.get("max_age"), window),
            poll_interval: read_duration(&section.get("poll_interval"), DEFAULT_POLL_INTERVAL),
            line_options,
            threads: read_threads(&section.get("threads")),
            share: BucketShare::read(&section.get("share")),
        }
    }

    pub(super) fn open_store(&self) -> Result<ForeignBucket, String> {
        ForeignBucket::open(&self.store).map_err(|error| self.describe_error(error))
    }

    /// Uses the keys of this section, and hides credentials that a store quotes in its answer.
    pub(super) fn describe_error(&self, error: impl Display) -> String {
        let rename = |text: String, key| text.replace(&format!("objects.{key}"), &format!("bucket.{key}"));
        let text = ["url", "options", "timeout"].into_iter().fold(error.to_string(), rename);
        let hidden_options = self.store.redacted().options;
        let options = self.store.options.values().zip(hidden_options.values());
        options.filter(|(value, _)| !value.is_empty()).fold(text, |text, (value, shown)| text.replace(value, shown))
    }
}

fn read_store(section: &ConfigValue<'_>) -> ObjectStorageSettings {
    let mut store = ObjectStorageSettings::default();
    let url = section.get("url");
    if let Some(text) = url.required_text() {
        if !Url::parse(text).is_ok_and(|url| ["s3", "gs", "az", "file"].contains(&url.scheme())) {
            url.error("expected s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or file:///folder");
        }
        if let Some(folder) = text.strip_prefix("file:").and_then(|_| Url::parse(text).ok()?.to_file_path().ok()) {
            url.check_exists(&folder);
        }
        store.url = text.to_owned();
    }
    for (name, value) in section.get("options").entries() {
        let option = (name.to_owned(), value.text().unwrap_or_default().to_owned());
        let alone =
            ObjectStorageSettings { options: std::iter::once(option).collect(), ..ObjectStorageSettings::default() };
        match alone.check() {
            Ok(()) => store.options.extend(alone.options),
            Err(_) => {
                value.error("no object store has this option; common ones are endpoint, region and access_key_id")
            }
        }
    }
    store.timeout = read_duration(&section.get("timeout"), store.timeout);
    store
}

fn read_duration(value: &ConfigValue<'_>, default: Duration) -> Duration {
    let duration = value.duration().unwrap_or(default);
    if duration.is_zero() || duration > MAX_DURATION {
        value.error("expected a duration above 0, and of at most a year");
    }
    duration
}

fn read_threads(value: &ConfigValue<'_>) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    let threads = value.parse().unwrap_or(cores.min(MAX_DEFAULT_THREADS));
    if !(1..=MAX_THREADS).contains(&threads) {
        value.error(format!("expected a number from 1 to {MAX_THREADS}"));
    }
    threads
}
