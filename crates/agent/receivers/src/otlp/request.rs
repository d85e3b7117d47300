//! The format of a request: its headers, and gRPC's framing.

use super::error::OtlpError;
use agent_core::outbox::{BodyFormat, RequestEncoding};
use http::{HeaderMap, header};
use wire::otlp::OtlpSignal;

/// A flag for compression, and the length.
const GRPC_HEADER_BYTES: usize = 5;
/// How much of a header's value an error quotes.
const MAX_QUOTED_CHARACTERS: usize = 100;

/// What a path receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RouteContent {
    Otlp(OtlpSignal),
    Zipkin,
}

impl RouteContent {
    pub fn queued_format(self) -> BodyFormat {
        match self {
            RouteContent::Otlp(OtlpSignal::Logs) => BodyFormat::OtlpLogs,
            RouteContent::Otlp(OtlpSignal::Metrics) => BodyFormat::OtlpMetrics,
            RouteContent::Otlp(OtlpSignal::Traces) | RouteContent::Zipkin => BodyFormat::OtlpTraces,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtlpProtocol {
    Protobuf,
    Json,
    Grpc,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestFormat {
    protocol: OtlpProtocol,
    /// With gRPC, this only applies if the message has its flag set.
    is_gzip: bool,
}

impl OtlpProtocol {
    pub fn of_request(headers: &HeaderMap) -> Result<OtlpProtocol, OtlpError> {
        let content_type = header_text(headers, header::CONTENT_TYPE.as_str());
        match content_type.split(';').next().unwrap_or("").trim() {
            "application/x-protobuf" => Ok(OtlpProtocol::Protobuf),
            "application/json" => Ok(OtlpProtocol::Json),
            "application/grpc" | "application/grpc+proto" => Ok(OtlpProtocol::Grpc),
            _ => Err(OtlpError::ContentType(content_type)),
        }
    }
}

impl RequestFormat {
    pub fn read(headers: &HeaderMap, content: RouteContent) -> Result<RequestFormat, OtlpError> {
        let protocol = match content {
            RouteContent::Otlp(_) => OtlpProtocol::of_request(headers)?,
            // Zipkin requires no content type.
            RouteContent::Zipkin => OtlpProtocol::Json,
        };
        let name = if protocol == OtlpProtocol::Grpc { "grpc-encoding" } else { "content-encoding" };
        match header_text(headers, name).trim() {
            "" | "identity" | "none" => Ok(RequestFormat { protocol, is_gzip: false }),
            "gzip" => Ok(RequestFormat { protocol, is_gzip: true }),
            other => Err(OtlpError::Compression(other.to_owned())),
        }
    }

    /// Removes the framing from a body, and returns the encoding of what is left.
    pub fn unframe(self, body: &mut Vec<u8>) -> Result<RequestEncoding, OtlpError> {
        let mut is_gzip = self.is_gzip;
        if self.protocol == OtlpProtocol::Grpc {
            is_gzip = split_grpc_message(body, is_gzip).map_err(|why| OtlpError::Malformed(why.into()))?.1;
            body.drain(..GRPC_HEADER_BYTES);
        }
        Ok(match (self.protocol, is_gzip) {
            (OtlpProtocol::Json, false) => RequestEncoding::Json,
            (OtlpProtocol::Json, true) => RequestEncoding::GzipJson,
            (_, false) => RequestEncoding::Protobuf,
            (_, true) => RequestEncoding::GzipProtobuf,
        })
    }
}

/// Returns the only message of a call, and whether it is compressed.
pub fn split_grpc_message(body: &[u8], has_encoding: bool) -> Result<(&[u8], bool), &'static str> {
    let (&[flag, length @ ..], message) =
        body.split_first_chunk::<GRPC_HEADER_BYTES>().ok_or("it has no gRPC message")?;
    match flag {
        2.. => Err("the gRPC message has unknown flags"),
        1 if !has_encoding => Err("the gRPC message is compressed, but grpc-encoding does not say how"),
        _ if u32::from_be_bytes(length) as usize != message.len() => Err("it is not exactly one gRPC message"),
        _ => Ok((message, flag == 1)),
    }
}

fn header_text(headers: &HeaderMap, name: &str) -> String {
    let text = String::from_utf8_lossy(headers.get(name).map_or(&[], |value| value.as_bytes()));
    text.chars().take(MAX_QUOTED_CHARACTERS).map(|character| character.to_ascii_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_otlp_requires_a_content_type() {
        for (content, is_accepted) in [(RouteContent::Zipkin, true), (RouteContent::Otlp(OtlpSignal::Traces), false)] {
            assert_eq!(RequestFormat::read(&HeaderMap::new(), content).is_ok(), is_accepted, "{content:?}");
        }
    }

    #[test]
    fn a_call_has_exactly_one_message() {
        assert_eq!(split_grpc_message(b"\0\0\0\0\x02ab", true), Ok((&b"ab"[..], false)));
        assert_eq!(split_grpc_message(b"\x01\0\0\0\0", true), Ok((&b""[..], true)));
        let bad: [&[u8]; 6] =
            [b"", b"\0\0\0\0", b"\x01\0\0\0\0", b"\x02\0\0\0\0", b"\0\xff\xff\xff\xffa", b"\0\0\0\0\0\0\0\0\0\0"];
        for body in bad {
            assert!(split_grpc_message(body, false).is_err(), "{body:?}");
        }
    }
}
