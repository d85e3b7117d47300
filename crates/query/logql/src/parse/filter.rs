//! Parses line filters and label filters.

use super::{LogqlParseResult, LogqlParser};
use crate::ast::{ComparisonOp, LabelFilterExpr, LineFilterExpr, LineMatch, LineOp};
use crate::error::LogqlParseError;
use crate::lexer::LogqlToken;
use crate::quantity;
use model::MatchOp;

/// The operator to the left of a label filter. It determines which operators end the filter.
#[derive(Clone, Copy, PartialEq)]
enum LeftOperator {
    Nothing,
    And,
    Or,
}

impl LogqlParser<'_> {
    /// Returns the operator of a line filter if one comes next.
    pub(super) fn line_op(&self) -> Option<LineOp> {
        Some(match self.peek() {
            LogqlToken::Sym("|=") => LineOp::Contains,
            LogqlToken::Sym("!=") => LineOp::NotContains,
            LogqlToken::Sym("|~") => LineOp::Matches,
            LogqlToken::Sym("!~") => LineOp::NotMatches,
            LogqlToken::Sym("|>") => LineOp::Pattern,
            LogqlToken::Sym("!>") => LineOp::NotPattern,
            _ => return None,
        })
    }

    /// `|= "a" or ip("b")`
    pub(super) fn line_filter(&mut self, op: LineOp) -> LogqlParseResult<LineFilterExpr> {
        self.next();
        let mut alternatives = Vec::new();
        loop {
            match self.peek() {
                LogqlToken::Str(text) => {
                    self.next();
                    alternatives.push(LineMatch::Text(text.clone()));
                }
                LogqlToken::Function("ip") => {
                    let pattern = self.ip()?;
                    if !matches!(op, LineOp::Contains | LineOp::NotContains) {
                        return Err(LogqlParseError::without_position("ip: invalid operation"));
                    }
                    alternatives.push(LineMatch::Ip(pattern));
                }
                _ => return Err(self.unexpected(&["STRING", "ip"])),
            }
            if !self.eat("or") {
                return Ok(LineFilterExpr { op, alternatives });
            }
        }
    }

    /// `ip("…")`
    fn ip(&mut self) -> LogqlParseResult<String> {
        self.next();
        self.expect("(", &["("])?;
        let pattern = self.string()?;
        self.expect(")", &[")"])?;
        Ok(pattern)
    }

    pub(super) fn label_filter(&mut self) -> LogqlParseResult<LabelFilterExpr> {
        self.label_filter_after(LeftOperator::Nothing)
    }

    /// Parses a label filter. `and` binds tighter than `or`. A comma, or no operator at all, means `and` with the
    /// whole rest.
    fn label_filter_after(&mut self, after: LeftOperator) -> LogqlParseResult<LabelFilterExpr> {
        self.enter_level()?;
        let mut left = self.label_filter_primary()?;
        loop {
            self.count_operator()?;
            let (right, and) = match self.peek() {
                LogqlToken::Keyword("and") if after == LeftOperator::And => break,
                LogqlToken::Keyword("or") if after != LeftOperator::Nothing => break,
                LogqlToken::Keyword("and") => {
                    self.next();
                    (self.label_filter_after(LeftOperator::And)?, true)
                }
                LogqlToken::Keyword("or") => {
                    self.next();
                    (self.label_filter_after(LeftOperator::Or)?, false)
                }
                LogqlToken::Sym(",") => {
                    self.next();
                    (self.label_filter_after(LeftOperator::Nothing)?, true)
                }
                LogqlToken::Ident(_) | LogqlToken::Sym("(") => (self.label_filter_after(LeftOperator::Nothing)?, true),
                _ => break,
            };
            let one = Box::new(left);
            let two = Box::new(right);
            left = if and { LabelFilterExpr::And(one, two) } else { LabelFilterExpr::Or(one, two) };
        }
        self.depth -= 1;
        Ok(left)
    }

    fn label_filter_primary(&mut self) -> LogqlParseResult<LabelFilterExpr> {
        if self.eat("(") {
            let inner = self.label_filter()?;
            self.expect(")", &[])?;
            return Ok(inner);
        }
        let name = self.ident(&[])?;
        let symbol = match self.peek() {
            LogqlToken::Sym(symbol @ ("=" | "!=" | "=~" | "!~" | "==" | ">" | ">=" | "<" | "<=")) => *symbol,
            _ => return Err(self.unexpected(&[])),
        };
        self.next();
        match (symbol, self.peek()) {
            ("=~" | "!~", _) => {
                let value = self.string()?;
                let op = if symbol == "=~" { MatchOp::Regex } else { MatchOp::NotRegex };
                Ok(LabelFilterExpr::Text(self.build_matcher(name, op, value)?))
            }
            ("=" | "!=", LogqlToken::Str(value)) => {
                self.next();
                let op = if symbol == "=" { MatchOp::Equal } else { MatchOp::NotEqual };
                Ok(LabelFilterExpr::Text(self.build_matcher(name, op, value.clone())?))
            }
            ("=" | "!=", LogqlToken::Function("ip")) => {
                Ok(LabelFilterExpr::Ip { name, equal: symbol == "=", pattern: self.ip()? })
            }
            _ => self.quantity_filter(name, comparison_op(symbol)),
        }
    }

    fn quantity_filter(&mut self, name: String, op: ComparisonOp) -> LogqlParseResult<LabelFilterExpr> {
        if let (LogqlToken::Sym("-"), LogqlToken::Duration(value)) = (self.peek(), self.peek_second()) {
            let value = -value;
            self.next();
            self.next();
            return Ok(LabelFilterExpr::Duration { name, op, value });
        }
        let filter = match self.peek() {
            LogqlToken::Duration(value) => LabelFilterExpr::Duration { name, op, value: *value },
            LogqlToken::Bytes(value) => LabelFilterExpr::Bytes { name, op, value: *value },
            LogqlToken::Number(_) | LogqlToken::Sym("-" | "+") => {
                let value = self.signed_number()?;
                return Ok(LabelFilterExpr::Number { name, op, value });
            }
            _ => return Err(self.unexpected(&[])),
        };
        self.next();
        Ok(filter)
    }

    /// A number with an optional sign.
    pub(super) fn signed_number(&mut self) -> LogqlParseResult<f64> {
        let sign = if self.eat("-") {
            -1.0
        } else {
            self.eat("+");
            1.0
        };
        Ok(sign * self.number(&["NUMBER"])?)
    }

    pub(super) fn number(&mut self, expecting: &[&str]) -> LogqlParseResult<f64> {
        let LogqlToken::Number(text) = self.peek() else {
            return Err(self.unexpected(expecting));
        };
        self.next();
        quantity::parse_float(text).ok_or_else(|| {
            let why =
                format!("unable to parse literal as a float: strconv.ParseFloat: parsing \"{text}\": invalid syntax");
            LogqlParseError::without_position(why)
        })
    }
}

fn comparison_op(symbol: &str) -> ComparisonOp {
    match symbol {
        "!=" => ComparisonOp::NotEqual,
        ">" => ComparisonOp::Greater,
        ">=" => ComparisonOp::GreaterEqual,
        "<" => ComparisonOp::Less,
        "<=" => ComparisonOp::LessEqual,
        _ => ComparisonOp::Equal,
    }
}
