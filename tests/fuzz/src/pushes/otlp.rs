//! Converts arbitrary bytes as OTLP, in protobuf and JSON. The result must be readable and within the limit.

use tenancy::{DiscoverySettings, OtlpSettings};
use wire::otlp::logs::{LogMapping, translate};
use wire::otlp::{OtlpSignal, from_json, metrics, sanitize};
use wire::prometheus::RemoteWriteVersion;

pub const SEEDS: &[&[u8]] = &[
    b"\n\x0c\x12\n\x12\x08*\x06\n\x04line",
    br#"{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"a","gauge":{"dataPoints":[{"asInt":1}]}}]}]}]}"#,
];

const LIMIT: usize = 1 << 20;

fn logs(body: &[u8]) {
    let otlp = OtlpSettings::default();
    let discover = DiscoverySettings::default();
    if let Ok(push) = translate(body, LogMapping { otlp: &otlp, discover: &discover, now: 1, limit: LIMIT }) {
        assert!(
            wire::loki::streams(&push).all(|stream| stream.is_ok_and(|stream| stream.entries().all(|e| e.is_ok())))
        );
    }
}

fn write(body: &[u8]) {
    if let Ok(write) = metrics::translate(body, &OtlpSettings::default(), 1, LIMIT) {
        assert!(wire::prometheus::series(&write.body, RemoteWriteVersion::V2).all(|series| series.is_ok()));
    }
}

pub fn run(body: &[u8]) {
    logs(body);
    write(body);
    if let Ok(read) = from_json(body, OtlpSignal::Logs) {
        logs(&read.body);
    }
    if let Ok(read) = from_json(body, OtlpSignal::Metrics) {
        write(&read.body);
    }
    if let Ok(clean) = sanitize(body, OtlpSignal::Logs) {
        assert_eq!(sanitize(&clean, OtlpSignal::Logs), Ok(clean));
    }
}
