//! The traffic of typical installations.

use crate::corpus::{BodyGenerator, BodyId, PushBody, RunWorkload, WorkloadKind};
use crate::pypi::LINES_PER_SECOND;
use crate::pypi::planted::PlantedId;
use model::clock::unix_nanos;
use std::f64::consts::TAU;
use std::ops::Range;
use std::sync::Arc;

/// The part of a run with the spike or the noisy tenant.
pub const SURGE: Range<f64> = 0.35..0.75;
/// `limits.ingestion_rate` in the chart's profile `community`, in bytes per second.
const COMMUNITY_RATE_LIMIT: f64 = 256.0 * 1024.0;
const TEMPLATES: u32 = 4;
const SCRAPE_SECONDS: f64 = 15.0;
const PYPI_COUNTS_PER_SECOND: f64 = 2.0 / 60.0;
/// For each kind of id.
const PYPI_SEARCHES_PER_SECOND: f64 = 4.0 / 60.0;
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
    /// A package index: 58,000 lines/s from its CDN on average over one day's curve, and 100,000 series of 500 pods.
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
    pub kind: SourceKind,
    /// Rows or queries per second.
    pub rate: f64,
    pub shape: RateShape,
}

#[derive(Debug, Clone)]
pub enum SourceKind {
    Pushes(RunWorkload),
    /// The panels of a dashboard for these rows.
    Dashboard(RunWorkload),
    CdnLines,
    PackageCounts,
    LineCounts,
    HomePage,
    PlantedSearches(PlantedId),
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
        let load = |tenants, kind| RunWorkload { seed, tenants, tenant_prefix: "load-".to_owned(), kind };
        let lines = |streams, lanes, batch| WorkloadKind::Logs { streams, lanes, batch, templates: TEMPLATES };
        let spans = |trace_spans| WorkloadKind::Traces { lanes: 1, batch: 100, trace_spans };
        let scrapes = |tenants: u32, series: u32, queries_per_second| {
            let workload = load(tenants, WorkloadKind::Metrics { series, churn: 0.0, rw2: false });
            push_and_query(workload, f64::from(tenants * series) / SCRAPE_SECONDS, RateShape::Flat, queries_per_second)
        };
        let parts = match self {
            Self::Pypi => vec![cdn_sources(), scrapes(1, 100_000, 0.5)],
            Self::Community => vec![
                push_and_query(load(500, lines(5, 1, 10)), 1000.0, RateShape::Flat, 10.0),
                scrapes(500, 100, 10.0),
                noisy_sources(RunWorkload { tenant_prefix: "noisy-".to_owned(), ..load(1, lines(100, 4, 500)) }),
            ],
            Self::Spike => vec![
                push_and_query(load(10, lines(50, 2, 250)), 5000.0, RateShape::Spike, 2.0),
                scrapes(10, 1000, 2.0),
                push_and_query(load(10, spans(20)), 1000.0, RateShape::Spike, 2.0),
            ],
            Self::Soak => vec![
                push_and_query(load(4, lines(100, 4, 250)), 5000.0, RateShape::Flat, 1.0),
                scrapes(4, 5000, 1.0),
                push_and_query(load(4, spans(50)), 500.0, RateShape::Flat, 1.0),
            ],
        };
        parts.concat()
    }

    /// The settings that the profile assumes.
    pub fn server_variables(self, scale: f64) -> Vec<(&'static str, String)> {
        match self {
            Self::Community => vec![
                ("OURO_LIMITS__INGESTION_RATE", format!("{:.0}B", COMMUNITY_RATE_LIMIT * scale)),
                ("OURO_LIMITS__INGESTION_BURST", "8MiB".into()),
            ],
            Self::Pypi | Self::Spike => Vec::new(),
            Self::Soak => SOAK_VARIABLES.map(|(name, value)| (name, value.to_owned())).to_vec(),
        }
    }
}

fn push_and_query(workload: RunWorkload, rate: f64, shape: RateShape, queries_per_second: f64) -> Vec<TrafficSource> {
    let (signal, language) = match workload.kind {
        WorkloadKind::Logs { .. } => ("logs", "logql"),
        WorkloadKind::Metrics { .. } => ("metrics", "promql"),
        WorkloadKind::Traces { .. } => ("traces", "traceql"),
    };
    vec![
        TrafficSource { name: signal, kind: SourceKind::Pushes(workload.clone()), rate, shape },
        TrafficSource::flat(language, SourceKind::Dashboard(workload), queries_per_second),
    ]
}

/// A tenant with 100 times its limit, and 100 times the queries of another tenant.
fn noisy_sources(workload: RunWorkload) -> Vec<TrafficSource> {
    let rate = 100.0 * COMMUNITY_RATE_LIMIT / mean_row_bytes(&workload);
    let shape = RateShape::Noise;
    vec![
        TrafficSource { name: "noisy", kind: SourceKind::Pushes(workload.clone()), rate, shape },
        TrafficSource { name: "noisy-logql", kind: SourceKind::Dashboard(workload), rate: 4.0, shape },
    ]
}

/// The package index with its home page, and a small tenant beside it.
pub fn proof_sources(seed: u64) -> Vec<TrafficSource> {
    let neighbour = |kind| RunWorkload { seed, tenants: 1, tenant_prefix: "neighbour-".to_owned(), kind };
    let lines = neighbour(WorkloadKind::Logs { streams: 5, lanes: 1, batch: 10, templates: TEMPLATES });
    let samples = neighbour(WorkloadKind::Metrics { series: 100, churn: 0.0, rw2: false });

    let mut sources = cdn_sources();
    sources.extend([
        TrafficSource::flat("home", SourceKind::HomePage, 1.0 / 60.0),
        TrafficSource::flat("neighbour-logs", SourceKind::Pushes(lines.clone()), 20.0),
        TrafficSource::flat("neighbour-logql", SourceKind::Dashboard(lines), 0.2),
        TrafficSource::flat("neighbour-metrics", SourceKind::Pushes(samples.clone()), 100.0),
        TrafficSource::flat("neighbour-promql", SourceKind::Dashboard(samples), 0.2),
    ]);
    sources
}

fn cdn_sources() -> Vec<TrafficSource> {
    let search = |name, id| TrafficSource::flat(name, SourceKind::PlantedSearches(id), PYPI_SEARCHES_PER_SECOND);
    vec![
        TrafficSource {
            name: "logs",
            kind: SourceKind::CdnLines,
            rate: LINES_PER_SECOND.into(),
            shape: RateShape::Daily,
        },
        TrafficSource::flat("logql", SourceKind::PackageCounts, PYPI_COUNTS_PER_SECOND),
        TrafficSource::flat("count", SourceKind::LineCounts, PYPI_COUNTS_PER_SECOND),
        search("hash", PlantedId::FileHash),
        search("name", PlantedId::ShortName),
        search("address", PlantedId::Address),
    ]
}

impl TrafficSource {
    fn flat(name: &'static str, kind: SourceKind, rate: f64) -> TrafficSource {
        TrafficSource { name, kind, rate, shape: RateShape::Flat }
    }

    pub fn is_cdn(&self) -> bool {
        matches!(self.kind, SourceKind::CdnLines)
    }

    /// Returns the generator of a workload's pushes, which has built its templates. During a run, that would count as the
    /// target's latency.
    pub fn prepare_generator(&self) -> Option<Arc<BodyGenerator>> {
        let SourceKind::Pushes(workload) = &self.kind else { return None };
        let corpus = workload.generator();
        for _ in distinct_bodies(&corpus) {}
        Some(corpus)
    }
}

fn mean_row_bytes(workload: &RunWorkload) -> f64 {
    let corpus = workload.generator();
    let (bytes, rows) =
        distinct_bodies(&corpus).fold((0, 0), |(bytes, rows), body| (bytes + body.raw_len, rows + body.rows));
    bytes as f64 / f64::from(rows)
}

/// The path for range queries, and the panels of a dashboard.
pub fn dashboard(workload: &RunWorkload, prometheus_prefix: &str) -> (String, [&'static str; 2]) {
    match workload.kind {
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

fn distinct_bodies(corpus: &BodyGenerator) -> impl Iterator<Item = PushBody> {
    let base = corpus.next_base_time(unix_nanos(), None);
    let ids = (0..corpus.lanes()).flat_map(|lane| (0..TEMPLATES).map(move |number| BodyId { tenant: 0, lane, number }));
    ids.map(move |id| corpus.body(id, base))
}
