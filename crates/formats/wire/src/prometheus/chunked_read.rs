//! Reads the frames of a streamed remote read (`prometheus.ChunkedReadResponse`).
//!
//! A frame consists of the message's length as a varint, the CRC32C of the message in big-endian, and the message.

use super::series::read_label;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, read_varint};
use model::Labels;

/// The media type of a streamed response.
pub const CHUNKED_READ_TYPE: &str = "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse";

/// The maximum size of a message. Prometheus and Ouro send about 1 MiB.
const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// Some chunks of a series, which may continue in the next frames.
#[derive(Debug, PartialEq)]
pub struct ChunkedSeries<'a> {
    pub labels: Labels,
    /// Can be decoded by [`chunk::decode_chunk`](super::chunk::decode_chunk).
    pub chunks: Vec<&'a [u8]>,
}

/// Removes the next frame from the received bytes and returns its message. `None` if the frame is incomplete.
pub fn take_frame<'a>(came: &mut &'a [u8]) -> Result<Option<&'a [u8]>, DecodeError> {
    let mut rest = *came;
    if !rest.iter().take(10).any(|byte| *byte < 0x80) && rest.len() < 10 {
        return Ok(None);
    }
    let len = usize::try_from(read_varint(&mut rest)?).unwrap_or(usize::MAX);
    if len > MAX_MESSAGE_BYTES {
        return Err(DecodeError::TooLarge { len, limit: MAX_MESSAGE_BYTES });
    }
    let Some((sum, rest)) = rest.split_first_chunk::<4>() else { return Ok(None) };
    let Some((message, rest)) = rest.split_at_checked(len) else { return Ok(None) };
    if crc32c::crc32c(message) != u32::from_be_bytes(*sum) {
        return Err(DecodeError::Checksum);
    }
    *came = rest;
    Ok(Some(message))
}

/// Reads the series of a message.
pub fn read_all_series(message: &[u8]) -> Result<Vec<ChunkedSeries<'_>>, DecodeError> {
    ProtobufFields::new(message).with_number(1).map(|field| read_one_series(field?.message()?)).collect()
}

fn read_one_series(fields: ProtobufFields<'_>) -> Result<ChunkedSeries<'_>, DecodeError> {
    let mut labels = Vec::new();
    let mut chunks = Vec::new();
    for field in fields {
        let field = field?;
        match field.number {
            1 => labels.push(read_label(field.message()?)?),
            2 => chunks.push(field.bytes()?),
            _ => {}
        }
    }
    Ok(ChunkedSeries { labels: Labels::from_pairs(labels), chunks })
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding::varint::put_varint;

    fn framed(message: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        put_varint(&mut out, message.len() as u64);
        out.extend_from_slice(&crc32c::crc32c(message).to_be_bytes());
        out.extend_from_slice(message);
        out
    }

    #[test]
    fn incomplete_frames_are_not_returned() {
        let messages = [vec![7; 300], vec![], vec![1]];
        let all: Vec<u8> = messages.iter().flat_map(|message| framed(message)).collect();
        for end in 0..=all.len() {
            let mut came = &all[..end];
            let mut found = Vec::new();
            while let Some(message) = take_frame(&mut came).expect("good so far") {
                found.push(message.to_vec());
            }
            assert_eq!(found, messages[..found.len()]);
            assert!(end < all.len() || (found.len(), came.len()) == (3, 0));
        }
    }

    #[test]
    fn damaged_frames_are_refused() {
        let good = framed(b"message");
        for at in 1..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            assert_eq!(take_frame(&mut &bad[..]), Err(DecodeError::Checksum), "{at}");
        }
        assert!(matches!(take_frame(&mut &[0xff, 0xff, 0xff, 0xff, 0x7f][..]), Err(DecodeError::TooLarge { .. })));
        assert!(take_frame(&mut &[0xff; 12][..]).is_err());
        assert!(read_all_series(&[0x0a, 9]).is_err() && read_all_series(&[0x0a, 2, 0x0a, 5]).is_err());
    }
}
