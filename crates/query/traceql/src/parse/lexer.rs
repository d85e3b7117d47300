//! Splits a query into tokens. It never fails: the parser reports an invalid token when it gets there.

use super::literals::{keyword_value, read_number, read_text};
use crate::field::{ATTRIBUTE_SCOPES, Intrinsic, SpanField, ends_name};
use crate::value::TraceqlValue;

/// Longer symbols come before their prefixes.
const SYMBOLS: [&str; 35] = [
    "!>>", "!<<", "&>>", "&<<", "&&", "||", "!=", "=~", "!~", ">=", "<=", ">>", "<<", "!>", "!<", "&>", "&<", "&~",
    "{", "}", "(", ")", ",", "|", "=", "<", ">", "~", "!", "+", "-", "*", "/", "%", "^",
];

#[derive(Debug, Clone, PartialEq)]
pub(super) enum LexemeKind {
    Symbol,
    /// A word that is neither a field nor a literal.
    Word,
    Field(SpanField),
    Literal(TraceqlValue),
    /// With what is wrong.
    Invalid(&'static str),
    End,
}

#[derive(Debug, Clone)]
pub(super) struct TraceqlLexeme<'t> {
    pub kind: LexemeKind,
    pub text: &'t str,
    pub offset: usize,
}

/// A token at the start of a text, and its length in bytes, which is not zero.
pub(super) type ScannedLexeme = (LexemeKind, usize);

/// The last token is [`LexemeKind::End`].
pub(super) fn tokenize(text: &str) -> Vec<TraceqlLexeme<'_>> {
    let mut tokens = Vec::new();
    let mut rest = skip_blanks(text);
    while !rest.is_empty() {
        let (kind, length) = read_token(rest);
        tokens.push(TraceqlLexeme { kind, text: &rest[..length], offset: text.len() - rest.len() });
        rest = skip_blanks(&rest[length..]);
    }
    tokens.push(TraceqlLexeme { kind: LexemeKind::End, text: "", offset: text.len() });
    tokens
}

/// Skips white space and comments.
fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        if text.starts_with("//") {
            text = text.split_once('\n').map_or("", |(_, rest)| rest);
        } else if let Some((_, rest)) = text.strip_prefix("/*").and_then(|comment| comment.split_once("*/")) {
            text = rest;
        } else {
            return text;
        }
    }
}

fn read_token(text: &str) -> ScannedLexeme {
    match text.as_bytes() {
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => read_number(text),
        [b'"' | b'`', ..] => read_text(text),
        [b'.', ..] => read_attribute(text, 1, |name| SpanField::Attribute { scope: None, name }),
        [b'a'..=b'z' | b'A'..=b'Z' | b'_', ..] => read_word(text),
        [b'/', b'*', ..] => (LexemeKind::Invalid("the comment is not closed"), text.len()),
        _ => match SYMBOLS.iter().find(|symbol| text.starts_with(**symbol)) {
            Some(symbol) => (LexemeKind::Symbol, symbol.len()),
            None => (LexemeKind::Invalid("unexpected character"), text.chars().next().map_or(1, char::len_utf8)),
        },
    }
}

fn read_word(text: &str) -> ScannedLexeme {
    if let Some(scoped) = read_scoped_attribute(text, 0, |field| field) {
        return scoped;
    }
    if text.starts_with("parent.") {
        return read_parent_field(text, "parent.".len());
    }
    let is_in_word = |character: char| character.is_ascii_alphanumeric() || matches!(character, '_' | ':');
    let word = &text[..text.find(|character| !is_in_word(character)).unwrap_or(text.len())];
    let kind = match (Intrinsic::from_name(word), keyword_value(word)) {
        (Some(intrinsic), _) => LexemeKind::Field(SpanField::Intrinsic(intrinsic)),
        (_, Some(value)) => LexemeKind::Literal(value),
        _ if word.contains(':') => LexemeKind::Invalid("unknown intrinsic"),
        _ => LexemeKind::Word,
    };
    (kind, word.len())
}

fn read_parent_field(text: &str, start: usize) -> ScannedLexeme {
    let of_parent = |field| SpanField::Parent(Box::new(field));
    let plain_name = text[start..].split(ends_name).next().unwrap_or_default();
    if let Some(intrinsic) = Intrinsic::from_name(plain_name) {
        return (LexemeKind::Field(of_parent(SpanField::Intrinsic(intrinsic))), start + plain_name.len());
    }
    read_scoped_attribute(text, start, of_parent)
        .unwrap_or_else(|| read_attribute(text, start, |name| of_parent(SpanField::Attribute { scope: None, name })))
}

/// Reads `span.name` and its like, if one begins at `start`.
fn read_scoped_attribute(text: &str, start: usize, wrap: fn(SpanField) -> SpanField) -> Option<ScannedLexeme> {
    let has_scope = |scope: &str| text[start..].strip_prefix(scope).is_some_and(|rest| rest.starts_with('.'));
    let (scope, level) = ATTRIBUTE_SCOPES.into_iter().find(|(scope, _)| has_scope(scope))?;
    Some(read_attribute(text, start + scope.len() + 1, |name| wrap(SpanField::Attribute { scope: Some(level), name })))
}

/// Reads a name that begins at `start`. Any part of it can be in quotes.
fn read_attribute(text: &str, start: usize, field_of: impl FnOnce(String) -> SpanField) -> ScannedLexeme {
    let mut name = String::new();
    let mut is_quoted = false;
    let mut problem = None;
    let mut characters = text[start..].char_indices();
    let length = loop {
        match characters.next() {
            None => break text.len() - start,
            Some((offset, character)) if !is_quoted && ends_name(character) => break offset,
            Some((_, '"')) => is_quoted = !is_quoted,
            Some((_, '\\')) if is_quoted => match characters.next() {
                Some((_, escaped @ ('"' | '\\'))) => name.push(escaped),
                _ => problem = Some(r#"a quoted name can only have the escapes \" and \\"#),
            },
            Some((_, character)) => name.push(character),
        }
    };
    let kind = match problem {
        _ if is_quoted => LexemeKind::Invalid("the quotes in the name are not closed"),
        _ if length == 0 => LexemeKind::Invalid("expected the name of an attribute after the dot"),
        Some(problem) => LexemeKind::Invalid(problem),
        None => LexemeKind::Field(field_of(name)),
    };
    (kind, start + length)
}
