//! XOR2 chunks of floats. From the third sample on, one prefix tells how both the step and the value change.

use super::bits::{ChunkBits, XorFloat};
use super::start_times::StartTimes;
use super::{ChunkSamples, DecodedChunk};
use encoding::error::DecodeError;
use encoding::varint::unzigzag;
use model::rows::STALE_NAN_BITS;

pub fn decode_xor2(data: &[u8]) -> Result<DecodedChunk, DecodeError> {
    let mut bits = ChunkBits { data, at: 0 };
    let count = bits.read_bits(16)?;
    let mut starts = StartTimes::new(bits.read_bits(8)?);

    let mut reader = Xor2Reader { bits, time: 0, step: 0, baseline: XorFloat::default() };
    let mut samples = Vec::with_capacity((count as usize).min(8 * data.len()));
    for index in 0..count {
        let value = match index {
            0 => reader.read_first()?,
            1 => reader.read_second()?,
            _ => reader.read_later()?,
        };
        reader.time = reader.time.wrapping_add(reader.step);
        starts.read_next(&mut reader.bits, reader.time)?;
        samples.push((reader.time, f64::from_bits(value)));
    }
    Ok(DecodedChunk { samples: ChunkSamples::Floats(samples), starts: starts.values })
}

/// Each method returns the bits of a value.
struct Xor2Reader<'d> {
    bits: ChunkBits<'d>,
    time: i64,
    step: i64,
    /// The last value that was not a staleness marker, or 0. Changes refer to it.
    baseline: XorFloat,
}

impl Xor2Reader<'_> {
    fn read_first(&mut self) -> Result<u64, DecodeError> {
        self.time = unzigzag(self.bits.read_varint()?);
        let value = self.bits.read_bits(64)?;
        if value != STALE_NAN_BITS {
            self.baseline.bits = value;
        }
        Ok(value)
    }

    fn read_second(&mut self) -> Result<u64, DecodeError> {
        self.step = self.bits.read_varint()? as i64;
        self.read_value()
    }

    fn read_later(&mut self) -> Result<u64, DecodeError> {
        let width = match self.bits.count_ones(5)? {
            0 => return Ok(self.baseline.bits),
            1 => return self.read_changed_value(),
            2 => 13,
            3 => 20,
            4 => 64,
            _ => return Ok(STALE_NAN_BITS),
        };

        // This is a two's complement, unlike the signed numbers of other chunks.
        let unused = 64 - width;
        let change = ((self.bits.read_bits(width)? << unused) as i64) >> unused;
        self.step = self.step.wrapping_add(change);
        self.read_value()
    }

    fn read_value(&mut self) -> Result<u64, DecodeError> {
        match self.bits.count_ones(3)? {
            0 => {}
            3 => return Ok(STALE_NAN_BITS),
            ones => self.baseline.read_change(&mut self.bits, ones == 2)?,
        }
        Ok(self.baseline.bits)
    }

    fn read_changed_value(&mut self) -> Result<u64, DecodeError> {
        let has_new_window = self.bits.read_bits(1)? == 1;
        self.baseline.read_change(&mut self.bits, has_new_window)?;
        Ok(self.baseline.bits)
    }
}
