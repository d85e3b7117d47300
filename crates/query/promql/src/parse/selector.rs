//! Parses selectors, and the modifiers of operands: ranges, `offset`, `@`, `anchored` and `smoothed`.

use crate::{
    ast::{AtModifier, ExprKind, PromqlExpr, RangeEdges, SeriesSelector, SubqueryExpr, TimeShift, ValueType},
    lexer::PromqlTokenKind,
    parse::{PromqlParseResult, PromqlParser},
};
use model::{MatchOp, Matcher, labels::METRIC_NAME};

const MATCHER_CONTEXT: &str = "label matching";

impl PromqlParser<'_> {
    /// Parses `name{a="b", "c.d"=~"e"}` or `{"metric.name", a="b"}`.
    pub(super) fn parse_selector(&mut self) -> PromqlParseResult<PromqlExpr> {
        let at = self.next_position();
        let mut matchers = Vec::new();
        let mut name = None;
        if matches!(self.peek().kind, PromqlTokenKind::Identifier | PromqlTokenKind::MetricIdentifier) {
            name = Some(self.take().text);
        }
        if self.eat(PromqlTokenKind::LeftBrace) {
            while !self.eat(PromqlTokenKind::RightBrace) {
                self.parse_matcher(&mut matchers, &mut name)?;
                if self.peek().kind != PromqlTokenKind::RightBrace {
                    self.expect(PromqlTokenKind::Comma, MATCHER_CONTEXT, "\",\" or \"}\"")?;
                }
            }
        }
        if let Some(name) = name {
            let twice = matchers.iter().find(|m| m.name == METRIC_NAME && m.op == MatchOp::Equal);
            if let Some(other) = twice {
                let text = format!("metric name must not be set twice: {name:?} or {:?}", other.value);
                return self.error(at.offset, text);
            }
            matchers.push(Matcher::equal(METRIC_NAME, name));
        }
        let selector = SeriesSelector { matchers, time_shift: TimeShift::default(), range_edges: RangeEdges::Plain };
        self.make_expr(ExprKind::Selector(Box::new(selector)), at)
    }

    fn parse_matcher(&mut self, matchers: &mut Vec<Matcher>, name: &mut Option<String>) -> PromqlParseResult<()> {
        let offset = self.peek().offset;
        let label = match self.peek().kind {
            PromqlTokenKind::Identifier => self.take().text,
            PromqlTokenKind::String => match String::from_utf8(self.parse_string()?) {
                Ok(text) => {
                    if matches!(self.peek().kind, PromqlTokenKind::Comma | PromqlTokenKind::RightBrace) {
                        return self.set_quoted_name(text, name, offset);
                    }
                    text
                }
                Err(_) => return self.error(offset, "a label name is not valid UTF-8"),
            },
            _ => return self.unexpected(MATCHER_CONTEXT, "identifier or \"}\""),
        };
        let op = match self.peek().text.as_str() {
            "=" => MatchOp::Equal,
            "!=" => MatchOp::NotEqual,
            "=~" => MatchOp::Regex,
            "!~" => MatchOp::NotRegex,
            _ => return self.unexpected(MATCHER_CONTEXT, "label matching operator"),
        };
        if self.peek().kind != PromqlTokenKind::Operator {
            return self.unexpected(MATCHER_CONTEXT, "label matching operator");
        }
        self.take();
        if self.peek().kind != PromqlTokenKind::String {
            return self.unexpected(MATCHER_CONTEXT, "string");
        }
        let value = String::from_utf8_lossy(&self.parse_string()?).into_owned();
        match Matcher::with_budget(label, op, value, self.regexes) {
            Ok(matcher) => matchers.push(matcher),
            Err(error) => return self.error(offset, error.why.to_string()),
        }
        Ok(())
    }

    fn set_quoted_name(&mut self, text: String, name: &mut Option<String>, offset: usize) -> PromqlParseResult<()> {
        if let Some(first) = name {
            return self.error(offset, format!("metric name must not be set twice: {first:?} or {text:?}"));
        }
        if text.is_empty() {
            return self.error(offset, "a metric name may not be empty");
        }
        *name = Some(text);
        Ok(())
    }

    /// Parses all modifiers of an operand.
    pub(super) fn parse_modifiers(&mut self, mut expr: PromqlExpr) -> PromqlParseResult<PromqlExpr> {
        loop {
            let offset = self.peek().offset;
            if self.peek().kind == PromqlTokenKind::LeftBracket {
                expr = self.parse_nested(|p| p.parse_brackets(expr))?;
            } else if self.eat_word("offset") {
                let span = self.parse_offset_duration()?;
                match time_shift_mut(&mut expr) {
                    None => return self.misplaced_modifier(&expr, "offset"),
                    Some(shift) if shift.offset.is_some() => {
                        return self.error(offset, "offset may not be set multiple times");
                    }
                    Some(shift) => shift.offset = Some(span),
                }
            } else if self.eat(PromqlTokenKind::At) {
                let at = self.parse_at_time()?;
                match time_shift_mut(&mut expr) {
                    None => return self.misplaced_modifier(&expr, "@"),
                    Some(shift) if shift.at.is_some() => {
                        return self.error(offset, "@ <timestamp> may not be set multiple times");
                    }
                    Some(shift) => shift.at = Some(at),
                }
            } else if self.peek().is_word("anchored") || self.peek().is_word("smoothed") {
                let word = self.take().text.to_ascii_lowercase();
                let edges = if word == "anchored" { RangeEdges::Anchored } else { RangeEdges::Smoothed };
                match &mut expr.kind {
                    ExprKind::Selector(_) if edges == RangeEdges::Anchored => {
                        return self.error(offset, "anchored modifier can only be used with range selectors");
                    }
                    ExprKind::Selector(selector) | ExprKind::Range(selector, _)
                        if selector.range_edges == RangeEdges::Plain =>
                    {
                        selector.range_edges = edges
                    }
                    ExprKind::Selector(_) | ExprKind::Range(..) => {
                        return self.error(offset, "anchored and smoothed modifiers cannot be used together or twice");
                    }
                    ExprKind::Subquery(_) => {
                        return self.error(offset, format!("{word} modifier is not supported for subqueries"));
                    }
                    _ => {
                        return self
                            .error(offset, format!("{word} modifier must be preceded by a vector or range selector"));
                    }
                }
            } else {
                return Ok(expr);
            }
        }
    }

    fn misplaced_modifier<T>(&self, expr: &PromqlExpr, what: &str) -> PromqlParseResult<T> {
        let kind = match &expr.kind {
            ExprKind::Paren(_) => "parenthesized expression",
            ExprKind::Call { .. } => "function call",
            ExprKind::Aggregate { .. } => "aggregation",
            ExprKind::Number(_) | ExprKind::String(_) => "literal",
            _ => "expression",
        };
        let text = format!(
            "{what} modifier must be preceded by an instant vector selector or range vector selector or a subquery, but follows a {kind} instead"
        );
        self.error(expr.position.offset, text)
    }

    /// Parses `[5m]`, `[1h:5m]` or `[1h:]`.
    fn parse_brackets(&mut self, expr: PromqlExpr) -> PromqlParseResult<PromqlExpr> {
        let offset = self.take().offset;
        let at = expr.position;
        let range = self.parse_range_duration()?;
        if self.eat(PromqlTokenKind::RightBracket) {
            return match expr.kind {
                ExprKind::Selector(selector) if selector.time_shift.offset.is_some() => {
                    self.error(offset, "no offset modifiers allowed before range")
                }
                ExprKind::Selector(selector) if selector.time_shift.at.is_some() => {
                    self.error(offset, "no @ modifiers allowed before range")
                }
                ExprKind::Selector(selector) => self.make_expr(ExprKind::Range(selector, range), at),
                _ => self.error(at.offset, "ranges only allowed for vector selectors"),
            };
        }
        self.expect(PromqlTokenKind::Colon, "subquery or range", "\":\" or \"]\"")?;
        let step =
            if self.peek().kind == PromqlTokenKind::RightBracket { None } else { Some(self.parse_range_duration()?) };
        self.expect(PromqlTokenKind::RightBracket, "subquery selector", "\"]\"")?;
        let given = expr.value_type();
        if given != ValueType::Vector && given != ValueType::Scalar {
            let text = format!("subquery is only allowed on instant vector, got {} instead", given.name());
            return self.error(at.offset, text);
        }
        self.make_expr(
            ExprKind::Subquery(Box::new(SubqueryExpr { expr, range, step, time_shift: TimeShift::default() })),
            at,
        )
    }

    fn parse_at_time(&mut self) -> PromqlParseResult<AtModifier> {
        for (word, at) in [("start", AtModifier::Start), ("end", AtModifier::End)] {
            if self.peek().is_word(word) && self.peek_at(1).kind == PromqlTokenKind::LeftParen {
                self.take();
                self.take();
                self.expect(PromqlTokenKind::RightParen, "@", "\")\"")?;
                return Ok(at);
            }
        }
        let offset = self.peek().offset;
        let sign = self.peek().is_operator("-") || self.peek().is_operator("+");
        if !matches!(self.peek_at(usize::from(sign)).kind, PromqlTokenKind::Number | PromqlTokenKind::Duration) {
            return self.unexpected("@", "timestamp");
        }
        let seconds = self.parse_signed_number("@")?;
        let millis = (seconds * 1000.0).round();
        // Adding ranges to the time must not overflow.
        if !millis.is_finite() || millis.abs() >= (i64::MAX / 4) as f64 {
            return self.error(
                offset,
                format!("timestamp out of bounds for @ modifier: {}", eval::number::format_float(seconds)),
            );
        }
        Ok(AtModifier::Time(millis as i64))
    }
}

fn time_shift_mut(expr: &mut PromqlExpr) -> Option<&mut TimeShift> {
    match &mut expr.kind {
        ExprKind::Selector(selector) | ExprKind::Range(selector, _) => Some(&mut selector.time_shift),
        ExprKind::Subquery(subquery) => Some(&mut subquery.time_shift),
        _ => None,
    }
}
