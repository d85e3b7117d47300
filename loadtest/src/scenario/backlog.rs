//! Whether merges and indexes keep up with the lines.

use super::cdn::{TENANT, unix_seconds};
use super::usage::ServerProcesses;
use crate::args::TargetArgs;
use crate::seed::SeededRng;
use crate::send::build_client;
use crate::verify::{QUERY_TIMEOUT, TargetReader};
use anyhow::Context;
use serde::Serialize;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const MAX_SAMPLE_INTERVAL: Duration = Duration::from_secs(30);
const MIN_SAMPLES: u32 = 16;

#[derive(Debug, Clone, Copy, Serialize)]
pub struct BacklogSample {
    /// Since the start of the run.
    pub seconds: u64,
    /// How long ago the oldest lines that are still in segments were flushed.
    pub merge_lag_seconds: u64,
    /// The segments and blocks that a search for an absent id must open, because no period index rules them out.
    pub unindexed_objects: u64,
}

/// The number of flushed lines at each sample. `ouro_compactor_lag_seconds` would not do: it follows the catalog only
/// once in each `compactor.interval`.
#[derive(Default)]
struct FlushHistory(Vec<(u64, u64)>);

struct BacklogProbe {
    client: reqwest::Client,
    status_url: String,
    reader: TargetReader,
    start_unix_seconds: i64,
    flushes: FlushHistory,
}

/// Samples the backlog until `period` is over, and prints each sample with the usage of the processes.
pub async fn watch_backlog(
    target: &TargetArgs,
    processes: &ServerProcesses,
    start_unix_seconds: i64,
    period: Duration,
) -> anyhow::Result<Vec<BacklogSample>> {
    let mut probe = BacklogProbe {
        client: build_client(target, QUERY_TIMEOUT)?,
        status_url: format!("{}/compactor/status", target.query.first().context("no querier")?),
        reader: TargetReader::new(target, QUERY_TIMEOUT, Arc::default())?,
        start_unix_seconds,
        flushes: FlushHistory::default(),
    };
    let start = Instant::now();
    let cpu_before = processes.cpu_seconds();
    let interval = MAX_SAMPLE_INTERVAL.min(period / MIN_SAMPLES);

    let mut samples = Vec::new();
    while start.elapsed() + interval < period {
        sleep_until(Instant::now() + interval).await;
        let Some(_uptime) = processes.delay_outage() else { continue };
        let seconds = start.elapsed().as_secs();
        let cores = (processes.cpu_seconds() - cpu_before) / start.elapsed().as_secs_f64();
        let mib = processes.resident_mib();
        let backlog = match probe.take_sample(seconds).await {
            Ok(sample) => {
                samples.push(sample);
                format!("merge lag {} s, {} unindexed objects", sample.merge_lag_seconds, sample.unindexed_objects)
            }
            Err(error) => format!("the backlog is unknown: {error:#}"),
        };
        eprintln!("{seconds} s: {cores:.2} cores so far, {mib} MiB, {backlog}");
    }
    Ok(samples)
}

impl BacklogProbe {
    async fn take_sample(&mut self, seconds: u64) -> anyhow::Result<BacklogSample> {
        let status = self.client.get(&self.status_url).send().await?.error_for_status()?.bytes().await?;
        let status: Value = serde_json::from_slice(&status)?;
        let mut flushed = 0;
        let mut merged = 0;
        for level in status["objects"].as_array().context("the compactor's status lists no objects")? {
            let rows = if level["signal"] == "logs" { level["rows"].as_u64().unwrap_or(0) } else { 0 };
            flushed += rows;
            if level["kind"] != "segments" {
                merged += rows;
            }
        }
        let merge_lag_seconds = self.flushes.record(seconds, flushed, merged);
        Ok(BacklogSample { seconds, merge_lag_seconds, unindexed_objects: self.count_unindexed(seconds).await? })
    }

    async fn count_unindexed(&self, seconds: u64) -> anyhow::Result<u64> {
        let absent_id = SeededRng::new(&[seconds]).hex_digits(32);
        let parameters = [
            ("query", format!(r#"{{service_name=~".+"}} |= "/{absent_id}/""#)),
            ("start", self.start_unix_seconds.to_string()),
            ("end", (unix_seconds() + 1).to_string()),
            ("explain", "true".to_owned()),
        ];
        let answer = self.reader.get(TENANT, "/loki/api/v1/query_range", &parameters).await?;
        let answer: Value = serde_json::from_slice(&answer)?;
        let reads = answer["data"]["explain"]["reads"].as_array().context("the answer has no explanation")?;
        Ok(reads.iter().filter(|read| read["source"] == "objects").filter_map(|read| read["count"].as_u64()).sum())
    }
}

impl FlushHistory {
    /// Returns the lag of merges in seconds. They take the oldest lines first.
    fn record(&mut self, seconds: u64, flushed: u64, merged: u64) -> u64 {
        self.0.push((seconds, flushed));
        let first_unmerged = self.0.iter().find(|(_, lines)| *lines > merged);
        first_unmerged.map_or(0, |(flushed_at, _)| seconds - flushed_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_is_the_age_of_the_oldest_unmerged_lines() {
        let mut history = FlushHistory::default();
        for (seconds, flushed, merged, lag) in
            [(10, 0, 0, 0), (20, 5, 0, 0), (30, 9, 0, 10), (40, 12, 0, 20), (50, 15, 9, 10), (60, 15, 15, 0)]
        {
            assert_eq!(history.record(seconds, flushed, merged), lag, "at {seconds} s");
        }
    }
}
