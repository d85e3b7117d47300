//! Recursive descent parser for LogQL, with Loki's error messages.

mod filter;
mod metric;
mod stages;

use crate::ast::{LogExpr, LogqlExpr, MetricExpr, selects_streams};
use crate::error::LogqlParseError;
use crate::lexer::{self, LogqlToken, PositionedToken};
use crate::outline::{OutlineBuilder, QueryOutline};
use model::{GoRegexError, MatchOp, Matcher, RegexBudget};

/// Maximum length of a query in bytes.
pub const MAX_QUERY_BYTES: usize = 128 * 1024;

/// Maximum nesting depth of parentheses, functions and filters.
const MAX_DEPTH: usize = 200;

/// Maximum number of operators. A chain of operators is a deep tree.
const MAX_OPERATORS: usize = 2_000;

/// Parses a query.
///
/// # Errors
/// Messages are Loki's where they are known, because clients show and match them.
pub fn parse(text: &str) -> Result<LogqlExpr, LogqlParseError> {
    parse_with_budget(text, &mut RegexBudget::default())
}

/// Like [`parse`], for one of several queries whose regular expressions have a common limit.
pub fn parse_with_budget(text: &str, regexes: &mut RegexBudget) -> Result<LogqlExpr, LogqlParseError> {
    let tokens = tokenize_query(text)?;
    LogqlParser::new(&tokens, regexes).whole_query()
}

/// Parses a query and returns its parts as they were written.
///
/// # Errors
/// The same as those of [`parse`].
pub fn parse_outline(text: &str, regexes: &mut RegexBudget) -> Result<QueryOutline, LogqlParseError> {
    let tokens = tokenize_query(text)?;
    let mut parser = LogqlParser::new(&tokens, regexes);
    parser.outline = Some(OutlineBuilder { query: text, log_queries: Vec::new() });

    let is_metric = parser.whole_query()?.is_metric();
    let log_queries = parser.outline.map(|outline| outline.log_queries).unwrap_or_default();
    Ok(QueryOutline { is_metric, log_queries })
}

fn tokenize_query(text: &str) -> LogqlParseResult<Vec<PositionedToken>> {
    if text.len() > MAX_QUERY_BYTES {
        return Err(LogqlParseError::without_position(format!(
            "input size too long ({} > {MAX_QUERY_BYTES})",
            text.len()
        )));
    }
    Ok(lexer::tokenize(text))
}

/// Whether some query begins with `tokens`. The last must be `End`, and have a position of its own.
pub(crate) fn is_query_start(tokens: &[PositionedToken], regexes: &mut RegexBudget) -> bool {
    let mut parser = LogqlParser::new(tokens, regexes);
    match parser.expr(0) {
        Ok(_) => parser.peek() == &LogqlToken::End,
        Err(error) => error.position == tokens.last().map(|end| (end.line, end.column)),
    }
}

pub(crate) struct LogqlParser<'t> {
    tokens: &'t [PositionedToken],
    position: usize,
    depth: usize,
    operators: usize,
    regexes: &'t mut RegexBudget,
    outline: Option<OutlineBuilder<'t>>,
}

pub(crate) type LogqlParseResult<T> = Result<T, LogqlParseError>;

impl<'t> LogqlParser<'t> {
    fn new(tokens: &'t [PositionedToken], regexes: &'t mut RegexBudget) -> LogqlParser<'t> {
        LogqlParser { tokens, position: 0, depth: 0, operators: 0, regexes, outline: None }
    }

    fn whole_query(&mut self) -> LogqlParseResult<LogqlExpr> {
        let expr = self.expr(0)?;
        if self.peek() != &LogqlToken::End {
            return Err(self.unexpected(&[]));
        }
        check_selectors(&expr)?;
        Ok(expr)
    }

    fn current_token(&self) -> &'t PositionedToken {
        // The lexer ends every list with `End` or `Invalid`, and the parser never steps over them.
        &self.tokens[self.position.min(self.tokens.len() - 1)]
    }

    fn peek(&self) -> &'t LogqlToken {
        &self.current_token().token
    }

    fn peek_second(&self) -> &'t LogqlToken {
        &self.tokens[(self.position + 1).min(self.tokens.len() - 1)].token
    }

    fn next(&mut self) -> &'t LogqlToken {
        let tok = self.peek();
        self.position = (self.position + 1).min(self.tokens.len() - 1);
        tok
    }

    /// Consumes a symbol or keyword if it comes next.
    fn eat(&mut self, text: &str) -> bool {
        let found = self.is_next(text);
        if found {
            self.next();
        }
        found
    }

    fn is_next(&self, text: &str) -> bool {
        matches!(self.peek(), LogqlToken::Sym(t) | LogqlToken::Keyword(t) if *t == text)
    }

    fn expect(&mut self, text: &'static str, expecting: &[&str]) -> LogqlParseResult<()> {
        if self.eat(text) { Ok(()) } else { Err(self.unexpected(expecting)) }
    }

    fn string(&mut self) -> LogqlParseResult<String> {
        match self.peek() {
            LogqlToken::Str(text) => {
                self.next();
                Ok(text.clone())
            }
            _ => Err(self.unexpected(&["STRING"])),
        }
    }

    fn ident(&mut self, expecting: &[&str]) -> LogqlParseResult<String> {
        match self.peek() {
            LogqlToken::Ident(name) => {
                self.next();
                Ok(name.clone())
            }
            _ => Err(self.unexpected(expecting)),
        }
    }

    /// Returns the error for the next token. As in Loki's messages, more than four alternatives are not listed.
    fn unexpected(&self, expecting: &[&str]) -> LogqlParseError {
        let token = self.current_token();
        if let LogqlToken::Invalid(text) = &token.token {
            return LogqlParseError::at_position(token.line, token.column, text.clone());
        }
        let mut text = format!("syntax error: unexpected {}", token.token.name());
        if !expecting.is_empty() && expecting.len() <= 4 {
            text.push_str(", expecting ");
            text.push_str(&expecting.join(" or "));
        }
        LogqlParseError::at_position(token.line, token.column, text)
    }

    fn enter_level(&mut self) -> LogqlParseResult<()> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(LogqlParseError::without_position(format!("the query nests deeper than {MAX_DEPTH}")));
        }
        Ok(())
    }

    fn count_operator(&mut self) -> LogqlParseResult<()> {
        self.operators += 1;
        if self.operators > MAX_OPERATORS {
            return Err(LogqlParseError::without_position(format!(
                "the query has more than {MAX_OPERATORS} operators"
            )));
        }
        Ok(())
    }

    /// `{name="value", …}`
    fn selector(&mut self) -> LogqlParseResult<Vec<Matcher>> {
        self.expect("{", &[])?;
        if let Some(outline) = &mut self.outline {
            outline.begin_log_query();
        }

        let mut matchers = Vec::new();
        if self.eat("}") {
            return Ok(matchers);
        }
        loop {
            let name = self.ident(if matchers.is_empty() { &["IDENTIFIER", "}"] } else { &["IDENTIFIER"] })?;
            let op = self.match_op(&["=", "=~", "!~", "!="])?;
            let literal = self.current_token();
            let value = self.string()?;
            let matcher = self.build_matcher(name, op, value)?;
            if let Some(outline) = &mut self.outline {
                outline.add_matcher(&matcher, literal);
            }
            matchers.push(matcher);

            if self.eat("}") {
                return Ok(matchers);
            }
            self.expect(",", &["}", ","])?;
        }
    }

    fn match_op(&mut self, expecting: &[&str]) -> LogqlParseResult<MatchOp> {
        let op = match self.peek() {
            LogqlToken::Sym("=") => MatchOp::Equal,
            LogqlToken::Sym("!=") => MatchOp::NotEqual,
            LogqlToken::Sym("=~") => MatchOp::Regex,
            LogqlToken::Sym("!~") => MatchOp::NotRegex,
            _ => return Err(self.unexpected(expecting)),
        };
        self.next();
        Ok(op)
    }

    fn build_matcher(&mut self, name: String, op: MatchOp, value: String) -> LogqlParseResult<Matcher> {
        Matcher::with_budget(name, op, value.clone(), self.regexes).map_err(|error| {
            // Loki's message for a syntax error shows the expression with its anchors.
            let anchored = match error.why {
                GoRegexError::Syntax(_) => self.regexes.compile(&format!("^(?:{value})$")).err(),
                GoRegexError::TooLarge { .. } => None,
            };
            LogqlParseError::without_position(anchored.unwrap_or(error.why).to_string())
        })
    }
}

/// Fails if a selector could match every stream. It must have a matcher that requires a label.
fn check_selectors(expr: &LogqlExpr) -> LogqlParseResult<()> {
    match expr {
        LogqlExpr::Log(log) => check_selector(log),
        LogqlExpr::Metric(metric) => check_metric(metric),
    }
}

fn check_metric(metric: &MetricExpr) -> LogqlParseResult<()> {
    match metric {
        MetricExpr::Literal(_) | MetricExpr::Vector(_) => Ok(()),
        MetricExpr::Range(range) => check_selector(&range.log),
        MetricExpr::Aggregation(aggregation) => check_metric(&aggregation.inner),
        MetricExpr::Binary(binary) => check_metric(&binary.left).and_then(|()| check_metric(&binary.right)),
        MetricExpr::LabelReplace(replace) => check_metric(&replace.inner),
    }
}

fn check_selector(log: &LogExpr) -> LogqlParseResult<()> {
    if log.matchers.iter().any(selects_streams) {
        return Ok(());
    }
    Err(LogqlParseError::without_position(
        "queries require at least one regexp or equality matcher that does not have an empty-compatible value. \
         For instance, app=~\".*\" does not meet this requirement, but app=~\".+\" will",
    ))
}
