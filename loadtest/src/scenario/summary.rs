//! The results of a scenario, as text and as JSON.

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

#[derive(Debug, Default, Serialize)]
pub struct ScenarioReport {
    pub sources: Vec<SourceSummary>,
    pub usage: BTreeMap<String, RoleUsage>,
    pub memory: Vec<MemberMemory>,
    pub merges: Option<u64>,
    pub killed: Vec<String>,
    pub verify: Option<VerifyFindings>,
    pub missed_objectives: Vec<String>,
}

impl ScenarioReport {
    /// Whether any request succeeded, and no row was found to be lost or wrong.
    pub fn is_sound(&self) -> bool {
        self.sources.iter().any(|source| source.requests > source.failed)
            && self.verify.as_ref().is_none_or(VerifyFindings::is_clean)
    }
}

impl fmt::Display for ScenarioReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "source      requests  failed   rows/s   p50 ms   p90 ms   p99 ms   max ms  slowdown")?;
        for SourceSummary { name, requests, failed, rows_per_second, latency_ms, slowdown, .. } in &self.sources {
            let LatencyQuantiles { p50, p90, p99, max } = latency_ms;
            let slowdown = slowdown.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}"));
            write!(f, "{name:<11} {requests:>8} {failed:>7} {rows_per_second:>8.0}")?;
            writeln!(f, " {p50:>8.1} {p90:>8.1} {p99:>8.1} {max:>8.1} {slowdown:>9}")?;
        }
        for source in &self.sources {
            for (kind, error) in &source.errors {
                writeln!(f, "{}: {} × {kind}: {}", source.name, error.count, error.first)?;
            }
        }
        for (role, RoleUsage { cpu_seconds, peak_mib }) in &self.usage {
            writeln!(f, "{role}s: {cpu_seconds:.1} CPU s together, at most {peak_mib} MiB each")?;
        }
        self.memory.iter().try_for_each(|member| writeln!(f, "{member}"))?;
        self.merges.iter().try_for_each(|merges| writeln!(f, "merges: {merges}"))?;
        if !self.killed.is_empty() {
            writeln!(f, "killed: {}", self.killed.join(", "))?;
        }
        self.verify.iter().try_for_each(|findings| writeln!(f, "{findings}"))?;
        self.missed_objectives.iter().try_for_each(|miss| writeln!(f, "missed {miss}"))
    }
}
