//! Values that can be stored as numbers, and the exact way they are written.
//!
//! `parse` returns numbers only if `write` turns them into the same text again.

mod address;
mod digits;
mod time;

pub use time::{TimeCodec, TimeForm};

use crate::short_text::append_first;
use address::{split_address, write_address};
use digits::{count_digits, parse_digits, write_digits, write_int};
use time::{TRIMMED_DIGITS, ZONES};

/// How a value is written. Each form has one or two numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueForm {
    /// `0`, `42`, `-7`: up to 18 digits.
    Int,
    /// This many digits, with leading zeros.
    Padded(u8),
    /// This many digits after the decimal point. The number is the value without the point.
    Decimal(u8),
    /// Any number of digits after the decimal point, or none. The second number counts them.
    Float,
    /// Date and time of day, in units of its last digit since 1970.
    Time(TimeForm),
    /// `10.0.0.1`.
    Address,
    /// `10.0.0.1:80`; the port is the second number.
    AddressPort,
    /// This many lower-case hexadecimal digits, at most 16.
    Hex(u8),
    /// Lower case with dashes. The number is a position in the id pool.
    Uuid,
    /// 32 lower-case hexadecimal digits. The number is a position in the id pool.
    Hex32,
}

/// The one or two numbers of a value.
pub type FormNumbers = [i64; 2];

impl ValueForm {
    /// Returns how many numbers the form has.
    pub fn arity(self) -> usize {
        if matches!(self, ValueForm::Float | ValueForm::AddressPort) { 2 } else { 1 }
    }

    pub fn is_decimal(self) -> bool {
        matches!(self, ValueForm::Int | ValueForm::Padded(_) | ValueForm::Decimal(_) | ValueForm::Float)
    }

    pub fn is_pooled(self) -> bool {
        matches!(self, ValueForm::Uuid | ValueForm::Hex32)
    }

    /// Returns the forms that a text has, the most specific first.
    pub fn candidates(text: &[u8]) -> Vec<ValueForm> {
        let len = text.len().min(255) as u8;
        let scale = text.iter().position(|b| *b == b'.').map_or(0, |at| text.len() - at - 1).min(255) as u8;
        let mut forms = vec![ValueForm::Int, ValueForm::Padded(len), ValueForm::Decimal(scale)];
        forms.extend(TimeForm::candidates(text).into_iter().flatten().map(ValueForm::Time));
        forms.extend([ValueForm::Address, ValueForm::AddressPort, ValueForm::Float, ValueForm::Hex(len)]);
        forms.retain(|form| form.parse(text).is_some());
        if parse_uuid(text).is_some() {
            forms.push(ValueForm::Uuid);
        }
        if parse_hex32(text).is_some() {
            forms.push(ValueForm::Hex32);
        }
        forms
    }

    /// Returns the numbers of a text, if it has this form. Use `parse_id` for pooled forms.
    #[inline(always)]
    pub fn parse(self, text: &[u8]) -> Option<FormNumbers> {
        match self {
            ValueForm::Int => parse_int(text).map(|n| [n, 0]),
            ValueForm::Padded(width) => parse_padded(text, width).map(|n| [n, 0]),
            ValueForm::Decimal(scale) => parse_decimal(text, scale).map(|n| [n, 0]),
            ValueForm::Float => parse_float(text),
            ValueForm::Time(form) => TimeCodec::new(form).parse(text).map(|n| [n, 0]),
            ValueForm::Address => parse_address(text).map(|n| [n, 0]),
            ValueForm::AddressPort => parse_address_port(text),
            ValueForm::Hex(width) => parse_hex(text, width).map(|n| [n, 0]),
            ValueForm::Uuid | ValueForm::Hex32 => None,
        }
    }

    /// Returns the 128 bits of a text with a pooled form.
    #[inline]
    pub fn parse_id(self, text: &[u8]) -> Option<u128> {
        match self {
            ValueForm::Uuid => parse_uuid(text),
            ValueForm::Hex32 => parse_hex32(text),
            _ => None,
        }
    }

    /// Appends the text of non-pooled numbers. Numbers from damaged data give an arbitrary text but never panic.
    #[inline(always)]
    pub fn write(self, numbers: FormNumbers, out: &mut Vec<u8>) {
        let [number, second] = numbers;
        match self {
            ValueForm::Int => write_int(number, out),
            ValueForm::Padded(width) => write_digits(number as u64, width.into(), out),
            ValueForm::Decimal(scale) => write_decimal(number, scale, out),
            ValueForm::Float => match second {
                1..=17 => write_decimal(number, second as u8, out),
                _ => write_int(number, out),
            },
            ValueForm::Time(form) => TimeCodec::new(form).write(number, out),
            ValueForm::Address => write_address(number, out),
            ValueForm::AddressPort => {
                write_address(number, out);
                out.push(b':');
                write_int(second, out);
            }
            ValueForm::Hex(width) => write_hex(number as u64, width, out),
            ValueForm::Uuid | ValueForm::Hex32 => {}
        }
    }

    /// Returns the most digits that can follow each other in the text of these numbers.
    #[inline]
    pub fn max_digit_run(self, [number, second]: FormNumbers) -> usize {
        let digits = |number: i64| count_digits(number.unsigned_abs());
        let around_point = |scale: usize| digits(number).saturating_sub(scale).max(scale);
        match self {
            ValueForm::Int => digits(number),
            ValueForm::Padded(width) | ValueForm::Hex(width) => width.into(),
            ValueForm::Decimal(scale) => around_point(scale.into()),
            ValueForm::Float => around_point(second as usize),
            ValueForm::Time(time) => usize::from(time.digits).max(4 + usize::from(time.separator.is_ascii_digit())),
            ValueForm::Address | ValueForm::AddressPort => digits(second).max(3),
            ValueForm::Uuid => 12,
            ValueForm::Hex32 => 32,
        }
    }

    /// Appends the text of 128 bits in a pooled form.
    pub fn write_id(self, bits: u128, out: &mut Vec<u8>) {
        let mut digits = [0u8; 32];
        for (pair, byte) in digits.as_chunks_mut::<2>().0.iter_mut().zip(bits.to_be_bytes()) {
            *pair = HEX_PAIRS[usize::from(byte)];
        }
        if self == ValueForm::Uuid {
            let mut text = [b'-'; 36];
            for (to, from) in [(0..8, 0..8), (9..13, 8..12), (14..18, 12..16), (19..23, 16..20), (24..36, 20..32)] {
                text[to].copy_from_slice(&digits[from]);
            }
            out.extend_from_slice(&text);
        } else {
            out.extend_from_slice(&digits);
        }
    }

    /// Encodes the form with its parameters as five bytes.
    pub fn to_code(self) -> [u8; 5] {
        match self {
            ValueForm::Int => [0, 0, 0, 0, 0],
            ValueForm::Padded(width) => [1, width, 0, 0, 0],
            ValueForm::Decimal(scale) => [2, scale, 0, 0, 0],
            ValueForm::Float => [3, 0, 0, 0, 0],
            ValueForm::Time(t) => [4, t.separator, t.point, t.digits, t.zone],
            ValueForm::Address => [5, 0, 0, 0, 0],
            ValueForm::AddressPort => [6, 0, 0, 0, 0],
            ValueForm::Hex(width) => [7, width, 0, 0, 0],
            ValueForm::Uuid => [8, 0, 0, 0, 0],
            ValueForm::Hex32 => [9, 0, 0, 0, 0],
        }
    }

    pub fn from_code(code: [u8; 5]) -> Option<ValueForm> {
        let [kind, a, b, c, d] = code;
        Some(match kind {
            0 => ValueForm::Int,
            1 if (1..=18).contains(&a) => ValueForm::Padded(a),
            2 if (1..=17).contains(&a) => ValueForm::Decimal(a),
            3 => ValueForm::Float,
            4 if c <= TRIMMED_DIGITS && usize::from(d) < ZONES.len() => {
                ValueForm::Time(TimeForm { separator: a, point: b, digits: c, zone: d })
            }
            5 => ValueForm::Address,
            6 => ValueForm::AddressPort,
            7 if (1..=16).contains(&a) => ValueForm::Hex(a),
            8 => ValueForm::Uuid,
            9 => ValueForm::Hex32,
            _ => return None,
        })
    }
}

#[inline(always)]
fn parse_int(text: &[u8]) -> Option<i64> {
    match text {
        [b'0'] => Some(0),
        [b'-', rest @ ..] if !rest.starts_with(b"0") => parse_digits(rest).map(|n| -n),
        [b'0', ..] => None,
        _ => parse_digits(text),
    }
}

#[inline]
fn parse_padded(text: &[u8], width: u8) -> Option<i64> {
    if text.len() == usize::from(width) { parse_digits(text) } else { None }
}

fn parse_decimal(text: &[u8], scale: u8) -> Option<i64> {
    let scale = usize::from(scale);
    let (negative, digits) = match text {
        [b'-', rest @ ..] => (true, rest),
        _ => (false, text),
    };
    // At least one digit before the point, and at most 18 in all.
    if scale == 0 || digits.len() < scale + 2 || digits.len() > 19 {
        return None;
    }
    let (whole, rest) = digits.split_at(digits.len() - scale - 1);
    let (point, fraction) = rest.split_first()?;
    if *point != b'.' || (whole.len() > 1 && whole[0] == b'0') {
        return None;
    }
    let value = parse_digits(whole)? * 10i64.pow(scale as u32) + parse_digits(fraction)?;
    match (negative, value) {
        (true, 0) => None,
        (true, value) => Some(-value),
        (false, value) => Some(value),
    }
}

fn parse_float(text: &[u8]) -> Option<FormNumbers> {
    match text.iter().position(|b| *b == b'.') {
        None => parse_int(text).map(|n| [n, 0]),
        Some(at) => {
            let scale = text.len() - at - 1;
            (1..=17).contains(&scale).then(|| parse_decimal(text, scale as u8).map(|n| [n, scale as i64]))?
        }
    }
}

#[inline]
fn parse_address(text: &[u8]) -> Option<i64> {
    split_address(text).filter(|(_, rest)| rest.is_empty()).map(|(address, _)| address)
}

#[inline]
fn parse_address_port(text: &[u8]) -> Option<FormNumbers> {
    let (address, rest) = split_address(text)?;
    let port = parse_int(rest.strip_prefix(b":")?)?;
    (0..=65535).contains(&port).then_some([address, port])
}

const NOT_HEX: u8 = 0xff;
/// The value of each lower-case hexadecimal digit.
const HEX_VALUES: [u8; 256] = {
    let mut values = [NOT_HEX; 256];
    let mut digit = 0;
    while digit < 16 {
        values[b"0123456789abcdef"[digit] as usize] = digit as u8;
        digit += 1;
    }
    values
};
const HEX_PAIRS: [[u8; 2]; 256] = {
    let mut pairs = [[0; 2]; 256];
    let mut byte = 0;
    while byte < 256 {
        pairs[byte] = [b"0123456789abcdef"[byte >> 4], b"0123456789abcdef"[byte & 15]];
        byte += 1;
    }
    pairs
};

#[inline]
fn parse_hex_digits(text: &[u8]) -> Option<u64> {
    let mut value = 0u64;
    let mut bad = 0u8;
    for byte in text {
        let digit = HEX_VALUES[usize::from(*byte)];
        bad |= digit;
        value = value << 4 | u64::from(digit & 15);
    }
    (bad < 16).then_some(value)
}

fn parse_hex(text: &[u8], width: u8) -> Option<i64> {
    if text.len() != usize::from(width) || text.is_empty() || text.len() > 16 {
        return None;
    }
    parse_hex_digits(text).map(|value| value as i64)
}

#[inline]
pub fn parse_uuid(text: &[u8]) -> Option<u128> {
    let text: &[u8; 36] = text.try_into().ok()?;
    if text[8] != b'-' || text[13] != b'-' || text[18] != b'-' || text[23] != b'-' {
        return None;
    }
    let high =
        parse_hex_digits(&text[..8])? << 32 | parse_hex_digits(&text[9..13])? << 16 | parse_hex_digits(&text[14..18])?;
    let low = parse_hex_digits(&text[19..23])? << 48 | parse_hex_digits(&text[24..])?;
    Some(u128::from(high) << 64 | u128::from(low))
}

#[inline]
pub fn parse_hex32(text: &[u8]) -> Option<u128> {
    let text: &[u8; 32] = text.try_into().ok()?;
    let (high, low) = text.split_at(16);
    Some(u128::from(parse_hex_digits(high)?) << 64 | u128::from(parse_hex_digits(low)?))
}

fn write_decimal(value: i64, scale: u8, out: &mut Vec<u8>) {
    if value < 0 {
        out.push(b'-');
    }
    let unit = 10u64.pow(u32::from(scale).min(18));
    let value = value.unsigned_abs();
    write_int((value / unit) as i64, out);
    out.push(b'.');
    write_digits(value % unit, scale.into(), out);
}

fn write_hex(value: u64, width: u8, out: &mut Vec<u8>) {
    let width = usize::from(width).clamp(1, 16);
    let mut digits = [0u8; 16];
    for (pair, byte) in digits.as_chunks_mut::<2>().0.iter_mut().zip((value << (64 - 4 * width)).to_be_bytes()) {
        *pair = HEX_PAIRS[usize::from(byte)];
    }
    append_first(&digits, width, out);
}

#[cfg(test)]
mod tests;
