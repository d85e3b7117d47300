//! Reads any bytes as a gRPC call, as tags, and as a trace.

use spans::api::grpc::{TempoCallKind, read_frame};
use spans::api::tag_search::{DurationBounds, parse_logfmt_tags, tempo_query};
use spans::api::{OtlpJsonDialect, OtlpJsonWriter, SpanWalker, parse_trace_id};

pub const SEEDS: &[&[u8]] =
    &[b"\n%\x12#\x12!\n\x100123456789abcdef\x12\x0801234567*\x03GET", br#"a=b c="d e""#, b"\0\0\0\0\x04B\x02{}"];

pub fn run(data: &[u8]) {
    for encoding in ["gzip", "snappy", "zstd"] {
        drop(read_frame(data, encoding));
    }
    for kind in [TempoCallKind::Search, TempoCallKind::TagNames, TempoCallKind::TagValues, TempoCallKind::Metrics] {
        drop(kind.decode_params(data));
    }
    let text = String::from_utf8_lossy(data);
    drop(parse_trace_id(&text));
    drop(parse_logfmt_tags(&text).and_then(|tags| tempo_query(&tags, DurationBounds::default())));

    let mut writer = OtlpJsonWriter::new(OtlpJsonDialect::Tempo);
    let mut json = Vec::new();
    for step in SpanWalker::new(data.to_vec().into()).flatten() {
        writer.write_step(&mut json, &step).expect("every span has JSON");
    }
}
