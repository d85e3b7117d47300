//! Stores Ouro's own log lines and metrics as tenant `ouro`, through a distributor like all other rows.

use crate::observe::destination::PushDestination;
use encoding::protobuf::{put_bytes, put_double, put_uint};
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, HeaderValue};
use model::clock::unix_millis;
use model::tenant::OURO_TENANT;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use telemetry::{CapturedLine, CapturedLog, ExposedKind, ExposedMetric, Exposition};
use wire::loki::LokiPushBuilder;

/// How often the types and help texts of metrics are sent.
const METADATA_INTERVAL: Duration = Duration::from_secs(600);
/// Lines about an outage are stored after it, up to this number.
const MAX_UNSENT_LINES: usize = 4096;

pub struct SelfObserver {
    pub exposition: Box<dyn Fn() -> Exposition + Send + Sync>,
    pub captured: CapturedLog,
    pub destination: PushDestination,
    /// The labels `instance` and `namespace`, if several processes or installations may push to the destination.
    pub origin: Vec<(&'static str, String)>,
    pub interval: Duration,
}

pub fn push_headers() -> HeaderMap {
    let headers = [(CONTENT_ENCODING, "snappy"), (tenancy::TENANT_HEADER, OURO_TENANT)];
    headers.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}

impl SelfObserver {
    pub async fn run(mut self) {
        // Push early for the first time, so that a new user's first query has results. A cluster is not ready
        // that soon.
        let is_member = self.origin.iter().any(|(name, _)| *name == "instance");
        let first_pause = Duration::from_millis(if is_member { 10_000 } else { 200 });
        tokio::time::sleep(first_pause.min(self.interval)).await;
        let mut unsent = Vec::new();
        let mut described = None::<Instant>;
        loop {
            self.push_lines(&mut unsent).await;
            let with_metadata = described.is_none_or(|sent| sent.elapsed() >= METADATA_INTERVAL);
            if self.push_metrics(with_metadata).await && with_metadata {
                described = Some(Instant::now());
            }
            tokio::time::sleep(self.interval).await;
        }
    }

    async fn push_lines(&mut self, unsent: &mut Vec<CapturedLine>) {
        unsent.extend(self.captured.take());
        unsent.drain(..unsent.len().saturating_sub(MAX_UNSENT_LINES));
        if unsent.is_empty() {
            return;
        }
        let body = encoding::snappy::compress(&logs_body(unsent, &self.origin));
        if !self.destination.send("/loki/api/v1/push", body).await.is_err_and(|failure| failure.is_transient) {
            unsent.clear();
        }
    }

    /// Returns whether they were stored.
    async fn push_metrics(&mut self, with_metadata: bool) -> bool {
        let now = unix_millis();
        let exposition = (self.exposition)();
        let mut body = metrics_body(exposition.metrics(), &self.origin, now);
        if with_metadata {
            put_metadata(&mut body, exposition.metrics());
        }
        self.destination.send("/api/v1/push", encoding::snappy::compress(&body)).await.is_ok()
    }
}

fn logs_body(lines: &[CapturedLine], origin: &[(&str, String)]) -> Vec<u8> {
    let origin =
        String::from_iter(origin.iter().map(|(name, value)| format!("{name}={}, ", model::quoting::quoted(value))));
    let mut streams: BTreeMap<String, Vec<&CapturedLine>> = BTreeMap::new();
    for line in lines {
        let role = line.target.split("::").next().unwrap_or("").trim_start_matches("ouro_");
        let labels = format!("{{{origin}level={:?}, role={role:?}, service=\"ouro\"}}", line.level);
        streams.entry(labels).or_default().push(line);
    }
    let mut builder = LokiPushBuilder::new();
    for (labels, lines) in streams {
        builder.begin_stream(&labels);
        for line in lines {
            builder.entry(line.time, &line.text, std::iter::empty());
        }
    }
    builder.finish()
}

/// Remote write 1.0: `timeseries = 1 {labels = 1 {name = 1, value = 2}, samples = 2 {value = 1, timestamp = 2}}`.
fn metrics_body(meters: &[ExposedMetric], origin: &[(&str, String)], now: i64) -> Vec<u8> {
    let mut request = Vec::new();
    let mut series = Vec::new();
    let mut message = Vec::new();
    for meter in meters {
        series.clear();
        let name = [meter.name, meter.suffix].concat();
        let mut labels: Vec<(&str, &str)> = vec![("__name__", &name), ("job", "ouro")];
        labels.extend(origin.iter().map(|(name, value)| (*name, value.as_str())));
        labels.extend(meter.labels.iter().map(|(name, value)| (*name, value.as_str())));
        labels.sort_unstable();
        for (name, value) in labels {
            message.clear();
            put_bytes(&mut message, 1, name.as_bytes());
            put_bytes(&mut message, 2, value.as_bytes());
            put_bytes(&mut series, 1, &message);
        }
        message.clear();
        put_double(&mut message, 1, meter.value);
        put_uint(&mut message, 2, now as u64);
        put_bytes(&mut series, 2, &message);
        put_bytes(&mut request, 1, &series);
    }
    request
}

/// `metadata = 3 {type = 1, metric_family_name = 2, help = 4}`, once for each name.
fn put_metadata(request: &mut Vec<u8>, meters: &[ExposedMetric]) {
    let mut message = Vec::new();
    let mut families = Vec::from_iter(meters.iter().rev());
    families.sort_by_key(|meter| meter.name);
    families.dedup_by_key(|meter| meter.name);
    for meter in families {
        message.clear();
        let kind = match meter.kind {
            ExposedKind::Counter => 1,
            ExposedKind::Gauge => 2,
            ExposedKind::Histogram => 3,
        };
        put_uint(&mut message, 1, kind);
        put_bytes(&mut message, 2, meter.name.as_bytes());
        put_bytes(&mut message, 4, meter.help.as_bytes());
        put_bytes(request, 3, &message);
    }
}
