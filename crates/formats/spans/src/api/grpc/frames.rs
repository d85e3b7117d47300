//! The framing of gRPC messages: a byte that says whether the message is compressed, its length, and the message.

use crate::api::error::TraceApiError;
use encoding::protobuf::for_each_field;

/// Twice the longest TraceQL query.
const MAX_REQUEST_BYTES: usize = 256 << 10;
/// Clients refuse messages of more than 4 MB.
const MAX_LIST_BYTES: usize = 3 << 20;

/// Returns the only message of a request. `encoding` is the value of `grpc-encoding`.
pub fn read_frame(body: &[u8], encoding: &str) -> Result<Vec<u8>, TraceApiError> {
    let ([flag, length @ ..], message) = body.split_first_chunk::<5>().ok_or(TraceApiError::GrpcFrame)?;
    if *flag > 1 || u32::from_be_bytes(*length) as usize != message.len() {
        return Err(TraceApiError::GrpcFrame);
    }
    if message.len() > MAX_REQUEST_BYTES {
        return Err(TraceApiError::MessageSize(MAX_REQUEST_BYTES));
    }
    match encoding {
        _ if *flag == 0 => Ok(message.to_vec()),
        "gzip" => Ok(encoding::gzip::decompress(message, MAX_REQUEST_BYTES)?),
        "snappy" => Ok(encoding::snappy::decompress_framed(message, MAX_REQUEST_BYTES)?),
        "zstd" => Ok(encoding::zstd::decompress(message, MAX_REQUEST_BYTES)?),
        _ => Err(TraceApiError::GrpcEncoding),
    }
}

/// Returns the body of a stream that has an encoded response. Every response has its list in field 1, before its other
/// fields. A long list is divided between messages, and the last one has the other fields.
pub fn frame_response(response: &[u8]) -> Vec<u8> {
    let mut body = Vec::with_capacity(response.len() + 5);
    let mut rest = response;
    let mut pending_bytes = 0;
    for_each_field(response, |field, encoded| {
        if field.number == 1 && pending_bytes > 0 && pending_bytes + encoded.len() > MAX_LIST_BYTES {
            let (message, later) = rest.split_at(std::mem::take(&mut pending_bytes));
            put_frame(&mut body, message);
            rest = later;
        }
        pending_bytes += encoded.len();
    });
    put_frame(&mut body, rest);
    body
}

fn put_frame(body: &mut Vec<u8>, message: &[u8]) {
    body.push(0);
    body.extend((message.len() as u32).to_be_bytes());
    body.extend_from_slice(message);
}
