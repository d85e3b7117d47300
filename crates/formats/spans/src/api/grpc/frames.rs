//! The messages in the bodies of calls and responses, and the limits of their sizes.

use crate::api::error::TraceApiError;
use encoding::compression::BodyEncoding;
use encoding::grpc;
use encoding::protobuf::for_each_field;

/// Twice the longest TraceQL query.
const MAX_REQUEST_BYTES: usize = 256 << 10;
/// Clients refuse messages of more than 4 MB.
const MAX_LIST_BYTES: usize = 3 << 20;

/// Returns the only message of a request. `encoding` is the value of `grpc-encoding`.
pub fn read_frame(body: &[u8], encoding: &str) -> Result<Vec<u8>, TraceApiError> {
    let declared = BodyEncoding::from_name(encoding).ok_or(TraceApiError::GrpcEncoding)?;
    let (message, encoding) = grpc::read_message(body, declared)?;
    if message.len() > MAX_REQUEST_BYTES {
        return Err(TraceApiError::MessageSize(MAX_REQUEST_BYTES));
    }
    Ok(encoding.decompress(message, MAX_REQUEST_BYTES)?.into_owned())
}

/// Returns the body of a stream that has an encoded response. Every response has its list in field 1, before its other
/// fields. A long list is divided between messages, and the last one has the other fields.
pub fn frame_response(response: &[u8]) -> Vec<u8> {
    let mut body = Vec::with_capacity(response.len() + grpc::HEADER_BYTES);
    let mut rest = response;
    let mut pending_bytes = 0;
    for_each_field(response, |field, encoded| {
        if field.number == 1 && pending_bytes > 0 && pending_bytes + encoded.len() > MAX_LIST_BYTES {
            let (message, later) = rest.split_at(std::mem::take(&mut pending_bytes));
            grpc::put_message(&mut body, message);
            rest = later;
        }
        pending_bytes += encoded.len();
    });
    grpc::put_message(&mut body, rest);
    body
}
