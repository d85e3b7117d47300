//! Checks the checksums of consecutive frames without decoding anything, not even their lengths.

use crate::codecs::frame::CHECKSUM_BYTES;
use crate::error::BlockError;
use crate::part::PartSections;
use std::ops::Range;

/// The CRC-32C of any bytes that are followed by their own CRC-32C.
const SEALED_CRC: u32 = 0x4867_4bc7;

/// Returns whether a range consists of [sealed](crate::codecs::frame::seal) frames whose checksums are right. What lies
/// beyond the end of the section is ignored. Blocks on I/O.
///
/// It is slow, and meant for bytes that a reader has refused.
pub fn has_right_checksums(sections: &dyn PartSections, kind: u8, range: Range<u64>) -> Result<bool, BlockError> {
    let end = range.end.min(sections.len(kind).unwrap_or(0));
    if range.start >= end {
        return Ok(true);
    }
    Ok(are_sealed_frames(&sections.read(kind, range.start..end)?))
}

/// The checksum of the bytes since a position at which a frame may begin.
#[derive(Clone, Copy, Default)]
struct OpenFrame {
    crc: u32,
    len: usize,
}

impl OpenFrame {
    fn push(&mut self, byte: u8) {
        self.crc = crc32c::crc32c_append(self.crc, &[byte]);
        self.len += 1;
    }

    /// Four zeros are a sealed frame without content, but more likely a wiped disk.
    fn is_sealed(self) -> bool {
        self.crc == SEALED_CRC && self.len > CHECKSUM_BYTES
    }
}

fn are_sealed_frames(data: &[u8]) -> bool {
    // One position in 2^32 only looks like the end of a frame. So the frame that seems to have ended stays open too.
    let mut current = OpenFrame::default();
    let mut previous = OpenFrame::default();
    for byte in data {
        current.push(*byte);
        previous.push(*byte);
        if current.is_sealed() {
            previous = current;
            current = OpenFrame::default();
        } else if previous.is_sealed() {
            current = OpenFrame::default();
        }
    }
    current.len == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codecs::frame::seal;

    fn seal_each(contents: &[&[u8]]) -> Vec<u8> {
        let mut out = Vec::new();
        for content in contents {
            let start = out.len();
            out.extend_from_slice(content);
            seal(&mut out, start);
        }
        out
    }

    #[test]
    fn each_changed_byte_and_each_cut_is_found() {
        let intact = seal_each(&[b"the first frame", b"\0", b"the last one"]);
        assert!(are_sealed_frames(&intact));
        for at in 0..intact.len() {
            let mut changed = intact.clone();
            changed[at] ^= 0x5a;
            assert!(!are_sealed_frames(&changed), "byte {at}");
            assert_eq!(are_sealed_frames(&intact[..at]), [0, 19, 24].contains(&at), "cut at {at}");
        }
        assert!(!are_sealed_frames(&[0; 64]));
    }

    #[test]
    fn a_frame_may_seem_to_end_early() {
        let content = [&seal_each(&[b"looks whole"])[..], b", but goes on"].concat();
        assert!(are_sealed_frames(&seal_each(&[b"before", &content, b"after"])));
    }
}
