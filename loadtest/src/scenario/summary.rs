//! The results of a scenario, as text and as JSON.

use super::backlog::BacklogSample;
use super::cdn::{CdnFindings, PressureHistory};
use super::memory::MemberMemory;
use super::profile::{RateShape, SURGE, TrafficSource};
use super::usage::RoleUsage;
use crate::counters::{ErrorCount, LatencyHistogram, LoadCounters};
use crate::report::LatencyQuantiles;
use crate::verify::VerifyFindings;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// New connections and series slow down this first part of a run. As a baseline it would flatter the surge.
const WARM_UP: f64 = 0.1;
const BACKLOG_COLUMNS: usize = 12;

#[derive(Default)]
pub struct SourceMeter {
    pub attempts: Arc<LoadCounters>,
    requests: AtomicU64,
    failed: AtomicU64,
    all: LatencyHistogram,
    calm: LatencyHistogram,
    surge: LatencyHistogram,
}

impl SourceMeter {
    /// Records a request that was due after this fraction of the run. One that failed has no latency.
    pub fn record(&self, progress: f64, latency: Option<Duration>) {
        self.requests.fetch_add(1, Relaxed);
        let Some(latency) = latency else {
            self.failed.fetch_add(1, Relaxed);
            return;
        };
        self.all.record(latency);
        if SURGE.contains(&progress) {
            self.surge.record(latency);
        } else if progress >= WARM_UP {
            self.calm.record(latency);
        }
    }

    pub fn summarize(&self, source: &TrafficSource, period: Duration) -> SourceSummary {
        let [calm, surge] = [&self.calm, &self.surge].map(|histogram| histogram.quantile(0.99).as_secs_f64());
        SourceSummary {
            name: source.name,
            is_noise: source.shape == RateShape::Noise,
            requests: self.requests.load(Relaxed),
            failed: self.failed.load(Relaxed),
            rows_per_second: self.attempts.rows.load(Relaxed) as f64 / period.as_secs_f64(),
            raw_bytes: self.attempts.raw_bytes.load(Relaxed),
            wire_bytes: self.attempts.wire_bytes.load(Relaxed),
            latency_ms: LatencyQuantiles::new(&self.all),
            slowdown: (calm > 0.0 && surge > 0.0).then(|| surge / calm),
            errors: self.attempts.errors(),
        }
    }
}

#[derive(Debug, Default, Serialize)]
pub struct SourceSummary {
    pub name: &'static str,
    pub is_noise: bool,
    pub requests: u64,
    /// Requests that did not succeed in any attempt.
    pub failed: u64,
    pub rows_per_second: f64,
    pub raw_bytes: u64,
    pub wire_bytes: u64,
    pub latency_ms: LatencyQuantiles,
    /// The 99th percentile during the surge, divided by that before and after it.
    pub slowdown: Option<f64>,
    /// Failed attempts by kind.
    pub errors: BTreeMap<String, ErrorCount>,
}

/// The started processes while the sources ran.
#[derive(Debug, Serialize)]
pub struct ServerSummary {
    /// Of all processes together, on average.
    pub cores: f64,
    pub generator_cores: f64,
    pub backlog: Vec<BacklogSample>,
}

impl ServerSummary {
    /// The highest value of a measure of the backlog. `None` without samples.
    pub fn worst(&self, read: fn(&BacklogSample) -> u64) -> Option<f64> {
        self.backlog.iter().map(read).max().map(|value| value as f64)
    }

    fn write_backlog(&self, f: &mut fmt::Formatter<'_>, title: &str, read: fn(&BacklogSample) -> u64) -> fmt::Result {
        write!(f, "{title:<29}")?;
        for samples in self.backlog.chunks(self.backlog.len().div_ceil(BACKLOG_COLUMNS).max(1)) {
            write!(f, " {:>5}", samples.iter().map(read).max().unwrap_or(0))?;
        }
        writeln!(f)
    }
}

impl fmt::Display for ServerSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "cores on average: {:.2} for the server, {:.2} for the generator",
            self.cores, self.generator_cores
        )?;
        self.write_backlog(f, "merge lag over time, s:", |sample| sample.merge_lag_seconds)?;
        self.write_backlog(f, "unindexed objects over time:", |sample| sample.unindexed_objects)
    }
}

#[derive(Debug, Default, Serialize)]
pub struct ScenarioReport {
    pub sources: Vec<SourceSummary>,
    pub server: Option<ServerSummary>,
    pub usage: BTreeMap<String, RoleUsage>,
    pub memory: Vec<MemberMemory>,
    pub merges: Option<u64>,
    /// What one ingester has written to its journal.
    pub journal_bytes: Option<u64>,
    pub pressure: Option<PressureHistory>,
    pub killed: Vec<String>,
    pub verify: Option<VerifyFindings>,
    pub cdn: Option<CdnFindings>,
    pub missed_objectives: Vec<String>,
}

impl ScenarioReport {
    /// Whether any request succeeded, and no row was found to be lost or wrong.
    pub fn is_sound(&self) -> bool {
        self.sources.iter().any(|source| source.requests > source.failed)
            && self.verify.as_ref().is_none_or(VerifyFindings::is_clean)
            && self.cdn.as_ref().is_none_or(CdnFindings::is_clean)
    }
}

impl fmt::Display for ScenarioReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "source            requests  failed   rows/s   p50 ms   p90 ms   p99 ms   max ms  slowdown")?;
        for SourceSummary { name, requests, failed, rows_per_second, latency_ms, slowdown, .. } in &self.sources {
            let LatencyQuantiles { p50, p90, p99, max } = latency_ms;
            let slowdown = slowdown.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}"));
            write!(f, "{name:<17} {requests:>8} {failed:>7} {rows_per_second:>8.0}")?;
            writeln!(f, " {p50:>8.1} {p90:>8.1} {p99:>8.1} {max:>8.1} {slowdown:>9}")?;
        }
        for source in &self.sources {
            for (kind, error) in &source.errors {
                writeln!(f, "{}: {} × {kind}: {}", source.name, error.count, error.first)?;
            }
        }

        let line_bytes: u64 =
            self.sources.iter().filter(|source| source.name == "logs").map(|logs| logs.raw_bytes).sum();
        for (role, RoleUsage { cpu_seconds, peak_mib }) in &self.usage {
            write!(f, "{role}: {cpu_seconds:.1} CPU s")?;
            if line_bytes > 0 {
                write!(f, " ({:.1} for each GB of lines)", cpu_seconds / line_bytes as f64 * 1e9)?;
            }
            writeln!(f, ", at most {peak_mib} MiB in a process")?;
        }
        if let Some(bytes) = self.journal_bytes
            && line_bytes > 0
        {
            writeln!(
                f,
                "journal of one ingester: {:.3} bytes for each byte of lines",
                bytes as f64 / line_bytes as f64
            )?;
        }
        if let Some(pressure) = &self.pressure {
            writeln!(f, "in the last quarter: {pressure}")?;
            if let Some(rate) = pressure.encoding_rate() {
                writeln!(f, "encoded after the first quarter: {rate:.0} lines/s")?;
            }
        }
        if let Some(server) = &self.server {
            write!(f, "{server}")?;
        }
        for member in &self.memory {
            writeln!(f, "{member}")?;
        }
        if let Some(merges) = self.merges {
            writeln!(f, "merges: {merges}")?;
        }
        if !self.killed.is_empty() {
            writeln!(f, "killed: {}", self.killed.join(", "))?;
        }

        if let Some(findings) = &self.cdn {
            write!(f, "{findings}")?;
        }
        if let Some(findings) = &self.verify {
            writeln!(f, "{findings}")?;
        }
        for miss in &self.missed_objectives {
            writeln!(f, "missed {miss}")?;
        }
        Ok(())
    }
}
