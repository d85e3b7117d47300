//! Compares the dialects with a model that has the terms of a duration instead of its text.

use super::DurationDialect::{self, Go, LogQl, Prometheus, Settings, TraceQl};
use super::DurationParseError::{Invalid, MissingUnit, OutOfRange, UnknownUnit};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed};
use std::time::Duration;

const DIALECTS: [DurationDialect; 5] = [Prometheus, Go, LogQl, TraceQl, Settings];
const MODEL_UNITS: &[(&str, f64)] = &[
    ("ns", 1.0),
    ("us", 1e3),
    ("µs", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 60e9),
    ("h", 3_600e9),
    ("d", 86_400e9),
    ("w", 604_800e9),
    ("y", 31_536_000e9),
];

fn model_nanos(dialect: DurationDialect, sign: &str, terms: &[(String, (&str, f64))]) -> Option<i64> {
    let is_go = terms.iter().all(|(_, unit)| unit.1 <= 3_600e9);
    let is_prometheus = sign.is_empty()
        && terms.iter().all(|(number, unit)| !number.contains('.') && unit.1 >= 1e6)
        && terms.is_sorted_by(|(_, first), (_, second)| first.1 > second.1);
    let is_valid = match dialect {
        Prometheus => is_prometheus,
        Go => is_go,
        LogQl => is_go || is_prometheus,
        TraceQl | Settings => sign.is_empty(),
    };

    let mut total = 0;
    for (number, unit) in terms {
        let digits: i128 = number.replace('.', "").parse().ok()?;
        let scale = 10i128.pow(number.split_once('.').map_or(0, |(_, fraction)| fraction.len() as u32));
        let rounding = if dialect == Settings { scale / 2 } else { 0 };
        total += (digits * unit.1 as i128 + rounding) / scale;
    }
    i64::try_from(if sign == "-" { -total } else { total }).ok().filter(|_| is_valid)
}

proptest! {
    #![proptest_config(Config { cases: 2000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn dialects_agree_with_the_model(
        sign in select(vec!["", "", "", "+", "-"]),
        terms in proptest::collection::vec(("[0-9]{1,3}|[0-9]{0,7}\\.[0-9]{0,12}", select(MODEL_UNITS)), 1..4),
    ) {
        let text = terms.iter().fold(sign.to_owned(), |text, (number, unit)| text + number + unit.0);
        for dialect in DIALECTS {
            prop_assert_eq!(dialect.parse_nanos(&text).ok(), model_nanos(dialect, sign, &terms), "{:?}", dialect);
        }
    }

    #[test]
    fn formatted_durations_parse_back(nanos in any::<u64>(), shift in 0..64u32) {
        let duration = Duration::from_nanos(nanos >> shift);
        prop_assert_eq!(Settings.parse(&super::format(duration)).ok(), Some(duration));

        let millis = duration.as_millis() as u64;
        prop_assert_eq!(Prometheus.parse(&super::format_prometheus(millis)).ok(), Some(Duration::from_millis(millis)));
    }
}

#[test]
fn edge_cases() {
    for (dialect, text, want) in [
        (Go, "-0", Ok(0)),
        (Go, "9223372036854775807ns", Ok(i64::MAX)),
        (Go, "9223372036854775808ns", Err(OutOfRange)),
        (Go, "0.99999999999999999999999999999999999999999999s", Ok(999_999_999)),
        (Go, "1.2.3s", Err(Invalid)),
        (Go, "1h30", Err(MissingUnit)),
        (Go, " 1s", Err(Invalid)),
        (Prometheus, "1.5m", Err(UnknownUnit("."))),
        (Settings, " 1s\n", Ok(1_000_000_000)),
    ] {
        assert_eq!(dialect.parse_nanos(text), want, "{text}");
    }
    for text in ["", "-", "s", "00", "1..s", "1 s", "1S", "1é", "é", "--1s", "1s-1s", "1e3s", "99999999999999999999h"]
    {
        assert!(DIALECTS.iter().all(|dialect| dialect.parse(text).is_err()), "{text}");
    }
    assert_eq!(Go.parse("-1s"), Err(OutOfRange));
    assert_eq!([14, 15, 365].map(|days| super::format_prometheus(days * 86_400_000)), ["2w", "15d", "1y"]);
}
