//! Parses binary operators and their modifiers.

use crate::{
    ast::{ExprKind, PromqlExpr},
    lexer::{PromqlToken, PromqlTokenKind, parse_number},
    parse::{PromqlParseResult, PromqlParser},
};
use eval::binary::{BinaryOperator, MatchCardinality, VectorMatching};

/// Returns the operator of a token and its precedence.
fn binary_operator(token: &PromqlToken) -> Option<(BinaryOperator, u8)> {
    match token.kind {
        PromqlTokenKind::Operator => BinaryOperator::parse(&token.text),
        PromqlTokenKind::Identifier => BinaryOperator::parse(&token.text.to_ascii_lowercase()),
        _ => None,
    }
}

impl PromqlParser<'_> {
    /// Parses an expression whose operators have at least the precedence `weakest`.
    pub(super) fn parse_binary(&mut self, weakest: u8) -> PromqlParseResult<PromqlExpr> {
        let mut left = self.parse_operand()?;
        while let Some((op, strength)) = binary_operator(self.peek()) {
            if strength < weakest {
                break;
            }
            self.take();
            let (return_bool, matching) = self.parse_binary_modifiers(op)?;
            // Only `^` is right-associative.
            let right =
                self.parse_nested(|p| p.parse_binary(if op == BinaryOperator::Pow { strength } else { strength + 1 }))?;
            let at = left.position;
            let kind = ExprKind::Binary { op, left: Box::new(left), right: Box::new(right), return_bool, matching };
            left = self.make_expr(kind, at)?;
        }
        Ok(left)
    }

    fn parse_binary_modifiers(&mut self, op: BinaryOperator) -> PromqlParseResult<(bool, VectorMatching)> {
        let mut matching = VectorMatching::default();
        if op.is_set_operator() {
            matching.cardinality = MatchCardinality::ManyToMany;
        }
        let truth = self.eat_word("bool");
        let explicit = [("on", true), ("ignoring", false)].into_iter().find(|(word, _)| self.peek().is_word(word));
        if let Some((_, on)) = explicit {
            self.take();
            matching.on = on;
            matching.labels = self.parse_label_list()?;
            let sides = [("group_left", MatchCardinality::ManyToOne), ("group_right", MatchCardinality::OneToMany)];
            if let Some((_, cardinality)) = sides.into_iter().find(|(word, _)| self.peek().is_word(word)) {
                let offset = self.take().offset;
                if op.is_set_operator() {
                    return self.error(offset, format!("no grouping allowed for {:?} operation", op.symbol()));
                }
                matching.cardinality = cardinality;
                if self.peek().kind == PromqlTokenKind::LeftParen {
                    matching.include = self.parse_label_list()?;
                }
                if let Some(label) = matching.include.iter().find(|l| on && matching.labels.contains(l)) {
                    return self
                        .error(offset, format!("label {label:?} must not occur in ON and GROUP clause at once"));
                }
            }
        }
        self.parse_fill(op, &mut matching)?;
        Ok((truth, matching))
    }

    /// Parses `fill (0)` or `fill_left (0) fill_right (1)`. Without parentheses these words are metric names.
    fn parse_fill(&mut self, op: BinaryOperator, matching: &mut VectorMatching) -> PromqlParseResult<()> {
        for (word, left, right) in
            [("fill", true, true), ("fill_left", true, false), ("fill_right", false, true), ("fill_left", true, false)]
        {
            if !self.peek().is_word(word) || self.peek_at(1).kind != PromqlTokenKind::LeftParen {
                continue;
            }
            let offset = self.take().offset;
            if op.is_set_operator() {
                return self.error(
                    offset,
                    format!("filling in missing series not allowed for set operator {:?}", op.symbol()),
                );
            }
            self.expect(PromqlTokenKind::LeftParen, "", "")?;
            let value = self.parse_signed_number("fill modifier")?;
            self.expect(PromqlTokenKind::RightParen, "", "")?;
            if left {
                matching.fill_left = Some(value);
            }
            if right {
                matching.fill_right = Some(value);
            }
        }
        Ok(())
    }

    /// Parses a number or duration with an optional sign.
    pub(super) fn parse_signed_number(&mut self, context: &str) -> PromqlParseResult<f64> {
        let negative = self.peek().is_operator("-");
        if negative || self.peek().is_operator("+") {
            self.take();
        }
        match self.peek().kind {
            PromqlTokenKind::Number | PromqlTokenKind::Duration => {
                let token = self.take();
                let value = parse_number(&token.text)
                    .or_else(|| crate::lexer::parse_duration_seconds(&token.text))
                    .unwrap_or(f64::NAN);
                Ok(if negative { -value } else { value })
            }
            _ => self.unexpected(context, "number"),
        }
    }

    /// Parses `(a, b, "c.d")`.
    pub(super) fn parse_label_list(&mut self) -> PromqlParseResult<Vec<String>> {
        const CONTEXT: &str = "grouping opts";
        self.expect(PromqlTokenKind::LeftParen, CONTEXT, "\"(\"")?;
        let mut labels = Vec::new();
        while !self.eat(PromqlTokenKind::RightParen) {
            match self.peek().kind {
                PromqlTokenKind::Identifier => labels.push(self.take().text),
                PromqlTokenKind::Number if self.peek().text.bytes().all(|b| b.is_ascii_alphabetic()) => {
                    labels.push(self.take().text)
                }
                PromqlTokenKind::String => {
                    let offset = self.peek().offset;
                    let name = self.parse_string()?;
                    match String::from_utf8(name) {
                        Ok(name) if !name.is_empty() => labels.push(name),
                        _ => return self.error(offset, "invalid label name for grouping"),
                    }
                }
                _ => return self.unexpected(CONTEXT, "label"),
            }
            if self.peek().kind != PromqlTokenKind::RightParen {
                self.expect(PromqlTokenKind::Comma, CONTEXT, "\",\" or \")\"")?;
            }
        }
        Ok(labels)
    }
}
