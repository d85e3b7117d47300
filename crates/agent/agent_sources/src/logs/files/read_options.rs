//! Which logs a job reads, how often, and from where on. The defaults are Promtail's behaviour; the rest is Alloy's.

use agent_core::config::ConfigValue;
use agent_core::context::MAX_LINE_BYTES;
use follow::LogPosition;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    /// Reads a file once for each label set of the targets that match it.
    pub is_per_label_set: bool,
    /// Skips the text of files that have no position and are older than the job.
    pub tails_from_end: bool,
    /// Begins no file that was last written longer ago.
    pub ignore_older_than: Option<Duration>,
    /// Skips the text of containers that are stopped at the job's first start.
    pub skips_stopped_containers: bool,
    /// The name under which the positions of the job's component in Alloy are stored.
    pub foreign_owner: Option<String>,
}

impl ReadOptions {
    pub fn of_files(job: &ConfigValue<'_>) -> ReadOptions {
        ReadOptions {
            is_per_label_set: job.get("read_per_label_set").boolean().unwrap_or(false),
            tails_from_end: job.get("tail_from_end").boolean().unwrap_or(false),
            ignore_older_than: read_age_limit(&job.get("ignore_older_than")),
            ..ReadOptions::default()
        }
    }

    pub fn of_containers(job: &ConfigValue<'_>) -> ReadOptions {
        let skips_stopped_containers = job.get("skip_stopped_containers").boolean().unwrap_or(false);
        ReadOptions { skips_stopped_containers, ..ReadOptions::default() }
    }

    pub fn is_too_old(&self, path: &Path) -> bool {
        let Some(limit) = self.ignore_older_than else { return false };
        let modified = path.metadata().and_then(|about| about.modified());
        modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > limit))
    }

    /// The position behind the last whole line, if a new log is to begin there.
    pub fn find_tail(&self, path: &Path, job_start: SystemTime) -> Option<LogPosition> {
        if !self.tails_from_end {
            return None;
        }
        let about = path.metadata().ok()?;
        if about.created().is_ok_and(|created| created > job_start) {
            return None;
        }
        let offset = find_last_line_end(path, about.len()).unwrap_or(about.len());
        LogPosition::from_foreign_offset(path, offset, SystemTime::now())
    }
}

fn read_age_limit(value: &ConfigValue<'_>) -> Option<Duration> {
    if value.text()?.starts_with('-') {
        value.warn("a negative age is ignored");
        return None;
    }
    value.duration().filter(|age| !age.is_zero())
}

fn find_last_line_end(path: &Path, length: u64) -> Option<u64> {
    let start = length.saturating_sub(MAX_LINE_BYTES as u64);
    let mut tail = vec![0; (length - start) as usize];
    File::open(path).ok()?.read_exact_at(&mut tail, start).ok()?;

    match memchr::memrchr(b'\n', &tail) {
        // This is half a character of UTF-16.
        Some(index) if tail.get(index + 1) == Some(&0) => None,
        Some(index) => Some(start + index as u64 + 1),
        None if start == 0 => Some(0),
        None => None,
    }
}
