//! Frames: bytes followed by their CRC-32C, so that a range read from the middle of a section can be checked.

use crate::codecs::error::StoreCodecError;
use encoding::cursor::ByteCursor;
use encoding::varint;

/// Length of the checksum at the end of a frame.
pub const CHECKSUM_BYTES: usize = 4;

/// Appends the checksum of the frame that begins at `start`.
pub fn seal(out: &mut Vec<u8>, start: usize) {
    let sum = crc32c::crc32c(&out[start..]);
    out.extend_from_slice(&sum.to_le_bytes());
}

/// Checks the checksum of a frame and returns the bytes before it. Fuzzing builds accept every checksum.
#[allow(unexpected_cfgs)] // cargo-fuzz sets `fuzzing`
pub fn open(frame: &[u8]) -> Result<&[u8], StoreCodecError> {
    let (data, sum) =
        frame.split_last_chunk::<CHECKSUM_BYTES>().ok_or(StoreCodecError::Corrupt { why: "a frame ends too early" })?;
    if !cfg!(fuzzing) && crc32c::crc32c(data) != u32::from_le_bytes(*sum) {
        return Err(StoreCodecError::corrupt("a frame's checksum does not match"));
    }
    Ok(data)
}

/// Compresses frames with one reused zstd context.
pub struct FrameCompressor {
    zstd: zstd::bulk::Compressor<'static>,
    scratch: Vec<u8>,
}

/// Higher levels save nothing on columns and take several times as long.
const ZSTD_LEVEL: i32 = 1;

/// The limit of a frame's content, for writers and readers. Releases up to 0.4.0 wrote any size, but read only 1 GiB.
pub const MAX_FRAME_BYTES: usize = u32::MAX as usize;

impl FrameCompressor {
    pub fn new() -> Result<FrameCompressor, StoreCodecError> {
        let zstd = zstd::bulk::Compressor::new(ZSTD_LEVEL)
            .map_err(|e| StoreCodecError::Encode { what: "a frame", why: e.to_string() })?;
        Ok(FrameCompressor { zstd, scratch: Vec::new() })
    }

    /// Appends `varint length, 0, bytes` or `varint length, 1, zstd bytes`, whichever is smaller. The reader must know
    /// where the frame ends.
    ///
    /// # Errors
    /// `data` is longer than [`MAX_FRAME_BYTES`].
    pub fn pack(&mut self, out: &mut Vec<u8>, data: &[u8]) -> Result<(), StoreCodecError> {
        if data.len() > MAX_FRAME_BYTES {
            let why = format!("it has {} bytes; the limit is {MAX_FRAME_BYTES}", data.len());
            return Err(StoreCodecError::Encode { what: "a frame", why });
        }

        varint::put_varint(out, data.len() as u64);
        if data.len() > 48 {
            self.scratch.clear();
            self.scratch.reserve(zstd::zstd_safe::compress_bound(data.len()));
            self.zstd
                .compress_to_buffer(data, &mut self.scratch)
                .map_err(|e| StoreCodecError::Encode { what: "a frame", why: e.to_string() })?;
            if self.scratch.len() < data.len() {
                out.push(1);
                out.extend_from_slice(&self.scratch);
                return Ok(());
            }
        }
        out.push(0);
        out.extend_from_slice(data);
        Ok(())
    }
}

/// Returns the length that `unpack` would return, as the frame states it.
pub fn unpacked_len(data: &[u8]) -> usize {
    ByteCursor::new(data).read_at_most(MAX_FRAME_BYTES).unwrap_or(0)
}

/// Reads what `pack` wrote. All of `data` must belong to it.
pub fn unpack(data: &[u8]) -> Result<Vec<u8>, StoreCodecError> {
    let mut cursor = ByteCursor::new(data);
    let len = cursor.read_at_most(MAX_FRAME_BYTES)?;
    let kind = cursor.read_u8()?;
    match kind {
        0 if cursor.len() == len => Ok(cursor.rest().to_vec()),
        1 => {
            // zstd needs at least one byte for 128 KiB and states how much a frame holds. Checking both bounds the
            // memory.
            let stated = zstd::zstd_safe::get_frame_content_size(cursor.rest()).ok().flatten();
            if stated != Some(len as u64) || len as u64 / (1 << 15) > cursor.len() as u64 {
                return Err(StoreCodecError::corrupt("a compressed frame states the wrong length"));
            }
            let inflated = crate::decompress(cursor.rest(), len)
                .map_err(|_| StoreCodecError::corrupt("a compressed frame cannot be inflated"))?;
            if inflated.len() != len {
                return Err(StoreCodecError::corrupt("a compressed frame does not have its stated length"));
            }
            Ok(inflated)
        }
        _ => Err(StoreCodecError::corrupt("a frame has an unknown compression method")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip_and_damage_is_detected() {
        let mut compressor = FrameCompressor::new().expect("a context");
        for data in [vec![], b"short".to_vec(), b"again and ".repeat(5000), (0..=255).collect()] {
            let mut out = Vec::new();
            compressor.pack(&mut out, &data).expect("packs");
            seal(&mut out, 0);
            assert_eq!(unpack(open(&out).expect("is whole")).expect("unpacks"), data);
            out[0] ^= 1;
            assert!(open(&out).is_err());
        }
        assert!(unpack(&[0xff, 0xff, 0xff, 0xff, 1, 1, 9]).is_err());
        assert!(unpack(&[3, 0, 9]).is_err());
        assert!(open(&[1, 2]).is_err());
    }

    #[test]
    fn the_writer_refuses_only_what_the_reader_would() {
        let mut compressor = FrameCompressor::new().expect("a context");
        let mut out = Vec::new();
        assert!(compressor.pack(&mut out, &vec![0; MAX_FRAME_BYTES + 1]).is_err() && out.is_empty());

        let len = (1 << 30) + 1;
        compressor.pack(&mut out, &vec![0; len]).expect("packs");
        assert_eq!(unpack(&out).expect("unpacks").len(), len);
        // A few bytes cannot make the reader allocate that much.
        let error = unpack(&out[..100]).expect_err("is too short");
        assert_eq!(error.to_string(), "a compressed frame states the wrong length");
    }
}
