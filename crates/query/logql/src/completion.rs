//! What can follow the start of a query. Each token is tried with the parser itself, so the two cannot disagree.

use crate::lexer::{KEYWORDS, LogqlToken, PositionedToken, SYMBOLS, function_names, tokenize};
use crate::parse::is_query_start;
use model::RegexBudget;
use serde::Serialize;

/// Longer queries get no completion, because they are parsed once for each candidate.
const MAX_COMPLETED_BYTES: usize = 4096;

#[derive(Debug, Default, Serialize)]
pub struct LogqlCompletion {
    /// The end of the query that a choice replaces.
    pub partial: String,
    pub keywords: Vec<&'static str>,
    pub expects: Option<ExpectedData>,
    /// The label or field whose value is expected.
    pub name: Option<String>,
    /// The complete matchers of the last selector.
    pub selector: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ExpectedData {
    LabelName,
    LabelValue,
    FieldName,
    FieldValue,
}

/// Completes the text before the cursor.
pub fn complete(text: &str) -> LogqlCompletion {
    use LogqlToken::{End, Ident, Sym};
    if text.len() > MAX_COMPLETED_BYTES {
        return LogqlCompletion::default();
    }
    let quote = find_open_quote(text);
    let before = quote.map_or(text.trim_end_matches(|c: char| c.is_alphanumeric() || c == '_'), |quote| &text[..quote]);
    let partial = &text[before.len() + usize::from(quote.is_some())..];
    let tokens: Vec<LogqlToken> =
        tokenize(before).into_iter().map(|token| token.token).filter(|token| *token != End).collect();
    let selector = tokens.iter().rposition(|token| *token == Sym("{")).map_or(&[][..], |brace| &tokens[brace..]);
    let is_in_selector = !selector.is_empty() && !selector.contains(&Sym("}"));
    let mut completion =
        LogqlCompletion { partial: partial.to_owned(), selector: format_selector(selector), ..Default::default() };
    if quote.is_none() {
        let regexes = &mut RegexBudget::default();
        let matching =
            candidates().filter(|(text, token)| text.starts_with(partial) && can_follow(&tokens, token, regexes));
        completion.keywords = matching.map(|(text, _)| text).collect();
        let names = if is_in_selector { ExpectedData::LabelName } else { ExpectedData::FieldName };
        completion.expects = can_follow(&tokens, &Ident("name".into()), regexes).then_some(names);
    } else if let [.., Ident(name), Sym("=" | "!=" | "=~" | "!~")] = &*tokens {
        completion.name = Some(name.clone());
        completion.expects = Some(if is_in_selector { ExpectedData::LabelValue } else { ExpectedData::FieldValue });
    }
    completion
}

fn candidates() -> impl Iterator<Item = (&'static str, LogqlToken)> {
    let words = KEYWORDS.map(|word| (word, LogqlToken::Keyword(word))).into_iter();
    let functions = function_names().map(|name| (name, LogqlToken::Function(name)));
    let symbols = SYMBOLS.map(|symbol| (symbol, LogqlToken::Sym(symbol)));
    // These stages have no token of their own. They fit wherever another stage does.
    let own_stages = ["classify", "search", "where"].map(|name| (name, LogqlToken::Keyword("decolorize")));
    words.chain(own_stages).chain(functions).chain(symbols).chain([("[5m]", LogqlToken::Range(300_000_000_000))])
}

fn can_follow(tokens: &[LogqlToken], next: &LogqlToken, regexes: &mut RegexBudget) -> bool {
    let mut all: Vec<LogqlToken> = tokens.iter().chain([next, &LogqlToken::End]).cloned().collect();
    // The lexer takes a function for a name until it sees the call.
    if let [.., last, LogqlToken::Sym("(") | LogqlToken::Keyword("by" | "without"), _] = &mut *all
        && let Some(function) =
            function_names().find(|function| matches!(last, LogqlToken::Ident(name) if name == *function))
    {
        *last = LogqlToken::Function(function);
    }
    is_query_start(
        &all.into_iter()
            .zip(1..)
            .map(|(token, column)| PositionedToken { token, line: 1, column, bytes: 0..0 })
            .collect::<Vec<_>>(),
        regexes,
    )
}

/// Returns the position of the quote that begins a string without an end.
fn find_open_quote(text: &str) -> Option<usize> {
    let mut bytes = text.bytes().enumerate();
    let mut open = None;
    while let Some((at, byte)) = bytes.next() {
        match open {
            None if matches!(byte, b'"' | b'`') => open = Some((at, byte)),
            Some((_, b'"')) if byte == b'\\' => drop(bytes.next()),
            Some((_, quote)) if byte == quote => open = None,
            _ => {}
        }
    }
    open.map(|(at, _)| at)
}

/// Returns `None` unless the matchers at the start of `tokens` are a valid selector.
fn format_selector(tokens: &[LogqlToken]) -> Option<String> {
    use LogqlToken::{Ident, Str, Sym};
    let matchers = tokens.chunks(4).map_while(|matcher| match matcher {
        [Sym("{" | ","), Ident(name), Sym(operator), Str(value)] => Some(format!("{name}{operator}{value:?}")),
        _ => None,
    });
    Some(format!("{{{}}}", matchers.collect::<Vec<_>>().join(", "))).filter(|selector| crate::parse(selector).is_ok())
}

#[cfg(test)]
mod tests {
    use super::ExpectedData::*;
    use super::*;

    #[test]
    fn only_what_the_parser_accepts_is_offered() {
        for (text, keywords, expects) in [
            ("count", "count_over_time count", None),
            ("sum ", "by without (", None),
            ("sum by (", ")", Some(FieldName)),
            ("{ap", "", Some(LabelName)),
            ("{app ", "!= !~ =~ =", None),
            (r#"{app="a\"b"#, "", Some(LabelValue)),
            (r#"{app="a"} | l"#, "logfmt label_format line_format", Some(FieldName)),
            (r#"{app="a"} | cl"#, "classify", Some(FieldName)),
            (r#"{app="a"} | classify | se"#, "search", Some(FieldName)),
            (r#"{app="a"} | drop se"#, "", Some(FieldName)),
            (r#"{app="a"} | un"#, "unpack", Some(FieldName)),
            (r#"rate({app="a"} | un"#, "unpack unwrap", Some(FieldName)),
            (r#"{app="a"} | json | status=~`5"#, "", Some(FieldValue)),
            (r#"{app="a"} |= "l"#, "", None),
            ("} é", "", None),
        ] {
            let found = complete(text);
            assert_eq!((found.keywords.join(" ").as_str(), found.expects), (keywords, expects), "{text}");
        }
    }

    #[test]
    fn values_are_completed_within_the_other_matchers() {
        let LogqlCompletion { partial, name, selector, .. } = complete(r#"{app="a", env!="b", pod="we"#);
        assert_eq!(
            (&*partial, name.as_deref(), selector.as_deref()),
            ("we", Some("pod"), Some(r#"{app="a", env!="b"}"#))
        );
    }
}
