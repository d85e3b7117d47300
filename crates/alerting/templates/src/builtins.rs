//! The predefined functions of Go's templates.

use crate::expand::{BoundedText, ExpandError, bounded_text};
use crate::printf;
use crate::value::TemplateValue;
use std::fmt::Write;

/// Names with the minimum and maximum number of arguments. `expand` evaluates `and` and `or`, since they short-circuit.
pub(crate) const BUILTINS: [(&str, usize, usize); 19] = [
    ("and", 1, usize::MAX),
    ("call", 1, usize::MAX),
    ("eq", 2, usize::MAX),
    ("ge", 2, 2),
    ("gt", 2, 2),
    ("html", 1, usize::MAX),
    ("index", 1, usize::MAX),
    ("js", 1, usize::MAX),
    ("le", 2, 2),
    ("len", 1, 1),
    ("lt", 2, 2),
    ("ne", 2, 2),
    ("not", 1, 1),
    ("or", 1, usize::MAX),
    ("print", 0, usize::MAX),
    ("printf", 1, usize::MAX),
    ("println", 0, usize::MAX),
    ("slice", 1, 3),
    ("urlquery", 1, usize::MAX),
];

/// Returns `None` for other functions.
pub(crate) fn call(name: &str, args: &[TemplateValue]) -> Option<Result<TemplateValue, ExpandError>> {
    let made = |text: Result<String, ExpandError>| text.map(TemplateValue::text);
    Some(match name {
        "eq" | "ne" | "lt" | "le" | "gt" | "ge" => compare(name, args),
        "not" => Ok(TemplateValue::Bool(!args[0].is_true())),
        "len" => length(&args[0]).map(|length| TemplateValue::Int(length as i64)),
        "index" => args[1..].iter().try_fold(args[0].clone(), |value, key| index(&value, key)),
        "slice" => slice(args),
        "print" => made(print(args)),
        "println" => made(print_line(args)),
        "printf" => made(bounded_text(&args[0]).and_then(|format| printf::format(&format, &args[1..]))),
        "html" => made(print(args).and_then(|text| html_escape(&text))),
        "js" => made(print(args).and_then(|text| escape_chars(&text, escape_js))),
        "urlquery" => made(print(args).map(|text| query_escape(&text))),
        "call" => Err(format!("non-function of type {}", args[0].kind()).into()),
        _ => return None,
    })
}

fn compare(name: &str, args: &[TemplateValue]) -> Result<TemplateValue, ExpandError> {
    let first = &args[0];
    let second = &args[1];
    let order = || first.compare(second);
    Ok(TemplateValue::Bool(match name {
        "eq" => {
            let mut equal = false;
            for other in &args[1..] {
                equal |= first.equals(other)?;
            }
            equal
        }
        "ne" => !first.equals(second)?,
        "lt" => order()?.is_some_and(|order| order.is_lt()),
        "le" => order()?.is_some_and(|order| order.is_le()),
        "gt" => order()?.is_some_and(|order| order.is_gt()),
        _ => order()?.is_some_and(|order| order.is_ge()),
    }))
}

fn length(value: &TemplateValue) -> Result<usize, ExpandError> {
    match value {
        TemplateValue::Text(text) => Ok(text.len()),
        TemplateValue::List(list) => Ok(list.len()),
        TemplateValue::Labels(labels) => Ok(labels.len()),
        TemplateValue::Args(args) => Ok(args.values.len()),
        other => Err(format!("len of type {}", other.kind()).into()),
    }
}

fn index(value: &TemplateValue, key: &TemplateValue) -> Result<TemplateValue, ExpandError> {
    let at = |length: usize| match key {
        TemplateValue::Int(at) => match usize::try_from(*at) {
            Ok(at) if at < length => Ok(at),
            _ => Err(format!("index out of range: {at}")),
        },
        other => Err(format!("cannot index slice/array with type {}", other.kind())),
    };
    match (value, key) {
        (TemplateValue::Labels(labels), TemplateValue::Text(key)) => {
            Ok(TemplateValue::text(labels.get(&**key).map_or("", String::as_str)))
        }
        (TemplateValue::Args(args), TemplateValue::Text(key)) => {
            Ok(args.values.get(&**key).cloned().unwrap_or(TemplateValue::Nil))
        }
        (TemplateValue::List(list), _) => Ok(list[at(list.len())?].clone()),
        (TemplateValue::Text(text), _) => Ok(TemplateValue::Int(text.as_bytes()[at(text.len())?].into())),
        (TemplateValue::Labels(_) | TemplateValue::Args(_), key) => {
            Err(format!("value has type {}; should be string", key.kind()).into())
        }
        (TemplateValue::Nil, _) => Err("index of untyped nil".into()),
        (other, _) => Err(format!("can't index item of type {}", other.kind()).into()),
    }
}

fn slice(args: &[TemplateValue]) -> Result<TemplateValue, ExpandError> {
    let length = length(&args[0])?;
    let bound = |at: usize, default: usize| match args.get(at) {
        None => Ok(default),
        Some(TemplateValue::Int(value)) => match usize::try_from(*value) {
            Ok(bound) if bound <= length => Ok(bound),
            _ => Err(format!("index out of range: {value}")),
        },
        Some(other) => Err(format!("cannot index slice/array with type {}", other.kind())),
    };
    let from = bound(1, 0)?;
    let to = bound(2, length)?;
    if from > to {
        return Err(format!("invalid slice index: {from} > {to}").into());
    }
    match &args[0] {
        TemplateValue::Text(text) => Ok(TemplateValue::text(String::from_utf8_lossy(&text.as_bytes()[from..to]))),
        TemplateValue::List(list) => Ok(TemplateValue::List(list[from..to].into())),
        other => Err(format!("can't slice item of type {}", other.kind()).into()),
    }
}

/// Go's `Sprint`: adds blanks between operands when neither is a string.
fn print(args: &[TemplateValue]) -> Result<String, ExpandError> {
    let mut out = BoundedText::default();
    let is_text = |value: &TemplateValue| matches!(value, TemplateValue::Text(_));
    for (n, arg) in args.iter().enumerate() {
        if n > 0 && !is_text(arg) && !is_text(&args[n - 1]) {
            out.add(' ')?;
        }
        out.add(arg)?;
    }
    Ok(out.into_string())
}

fn print_line(args: &[TemplateValue]) -> Result<String, ExpandError> {
    let mut out = BoundedText::default();
    for (n, arg) in args.iter().enumerate() {
        out.add(format_args!("{}{arg}", if n > 0 { " " } else { "" }))?;
    }
    out.add('\n')?;
    Ok(out.into_string())
}

fn escape_chars(from: &str, escaped: fn(char) -> Option<String>) -> Result<String, ExpandError> {
    let mut out = String::with_capacity(from.len());
    for c in from.chars() {
        match escaped(c) {
            Some(text) => out.push_str(&text),
            None => out.push(c),
        }
    }
    bounded_text(out)
}

pub(crate) fn html_escape(text: &str) -> Result<String, ExpandError> {
    escape_chars(text, escape_html)
}

fn escape_html(c: char) -> Option<String> {
    let text = match c {
        '\0' => "\u{fffd}",
        '"' => "&#34;",
        '\'' => "&#39;",
        '&' => "&amp;",
        '<' => "&lt;",
        '>' => "&gt;",
        _ => return None,
    };
    Some(text.into())
}

fn escape_js(c: char) -> Option<String> {
    match c {
        '\\' | '\'' | '"' => Some(format!("\\{c}")),
        '<' | '>' | '&' | '=' => Some(format!("\\u{:04X}", u32::from(c))),
        c if c < ' ' => Some(format!("\\u{:04X}", u32::from(c))),
        _ => None,
    }
}

/// Go's `url.QueryEscape`.
pub(crate) fn query_escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b' ' => out.push('+'),
            b'-' | b'_' | b'.' | b'~' => out.push(char::from(byte)),
            byte if byte.is_ascii_alphanumeric() => out.push(char::from(byte)),
            // Writing to a `String` cannot fail.
            byte => drop(write!(out, "%{byte:02X}")),
        }
    }
    out
}
