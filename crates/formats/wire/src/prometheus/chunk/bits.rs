//! The numbers of which chunks consist.

use encoding::error::DecodeError;

pub const TRUNCATED_CHUNK: DecodeError = DecodeError::Chunk { why: "it has fewer bytes than its layout says" };

/// Reads bits, starting with the highest of each byte.
pub struct ChunkBits<'d> {
    pub data: &'d [u8],
    /// The index of the next bit.
    pub at: usize,
}

impl ChunkBits<'_> {
    /// Returns the next 64 bits, with zeros for those after the end.
    #[inline]
    fn peek(&self) -> u64 {
        let rest = &self.data[self.at / 8..];
        let word = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut padded = [0; 16];
            padded[..rest.len()].copy_from_slice(rest);
            padded
        });
        (u128::from_be_bytes(word) << (self.at % 8) >> 64) as u64
    }

    #[inline]
    fn skip(&mut self, count: usize) -> Result<(), DecodeError> {
        if self.at + count > 8 * self.data.len() {
            return Err(TRUNCATED_CHUNK);
        }
        self.at += count;
        Ok(())
    }

    #[inline]
    pub fn read_bits(&mut self, count: u32) -> Result<u64, DecodeError> {
        let value = self.peek().unbounded_shr(64 - count);
        self.skip(count as usize)?;
        Ok(value)
    }

    /// Reads up to `most` ones and returns their number. If there are fewer, also reads the zero after them.
    #[inline]
    pub fn count_ones(&mut self, most: usize) -> Result<usize, DecodeError> {
        let ones = most.min(self.peek().leading_ones() as usize);
        self.skip(most.min(ones + 1))?;
        Ok(ones)
    }

    /// Reads a number between -(2^(bits-1) - 1) and 2^(bits-1).
    fn read_signed(&mut self, bits: u32) -> Result<i64, DecodeError> {
        let value = self.read_bits(bits)?;
        let is_negative = bits < 64 && value > 1 << (bits - 1);
        Ok(if is_negative { value as i64 - (1 << bits) } else { value as i64 })
    }

    /// Reads a varint with seven bits per byte, lowest first.
    pub fn read_varint(&mut self) -> Result<u64, DecodeError> {
        let mut out = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.read_bits(8)?;
            out |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(out);
            }
        }
        Err(DecodeError::Chunk { why: "a number has more than 64 bits" })
    }

    /// Reads the second-order difference of timestamps.
    pub fn read_time_step(&mut self) -> Result<i64, DecodeError> {
        match self.count_ones(4)? {
            0 => Ok(0),
            ones => self.read_signed([14, 17, 20, 64][ones - 1]),
        }
    }

    pub fn read_varbit(&mut self) -> Result<i64, DecodeError> {
        match self.read_width()? {
            0 => Ok(0),
            width => self.read_signed(width),
        }
    }

    pub fn read_unsigned_varbit(&mut self) -> Result<u64, DecodeError> {
        let width = self.read_width()?;
        self.read_bits(width)
    }

    /// Reads the width of a number, which is encoded as a number of ones.
    fn read_width(&mut self) -> Result<u32, DecodeError> {
        Ok([0, 3, 6, 9, 12, 18, 25, 56, 64][self.count_ones(8)?])
    }

    /// Reads a bound of a custom bucket: either its thousandths plus one, or 0 and the float itself.
    pub fn read_bound(&mut self) -> Result<f64, DecodeError> {
        match self.read_unsigned_varbit()? {
            0 => Ok(f64::from_bits(self.read_bits(64)?)),
            thousandths => Ok((thousandths - 1) as f64 / 1000.0),
        }
    }
}

/// A float that is encoded as the difference to the previous one.
#[derive(Clone, Default)]
pub struct XorFloat {
    pub bits: u64,
    /// The numbers of zeros before and after the bits that differed last.
    leading: u32,
    trailing: u32,
}

impl XorFloat {
    pub fn read(&mut self, bits: &mut ChunkBits<'_>, is_first: bool) -> Result<f64, DecodeError> {
        if is_first {
            self.bits = bits.read_bits(64)?;
        } else {
            self.read_next(bits)?;
        }
        Ok(f64::from_bits(self.bits))
    }

    #[inline]
    pub fn read_next(&mut self, bits: &mut ChunkBits<'_>) -> Result<(), DecodeError> {
        match bits.count_ones(2)? {
            0 => Ok(()),
            ones => self.read_change(bits, ones == 2),
        }
    }

    /// Reads the bits that differ. Without a new window, they have the same place as last time.
    #[inline]
    pub fn read_change(&mut self, bits: &mut ChunkBits<'_>, has_new_window: bool) -> Result<(), DecodeError> {
        if has_new_window {
            self.leading = bits.read_bits(5)? as u32;
            let width = match bits.read_bits(6)? as u32 {
                0 => 64,
                width => width,
            };
            let trailing = (64 - self.leading).checked_sub(width);
            self.trailing = trailing.ok_or(DecodeError::Chunk { why: "a float has more than 64 bits" })?;
        }
        self.bits ^= bits.read_bits(64 - self.leading - self.trailing)? << self.trailing;
        Ok(())
    }
}

/// An integer that is encoded as its second-order difference.
#[derive(Clone, Default)]
pub struct DeltaInteger {
    pub value: i64,
    step: i64,
}

impl DeltaInteger {
    pub fn read(&mut self, bits: &mut ChunkBits<'_>, is_first: bool) -> Result<i64, DecodeError> {
        let number = bits.read_varbit()?;
        if is_first {
            self.value = number;
        } else {
            self.step = self.step.wrapping_add(number);
            self.value = self.value.wrapping_add(self.step);
        }
        Ok(self.value)
    }
}
