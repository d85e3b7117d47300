//! Template functions for times, and the methods of Go's times and durations.

use super::time_layout;
use super::value::FunctionValue;
use crate::quantity;
use jiff::civil::date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, Zoned};

/// Calls a time function. Returns `None` if there is no such function.
pub(super) fn call_time_function(
    name: &str,
    args: &[FunctionValue],
    now: i64,
) -> Option<Result<FunctionValue, String>> {
    let time = |value: &FunctionValue| {
        let wrong = || format!("wrong type for value; expected time.Time; got {}", value.type_name());
        value.to_time().ok_or_else(wrong)
    };
    let epoch = |unit: i128| time(&args[0]).map(|time| FunctionValue::text(since_epoch(&time, unit).to_string()));
    Some(match name {
        "date" => Ok(FunctionValue::Text(time_layout::format_time(&args[0].to_text(), &to_date(&args[1], now)))),
        "toDate" => Ok(parse_date(&args[0], &args[1], &TimeZone::UTC)),
        // As in Loki, an unknown zone is UTC.
        "toDateInZone" => Ok(parse_date(&args[0], &args[2], &find_zone(&args[1].to_text()).unwrap_or(TimeZone::UTC))),
        "unixEpoch" => epoch(1_000_000_000),
        "unixEpochMillis" => epoch(1_000_000),
        "unixEpochNanos" => epoch(1),
        "unixToTime" => unix_to_time(&args[0].to_text()),
        _ => return None,
    })
}

fn zoned_value(time: Zoned) -> FunctionValue {
    FunctionValue::Zoned(Box::new(time))
}

/// Looks up a zone in the time zone database. `Local` is not supported, so that all members return the same results.
fn find_zone(name: &str) -> Option<TimeZone> {
    if matches!(name, "" | "Local") { None } else { TimeZone::get(name).ok() }
}

/// Returns whole units since 1970.
fn since_epoch(time: &Zoned, unit: i128) -> i128 {
    time.timestamp().as_nanosecond().div_euclid(unit)
}

/// Returns the time that `date` formats, in UTC. Integers are Unix seconds. As in Loki, other values count as `now`.
fn to_date(value: &FunctionValue, now: i64) -> Zoned {
    let time = match value {
        FunctionValue::Int(seconds) => Timestamp::from_second(*seconds).ok().map(|time| time.to_zoned(TimeZone::UTC)),
        value => value.to_time(),
    };
    let now = || FunctionValue::Time(now).to_time().unwrap_or_default();
    time.unwrap_or_else(now).with_time_zone(TimeZone::UTC)
}

/// Parses a time. If the text does not match the layout, returns Go's zero time, the start of year 1.
fn parse_date(layout: &FunctionValue, text: &FunctionValue, zone: &TimeZone) -> FunctionValue {
    let zero = || date(1, 1, 1).to_zoned(TimeZone::UTC).unwrap_or_default();
    zoned_value(time_layout::parse_time(&layout.to_text(), &text.to_text(), zone).unwrap_or_else(zero))
}

/// Parses a Unix time. The number of digits determines its unit.
fn unix_to_time(text: &str) -> Result<FunctionValue, String> {
    let fault = || format!("error calling unixToTime: unable to parse time '{text}'");
    let value: i64 = text.parse().map_err(|_| fault())?;
    let scale = match text.len() {
        5 => 86_400 * 1_000_000_000,
        10 => 1_000_000_000,
        13 => 1_000_000,
        16 => 1_000,
        19 => 1,
        _ => return Err(format!("error calling unixToTime: unable to parse time '{text}': unsupported length")),
    };
    value.checked_mul(scale).map(FunctionValue::Time).ok_or_else(fault)
}

/// Calls a method of a time or duration. Returns `None` for other values.
pub(super) fn call_method(
    value: &FunctionValue,
    name: &str,
    args: &[FunctionValue],
) -> Option<Result<FunctionValue, String>> {
    if !matches!(value, FunctionValue::Time(_) | FunctionValue::Zoned(_) | FunctionValue::Duration(_)) {
        return None;
    }
    let want = match name {
        "Add" | "After" | "Before" | "Compare" | "Equal" | "Format" | "Round" | "Sub" | "Truncate" => 1,
        "AddDate" => 3,
        _ => 0,
    };
    if args.len() != want {
        return Some(Err(format!("wrong number of args for {name}: want {want} got {}", args.len())));
    }
    let called = match value {
        FunctionValue::Duration(ns) => call_duration_method(*ns, name, args),
        value => call_time_method(&value.to_time()?, name, args),
    };
    let unknown = || Err(format!("can't evaluate field {name} in type {}", value.type_name()));
    Some(called.unwrap_or_else(unknown))
}

fn call_time_method(time: &Zoned, name: &str, args: &[FunctionValue]) -> Option<Result<FunctionValue, String>> {
    let int = |number: i8| FunctionValue::Int(number.into());
    let nanos = |time: &Zoned| time.timestamp().as_nanosecond();
    let other = || {
        let wrong = || format!("wrong type for value; expected time.Time; got {}", args[0].type_name());
        args[0].to_time().ok_or_else(wrong)
    };
    let epoch = |unit| FunctionValue::Int(i64::try_from(since_epoch(time, unit)).unwrap_or(i64::MAX));
    let moved = |moved: Result<Zoned, jiff::Error>| {
        moved.map(zoned_value).map_err(|why| format!("error calling {name}: {why}"))
    };
    Some(Ok(match name {
        "Unix" => epoch(1_000_000_000),
        "UnixMilli" => epoch(1_000_000),
        "UnixMicro" => epoch(1_000),
        "UnixNano" => epoch(1),
        "Year" => FunctionValue::Int(time.year().into()),
        "Month" => FunctionValue::Text(time_layout::format_time("January", time)),
        "Day" => int(time.day()),
        "YearDay" => FunctionValue::Int(time.day_of_year().into()),
        "Weekday" => FunctionValue::Text(time_layout::format_time("Monday", time)),
        "Hour" => int(time.hour()),
        "Minute" => int(time.minute()),
        "Second" => int(time.second()),
        "Nanosecond" => FunctionValue::Int(time.subsec_nanosecond().into()),
        "UTC" | "Local" => zoned_value(time.with_time_zone(TimeZone::UTC)),
        "IsZero" => FunctionValue::Bool(time.year() == 1 && since_epoch(time, 1_000_000_000) == -62_135_596_800),
        "String" => FunctionValue::Text(time_layout::format_go_time(time)),
        "Format" => FunctionValue::Text(time_layout::format_time(&args[0].to_text(), time)),
        "Add" => return Some(moved(time.checked_add(SignedDuration::from_nanos(args[0].to_int())))),
        "AddDate" => {
            let number = |at: usize| args[at].to_int().clamp(-100_000, 100_000);
            let span = Span::new().try_years(number(0)).and_then(|span| span.try_months(number(1)));
            let span = span.and_then(|span| span.try_days(number(2)));
            return Some(moved(span.and_then(|span| time.checked_add(span))));
        }
        "Truncate" | "Round" => {
            let rounded = round_to_unit(nanos(time), args[0].to_int().into(), name == "Round");
            return Some(moved(Timestamp::from_nanosecond(rounded).map(|at| at.to_zoned(time.time_zone().clone()))));
        }
        "Sub" | "After" | "Before" | "Equal" | "Compare" => match other() {
            Err(why) => return Some(Err(why)),
            Ok(other) => match (name, nanos(time) - nanos(&other)) {
                ("Sub", between) => FunctionValue::Duration(between.clamp(i64::MIN.into(), i64::MAX.into()) as i64),
                ("After", between) => FunctionValue::Bool(between > 0),
                ("Before", between) => FunctionValue::Bool(between < 0),
                ("Equal", between) => FunctionValue::Bool(between == 0),
                (_, between) => FunctionValue::Int(between.signum() as i64),
            },
        },
        _ => return None,
    }))
}

fn call_duration_method(ns: i64, name: &str, args: &[FunctionValue]) -> Option<Result<FunctionValue, String>> {
    let float = |unit: f64| FunctionValue::Float(ns as f64 / unit);
    Some(Ok(match name {
        "Hours" => float(3_600e9),
        "Minutes" => float(60e9),
        "Seconds" => float(1e9),
        "Milliseconds" => FunctionValue::Int(ns / 1_000_000),
        "Microseconds" => FunctionValue::Int(ns / 1_000),
        "Nanoseconds" => FunctionValue::Int(ns),
        "Abs" => FunctionValue::Duration(ns.saturating_abs()),
        "String" => FunctionValue::Text(quantity::format_go_duration(ns)),
        "Truncate" | "Round" => {
            let size = i128::from(ns).abs();
            let unit = args[0].to_int().into();
            let size = round_to_unit(size, unit, name == "Round").min(i64::MAX.into()) as i64;
            FunctionValue::Duration(if ns < 0 { -size } else { size })
        }
        _ => return None,
    }))
}

/// Rounds a number down to a multiple of `unit`, or to the nearest multiple.
fn round_to_unit(number: i128, unit: i128, nearest: bool) -> i128 {
    if unit <= 0 {
        return number;
    }
    let rest = number.rem_euclid(unit);
    number - rest + if nearest && 2 * rest >= unit { unit } else { 0 }
}
