//! The stage `limit` with `drop: true`: token buckets that all runs of a job share.
//!
//! In the agent's dialect, a source that catches up has buckets of its own, which also fill as the times of its lines
//! advance. It then loses only the lines that it would have lost without the delay.

use super::keys::read_required;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use model::clock::unix_nanos;
use model::lock;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::time::Instant;

const DEFAULT_MAX_BUCKETS: usize = 10_000;
/// Older lines are a backlog. Lines that are read at once can seem this old if their times are coarse or buffered.
const MAX_LIVE_AGE_NANOS: i64 = 10_000_000_000;

#[derive(Debug)]
pub(crate) struct LimitStage {
    lines_per_second: f64,
    burst_lines: f64,
    /// Each value of this label has its own bucket.
    label: Option<String>,
    max_buckets: usize,
    dialect: StageDialect,
    hasher: RandomState,
    /// By the hash of the label's value.
    buckets: Mutex<HashMap<u64, LineTokenBucket>>,
}

#[derive(Debug)]
struct LineTokenBucket {
    tokens: f64,
    filled_at: Instant,
    /// In a backlog, the newest time of a line so far, in Unix nanoseconds.
    line_time: Option<i64>,
}

impl LimitStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> Option<LimitStage> {
        if config.get("drop").boolean() != Some(true) {
            config.ignore(
                "without `drop: true` this only delays lines, which the agent does when the server asks for it",
            );
            return None;
        }
        let parse = |text: &str| text.parse().ok().filter(|number: &f64| *number > 0.0 && number.is_finite());
        let positive = |key| read_required(&config.get(key), |text| parse(text).ok_or("expected a number above 0"));
        let label = config.get("by_label_name").non_empty_text().map(str::to_owned);
        let min_buckets = if dialect.is_alloy() { DEFAULT_MAX_BUCKETS } else { 1 };
        let max_buckets = config.get("max_distinct_labels").parse().filter(|count| *count >= min_buckets);
        let [rate, burst] = ["rate", "burst"].map(positive);
        Some(LimitStage {
            lines_per_second: rate?,
            burst_lines: burst?,
            label,
            max_buckets: max_buckets.unwrap_or(DEFAULT_MAX_BUCKETS),
            dialect,
            hasher: RandomState::new(),
            buckets: Mutex::default(),
        })
    }

    pub fn admits(&self, entry: &StageEntry) -> bool {
        match self.label.as_ref().map(|name| entry.label_if_set(name)) {
            Some(None) => true,
            Some(Some("")) if !self.dialect.is_alloy() => true,
            value if self.dialect == StageDialect::Agent && entry.time < unix_nanos() - MAX_LIVE_AGE_NANOS => {
                let key = self.hasher.hash_one((value, entry.source.labels.packed()));
                self.take_token(key, Instant::now(), Some(entry.time))
            }
            value => self.take_token(self.hasher.hash_one(value), Instant::now(), None),
        }
    }

    fn take_token(&self, key: u64, now: Instant, line_time: Option<i64>) -> bool {
        let mut buckets = lock(&self.buckets);
        if buckets.len() >= self.max_buckets && !buckets.contains_key(&key) {
            buckets.clear();
        }
        let bucket =
            buckets.entry(key).or_insert(LineTokenBucket { tokens: self.burst_lines, filled_at: now, line_time });
        let advance_nanos = line_time.zip(bucket.line_time).map_or(0, |(time, newest)| time.saturating_sub(newest));
        let seconds = now.duration_since(bucket.filled_at).as_secs_f64().max(advance_nanos as f64 / 1e9);
        let earned = seconds * self.lines_per_second;
        let tokens = (bucket.tokens + earned).min(self.burst_lines);
        let is_admitted = tokens >= 1.0;
        *bucket = LineTokenBucket {
            tokens: if is_admitted { tokens - 1.0 } else { tokens },
            filled_at: now,
            line_time: line_time.max(bucket.line_time),
        };
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::config::ConfigFile;
    use std::time::Duration;

    #[test]
    fn tokens_return_at_the_rate_up_to_the_burst() {
        let file = ConfigFile::parse("", "{rate: 2, burst: 5, drop: true}");
        let stage = LimitStage::read(&file.root(), StageDialect::Agent).unwrap();
        let start = Instant::now();
        let admitted =
            |second| (0..10).filter(|_| stage.take_token(0, start + Duration::from_secs(second), None)).count();
        assert_eq!([0, 1, 100].map(admitted), [5, 2, 5]);
    }

    #[test]
    fn a_backlog_is_limited_by_the_times_of_its_lines() {
        let file = ConfigFile::parse("", "{rate: 2, burst: 5, drop: true}");
        let stage = LimitStage::read(&file.root(), StageDialect::Agent).unwrap();
        let now = Instant::now();
        let admitted = |second: i64| (0..10).filter(|_| stage.take_token(0, now, Some(second * 1_000_000_000))).count();
        assert_eq!([0, 1, 100, 50, 100].map(admitted), [5, 2, 5, 0, 0]);
    }
}
