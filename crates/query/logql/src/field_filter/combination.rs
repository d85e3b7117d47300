//! Comparisons that one condition of `where` combines, as in `NOT (status=200 OR status=304)`.
//!
//! `AND` and `OR` have no precedence: a text that mixes them needs parentheses.

use std::ops::Range;

/// Bounds the recursion.
const MAX_TOKENS: usize = 200;

#[derive(Debug, PartialEq)]
pub(super) enum BooleanExpr {
    /// A position in the list of comparisons.
    Comparison(usize),
    Not(Box<BooleanExpr>),
    All(Vec<BooleanExpr>),
    Any(Vec<BooleanExpr>),
}

impl BooleanExpr {
    pub fn holds(&self, comparison_holds: &dyn Fn(usize) -> bool) -> bool {
        match self {
            BooleanExpr::Comparison(position) => comparison_holds(*position),
            BooleanExpr::Not(inner) => !inner.holds(comparison_holds),
            BooleanExpr::All(parts) => parts.iter().all(|part| part.holds(comparison_holds)),
            BooleanExpr::Any(parts) => parts.iter().any(|part| part.holds(comparison_holds)),
        }
    }
}

#[derive(Debug, PartialEq)]
pub(super) struct ParsedCombination<'t> {
    pub expr: BooleanExpr,
    pub comparisons: Vec<&'t str>,
    /// The bytes of each chain of `OR` that is an operand of `AND` without parentheses.
    pub ungrouped: Vec<Range<usize>>,
    /// The bytes of the chains of `AND` beside them.
    pub ungrouped_conjunctions: Vec<Range<usize>>,
}

impl ParsedCombination<'_> {
    /// Returns `None` if the text has no operator or is no expression.
    pub fn parse(text: &str) -> Option<ParsedCombination<'_>> {
        let tokens = split_tokens(text)?;
        let mut parser = CombinationParser { text, tokens: &tokens, ..CombinationParser::default() };
        let expr = parser.parse_all()?;
        if parser.peek().is_some() || parser.comparisons.len() == tokens.len() {
            return None;
        }
        let CombinationParser { comparisons, ungrouped, ungrouped_conjunctions, .. } = parser;
        Some(ParsedCombination { expr, comparisons, ungrouped, ungrouped_conjunctions })
    }
}

fn split_tokens(text: &str) -> Option<Vec<Range<usize>>> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_ascii_start();
    while !rest.is_empty() {
        if tokens.len() == MAX_TOKENS {
            return None;
        }
        let start = text.len() - rest.len();
        let end = start + token_length(rest);
        tokens.push(start..end);
        rest = text[end..].trim_ascii_start();
    }
    Some(tokens)
}

/// A value keeps its quotes and its own parentheses.
fn token_length(text: &str) -> usize {
    if text.starts_with(['(', ')']) {
        return 1;
    }
    let mut is_quoted = false;
    let mut depth = 0;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'(' if matches!(&text[..at], "NOT" | "AND" | "OR") => return at,
            b'(' => depth += 1,
            b')' if depth == 0 => return at,
            b')' => depth -= 1,
            _ if byte.is_ascii_whitespace() => return at,
            _ => {}
        }
    }
    text.len()
}

#[derive(Default)]
struct CombinationParser<'p, 't> {
    text: &'t str,
    tokens: &'p [Range<usize>],
    position: usize,
    comparisons: Vec<&'t str>,
    ungrouped: Vec<Range<usize>>,
    ungrouped_conjunctions: Vec<Range<usize>>,
}

impl<'t> CombinationParser<'_, 't> {
    fn peek(&self) -> Option<&'t str> {
        self.text.get(self.tokens.get(self.position)?.clone())
    }

    fn eat(&mut self, token: &str) -> bool {
        let is_next = self.peek() == Some(token);
        self.position += usize::from(is_next);
        is_next
    }

    fn parse_all(&mut self) -> Option<BooleanExpr> {
        let mut parts = Vec::new();
        // The bytes of the operands of each part.
        let mut operands = Vec::new();
        loop {
            let (alternatives, bytes): (Vec<_>, Vec<_>) = self.parse_alternatives()?.into_iter().unzip();
            parts.push(BooleanExpr::Any(alternatives));
            operands.push(bytes);
            if matches!(self.peek(), None | Some(")")) {
                break;
            }
            self.eat("AND");
        }
        if operands.len() > 1 && operands.iter().any(|part| part.len() > 1) {
            self.note_ungrouped(&operands);
        }
        Some(BooleanExpr::All(parts))
    }

    /// No part is empty.
    fn note_ungrouped(&mut self, parts: &[Vec<Range<usize>>]) {
        let mut conjunction_start = None;
        for (index, part) in parts.iter().enumerate() {
            let [first, last] = [0, part.len() - 1].map(|at| &part[at]);
            if part.len() > 1 {
                self.ungrouped.push(first.start..last.end);
            }
            if part.len() > 1 || index + 1 == parts.len() {
                self.ungrouped_conjunctions.extend(conjunction_start.take().map(|start| start..first.end));
            }
            conjunction_start.get_or_insert(last.start);
        }
    }

    fn parse_alternatives(&mut self) -> Option<Vec<(BooleanExpr, Range<usize>)>> {
        let mut alternatives = Vec::new();
        loop {
            let start = self.tokens.get(self.position)?.start;
            let operand = self.parse_operand()?;
            alternatives.push((operand, start..self.tokens[self.position - 1].end));
            if !self.eat("OR") {
                return Some(alternatives);
            }
        }
    }

    fn parse_operand(&mut self) -> Option<BooleanExpr> {
        if self.eat("NOT") {
            return Some(BooleanExpr::Not(Box::new(self.parse_operand()?)));
        }
        if self.eat("(") {
            let inner = self.parse_all()?;
            return if self.eat(")") { Some(inner) } else { None };
        }

        let token = self.peek().filter(|token| !matches!(*token, ")" | "AND" | "OR"))?;
        self.position += 1;
        self.comparisons.push(token);
        Some(BooleanExpr::Comparison(self.comparisons.len() - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_texts_are_no_combinations() {
        let deep = format!("{}a=1{}", "(".repeat(100_000), ")".repeat(100_000));
        let texts = ["", "a=1", "a=1 b=2", "a=f(b=2)", "NOT", "a=1 OR", "(a=1", "a=1)", "()", "a=\"b OR c=1\"", &deep];
        for text in texts {
            assert_eq!(ParsedCombination::parse(text), None, "{text:.40}");
        }
    }
}
