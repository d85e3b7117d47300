//! Two forms that a reader can take in two ways, and that the parser therefore refuses:
//!
//! - `| where "a=1 AND b=1 OR c=1"`, which was stored with the meaning `a=1 AND (b=1 OR c=1)`;
//! - `| classify != "x"`, which was stored as a filter on a label named `classify`.
//!
//! Queries that a release up to 0.4.0 has stored can have them, so their readers add the parentheses.

use crate::ast::LogqlExpr;
use crate::error::LogqlParseError;
use crate::field_filter::group_alternatives;
use crate::lexer::LogqlToken::{Function, Ident, Invalid, Keyword, Str, Sym};
use crate::lexer::{LogqlToken, PositionedToken, tokenize};
use crate::parse::{MAX_QUERY_BYTES, parse};
use go_template::quote::quote;
use std::borrow::Cow;
use std::ops::Range;

/// Each can cost a scan of the rest of the text.
const MAX_SKIPPED_TOKENS: usize = 100;

/// Parses a query that was accepted earlier, or that another member has written.
pub fn parse_stored(text: &str) -> Result<LogqlExpr, LogqlParseError> {
    parse(&disambiguate(text))
}

/// Adds the parentheses with which a stored query keeps its meaning. It may have the variables of a dashboard.
pub fn disambiguate(text: &str) -> Cow<'_, str> {
    let edits = find_edits(text);
    if edits.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut edited = text.to_owned();
    for (bytes, replacement) in edits.into_iter().rev() {
        edited.replace_range(bytes, &replacement);
    }
    Cow::Owned(edited)
}

/// Refuses the ambiguous forms in a query that is saved without being parsed.
pub fn check_unambiguous(text: &str) -> Result<(), LogqlParseError> {
    let Some((bytes, replacement)) = find_edits(text).into_iter().next() else { return Ok(()) };
    let written = &text[bytes];
    Err(LogqlParseError::without_position(format!("{written} is ambiguous; add parentheses, as in {replacement}")))
}

/// Returns how many tokens at the start are a comparison of `classify` that is also that stage and a line filter.
pub(crate) fn match_classify_filter(tokens: &[PositionedToken]) -> Option<usize> {
    let start = Vec::from_iter(tokens.iter().take(6).map(|one| &one.token));
    let [name, Sym("!=" | "!~"), value @ ..] = &start[..] else { return None };
    match value {
        _ if !is_name(name, "classify") => None,
        [Str(_), ..] => Some(3),
        [Function("ip"), Sym("("), Str(_), Sym(")")] => Some(6),
        _ => None,
    }
}

fn is_name(token: &LogqlToken, name: &str) -> bool {
    matches!(token, Ident(word) if word.eq_ignore_ascii_case(name))
}

/// Returns places in the text, in order, and what to put there.
fn find_edits(text: &str) -> Vec<(Range<usize>, String)> {
    let tokens = if text.len() <= MAX_QUERY_BYTES { tokenize_around_variables(text) } else { Vec::new() };
    let mut edits = Vec::new();
    for (at, _) in tokens.iter().enumerate().filter(|(_, one)| one.token == Sym("|")) {
        let stage = &tokens[at + 1..];
        if let Some(length) = match_classify_filter(stage) {
            let bytes = stage[0].bytes.start..stage[length - 1].bytes.end;
            edits.push((bytes.clone(), format!("({})", &text[bytes])));
        }
        if !stage.first().is_some_and(|first| is_name(&first.token, "where")) {
            continue;
        }
        for one in stage[1..].iter().take_while(|one| matches!(one.token, Str(_) | Sym("-") | Keyword("or"))) {
            if let Str(condition) = &one.token
                && let Some(grouped) = group_alternatives(condition)
            {
                edits.push((one.bytes.clone(), quote(&grouped)));
            }
        }
    }
    edits
}

/// Goes on after an invalid token, such as the `$` of a variable. Only the tokens' `bytes` are valid positions.
fn tokenize_around_variables(text: &str) -> Vec<PositionedToken> {
    let mut tokens = Vec::new();
    let mut start = 0;
    for _ in 0..MAX_SKIPPED_TOKENS {
        for mut one in tokenize(&text[start..]) {
            one.bytes = start + one.bytes.start..start + one.bytes.end;
            tokens.push(one);
        }
        let Some(PositionedToken { token: Invalid(_), bytes, .. }) = tokens.last() else { break };
        let Some(first) = text[bytes.start..].chars().next() else { break };
        start = bytes.end.max(bytes.start + first.len_utf8());
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_shows_both_meanings() {
        for (text, usual, other) in [
            ("x=5 AND y=6 OR z=7", "(x=5 AND y=6) OR z=7", "x=5 AND (y=6 OR z=7)"),
            ("a=1 OR b=1 AND c=1 d=1", "a=1 OR (b=1 AND c=1 d=1)", "(a=1 OR b=1) AND c=1 d=1"),
            ("a=1 AND b=1 OR c=1 AND d=1", "(a=1 AND b=1) OR (c=1 AND d=1)", "a=1 AND (b=1 OR c=1) AND d=1"),
        ] {
            let error = parse(&format!(r#"{{job="a"}} | where "{text}""#)).expect_err(text);
            assert!(error.text.contains(&format!(r#""{usual}" or "{other}""#)), "{}", error.text);
        }
    }

    #[test]
    fn ambiguous_stages_are_refused_unless_they_were_stored() {
        for (stages, meaning) in [
            (r#"| where "a=1 AND b=1 OR c=1""#, r#"| where "a=1 AND (b=1 OR c=1)""#),
            (r#"| where "a=1 OR b=1 c=1 OR d=1""#, r#"| where "(a=1 OR b=1) (c=1 OR d=1)""#),
            (
                r#"| where -"x" or `NOT(a="1 2" AND NOT b=1 OR (c=1 OR d=1 AND e=1))`"#,
                r#"| where -"x" or "NOT(a=\"1 2\" AND (NOT b=1 OR ((c=1 OR d=1) AND e=1)))""#,
            ),
            (r#"| classify != "x" or a="b""#, r#"| (classify != "x") or a="b""#),
            (
                r#"| json |CLASSIFY!~`é` | classify != ip("::1")"#,
                r#"| json |(CLASSIFY!~`é`) | (classify != ip("::1"))"#,
            ),
        ] {
            let query = format!(r#"{{a="b"}} {stages}"#);
            assert!(parse(&query).is_err_and(|error| error.text.contains("ambiguous")), "{query}");
            assert!(check_unambiguous(&query).is_err(), "{query}");
            assert_eq!(disambiguate(&query), format!(r#"{{a="b"}} {meaning}"#));

            let stored = parse_stored(&query).expect(&query);
            assert_eq!(parse(&stored.to_string()), Ok(stored));

            let panel = |stages: &str| format!(r#"rate({{a="$a"}} $f [$__auto]) / rate({{$s}} {stages} [${{r}}])"#);
            assert_eq!(disambiguate(&panel(stages)), panel(meaning));
        }
    }

    #[test]
    fn other_stages_stay() {
        for stages in [
            r#"| where "(a=1 AND b=1) OR c=1" or "a=1 OR NOT b=1" or "a=1 AND b=1 c=1""#,
            r#"| where "this AND that OR more" |= "a=1 AND b=1 OR c=1""#,
            r#"|= `| classify != "x"` | classify = "x" | classify != 1 | classify |= "" != "x""#,
        ] {
            let query = format!(r#"{{a="b"}} {stages}"#);
            assert!(parse(&query).is_ok(), "{query}");
            assert_eq!(disambiguate(&query), query);
        }
    }
}
