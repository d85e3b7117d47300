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
}

impl ParsedCombination<'_> {
    /// Returns `None` if the text has no operator or is no expression.
    pub fn parse(text: &str) -> Option<ParsedCombination<'_>> {
        let tokens = split_tokens(text)?;
        let mut parser =
            CombinationParser { text, tokens: &tokens, position: 0, comparisons: Vec::new(), ungrouped: Vec::new() };
        let expr = parser.parse_all()?;
        if parser.peek().is_some() || parser.comparisons.len() == tokens.len() {
            return None;
        }
        Some(ParsedCombination { expr, comparisons: parser.comparisons, ungrouped: parser.ungrouped })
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

struct CombinationParser<'p, 't> {
    text: &'t str,
    tokens: &'p [Range<usize>],
    position: usize,
    comparisons: Vec<&'t str>,
    ungrouped: Vec<Range<usize>>,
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
        let mut chains = Vec::new();
        loop {
            let start = self.tokens.get(self.position)?.start;
            let part = self.parse_any()?;
            if matches!(&part, BooleanExpr::Any(alternatives) if alternatives.len() > 1) {
                chains.push(start..self.tokens[self.position - 1].end);
            }
            parts.push(part);
            if matches!(self.peek(), None | Some(")")) {
                break;
            }
            self.eat("AND");
        }
        if parts.len() > 1 {
            self.ungrouped.extend(chains);
        }
        Some(BooleanExpr::All(parts))
    }

    fn parse_any(&mut self) -> Option<BooleanExpr> {
        let mut parts = vec![self.parse_operand()?];
        while self.eat("OR") {
            parts.push(self.parse_operand()?);
        }
        Some(BooleanExpr::Any(parts))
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
