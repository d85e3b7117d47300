//! One condition of the `where` stage, such as `status>=500`. docs/reference/query-languages.md has its rules.

use super::combination::{BooleanExpr, ParsedCombination};
use crate::ast::ComparisonOp;
use crate::classify::{classify_line, is_classified_label};
use crate::ip::IpPattern;
use crate::line_parsers::any_format::{field_name, parse_fields};
use crate::quantity::{parse_float, parse_go_duration};
use crate::row::EXTRACTED_SUFFIX;
use crate::term_search::DETECTED_LEVEL;
use crate::visible_text::{ESCAPED_COLOR_START, resolve_escapes};
use go_template::quote::quote;
use line_reading::{LineClassifier, WILDCARD};
use model::{GoRegex, Labels, RegexBudget};
use std::cell::Cell;
use std::cmp::Reverse;
use std::ops::Range;

/// An operator comes before those with which it begins.
const OPERATORS: [(&str, ComparisonOp); 6] = [
    ("!=", ComparisonOp::NotEqual),
    (">=", ComparisonOp::GreaterEqual),
    ("<=", ComparisonOp::LessEqual),
    ("=", ComparisonOp::Equal),
    (">", ComparisonOp::Greater),
    ("<", ComparisonOp::Less),
];

/// Short names, and the label that each also stands for.
const ALIASES: [(&str, &str); 10] = [
    ("app", "service_name"),
    ("service", "service_name"),
    ("level", "line_level"),
    ("status", "request_status"),
    ("method", "request_method"),
    ("path", "request_path"),
    ("route", "request_route"),
    ("duration", "request_seconds"),
    ("client", "request_client"),
    ("agent", "request_agent"),
];

/// In ascending order.
const LEVELS: [&str; 4] = ["debug", "info", "warn", "error"];

/// What can stand around `name=value` in a sentence or a URL.
const TEXT_START: &str = r"(?:^|\W)";
const TEXT_END: &str = r#"(?:[.:]?(?:\s|$)|[,;&#'"`)\]}>|\\\x1b])"#;

#[derive(Debug)]
pub(super) struct FieldCondition {
    /// Finds the condition as it is written.
    text: GoRegex,
    /// `None` if the condition is only a text.
    meaning: Option<ConditionMeaning>,
}

#[derive(Debug)]
enum ConditionMeaning {
    Comparison(FieldComparison),
    /// Any address of a row can be in it.
    Network(IpPattern),
    Combination(BooleanExpr, Vec<FieldCondition>),
}

#[derive(Debug)]
struct FieldComparison {
    /// As `extract_fields` would name it.
    name: String,
    /// The same as `name` if that is no alias.
    label: String,
    op: ComparisonOp,
    operand: Operand,
}

#[derive(Debug)]
enum Operand {
    /// The index compares the labels of streams with their case.
    Text {
        in_stream: GoRegex,
        in_row: GoRegex,
    },
    Network(IpPattern),
    Number(f64),
    Nanoseconds(i64),
    /// A position in [`LEVELS`].
    Level(usize),
}

impl FieldCondition {
    pub(crate) fn new(text: &str, regexes: &mut RegexBudget) -> Result<FieldCondition, String> {
        let mut compile = |pattern: String| regexes.compile(&pattern).map_err(|error| error.to_string());
        let anywhere = format!("(?is){}", to_pattern(text, ".*"));
        if let Some(ParsedCombination { expr, comparisons, ungrouped, ungrouped_conjunctions }) =
            parse_combination(text)
        {
            if !ungrouped.is_empty() {
                let [one, other] =
                    [ungrouped_conjunctions, ungrouped].map(|chains| quote(&add_parentheses(text, &chains)));
                return Err(format!("AND with OR is ambiguous; add parentheses, as in {one} or {other}"));
            }
            let text = compile(anywhere)?;
            let parts = comparisons.iter().map(|part| FieldCondition::new(part, regexes)).collect::<Result<_, _>>()?;
            return Ok(FieldCondition { text, meaning: Some(ConditionMeaning::Combination(expr, parts)) });
        }
        let Some((name, op, value)) = split_comparison(text) else {
            let meaning = parse_network(text).map(ConditionMeaning::Network);
            return Ok(FieldCondition { text: compile(anywhere)?, meaning });
        };

        let name = field_name(name).into_owned();
        let label = label_of(&name).to_owned();
        let is_equality = matches!(op, ComparisonOp::Equal | ComparisonOp::NotEqual);
        let network = parse_network(value);
        let operand = match level_rank(value).filter(|_| label == "line_level") {
            Some(rank) => Some(Operand::Level(rank)),
            None if is_equality && network.is_some() => network.map(Operand::Network),
            None if is_equality => {
                let is_status_class =
                    label == "request_status" && matches!(value.as_bytes(), [b'1'..=b'5', b'x', b'x']);
                let pattern = if is_status_class { value.replace('x', r"\d") } else { to_pattern(value, ".*") };
                let in_stream = compile(format!("(?s)^{pattern}$"))?;
                Some(Operand::Text { in_stream, in_row: compile(format!("(?is)^{pattern}$"))? })
            }
            None => parse_float(value).map(Operand::Number).or(parse_go_duration(value).ok().map(Operand::Nanoseconds)),
        };

        Ok(FieldCondition {
            text: compile(format!("(?i){TEXT_START}{}{TEXT_END}", to_pattern(text, r"\S*")))?,
            meaning: operand.map(|operand| ConditionMeaning::Comparison(FieldComparison { name, label, op, operand })),
        })
    }

    /// Whether it holds for all rows of a stream.
    pub fn holds_for_stream(&self, stream: &Labels) -> bool {
        let Some(ConditionMeaning::Comparison(comparison)) = &self.meaning else { return false };
        comparison.op != ComparisonOp::NotEqual && comparison.test_stream(stream) == Some(true)
    }

    pub fn holds(&self, line: &str, metadata: Option<&Labels>, stream: &Labels) -> bool {
        let holds_for_fields = match &self.meaning {
            None => line.contains('\\') && self.text.is_match(&resolve_escapes(line)),
            Some(ConditionMeaning::Comparison(comparison)) => {
                comparison.test_row(line, metadata, stream) == Some(comparison.op != ComparisonOp::NotEqual)
            }
            Some(ConditionMeaning::Network(network)) => {
                network.matches_text(line) || stored_fields(metadata).any(|(_, value)| network.matches_text(value))
            }
            Some(ConditionMeaning::Combination(expr, parts)) => {
                expr.holds(&|position| parts[position].holds(line, metadata, stream))
            }
        };
        holds_for_fields
            || self.text.is_match(line)
            || (line.contains(ESCAPED_COLOR_START) && self.text.is_match(&resolve_escapes(line)))
            || stored_fields(metadata).any(|(_, value)| self.text.is_match(value))
    }
}

/// The tests return whether any value passes, or `None` if there is none to compare. For `!=`, they test for `=`.
impl FieldComparison {
    fn has_name(&self, name: &str) -> bool {
        name.eq_ignore_ascii_case(&self.name) || name == self.label
    }

    fn test_stream(&self, stream: &Labels) -> Option<bool> {
        let results = stream.iter().filter(|(name, _)| self.has_name(name)).map(|(_, value)| match &self.operand {
            Operand::Text { in_stream, .. } => Some(in_stream.is_match(value)),
            _ => self.test_value(value),
        });
        results.max().flatten()
    }

    fn test_row(&self, line: &str, metadata: Option<&Labels>, stream: &Labels) -> Option<bool> {
        let mut result = self.test_stream(stream);
        let mut test = |value: &str| result = result.max(self.test_value(value));
        stored_fields(metadata).filter(|(name, _)| self.has_name(name)).for_each(|(_, value)| test(value));

        // `extract_fields` and the web interface add the suffix to a field that has the name of a stored label.
        let is_stored = |name: &&str| stream.get(name).is_some() || metadata.is_some_and(|own| own.get(name).is_some());
        let renamed = self.name.strip_suffix(EXTRACTED_SUFFIX).filter(is_stored);
        let is_wanted = |name: &str| self.has_name(name) || renamed == Some(name);
        parse_fields(line, &is_wanted, &Cell::new(false), &mut |_, value| test(&value));

        // A line's own number may have another unit than the classified one.
        let is_decided = result == Some(true) || result.is_some() && matches!(self.operand, Operand::Number(_));
        if !is_decided && is_classified_label(&self.label) {
            let is_wanted = |name: &str| name == self.label;
            classify_line(&mut LineClassifier::default(), line, metadata, stream, is_wanted, |name, value| {
                let is_timed = name == "request_seconds" && matches!(self.operand, Operand::Nanoseconds(_));
                let found = if is_timed { self.test_value(&format!("{value}s")) } else { self.test_value(value) };
                result = result.max(found);
            });
        }
        result
    }

    fn test_value(&self, value: &str) -> Option<bool> {
        let op = if self.op == ComparisonOp::NotEqual { ComparisonOp::Equal } else { self.op };
        Some(match &self.operand {
            Operand::Text { in_row, .. } => in_row.is_match(value),
            Operand::Network(network) => network.matches_text(value),
            Operand::Number(bound) => op.holds(parse_float(value)?, *bound),
            Operand::Nanoseconds(bound) => op.holds(parse_go_duration(value).ok()?, *bound),
            Operand::Level(bound) => op.holds(level_rank(value)?, *bound),
        })
    }
}

/// Returns the value of `name=value`, unless `classify` may compute it. For a network, it is what all addresses share.
pub(super) fn stored_value(text: &str) -> Option<String> {
    if parse_combination(text).is_some() {
        return None;
    }
    if let Some(network) = parse_network(text) {
        return Some(network.required_text());
    }

    let (name, op, value) = split_comparison(text)?;
    let name = name.replace(['.', '-'], "_");
    let label = label_of(&name);
    let is_stored = !is_classified_label(label) || matches!(label, "request_client" | "request_path");
    if op != ComparisonOp::Equal || !is_stored || !value.is_ascii() {
        return None;
    }
    Some(parse_network(value).map_or_else(|| value.to_owned(), |network| network.required_text()))
}

pub(super) fn count_conditions(text: &str) -> usize {
    parse_combination(text).map_or(1, |combination| combination.comparisons.len())
}

/// Returns the condition with parentheses around its chains of `OR`, or `None` if it needs none.
pub(crate) fn group_alternatives(text: &str) -> Option<String> {
    let chains = parse_combination(text)?.ungrouped;
    (!chains.is_empty()).then(|| add_parentheses(text, &chains))
}

fn add_parentheses(text: &str, chains: &[Range<usize>]) -> String {
    let mut marks = Vec::from_iter(chains.iter().flat_map(|chain| [(chain.start, '('), (chain.end, ')')]));
    // From the end. Where one chain ends and the next begins, `(` goes in first, and so ends up behind `)`.
    marks.sort_by_key(|(at, mark)| (Reverse(*at), *mark));

    let mut grouped = text.to_owned();
    for (at, mark) in marks {
        grouped.insert(at, mark);
    }
    grouped
}

/// A text with other words than comparisons, such as `404 NOT FOUND`, is no combination.
fn parse_combination(text: &str) -> Option<ParsedCombination<'_>> {
    ParsedCombination::parse(text).filter(|parsed| parsed.comparisons.iter().all(|one| split_comparison(one).is_some()))
}

/// Parses a network or a range. A single address is compared as a text.
fn parse_network(text: &str) -> Option<IpPattern> {
    if text.contains(['/', '-']) { IpPattern::parse(text).ok() } else { None }
}

/// Returns the name, the operator, and the value without its quotes.
fn split_comparison(text: &str) -> Option<(&str, ComparisonOp, &str)> {
    let name_end = text.find(|c: char| !c.is_alphanumeric() && !"_.-@".contains(c)).filter(|end| *end > 0)?;
    let (name, rest) = text.split_at(name_end);
    let (op, value) = OPERATORS.iter().find_map(|(symbol, op)| Some((*op, rest.strip_prefix(symbol)?)))?;
    let unquoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    (!value.is_empty() && !rest.starts_with(WILDCARD)).then_some((name, op, unquoted.unwrap_or(value)))
}

fn label_of(name: &str) -> &str {
    ALIASES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(name)).map_or(name, |(_, label)| label)
}

fn level_rank(level: &str) -> Option<usize> {
    let level = if level.eq_ignore_ascii_case("warning") { "warn" } else { level };
    LEVELS.iter().position(|known| known.eq_ignore_ascii_case(level))
}

fn to_pattern(text: &str, wildcard: &str) -> String {
    text.split(WILDCARD).map(regex_syntax::escape).collect::<Vec<_>>().join(wildcard)
}

fn stored_fields(metadata: Option<&Labels>) -> impl Iterator<Item = (&str, &str)> {
    metadata.into_iter().flat_map(Labels::iter).filter(|(name, _)| *name != DETECTED_LEVEL)
}
