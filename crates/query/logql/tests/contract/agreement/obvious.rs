//! Reference implementation of the pipeline stages that random queries use: follows the definitions row by row, with
//! maps.

use crate::agreement::quantities::{bytes, duration};
use crate::agreement::random::templates::{Scope, render};
use crate::agreement::random::{Row, STREAMS};
use crate::cached_regex;
use model::{MatchOp, Matcher};
use ouro_logql::ast::{
    ComparisonOp, FormatValue, LabelExtraction, LabelFilterExpr, LabelSelector, LineFilterExpr, LineMatch, LineOp,
    LogExpr, PipelineStage,
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub type LabelMap = BTreeMap<String, String>;

pub const ERROR: &str = "__error__";
pub const PRESERVE: &str = "__preserve_error__";

/// A line between two stages.
#[derive(Debug, Clone, PartialEq)]
pub struct ReferenceLine {
    pub time: i64,
    pub line: String,
    /// Stream labels, structured metadata and parsed labels.
    pub labels: LabelMap,
}

impl ReferenceLine {
    fn scope(&self) -> Scope<'_> {
        Scope { labels: &self.labels, line: &self.line, time: self.time }
    }
}

/// The labels that parsers still search for.
struct ParserSearch<'s> {
    /// `None`: all labels.
    wanted: Option<&'s [String]>,
    found: BTreeSet<String>,
}

impl ParserSearch<'_> {
    fn has_found_all(&self) -> bool {
        self.wanted.is_some_and(|wanted| wanted.iter().all(|name| self.found.contains(name)))
    }

    /// Sets a parser error, unless all needed labels were found.
    fn fail(&self, labels: &mut LabelMap, error: &str) {
        if self.has_found_all() {
            return;
        }
        labels.insert(ERROR.into(), error.into());
        if self.wanted.is_some_and(|wanted| wanted.iter().any(|name| name == ERROR)) {
            labels.insert(PRESERVE.into(), "true".into());
        }
    }
}

/// Runs the stages. Returns `None` if the line is dropped. Parsers stop after the last label in `wanted`.
pub fn run(row: &Row, log: &LogExpr, wanted: Option<&[String]>) -> Option<ReferenceLine> {
    let stream: LabelMap = STREAMS[row.stream].iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    if !log.matchers.iter().all(|m| matches_value(m, stream.get(&m.name).map_or("", String::as_str))) {
        return None;
    }
    let mut seen = ReferenceLine { time: row.time, line: row.line.clone(), labels: stream.clone() };
    seen.labels.extend(row.trace.map(|trace| ("trace".to_owned(), trace.to_owned())));
    // Parsed labels get a suffix if the row already has a label with the same name.
    let initial = seen.labels.clone();
    let mut search = ParserSearch { wanted, found: BTreeSet::new() };
    let stays = log.stages.iter().all(|stage| run_stage(&mut seen, &initial, stage, &mut search));
    seen.labels.retain(|_, value| !value.is_empty());
    stays.then_some(seen)
}

fn matches_value(matcher: &Matcher, value: &str) -> bool {
    let regex = || cached_regex(&format!("^(?s:{})$", matcher.value)).is_match(value);
    match matcher.op {
        MatchOp::Equal => value == matcher.value,
        MatchOp::NotEqual => value != matcher.value,
        MatchOp::Regex => regex(),
        MatchOp::NotRegex => !regex(),
    }
}

fn run_stage(
    seen: &mut ReferenceLine,
    initial: &LabelMap,
    stage: &PipelineStage,
    search: &mut ParserSearch<'_>,
) -> bool {
    let is_parser = matches!(
        stage,
        PipelineStage::Json(_) | PipelineStage::Logfmt { .. } | PipelineStage::Regexp(_) | PipelineStage::Pattern(_)
    );
    if is_parser && search.has_found_all() {
        return true;
    }
    match stage {
        PipelineStage::Line(filter) => return line_filter(&seen.line, filter),
        PipelineStage::Label(filter) => return label_filter(&mut seen.labels, filter),
        PipelineStage::Json(wanted) => {
            if !seen.line.starts_with('{') {
                search.fail(&mut seen.labels, "JSONParserErr");
                return true;
            }
            let (all, cut) = fields_before_cut(&seen.line);
            let pairs = if wanted.is_empty() { rename_fields(&all, "_") } else { choose_fields(&all, wanted) };
            add_labels(seen, initial, pairs, search);
            let is_whole = serde_json::from_str::<Value>(&seen.line).is_ok();
            let lacks = |path: &String| wanted.iter().any(|one| one.expression == *path);
            let has_failed = if wanted.is_empty() { !is_whole } else { cut.iter().any(lacks) };
            if has_failed {
                search.fail(&mut seen.labels, "JSONParserErr");
            }
        }
        PipelineStage::Logfmt { extractions, .. } => {
            let all = logfmt(&seen.line);
            let pairs = if extractions.is_empty() { all } else { choose_fields(&all, extractions) };
            add_labels(seen, initial, pairs, search);
        }
        PipelineStage::Regexp(regex) => {
            let regex = cached_regex(regex);
            let names = || regex.capture_names().flatten();
            let found = regex.captures(&seen.line);
            let pairs = found.iter().flat_map(|found| names().map(|name| (name.to_owned(), found[name].to_owned())));
            let pairs = pairs.collect();
            add_labels(seen, initial, pairs, search);
        }
        PipelineStage::Pattern(pattern) => {
            let pairs = pattern_captures(pattern, &seen.line);
            add_labels(seen, initial, pairs, search);
        }
        PipelineStage::Unpack => {
            let Ok(Value::Object(fields)) = serde_json::from_str(&seen.line) else {
                search.fail(&mut seen.labels, "JSONParserErr");
                return true;
            };
            let Some(Value::String(entry)) = fields.get("_entry") else { return true };
            let texts = fields.iter().filter(|(name, _)| *name != "_entry");
            let pairs = texts.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect();
            add_labels(seen, initial, pairs, search);
            seen.line = entry.clone();
        }
        PipelineStage::Decolorize => {
            // Random lines have no other escape sequences than colors.
            let color = cached_regex("\u{1b}\\[[0-9;]*m");
            seen.line = color.replace_all(&seen.line, "").into_owned();
        }
        PipelineStage::Classify | PipelineStage::ExtractFields | PipelineStage::Search(_) | PipelineStage::Where(_) => {
            unreachable!("random queries have only Loki's stages")
        }
        PipelineStage::LineFormat(template) => seen.line = render(template, &seen.scope()),
        PipelineStage::LabelFormat(formats) => {
            // All templates see the labels before the stage.
            let before = seen.clone();
            for one in formats {
                match &one.value {
                    FormatValue::Rename(from) => {
                        if let Some(value) = seen.labels.remove(from) {
                            seen.labels.insert(one.name.clone(), value);
                        }
                    }
                    FormatValue::Template(template) => {
                        let value = render(template, &before.scope());
                        seen.labels.insert(one.name.clone(), value);
                    }
                }
            }
        }
        PipelineStage::Drop(selectors) => {
            seen.labels.retain(|name, value| !selectors.iter().any(|s| selects_label(s, name, value)))
        }
        PipelineStage::Keep(selectors) => {
            let stays = |name: &str| name == ERROR || name == PRESERVE;
            seen.labels.retain(|name, value| stays(name) || selectors.iter().any(|s| selects_label(s, name, value)));
        }
    }
    true
}

fn selects_label(selector: &LabelSelector, name: &str, value: &str) -> bool {
    match selector {
        LabelSelector::Name(wanted) => name == wanted,
        LabelSelector::Matching(matcher) => name == matcher.name && matches_value(matcher, value),
    }
}

fn line_filter(line: &str, filter: &LineFilterExpr) -> bool {
    let found = |one: &LineMatch| match (one, filter.op) {
        (LineMatch::Text(text), LineOp::Contains | LineOp::NotContains) => line.contains(text.as_str()),
        (LineMatch::Text(text), LineOp::Matches | LineOp::NotMatches) => cached_regex(text).is_match(line),
        (LineMatch::Text(text), LineOp::Pattern | LineOp::NotPattern) => matches_pattern(text, line),
        (LineMatch::Ip(wanted), _) => addresses(line).into_iter().any(|address| is_within(wanted, address)),
    };
    filter.alternatives.iter().any(found) != filter.op.is_negative()
}

/// Returns the named captures of a pattern. If the line ends early, the capture at its end gets the rest.
fn pattern_captures(pattern: &str, line: &str) -> LabelMap {
    let mut rest = line;
    let mut pairs = LabelMap::new();
    for part in pattern.split('<').skip(1) {
        let (name, until) = part.split_once('>').expect("a name");
        let end = if until.is_empty() { None } else { rest.find(until) };
        let value = end.map_or(rest, |end| &rest[..end]);
        if name != "_" {
            pairs.insert(name.to_owned(), value.to_owned());
        }
        let Some(end) = end else { break };
        rest = &rest[end + until.len()..];
    }
    pairs
}

/// Returns whether a pattern with `<_>` matches the line to its end, with at least one character for each `<_>`. A
/// leading literal may match anywhere.
fn matches_pattern(pattern: &str, line: &str) -> bool {
    let mut rest = line;
    for (at, text) in pattern.split("<_>").enumerate() {
        if at > 0 && text.is_empty() {
            return !rest.is_empty();
        }
        match rest.find(text) {
            Some(place) if at == 0 || place > 0 => rest = &rest[place + text.len()..],
            _ => return false,
        }
    }
    rest.is_empty()
}

/// Returns the addresses in a text, separated by characters that addresses cannot contain.
fn addresses(text: &str) -> Vec<IpAddr> {
    let of = |separates: fn(char) -> bool| text.split(separates).filter_map(|part| part.parse().ok());
    let v4 = of(|c| !c.is_ascii_digit() && c != '.').filter(IpAddr::is_ipv4);
    let v6 = of(|c| !c.is_ascii_hexdigit() && c != ':').filter(IpAddr::is_ipv6);
    v4.chain(v6).collect()
}

/// `wanted` is an address, a range or a network.
fn is_within(wanted: &str, address: IpAddr) -> bool {
    let read = |text: &str| text.parse::<IpAddr>().expect("an address");
    if let Some((first, last)) = wanted.split_once('-') {
        return first.contains(':') == address.is_ipv6() && read(first) <= address && address <= read(last);
    }
    let Some((network, bits)) = wanted.split_once('/') else { return read(wanted) == address };
    let bits: usize = bits.parse().expect("a number");
    let digits = |address: IpAddr| -> String {
        match address {
            IpAddr::V4(address) => format!("4{:032b}", u32::from(address)),
            IpAddr::V6(address) => format!("6{:0128b}", u128::from(address)),
        }
    };
    digits(read(network))[..=bits] == digits(address)[..=bits]
}

pub fn label_filter(labels: &mut LabelMap, filter: &LabelFilterExpr) -> bool {
    match filter {
        LabelFilterExpr::And(left, right) => label_filter(labels, left) && label_filter(labels, right),
        LabelFilterExpr::Or(left, right) => label_filter(labels, left) || label_filter(labels, right),
        LabelFilterExpr::Text(matcher) => matches_value(matcher, labels.get(&matcher.name).map_or("", String::as_str)),
        LabelFilterExpr::Number { name, op, value } => compare(labels, name, *op, *value, |text| text.parse().ok()),
        LabelFilterExpr::Duration { name, op, value } => compare(labels, name, *op, *value as f64 / 1e9, duration),
        LabelFilterExpr::Bytes { name, op, value } => compare(labels, name, *op, *value as f64, bytes),
        // Unlike other filters, `ip()` lets failed rows pass even if they lack the label.
        LabelFilterExpr::Ip { .. } if labels.contains_key(ERROR) => true,
        LabelFilterExpr::Ip { name, equal, pattern } => labels
            .get(name)
            .is_some_and(|text| addresses(text).into_iter().any(|one| is_within(pattern, one)) == *equal),
    }
}

fn compare(
    labels: &mut LabelMap,
    name: &str,
    op: ComparisonOp,
    right: f64,
    read: impl Fn(&str) -> Option<f64>,
) -> bool {
    let Some(text) = labels.get(name) else { return false };
    let Some(left) = read(text) else {
        labels.entry(ERROR.into()).or_insert("LabelFilterErr".into());
        return true;
    };
    match op {
        ComparisonOp::Equal => left == right,
        ComparisonOp::NotEqual => left != right,
        ComparisonOp::Greater => left > right,
        ComparisonOp::GreaterEqual => left >= right,
        ComparisonOp::Less => left < right,
        ComparisonOp::LessEqual => left <= right,
    }
}

/// Returns the fields of a JSON object that may be truncated, by path, and the path of the truncated field.
fn fields_before_cut(line: &str) -> (LabelMap, Option<String>) {
    let leaves = |text: String| {
        let mut all = LabelMap::new();
        flatten("", ".", &serde_json::from_str(&text).ok()?, &mut all);
        Some(all)
    };
    if let Some(all) = leaves(line.to_owned()) {
        return (all, None);
    }
    // Strings and objects have a closing character. A number is only complete if another character follows.
    let is_end = |at: usize| line[..at].ends_with(['"', '}']) || line[at..].starts_with([',', '}']);
    let ends = (0..=line.len()).rev().filter(|at| line.is_char_boundary(*at) && is_end(*at));
    let all = ends.flat_map(|at| ["}", "}}"].map(|close| format!("{}{close}", &line[..at]))).find_map(leaves);
    let all = all.unwrap_or_default();
    let closed =
        ["0}", "0}}", "\"}", "\"}}", "\\\"}", "\\\"}}"].iter().find_map(|close| leaves(format!("{line}{close}")));
    let cut = closed.into_iter().flat_map(LabelMap::into_keys).find(|path| !all.contains_key(path));
    (all, cut)
}

/// Collects the fields of a JSON object by path.
fn flatten(path: &str, between: &str, value: &Value, out: &mut LabelMap) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}{between}{name}") };
                flatten(&path, between, value, out);
            }
        }
        Value::String(text) => drop(out.insert(path.into(), text.clone())),
        // Keeps trailing zeros of numbers, as in the line.
        other => drop(out.insert(path.into(), other.to_string())),
    }
}

fn rename_fields(all: &LabelMap, between: &str) -> LabelMap {
    all.iter().map(|(path, value)| (path.replace('.', between), value.clone())).collect()
}

fn choose_fields(all: &LabelMap, wanted: &[LabelExtraction]) -> LabelMap {
    wanted.iter().filter_map(|one| Some((one.name.clone(), all.get(&one.expression)?.clone()))).collect()
}

/// Parses unquoted values without spaces, and quoted values whose only escape is `\"`.
fn logfmt(line: &str) -> LabelMap {
    let pair = cached_regex(r#"(\w+)=(?:"((?:[^"\\]|\\.)*)"|(\S*))"#);
    let value = |c: &regex::Captures<'_>| c.get(2).or(c.get(3)).map_or("", |m| m.as_str()).replace("\\\"", "\"");
    pair.captures_iter(line).map(|c| (c[1].to_owned(), value(&c))).collect()
}

fn add_labels(seen: &mut ReferenceLine, initial: &LabelMap, pairs: LabelMap, search: &mut ParserSearch<'_>) {
    for (name, value) in pairs {
        let name = if initial.contains_key(&name) { format!("{name}_extracted") } else { name };
        search.found.insert(name.clone());
        seen.labels.insert(name, value);
    }
    seen.labels.retain(|_, value| !value.is_empty());
}
