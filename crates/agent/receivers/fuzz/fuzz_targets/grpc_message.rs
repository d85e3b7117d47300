//! Reads arbitrary bytes as the body of an OTLP call over gRPC.
#![no_main]

use libfuzzer_sys::fuzz_target;
use agent_core::outbox::RequestEncoding;
use receivers::parsers::{count_rows, split_grpc_message};
use wire::otlp::OtlpSignal;

fuzz_target!(|body: &[u8]| {
    let Ok((message, is_gzip)) = split_grpc_message(body, true) else { return };
    assert_eq!(message, &body[5..]);
    let encoding = if is_gzip { RequestEncoding::GzipProtobuf } else { RequestEncoding::Protobuf };
    for signal in [OtlpSignal::Logs, OtlpSignal::Metrics, OtlpSignal::Traces] {
        if let Ok(rows) = count_rows(message, signal, encoding) {
            assert!(is_gzip || rows.valid <= message.len() as u64 / 2);
        }
    }
});
