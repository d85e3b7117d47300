//! Compresses the bodies of batches, by snappy or by Zstandard.
//!
//! The first bytes of a payload tell the two apart. Read as snappy, the magic number of Zstandard would begin with a
//! copy of earlier output, which is invalid.

use bytes::Bytes;
use encoding::error::DecodeError;
use encoding::snappy;
use model::lock;
use serde::{Deserialize, Serialize};
use std::sync::Mutex;

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// On pushes of about 100 KB, levels 2 to 4 are slower and no smaller.
const ZSTD_LEVEL: i32 = 1;
/// A larger output buffer is freed after its use.
const MAX_KEPT_BUFFER_BYTES: usize = 2 << 20;

/// Compressors that are not in use. There are as many as were ever used at the same time.
static IDLE_COMPRESSORS: Mutex<Vec<BodyCompressor>> = Mutex::new(Vec::new());

/// How a body is compressed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PayloadCompression {
    /// The format of agents, which every version reads.
    #[default]
    Snappy,
    /// About half the size for lines.
    Zstd,
}

/// The tables and the buffer for compressing, which take longer to set up than a small body takes to compress.
struct BodyCompressor {
    snappy: snap::raw::Encoder,
    zstd: Option<::zstd::bulk::Compressor<'static>>,
    buffer: Vec<u8>,
}

impl BodyCompressor {
    fn compress(&mut self, body: &[u8], compression: PayloadCompression) -> Option<Bytes> {
        // Snappy's bound is the larger one, except for the frame around a tiny body.
        let bound = snap::raw::max_compress_len(body.len()).max(::zstd::zstd_safe::compress_bound(body.len()));
        if self.buffer.len() < bound {
            self.buffer = vec![0; bound];
        }
        let output = &mut self.buffer[..];
        let len = match compression {
            PayloadCompression::Snappy => self.snappy.compress(body, output).ok()?,
            PayloadCompression::Zstd => {
                if self.zstd.is_none() {
                    self.zstd = ::zstd::bulk::Compressor::new(ZSTD_LEVEL).ok();
                }
                self.zstd.as_mut()?.compress_to_buffer(body, output).ok()?
            }
        };
        Some(Bytes::copy_from_slice(&output[..len]))
    }
}

/// Compresses a body of less than 4 GiB.
pub fn compress(body: &[u8], compression: PayloadCompression) -> Bytes {
    let new = || BodyCompressor { snappy: snap::raw::Encoder::new(), zstd: None, buffer: Vec::new() };
    let mut compressor = lock(&IDLE_COMPRESSORS).pop().unwrap_or_else(new);
    let payload = compressor.compress(body, compression);
    if compressor.buffer.len() > MAX_KEPT_BUFFER_BYTES {
        compressor.buffer = Vec::new();
    }
    lock(&IDLE_COMPRESSORS).push(compressor);
    // Zstandard fails only if it cannot allocate its tables.
    payload.unwrap_or_else(|| snappy::compress(body).into())
}

pub fn is_zstd(payload: &[u8]) -> bool {
    payload.starts_with(&ZSTD_MAGIC)
}

/// Decompresses a payload whose body must have `body_len` bytes.
pub fn decompress(payload: &[u8], body_len: usize) -> Result<Vec<u8>, DecodeError> {
    check_len(body_len, declared_len(payload)?)?;
    match is_zstd(payload) {
        true => ::zstd::bulk::decompress(payload, body_len).map_err(zstd_error),
        false => snappy::decompress(payload, body_len),
    }
}

/// Like `decompress`, into a buffer with the length of the body.
pub fn decompress_into(payload: &[u8], body: &mut [u8]) -> Result<(), DecodeError> {
    check_len(body.len(), declared_len(payload)?)?;
    match is_zstd(payload) {
        true => ::zstd::bulk::decompress_to_buffer(payload, body).map_err(zstd_error)?,
        false => snap::raw::Decoder::new().decompress(payload, body).map_err(snappy_error)?,
    };
    Ok(())
}

/// Both decoders fail if the body differs from the length that its payload declares.
fn declared_len(payload: &[u8]) -> Result<usize, DecodeError> {
    if !is_zstd(payload) {
        return snap::raw::decompress_len(payload).map_err(snappy_error);
    }
    let len = ::zstd::zstd_safe::get_frame_content_size(payload).ok().flatten();
    len.and_then(|len| usize::try_from(len).ok()).ok_or_else(|| zstd_error("the frame declares no length"))
}

fn check_len(stated: usize, found: usize) -> Result<(), DecodeError> {
    if stated == found { Ok(()) } else { Err(DecodeError::BodyLength { stated, found }) }
}

fn snappy_error(error: snap::Error) -> DecodeError {
    DecodeError::Snappy { why: error.to_string() }
}

fn zstd_error(error: impl ToString) -> DecodeError {
    DecodeError::Zstd { why: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn compression() -> impl Strategy<Value = PayloadCompression> {
        prop_oneof![Just(PayloadCompression::Snappy), Just(PayloadCompression::Zstd)]
    }

    proptest! {
        #[test]
        fn bodies_are_read_back(text: Vec<u8>, repeats in 0usize..40, compression in compression()) {
            let body = text.repeat(repeats);
            let payload = compress(&body, compression);
            match compression {
                // Batch ids are hashes of payloads, so a reused compressor must give the same bytes as a new one.
                PayloadCompression::Snappy => prop_assert_eq!(&payload, &snappy::compress(&body)),
                PayloadCompression::Zstd => prop_assert!(snappy::decompress(&payload, usize::MAX).is_err()),
            }
            prop_assert_eq!(is_zstd(&payload), compression == PayloadCompression::Zstd);
            let mut buffer = vec![0; body.len()];
            prop_assert_eq!(decompress_into(&payload, &mut buffer), Ok(()));
            prop_assert_eq!(&buffer, &body);
            let found = body.len();
            let stated = found + 1;
            prop_assert_eq!(decompress(&payload, stated), Err(DecodeError::BodyLength { stated, found }));
            prop_assert_eq!(decompress(&payload, body.len()), Ok(body));
        }

        #[test]
        fn damaged_payloads_never_give_another_length(text: Vec<u8>, flip: usize, compression in compression()) {
            let body = text.repeat(5);
            let mut payload = compress(&body, compression).to_vec();
            let at = flip % payload.len();
            prop_assert!(body.is_empty() || decompress(&payload[..at], body.len()).is_err());
            payload[at] ^= 1 << (flip % 8);
            prop_assert!(decompress(&payload, body.len()).ok().is_none_or(|read| read.len() == body.len()));
        }
    }
}
