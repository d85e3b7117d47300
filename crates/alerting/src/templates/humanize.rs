//! Numbers as people read them.

use go_template::{TemplateValue, ValueError};
use model::go_float::rounded;

const LARGE_PREFIXES: [&str; 8] = ["k", "M", "G", "T", "P", "E", "Z", "Y"];
const BINARY_PREFIXES: [&str; 8] = ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"];
const SMALL_PREFIXES: [&str; 8] = ["m", "u", "n", "p", "f", "a", "z", "y"];

/// Functions with one argument that is a number, or a text with a number.
pub(crate) fn call(name: &str, arg: &TemplateValue<'_>) -> Result<TemplateValue<'static>, ValueError> {
    let v = number(arg)?;
    Ok(match name {
        "humanize" => TemplateValue::text(humanize(v)),
        "humanize1024" => TemplateValue::text(humanize_1024(v)),
        "humanizeDuration" => TemplateValue::text(duration(v)),
        "humanizePercentage" => TemplateValue::text(format!("{}%", four_digits(v * 100.0))),
        "humanizeTimestamp" if !v.is_finite() => TemplateValue::text(four_digits(v)),
        "humanizeTimestamp" => TemplateValue::text(TemplateValue::Time(nanoseconds(v)?).to_string()),
        "toTime" => TemplateValue::Time(nanoseconds(v)?),
        _ => TemplateValue::Duration(nanoseconds(v)?),
    })
}

fn number(value: &TemplateValue<'_>) -> Result<f64, ValueError> {
    match value {
        TemplateValue::Float(value) => Ok(*value),
        TemplateValue::Int(value) => Ok(*value as f64),
        TemplateValue::Duration(ns) => Ok(*ns as f64 / 1e9),
        TemplateValue::Text(text) => text.trim().parse().map_err(|_| format!("{text:?} is not a number").into()),
        other => Err(format!("can't convert {} to float", other.type_name()).into()),
    }
}

fn nanoseconds(seconds: f64) -> Result<i64, ValueError> {
    let ns = seconds * 1e9;
    match ns.is_finite() && ns.abs() < 9.2e18 {
        true => Ok(ns as i64),
        false => Err(format!("{} seconds cannot be represented as a time", four_digits(seconds)).into()),
    }
}

fn scale_down(mut v: f64, prefixes: &[&'static str], step: f64) -> (f64, &'static str) {
    let mut prefix = "";
    for next in prefixes {
        if v.abs() < step {
            break;
        }
        (prefix, v) = (next, v / step);
    }
    (v, prefix)
}

fn scale_up(mut v: f64) -> (f64, &'static str) {
    let mut prefix = "";
    for next in SMALL_PREFIXES {
        if v.abs() >= 1.0 {
            break;
        }
        (prefix, v) = (next, v * 1000.0);
    }
    (v, prefix)
}

fn humanize(v: f64) -> String {
    if v == 0.0 || !v.is_finite() {
        return four_digits(v);
    }
    let (v, prefix) = if v.abs() >= 1.0 { scale_down(v, &LARGE_PREFIXES, 1000.0) } else { scale_up(v) };
    four_digits(v) + prefix
}

fn humanize_1024(v: f64) -> String {
    if v.abs() <= 1.0 || !v.is_finite() {
        return four_digits(v);
    }
    let (v, prefix) = scale_down(v, &BINARY_PREFIXES, 1024.0);
    four_digits(v) + prefix
}

fn duration(v: f64) -> String {
    if !v.is_finite() {
        return four_digits(v);
    }
    if v.abs() < 1.0 {
        let (v, prefix) = if v == 0.0 { (v, "") } else { scale_up(v) };
        return format!("{}{prefix}s", four_digits(v));
    }
    let sign = if v < 0.0 { "-" } else { "" };
    let v = v.abs();
    let whole = v as i64;
    let seconds = whole % 60;
    let minutes = whole / 60 % 60;
    let hours = whole / 3600 % 24;
    let days = whole / 86_400;
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{sign}{}s", four_digits(v)),
        (0, 0, _) => format!("{sign}{minutes}m {seconds}s"),
        (0, _, _) => format!("{sign}{hours}h {minutes}m {seconds}s"),
        _ => format!("{sign}{days}d {hours}h {minutes}m {seconds}s"),
    }
}

fn four_digits(v: f64) -> String {
    rounded(v, 4)
}
