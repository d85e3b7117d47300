//! Decodes chunks in the format of Prometheus's storage, in which remote read streams samples: XOR chunks of floats,
//! and chunks of float histograms.
//!
//! Source of the formats: Prometheus's `tsdb/docs/format/chunks.md`.

use super::histogram::{check_histogram, check_spans};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::Histogram;
use model::histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint};

/// The samples of a chunk, with times in Unix milliseconds.
#[derive(Debug, Clone, PartialEq)]
pub enum ChunkSamples {
    Floats(Vec<(i64, f64)>),
    Histograms(Vec<(i64, Histogram)>),
}

const TRUNCATED_CHUNK: DecodeError = DecodeError::Chunk { why: "it has fewer bytes than its layout says" };

/// Decodes a `prometheus.Chunk`.
///
/// # Errors
/// Fails if the chunk is invalid or has another type. Only Prometheus itself sends chunks of integer histograms.
pub fn decode_chunk(message: &[u8]) -> Result<ChunkSamples, DecodeError> {
    let mut kind = 0;
    let mut data = &[][..];
    for field in ProtobufFields::new(message) {
        let field = field?;
        match field.number {
            3 => kind = field.varint()?,
            4 => data = field.bytes()?,
            _ => {}
        }
    }
    match kind {
        1 => decode_floats(data).map(ChunkSamples::Floats),
        3 => decode_histograms(data).map(ChunkSamples::Histograms),
        _ => Err(DecodeError::Chunk { why: "it contains neither floats nor float histograms" }),
    }
}

fn decode_floats(data: &[u8]) -> Result<Vec<(i64, f64)>, DecodeError> {
    let mut bits = ChunkBits { data, at: 0 };
    let count = bits.read_bits(16)?;
    let mut samples = Vec::new();
    let mut time = 0i64;
    let mut step = 0i64;
    let mut value = XorFloat::default();
    for number in 0..count {
        match number {
            0 => {
                time = encoding::varint::unzigzag(bits.read_varint()?);
                value.bits = bits.read_bits(64)?;
            }
            1 => step = bits.read_varint()? as i64,
            _ => step = step.wrapping_add(bits.read_time_step()?),
        }
        if number > 0 {
            time = time.wrapping_add(step);
            value.read_next(&mut bits)?;
        }
        samples.push((time, f64::from_bits(value.bits)));
    }
    Ok(samples)
}

fn decode_histograms(data: &[u8]) -> Result<Vec<(i64, Histogram)>, DecodeError> {
    let mut bits = ChunkBits { data, at: 0 };
    let count = bits.read_bits(16)?;
    let header = bits.read_bits(8)?;
    let (layout, [positive, negative]) = read_layout(&mut bits)?;
    let mut time = bits.read_varbit()?;
    let mut step = 0i64;
    let mut numbers = vec![XorFloat::default(); 3 + positive + negative];
    for number in &mut numbers {
        number.bits = bits.read_bits(64)?;
    }
    let mut samples = Vec::new();
    for at in 0..count {
        if at > 0 {
            step = step.wrapping_add(bits.read_varbit()?);
            time = time.wrapping_add(step);
            numbers.iter_mut().try_for_each(|number| number.read_next(&mut bits))?;
        }
        let mut values = numbers.iter().map(|number| f64::from_bits(number.bits));
        let mut next = || values.next().unwrap_or_default();
        let value = Histogram {
            count: next(),
            zero_count: next(),
            sum: next(),
            reset: reset_hint(header, at),
            positive: values.by_ref().take(positive).collect(),
            negative: values.collect(),
            ..layout.clone()
        };
        check_histogram(&value)?;
        samples.push((time, value));
    }
    Ok(samples)
}

/// The header's hint applies to the first sample. Later ones have no reset before them, unless the chunk has gauge
/// histograms.
fn reset_hint(header: u64, at: u64) -> ResetHint {
    match (header & 0xc0, at) {
        (0xc0, _) => ResetHint::Gauge,
        (_, 1..) | (0x40, _) => ResetHint::No,
        (0x80, _) => ResetHint::Yes,
        _ => ResetHint::Unknown,
    }
}

/// Reads the common properties of a chunk's histograms, and the numbers of positive and negative buckets.
fn read_layout(bits: &mut ChunkBits<'_>) -> Result<(Histogram, [usize; 2]), DecodeError> {
    let zero_threshold = match bits.read_bits(8)? {
        0 => 0.0,
        255 => f64::from_bits(bits.read_bits(64)?),
        exponent => 0.5 * 2f64.powi(exponent as i32 - 243),
    };
    let schema = bits.read_varbit()? as i32;
    let (positive_spans, positive) = read_spans(bits)?;
    let (negative_spans, negative) = read_spans(bits)?;
    let mut custom_values = Vec::new();
    if schema == CUSTOM_BUCKETS {
        for _ in 0..bits.read_unsigned_varbit()? {
            custom_values.push(bits.read_bound()?);
        }
    }
    let layout = Histogram {
        schema,
        zero_threshold,
        positive_spans,
        negative_spans,
        custom_values: custom_values.into(),
        ..Histogram::default()
    };
    Ok((layout, [positive, negative]))
}

/// Reads spans, and returns them with their number of buckets.
fn read_spans(bits: &mut ChunkBits<'_>) -> Result<(Vec<BucketSpan>, usize), DecodeError> {
    let mut spans = Vec::new();
    for _ in 0..bits.read_unsigned_varbit()? {
        let length = bits.read_unsigned_varbit()? as u32;
        spans.push(BucketSpan { length, offset: bits.read_varbit()? as i32 });
    }
    let named = spans.iter().map(|span| u64::from(span.length)).sum::<u64>();
    // The first count of each bucket takes 64 bits. This check prevents that a few bytes declare many buckets.
    let named = usize::try_from(named).ok().filter(|named| *named <= bits.data.len() / 8).ok_or(TRUNCATED_CHUNK)?;
    check_spans(&spans)?;
    Ok((spans, named))
}

/// Reads bits, starting with the highest of each byte.
struct ChunkBits<'d> {
    data: &'d [u8],
    /// The index of the next bit.
    at: usize,
}

impl ChunkBits<'_> {
    fn read_bits(&mut self, count: u32) -> Result<u64, DecodeError> {
        let mut out = 0u64;
        let mut left = count;
        while left > 0 {
            let byte = *self.data.get(self.at / 8).ok_or(TRUNCATED_CHUNK)?;
            let there = 8 - (self.at % 8) as u32;
            let now = left.min(there);
            out = out << now | u64::from(byte >> (there - now)) & ((1 << now) - 1);
            self.at += now as usize;
            left -= now;
        }
        Ok(out)
    }

    /// Reads up to `most` ones and returns their number. If there are fewer, also reads the zero after them.
    fn count_ones(&mut self, most: usize) -> Result<usize, DecodeError> {
        for count in 0..most {
            if self.read_bits(1)? == 0 {
                return Ok(count);
            }
        }
        Ok(most)
    }

    /// Reads a number between -(2^(bits-1) - 1) and 2^(bits-1).
    fn read_signed(&mut self, bits: u32) -> Result<i64, DecodeError> {
        let value = self.read_bits(bits)?;
        let is_negative = bits < 64 && value > 1 << (bits - 1);
        Ok(if is_negative { value as i64 - (1 << bits) } else { value as i64 })
    }

    /// Reads a varint with seven bits per byte, lowest first.
    fn read_varint(&mut self) -> Result<u64, DecodeError> {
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
    fn read_time_step(&mut self) -> Result<i64, DecodeError> {
        match self.count_ones(4)? {
            0 => Ok(0),
            ones => self.read_signed([14, 17, 20, 64][ones - 1]),
        }
    }

    fn read_varbit(&mut self) -> Result<i64, DecodeError> {
        match self.read_width()? {
            0 => Ok(0),
            width => self.read_signed(width),
        }
    }

    fn read_unsigned_varbit(&mut self) -> Result<u64, DecodeError> {
        let width = self.read_width()?;
        self.read_bits(width)
    }

    /// Reads the width of a number, which is encoded as a number of ones.
    fn read_width(&mut self) -> Result<u32, DecodeError> {
        Ok([0, 3, 6, 9, 12, 18, 25, 56, 64][self.count_ones(8)?])
    }

    /// Reads a bound of a custom bucket: either its thousandths plus one, or 0 and the float itself.
    fn read_bound(&mut self) -> Result<f64, DecodeError> {
        match self.read_unsigned_varbit()? {
            0 => Ok(f64::from_bits(self.read_bits(64)?)),
            thousandths => Ok((thousandths - 1) as f64 / 1000.0),
        }
    }
}

/// A float that is encoded as the difference to the previous one.
#[derive(Clone, Default)]
struct XorFloat {
    bits: u64,
    /// The numbers of zeros before and after the bits that differed last.
    leading: u32,
    trailing: u32,
}

impl XorFloat {
    fn read_next(&mut self, bits: &mut ChunkBits<'_>) -> Result<(), DecodeError> {
        match bits.count_ones(2)? {
            0 => return Ok(()),
            1 => {}
            _ => {
                self.leading = bits.read_bits(5)? as u32;
                let width = match bits.read_bits(6)? as u32 {
                    0 => 64,
                    width => width,
                };
                let trailing = (64 - self.leading).checked_sub(width);
                self.trailing = trailing.ok_or(DecodeError::Chunk { why: "a float has more than 64 bits" })?;
            }
        }
        self.bits ^= bits.read_bits(64 - self.leading - self.trailing)? << self.trailing;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding::protobuf::{put_bytes, put_uint};
    use proptest::prelude::*;

    fn chunk(kind: u64, data: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        put_uint(&mut out, 3, kind);
        put_bytes(&mut out, 4, data);
        out
    }

    #[test]
    fn a_chunk_from_prometheus_is_decoded() {
        // The output of Prometheus's own appender for 1 at 1000 and 2000 ms, and 2 at 3000 ms.
        let head = [0, 3, 0xd0, 0x0f, 0x3f, 0xf0, 0, 0, 0, 0, 0, 0, 0xe8, 0x07];
        // Same value: 0. Same step: 0. 1 xor 2: 11, one leading zero, 11 bits, all ones.
        let rest = [0b0011_0000, 0b1001_0111, 0b1111_1111, 0b1100_0000];
        let want = ChunkSamples::Floats(vec![(1000, 1.0), (2000, 1.0), (3000, 2.0)]);
        assert_eq!(decode_chunk(&chunk(1, &[&head[..], &rest].concat())), Ok(want));
    }

    #[test]
    fn invalid_chunks_are_refused() {
        for (kind, data, why) in [
            (1, &[][..], "fewer bytes"),
            (1, &[0, 1, 2], "fewer bytes"),
            (1, &[0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "more than 64 bits"),
            (2, &[0, 0], "neither"),
            (3, &[0, 1, 0, 0, 0], "fewer bytes"),
        ] {
            let error = decode_chunk(&chunk(kind, data)).expect_err("refused").to_string();
            assert!(error.contains(why), "{kind} {data:?}: {error}");
        }
        assert_eq!(decode_chunk(&chunk(1, &[0, 0])), Ok(ChunkSamples::Floats(Vec::new())));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(kind in prop_oneof![Just(1u64), Just(3)], data in prop::collection::vec(any::<u8>(), 0..400)) {
            let _ = decode_chunk(&chunk(kind, &data));
        }
    }
}
