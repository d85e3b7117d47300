//! Parses metric queries: aggregations, functions and operators.

use super::stages::RangeClause;
use super::{LogqlParseResult, LogqlParser};
use crate::ast::*;
use crate::error::LogqlParseError;
use crate::lexer::LogqlToken;
use eval::aggregate::SeriesGrouping;
use eval::binary::{BinaryOperator, MatchCardinality, VectorMatching};
use eval::number::format_float;

impl LogqlParser<'_> {
    /// Parses an expression whose operators have at least the precedence `least`.
    pub(super) fn expr(&mut self, least: u8) -> LogqlParseResult<LogqlExpr> {
        self.enter_level()?;
        let mut left = self.primary()?;
        while let Some((op, power)) = binary_op(self.peek()).filter(|(_, power)| *power >= least) {
            self.next();
            self.count_operator()?;
            let (returns_bool, matching) = self.binary_modifiers()?;
            // Only `^` is right-associative.
            let right = self.expr(if op == BinaryOperator::Pow { power } else { power + 1 })?;
            left = LogqlExpr::Metric(build_binary(op, returns_bool, matching, left, right)?);
        }
        self.depth -= 1;
        Ok(left)
    }

    /// Parses an expression that must be a metric query.
    fn metric(&mut self) -> LogqlParseResult<MetricExpr> {
        match self.expr(0)? {
            LogqlExpr::Metric(metric) => Ok(metric),
            LogqlExpr::Log(_) => Err(self.unexpected(&[])),
        }
    }

    fn primary(&mut self) -> LogqlParseResult<LogqlExpr> {
        match self.peek() {
            LogqlToken::Sym("{") => Ok(LogqlExpr::Log(self.log_expr()?)),
            LogqlToken::Sym("(") => {
                self.next();
                let inner = self.expr(0)?;
                self.expect(")", &[])?;
                Ok(inner)
            }
            LogqlToken::Number(_) | LogqlToken::Sym("-" | "+") => {
                Ok(LogqlExpr::Metric(MetricExpr::Literal(self.signed_number()?)))
            }
            LogqlToken::Function("vector") => {
                self.next();
                self.expect("(", &["("])?;
                let value = self.number(&["NUMBER"])?;
                self.expect(")", &[")"])?;
                Ok(LogqlExpr::Metric(MetricExpr::Vector(value)))
            }
            LogqlToken::Function("label_replace") => self.label_replace(),
            LogqlToken::Function(name) => {
                if let Some(op) = RangeOp::ALL.into_iter().find(|op| op.name() == *name) {
                    self.range_aggregation(op)
                } else if let Some(op) = VectorOp::ALL.into_iter().find(|op| op.name() == *name) {
                    self.vector_aggregation(op)
                } else {
                    Err(self.unexpected(&[]))
                }
            }
            _ => Err(self.unexpected(&[])),
        }
    }

    fn label_replace(&mut self) -> LogqlParseResult<LogqlExpr> {
        self.next();
        self.expect("(", &["("])?;
        let inner = self.metric()?;
        self.expect(",", &[])?;
        let mut texts: [String; 4] = Default::default();
        for (at, text) in texts.iter_mut().enumerate() {
            *text = self.string()?;
            let after = if at == 3 { ")" } else { "," };
            self.expect(after, &[after])?;
        }
        let [destination, replacement, source, regex] = texts;
        if let Err(why) = self.regexes.compile(&format!("^(?:{regex})$")) {
            // The message shows the expression as written if it fails by itself, else with its anchors.
            let why = if why.to_string().contains("missing closing") {
                why
            } else {
                self.regexes.compile(&regex).err().unwrap_or(why)
            };
            return Err(LogqlParseError::without_position(format!("invalid regex in label_replace: {why}")));
        }
        let replace = LabelReplace { inner, destination, replacement, source, regex };
        Ok(LogqlExpr::Metric(MetricExpr::LabelReplace(Box::new(replace))))
    }

    fn range_aggregation(&mut self, op: RangeOp) -> LogqlParseResult<LogqlExpr> {
        self.next();
        self.expect("(", &["("])?;
        let mut param = None;
        if matches!(self.peek(), LogqlToken::Number(_)) {
            param = Some(self.number(&[])?);
            self.expect(",", &[","])?;
        } else if !matches!(self.peek(), LogqlToken::Sym("{" | "(")) {
            return Err(self.unexpected(&["NUMBER", "{", "("]));
        }
        let (log, RangeClause { range, offset, unwrap }) = self.log_range()?;
        self.expect(")", &[])?;
        let grouping = self.grouping()?;
        let name = op.name();
        let refuse = |text: String| Err(LogqlParseError::without_position(text));
        if param.is_some() && op != RangeOp::Quantile {
            return refuse(format!(
                "parameter {} not supported for operation {name}",
                format_float(param.unwrap_or(0.0))
            ));
        }
        if param.is_none() && op == RangeOp::Quantile {
            return refuse(format!("parameter required for operation {name}"));
        }
        if grouping.is_some() && !op.takes_grouping() {
            return refuse(format!("grouping not allowed for {name} aggregation"));
        }
        if unwrap.is_some() && !op.takes_unwrap() {
            return refuse(format!("invalid aggregation {name} with unwrap"));
        }
        if unwrap.is_none() && op.needs_unwrap() {
            return refuse(format!("invalid aggregation {name} without unwrap"));
        }
        let range = range.unwrap_or(0);
        if range <= 0 {
            return refuse(format!("the range of {name} must be longer than 0"));
        }
        let aggregation = RangeAggregation { op, param, log, unwrap, range, offset, grouping };
        Ok(LogqlExpr::Metric(MetricExpr::Range(Box::new(aggregation))))
    }

    fn vector_aggregation(&mut self, op: VectorOp) -> LogqlParseResult<LogqlExpr> {
        self.next();
        let before = self.grouping()?;
        self.expect("(", &["("])?;
        let mut param = None;
        if let (LogqlToken::Number(text), LogqlToken::Sym(",")) = (self.peek(), self.peek_second()) {
            param = Some(text.clone());
            self.next();
            self.next();
        }
        let inner = self.metric()?;
        self.expect(")", &[])?;
        let grouping = if before.is_some() { before } else { self.grouping()? };
        let param = vector_param(op, param)?;
        if grouping.is_some() && op == VectorOp::ApproxTopk {
            return Err(LogqlParseError::without_position("grouping not allowed for approx_topk aggregation"));
        }
        if grouping.is_some() && matches!(op, VectorOp::Sort | VectorOp::SortDesc) {
            return Err(LogqlParseError::without_position("sort and sort_desc doesn't allow grouping by "));
        }
        let aggregation = VectorAggregation { op, param, grouping, inner };
        Ok(LogqlExpr::Metric(MetricExpr::Aggregation(Box::new(aggregation))))
    }

    /// Parses `by (…)` or `without (…)`, if present.
    fn grouping(&mut self) -> LogqlParseResult<Option<SeriesGrouping>> {
        let without = self.is_next("without");
        if !without && !self.is_next("by") {
            return Ok(None);
        }
        self.next();
        Ok(Some(SeriesGrouping { without, labels: self.label_list()? }))
    }

    /// `(a, b)`
    fn label_list(&mut self) -> LogqlParseResult<Vec<String>> {
        self.expect("(", &["("])?;
        let mut labels = Vec::new();
        if self.eat(")") {
            return Ok(labels);
        }
        loop {
            labels.push(self.ident(if labels.is_empty() { &["IDENTIFIER", ")"] } else { &["IDENTIFIER"] })?);
            if self.eat(")") {
                return Ok(labels);
            }
            self.expect(",", &[",", ")"])?;
        }
    }

    /// Parses the modifiers of a binary operator: `bool`, `on`, `ignoring`, `group_left`, `group_right`.
    fn binary_modifiers(&mut self) -> LogqlParseResult<(bool, Option<VectorMatching>)> {
        let returns_bool = self.eat("bool");
        let on = self.is_next("on");
        if !on && !self.is_next("ignoring") {
            return Ok((returns_bool, None));
        }
        self.next();
        let mut matching = VectorMatching { on, labels: self.label_list()?, ..VectorMatching::default() };

        let left = self.is_next("group_left");
        if left || self.is_next("group_right") {
            self.next();
            matching.cardinality = if left { MatchCardinality::ManyToOne } else { MatchCardinality::OneToMany };
            let names_labels =
                self.is_next("(") && matches!(self.peek_second(), LogqlToken::Ident(_) | LogqlToken::Sym(")"));
            if names_labels {
                matching.include = self.label_list()?;
            }
        }
        Ok((returns_bool, Some(matching)))
    }
}

fn vector_param(op: VectorOp, text: Option<String>) -> LogqlParseResult<Option<u64>> {
    let name = op.name();
    match (op.needs_param(), text) {
        (false, None) => Ok(None),
        (false, Some(text)) => {
            Err(LogqlParseError::without_position(format!("unsupported parameter for operation {name}({text},")))
        }
        (true, None) => Err(LogqlParseError::without_position(format!("parameter required for operation {name}"))),
        (true, Some(text)) => match text.parse::<u64>() {
            Err(_) => Err(LogqlParseError::without_position(format!("invalid parameter {name}({text},"))),
            Ok(0) => Err(LogqlParseError::without_position(format!(
                "invalid parameter (must be greater than 0) {name}({text}"
            ))),
            Ok(count) => Ok(Some(count)),
        },
    }
}

fn binary_op(token: &LogqlToken) -> Option<(BinaryOperator, u8)> {
    match token {
        LogqlToken::Keyword(symbol) | LogqlToken::Sym(symbol) => BinaryOperator::parse(symbol),
        _ => None,
    }
}

/// Builds a binary expression. Two literals are evaluated.
fn build_binary(
    op: BinaryOperator,
    returns_bool: bool,
    matching: Option<VectorMatching>,
    left: LogqlExpr,
    right: LogqlExpr,
) -> LogqlParseResult<MetricExpr> {
    let leg = |expr: LogqlExpr, side: &str| match expr {
        LogqlExpr::Metric(metric) => Ok(metric),
        LogqlExpr::Log(log) => {
            let kind = if log.stages.is_empty() { "*syntax.MatchersExpr" } else { "*syntax.PipelineExpr" };
            let symbol = op.symbol();
            Err(LogqlParseError::without_position(format!(
                "unexpected type for {side} leg of binary operation ({symbol}): {kind}"
            )))
        }
    };
    let left = leg(left, "left")?;
    let right = leg(right, "right")?;
    if op.is_set_operator() {
        for (metric, side) in [(&left, "left"), (&right, "right")] {
            if let MetricExpr::Literal(value) = metric {
                let symbol = op.symbol();
                let why =
                    format!("unexpected literal for {side} leg of logical/set binary operation ({symbol}): {value:.6}");
                return Err(LogqlParseError::without_position(why));
            }
        }
    }
    Ok(match (&left, &right) {
        (MetricExpr::Literal(left), MetricExpr::Literal(right)) => {
            MetricExpr::Literal(apply_to_numbers(op, *left, *right))
        }
        _ => MetricExpr::Binary(Box::new(BinaryExpr { op, returns_bool, matching, left, right })),
    })
}
