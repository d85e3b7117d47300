//! Dates with a time of day, as numbers.

use super::digits::{DIGIT_PAIRS, parse_digits, write_digits};
use model::calendar::{civil_from_days, days_from_civil, days_in_month};

/// Variants of `2026-11-22T02:11:35.029730153Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeForm {
    /// Between date and time: `T` or a space.
    pub separator: u8,
    /// Before the fraction: `.` or `,`.
    pub point: u8,
    /// Digits of the fraction: 0 to 9, or `TRIMMED_DIGITS` for nine without trailing zeros.
    pub digits: u8,
    /// Index of the time zone suffix in `ZONES`.
    pub zone: u8,
}

pub const TRIMMED_DIGITS: u8 = 10;
pub const ZONES: [&[u8]; 3] = [b"", b"Z", b"+00:00"];

impl TimeForm {
    /// Returns the forms that a text which begins with a time could have: with exactly its digits, and trimmed.
    pub(super) fn candidates(text: &[u8]) -> Option<[TimeForm; 2]> {
        let separator = *text.get(10)?;
        let point = text.get(19).copied().filter(|b| matches!(b, b'.' | b','));
        let digits = match point {
            Some(_) => text[20..].iter().take_while(|b| b.is_ascii_digit()).count().min(9) as u8,
            None => 0,
        };
        let end = if digits == 0 { 19 } else { 20 + usize::from(digits) };
        let zone = ZONES.iter().position(|zone| text.get(end..) == Some(*zone))? as u8;
        let form = TimeForm { separator, point: point.unwrap_or(b'.'), digits, zone };
        Some([form, TimeForm { digits: TRIMMED_DIGITS, ..form }])
    }

    /// Returns the length of the time at the beginning of a text, without a time zone, or 0 if there is none.
    pub fn prefix_len(text: &[u8]) -> usize {
        let Some(head) = text.get(..19) else { return 0 };
        let form = TimeForm { separator: head[10], point: b'.', digits: 0, zone: 0 };
        if !matches!(head[10], b'T' | b' ') || TimeCodec::new(form).parse(head).is_none() {
            return 0;
        }
        match text.get(19) {
            Some(b'.' | b',') => match text[20..].iter().take_while(|b| b.is_ascii_digit()).count() {
                0 => 19,
                digits => 20 + digits.min(9),
            },
            _ => 19,
        }
    }

    /// Nanoseconds in one unit.
    pub fn unit_nanos(self) -> i64 {
        if self.digits >= 9 { 1 } else { 10i64.pow(9 - u32::from(self.digits)) }
    }
}

#[inline]
fn parse_two_digits(text: &[u8], at: usize) -> Option<i64> {
    let a = text[at].wrapping_sub(b'0');
    let b = text[at + 1].wrapping_sub(b'0');
    (a <= 9 && b <= 9).then(|| i64::from(a) * 10 + i64::from(b))
}

/// The text of a time up to its minute.
type MinuteText = [u8; 16];

/// Parses and writes times of one form. Most have the minute of the one before.
pub struct TimeCodec {
    form: TimeForm,
    /// Minutes since 1970, and their text.
    last_minute: Option<(i64, MinuteText)>,
}

impl TimeCodec {
    pub fn new(form: TimeForm) -> TimeCodec {
        TimeCodec { form, last_minute: None }
    }

    #[inline]
    pub fn parse(&mut self, text: &[u8]) -> Option<i64> {
        let (head, rest) = text.split_first_chunk()?;
        let minutes = match &self.last_minute {
            Some((minutes, last)) if last == head => *minutes,
            _ => self.last_minute.insert((parse_minute(head, self.form)?, *head)).0,
        };
        let [b':', _, _, fraction @ ..] = rest else { return None };
        let second = parse_two_digits(rest, 1).filter(|second| *second < 60)?;
        add_fraction(minutes * 60 + second, fraction, self.form)
    }

    #[inline]
    pub fn write(&mut self, value: i64, out: &mut Vec<u8>) {
        // Division by a constant is many times faster.
        let split = |unit: i64| (value.div_euclid(unit), value.rem_euclid(unit));
        let (seconds, fraction) = match self.form.digits {
            0 => split(1),
            3 => split(1_000),
            6 => split(1_000_000),
            9.. => split(1_000_000_000),
            digits => split(10i64.pow(digits.into())),
        };

        let minutes = seconds.div_euclid(60);
        self.last_minute.take_if(|(last, _)| *last != minutes);
        let (_, head) = self.last_minute.get_or_insert_with(|| (minutes, format_minute(minutes, self.form)));
        let [tens, ones] = DIGIT_PAIRS[seconds.rem_euclid(60) as usize];
        out.extend_from_slice(head);
        out.extend_from_slice(&[b':', tens, ones]);
        write_fraction(fraction, self.form, out);
    }
}

fn parse_minute(text: &MinuteText, form: TimeForm) -> Option<i64> {
    if text[4] != b'-' || text[7] != b'-' || text[10] != form.separator || text[13] != b':' {
        return None;
    }
    let year = parse_two_digits(text, 0)? * 100 + parse_two_digits(text, 2)?;
    let month = parse_two_digits(text, 5)?;
    let day = parse_two_digits(text, 8)?;
    let hour = parse_two_digits(text, 11)?;
    let minute = parse_two_digits(text, 14)?;
    // In nanoseconds, these years are far from the limits of an i64.
    if !(1971..=2200).contains(&year) || !(1..=12).contains(&month) || day < 1 || day > days_in_month(year, month) {
        return None;
    }
    (hour < 24 && minute < 60).then(|| days_from_civil(year, month, day) * 1440 + hour * 60 + minute)
}

/// `text` is all that follows the seconds.
#[inline]
fn add_fraction(seconds: i64, text: &[u8], form: TimeForm) -> Option<i64> {
    let rest = match (form.zone, text) {
        (0, rest) => rest,
        (1, [rest @ .., b'Z']) => rest,
        (2, [rest @ .., b'+', b'0', b'0', b':', b'0', b'0']) => rest,
        _ => return None,
    };
    if form.digits == 0 {
        return rest.is_empty().then_some(seconds);
    }
    if form.digits == TRIMMED_DIGITS && rest.is_empty() {
        return Some(seconds * 1_000_000_000);
    }
    let (point, fraction) = rest.split_first()?;
    if *point != form.point || fraction.len() > 9 {
        return None;
    }
    let value = parse_digits(fraction)?;
    if form.digits == TRIMMED_DIGITS {
        let shift = 10i64.pow(9 - fraction.len() as u32);
        return (!fraction.ends_with(b"0")).then_some(seconds * 1_000_000_000 + value * shift);
    }
    (fraction.len() == usize::from(form.digits)).then(|| seconds * 10i64.pow(form.digits.into()) + value)
}

fn format_minute(minutes: i64, form: TimeForm) -> MinuteText {
    let of_day = minutes.rem_euclid(1440);
    let (year, month, day) = civil_from_days(minutes.div_euclid(1440));
    let pair = |n: i64| DIGIT_PAIRS[(n as u32 % 100) as usize];
    let [y1, y2] = pair(year / 100);
    let [y3, y4] = pair(year);
    let [m1, m2] = pair(month);
    let [d1, d2] = pair(day);
    let [h1, h2] = pair(of_day / 60);
    let [n1, n2] = pair(of_day % 60);
    [y1, y2, y3, y4, b'-', m1, m2, b'-', d1, d2, form.separator, h1, h2, b':', n1, n2]
}

/// Writes all that follows the seconds.
#[inline]
fn write_fraction(fraction: i64, form: TimeForm, out: &mut Vec<u8>) {
    if form.digits == TRIMMED_DIGITS {
        if fraction != 0 {
            out.push(form.point);
            write_digits(fraction as u64, 9, out);
            while out.last() == Some(&b'0') {
                out.pop();
            }
        }
    } else if form.digits > 0 {
        out.push(form.point);
        write_digits(fraction as u64, form.digits.into(), out);
    }
    ZONES[usize::from(form.zone)].iter().for_each(|byte| out.push(*byte));
}
