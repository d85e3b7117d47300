//! Reads the line that reports the start or the end of a job's run.

use model::Labels;
use schedule::check_in as names;
use serde::{Deserialize, Serialize};

/// Longer names and ids are cut. Sentry's have up to 50 and 36 bytes.
const MAX_NAME_BYTES: usize = 100;
/// Longer texts are cut, to a length that `JobSchedule` still refuses.
const MAX_SCHEDULE_BYTES: usize = 512;

/// Whether the lines of a stream are check-ins.
pub fn has_check_ins(stream: &Labels) -> bool {
    stream.get(names::SOURCE_LABEL) == Some(names::SOURCE) && stream.get(names::MONITOR_LABEL).is_some()
}

#[derive(Debug, Clone, PartialEq)]
pub struct CheckIn {
    pub(super) monitor: String,
    /// Unix nanoseconds.
    pub time_ns: i64,
    pub(super) status: RunStatus,
    pub(super) run_id: Option<String>,
    pub(super) config: Option<MonitorConfig>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum RunStatus {
    InProgress,
    Ok,
    Error,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct MonitorConfig {
    pub schedule: Option<String>,
    pub timezone: Option<String>,
    pub margin_seconds: Option<i64>,
    pub max_runtime_seconds: Option<i64>,
}

impl CheckIn {
    /// Returns `None` for a line of another stream, or without a known status. Other bad values count as absent.
    pub fn from_line(stream: &Labels, time_ns: i64, metadata: &Labels) -> Option<CheckIn> {
        if !has_check_ins(stream) {
            return None;
        }
        let status = match metadata.value(names::RUN_STATUS) {
            names::STATUS_IN_PROGRESS => RunStatus::InProgress,
            names::STATUS_OK => RunStatus::Ok,
            names::STATUS_ERROR => RunStatus::Error,
            _ => return None,
        };

        let config = MonitorConfig {
            schedule: metadata.get(names::SCHEDULE).map(|text| cut(text, MAX_SCHEDULE_BYTES)),
            timezone: metadata.get(names::TIMEZONE).map(|text| cut(text, MAX_NAME_BYTES)),
            margin_seconds: parse_minutes(metadata.value(names::MARGIN_MINUTES)),
            max_runtime_seconds: parse_minutes(metadata.value(names::MAX_RUNTIME_MINUTES)),
        };
        // An id of zeros stands for whichever run is open.
        let run_id = metadata.get(names::RUN_ID).filter(|id| !id.trim_matches(['0', '-']).is_empty());
        Some(CheckIn {
            monitor: cut(stream.value(names::MONITOR_LABEL), MAX_NAME_BYTES),
            time_ns,
            status,
            run_id: run_id.map(|id| cut(id, MAX_NAME_BYTES)),
            config: if config == MonitorConfig::default() { None } else { Some(config) },
        })
    }

    /// Returns the approximate size in memory.
    pub fn memory_bytes(&self) -> usize {
        let config_bytes = if self.config.is_some() { MAX_SCHEDULE_BYTES + MAX_NAME_BYTES } else { 0 };
        size_of::<CheckIn>() + 2 * MAX_NAME_BYTES + config_bytes
    }
}

fn cut(text: &str, max_bytes: usize) -> String {
    text[..text.floor_char_boundary(max_bytes)].to_owned()
}

/// Returns seconds. No run starts or ends within zero minutes, so those count as one.
fn parse_minutes(text: &str) -> Option<i64> {
    text.parse::<u32>().ok().map(|minutes| 60 * i64::from(minutes.max(1)))
}
