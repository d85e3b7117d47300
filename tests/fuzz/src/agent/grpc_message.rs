//! Reads arbitrary bytes as the body of an OTLP call over gRPC.

use agent_core::outbox::RequestEncoding;
use receivers::parsers::{count_rows, split_grpc_message};
use wire::otlp::OtlpSignal;

pub const SEEDS: &[&[u8]] = &[b"\0\0\0\0\x0e\n\x0c\x12\n\x12\x08*\x06\n\x04line"];

pub fn run(body: &[u8]) {
    let Ok((message, is_gzip)) = split_grpc_message(body, true) else { return };
    assert_eq!(message, &body[5..]);
    let encoding = if is_gzip { RequestEncoding::GzipProtobuf } else { RequestEncoding::Protobuf };
    for signal in [OtlpSignal::Logs, OtlpSignal::Metrics, OtlpSignal::Traces] {
        if let Ok(rows) = count_rows(message, signal, encoding) {
            assert!(is_gzip || rows.valid <= message.len() as u64 / 2);
        }
    }
}
