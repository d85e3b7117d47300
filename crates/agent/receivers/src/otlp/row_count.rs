//! Checks that a body is an OTLP request, and counts its log records, data points or spans.

use super::error::OtlpError;
use agent_core::outbox::{MAX_BODY_BYTES, RequestEncoding};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::ByteSize;
use model::clock::unix_nanos;
use spans::requests::zipkin;
use std::borrow::Cow;
use std::fmt::Display;
use wire::conversion_limit::ConversionLimit;
use wire::otlp::{OtlpJsonBody, OtlpSignal, from_json_within};

/// As in the OpenTelemetry Collector.
const MAX_INFLATED_SIZE: ByteSize = ByteSize::mib(20);
/// The numbers of the fields from a request down to its rows: resources, scopes, and log records or spans.
const RECORD_PATH: &[&[u32]] = &[&[1], &[2], &[2]];
/// Resources, scopes, metrics, the five kinds of data, and points.
const METRIC_PATH: &[&[u32]] = &[&[1], &[2], &[2], &[5, 7, 9, 10, 11], &[1]];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowCount {
    pub valid: u64,
    /// Rows in JSON that the server will skip.
    pub invalid: u64,
    pub first_error: Option<String>,
}

/// The contents of attributes, and the tenant's limits, are left to the server.
pub fn count_rows(body: &[u8], signal: OtlpSignal, encoding: RequestEncoding) -> Result<RowCount, OtlpError> {
    let mut message = decompress(body, encoding)?;
    let mut count = RowCount::default();
    if matches!(encoding, RequestEncoding::Json | RequestEncoding::GzipJson) {
        let converted = convert_json(&message, |json, limit| from_json_within(json, signal, limit))?;
        count = RowCount { valid: 0, invalid: converted.refused, first_error: converted.first_error };
        message = converted.body.into();
    }
    let path = if signal == OtlpSignal::Metrics { METRIC_PATH } else { RECORD_PATH };
    Ok(RowCount { valid: count_along(ProtobufFields::new(&message), path).map_err(to_refusal)?, ..count })
}

/// Returns Zipkin's spans as OTLP in [`RequestEncoding::GzipProtobuf`]. Spans without a time get it here, so that it does
/// not depend on how long they are queued.
pub fn translate_zipkin(body: &[u8], encoding: RequestEncoding) -> Result<(Vec<u8>, RowCount), OtlpError> {
    let translated =
        convert_json(&decompress(body, encoding)?, |json, limit| zipkin::translate(json, unix_nanos(), limit))?;
    let valid = count_along(ProtobufFields::new(&translated.body), RECORD_PATH).map_err(to_refusal)?;
    let compressed = encoding::gzip::compress(&translated.body);
    if compressed.len() > MAX_BODY_BYTES {
        return Err(OtlpError::TooLarge { limit: ByteSize(MAX_BODY_BYTES as u64), state: "as OTLP" });
    }
    Ok((compressed, RowCount { valid, invalid: translated.refused, first_error: translated.first_error }))
}

fn convert_json<E: Display>(
    json: &[u8],
    convert: impl FnOnce(&[u8], &ConversionLimit) -> Result<OtlpJsonBody, E>,
) -> Result<OtlpJsonBody, OtlpError> {
    ConversionLimit::apply(json, MAX_INFLATED_SIZE.as_usize(), |limit| convert(json, limit))
        .map_err(|_| OtlpError::TooLarge { limit: MAX_INFLATED_SIZE, state: "as protobuf" })?
        .map_err(|error| OtlpError::Malformed(error.to_string()))
}

fn decompress(body: &[u8], encoding: RequestEncoding) -> Result<Cow<'_, [u8]>, OtlpError> {
    match encoding {
        RequestEncoding::GzipProtobuf | RequestEncoding::GzipJson => {
            encoding::gzip::decompress(body, MAX_INFLATED_SIZE.as_usize()).map(Cow::from).map_err(to_refusal)
        }
        _ => Ok(body.into()),
    }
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

    #[test]
    fn the_points_of_every_kind_of_metric_count() {
        let kinds = ["gauge", "sum", "histogram", "exponentialHistogram", "summary"];
        let metrics = kinds.map(|kind| format!(r#"{{"name": "m", "{kind}": {{"dataPoints": [{{}}, {{}}]}}}}"#));
        let json = format!(r#"{{"resourceMetrics": [{{"scopeMetrics": [{{"metrics": [{}]}}]}}]}}"#, metrics.join(","));
        assert_eq!(count_rows(json.as_bytes(), OtlpSignal::Metrics, RequestEncoding::Json).unwrap().valid, 10);
    }

    #[test]
    fn a_compressed_body_is_limited() {
        let bomb = encoding::gzip::compress(&[0; 1 << 20]).repeat(21);
        let error = count_rows(&bomb, OtlpSignal::Logs, RequestEncoding::GzipProtobuf).unwrap_err();
        assert_eq!(error, OtlpError::TooLarge { limit: MAX_INFLATED_SIZE, state: "once decompressed" });
    }
}
