//! Parses durations: `5m`, `300`, and arithmetic with them.

use crate::{
    ast::{DurationExpr, DurationKind},
    lexer::{PromqlTokenKind, parse_duration_seconds, parse_number},
    parse::{PromqlParseResult, PromqlParser},
};
use eval::binary::BinaryOperator;

/// The precedence of `^`, which binds stronger than a sign.
const POWER_PRECEDENCE: u8 = 3;
const EXPECTED_DURATION: &str = "number, duration, step(), or range()";

impl PromqlParser<'_> {
    /// Parses a duration in brackets.
    pub(super) fn parse_range_duration(&mut self) -> PromqlParseResult<DurationExpr> {
        let span = self.parse_duration_binary(0, "subquery or range selector")?;
        if let Some(seconds) = span.constant_seconds()
            && (seconds * 1000.0).round() <= 0.0
        {
            return self.error(span.position.offset, "duration must be greater than 0");
        }
        Ok(span)
    }

    /// Parses the duration of `offset`. Without parentheses it is a single duration with an optional sign.
    pub(super) fn parse_offset_duration(&mut self) -> PromqlParseResult<DurationExpr> {
        self.parse_signed_duration("offset", |p| p.parse_offset_duration())
    }

    fn parse_duration_binary(&mut self, weakest: u8, context: &str) -> PromqlParseResult<DurationExpr> {
        let mut left = self.parse_duration_operand(context)?;
        loop {
            let (op, strength) = match (self.peek().kind, self.peek().text.as_str()) {
                (PromqlTokenKind::Operator, "+") => (BinaryOperator::Add, 1),
                (PromqlTokenKind::Operator, "-") => (BinaryOperator::Sub, 1),
                (PromqlTokenKind::Operator, "*") => (BinaryOperator::Mul, 2),
                (PromqlTokenKind::Operator, "/") => (BinaryOperator::Div, 2),
                (PromqlTokenKind::Operator, "%") => (BinaryOperator::Mod, 2),
                (PromqlTokenKind::Operator, "^") => (BinaryOperator::Pow, POWER_PRECEDENCE),
                _ => return Ok(left),
            };
            if strength < weakest {
                return Ok(left);
            }
            self.take();
            let right = self.parse_nested(|p| {
                p.parse_duration_binary(if op == BinaryOperator::Pow { strength } else { strength + 1 }, context)
            })?;
            let position = left.position;
            if matches!(op, BinaryOperator::Div | BinaryOperator::Mod) && right.constant_seconds() == Some(0.0) {
                let what = if op == BinaryOperator::Div { "division" } else { "modulo" };
                return self.error(position.offset, format!("{what} by zero"));
            }
            self.check_duration_depth(&left)?;
            left = DurationExpr { kind: DurationKind::Binary(op, Box::new(left), Box::new(right)), position };
        }
    }

    /// Limits the length of a chain of operators, which is nested on the left.
    fn check_duration_depth(&self, span: &DurationExpr) -> PromqlParseResult<()> {
        let mut depth = 0;
        let mut at = span;
        while let DurationKind::Binary(_, left, _) = &at.kind {
            (depth, at) = (depth + 1, left);
        }
        match depth > 60 {
            true => self.error(span.position.offset, "the duration expression is too long"),
            false => Ok(()),
        }
    }

    fn parse_duration_operand(&mut self, context: &str) -> PromqlParseResult<DurationExpr> {
        self.parse_signed_duration(context, |p| p.parse_duration_binary(POWER_PRECEDENCE, context))
    }

    /// Parses an optional sign, followed by what `rest` parses.
    fn parse_signed_duration(
        &mut self,
        context: &str,
        rest: impl FnOnce(&mut Self) -> PromqlParseResult<DurationExpr>,
    ) -> PromqlParseResult<DurationExpr> {
        let position = self.next_position();
        let is_negative = self.peek().is_operator("-");
        if !is_negative && !self.peek().is_operator("+") {
            return self.parse_duration_atom(context);
        }
        self.take();
        let inner = self.parse_nested(rest)?;
        let kind = match inner.kind {
            kind if !is_negative => kind,
            DurationKind::Fixed(seconds) => DurationKind::Fixed(-seconds),
            _ => DurationKind::Negate(Box::new(inner)),
        };
        Ok(DurationExpr { kind, position })
    }

    fn parse_duration_atom(&mut self, context: &str) -> PromqlParseResult<DurationExpr> {
        let position = self.next_position();
        match self.peek().kind {
            PromqlTokenKind::Number | PromqlTokenKind::Duration => {
                let token = self.take();
                let seconds =
                    parse_number(&token.text).or_else(|| parse_duration_seconds(&token.text)).unwrap_or(f64::NAN);
                // About 292 years, the maximum of 64-bit nanoseconds.
                if !seconds.is_finite() || seconds > 9_223_372_036.0 {
                    return self.error(token.offset, "duration out of range");
                }
                Ok(DurationExpr { kind: DurationKind::Fixed(seconds), position })
            }
            PromqlTokenKind::LeftParen => {
                self.take();
                let inner = self.parse_nested(|p| p.parse_duration_binary(0, context))?;
                self.expect(PromqlTokenKind::RightParen, context, "\")\"")?;
                Ok(inner)
            }
            PromqlTokenKind::Identifier if self.peek_at(1).kind == PromqlTokenKind::LeftParen => {
                self.parse_duration_call(context)
            }
            _ => self.unexpected(context, EXPECTED_DURATION),
        }
    }

    fn parse_duration_call(&mut self, context: &str) -> PromqlParseResult<DurationExpr> {
        let position = self.next_position();
        let word = self.peek().text.to_ascii_lowercase();
        match word.as_str() {
            "step" | "range" => {
                self.take();
                self.take();
                self.expect(PromqlTokenKind::RightParen, context, "\")\"")?;
                Ok(DurationExpr {
                    kind: if word == "step" { DurationKind::Step } else { DurationKind::Range },
                    position,
                })
            }
            "min" | "max" | "min_of" | "max_of" => {
                self.take();
                self.take();
                let a = Box::new(self.parse_nested(|p| p.parse_duration_binary(0, context))?);
                self.expect(PromqlTokenKind::Comma, context, "\",\"")?;
                let b = Box::new(self.parse_nested(|p| p.parse_duration_binary(0, context))?);
                self.expect(PromqlTokenKind::RightParen, context, "\")\"")?;
                Ok(DurationExpr {
                    kind: if word.starts_with("min") { DurationKind::Min(a, b) } else { DurationKind::Max(a, b) },
                    position,
                })
            }
            _ => self.unexpected(context, EXPECTED_DURATION),
        }
    }
}
