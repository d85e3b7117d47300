//! Writes the bit stream of Prometheus' chunks, most significant bit first, and its variable-length numbers.
//!
//! Format: Prometheus' `tsdb/docs/format/chunks.md`.

/// The sizes of variable-length numbers in bits. Each size has one more 1 in its prefix than the size before.
const VARBIT_SIZES: [u32; 7] = [3, 6, 9, 12, 18, 25, 56];

#[derive(Default)]
pub struct BitWriter {
    bytes: Vec<u8>,
    /// Unused bits of the last byte.
    free_bits: u32,
}

impl BitWriter {
    /// Starts after some whole bytes.
    pub fn from_bytes(bytes: &[u8]) -> BitWriter {
        BitWriter { bytes: bytes.to_vec(), free_bits: 0 }
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    /// Writes the `count` lowest bits of a number.
    pub fn write_bits(&mut self, value: u64, count: u32) {
        let mut left = count;
        while left > 0 {
            if self.free_bits == 0 {
                self.bytes.push(0);
                self.free_bits = 8;
            }
            let now = left.min(self.free_bits);
            let part = (value >> (left - now)) as u8 & (0xff >> (8 - now));
            if let Some(last) = self.bytes.last_mut() {
                *last |= part << (self.free_bits - now);
            }
            self.free_bits -= now;
            left -= now;
        }
    }

    /// Writes a number in groups of seven bits, lowest first.
    pub fn write_varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.write_bits(value & 0x7f | 0x80, 8);
            value >>= 7;
        }
        self.write_bits(value, 8);
    }

    pub fn write_zigzag(&mut self, value: i64) {
        self.write_varint((value << 1 ^ value >> 63) as u64);
    }

    /// Writes a delta of deltas of times, with 0, 14, 17, 20 or 64 bits.
    pub fn write_time_delta(&mut self, value: i64) {
        match [14, 17, 20].iter().position(|bits| fits_in_bits(value, *bits)) {
            _ if value == 0 => self.write_bits(0, 1),
            Some(at) => {
                self.write_bits((0b10 << (at + 1)) - 2, at as u32 + 2);
                self.write_bits(value as u64, [14, 17, 20][at]);
            }
            None => {
                self.write_bits(0b1111, 4);
                self.write_bits(value as u64, 64);
            }
        }
    }

    pub fn write_varbit(&mut self, value: i64) {
        self.write_prefixed(value as u64, value == 0, |bits| fits_in_bits(value, bits));
    }

    pub fn write_varbit_unsigned(&mut self, value: u64) {
        self.write_prefixed(value, value == 0, |bits| value >> bits == 0);
    }

    fn write_prefixed(&mut self, value: u64, is_zero: bool, fits: impl Fn(u32) -> bool) {
        match VARBIT_SIZES.iter().position(|bits| fits(*bits)) {
            _ if is_zero => self.write_bits(0, 1),
            Some(at) => {
                self.write_bits((1 << (at + 2)) - 2, at as u32 + 2);
                self.write_bits(value, VARBIT_SIZES[at]);
            }
            None => {
                self.write_bits(0xff, 8);
                self.write_bits(value, 64);
            }
        }
    }
}

/// Whether a number is between -(2^(bits-1) - 1) and 2^(bits-1), which is the range that the format uses.
fn fits_in_bits(value: i64, bits: u32) -> bool {
    let most = 1i64 << (bits - 1);
    (1 - most..=most).contains(&value)
}

/// Encodes each float as its XOR with the previous one.
#[derive(Clone, Copy)]
pub struct XorEncoder {
    value: u64,
    /// The leading and trailing zeros of the last difference that defined a window.
    window: Option<(u32, u32)>,
}

impl XorEncoder {
    pub fn write_first(out: &mut BitWriter, value: f64) -> XorEncoder {
        out.write_bits(value.to_bits(), 64);
        XorEncoder { value: value.to_bits(), window: None }
    }

    pub fn write_next(&mut self, out: &mut BitWriter, value: f64) {
        let differs = value.to_bits() ^ self.value;
        self.value = value.to_bits();
        if differs == 0 {
            return out.write_bits(0, 1);
        }
        let leading = differs.leading_zeros().min(31);
        let trailing = differs.trailing_zeros();
        match self.window.filter(|window| leading >= window.0 && trailing >= window.1) {
            Some((leading, trailing)) => {
                out.write_bits(0b10, 2);
                out.write_bits(differs >> trailing, 64 - leading - trailing);
            }
            None => {
                self.window = Some((leading, trailing));
                let bits = 64 - leading - trailing;
                out.write_bits(0b11, 2);
                out.write_bits(u64::from(leading), 5);
                // A length of 64 bits is written as 0.
                out.write_bits(u64::from(bits) & 63, 6);
                out.write_bits(differs >> trailing, bits);
            }
        }
    }
}
