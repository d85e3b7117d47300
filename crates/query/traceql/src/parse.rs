//! Reads queries by recursive descent, and checks their types on the way.

mod field_expr;
mod lexer;
mod literals;
mod metrics_expr;
mod parser;
mod stages;
mod types;

use crate::error::TraceqlParseError;
use crate::field::SpanField;
use crate::pipeline::SpansetPipeline;
use crate::query::{TraceqlBody, TraceqlQuery};
use crate::value::TraceqlValue;
use model::RegexBudget;
use parser::{SyntaxResult, TraceqlParser};

/// Parses a search or a metrics query.
pub fn parse(text: &str) -> Result<TraceqlQuery, TraceqlParseError> {
    parse_with_budget(text, &mut RegexBudget::default())
}

/// Like [`parse`], and charges the query's regular expressions to `regexes`.
pub fn parse_with_budget(text: &str, regexes: &mut RegexBudget) -> Result<TraceqlQuery, TraceqlParseError> {
    parse_whole(text, regexes, TraceqlParser::query)
}

/// Parses the name of one attribute or intrinsic.
pub fn parse_attribute_name(text: &str) -> Result<SpanField, TraceqlParseError> {
    parse_whole(text, &mut RegexBudget::default(), TraceqlParser::field)
}

/// Reads the spanset pipeline of a query that is still being typed, to suggest names and values.
///
/// A condition that is unfinished or wrong counts as true, and missing brackets are added. The pipeline ends before the
/// first stage that cannot be read, which includes metrics functions. If nothing is left, it matches every span.
pub fn parse_lenient(text: &str) -> SpansetPipeline {
    parse_lenient_with_budget(text, &mut RegexBudget::default())
}

/// Like [`parse_lenient`], and charges the query's regular expressions to `regexes`.
pub fn parse_lenient_with_budget(text: &str, regexes: &mut RegexBudget) -> SpansetPipeline {
    let stages = run_parser(text, regexes, |parser| {
        parser.is_lenient = true;
        parser.stages()
    });
    stages.map(SpansetPipeline::new).unwrap_or_default()
}

fn parse_whole<'t, T>(
    text: &'t str,
    regexes: &mut RegexBudget,
    read: fn(&mut TraceqlParser<'t>) -> SyntaxResult<T>,
) -> Result<T, TraceqlParseError> {
    let parsed = run_parser(text, regexes, |parser| {
        let value = read(parser)?;
        parser.expect_end().map(|()| value)
    });
    parsed.map_err(|error| error.locate(text))
}

fn run_parser<'t, T>(
    text: &'t str,
    regexes: &mut RegexBudget,
    read: impl FnOnce(&mut TraceqlParser<'t>) -> SyntaxResult<T>,
) -> SyntaxResult<T> {
    let mut parser = TraceqlParser::new(text)?;
    parser.regexes = std::mem::take(regexes);
    let parsed = read(&mut parser);
    *regexes = parser.regexes;
    parsed
}

impl TraceqlParser<'_> {
    fn query(&mut self) -> SyntaxResult<TraceqlQuery> {
        let body = if self.has_metrics_function() {
            TraceqlBody::Metrics(self.metrics_query()?)
        } else {
            TraceqlBody::Search(SpansetPipeline::new(self.stages()?))
        };
        let hints = if self.eat("with") { self.list(TraceqlParser::hint)? } else { Vec::new() };
        Ok(TraceqlQuery { body, hints })
    }

    fn hint(&mut self) -> SyntaxResult<(String, TraceqlValue)> {
        let name = self.word("the name of a hint")?;
        self.expect("=")?;
        Ok((name.to_owned(), self.signed_literal("a value")?))
    }
}
