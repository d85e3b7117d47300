//! Splits Alloy's syntax into tokens.

use super::report::{AlloyResult, fail};

const MAX_NAME_BYTES: usize = 256;

#[derive(Debug, Clone, PartialEq)]
pub enum AlloyToken<'t> {
    /// With its dots.
    Name(&'t str),
    Text(String),
    Number(f64),
    Symbol(char),
    End,
}

/// Returns the tokens with their lines. The last one is `End`.
pub fn tokenize(text: &str, first_line: u32) -> AlloyResult<Vec<(AlloyToken<'_>, u32)>> {
    if text.contains('\r') && !text.contains('\n') {
        return fail(
            first_line,
            "the lines end with carriage returns alone, so a comment would never end; save it with line feeds",
        );
    }

    let mut tokens = Vec::new();
    let mut line = first_line;
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let (token, length) = read_token(first, rest).or_else(|why| fail(line, why))?;
        tokens.extend(token.map(|token| (token, line)));
        line += rest[..length].matches('\n').count() as u32;
        rest = &rest[length..];
    }
    tokens.push((AlloyToken::End, line));
    Ok(tokens)
}

/// Returns the token, unless it is a space or a comment, and its length.
fn read_token(first: char, text: &str) -> Result<(Option<AlloyToken<'_>>, usize), &'static str> {
    let prefix = |accepts: fn(char) -> bool| &text[..text.find(|c| !accepts(c)).unwrap_or(text.len())];
    Ok(match first {
        '/' if text.starts_with("//") => (None, prefix(|c| c != '\n').len()),
        '/' if text.starts_with("/*") => (None, text[2..].find("*/").ok_or("this comment has no end")? + 4),
        '#' => return Err("a comment begins with //"),
        '`' => {
            let (inner, _) = text[1..].split_once('`').ok_or("this string has no end")?;
            (Some(AlloyToken::Text(inner.to_owned())), inner.len() + 2)
        }
        '"' => {
            let inner = quoted_part(&text[1..]).ok_or("this string does not end in its line")?;
            let value = model::quoting::unquote(inner, b'"').and_then(|bytes| String::from_utf8(bytes).ok());
            let value = value.ok_or("invalid escape; double each backslash, or put the string in backticks")?;
            (Some(AlloyToken::Text(value)), inner.len() + 2)
        }
        '0'..='9' | '.' if text.strip_prefix('.').unwrap_or(text).starts_with(|c: char| c.is_ascii_digit()) => {
            let digits = number_part(text);
            let number = digits.parse().map_err(|_| "invalid number; durations and sizes need quotes")?;
            (Some(AlloyToken::Number(number)), digits.len())
        }
        _ if first.is_alphabetic() || first == '_' => match prefix(is_name_character) {
            name if name.len() > MAX_NAME_BYTES => return Err("this name is too long"),
            name => (Some(AlloyToken::Name(name)), name.len()),
        },
        _ => ((!first.is_whitespace()).then_some(AlloyToken::Symbol(first)), first.len_utf8()),
    })
}

pub fn is_block_label(text: &str) -> bool {
    text.len() <= MAX_NAME_BYTES && text.chars().all(|c| is_name_character(c) && c != '.')
}

fn is_name_character(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '.'
}

/// Includes a unit, for which the error has advice.
fn number_part(text: &str) -> &str {
    for (index, c) in text.char_indices() {
        let is_exponent_sign = matches!(c, '+' | '-') && text[..index].ends_with(['e', 'E']);
        if !(c.is_ascii_alphanumeric() || c == '.' || is_exponent_sign) {
            return &text[..index];
        }
    }
    text
}

fn quoted_part(text: &str) -> Option<&str> {
    let mut is_escaped = false;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b'\n' => break,
            b'"' if !is_escaped => return Some(&text[..index]),
            _ => is_escaped = byte == b'\\' && !is_escaped,
        }
    }
    None
}
