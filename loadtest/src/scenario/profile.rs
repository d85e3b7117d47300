//! The traffic of typical installations.

use crate::corpus::{BodyGenerator, BodyId, PushBody, RunWorkload, WorkloadKind};
use model::clock::unix_nanos;
use std::f64::consts::TAU;
use std::ops::Range;
use std::sync::Arc;

/// The part of a run with the spike or the noisy tenant.
pub const SURGE: Range<f64> = 0.35..0.75;
/// `limits.ingestion_rate` in the chart's profile `community`, in bytes per second.
const COMMUNITY_RATE_LIMIT: f64 = 256.0 * 1024.0;
const TEMPLATES: u32 = 4;
/// With these, an hour has many rounds of all background work, and caches are full early.
const SOAK_VARIABLES: [(&str, &str); 12] = [
    ("OURO_INGESTER__FLUSH__AGE", "30s"),
    ("OURO_COMPACTOR__INTERVAL", "15s"),
    ("OURO_COMPACTOR__SEGMENT_AGE", "2m"),
    ("OURO_COMPACTOR__GRACE", "4m"),
    ("OURO_COMPACTOR__WINDOW", "10m"),
    // Blocks must get full in the first third. Otherwise all lines are merged again in each eighth window.
    ("OURO_COMPACTOR__BLOCK_BYTES", "256MiB"),
    ("OURO_COMPACTOR__DERIVE_BYTES", "2MiB"),
    ("OURO_QUERIER__CACHE", "32MiB"),
    ("OURO_QUERIER__INDEXES", "32MiB"),
    ("OURO_QUERIER__RESULTS", "8MiB"),
    ("OURO_QUERIER__SUMMARIES", "8MiB"),
    ("OURO_QUERIER__SPANS", "32MiB"),
];

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum LoadProfile {
    /// A package index: 58,000 lines/s on average over one day's curve, and 100,000 series of 500 pods.
    Pypi,
    /// 500 small tenants, and for a while one that sends 100 times its limit of 256 KiB/s.
    Community,
    /// 5,000 lines/s and 1,000 spans/s, and for a while ten times as many.
    Spike,
    /// A steady 5,000 lines/s, 20,000 series and 500 spans/s, with frequent flushes and merges.
    Soak,
}

#[derive(Debug, Clone)]
pub struct TrafficSource {
    pub name: &'static str,
    /// The rows that it pushes or queries.
    pub workload: RunWorkload,
    pub is_query: bool,
    /// Rows or queries per second.
    pub rate: f64,
    pub shape: RateShape,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum RateShape {
    Flat,
    /// From half the rate at night to one and a half at noon.
    Daily,
    Spike,
    /// Only during the surge. Such requests are expected to be refused: they are neither retried nor judged.
    Noise,
}

impl RateShape {
    /// The factor for the rate after this fraction of the run. It is highest at 0.5.
    pub fn factor(self, progress: f64) -> f64 {
        match (self, SURGE.contains(&progress)) {
            (RateShape::Daily, _) => 1.0 - 0.5 * (TAU * progress).cos(),
            (RateShape::Spike, true) => 10.0,
            (RateShape::Noise, false) => 0.0,
            _ => 1.0,
        }
    }
}

impl LoadProfile {
    pub fn sources(self, seed: u64) -> Vec<TrafficSource> {
        let push = |name, tenants, kind, rate, shape| {
            let tenant_prefix = if shape == RateShape::Noise { "noisy-" } else { "load-" }.to_owned();
            TrafficSource {
                name,
                workload: RunWorkload { seed, tenants, tenant_prefix, kind },
                is_query: false,
                rate,
                shape,
            }
        };
        let lines = |streams, lanes, batch| WorkloadKind::Logs { streams, lanes, batch, templates: TEMPLATES };
        let scrapes = |tenants: u32, series: u32| {
            let kind = WorkloadKind::Metrics { series, churn: 0.0, rw2: false };
            push("metrics", tenants, kind, f64::from(tenants * series) / 15.0, RateShape::Flat)
        };
        let (logs, metrics, queries_per_second) = match self {
            Self::Pypi => (push("logs", 1, lines(500, 20, 500), 58_000.0, RateShape::Daily), scrapes(1, 100_000), 0.5),
            Self::Community => (push("logs", 500, lines(5, 1, 10), 1000.0, RateShape::Flat), scrapes(500, 100), 10.0),
            Self::Spike => (push("logs", 10, lines(50, 2, 250), 5000.0, RateShape::Spike), scrapes(10, 1000), 2.0),
            Self::Soak => (push("logs", 4, lines(100, 4, 250), 5000.0, RateShape::Flat), scrapes(4, 5000), 1.0),
        };
        let queries = [logs.queried("logql", queries_per_second), metrics.queried("promql", queries_per_second)];
        let mut sources = [[logs, metrics], queries].concat();
        if let Self::Community = self {
            let mut noisy = push("noisy", 1, lines(100, 4, 500), 0.0, RateShape::Noise);
            noisy.rate = 100.0 * COMMUNITY_RATE_LIMIT / noisy.mean_row_bytes();
            // Also 100 times the queries of another tenant.
            let queries = TrafficSource { shape: RateShape::Noise, ..noisy.queried("noisy-logql", 4.0) };
            sources.extend([noisy, queries]);
        }
        let spans = |trace_spans| WorkloadKind::Traces { lanes: 1, batch: 100, trace_spans };
        let traces = match self {
            Self::Spike => Some(push("traces", 10, spans(20), 1000.0, RateShape::Spike)),
            Self::Soak => Some(push("traces", 4, spans(50), 500.0, RateShape::Flat)),
            Self::Pypi | Self::Community => None,
        };
        if let Some(traces) = traces {
            let queries = traces.queried("traceql", queries_per_second);
            sources.extend([traces, queries]);
        }
        sources
    }

    /// The settings that the profile assumes.
    pub fn server_variables(self, scale: f64) -> Vec<(&'static str, String)> {
        match self {
            Self::Pypi => vec![("OURO_LIMITS__SHARDS", "4".into())],
            Self::Community => vec![
                ("OURO_LIMITS__INGESTION_RATE", format!("{:.0}B", COMMUNITY_RATE_LIMIT * scale)),
                ("OURO_LIMITS__INGESTION_BURST", "8MiB".into()),
            ],
            Self::Spike => Vec::new(),
            Self::Soak => SOAK_VARIABLES.map(|(name, value)| (name, value.to_owned())).to_vec(),
        }
    }
}

impl TrafficSource {
    fn queried(&self, name: &'static str, rate: f64) -> TrafficSource {
        TrafficSource { name, workload: self.workload.clone(), is_query: true, rate, shape: RateShape::Flat }
    }

    /// Returns a generator that has built its templates. During a run, that would count as the target's latency.
    pub fn prepare_generator(&self) -> Arc<BodyGenerator> {
        let corpus = self.workload.generator();
        if !self.is_query {
            distinct_bodies(&corpus).for_each(drop);
        }
        corpus
    }

    fn mean_row_bytes(&self) -> f64 {
        let corpus = self.workload.generator();
        let (bytes, rows) =
            distinct_bodies(&corpus).fold((0, 0), |(bytes, rows), body| (bytes + body.raw_len, rows + body.rows));
        bytes as f64 / f64::from(rows)
    }

    /// The path for range queries, and the panels of a dashboard.
    pub fn dashboard(&self, prometheus_prefix: &str) -> (String, [&'static str; 2]) {
        match self.workload.kind {
            WorkloadKind::Logs { .. } => (
                "/loki/api/v1/query_range".to_owned(),
                [r#"{node="node-00"} |= "GET""#, r#"sum by (app) (count_over_time({node="node-00"}[1m]))"#],
            ),
            WorkloadKind::Metrics { .. } => (
                format!("{prometheus_prefix}/api/v1/query_range"),
                [
                    "sum by (namespace) (rate(container_cpu_usage_seconds_total[1m]))",
                    "topk(5, container_memory_working_set_bytes)",
                ],
            ),
            WorkloadKind::Traces { .. } => (
                "/tempo/api/metrics/query_range".to_owned(),
                ["{status = error} | rate() by (name)", "{kind = server} | quantile_over_time(duration, 0.9)"],
            ),
        }
    }
}

fn distinct_bodies(corpus: &BodyGenerator) -> impl Iterator<Item = PushBody> {
    let base = corpus.next_base_time(unix_nanos(), None);
    let ids = (0..corpus.lanes()).flat_map(|lane| (0..TEMPLATES).map(move |number| BodyId { tenant: 0, lane, number }));
    ids.map(move |id| corpus.body(id, base))
}
