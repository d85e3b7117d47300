//! The statistics of a run, as text and as JSON.

use crate::counters::{ErrorCount, LatencyHistogram, LoadCounters};
use crate::verify::VerifyFindings;
use anyhow::Context;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The result of a run.
#[derive(Debug, Clone, Default, Serialize)]
pub struct RunReport {
    pub path: String,
    pub target: String,
    /// The time in which bodies were sent. Rates are relative to it. Rows and bytes include pushes that were in flight
    /// at its end.
    pub seconds: f64,
    pub rows: u64,
    pub pushes: u64,
    /// Bytes before compression.
    pub raw_bytes: u64,
    pub wire_bytes: u64,
    pub rows_per_second: f64,
    pub megabytes_per_second: f64,
    /// The latency of successful pushes, without failed attempts before them.
    pub latency_ms: LatencyQuantiles,
    /// Failed attempts by kind: a status code or a connection error.
    pub errors: BTreeMap<String, ErrorCount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<VerifyFindings>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct LatencyQuantiles {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub max: f64,
}

impl LatencyQuantiles {
    /// In milliseconds.
    pub fn new(histogram: &LatencyHistogram) -> LatencyQuantiles {
        let [p50, p90, p99, max] =
            [0.5, 0.9, 0.99, 1.0].map(|share| histogram.quantile(share).as_micros() as f64 / 1e3);
        LatencyQuantiles { p50, p90, p99, max }
    }
}

impl RunReport {
    /// `in_time` has the rows and bytes that were acknowledged before the end of the time.
    pub fn new(path: &str, target: &str, elapsed: Duration, in_time: (u64, u64), meter: &LoadCounters) -> RunReport {
        let rows = meter.rows.load(Relaxed);
        let raw_bytes = meter.raw_bytes.load(Relaxed);
        let seconds = elapsed.as_secs_f64();
        RunReport {
            path: path.into(),
            target: target.into(),
            seconds,
            rows,
            pushes: meter.pushes.load(Relaxed),
            raw_bytes,
            wire_bytes: meter.wire_bytes.load(Relaxed),
            rows_per_second: in_time.0 as f64 / seconds,
            megabytes_per_second: in_time.1 as f64 / seconds / 1e6,
            latency_ms: LatencyQuantiles::new(&meter.latency),
            errors: meter.errors(),
            verify: None,
        }
    }
}

pub fn write_json(report: &impl Serialize, path: &Path) -> anyhow::Result<()> {
    std::fs::write(path, serde_json::to_vec_pretty(report)?).with_context(|| format!("cannot write {}", path.display()))
}

impl fmt::Display for RunReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = |name: &str, value: String| writeln!(f, "  {name:<16} {value}");
        line("rows", format!("{} in {:.1} s, {} pushes", self.rows, self.seconds, self.pushes))?;
        line("rows/s", format!("{:.0}", self.rows_per_second))?;
        let wire = self.wire_bytes as f64 / 1e6;
        line("MB/s", format!("{:.2} uncompressed ({wire:.1} MB compressed in all)", self.megabytes_per_second))?;
        let LatencyQuantiles { p50, p90, p99, max } = self.latency_ms;
        line("latency ms", format!("p50 {p50:.1}  p90 {p90:.1}  p99 {p99:.1}  max {max:.1}"))?;
        for (kind, error) in &self.errors {
            line("errors", format!("{} × {kind}: {}", error.count, error.first))?;
        }
        if self.errors.is_empty() {
            line("errors", "none".into())?;
        }
        Ok(())
    }
}
