//! Checks that a body is an OTLP request, and counts its log records, data points or spans.

use super::error::OtlpError;
use super::instance_id::lacks_instance_ids;
use super::remote_write::ROW_FIELDS;
use agent_core::outbox::{BodyFormat, MAX_BODY_BYTES, RequestEncoding};
use encoding::compression::BodyEncoding;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use encoding::{grpc, gzip, snappy};
use http::HeaderMap;
use http_server::otlp::OtlpProtocol;
use model::ByteSize;
use model::clock::unix_nanos;
use spans::requests::zipkin;
use std::fmt::Display;
use wire::conversion_limit::ConversionLimit;
use wire::otlp::{OtlpJsonBody, OtlpSignal, from_json_within};

/// As in the OpenTelemetry Collector.
const MAX_INFLATED_SIZE: ByteSize = ByteSize::mib(20);
/// The numbers of the fields from a request down to its rows: resources, scopes, and log records or spans.
const RECORD_PATH: &[&[u32]] = &[&[1], &[2], &[2]];
/// Resources, scopes, metrics, the five kinds of data, and points.
const METRIC_PATH: &[&[u32]] = &[&[1], &[2], &[2], &[5, 7, 9, 10, 11], &[1]];
/// Streams and entries.
const LOKI_PATH: &[&[u32]] = &[&[1], &[2]];
const REMOTE_WRITE_PATH: &[&[u32]] = &[&[1], ROW_FIELDS];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowCount {
    pub valid: u64,
    /// Rows in JSON that the server will skip.
    pub invalid: u64,
    pub first_error: Option<String>,
}

/// What a path receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RouteContent {
    Otlp(OtlpSignal),
    Zipkin,
    LokiPush,
    RemoteWrite,
}

#[derive(Clone, Copy)]
pub struct RequestFormat {
    pub content: RouteContent,
    pub protocol: OtlpProtocol,
    pub encoding: BodyEncoding,
}

/// A body as it is queued.
#[derive(Clone)]
pub struct CheckedBody {
    pub body: Vec<u8>,
    pub encoding: RequestEncoding,
    pub rows: RowCount,
    /// Only for OTLP's metrics.
    pub lacks_instance_ids: bool,
}

impl CheckedBody {
    /// `signal` is `None` for Loki's pushes and for remote write.
    pub fn to_protobuf(&self, signal: Option<OtlpSignal>) -> Result<Vec<u8>, OtlpError> {
        let compression = match self.encoding {
            RequestEncoding::Protobuf | RequestEncoding::Json => BodyEncoding::None,
            RequestEncoding::GzipProtobuf | RequestEncoding::GzipJson => BodyEncoding::Gzip,
            RequestEncoding::SnappyProtobuf => BodyEncoding::Snappy,
        };
        let plain = compression.decompress(&self.body, MAX_INFLATED_SIZE.as_usize()).map_err(to_refusal)?;
        match (self.encoding, signal) {
            (RequestEncoding::Json | RequestEncoding::GzipJson, Some(signal)) => {
                Ok(convert_json(&plain, |json, limit| from_json_within(json, signal, limit))?.body)
            }
            _ => Ok(plain.into_owned()),
        }
    }
}

impl RequestFormat {
    pub fn read(headers: &HeaderMap, content: RouteContent) -> Result<RequestFormat, OtlpError> {
        let protocol = match content {
            RouteContent::Otlp(_) => OtlpProtocol::of_request(headers)?,
            // Zipkin requires no content type.
            RouteContent::Zipkin => OtlpProtocol::Json,
            RouteContent::LokiPush if OtlpProtocol::of_request(headers) == Ok(OtlpProtocol::Json) => OtlpProtocol::Json,
            RouteContent::LokiPush => OtlpProtocol::Protobuf,
            RouteContent::RemoteWrite if is_remote_write_v2(headers) => return Err(OtlpError::RemoteWriteVersion),
            RouteContent::RemoteWrite => {
                return Ok(RequestFormat { content, protocol: OtlpProtocol::Protobuf, encoding: BodyEncoding::Snappy });
            }
        };
        Ok(RequestFormat { content, protocol, encoding: protocol.read_encoding(headers)? })
    }

    pub fn queued_format(self) -> BodyFormat {
        match self.content {
            RouteContent::Otlp(OtlpSignal::Logs) => BodyFormat::OtlpLogs,
            RouteContent::Otlp(OtlpSignal::Metrics) => BodyFormat::OtlpMetrics,
            RouteContent::Otlp(OtlpSignal::Traces) | RouteContent::Zipkin => BodyFormat::OtlpTraces,
            RouteContent::LokiPush => BodyFormat::LokiPush,
            RouteContent::RemoteWrite => BodyFormat::RemoteWrite,
        }
    }
}

fn is_remote_write_v2(headers: &HeaderMap) -> bool {
    let content_type = headers.get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    content_type.is_some_and(|text| text.contains("io.prometheus.write.v2"))
}

/// The contents of attributes, and the tenant's limits, are left to the server.
pub fn check_body(mut body: Vec<u8>, format: RequestFormat) -> Result<CheckedBody, OtlpError> {
    let RequestFormat { content, protocol, mut encoding } = format;
    if protocol == OtlpProtocol::Grpc {
        (_, encoding) = grpc::read_message(&body, encoding).map_err(to_refusal)?;
        body.drain(..grpc::HEADER_BYTES);
    }
    let plain = encoding.decompress(&body, MAX_INFLATED_SIZE.as_usize()).map_err(to_refusal)?;
    let signal = match content {
        RouteContent::Otlp(signal) => signal,
        RouteContent::Zipkin => return translate_zipkin(&plain),
        RouteContent::LokiPush => return check_loki_push(&plain, format),
        RouteContent::RemoteWrite => {
            let valid = count_along(ProtobufFields::new(&plain), REMOTE_WRITE_PATH).map_err(to_refusal)?;
            let rows = RowCount { valid, ..RowCount::default() };
            return Ok(CheckedBody {
                body,
                encoding: RequestEncoding::SnappyProtobuf,
                rows,
                lacks_instance_ids: false,
            });
        }
    };

    let is_metrics = signal == OtlpSignal::Metrics;
    let (rows, lacks_instance_ids) = if protocol == OtlpProtocol::Json {
        let converted = convert_json(&plain, |json, limit| from_json_within(json, signal, limit))?;
        (count_converted(&converted, signal)?, is_metrics && lacks_instance_ids(&converted.body))
    } else {
        let rows = RowCount { valid: count_rows(&plain, signal)?, ..RowCount::default() };
        (rows, is_metrics && lacks_instance_ids(&plain))
    };

    // gzip is the only compression that every OTLP server must take.
    if !matches!(encoding, BodyEncoding::None | BodyEncoding::Gzip) {
        body = compress_for_queue(&plain)?;
    }
    let encoding = match (protocol, encoding) {
        (OtlpProtocol::Json, BodyEncoding::None) => RequestEncoding::Json,
        (OtlpProtocol::Json, _) => RequestEncoding::GzipJson,
        (_, BodyEncoding::None) => RequestEncoding::Protobuf,
        _ => RequestEncoding::GzipProtobuf,
    };
    Ok(CheckedBody { body, encoding, rows, lacks_instance_ids })
}

/// Spans without a time get it here, so that it does not depend on how long they are queued.
fn translate_zipkin(json: &[u8]) -> Result<CheckedBody, OtlpError> {
    let translated = convert_json(json, |json, limit| zipkin::translate(json, unix_nanos(), limit))?;
    let rows = count_converted(&translated, OtlpSignal::Traces)?;
    Ok(CheckedBody {
        body: compress_for_queue(&translated.body)?,
        encoding: RequestEncoding::GzipProtobuf,
        rows,
        lacks_instance_ids: false,
    })
}

fn check_loki_push(body: &[u8], format: RequestFormat) -> Result<CheckedBody, OtlpError> {
    let mut rows = RowCount::default();
    let push = if format.protocol == OtlpProtocol::Json {
        let json = convert_json(body, wire::loki::from_json_within)?;
        rows.invalid = json.refused;
        rows.first_error = json.first_error;
        json.body
    } else {
        // Protobuf has Snappy, whether or not a header says so.
        let remaining = if format.encoding == BodyEncoding::Snappy { BodyEncoding::None } else { BodyEncoding::Snappy };
        let plain = remaining.decompress(body, MAX_INFLATED_SIZE.as_usize()).map_err(to_refusal)?;
        wire::loki::sanitize(&plain).map_err(to_refusal)?
    };

    rows.valid = count_along(ProtobufFields::new(&push), LOKI_PATH).map_err(to_refusal)?;
    Ok(CheckedBody {
        body: snappy::compress(&push),
        encoding: RequestEncoding::SnappyProtobuf,
        rows,
        lacks_instance_ids: false,
    })
}

pub fn check_size(len: usize, limit: usize) -> Result<(), DecodeError> {
    if len > limit { Err(DecodeError::TooLarge { len, limit }) } else { Ok(()) }
}

/// Returns the bytes of the first field with this number.
pub fn find_field(message: &[u8], number: u32) -> Result<Option<&[u8]>, DecodeError> {
    ProtobufFields::new(message).with_number(number).next().map(|field| field?.bytes()).transpose()
}

pub fn compress_for_queue(plain: &[u8]) -> Result<Vec<u8>, OtlpError> {
    let compressed = gzip::compress(plain);
    if compressed.len() > MAX_BODY_BYTES {
        return Err(OtlpError::TooLarge { limit: ByteSize(MAX_BODY_BYTES as u64), state: "as OTLP with gzip" });
    }
    Ok(compressed)
}

fn convert_json<T, E: Display>(
    json: &[u8],
    convert: impl FnOnce(&[u8], &ConversionLimit) -> Result<T, E>,
) -> Result<T, OtlpError> {
    ConversionLimit::apply(json, MAX_INFLATED_SIZE.as_usize(), |limit| convert(json, limit))
        .map_err(|_| OtlpError::TooLarge { limit: MAX_INFLATED_SIZE, state: "as protobuf" })?
        .map_err(|error| OtlpError::Malformed(error.to_string()))
}

fn count_converted(json: &OtlpJsonBody, signal: OtlpSignal) -> Result<RowCount, OtlpError> {
    Ok(RowCount {
        valid: count_rows(&json.body, signal)?,
        invalid: json.refused,
        first_error: json.first_error.clone(),
    })
}

fn count_rows(message: &[u8], signal: OtlpSignal) -> Result<u64, OtlpError> {
    let path = if signal == OtlpSignal::Metrics { METRIC_PATH } else { RECORD_PATH };
    count_along(ProtobufFields::new(message), path).map_err(to_refusal)
}

fn count_along(mut fields: ProtobufFields<'_>, path: &[&[u32]]) -> Result<u64, DecodeError> {
    let mut rows = u64::from(path.is_empty());
    while let Some(field) = fields.read()? {
        if let Some((_, rest)) = path.split_first().filter(|(numbers, _)| numbers.contains(&field.number)) {
            rows += count_along(field.message()?, rest)?;
        }
    }
    Ok(rows)
}

fn to_refusal(error: DecodeError) -> OtlpError {
    match error {
        DecodeError::TooLarge { .. } => OtlpError::TooLarge { limit: MAX_INFLATED_SIZE, state: "once decompressed" },
        error => OtlpError::Malformed(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_json(body: Vec<u8>, encoding: BodyEncoding) -> Result<CheckedBody, OtlpError> {
        let content = RouteContent::Otlp(OtlpSignal::Metrics);
        check_body(body, RequestFormat { content, protocol: OtlpProtocol::Json, encoding })
    }

    #[test]
    fn only_otlp_requires_a_content_type() {
        for (content, is_accepted) in [(RouteContent::Zipkin, true), (RouteContent::Otlp(OtlpSignal::Traces), false)] {
            assert_eq!(RequestFormat::read(&HeaderMap::new(), content).is_ok(), is_accepted, "{content:?}");
        }
    }

    #[test]
    fn other_compressions_are_queued_as_gzip() {
        let stored_block = b"\x01\x02\0\xfd\xff{}".to_vec();
        for (body, encoding) in [(stored_block, BodyEncoding::Deflate), (snappy::compress(b"{}"), BodyEncoding::Snappy)]
        {
            let checked = check_json(body, encoding).unwrap();
            assert_eq!((checked.encoding, checked.body), (RequestEncoding::GzipJson, gzip::compress(b"{}")));
        }
    }

    #[test]
    fn the_points_of_every_kind_of_metric_count() {
        let kinds = ["gauge", "sum", "histogram", "exponentialHistogram", "summary"];
        let metrics = kinds.map(|kind| format!(r#"{{"name": "m", "{kind}": {{"dataPoints": [{{}}, {{}}]}}}}"#));
        let json = format!(r#"{{"resourceMetrics": [{{"scopeMetrics": [{{"metrics": [{}]}}]}}]}}"#, metrics.join(","));
        assert_eq!(check_json(json.into(), BodyEncoding::None).unwrap().rows.valid, 10);
    }

    #[test]
    fn a_compressed_body_is_limited() {
        let bomb = gzip::compress(&[0; 1 << 20]).repeat(21);
        let error = check_json(bomb, BodyEncoding::Gzip).err().unwrap();
        assert_eq!(error, OtlpError::TooLarge { limit: MAX_INFLATED_SIZE, state: "once decompressed" });
    }
}
