//! The framing of gRPC: a byte that says whether the message is compressed, its length, and the message.
//!
//! Clients' calls are served as plain POSTs, so that they pass the same checks and limits as other requests.

use crate::compression::BodyEncoding;
use crate::error::DecodeError;

pub const HEADER_BYTES: usize = 5;

/// Returns the only message of a call, and its compression. `declared` is from the header `grpc-encoding`.
pub fn read_message(body: &[u8], declared: BodyEncoding) -> Result<(&[u8], BodyEncoding), DecodeError> {
    let invalid = |why| DecodeError::Grpc { why };
    let (&[flag, length @ ..], message) = body.split_first_chunk::<HEADER_BYTES>().ok_or(invalid("is missing"))?;
    let stated = u32::from_be_bytes(length) as usize;
    match flag {
        2.. => Err(invalid("has unknown flags")),
        _ if stated != message.len() => Err(DecodeError::GrpcLength { stated, found: message.len() }),
        0 => Ok((message, BodyEncoding::None)),
        1 if declared == BodyEncoding::None => Err(invalid("is compressed, but grpc-encoding does not say how")),
        1 => Ok((message, declared)),
    }
}

/// Appends an uncompressed message.
pub fn put_message(body: &mut Vec<u8>, message: &[u8]) {
    body.push(0);
    body.extend((message.len() as u32).to_be_bytes());
    body.extend_from_slice(message);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_has_exactly_one_message() {
        assert_eq!(read_message(b"\0\0\0\0\x02ab", BodyEncoding::Gzip), Ok((&b"ab"[..], BodyEncoding::None)));
        assert_eq!(read_message(b"\x01\0\0\0\0", BodyEncoding::Gzip), Ok((&b""[..], BodyEncoding::Gzip)));
        let bad: [&[u8]; 6] =
            [b"", b"\0\0\0\0", b"\x01\0\0\0\0", b"\x02\0\0\0\0", b"\0\xff\xff\xff\xffa", b"\0\0\0\0\0\0\0\0\0\0"];
        for body in bad {
            assert!(read_message(body, BodyEncoding::None).is_err(), "{body:?}");
        }
    }
}
