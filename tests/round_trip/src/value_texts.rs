//! The ways in which programs print numbers.

use crate::choices::RandomChoices;
use std::net::Ipv4Addr;
use xxhash_rust::xxh3::xxh3_128;

/// Texts that nearly have one of the forms, or that end a value in some syntax.
#[rustfmt::skip]
pub const ODD_TEXTS: &[&str] = &[
    "", "-", "-0", "-0.00", "01", "+5", "5.", ".25", "1e9", "NaN", "null", "0.10", "9223372036854775808",
    "10.0.0.256", "10.0.0.01", "10.0.0.1:", "10.0.0.1:70000", "10.0.0.1:080", "2026-02-29T00:00:00Z",
    "2026-06-30T23:59:60Z", "0000-01-01T00:00:00Z", "9999-12-31T23:59:59.999999999Z", "a b", "k=v", "\"", "'", "\\",
    "\\u00e9", "\n", "\r\n", "\t", "\0", "\x1b[1m", "{", "}", "{\"k\":[1,{}]}", ",", "ÿ", "\u{fffd}", "İ", "🦀",
];
const WORDS: &[&str] = &["GET", "PUT", "ok", "timeout", "eu-west", "user_login", "true", "Größe", "東京", "ΣΟΦΟΣ"];

/// Prints a row's two numbers and its time as one value.
pub struct ValuePrinter {
    kind: usize,
    /// Digits after the point, or in all.
    digits: usize,
    time_separator: char,
    zone: &'static str,
    prefix: &'static str,
    suffix: &'static str,
}

impl ValuePrinter {
    pub fn draw(choices: &mut RandomChoices) -> ValuePrinter {
        let has_affixes = choices.one_in(4);
        ValuePrinter {
            kind: choices.below(24),
            digits: choices.pick(&[1, 1, 2, 3, 6, 9, 16, 18]),
            time_separator: choices.pick(&['T', 'T', ' ', '_']),
            zone: choices.pick(&["Z", "Z", "", "+00:00", "-05:00"]),
            prefix: if has_affixes { choices.pick(&["", "v", "job-", "#", "0x", "-", "tcp://", "€"]) } else { "" },
            suffix: if has_affixes { choices.pick(&["", "ms", "s", "%", ".", ".gz", "/24", "µs"]) } else { "" },
        }
    }

    pub fn write(&self, first: i64, second: i64, time: i64) -> String {
        let digits = self.digits;
        let id = xxh3_128(&first.to_le_bytes());
        let word = |number: i64| WORDS[number.rem_euclid(WORDS.len() as i64) as usize];
        let value = match self.kind {
            0 => format!("{first:0digits$}"),
            1 => write_decimal(first, digits),
            2 => trim_fraction(&write_decimal(first, digits)),
            3 => write_decimal(first.rem_euclid(4), second.rem_euclid(4) as usize),
            4 => write_address(first).to_string(),
            5 => format!("{}:{}", write_address(first), second as u16),
            6 => format!("{}:{}", write_address(first.rem_euclid(3)), 8080 - second.rem_euclid(3)),
            7 => self.write_time(time, false),
            8 => self.write_time(time, true),
            9 => self.write_time(time - first.rem_euclid(1 << 40), false),
            10 => format!("{first:0digits$x}"),
            11 => format!("{:016x}", id as u64),
            12 => format!("{id:032x}"),
            13 => write_uuid(first as u128),
            14 => write_uuid(id & !(0xf << 76 | 0b11 << 62) | 4 << 76 | 0b10 << 62),
            15 => format!("{}.{}.{}", first.rem_euclid(3), first.rem_euclid(20), second.rem_euclid(9)),
            16 => format!("/api/{}/{first}?page={}", word(second), second.rem_euclid(5)),
            17 => word(first).to_owned(),
            18 => format!("{} {second} {}", word(first), word(second)),
            19 => ODD_TEXTS[first.rem_euclid(ODD_TEXTS.len() as i64) as usize].to_owned(),
            _ => first.to_string(),
        };
        format!("{}{value}{}", self.prefix, self.suffix)
    }

    fn write_time(&self, nanos: i64, is_trimmed: bool) -> String {
        let seconds = nanos / 1_000_000_000;
        let (year, month, day) = model::calendar::civil_from_days(seconds / 86_400);
        let hour = seconds / 3600 % 24;
        let minute = seconds / 60 % 60;
        let second = seconds % 60;
        let fraction = format!("{:09}", nanos % 1_000_000_000);
        let clock = match self.digits {
            ..=9 => format!("{hour:02}:{minute:02}:{second:02}.{}", &fraction[..self.digits]),
            _ => format!("{hour:02}:{minute:02}:{second:02}"),
        };
        let clock = if is_trimmed { trim_fraction(&clock) } else { clock };
        format!("{year}-{month:02}-{day:02}{}{clock}{}", self.time_separator, self.zone)
    }
}

fn write_decimal(number: i64, scale: usize) -> String {
    let sign = if number < 0 { "-" } else { "" };
    let digits = format!("{:0width$}", number.unsigned_abs(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    if scale == 0 { format!("{sign}{whole}") } else { format!("{sign}{whole}.{fraction}") }
}

fn trim_fraction(text: &str) -> String {
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
}

fn write_address(number: i64) -> Ipv4Addr {
    Ipv4Addr::from_bits((number as u32).wrapping_add(10 << 24))
}

fn write_uuid(id: u128) -> String {
    let hex = format!("{id:032x}");
    format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
}
