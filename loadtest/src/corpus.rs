//! The parameters of a run, and the request bodies generated from them.

use crate::args::{LoadArgs, LogsCommand, MetricsCommand, TracesCommand};
use crate::logs::LogGenerator;
use crate::metrics::MetricGenerator;
use crate::traces::TraceGenerator;
use anyhow::ensure;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The parameters that determine all generated data except times.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunWorkload {
    pub seed: u64,
    pub tenants: u32,
    pub tenant_prefix: String,
    #[serde(flatten)]
    pub kind: WorkloadKind,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "signal", rename_all = "lowercase")]
pub enum WorkloadKind {
    Logs { streams: u32, lanes: u32, batch: u32, templates: u32 },
    Metrics { series: u32, churn: f64, rw2: bool },
    Traces { lanes: u32, batch: u32, trace_spans: u32 },
}

/// Identifies a body: the `number`-th one of a lane of a tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BodyId {
    pub tenant: u32,
    pub lane: u32,
    pub number: u32,
}

/// The body of one push.
#[derive(Debug, Clone)]
pub struct PushBody {
    pub rows: u32,
    /// The size before compression in bytes.
    pub raw_len: usize,
    /// As it is sent.
    pub payload: Bytes,
}

/// Generates request bodies.
pub enum BodyGenerator {
    Logs(LogGenerator),
    Metrics(MetricGenerator),
    Traces(TraceGenerator),
}

impl RunWorkload {
    fn new(load: &LoadArgs, kind: WorkloadKind) -> RunWorkload {
        RunWorkload { seed: load.seed, tenants: load.tenants, tenant_prefix: load.tenant_prefix.clone(), kind }
    }

    pub fn logs(command: &LogsCommand) -> anyhow::Result<RunWorkload> {
        let lanes = command.lanes.unwrap_or(command.streams.div_ceil(25).min(8)).min(command.streams);
        let rate = if command.load.max { f64::INFINITY } else { command.load.rate };
        let each = rate / f64::from(command.load.tenants * lanes);
        let batch = command.batch.unwrap_or(each.clamp(1.0, 500.0) as u32);
        ensure!(command.streams.div_ceil(lanes) <= 65_535, "an agent has at most 65535 streams: raise --lanes");
        let kind = WorkloadKind::Logs { streams: command.streams, lanes, batch, templates: command.templates };
        Ok(RunWorkload::new(&command.load, kind))
    }

    pub fn metrics(command: &MetricsCommand) -> RunWorkload {
        let MetricsCommand { series, churn, rw2, .. } = *command;
        RunWorkload::new(&command.load, WorkloadKind::Metrics { series, churn, rw2 })
    }

    pub fn traces(command: &TracesCommand) -> RunWorkload {
        let TracesCommand { load, lanes, trace_spans, .. } = command;
        let rate = if load.max { f64::INFINITY } else { load.rate };
        let batch = command.batch.unwrap_or((rate / f64::from(load.tenants * lanes)).clamp(1.0, 512.0) as u32);
        RunWorkload::new(load, WorkloadKind::Traces { lanes: *lanes, batch, trace_spans: *trace_spans })
    }

    pub fn generator(&self) -> Arc<BodyGenerator> {
        Arc::new(match self.kind {
            WorkloadKind::Logs { streams, lanes, batch, templates } => {
                BodyGenerator::Logs(LogGenerator::new(self.seed, streams, lanes, batch, templates))
            }
            WorkloadKind::Metrics { series, churn, rw2 } => {
                BodyGenerator::Metrics(MetricGenerator::new(self.seed, series, churn, rw2))
            }
            WorkloadKind::Traces { lanes, batch, trace_spans } => {
                BodyGenerator::Traces(TraceGenerator { seed: self.seed, lanes, batch, trace_spans })
            }
        })
    }

    pub fn tenant(&self, tenant: u32) -> String {
        format!("{}{tenant}", self.tenant_prefix)
    }
}

impl BodyGenerator {
    /// The number of lanes of each tenant.
    pub fn lanes(&self) -> u32 {
        match self {
            BodyGenerator::Logs(logs) => logs.lanes(),
            BodyGenerator::Metrics(metrics) => metrics.lanes(),
            BodyGenerator::Traces(traces) => traces.lanes,
        }
    }

    /// The number of rows in each body of this lane.
    pub fn rows(&self, lane: u32) -> u32 {
        match self {
            BodyGenerator::Logs(logs) => logs.batch(),
            BodyGenerator::Metrics(metrics) => metrics.series(lane),
            BodyGenerator::Traces(traces) => traces.batch,
        }
    }

    /// Returns the base time of the next body: `now` (Unix nanoseconds), or later if the previous body with base time
    /// `last` requires it. The result is in milliseconds for metrics, and otherwise in nanoseconds.
    pub fn next_base_time(&self, now: i64, last: Option<i64>) -> i64 {
        match self {
            BodyGenerator::Logs(logs) => logs.next_base_time(now, last),
            BodyGenerator::Metrics(metrics) => metrics.next_base_time(now, last),
            BodyGenerator::Traces(_) => last.map_or(now, |last| now.max(last + 1)),
        }
    }

    pub fn body(&self, place: BodyId, base: i64) -> PushBody {
        match self {
            BodyGenerator::Logs(logs) => logs.body(place, base),
            BodyGenerator::Metrics(metrics) => metrics.body(place, base),
            BodyGenerator::Traces(traces) => traces.body(place, base),
        }
    }

    pub fn path(&self) -> &'static str {
        match self {
            BodyGenerator::Logs(_) => "/loki/api/v1/push",
            BodyGenerator::Metrics(_) => "/api/v1/push",
            BodyGenerator::Traces(_) => "/otlp/v1/traces",
        }
    }

    pub fn headers(&self) -> &'static [(&'static str, &'static str)] {
        match self {
            BodyGenerator::Logs(_) => &[("content-type", "application/x-protobuf")],
            BodyGenerator::Traces(_) => &[("content-type", "application/x-protobuf"), ("content-encoding", "snappy")],
            BodyGenerator::Metrics(metrics) if metrics.rw2() => &[
                ("content-type", "application/x-protobuf;proto=io.prometheus.write.v2.Request"),
                ("content-encoding", "snappy"),
                ("x-prometheus-remote-write-version", "2.0.0"),
            ],
            BodyGenerator::Metrics(_) => &[
                ("content-type", "application/x-protobuf"),
                ("content-encoding", "snappy"),
                ("x-prometheus-remote-write-version", "0.1.0"),
            ],
        }
    }
}
