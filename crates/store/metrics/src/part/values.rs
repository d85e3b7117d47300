//! Converts the floats of one series to small integers, and back bit for bit.

use crate::error::{MetricStoreError, corrupt};
use crate::whole_numbers::as_int;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_signed, put_varint, zigzag};
use std::ops::Range;

/// How the values of a series are stored. The codes are part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum ValueKind {
    /// All samples are the same integer.
    Whole = 0,
    /// All samples have the bits of the same float.
    Same = 1,
    /// Decimals, as differences between consecutive samples.
    Steps = 2,
    /// Decimals, as differences to the first sample.
    Plain = 3,
    /// A running sum: each sample is the float sum of the one before it and a decimal.
    Sum = 4,
    /// Differences between the bits of consecutive samples.
    Bits = 5,
    /// Decimals, as differences to the steps of the series before, which must have the same times and scale.
    Bucket = 6,
}

const KINDS: [ValueKind; 7] = [
    ValueKind::Whole,
    ValueKind::Same,
    ValueKind::Steps,
    ValueKind::Plain,
    ValueKind::Sum,
    ValueKind::Bits,
    ValueKind::Bucket,
];

const MAX_SCALE: u8 = 12;
const POWERS: [f64; 13] = [1.0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12];
/// Numbers of decimal digits that are tried for running sums.
const SUM_SCALES: [u8; 4] = [0, 3, 6, 9];
/// A series with more than one special value in this many is stored by its bits.
const MIN_VALUES_PER_SPECIAL: usize = 4;

/// The floats of one series, ready to be written to a page.
#[derive(Debug, Clone, PartialEq)]
pub struct EncodedValues {
    pub kind: ValueKind,
    /// Decimal digits after the point.
    pub scale: u8,
    /// Number of low zero bits that are removed from every residual.
    pub shift: u8,
    /// Depends on the kind: the bits of the first value, its integer, or its difference to the series before.
    pub first: i64,
    /// Positions and bits of NaNs, such as stale markers, among decimals.
    pub special: Vec<(u32, u64)>,
}

impl ValueKind {
    pub fn from_code(code: u8) -> Result<ValueKind, MetricStoreError> {
        KINDS.get(usize::from(code)).copied().ok_or(MetricStoreError::Corrupt { why: "a series has an unknown kind" })
    }

    /// Returns whether the series has numbers in a stream.
    pub fn has_residuals(self) -> bool {
        !matches!(self, ValueKind::Whole | ValueKind::Same)
    }

    fn is_decimal(self) -> bool {
        matches!(self, ValueKind::Whole | ValueKind::Steps | ValueKind::Plain | ValueKind::Bucket)
    }
}

/// Decimals of the series before, which a bucket of the same histogram refers to.
#[derive(Default)]
pub struct PreviousSeries {
    pub times: u32,
    scale: u8,
    wholes: Vec<i64>,
}

/// Converts floats to integers. Buffers are reused for the next series.
#[derive(Default)]
pub struct ValueEncoder {
    bits: Vec<u64>,
    wholes: Vec<i64>,
    candidate: Vec<i64>,
    previous: PreviousSeries,
}

impl ValueEncoder {
    /// Starts a page, whose first series has no previous one.
    pub fn start_page(&mut self) {
        self.previous.wholes.clear();
    }

    /// Encodes the values of a series. `times` is the number of its time vector. `residuals` gets the numbers for the
    /// stream.
    pub fn encode(&mut self, values: &[f64], times: u32, residuals: &mut Vec<i64>) -> EncodedValues {
        residuals.clear();
        self.bits.clear();
        self.bits.extend(values.iter().map(|v| v.to_bits()));
        let first = self.bits.first().copied().unwrap_or(0);
        if self.bits.iter().all(|&bits| bits == first) {
            return self.encode_constant(first, times);
        }
        let special = self.extract_special();
        let mut encoded = match self.find_scale() {
            Some(scale) => self.encode_decimals(scale, times, residuals),
            None => self.encode_floats(residuals),
        };
        encoded.special = special;
        let all = residuals.iter().fold(0, |all, r| all | r);
        if all != 0 && all.trailing_zeros() > 0 {
            encoded.shift = all.trailing_zeros() as u8;
            residuals.iter_mut().for_each(|r| *r >>= encoded.shift);
        }
        encoded
    }

    fn encode_constant(&mut self, bits: u64, times: u32) -> EncodedValues {
        let whole = as_int(bits);
        self.previous.wholes.clear();
        if let Some(whole) = whole {
            self.previous.wholes.resize(self.bits.len(), whole);
            (self.previous.times, self.previous.scale) = (times, 0);
        }
        let (kind, first) = whole.map_or((ValueKind::Same, bits as i64), |whole| (ValueKind::Whole, whole));
        EncodedValues { kind, scale: 0, shift: 0, first, special: Vec::new() }
    }

    /// Removes NaNs and returns them. Each is replaced by the value before it, or at the start by the first value that
    /// is not NaN.
    fn extract_special(&mut self) -> Vec<(u32, u64)> {
        let is_special = |bits: u64| f64::from_bits(bits).is_nan();
        let count = self.bits.iter().filter(|&&bits| is_special(bits)).count();
        if count == 0 || count > self.bits.len() / MIN_VALUES_PER_SPECIAL {
            return Vec::new();
        }
        let mut last = self.bits.iter().copied().find(|&bits| !is_special(bits)).unwrap_or(0);
        let mut special = Vec::with_capacity(count);
        for (at, bits) in (0u32..).zip(&mut self.bits) {
            if is_special(*bits) {
                special.push((at, std::mem::replace(bits, last)));
            }
            last = *bits;
        }
        special
    }

    /// Finds the number of decimal digits that represents all values exactly, and puts their integers into `wholes`.
    fn find_scale(&mut self) -> Option<u8> {
        let mut scale = 0;
        'again: loop {
            self.wholes.clear();
            for &bits in &self.bits {
                match to_decimal(bits, scale) {
                    Some(whole) => self.wholes.push(whole),
                    None => {
                        scale = (scale + 1..=MAX_SCALE).find(|&scale| to_decimal(bits, scale).is_some())?;
                        continue 'again;
                    }
                }
            }
            return Some(scale);
        }
    }

    fn encode_decimals(&mut self, scale: u8, times: u32, residuals: &mut Vec<i64>) -> EncodedValues {
        let wholes = &self.wholes;
        let first = wholes[0];
        residuals.extend(wholes.windows(2).map(|pair| pair[1] - pair[0]));
        let mut best = estimate_bits(residuals);
        let mut encoded = EncodedValues { kind: ValueKind::Steps, scale, shift: 0, first, special: Vec::new() };
        self.candidate.clear();
        self.candidate.extend(wholes[1..].iter().map(|whole| whole - first));
        if estimate_bits(&self.candidate) < best {
            best = estimate_bits(&self.candidate);
            encoded.kind = ValueKind::Plain;
            std::mem::swap(residuals, &mut self.candidate);
        }
        let previous = &mut self.previous;
        if previous.times == times && previous.scale == scale && previous.wholes.len() == wholes.len() {
            self.candidate.clear();
            let steps = wholes.windows(2).zip(previous.wholes.windows(2));
            self.candidate.extend(steps.map(|(own, other)| (own[1] - own[0]) - (other[1] - other[0])));
            if estimate_bits(&self.candidate) < best {
                (encoded.kind, encoded.first) = (ValueKind::Bucket, first - previous.wholes[0]);
                std::mem::swap(residuals, &mut self.candidate);
            }
        }
        (previous.times, previous.scale) = (times, scale);
        std::mem::swap(&mut previous.wholes, &mut self.wholes);
        encoded
    }

    fn encode_floats(&mut self, residuals: &mut Vec<i64>) -> EncodedValues {
        self.previous.wholes.clear();
        let first = self.bits[0] as i64;
        for scale in SUM_SCALES {
            residuals.clear();
            let steps = self.bits.windows(2).map_while(|pair| decimal_step(pair[0], pair[1], scale));
            residuals.extend(steps);
            if residuals.len() + 1 == self.bits.len() {
                return EncodedValues { kind: ValueKind::Sum, scale, shift: 0, first, special: Vec::new() };
            }
        }
        residuals.clear();
        residuals.extend(self.bits.windows(2).map(|pair| pair[1].wrapping_sub(pair[0]) as i64));
        EncodedValues { kind: ValueKind::Bits, scale: 0, shift: 0, first, special: Vec::new() }
    }
}

/// Encodes values by their bits alone, which works for all of them. `residuals` gets the numbers for the stream.
pub fn encode_plainly(values: &[f64], residuals: &mut Vec<i64>) -> EncodedValues {
    residuals.clear();
    residuals.extend(values.windows(2).map(|pair| pair[1].to_bits().wrapping_sub(pair[0].to_bits()) as i64));
    let first = values.first().map_or(0, |value| value.to_bits() as i64);
    EncodedValues { kind: ValueKind::Bits, scale: 0, shift: 0, first, special: Vec::new() }
}

/// Returns the integer that gives these bits when divided by 10^scale.
fn to_decimal(bits: u64, scale: u8) -> Option<i64> {
    if scale == 0 {
        return as_int(bits);
    }
    let whole = (f64::from_bits(bits) * POWERS[usize::from(scale)]).round() as i64;
    (from_decimal(whole, scale).to_bits() == bits && whole.unsigned_abs() < 1 << 53).then_some(whole)
}

fn from_decimal(whole: i64, scale: u8) -> f64 {
    if scale == 0 { whole as f64 } else { whole as f64 / POWERS[usize::from(scale)] }
}

/// Returns the decimal whose float addition to `from` gives `to`.
fn decimal_step(from: u64, to: u64, scale: u8) -> Option<i64> {
    let from = f64::from_bits(from);
    let to = f64::from_bits(to);
    let whole = ((to - from) * POWERS[usize::from(scale)]).round() as i64;
    let exact = (from + from_decimal(whole, scale)).to_bits() == to.to_bits();
    (exact && whole.unsigned_abs() < 1 << 53).then_some(whole)
}

/// Estimates how many bits the numbers take.
pub fn estimate_bits(numbers: &[i64]) -> u64 {
    numbers.iter().map(|&n| u64::from(64 - zigzag(n).leading_zeros())).sum()
}

impl EncodedValues {
    /// Appends what the page does not store in its arrays of flags, scales, shifts and streams.
    pub fn write(&self, out: &mut Vec<u8>) {
        match self.kind {
            ValueKind::Same | ValueKind::Sum | ValueKind::Bits => out.extend_from_slice(&self.first.to_le_bytes()),
            _ => put_signed(out, self.first),
        }
        if !self.special.is_empty() {
            put_varint(out, self.special.len() as u64);
            let mut last = 0;
            for &(at, bits) in &self.special {
                put_varint(out, u64::from(at - last));
                out.extend_from_slice(&bits.to_le_bytes());
                last = at;
            }
        }
    }

    /// Reads what `write` wrote.
    pub fn read(
        cursor: &mut ByteCursor<'_>,
        kind: ValueKind,
        scale: u8,
        shift: u8,
        special: bool,
    ) -> Result<EncodedValues, MetricStoreError> {
        if scale > MAX_SCALE || shift > 63 {
            return corrupt("a series has an unknown scale");
        }
        let first = match kind {
            ValueKind::Same | ValueKind::Sum | ValueKind::Bits => cursor.read_u64_le()? as i64,
            _ => cursor.read_signed()?,
        };
        let mut encoded = EncodedValues { kind, scale, shift, first, special: Vec::new() };
        if special {
            let mut at = 0u32;
            for _ in 0..cursor.read_count(9)? {
                at = at.saturating_add(cursor.read_u32()?);
                encoded.special.push((at, cursor.read_u64_le()?));
            }
        }
        Ok(encoded)
    }

    /// Restores the values. `wholes` has the decimals of the series before, for buckets, and gets those of this one.
    /// Appends `n` values to `out`.
    pub fn decode(
        &self,
        n: usize,
        residuals: &[i64],
        wholes: &mut Vec<i64>,
        out: &mut Vec<f64>,
    ) -> Result<(), MetricStoreError> {
        let start = out.len();
        if n > 0 && self.kind.is_decimal() {
            self.decode_wholes(n, residuals, wholes)?;
            out.extend(wholes.iter().map(|&whole| from_decimal(whole, self.scale)));
        } else if n > 0 {
            wholes.clear();
            self.decode_floats(n, residuals, out);
        }
        for &(at, bits) in &self.special {
            match out.get_mut(start..).and_then(|own| own.get_mut(at as usize)) {
                Some(value) => *value = f64::from_bits(bits),
                None => return corrupt("a special value is past the end of its series"),
            }
        }
        Ok(())
    }

    /// Returns whether the stale markers are known without residuals: all NaNs are in `special`, or all values are
    /// equal.
    pub fn knows_stale_markers(&self) -> bool {
        self.kind != ValueKind::Bits && (self.kind != ValueKind::Sum || !f64::from_bits(self.first as u64).is_nan())
    }

    /// Returns the values in `range` with 0 in place of those that are not special. Requires `knows_stale_markers`.
    pub fn presence_values(&self, range: Range<usize>) -> Vec<f64> {
        let same = f64::from_bits(self.first as u64);
        let other = if self.kind == ValueKind::Same && same.is_nan() { same } else { 0.0 };
        let mut values = vec![other; range.len()];
        for (at, bits) in self.special.iter().filter(|(at, _)| range.contains(&(*at as usize))) {
            values[*at as usize - range.start] = f64::from_bits(*bits);
        }
        values
    }

    /// Restores only the decimals, which the next bucket needs.
    pub fn decode_wholes(&self, n: usize, residuals: &[i64], wholes: &mut Vec<i64>) -> Result<(), MetricStoreError> {
        let residuals = residuals.iter().map(|r| r << self.shift);
        match self.kind {
            _ if n == 0 => wholes.clear(),
            ValueKind::Bucket => {
                if wholes.len() != n {
                    return corrupt("a bucket and the series before it have different lengths");
                }
                // Each step of the series before is used just before it is overwritten.
                let mut other = wholes[0];
                let mut last = other.wrapping_add(self.first);
                wholes[0] = last;
                for (whole, residual) in wholes[1..].iter_mut().zip(residuals) {
                    let step = whole.wrapping_sub(other);
                    other = *whole;
                    last = last.wrapping_add(step).wrapping_add(residual);
                    *whole = last;
                }
            }
            ValueKind::Whole => {
                wholes.clear();
                wholes.resize(n, self.first);
            }
            ValueKind::Plain => {
                wholes.clear();
                wholes.push(self.first);
                wholes.extend(residuals.map(|r| self.first.wrapping_add(r)));
            }
            ValueKind::Steps => {
                wholes.clear();
                wholes.push(self.first);
                let mut last = self.first;
                wholes.extend(residuals.map(|r| {
                    last = last.wrapping_add(r);
                    last
                }));
            }
            ValueKind::Same | ValueKind::Sum | ValueKind::Bits => wholes.clear(),
        }
        Ok(())
    }

    fn decode_floats(&self, n: usize, residuals: &[i64], out: &mut Vec<f64>) {
        let mut bits = self.first as u64;
        out.push(f64::from_bits(bits));
        match self.kind {
            ValueKind::Sum => {
                let mut value = f64::from_bits(bits);
                out.extend(residuals.iter().map(|r| {
                    value += from_decimal(r << self.shift, self.scale);
                    value
                }));
            }
            ValueKind::Bits => out.extend(residuals.iter().map(|r| {
                bits = bits.wrapping_add((r << self.shift) as u64);
                f64::from_bits(bits)
            })),
            _ => out.extend(std::iter::repeat_n(f64::from_bits(bits), n - 1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Encodes and decodes series with the same times, and returns the chosen kinds.
    fn check(all: &[Vec<f64>]) -> Vec<ValueKind> {
        let mut encoder = ValueEncoder::default();
        let mut residuals = Vec::new();
        let mut wholes = Vec::new();
        let mut kinds = Vec::new();
        for values in all {
            let encoded = encoder.encode(values, 1, &mut residuals);
            let mut bytes = Vec::new();
            encoded.write(&mut bytes);
            let mut cursor = ByteCursor::new(&bytes);
            let read = EncodedValues::read(
                &mut cursor,
                encoded.kind,
                encoded.scale,
                encoded.shift,
                !encoded.special.is_empty(),
            );
            assert_eq!(read.expect("reads"), encoded);
            let mut got = Vec::new();
            encoded.decode(values.len(), &residuals, &mut wholes, &mut got).expect("restores");
            let bits = |values: &[f64]| values.iter().map(|v| v.to_bits()).collect::<Vec<_>>();
            assert_eq!(bits(&got), bits(values), "{encoded:?}");
            kinds.push(encoded.kind);
        }
        kinds
    }

    #[test]
    fn kinds_match_the_values() {
        let noise = |at: u64| (at.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 50) as f64;
        let stale = f64::from_bits(model::rows::STALE_NAN_BITS);
        let counter: Vec<f64> = (0..60).map(|at| 1e6 + (at * 100) as f64 + noise(at) % 7.0).collect();
        let bucket: Vec<f64> = counter.iter().enumerate().map(|(at, v)| v + 5.0 + (at / 20) as f64).collect();
        let gauge: Vec<f64> = (0..60).map(|at| noise(at) / 10.0).collect();
        let mut sum = vec![std::f64::consts::PI * 1e4];
        (0..59).for_each(|at| sum.push(sum[at as usize] + noise(at) / 1e6));
        let mut ended = counter.clone();
        ended[59] = stale;
        let float: Vec<f64> = (0..60).map(|at| (noise(at) + 1.0).ln()).collect();
        let cases: [(&str, Vec<Vec<f64>>, ValueKind); 9] = [
            ("constant", vec![vec![3.0; 60]], ValueKind::Whole),
            ("minus zero", vec![vec![-0.0; 60]], ValueKind::Same),
            ("counter", vec![counter.clone()], ValueKind::Steps),
            ("ended counter", vec![ended], ValueKind::Steps),
            ("decimal gauge", vec![gauge], ValueKind::Plain),
            ("sum", vec![sum], ValueKind::Sum),
            ("float", vec![float], ValueKind::Bits),
            ("buckets", vec![counter, bucket], ValueKind::Bucket),
            ("one", vec![vec![0.1]], ValueKind::Same),
        ];
        for (name, series, want) in cases {
            assert_eq!(check(&series).last(), Some(&want), "{name}");
        }
    }

    fn any_value() -> impl Strategy<Value = f64> {
        prop_oneof![
            any::<u64>().prop_map(f64::from_bits),
            (-1000i32..1000).prop_map(f64::from),
            (-1000i32..1000).prop_map(|n| f64::from(n) / 100.0),
            any::<i64>().prop_map(|n| n as f64),
            Just(f64::from_bits(model::rows::STALE_NAN_BITS)),
            Just(f64::INFINITY),
            Just(-0.0),
        ]
    }

    proptest! {
        #[test]
        fn values_round_trip_bit_for_bit(
            len in 1usize..40,
            seed in prop::collection::vec(prop::collection::vec(any_value(), 40), 1..5),
            mixed in prop::collection::vec(prop::collection::vec((-50i32..50).prop_map(f64::from), 40), 0..5),
        ) {
            check(&seed.iter().chain(&mixed).map(|values| values[..len].to_vec()).collect::<Vec<_>>());
        }
    }
}
