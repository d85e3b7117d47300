//! Comparisons that one condition of `where` combines, as in `NOT (status=200 OR status=304)`.
//!
//! As in the search field, `OR` joins its neighbours, so it binds more tightly than `AND`.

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

    /// Returns the expression and its operands, or `None` if the text has no operator or is no expression.
    pub fn parse(text: &str) -> Option<(BooleanExpr, Vec<&str>)> {
        let tokens = split_tokens(text)?;
        let mut parser = CombinationParser { tokens: &tokens, comparisons: Vec::new() };
        let expr = parser.parse_all()?;
        if !parser.tokens.is_empty() || parser.comparisons.len() == tokens.len() {
            return None;
        }
        Some((expr, parser.comparisons))
    }
}

fn split_tokens(text: &str) -> Option<Vec<&str>> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_ascii_start();
    while !rest.is_empty() {
        if tokens.len() == MAX_TOKENS {
            return None;
        }
        let (token, after) = rest.split_at(token_length(rest));
        tokens.push(token);
        rest = after.trim_ascii_start();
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
    tokens: &'p [&'t str],
    comparisons: Vec<&'t str>,
}

impl CombinationParser<'_, '_> {
    fn eat(&mut self, token: &str) -> bool {
        let is_next = self.tokens.first() == Some(&token);
        if is_next {
            self.tokens = &self.tokens[1..];
        }
        is_next
    }

    fn parse_all(&mut self) -> Option<BooleanExpr> {
        let mut parts = vec![self.parse_any()?];
        while !matches!(self.tokens, [] | [")", ..]) {
            self.eat("AND");
            parts.push(self.parse_any()?);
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

        let (token, rest) = self.tokens.split_first()?;
        if matches!(*token, ")" | "AND" | "OR") {
            return None;
        }
        self.tokens = rest;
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
            assert_eq!(BooleanExpr::parse(text), None, "{text:.40}");
        }
    }
}
