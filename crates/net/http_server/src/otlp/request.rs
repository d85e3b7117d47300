//! What the path and the headers of an OTLP request say.

use crate::grpc;
use encoding::compression::BodyEncoding;
use http::HeaderMap;
use wire::otlp::OtlpSignal;

/// How much of a header's value an error quotes.
const MAX_QUOTED_CHARACTERS: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtlpProtocol {
    Protobuf,
    Json,
    Grpc,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OtlpHeaderError {
    #[error("content type {0:?} is not supported: send application/x-protobuf or application/json, or use gRPC")]
    ContentType(String),
    #[error("content encoding {0:?} is not supported: send one of {names}", names = BodyEncoding::NAMES)]
    Compression(String),
}

/// Knows the paths of the specification, also under `/otlp`, and those of Prometheus.
pub fn signal_of_path(path: &str) -> Option<OtlpSignal> {
    match path.strip_prefix("/otlp").unwrap_or(path) {
        "/v1/logs" | "/opentelemetry.proto.collector.logs.v1.LogsService/Export" => Some(OtlpSignal::Logs),
        "/v1/metrics" | "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export" => Some(OtlpSignal::Metrics),
        "/v1/traces" | "/opentelemetry.proto.collector.trace.v1.TraceService/Export" => Some(OtlpSignal::Traces),
        "/api/v1/otlp/v1/metrics" | "/prometheus/api/v1/otlp/v1/metrics" => Some(OtlpSignal::Metrics),
        _ => None,
    }
}

/// Whether an OTLP sender reads the response. That includes one with a wrong base URL, or with another signal.
pub fn is_otlp_path(path: &str) -> bool {
    ["/v1/logs", "/v1/metrics", "/v1/traces"].iter().any(|end| path.ends_with(end))
        || ["/otlp/", "/v1development/", "/opentelemetry.proto."].iter().any(|start| path.starts_with(start))
}

impl OtlpProtocol {
    pub fn of_request(headers: &HeaderMap) -> Result<OtlpProtocol, OtlpHeaderError> {
        let content_type = header_text(headers, "content-type");
        match content_type.split(';').next().unwrap_or("").trim() {
            "application/x-protobuf" => Ok(OtlpProtocol::Protobuf),
            "application/json" => Ok(OtlpProtocol::Json),
            "application/grpc" | "application/grpc+proto" => Ok(OtlpProtocol::Grpc),
            _ => Err(OtlpHeaderError::ContentType(content_type)),
        }
    }

    /// That of the request. An unknown type gets JSON, which a person with curl can read.
    pub fn for_response(headers: &HeaderMap) -> OtlpProtocol {
        let other = if grpc::is_call(headers) { OtlpProtocol::Grpc } else { OtlpProtocol::Json };
        OtlpProtocol::of_request(headers).unwrap_or(other)
    }

    /// With gRPC, the compression applies only to a message that has its flag set.
    pub fn read_encoding(self, headers: &HeaderMap) -> Result<BodyEncoding, OtlpHeaderError> {
        let name = header_text(headers, if self == OtlpProtocol::Grpc { "grpc-encoding" } else { "content-encoding" });
        BodyEncoding::from_name(name.trim()).ok_or(OtlpHeaderError::Compression(name))
    }
}

fn header_text(headers: &HeaderMap, name: &str) -> String {
    let text = String::from_utf8_lossy(headers.get(name).map_or(&[], |value| value.as_bytes()));
    text.chars().take(MAX_QUOTED_CHARACTERS).map(|character| character.to_ascii_lowercase()).collect()
}
