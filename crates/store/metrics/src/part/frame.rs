//! Frames: bytes that are compressed by zstd if that makes them smaller.

use crate::error::{MetricStoreError, corrupt};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use encoding::varint::put_varint;
use std::borrow::Cow;

const METHOD_RAW: u8 = 0;
const METHOD_ZSTD: u8 = 1;
/// Limits for the content of a compressed frame, and for the compression ratio. Other frames are not compressed, so
/// that reading them takes no more memory than they have bytes.
const MAX_FRAME_BYTES: usize = 256 << 20;
const MAX_RATIO: usize = 50_000;
/// Shorter data is never compressed.
const MIN_COMPRESSED_BYTES: usize = 48;

/// Compresses frames with one reused zstd context.
pub struct FrameWriter {
    zstd: zstd::bulk::Compressor<'static>,
}

impl FrameWriter {
    pub fn new(level: i32) -> Result<FrameWriter, MetricStoreError> {
        let zstd = zstd::bulk::Compressor::new(level).map_err(|e| MetricStoreError::Compress { why: e.to_string() })?;
        Ok(FrameWriter { zstd })
    }

    /// Appends a frame: a byte for the method, the uncompressed length if it is zstd, then the data up to the end of
    /// the frame.
    pub fn put(&mut self, data: &[u8], form: EncodingForm, out: &mut Vec<u8>) -> Result<(), MetricStoreError> {
        fail::fail_point!("metrics::broken_encoder", form == EncodingForm::Compact, |distance: Option<String>| {
            // Changes the byte at this distance from the end.
            let distance = distance.and_then(|text| text.parse::<usize>().ok()).unwrap_or(0);
            let mut wrong = data.to_vec();
            wrong[data.len() - 1 - distance % data.len()] ^= 2;
            self.put(&wrong, EncodingForm::Plain, out)
        });
        if form == EncodingForm::Compact && (MIN_COMPRESSED_BYTES..=MAX_FRAME_BYTES).contains(&data.len()) {
            let packed = self.zstd.compress(data).map_err(|e| MetricStoreError::Compress { why: e.to_string() })?;
            if packed.len() + 4 < data.len() && data.len() <= packed.len() * MAX_RATIO {
                out.push(METHOD_ZSTD);
                put_varint(out, data.len() as u64);
                out.extend_from_slice(&packed);
                return Ok(());
            }
        }
        out.push(METHOD_RAW);
        out.extend_from_slice(data);
        Ok(())
    }
}

/// Returns how many bytes [`open`] would allocate at most.
pub fn inflated_len(frame: &[u8]) -> usize {
    match frame {
        [METHOD_ZSTD, rest @ ..] => ByteCursor::new(rest).read_at_most(MAX_FRAME_BYTES).unwrap_or(0),
        _ => frame.len(),
    }
}

/// Returns the contents of a frame.
pub fn open(frame: &[u8]) -> Result<Cow<'_, [u8]>, MetricStoreError> {
    let mut cursor = ByteCursor::new(frame);
    match cursor.read_u8()? {
        METHOD_RAW => Ok(Cow::Borrowed(cursor.rest())),
        METHOD_ZSTD => {
            let len = cursor.read_varint()? as usize;
            let packed = cursor.rest();
            if len > MAX_FRAME_BYTES || len > packed.len().saturating_mul(MAX_RATIO) {
                return corrupt("a frame states an impossible length");
            }
            match block::decompress(packed, len) {
                Ok(data) if data.len() == len => Ok(Cow::Owned(data)),
                _ => corrupt("a frame cannot be decompressed"),
            }
        }
        _ => corrupt("a frame has an unknown compression method"),
    }
}

/// Checks a checksum. Fuzzing builds accept all of them, since a fuzzer would hardly ever find a valid one.
#[allow(unexpected_cfgs)] // cargo-fuzz sets `fuzzing`
pub fn verify_checksum(data: &[u8], crc: u32) -> Result<(), MetricStoreError> {
    if cfg!(fuzzing) || crc32c::crc32c(data) == crc { Ok(()) } else { corrupt("a checksum is wrong") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip() {
        let mut frames = FrameWriter::new(3).expect("zstd");
        let noise: Vec<u8> = (0..1000u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
        for data in [vec![], vec![1, 2, 3], vec![7; 100_000], noise, vec![0; MAX_FRAME_BYTES + 1]] {
            let mut out = Vec::new();
            frames.put(&data, EncodingForm::Compact, &mut out).expect("compresses");
            assert!(open(&out).expect("opens") == data, "{} bytes", data.len());
        }
        assert!(open(&[]).is_err());
        assert!(open(&[9]).is_err());
        assert!(open(&[1, 0xff, 0xff, 0xff, 0x7f, 1]).is_err());
    }
}
