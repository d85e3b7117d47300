//! Where the pages of a download go. What a failed request has added is removed again.

use bytes::BytesMut;
use std::io;

const MAX_RESERVED_BYTES: u64 = 128 << 20;

pub trait PageBuffer {
    fn written_bytes(&self) -> u64;

    /// Removes all after the first `start` bytes. The page will have `bytes`.
    fn begin_page(&mut self, start: u64, bytes: u64) -> io::Result<()>;

    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
}

impl PageBuffer for BytesMut {
    fn written_bytes(&self) -> u64 {
        self.len() as u64
    }

    fn begin_page(&mut self, start: u64, bytes: u64) -> io::Result<()> {
        self.truncate(start as usize);
        self.reserve(bytes.min(MAX_RESERVED_BYTES).next_power_of_two() as usize);
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.extend_from_slice(bytes);
        Ok(())
    }
}
