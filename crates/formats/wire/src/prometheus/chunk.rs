//! Decodes chunks in the format of Prometheus's storage, in which remote read streams samples: XOR and XOR2 chunks of
//! floats, and chunks of integer or float histograms with or without start timestamps.
//!
//! Source of the formats: Prometheus's `tsdb/docs/format/chunks.md`.

mod bits;
mod start_times;
mod xor2;

use super::histogram::{check_histogram, check_spans};
use bits::{ChunkBits, DeltaInteger, TRUNCATED_CHUNK, XorFloat};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::Histogram;
use model::histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint};
use model::rows::STALE_NAN_BITS;
use start_times::StartTimes;

/// The samples of a chunk, with times in Unix milliseconds.
#[derive(Debug, Clone, PartialEq)]
pub enum ChunkSamples {
    Floats(Vec<(i64, f64)>),
    Histograms(Vec<(i64, Histogram)>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct DecodedChunk {
    pub samples: ChunkSamples,
    /// The start timestamp of each sample in Unix milliseconds, or 0. Can be empty if no sample has one.
    pub starts: Vec<i64>,
}

impl From<ChunkSamples> for DecodedChunk {
    fn from(samples: ChunkSamples) -> DecodedChunk {
        DecodedChunk { samples, starts: Vec::new() }
    }
}

const XOR: u64 = 1;
const HISTOGRAM: u64 = 2;
const FLOAT_HISTOGRAM: u64 = 3;
const XOR2: u64 = 4;
const HISTOGRAM_ST: u64 = 5;
const FLOAT_HISTOGRAM_ST: u64 = 6;

/// Bounds the buckets and spans of all histograms in a chunk, of which each takes one bit or none.
const MAX_CHUNK_NUMBERS: u64 = 4 << 20;

/// Decodes a `prometheus.Chunk`, without its start timestamps.
pub fn decode_chunk(message: &[u8]) -> Result<ChunkSamples, DecodeError> {
    let (kind, data) = split_chunk(message)?;
    Ok(decode_samples(kind, data)?.samples)
}

/// Returns the encoding and the data of a `prometheus.Chunk`.
pub fn split_chunk(message: &[u8]) -> Result<(u64, &[u8]), DecodeError> {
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
    Ok((kind, data))
}

/// Decodes the data of a chunk. Blocks and remote read number the encodings alike.
///
/// # Errors
/// Fails if the data is invalid or has another encoding.
pub fn decode_samples(kind: u64, data: &[u8]) -> Result<DecodedChunk, DecodeError> {
    match kind {
        XOR => Ok(ChunkSamples::Floats(decode_floats(data)?).into()),
        XOR2 => xor2::decode_xor2(data),
        HISTOGRAM | FLOAT_HISTOGRAM | HISTOGRAM_ST | FLOAT_HISTOGRAM_ST => decode_histograms(kind, data),
        _ => Err(DecodeError::Chunk { why: "its encoding is unknown" }),
    }
}

fn decode_floats(data: &[u8]) -> Result<Vec<(i64, f64)>, DecodeError> {
    let mut bits = ChunkBits { data, at: 0 };
    let count = bits.read_bits(16)?;
    let mut samples = Vec::with_capacity((count as usize).min(4 * data.len()));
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

struct HistogramHeader {
    count: u64,
    reset_bits: u64,
    starts: StartTimes,
}

fn read_histogram_header(kind: u64, bits: &mut ChunkBits<'_>) -> Result<HistogramHeader, DecodeError> {
    let word = bits.read_bits(16)?;
    let flags = bits.read_bits(8)?;
    if matches!(kind, HISTOGRAM_ST | FLOAT_HISTOGRAM_ST) {
        Ok(HistogramHeader { count: word & 0x3fff, reset_bits: word >> 14, starts: StartTimes::new(flags) })
    } else {
        Ok(HistogramHeader { count: word, reset_bits: flags >> 6, starts: StartTimes::new(0) })
    }
}

fn decode_histograms(kind: u64, data: &[u8]) -> Result<DecodedChunk, DecodeError> {
    let is_integer = matches!(kind, HISTOGRAM | HISTOGRAM_ST);
    let mut bits = ChunkBits { data, at: 0 };
    let HistogramHeader { count, reset_bits, mut starts } = read_histogram_header(kind, &mut bits)?;
    let (layout, [positive, negative]) = read_layout(&mut bits)?;
    let numbers =
        positive + negative + layout.positive_spans.len() + layout.negative_spans.len() + layout.custom_values.len();
    if count.max(4) * numbers as u64 > MAX_CHUNK_NUMBERS {
        return Err(DecodeError::Chunk { why: "it has too many buckets" });
    }

    let column = if is_integer {
        CountColumn::Integer(DeltaInteger::default())
    } else {
        CountColumn::Float(XorFloat::default())
    };
    let mut totals = [column.clone(), column.clone()];
    let mut sides = [vec![column.clone(); positive], vec![column; negative]];
    let mut times = DeltaInteger::default();
    let mut sums = XorFloat::default();

    let mut samples = Vec::new();
    for at in 0..count {
        let is_first = at == 0;
        let time = times.read(&mut bits, is_first)?;
        let count = totals[0].read_total(&mut bits, is_first)?;
        let zero_count = totals[1].read_total(&mut bits, is_first)?;
        let sum = sums.read(&mut bits, is_first)?;
        // A later staleness marker has no buckets.
        if !is_first && sum.to_bits() == STALE_NAN_BITS {
            samples.push((time, Histogram { sum, integer: is_integer, ..Histogram::default() }));
            starts.read_next(&mut bits, time)?;
            continue;
        }

        let value = Histogram {
            count,
            zero_count,
            sum,
            reset: reset_hint(reset_bits, at),
            integer: is_integer,
            positive: read_buckets(&mut sides[0], &mut bits, is_first)?,
            negative: read_buckets(&mut sides[1], &mut bits, is_first)?,
            ..layout.clone()
        };
        check_histogram(&value)?;
        samples.push((time, value));
        starts.read_next(&mut bits, time)?;
    }
    Ok(DecodedChunk { samples: ChunkSamples::Histograms(samples), starts: starts.values })
}

/// One count of a chunk's histograms, from sample to sample.
#[derive(Clone)]
enum CountColumn {
    Integer(DeltaInteger),
    Float(XorFloat),
}

impl CountColumn {
    fn read_total(&mut self, bits: &mut ChunkBits<'_>, is_first: bool) -> Result<f64, DecodeError> {
        match self {
            CountColumn::Integer(column) if is_first => {
                column.value = bits.read_unsigned_varbit()? as i64;
                Ok(column.value as f64)
            }
            CountColumn::Integer(column) => Ok(column.read(bits, false)? as f64),
            CountColumn::Float(column) => column.read(bits, is_first),
        }
    }
}

/// Integer buckets are stored as differences to the bucket before.
fn read_buckets(
    columns: &mut [CountColumn],
    bits: &mut ChunkBits<'_>,
    is_first: bool,
) -> Result<Vec<f64>, DecodeError> {
    let mut counts = Vec::with_capacity(columns.len());
    let mut last = 0i64;
    for column in columns {
        counts.push(match column {
            CountColumn::Integer(column) => {
                last = last.wrapping_add(column.read(bits, is_first)?);
                last as f64
            }
            CountColumn::Float(column) => column.read(bits, is_first)?,
        });
    }
    Ok(counts)
}

/// The header's hint applies to the first sample. Later ones have no reset before them, unless the chunk has gauge
/// histograms.
fn reset_hint(reset_bits: u64, at: u64) -> ResetHint {
    match (reset_bits, at) {
        (0b11, _) => ResetHint::Gauge,
        (_, 1..) | (0b01, _) => ResetHint::No,
        (0b10, _) => ResetHint::Yes,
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
    // The first count of each bucket takes a bit or more. This check prevents that a few bytes declare many buckets.
    let named = usize::try_from(named).ok().filter(|named| *named <= bits.data.len() * 8).ok_or(TRUNCATED_CHUNK)?;
    check_spans(&spans)?;
    Ok((spans, named))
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
            (4, &[0, 0], "fewer bytes"),
            (9, &[0, 0], "unknown"),
            (3, &[0, 1, 0, 0, 0], "fewer bytes"),
        ] {
            let error = decode_chunk(&chunk(kind, data)).expect_err("refused").to_string();
            assert!(error.contains(why), "{kind} {data:?}: {error}");
        }
        assert_eq!(decode_chunk(&chunk(1, &[0, 0])), Ok(ChunkSamples::Floats(Vec::new())));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(kind in 1..7u64, data in prop::collection::vec(any::<u8>(), 0..400)) {
            let _ = decode_chunk(&chunk(kind, &data));
        }
    }
}
