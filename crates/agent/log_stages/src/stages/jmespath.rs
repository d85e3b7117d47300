//! Parses the part of [JMESPath](https://jmespath.org/specification.html) that selects one value: fields, indexes,
//! literals and `||`.

use super::json_text::decode_string;
use encoding::json_scanner::{JsonScanner, find_closing_quote};

/// One side of `||`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum JsonOperand {
    /// Without steps, the whole document.
    Path(Vec<JmespathStep>),
    /// As JSON.
    Literal(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum JmespathStep {
    Field(String),
    Index(isize),
}

/// A text comes before its own prefixes.
const UNSUPPORTED_SYNTAX: [(&str, &str); 15] = [
    ("[?", "filters"),
    ("[]", "flattening"),
    ("[*", "wildcards"),
    ("*", "wildcards"),
    ("[", "multi-select lists"),
    ("{", "multi-select hashes"),
    ("(", "functions and parentheses"),
    ("|", "pipes"),
    ("&&", "`&&`"),
    ("==", "comparisons"),
    ("!=", "comparisons"),
    ("<", "comparisons"),
    (">", "comparisons"),
    ("!", "negation"),
    (":", "slices"),
];

/// Returns the operands of `||`, at least one.
pub(super) fn parse_jmespath(expression: &str) -> Result<Vec<JsonOperand>, String> {
    let mut rest = expression;
    let mut operands = vec![read_operand(&mut rest)?];
    while take(&mut rest, "||") {
        operands.push(read_operand(&mut rest)?);
    }
    if rest.is_empty() { Ok(operands) } else { Err(describe_unexpected(rest)) }
}

fn read_operand(rest: &mut &str) -> Result<JsonOperand, String> {
    if take(rest, "'") {
        let text = read_until(rest, '\'')?;
        return Ok(JsonOperand::Literal(serde_json::Value::from(text).to_string()));
    }
    if take(rest, "`") {
        let json = read_until(rest, '`')?.trim();
        let mut scanner = JsonScanner::new(json.as_bytes());
        let checked = scanner.skip_value().and_then(|_| scanner.expect_end());
        return checked.map(|()| JsonOperand::Literal(json.into())).map_err(|_| format!("`{json}` is not JSON"));
    }
    let mut steps = if take(rest, "@") { Vec::new() } else { vec![read_field(rest)?] };
    loop {
        if take(rest, ".") {
            steps.push(read_field(rest)?);
        } else if let Some(index) = read_index(rest)? {
            steps.push(index);
        } else {
            return Ok(JsonOperand::Path(steps));
        }
    }
}

fn read_field(rest: &mut &str) -> Result<JmespathStep, String> {
    *rest = rest.trim_start();
    let is_quoted = rest.starts_with('"');
    let length = match is_quoted {
        true => find_closing_quote(rest.as_bytes(), 1).ok_or("a quote is not closed")? + 1,
        false => rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len()),
    };
    if length == 0 || rest.starts_with(|c: char| c.is_ascii_digit()) {
        return Err(describe_unexpected(rest));
    }
    let (name, after) = rest.split_at(length);
    *rest = after;
    let mut buffer = String::new();
    let name = if is_quoted { decode_string(name, &mut buffer).ok_or("a name has an invalid escape")? } else { name };
    Ok(JmespathStep::Field(name.to_owned()))
}

fn read_index(rest: &mut &str) -> Result<Option<JmespathStep>, String> {
    let Some((inner, after)) = rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) else { return Ok(None) };
    let is_slice = inner.contains(':') && !inner.starts_with('?');
    let index = inner.trim().parse().map_err(|_| describe_unexpected(if is_slice { ":" } else { rest }))?;
    *rest = after;
    Ok(Some(JmespathStep::Index(index)))
}

fn read_until<'e>(rest: &mut &'e str, quote: char) -> Result<&'e str, String> {
    let (text, after) = rest.split_once(quote).ok_or("a quote is not closed")?;
    *rest = after;
    Ok(text)
}

/// Skips white space, and then `token` if it follows.
fn take(rest: &mut &str, token: &str) -> bool {
    *rest = rest.trim_start();
    rest.strip_prefix(token).map(|after| *rest = after).is_some()
}

fn describe_unexpected(rest: &str) -> String {
    match UNSUPPORTED_SYNTAX.iter().find(|(start, _)| rest.starts_with(start)) {
        Some((_, syntax)) => format!("not supported: JMESPath's {syntax}; use fields, indexes, literals and `||`"),
        None if rest.is_empty() => "invalid JMESPath: a name is missing at the end".to_owned(),
        None => {
            format!("invalid JMESPath at {rest:?}; put a name with other characters in quotes, as in '\"user-agent\"'")
        }
    }
}
