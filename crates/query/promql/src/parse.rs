//! The parser: recursive descent, with precedence climbing for binary operators.

mod aggregate;
mod binary;
mod check;
mod duration;
mod selector;

use crate::{
    ast::{ExprKind, PromqlExpr, QueryPosition},
    error::ParseError,
    lexer::{LineStarts, PromqlToken, PromqlTokenKind, parse_number, tokenize, unquote},
    signature::FunctionSignature,
};
use eval::aggregate::AggregateOperator;
use eval::binary::POWER_PRECEDENCE;
use model::{Matcher, RegexBudget};

/// The maximum depth of a tree. A chain of n operators has depth n. Together with [`MAX_NESTING`] it bounds the stack
/// that parsing and evaluation need: both stay below 2 MiB, the default of threads, even without optimisation.
pub const MAX_DEPTH: u32 = 200;

/// The maximum nesting of parentheses, brackets and signs in the text.
pub const MAX_NESTING: u32 = 64;

/// The maximum length of a query in bytes.
pub const MAX_QUERY_BYTES: usize = 1 << 20;

/// Parses a query and checks its types.
pub fn parse(text: &str) -> Result<PromqlExpr, ParseError> {
    parse_with_budget(text, &mut RegexBudget::default())
}

/// Like [`parse`], for one of several queries whose regular expressions have a common limit.
pub fn parse_with_budget(text: &str, regexes: &mut RegexBudget) -> Result<PromqlExpr, ParseError> {
    if text.len() > MAX_QUERY_BYTES {
        let text = format!("the query has {} bytes; the limit is {MAX_QUERY_BYTES}", text.len());
        return Err(ParseError { position: QueryPosition { offset: 0, line: 1, column: 1 }, text });
    }
    let mut parser = PromqlParser { lines: LineStarts::new(text), tokens: tokenize(text)?, at: 0, depth: 0, regexes };
    if parser.peek().kind == PromqlTokenKind::End {
        return parser.error(text.len(), "no expression found in input");
    }
    let expr = parser.parse_expr()?;
    parser.expect(PromqlTokenKind::End, "", "")?;
    check::check_types(&expr)?;
    Ok(expr)
}

/// Parses a series selector, as in the `match[]` parameter of metadata requests, and returns its matchers.
pub fn parse_selector(text: &str) -> Result<Vec<Matcher>, ParseError> {
    parse_selector_with_budget(text, &mut RegexBudget::default())
}

/// Like [`parse_selector`], for one of several selectors whose regular expressions have a common limit.
pub fn parse_selector_with_budget(text: &str, regexes: &mut RegexBudget) -> Result<Vec<Matcher>, ParseError> {
    let expr = parse_with_budget(text, regexes)?;
    match expr.kind {
        ExprKind::Selector(selector) if selector.time_shift == Default::default() => Ok(selector.matchers),
        _ => Err(ParseError { position: expr.position, text: "expected a series selector".into() }),
    }
}

struct PromqlParser<'a> {
    lines: LineStarts,
    tokens: Vec<PromqlToken>,
    at: usize,
    depth: u32,
    regexes: &'a mut RegexBudget,
}

type PromqlParseResult<T> = Result<T, ParseError>;

impl PromqlParser<'_> {
    fn peek(&self) -> &PromqlToken {
        self.peek_at(0)
    }

    /// Returns the token `n` positions ahead, or the end token if there are fewer.
    fn peek_at(&self, n: usize) -> &PromqlToken {
        &self.tokens[(self.at + n).min(self.tokens.len() - 1)]
    }

    fn take(&mut self) -> PromqlToken {
        let token = self.peek().clone();
        self.at += 1;
        token
    }

    fn eat(&mut self, kind: PromqlTokenKind) -> bool {
        let found = self.peek().kind == kind;
        self.at += usize::from(found);
        found
    }

    fn eat_word(&mut self, word: &str) -> bool {
        let found = self.peek().is_word(word);
        self.at += usize::from(found);
        found
    }

    fn next_position(&self) -> QueryPosition {
        self.lines.position_at(self.peek().offset)
    }

    fn error<T>(&self, offset: usize, text: impl Into<String>) -> PromqlParseResult<T> {
        Err(ParseError { position: self.lines.position_at(offset), text: text.into() })
    }

    /// Returns an error about the next token.
    fn unexpected<T>(&self, context: &str, expected: &str) -> PromqlParseResult<T> {
        let mut text = format!("unexpected {}", self.peek().describe());
        if !context.is_empty() {
            text += &format!(" in {context}");
        }
        if !expected.is_empty() {
            text += &format!(", expected {expected}");
        }
        self.error(self.peek().offset, text)
    }

    fn expect(&mut self, kind: PromqlTokenKind, context: &str, expected: &str) -> PromqlParseResult<PromqlToken> {
        if self.peek().kind == kind { Ok(self.take()) } else { self.unexpected(context, expected) }
    }

    /// Creates an expression and checks its depth.
    fn make_expr(&self, kind: ExprKind, position: QueryPosition) -> PromqlParseResult<PromqlExpr> {
        let mut expr = PromqlExpr { kind, position, depth: 1 };
        expr.depth += expr.children().iter().map(|child| child.depth).max().unwrap_or(0);
        if expr.depth > MAX_DEPTH {
            return self.error(position.offset, format!("the expression nests more than {MAX_DEPTH} levels deep"));
        }
        Ok(expr)
    }

    /// Runs a parser function one level deeper. This limits the recursion before there is a tree with a depth.
    fn parse_nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> PromqlParseResult<T>) -> PromqlParseResult<T> {
        self.depth += 1;
        if self.depth > MAX_NESTING {
            return self.error(self.peek().offset, format!("the expression nests more than {MAX_NESTING} levels deep"));
        }
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    fn parse_expr(&mut self) -> PromqlParseResult<PromqlExpr> {
        self.parse_nested(|p| p.parse_binary(0))
    }

    /// Parses an operand with its sign and modifiers.
    fn parse_operand(&mut self) -> PromqlParseResult<PromqlExpr> {
        let at = self.next_position();
        for (symbol, negate) in [("-", true), ("+", false)] {
            if !self.peek().is_operator(symbol) {
                continue;
            }
            self.take();
            // A sign binds weaker than `^` and stronger than `*`.
            let inner = self.parse_nested(|p| p.parse_binary(POWER_PRECEDENCE))?;
            let kind = match inner.kind {
                ExprKind::Number(value) if negate => ExprKind::Number(-value),
                ExprKind::Number(value) => ExprKind::Number(value),
                _ if negate => ExprKind::Negate(Box::new(inner)),
                _ => ExprKind::Plus(Box::new(inner)),
            };
            return self.make_expr(kind, at);
        }
        let primary = self.parse_primary()?;
        self.parse_modifiers(primary)
    }

    fn parse_primary(&mut self) -> PromqlParseResult<PromqlExpr> {
        let at = self.next_position();
        let token = self.peek().clone();
        match token.kind {
            PromqlTokenKind::LeftParen => {
                self.take();
                let inner = self.parse_expr()?;
                self.expect(PromqlTokenKind::RightParen, "", "")?;
                self.make_expr(ExprKind::Paren(Box::new(inner)), at)
            }
            PromqlTokenKind::Number | PromqlTokenKind::Duration => {
                self.take();
                let value = parse_number(&token.text).or_else(|| crate::lexer::parse_duration_seconds(&token.text));
                self.make_expr(ExprKind::Number(value.unwrap_or(f64::NAN)), at)
            }
            PromqlTokenKind::String => {
                let text = self.parse_string()?;
                self.make_expr(ExprKind::String(text), at)
            }
            PromqlTokenKind::Identifier => self.parse_named(token, at),
            PromqlTokenKind::MetricIdentifier if token.text.len() > 1 => self.parse_selector(),
            PromqlTokenKind::LeftBrace => self.parse_selector(),
            _ => self.unexpected("", ""),
        }
    }

    fn parse_named(&mut self, token: PromqlToken, at: QueryPosition) -> PromqlParseResult<PromqlExpr> {
        let calls = self.peek_at(1).kind == PromqlTokenKind::LeftParen;
        if let Some(op) = AggregateOperator::from_name(&token.text.to_ascii_lowercase())
            && (calls || self.peek_at(1).is_word("by") || self.peek_at(1).is_word("without"))
        {
            return self.parse_aggregate(op, at);
        }
        if calls {
            return self.parse_call(&token.text, at);
        }
        if ["on", "ignoring", "bool", "group_left", "group_right"].iter().any(|word| token.is_word(word)) {
            return self.unexpected("", "");
        }
        self.parse_selector()
    }

    fn parse_call(&mut self, name: &str, at: QueryPosition) -> PromqlParseResult<PromqlExpr> {
        let Some(function) = FunctionSignature::by_name(name) else {
            return self.error(at.offset, format!("unknown function with name {name:?}"));
        };
        self.take();
        let args = self.parse_arguments()?;
        if let ("label_replace", Some(pattern)) = (name, args.last())
            && let ExprKind::String(bytes) = &pattern.without_parens().kind
            && let Err(error) = self.regexes.reserve(&String::from_utf8_lossy(bytes))
        {
            return self.error(pattern.position.offset, error.to_string());
        }
        self.make_expr(ExprKind::Call { function, args }, at)
    }

    /// Parses `(a, b)`.
    fn parse_arguments(&mut self) -> PromqlParseResult<Vec<PromqlExpr>> {
        self.expect(PromqlTokenKind::LeftParen, "", "")?;
        let mut args = Vec::new();
        if self.eat(PromqlTokenKind::RightParen) {
            return Ok(args);
        }
        loop {
            args.push(self.parse_expr()?);
            if self.eat(PromqlTokenKind::RightParen) {
                return Ok(args);
            }
            let comma = self.expect(PromqlTokenKind::Comma, "", "")?;
            if self.peek().kind == PromqlTokenKind::RightParen {
                return self.error(comma.offset, "trailing commas not allowed in function call args");
            }
        }
    }

    fn parse_string(&mut self) -> PromqlParseResult<Vec<u8>> {
        let token = self.take();
        let invalid = || self.error(token.offset, format!("error unquoting string {:?}: invalid syntax", token.text));
        unquote(&token.text).map_or_else(invalid, Ok)
    }
}
