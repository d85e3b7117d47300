//! The grammar of what stands between braces.

use super::lexer::LexemeKind;
use super::parser::{SyntaxProblem, SyntaxResult, TraceqlParser};
use super::types::{CheckedExpr, StaticType, TypedFieldExpr};
use crate::expr::FieldExpr;
use crate::filter::SpanFilter;
use crate::operators::BindingStrength;
use crate::value::TraceqlValue;
use model::MatchOp;

/// What can follow a condition in a query that is being typed. The empty text is the end of the query.
const CONDITION_ENDS: [&str; 6] = ["&&", "||", ")", "}", "|", ""];

fn located(offset: usize, checked: CheckedExpr) -> SyntaxResult<TypedFieldExpr> {
    checked.map_err(|message| SyntaxProblem::at(offset, message))
}

impl TraceqlParser<'_> {
    pub(super) fn span_filter(&mut self) -> SyntaxResult<SpanFilter> {
        self.expect("{")?;
        if self.eat("}") {
            return Ok(SpanFilter::new(FieldExpr::TRUE));
        }
        let offset = self.offset();
        let expr = self.field_expr()?;
        self.close("}")?;
        Ok(SpanFilter::new(self.require_boolean(expr, "{ }", offset)?.expr))
    }

    /// `&&` and `||` bind alike, from the left.
    pub(super) fn field_expr(&mut self) -> SyntaxResult<TypedFieldExpr> {
        let mut left = self.condition()?;
        loop {
            let offset = self.offset();
            let Some(symbol) = ["&&", "||"].into_iter().find(|symbol| self.eat(symbol)) else { return Ok(left) };
            let right = self.condition()?;
            let right = self.require_boolean(right, symbol, offset)?;
            left = located(offset, self.require_boolean(left, symbol, offset)?.join(symbol == "&&", right))?;
        }
    }

    fn require_boolean(&self, expr: TypedFieldExpr, user: &str, offset: usize) -> SyntaxResult<TypedFieldExpr> {
        match expr.require(StaticType::Bool, user) {
            Ok(()) => Ok(expr),
            Err(_) if self.is_lenient => Ok(TypedFieldExpr::literal(TraceqlValue::Bool(true))),
            Err(message) => Err(SyntaxProblem::at(offset, message)),
        }
    }

    /// Reads an operand of `&&` or `||`.
    fn condition(&mut self) -> SyntaxResult<TypedFieldExpr> {
        let start = self.position;
        let result = self.comparison();
        if !self.is_lenient || result.is_ok() && CONDITION_ENDS.contains(&self.peek().text) {
            return result;
        }
        self.position = start;
        Ok(self.skip_condition())
    }

    /// Skips a condition that cannot be read. It counts as true, and any `!` in front of it applies to that.
    fn skip_condition(&mut self) -> TypedFieldExpr {
        let mut value = true;
        while self.eat("!") {
            value = !value;
        }
        let mut open_parentheses = 0;
        loop {
            match self.peek().text {
                "(" => open_parentheses += 1,
                ")" if open_parentheses > 0 => open_parentheses -= 1,
                "&&" | "||" if open_parentheses > 0 => {}
                text if CONDITION_ENDS.contains(&text) => return TypedFieldExpr::literal(TraceqlValue::Bool(value)),
                _ => {}
            }
            self.advance();
        }
    }

    fn comparison(&mut self) -> SyntaxResult<TypedFieldExpr> {
        let mut left = self.field_arithmetic(BindingStrength::Sum)?;
        loop {
            let offset = self.offset();
            let checked = if let Some(op) = self.eat_relational_op() {
                left.compare(op, self.field_arithmetic(BindingStrength::Sum)?)
            } else if let Some(op) = [MatchOp::Regex, MatchOp::NotRegex].into_iter().find(|op| self.eat(op.symbol())) {
                let pattern = self.field_arithmetic(BindingStrength::Sum)?;
                left.match_regex(op, pattern, &mut self.regexes)
            } else {
                return Ok(left);
            };
            left = located(offset, checked)?;
        }
    }

    fn field_arithmetic(&mut self, weakest: BindingStrength) -> SyntaxResult<TypedFieldExpr> {
        self.nested(|parser| {
            let mut left = parser.field_operand()?;
            loop {
                let offset = parser.offset();
                let Some(op) = parser.eat_arithmetic_op(weakest) else { return Ok(left) };
                left = located(offset, left.calculate(op, parser.field_arithmetic(op.right_strength())?))?;
            }
        })
    }

    fn field_operand(&mut self) -> SyntaxResult<TypedFieldExpr> {
        let offset = self.offset();
        if self.eat("!") {
            return located(offset, self.field_arithmetic(BindingStrength::Not)?.inverted());
        }
        if self.eat("-") {
            return located(offset, self.field_arithmetic(BindingStrength::Sign)?.negated());
        }
        if self.eat("(") {
            let inner = self.field_expr()?;
            return self.close(")").map(|()| inner);
        }
        let operand = match &self.peek().kind {
            LexemeKind::Field(field) => TypedFieldExpr::field(field.clone()),
            LexemeKind::Literal(value) => TypedFieldExpr::literal(value.clone()),
            LexemeKind::Word => {
                let mut problem = self.expected("an attribute, an intrinsic or a value");
                problem
                    .message
                    .push_str("; an attribute starts with `.`, `span.` or `resource.`, and a string has quotes");
                return Err(problem);
            }
            _ => return Err(self.expected("an attribute, an intrinsic or a value")),
        };
        self.advance();
        Ok(operand)
    }
}
