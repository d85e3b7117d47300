//! Formats a parsed query as Prometheus does: on one line (`Display`), or on several if it is long ([`pretty`]).

use crate::{
    ast::{
        AtModifier, DurationExpr, DurationKind, ExprKind, PromqlExpr, RangeEdges, SeriesSelector, SubqueryExpr,
        TimeShift, ValueType,
    },
    lexer::go_quote,
};
use eval::{
    aggregate::{AggregateOperator, SeriesGrouping},
    binary::{self, VectorMatching},
    number::format_float,
};
use model::{MatchOp, Matcher, labels::METRIC_NAME};
use std::fmt::{self, Display, Formatter, Write};

/// Expressions that do not fit into a line of this many bytes are split.
const MAX_LINE_BYTES: usize = 100;
const INDENT: &str = "  ";

/// Formats a query for the API endpoint `format_query`.
pub fn pretty(expr: &PromqlExpr) -> String {
    expr.pretty_indented(0)
}

impl Display for PromqlExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.kind {
            ExprKind::Number(value) => f.write_str(&format_float(*value)),
            ExprKind::String(text) => f.write_str(&go_quote(text)),
            ExprKind::Paren(inner) => write!(f, "({inner})"),
            ExprKind::Negate(inner) => write!(f, "-{inner}"),
            ExprKind::Plus(inner) => write!(f, "+{inner}"),
            ExprKind::Selector(selector) => selector.write(f, None),
            ExprKind::Range(selector, range) => selector.write(f, Some(range)),
            ExprKind::Subquery(subquery) => write!(f, "{}{}", subquery.expr, SubquerySuffix(subquery)),
            ExprKind::Call { function, args } => {
                write!(f, "{}(", function.name)?;
                write_list(f, args, |f, arg| write!(f, "{arg}"))?;
                f.write_char(')')
            }
            ExprKind::Aggregate { op, grouping, param, arg } => {
                write!(f, "{}(", AggregateHead(*op, grouping))?;
                if let Some(param) = param {
                    write!(f, "{param}, ")?;
                }
                write!(f, "{arg})")
            }
            ExprKind::Binary { op, left, right, .. } => {
                write!(f, "{} {} {right}", without_plus_sign(*op, left.to_string()), OperatorText(self))
            }
        }
    }
}

impl PromqlExpr {
    fn pretty_indented(&self, level: usize) -> String {
        let pad = INDENT.repeat(level);
        let line = self.to_string();
        let fits = line.len() <= MAX_LINE_BYTES;
        match &self.kind {
            ExprKind::Negate(inner) => format!("{pad}-{}", inner.pretty_indented(level).trim()),
            ExprKind::Plus(inner) => format!("{pad}+{}", inner.pretty_indented(level).trim()),
            ExprKind::Subquery(_) if fits => line,
            ExprKind::Subquery(subquery) => {
                format!("{}{}", subquery.expr.pretty_indented(level), SubquerySuffix(subquery))
            }
            _ if fits => pad + &line,
            ExprKind::Paren(inner) => format!("{pad}(\n{}\n{pad})", inner.pretty_indented(level + 1)),
            ExprKind::Call { function, args } => {
                let args: Vec<String> = args.iter().map(|arg| arg.pretty_indented(level + 1)).collect();
                format!("{pad}{}(\n{}\n{pad})", function.name, args.join(",\n"))
            }
            ExprKind::Aggregate { op, grouping, param, arg } => {
                let param = param.as_ref().map_or_else(String::new, |param| param.pretty_indented(level + 1) + ",\n");
                format!("{pad}{}(\n{param}{}\n{pad})", AggregateHead(*op, grouping), arg.pretty_indented(level + 1))
            }
            ExprKind::Binary { op, left, right, .. } => {
                let left = without_plus_sign(*op, left.pretty_indented(level + 1));
                format!("{left}\n{pad}{}\n{}", OperatorText(self), right.pretty_indented(level + 1))
            }
            ExprKind::Number(_) | ExprKind::String(_) | ExprKind::Selector(_) | ExprKind::Range(..) => pad + &line,
        }
    }
}

/// Removes the plus sign of `+Inf` on the left of `^`, where it would apply to the power.
fn without_plus_sign(op: binary::BinaryOperator, left: String) -> String {
    match (op, left.trim_start().starts_with("+Inf")) {
        (binary::BinaryOperator::Pow, true) => left.replacen("+Inf", "Inf", 1),
        _ => left,
    }
}

/// Displays the head of an aggregation: `sum by (a) `.
struct AggregateHead<'a>(AggregateOperator, &'a SeriesGrouping);

impl Display for AggregateHead<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())?;
        let word = match self.1 {
            SeriesGrouping { without: true, .. } => "without",
            grouping if grouping.labels.is_empty() => return Ok(()),
            _ => "by",
        };
        write!(f, " {word} (")?;
        write_label_names(f, &self.1.labels)?;
        f.write_str(") ")
    }
}

/// Displays a binary operator with its modifiers.
struct OperatorText<'a>(&'a PromqlExpr);

impl Display for OperatorText<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let ExprKind::Binary { op, left, right, return_bool, matching } = &self.0.kind else { return Ok(()) };
        f.write_str(op.symbol())?;
        if *return_bool {
            f.write_str(" bool")?;
        }
        if (left.value_type(), right.value_type()) != (ValueType::Vector, ValueType::Vector) {
            return Ok(());
        }
        let VectorMatching { cardinality, on, labels, include, fill_left, fill_right } = matching;
        let grouped = cardinality.group_keyword();
        if *on || !labels.is_empty() || grouped.is_some() {
            f.write_str(if *on { " on (" } else { " ignoring (" })?;
            write_label_names(f, labels)?;
            f.write_char(')')?;
        }
        if let Some(keyword) = grouped {
            write!(f, " {keyword} (")?;
            write_label_names(f, include)?;
            f.write_char(')')?;
        }
        match (fill_left, fill_right) {
            (Some(left), Some(right)) if left == right => write!(f, " fill ({})", format_float(*left)),
            (left, right) => {
                left.map_or(Ok(()), |left| write!(f, " fill_left ({})", format_float(left)))?;
                right.map_or(Ok(()), |right| write!(f, " fill_right ({})", format_float(right)))
            }
        }
    }
}

impl SeriesSelector {
    /// Returns the metric name, if the selector has an equality matcher for it.
    pub fn metric_name(&self) -> Option<&str> {
        let named = |m: &&Matcher| m.name == METRIC_NAME && m.op == MatchOp::Equal && !m.value.is_empty();
        self.matchers.iter().find(named).map(|m| m.value.as_str())
    }

    fn write(&self, f: &mut Formatter<'_>, range: Option<&DurationExpr>) -> fmt::Result {
        let name = self.metric_name().filter(|name| is_metric_name(name));
        f.write_str(name.unwrap_or_default())?;
        let is_name = |m: &Matcher| m.name == METRIC_NAME && m.op == MatchOp::Equal && Some(m.value.as_str()) == name;
        let mut conditions: Vec<String> = self.matchers.iter().filter(|m| !is_name(m)).map(format_matcher).collect();
        if !conditions.is_empty() {
            conditions.sort();
            write!(f, "{{{}}}", conditions.join(","))?;
        }
        let edges = match self.range_edges {
            RangeEdges::Plain => "",
            RangeEdges::Anchored => " anchored",
            RangeEdges::Smoothed => " smoothed",
        };
        match range {
            Some(range) => write!(f, "[{range}]{edges}{}", self.time_shift),
            None => write!(f, "{}{edges}{}", AtText(&self.time_shift), OffsetText(&self.time_shift)),
        }
    }
}

fn format_matcher(matcher: &Matcher) -> String {
    let name = if is_label_name(&matcher.name) { matcher.name.clone() } else { go_quote(matcher.name.as_bytes()) };
    format!("{name}{}{}", matcher.op.symbol(), go_quote(matcher.value.as_bytes()))
}

/// Displays the range of a subquery with its modifiers: `[1h:5m] offset 1m`.
struct SubquerySuffix<'a>(&'a SubqueryExpr);

impl Display for SubquerySuffix<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "[{}:", self.0.range)?;
        self.0.step.as_ref().map_or(Ok(()), |step| write!(f, "{step}"))?;
        write!(f, "]{}", self.0.time_shift)
    }
}

impl Display for TimeShift {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", AtText(self), OffsetText(self))
    }
}

struct AtText<'a>(&'a TimeShift);

impl Display for AtText<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0.at {
            None => Ok(()),
            Some(AtModifier::Time(millis)) => write!(f, " @ {:.3}", millis as f64 / 1000.0),
            Some(AtModifier::Start) => f.write_str(" @ start()"),
            Some(AtModifier::End) => f.write_str(" @ end()"),
        }
    }
}

struct OffsetText<'a>(&'a TimeShift);

impl Display for OffsetText<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0.offset {
            None => Ok(()),
            Some(DurationExpr { kind: DurationKind::Fixed(0.0), .. }) => Ok(()),
            Some(span) if matches!(span.kind, DurationKind::Binary(..)) => write!(f, " offset ({span})"),
            Some(span) => write!(f, " offset {span}"),
        }
    }
}

impl Display for DurationExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.kind {
            // Fractions of milliseconds have no duration syntax, so they are written as numbers.
            DurationKind::Fixed(seconds) if (seconds * 1000.0).fract() != 0.0 => f.write_str(&format_float(*seconds)),
            DurationKind::Fixed(seconds) => f.write_str(&format_duration(*seconds)),
            DurationKind::Step => f.write_str("step()"),
            DurationKind::Range => f.write_str("range()"),
            DurationKind::Negate(inner) => write!(f, "-{}", DurationOperand(inner)),
            // Parentheses are needed: without them the sign applies to the power.
            DurationKind::Binary(binary::BinaryOperator::Pow, a, b) if a.is_signed() => {
                write!(f, "({a}) ^ {}", DurationOperand(b))
            }
            DurationKind::Binary(op, a, b) => {
                write!(f, "{} {} {}", DurationOperand(a), op.symbol(), DurationOperand(b))
            }
            DurationKind::Min(a, b) => write!(f, "min({a}, {b})"),
            DurationKind::Max(a, b) => write!(f, "max({a}, {b})"),
        }
    }
}

/// Displays an operand of a duration expression, in parentheses if it is an operation.
struct DurationOperand<'a>(&'a DurationExpr);

impl Display for DurationOperand<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0.kind {
            DurationKind::Binary(..) => write!(f, "({})", self.0),
            _ => write!(f, "{}", self.0),
        }
    }
}

/// Formats a duration such as `1h30m`. Years and weeks are used only if they leave no remainder.
pub fn format_duration(seconds: f64) -> String {
    let millis = (seconds.abs() * 1000.0).round() as u64;
    let sign = if seconds < 0.0 && millis > 0 { "-" } else { "" };
    format!("{sign}{}", model::duration::format_prometheus(millis))
}

fn write_label_names(f: &mut Formatter<'_>, labels: &[String]) -> fmt::Result {
    write_list(f, labels, |f, label| match is_label_name(label) {
        true => f.write_str(label),
        false => f.write_str(&go_quote(label.as_bytes())),
    })
}

fn write_list<T>(
    f: &mut Formatter<'_>,
    all: &[T],
    mut each: impl FnMut(&mut Formatter<'_>, &T) -> fmt::Result,
) -> fmt::Result {
    for (at, one) in all.iter().enumerate() {
        if at > 0 {
            f.write_str(", ")?;
        }
        each(f, one)?;
    }
    Ok(())
}

/// Whether a label name needs no quotes.
fn is_label_name(name: &str) -> bool {
    !name.starts_with(|c: char| c.is_ascii_digit())
        && !name.is_empty()
        && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

fn is_metric_name(name: &str) -> bool {
    is_label_name(&name.replace(':', "_"))
}
