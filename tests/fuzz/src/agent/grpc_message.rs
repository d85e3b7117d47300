//! Reads arbitrary bytes as the body of an OTLP call over gRPC.

use agent_sources::receivers::parsers::{RequestFormat, RouteContent, check_body};
use encoding::compression::BodyEncoding;
use http_server::otlp::OtlpProtocol;
use wire::otlp::OtlpSignal;

pub const SEEDS: &[&[u8]] = &[b"\0\0\0\0\x0e\n\x0c\x12\n\x12\x08*\x06\n\x04line"];

pub fn run(body: &[u8]) {
    for encoding in BodyEncoding::NAMES.split(',').filter_map(BodyEncoding::from_name) {
        for content in [OtlpSignal::Logs, OtlpSignal::Metrics, OtlpSignal::Traces].map(RouteContent::Otlp) {
            let format = RequestFormat { content, protocol: OtlpProtocol::Grpc, encoding };
            if let Ok(checked) = check_body(body.to_vec(), format)
                && body[0] == 0
            {
                assert_eq!(checked.body, &body[5..]);
                assert!(checked.rows.valid <= checked.body.len() as u64 / 2);
            }
        }
    }
}
