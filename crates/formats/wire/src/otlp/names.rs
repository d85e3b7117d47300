//! Converts names of OpenTelemetry to names for Prometheus, by the rules of "Prometheus and OpenMetrics Compatibility"
//! in OpenTelemetry's specification and of Prometheus's guide to OTLP.

use tenancy::OtlpNaming;

/// The type of a metric, as far as it determines the suffix of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SuffixKind {
    /// A monotonic sum.
    Counter,
    Gauge,
    /// Anything else.
    Other,
}

/// Appends `name` with underscores for all characters that are not allowed in label names.
pub fn push_escaped(out: &mut String, name: &str) {
    out.extend(name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }));
}

/// Appends the label name for an attribute.
pub fn push_label(out: &mut String, name: &str) {
    match name.as_bytes() {
        [b'0'..=b'9', ..] => out.push_str("key_"),
        // Names that begin with two underscores are reserved by Prometheus, and are kept.
        [b'_', rest @ ..] if rest.first() != Some(&b'_') => out.push_str("key"),
        _ => {}
    }
    push_escaped(out, name);
}

/// Writes the name of a metric.
pub fn write_metric_name(out: &mut String, name: &str, unit: &str, family: SuffixKind, naming: OtlpNaming) {
    out.clear();
    match naming {
        OtlpNaming::NoTranslation => out.push_str(name),
        OtlpNaming::NoUTF8EscapingWithSuffixes => write_with_suffixes(out, name, unit, family),
        OtlpNaming::UnderscoreEscapingWithoutSuffixes => {
            let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | ':');
            join_words(out, name.split(|c| !allowed(c)).filter(|part| !part.is_empty()));
        }
        OtlpNaming::UnderscoreEscapingWithSuffixes => write_normalized(out, name, unit, family),
    }
    if naming.has_escaping() && out.starts_with(|c: char| c.is_ascii_digit()) {
        out.insert(0, '_');
    }
}

fn join_words<'a>(out: &mut String, parts: impl Iterator<Item = &'a str>) {
    for part in parts {
        if !out.is_empty() {
            out.push('_');
        }
        out.push_str(part);
    }
}

/// Joins the words of the name, the words of the unit that are not in the name yet, and `total` or `ratio`.
fn write_normalized(out: &mut String, name: &str, unit: &str, family: SuffixKind) {
    let words = |text: &str, out: &mut Vec<String>| {
        let parts = text.split(|c: char| !c.is_ascii_alphanumeric() && c != ':').filter(|part| !part.is_empty());
        out.extend(parts.map(str::to_owned));
    };
    let mut all = Vec::new();
    words(name, &mut all);
    let (main, per) = unit_words(unit);
    if !main.is_empty() && !all.contains(&main) {
        words(&main, &mut all);
    }
    if !per.is_empty() && !all.contains(&per) {
        all.push("per".to_owned());
        words(&per, &mut all);
    }
    if let Some(last) = type_suffix(unit, family) {
        all.retain(|word| word != last);
        all.push(last.to_owned());
    }
    join_words(out, all.iter().map(String::as_str));
}

fn write_with_suffixes(out: &mut String, name: &str, unit: &str, family: SuffixKind) {
    let last = type_suffix(unit, family);
    let stem = last.and_then(|last| name.strip_suffix(last)?.strip_suffix('_')).unwrap_or(name);
    out.push_str(stem);
    let (main, per) = unit_words(unit);
    let mut unit = main;
    if !per.is_empty() {
        unit.push_str(if unit.is_empty() { "per_" } else { "_per_" });
        unit.push_str(&per);
    }
    for word in [unit.as_str(), last.unwrap_or("")] {
        if !word.is_empty() && !out.ends_with(word) {
            out.push('_');
            out.push_str(word);
        }
    }
}

fn type_suffix(unit: &str, family: SuffixKind) -> Option<&'static str> {
    match family {
        SuffixKind::Counter => Some("total"),
        SuffixKind::Gauge if unit == "1" => Some("ratio"),
        _ => None,
    }
}

/// Converts a UCUM unit to words, separately for the parts before and after a `/`. Parts in braces are comments and are
/// ignored.
fn unit_words(unit: &str) -> (String, String) {
    let (main, per) = unit.split_once('/').unwrap_or((unit, ""));
    let clean = |unit: &str, words: fn(&str) -> Option<&'static str>| {
        let unit = unit.trim();
        if unit.contains(['{', '}']) {
            return String::new();
        }
        if let Some(words) = words(unit) {
            return words.to_owned();
        }
        let mut out = String::new();
        join_words(&mut out, unit.split(|c: char| !c.is_ascii_alphanumeric()).filter(|part| !part.is_empty()));
        out
    };
    (clean(main, main_unit), clean(per, per_unit))
}

fn main_unit(unit: &str) -> Option<&'static str> {
    Some(match unit {
        "d" => "days",
        "h" => "hours",
        "min" => "minutes",
        "s" => "seconds",
        "ms" => "milliseconds",
        "us" => "microseconds",
        "ns" => "nanoseconds",
        "By" => "bytes",
        "KiBy" => "kibibytes",
        "MiBy" => "mebibytes",
        "GiBy" => "gibibytes",
        "TiBy" => "tibibytes",
        "KBy" => "kilobytes",
        "MBy" => "megabytes",
        "GBy" => "gigabytes",
        "TBy" => "terabytes",
        "m" => "meters",
        "V" => "volts",
        "A" => "amperes",
        "J" => "joules",
        "W" => "watts",
        "g" => "grams",
        "Cel" => "celsius",
        "Hz" => "hertz",
        "1" => "",
        "%" => "percent",
        _ => return None,
    })
}

fn per_unit(unit: &str) -> Option<&'static str> {
    Some(match unit {
        "s" => "second",
        "m" => "minute",
        "h" => "hour",
        "d" => "day",
        "w" => "week",
        "mo" => "month",
        "y" => "year",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metric_names_follow_the_naming_strategy() {
        use SuffixKind::{Counter, Gauge, Other};
        let strategies = [
            OtlpNaming::UnderscoreEscapingWithSuffixes,
            OtlpNaming::UnderscoreEscapingWithoutSuffixes,
            OtlpNaming::NoUTF8EscapingWithSuffixes,
            OtlpNaming::NoTranslation,
        ];
        for (name, unit, family, wants) in [
            (
                "http.server.duration",
                "s",
                Other,
                [
                    "http_server_duration_seconds",
                    "http_server_duration",
                    "http.server.duration_seconds",
                    "http.server.duration",
                ],
            ),
            ("requests", "1", Counter, ["requests_total", "requests", "requests_total", "requests"]),
            (
                "requests.total",
                "{request}",
                Counter,
                ["requests_total", "requests_total", "requests.total", "requests.total"],
            ),
            (
                "cpu.utilization",
                "1",
                Gauge,
                ["cpu_utilization_ratio", "cpu_utilization", "cpu.utilization_ratio", "cpu.utilization"],
            ),
            ("net.io", "By/s", Gauge, ["net_io_bytes_per_second", "net_io", "net.io_bytes_per_second", "net.io"]),
            ("disk_bytes", "By", Counter, ["disk_bytes_total", "disk_bytes", "disk_bytes_total", "disk_bytes"]),
            ("5xx.count", "", Gauge, ["_5xx_count", "_5xx_count", "5xx.count", "5xx.count"]),
            ("a//b::c", "%", Gauge, ["a_b::c_percent", "a_b::c", "a//b::c_percent", "a//b::c"]),
        ] {
            for (naming, want) in strategies.into_iter().zip(wants) {
                let mut found = String::new();
                write_metric_name(&mut found, name, unit, family, naming);
                assert_eq!(found, want, "{name} in {unit:?} by {naming:?}");
            }
        }
    }

    #[test]
    fn attribute_names_become_label_names() {
        for (name, want) in [("a.b", "a_b"), ("1st", "key_1st"), ("_x", "key_x"), ("__x", "__x"), ("ü-b", "__b")] {
            let mut found = String::new();
            push_label(&mut found, name);
            assert_eq!(found, want);
        }
    }
}
