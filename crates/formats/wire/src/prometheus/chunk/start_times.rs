//! The start timestamps that can follow the samples of XOR2, histogramST and floathistogramST chunks.
//!
//! Prometheus stores each as its distance to a sample's time, although its description of the format does not say so.

use super::bits::ChunkBits;
use encoding::error::DecodeError;
use encoding::varint::unzigzag;

pub struct StartTimes {
    has_first: bool,
    /// The index from which on each sample has a field, or 0. Earlier samples repeat the first start.
    first_change: usize,
    previous_time: i64,
    /// From a start to the time of the sample before.
    distance: i64,
    /// One for each sample so far. Empty if the chunk has none.
    pub values: Vec<i64>,
}

impl StartTimes {
    pub fn new(header: u64) -> StartTimes {
        StartTimes {
            has_first: header & 0x80 != 0,
            first_change: (header & 0x7f) as usize,
            previous_time: 0,
            distance: 0,
            values: Vec::new(),
        }
    }

    /// Must be called after each sample, with its time.
    pub fn read_next(&mut self, bits: &mut ChunkBits<'_>, time: i64) -> Result<(), DecodeError> {
        if !self.has_first && self.first_change == 0 {
            return Ok(());
        }

        let index = self.values.len();
        let start = if index == 0 && self.has_first {
            time.wrapping_sub(unzigzag(bits.read_varint()?))
        } else if self.first_change > 0 && index >= self.first_change {
            self.distance = self.distance.wrapping_add(bits.read_varbit()?);
            self.previous_time.wrapping_sub(self.distance)
        } else {
            self.values.last().copied().unwrap_or(0)
        };

        self.values.push(start);
        self.previous_time = time;
        Ok(())
    }
}
