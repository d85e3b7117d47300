//! Decompresses gzip piece by piece, in a buffer of fixed size.

use crate::scraper::error::ScrapeError;
use flate2::{Decompress, FlushDecompress, Status};

const WINDOW_BITS: u8 = 15;
const BUFFER_BYTES: usize = 32 << 10;

pub(crate) struct GzipInflater {
    /// `None` between the members of the stream.
    member: Option<Decompress>,
    buffer: Vec<u8>,
}

impl GzipInflater {
    pub fn new() -> GzipInflater {
        GzipInflater { member: None, buffer: vec![0; BUFFER_BYTES] }
    }

    /// Takes bytes from the front of `input`, and returns their output, which may be empty. Returns `None` when it
    /// needs more input.
    pub fn inflate(&mut self, input: &mut &[u8]) -> Result<Option<&[u8]>, ScrapeError> {
        if input.is_empty() && self.member.is_none() {
            return Ok(None);
        }
        let member = self.member.get_or_insert_with(|| Decompress::new_gzip(WINDOW_BITS));
        let read_before = member.total_in();
        let written_before = member.total_out();
        let status = member.decompress(input, &mut self.buffer, FlushDecompress::None);
        let read = (member.total_in() - read_before) as usize;
        let written = (member.total_out() - written_before) as usize;
        *input = &input[read..];
        match status.map_err(|_| ScrapeError::Gzip)? {
            Status::StreamEnd => self.member = None,
            _ if read == 0 && written == 0 => return Ok(None),
            _ => {}
        }
        Ok(Some(&self.buffer[..written]))
    }

    pub fn finish(&self) -> Result<(), ScrapeError> {
        if self.member.is_none() { Ok(()) } else { Err(ScrapeError::Gzip) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inflate_pieces(compressed: &[u8], piece_bytes: usize) -> Result<Vec<u8>, ScrapeError> {
        let mut inflater = GzipInflater::new();
        let mut all = Vec::new();
        for mut piece in compressed.chunks(piece_bytes) {
            while let Some(output) = inflater.inflate(&mut piece)? {
                all.extend_from_slice(output);
            }
        }
        inflater.finish().map(|()| all)
    }

    #[test]
    fn all_members_are_read_and_must_be_complete() {
        let text = b"a 1\n".repeat(BUFFER_BYTES);
        let compressed = encoding::gzip::compress(&text).repeat(2);
        for piece_bytes in [1, 10, usize::MAX] {
            assert!(inflate_pieces(&compressed, piece_bytes).unwrap() == text.repeat(2));
            assert!(inflate_pieces(&compressed[..compressed.len() - 1], piece_bytes).is_err());
            assert!(inflate_pieces(&text, piece_bytes).is_err());
        }
    }
}
