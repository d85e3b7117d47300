//! What `--proof` demands beyond right counts and flat memory, and the settings of its short form.

use super::backlog::BacklogSample;
use super::summary::ScenarioReport;
use std::time::Duration;

/// From this length on, the server has its default settings. With those, the first merge begins after 70 minutes.
pub const FULL_PROOF: Duration = Duration::from_mins(90);
const MAX_MERGE_LAG: Duration = Duration::from_mins(80);
/// About ten minutes of segments at 58,000 lines a second.
const MAX_UNINDEXED_OBJECTS: u64 = 40;
/// A short run has at least this many flushes. Half as many objects may lack an index.
pub const SHORT_RUN_FLUSHES: u32 = 24;
const STORED_BYTES_PER_LINE: f64 = 35.0;

/// Settings with which a shorter run has merges and indexes too.
pub fn shortened_waits(period: Duration, lines_per_second: f64) -> [(&'static str, String); 4] {
    let flush_interval = period / SHORT_RUN_FLUSHES;
    let segment_bytes = flush_interval.as_secs_f64() * lines_per_second * STORED_BYTES_PER_LINE;
    [
        ("OURO_COMPACTOR__INTERVAL", format_wait(flush_interval)),
        ("OURO_COMPACTOR__SEGMENT_AGE", format_wait(period / 8)),
        ("OURO_COMPACTOR__FAN_IN", "4".to_owned()),
        ("OURO_COMPACTOR__DERIVE_BYTES", format!("{}B", (2.0 * segment_bytes).ceil())),
    ]
}

pub fn format_wait(wait: Duration) -> String {
    format!("{}s", wait.as_secs().max(1))
}

pub fn find_proof_misses(report: &ScenarioReport, period: Duration) -> Vec<String> {
    let mut misses = Vec::new();
    for source in &report.sources {
        // Only the CDN sends during the outage, and only it may be told to wait.
        let failed_attempts: u64 = source.errors.values().map(|error| error.count).sum();
        let failures = if source.name == "logs" { source.failed } else { failed_attempts.max(source.failed) };
        if failures > 0 {
            misses.push(format!("whole answers: {} was refused or got no whole answer {failures} times", source.name));
        }
    }
    if let Some(pressure) = &report.pressure {
        misses.extend(pressure.find_overload().map(|overload| format!("ingest keeps up: {overload}")));
        if !pressure.knows_backlog() {
            misses.push("ingest keeps up: the server's backlog is unknown".to_owned());
        }
    }
    misses.extend(find_backlog_misses(report.server.as_ref().map_or(&[], |server| &server.backlog), period));
    misses
}

fn find_backlog_misses(samples: &[BacklogSample], period: Duration) -> Vec<String> {
    let (max_lag, max_unindexed) = if period >= FULL_PROOF {
        (MAX_MERGE_LAG.as_secs(), MAX_UNINDEXED_OBJECTS)
    } else {
        (period.as_secs() * 3 / 5, u64::from(SHORT_RUN_FLUSHES / 2))
    };
    // Indexes give way to new lines while the senders catch up.
    let catching_up = period.as_secs() / 2..period.as_secs() * 5 / 6;

    let mut misses = Vec::new();
    if samples.last().is_none_or(|sample| sample.seconds < catching_up.end) {
        misses.push("merges and indexes keep up: their backlog at the end is unknown".to_owned());
    }
    let lag = samples.iter().map(|sample| sample.merge_lag_seconds).max().unwrap_or(0);
    if lag >= max_lag {
        misses.push(format!("merges keep up: lines waited for {lag} s; the limit is {max_lag} s"));
    }
    let calm_samples = samples.iter().filter(|sample| !catching_up.contains(&sample.seconds));
    let unindexed = calm_samples.map(|sample| sample.unindexed_objects).max().unwrap_or(0);
    if unindexed >= max_unindexed {
        misses.push(format!("indexes keep up: {unindexed} objects had none; the limit is {max_unindexed}"));
    }
    misses
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::counters::LoadCounters;
    use crate::scenario::summary::SourceSummary;

    #[test]
    fn merges_and_indexes_must_have_caught_up() {
        let sample = |&(minutes, lag_minutes, unindexed_objects): &(u64, u64, u64)| BacklogSample {
            seconds: minutes * 60,
            merge_lag_seconds: lag_minutes * 60,
            unindexed_objects,
        };
        for (samples, misses) in [
            (&[(30, 30, 9), (55, 55, 60), (89, 70, 9)][..], 0),
            (&[(30, 30, 60), (89, 70, 9)], 1),
            (&[(89, 89, 60)], 2),
            (&[(30, 30, 9)], 1),
        ] {
            let found = find_backlog_misses(&samples.iter().map(sample).collect::<Vec<_>>(), FULL_PROOF);
            assert_eq!(found.len(), misses, "{found:?}");
        }
    }

    #[test]
    fn only_the_cdn_may_need_retries() {
        let attempts = LoadCounters::default();
        attempts.count_error("503", "later");
        for (name, failed, is_miss) in [("logs", 0, false), ("logs", 1, true), ("neighbour-logs", 0, true)] {
            let sources = vec![SourceSummary { name, failed, errors: attempts.errors(), ..SourceSummary::default() }];
            let misses = find_proof_misses(&ScenarioReport { sources, ..ScenarioReport::default() }, FULL_PROOF);
            assert_eq!(misses.iter().any(|miss| miss.contains(name)), is_miss, "{misses:?}");
        }
    }
}
