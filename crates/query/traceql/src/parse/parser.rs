//! The state of the parser, its limits, and the steps that all parts of the grammar use.

use super::lexer::{LexemeKind, TraceqlLexeme, tokenize};
use crate::error::TraceqlParseError;
use crate::field::SpanField;
use crate::operators::{ArithmeticOp, BindingStrength, RelationalOp, negate};
use crate::value::TraceqlValue;
use model::RegexBudget;

const MAX_QUERY_BYTES: usize = 128 << 10;
/// Bounds the recursion of the parser.
const MAX_NESTING: usize = 128;
/// The stages and operators outside of braces. It bounds the height of their syntax, and the passes over a trace.
const MAX_OPERATIONS: usize = 128;
const MAX_LIST_ITEMS: usize = 128;
/// How much of a token an error shows.
const MAX_QUOTED_CHARACTERS: usize = 40;

/// An error with its offset in bytes. Lenient parsing drops many of them, so lines are counted only at the end.
pub(super) struct SyntaxProblem {
    pub offset: usize,
    pub message: String,
}

pub(super) type SyntaxResult<T> = Result<T, SyntaxProblem>;

impl SyntaxProblem {
    pub fn at(offset: usize, message: impl Into<String>) -> SyntaxProblem {
        SyntaxProblem { offset, message: message.into() }
    }

    pub fn locate(self, text: &str) -> TraceqlParseError {
        let before = &text[..self.offset];
        let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
        TraceqlParseError { line: before.matches('\n').count() + 1, column, message: self.message }
    }
}

pub(super) struct TraceqlParser<'t> {
    tokens: Vec<TraceqlLexeme<'t>>,
    /// The next token. It never passes the end.
    pub position: usize,
    nesting: usize,
    pub operations: usize,
    pub regexes: RegexBudget,
    pub is_lenient: bool,
}

impl<'t> TraceqlParser<'t> {
    pub fn new(text: &'t str) -> SyntaxResult<TraceqlParser<'t>> {
        if text.len() > MAX_QUERY_BYTES {
            let message = format!("the query has {} bytes; the limit is {MAX_QUERY_BYTES}", text.len());
            return Err(SyntaxProblem::at(0, message));
        }
        let regexes = RegexBudget::default();
        Ok(TraceqlParser { tokens: tokenize(text), position: 0, nesting: 0, operations: 0, regexes, is_lenient: false })
    }

    pub fn peek(&self) -> &TraceqlLexeme<'t> {
        &self.tokens[self.position]
    }

    /// Returns the next token and all after it.
    pub fn remaining(&self) -> &[TraceqlLexeme<'t>] {
        &self.tokens[self.position..]
    }

    pub fn offset(&self) -> usize {
        self.peek().offset
    }

    pub fn advance(&mut self) {
        self.position = (self.position + 1).min(self.tokens.len() - 1);
    }

    pub fn skip_to_end(&mut self) {
        self.position = self.tokens.len() - 1;
    }

    /// Takes a symbol or word if it is next.
    pub fn eat(&mut self, text: &str) -> bool {
        let is_next = self.peek().text == text;
        if is_next {
            self.advance();
        }
        is_next
    }

    pub fn expect(&mut self, text: &str) -> SyntaxResult<()> {
        if self.eat(text) { Ok(()) } else { Err(self.expected(&format!("`{text}`"))) }
    }

    /// Takes the bracket that ends an expression. Lenient parsing does without it.
    pub fn close(&mut self, bracket: &str) -> SyntaxResult<()> {
        if self.eat(bracket) || self.is_lenient {
            return Ok(());
        }
        Err(self.expected(&format!("an operator or `{bracket}`")))
    }

    pub fn expect_end(&self) -> SyntaxResult<()> {
        if self.peek().kind == LexemeKind::End { Ok(()) } else { Err(self.expected("the end of the query")) }
    }

    /// Returns the error that the next token is not what the grammar needs.
    pub fn expected(&self, what: &str) -> SyntaxProblem {
        let token = self.peek();
        let shown: String = token.text.chars().take(MAX_QUOTED_CHARACTERS).collect();
        let message = match token.kind {
            LexemeKind::Invalid(problem) => format!("`{shown}`: {problem}"),
            LexemeKind::End => format!("expected {what}, found the end of the query"),
            _ => format!("expected {what}, found `{shown}`"),
        };
        SyntaxProblem::at(token.offset, message)
    }

    /// Every cycle in the grammar passes through here.
    pub fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> SyntaxResult<T>) -> SyntaxResult<T> {
        if self.nesting == MAX_NESTING {
            let message = format!("the query is nested too deeply; the limit is {MAX_NESTING} levels");
            return Err(SyntaxProblem::at(self.offset(), message));
        }
        self.nesting += 1;
        let result = read(self);
        self.nesting -= 1;
        result
    }

    /// Counts a stage, or an operator outside of braces.
    pub fn count_operation(&mut self) -> SyntaxResult<()> {
        self.operations += 1;
        if self.operations > MAX_OPERATIONS {
            let message =
                format!("the query has too many stages and operators outside of braces; the limit is {MAX_OPERATIONS}");
            return Err(SyntaxProblem::at(self.offset(), message));
        }
        Ok(())
    }

    /// Reads one or more items in parentheses.
    pub fn list<T>(&mut self, read_item: fn(&mut Self) -> SyntaxResult<T>) -> SyntaxResult<Vec<T>> {
        self.expect("(")?;
        self.rest_of_list(read_item)
    }

    /// Reads one or more items, and the parenthesis after them.
    pub fn rest_of_list<T>(&mut self, read_item: fn(&mut Self) -> SyntaxResult<T>) -> SyntaxResult<Vec<T>> {
        let mut items = vec![read_item(self)?];
        while self.eat(",") {
            if items.len() == MAX_LIST_ITEMS {
                let message = format!("the list is too long; the limit is {MAX_LIST_ITEMS} items");
                return Err(SyntaxProblem::at(self.offset(), message));
            }
            items.push(read_item(self)?);
        }
        if self.eat(")") { Ok(items) } else { Err(self.expected("`,` or `)`")) }
    }

    pub fn word(&mut self, what: &str) -> SyntaxResult<&'t str> {
        let &TraceqlLexeme { kind: LexemeKind::Word, text, .. } = self.peek() else { return Err(self.expected(what)) };
        self.advance();
        Ok(text)
    }

    pub fn field(&mut self) -> SyntaxResult<SpanField> {
        let LexemeKind::Field(field) = self.peek().kind.clone() else {
            return Err(self.expected("an attribute such as span.http.route, or an intrinsic such as duration"));
        };
        self.advance();
        Ok(field)
    }

    /// Reads a literal. A number can have a minus sign.
    pub fn signed_literal(&mut self, what: &str) -> SyntaxResult<TraceqlValue> {
        let is_negative = self.eat("-");
        let value = match &self.peek().kind {
            LexemeKind::Literal(value) if !is_negative => value.clone(),
            LexemeKind::Literal(value) if value.as_scalar().as_f64().is_some() => negate(value.as_scalar()).to_value(),
            _ => return Err(self.expected(if is_negative { "a number" } else { what })),
        };
        self.advance();
        Ok(value)
    }

    pub fn eat_relational_op(&mut self) -> Option<RelationalOp> {
        RelationalOp::ALL.into_iter().find(|op| self.eat(op.symbol()))
    }

    /// Takes an arithmetic operator that binds at least as tightly as `weakest`.
    pub fn eat_arithmetic_op(&mut self, weakest: BindingStrength) -> Option<ArithmeticOp> {
        ArithmeticOp::ALL.into_iter().find(|op| op.strength() >= weakest && self.eat(op.symbol()))
    }
}
