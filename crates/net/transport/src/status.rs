//! Maps error reasons to gRPC codes and HTTP statuses, and back.

use model::Reason;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

/// Metadata key that marks errors from an Ouro service, as opposed to errors of the connection.
const ANSWERED_KEY: &str = "ouro-answered";
/// Metadata key with the id of the node to try instead; 0 if it is unknown.
const OTHER_NODE_KEY: &str = "ouro-elsewhere";

const CODES: [(Reason, Code, u16); 11] = [
    (Reason::BadInput, Code::InvalidArgument, 400),
    (Reason::Unauthenticated, Code::Unauthenticated, 401),
    (Reason::Forbidden, Code::PermissionDenied, 403),
    (Reason::NotFound, Code::NotFound, 404),
    (Reason::TooLarge, Code::OutOfRange, 413),
    (Reason::UnsupportedMedia, Code::Unimplemented, 415),
    (Reason::Unprocessable, Code::FailedPrecondition, 422),
    (Reason::OverLimit, Code::ResourceExhausted, 429),
    (Reason::Unavailable, Code::Unavailable, 503),
    (Reason::Timeout, Code::DeadlineExceeded, 504),
    (Reason::Internal, Code::Internal, 500),
];

/// The HTTP status for a reason.
pub fn http_status(reason: Reason) -> http::StatusCode {
    let status = CODES.iter().find(|(r, _, _)| *r == reason).map_or(500, |(_, _, status)| *status);
    http::StatusCode::from_u16(status).unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR)
}

/// The reason for the HTTP status of an error.
pub fn http_reason(status: http::StatusCode) -> Reason {
    let other = if status.is_client_error() { Reason::BadInput } else { Reason::Internal };
    CODES.iter().find(|(_, _, known)| status == *known).map_or(other, |(reason, _, _)| *reason)
}

/// The gRPC status for a reason, with a text.
pub fn grpc_status(reason: Reason, text: impl Into<String>) -> Status {
    let code = CODES.iter().find(|(r, _, _)| *r == reason).map_or(Code::Internal, |(_, code, _)| *code);
    let mut status = Status::new(code, text);
    status.metadata_mut().insert(ANSWERED_KEY, MetadataValue::from_static("1"));
    status
}

/// Marks an error as sent by the wrong node: the request had no effect, and `node` should be tried.
pub fn redirect_to(mut status: Status, node: Option<u64>) -> Status {
    status.metadata_mut().insert(OTHER_NODE_KEY, MetadataValue::from(node.unwrap_or(0)));
    status
}

/// How to proceed after an error from a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryAdvice {
    /// The error is the shard's response; do not retry.
    Final,
    /// Another replica leads; its id is included if known.
    OtherNode(Option<u64>),
    /// The connection failed. The request may or may not have been executed.
    Unreached,
}

/// Determines how to proceed after an error.
pub fn retry_advice(status: &Status) -> RetryAdvice {
    if let Some(node) = status.metadata().get(OTHER_NODE_KEY) {
        let node = node.to_str().ok().and_then(|node| node.parse().ok()).filter(|node| *node != 0);
        return RetryAdvice::OtherNode(node);
    }
    match status.metadata().contains_key(ANSWERED_KEY) {
        true => RetryAdvice::Final,
        false => RetryAdvice::Unreached,
    }
}

/// The reason for a gRPC status, including errors of the connection.
pub fn status_reason(status: &Status) -> Reason {
    match status.code() {
        Code::Unknown | Code::Cancelled | Code::Aborted => Reason::Unavailable,
        code => CODES.iter().find(|(_, c, _)| *c == code).map_or(Reason::Internal, |(reason, _, _)| *reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_map_to_grpc_and_back() {
        for (reason, _, status) in CODES {
            assert_eq!(super::status_reason(&grpc_status(reason, "text")), reason);
            assert_eq!(http_status(reason).as_u16(), status);
        }
    }

    #[test]
    fn errors_determine_the_next_step() {
        let unavailable = || grpc_status(Reason::Unavailable, "text");
        assert_eq!(retry_advice(&unavailable()), RetryAdvice::Final);
        assert_eq!(retry_advice(&redirect_to(unavailable(), Some(7))), RetryAdvice::OtherNode(Some(7)));
        assert_eq!(retry_advice(&redirect_to(unavailable(), None)), RetryAdvice::OtherNode(None));
        assert_eq!(retry_advice(&Status::unavailable("connection refused")), RetryAdvice::Unreached);
    }
}
