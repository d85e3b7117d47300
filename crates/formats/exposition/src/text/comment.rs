//! The lines `# HELP`, `# TYPE` and `# UNIT`.

use super::labels::{closing_quote, push_unescaped};
use super::sample_line::split_word;
use crate::item::{MetricFamily, MetricKind};

pub struct FamilyComment<'a> {
    keyword: &'a [u8],
    /// Without quotes. Escapes stay, since names hardly ever have any.
    pub name: &'a [u8],
    text: &'a [u8],
}

impl<'a> FamilyComment<'a> {
    /// Takes the text after `# `. Returns `None` for any other comment.
    pub fn parse(comment: &'a [u8]) -> Option<FamilyComment<'a>> {
        let (keyword, rest) = split_word(comment);
        if !matches!(keyword, b"HELP" | b"TYPE" | b"UNIT") {
            return None;
        }
        let (name, text) = match rest {
            [b'"', quoted @ ..] => closing_quote(quoted).map(|end| (&quoted[..end], &quoted[end + 1..]))?,
            _ => split_word(rest),
        };
        (!name.is_empty()).then(|| FamilyComment { keyword, name, text: text.trim_ascii_start() })
    }

    pub fn apply(&self, family: &mut MetricFamily, is_open_metrics: bool) {
        if family.name.is_empty() {
            family.name.push_str(&String::from_utf8_lossy(self.name));
        }
        let field = match self.keyword {
            b"HELP" => &mut family.help,
            b"UNIT" if is_open_metrics => &mut family.unit,
            b"TYPE" => return family.kind = parse_kind(self.text),
            _ => return,
        };
        field.clear();
        match std::str::from_utf8(self.text) {
            Ok(text) => push_unescaped(field, text),
            Err(_) => push_unescaped(field, &String::from_utf8_lossy(self.text)),
        }
    }
}

fn parse_kind(name: &[u8]) -> MetricKind {
    match name {
        b"counter" => MetricKind::Counter,
        b"gauge" => MetricKind::Gauge,
        b"histogram" => MetricKind::Histogram,
        b"gaugehistogram" => MetricKind::GaugeHistogram,
        b"summary" => MetricKind::Summary,
        b"info" => MetricKind::Info,
        b"stateset" => MetricKind::StateSet,
        _ => MetricKind::Unknown,
    }
}
