//! Every form reproduces the text exactly, or rejects it.

use super::*;
use proptest::prelude::*;

/// Checks that the text has the wanted forms, and that each of its forms reproduces it.
fn check(text: &str, want: &[ValueForm]) {
    let forms = ValueForm::candidates(text.as_bytes());
    for form in want {
        assert!(forms.contains(form), "{text:?} should be {form:?}, is {forms:?}");
    }
    if want.is_empty() {
        assert_eq!(forms, [], "{text:?}");
    }
    check_round_trip(text.as_bytes());
}

fn check_round_trip(text: &[u8]) {
    for form in ValueForm::candidates(text) {
        let mut out = Vec::new();
        match form.parse_id(text) {
            Some(wide) => form.write_id(wide, &mut out),
            None => form.write(form.parse(text).expect("a candidate parses"), &mut out),
        }
        assert_eq!(out, text, "{form:?}");
        assert_eq!(ValueForm::from_code(form.to_code()), Some(form));
    }
}

#[test]
fn numbers() {
    for (text, form) in [
        ("0", ValueForm::Int),
        ("-7", ValueForm::Int),
        ("999999999999999999", ValueForm::Int),
        ("007", ValueForm::Padded(3)),
        ("1.50", ValueForm::Decimal(2)),
        ("-0.5", ValueForm::Decimal(1)),
        ("0.001", ValueForm::Float),
        ("12", ValueForm::Float),
        ("10.244.0.1", ValueForm::Address),
        ("10.244.0.1:8000", ValueForm::AddressPort),
        ("0.0.0.0:0", ValueForm::AddressPort),
        ("00ff", ValueForm::Hex(4)),
        ("ffffffffffffffff", ValueForm::Hex(16)),
        ("4abf32a3-ba90-483a-a3a9-64828d31284f", ValueForm::Uuid),
        ("4abf32a3ba90483aa3a964828d31284f", ValueForm::Hex32),
    ] {
        check(text, &[form]);
    }
    for text in [
        "",
        "-",
        "-0",
        "-0.0",
        "1E5",
        "+1",
        "1.",
        ".5",
        "01.5",
        "1.2.3",
        "256.0.0.1",
        "1.2.3.04",
        "1.2.3.4:",
        "1.2.3.4:65536",
        "1.2.3.4:080",
        "FFFG",
        "4ABF32A3-BA90-483A-A3A9-64828D31284F",
        "١٢",
    ] {
        check(text, &[]);
    }
    check_round_trip(b"1000000000000000000");
    check_round_trip(b"12345678901234567890123");
}

#[test]
fn times() {
    let form = |separator, point, digits, zone| ValueForm::Time(TimeForm { separator, point, digits, zone });
    for (text, want) in [
        ("2026-11-22T02:11:35.029730153Z", form(b'T', b'.', 9, 1)),
        ("2026-11-22 02:12:14,573", form(b' ', b',', 3, 0)),
        ("2026-11-22T02:11:35Z", form(b'T', b'.', TRIMMED_DIGITS, 1)),
        ("2026-11-22T02:11:35.04Z", form(b'T', b'.', TRIMMED_DIGITS, 1)),
        ("2024-02-29T23:59:59+00:00", form(b'T', b'.', 0, 2)),
        ("1971-01-01 00:00:00", form(b' ', b'.', 0, 0)),
        ("2200-12-31T23:59:59.999999999Z", form(b'T', b'.', 9, 1)),
    ] {
        check(text, &[want]);
    }
    for text in [
        "2023-02-29T00:00:00Z",
        "1970-12-31T00:00:00Z",
        "2201-01-01T00:00:00Z",
        "2026-13-01T00:00:00Z",
        "2026-11-22T24:00:00Z",
        "2026-11-22T23:59:60Z",
        "2026-11-22T02:11:35.Z",
        "2026-11-22T02:11:35+01:00",
    ] {
        check(text, &[]);
    }
    assert_eq!(TimeForm::prefix_len(b"2026-11-22 02:12:14,573] WARNING"), 23);
    assert_eq!(TimeForm::prefix_len(b"2026-11-22 02:12:14 x"), 19);
    assert_eq!(TimeForm::prefix_len(b"2026-11-22"), 0);
}

#[test]
fn invalid_numbers_never_panic() {
    for code in 0..=9u8 {
        for a in [0, 1, 9, 16, 18, 255] {
            let Some(form) = ValueForm::from_code([code, a, b'.', a.min(10), 1]) else { continue };
            for number in [0, -1, i64::MIN, i64::MAX] {
                form.write([number, number], &mut Vec::new());
                form.write_id(number as u128, &mut Vec::new());
            }
        }
    }
}

proptest! {
    #[test]
    fn any_text_round_trips(text in "[-0-9a-f.:TZ, ]{0,40}") {
        check_round_trip(text.as_bytes());
    }

    #[test]
    fn times_round_trip(seconds in 31_536_000i64..7_000_000_000, nanos in 0i64..1_000_000_000, digits in 0u8..=10) {
        let form = TimeForm { separator: b'T', point: b'.', digits, zone: 1 };
        let value = seconds * 10i64.pow(u32::from(digits).min(9)) + nanos / 10i64.pow(9 - u32::from(digits).min(9));
        let mut text = Vec::new();
        TimeCodec::new(form).write(value, &mut text);
        prop_assert_eq!(TimeCodec::new(form).parse(&text), Some(value));
        check_round_trip(&text);
    }

    #[test]
    fn decimals_round_trip(value in -1_000_000_000_000i64..1_000_000_000_000, scale in 1u8..=9) {
        let mut text = Vec::new();
        write_decimal(value, scale, &mut text);
        prop_assert_eq!(parse_decimal(&text, scale), Some(value));
        check_round_trip(&text);
    }
}

proptest::proptest! {
    #[test]
    fn addresses_are_written_as_by_the_standard_library(bits: u32) {
        let text = std::net::Ipv4Addr::from_bits(bits).to_string();
        check(&text, &[ValueForm::Address]);
    }

    #[test]
    fn times_do_not_depend_on_earlier_ones(texts in prop::collection::vec("2026-02-2[89]T23:5[89]:[056]0", 20)) {
        let form = TimeForm { separator: b'T', point: b'.', digits: 0, zone: 0 };
        let mut parser = TimeCodec::new(form);
        let mut writer = TimeCodec::new(form);
        for text in texts.iter().map(String::as_bytes) {
            let time = parser.parse(text);
            assert_eq!(time, TimeCodec::new(form).parse(text));
            let mut written = Vec::new();
            time.into_iter().for_each(|time| writer.write(time, &mut written));
            assert!(time.is_none() || written == text);
        }
    }

    #[test]
    fn addresses_are_read_as_by_the_standard_library(text in r"(([12]?[1-6]?[0-9]\.){3}|([0-9]{0,4}\.){2,4})[0-2]{0,4}x?") {
        let expected = text.parse::<std::net::Ipv4Addr>().ok().map(|address| i64::from(address.to_bits()));
        assert_eq!(parse_address(text.as_bytes()), expected);
        assert_eq!(parse_address_port(format!("{text}:80").as_bytes()), expected.map(|address| [address, 80]));
    }
}
