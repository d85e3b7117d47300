//! Encodes responses to OTLP senders in protobuf or JSON.

use super::OtlpSignal;
use encoding::protobuf::{put_bytes, put_uint};
use std::time::Duration;

/// Encodes an `Export…ServiceResponse`, with `partial_success` if rows were refused.
pub fn encode_success(request: OtlpSignal, refused: u64, why: Option<&str>, json: bool) -> Vec<u8> {
    let Some(why) = why else { return if json { b"{}".to_vec() } else { Vec::new() } };
    if json {
        let name = match request {
            OtlpSignal::Logs => "rejectedLogRecords",
            OtlpSignal::Metrics => "rejectedDataPoints",
            OtlpSignal::Traces => "rejectedSpans",
        };
        let partial = serde_json::json!({"partialSuccess": {name: refused.to_string(), "errorMessage": why}});
        return partial.to_string().into_bytes();
    }
    let mut partial = Vec::new();
    let mut out = Vec::new();
    put_uint(&mut partial, 1, refused);
    put_bytes(&mut partial, 2, why.as_bytes());
    put_bytes(&mut out, 1, &partial);
    out
}

const RETRY_INFO: &str = "type.googleapis.com/google.rpc.RetryInfo";

/// Encodes a `google.rpc.Status` with a gRPC code, and with a `RetryInfo` if the client should retry.
pub fn encode_status(code: u32, text: &str, retry_after: Option<Duration>, json: bool) -> Vec<u8> {
    if json {
        let mut status = serde_json::json!({"code": code, "message": text});
        if let Some(wait) = retry_after {
            let delay = format!("{}s", wait.as_secs_f64());
            status["details"] = serde_json::json!([{"@type": RETRY_INFO, "retryDelay": delay}]);
        }
        return status.to_string().into_bytes();
    }
    let mut out = Vec::new();
    put_uint(&mut out, 1, u64::from(code));
    put_bytes(&mut out, 2, text.as_bytes());
    if let Some(wait) = retry_after {
        let mut duration = Vec::new();
        let mut info = Vec::new();
        let mut any = Vec::new();
        put_uint(&mut duration, 1, wait.as_secs());
        put_uint(&mut duration, 2, u64::from(wait.subsec_nanos()));
        put_bytes(&mut info, 1, &duration);
        put_bytes(&mut any, 1, RETRY_INFO.as_bytes());
        put_bytes(&mut any, 2, &info);
        put_bytes(&mut out, 3, &any);
    }
    out
}
