//! The predefined functions of Go's templates.

use crate::bounded_text::{BoundedText, bounded_text};
use crate::error::ValueError;
use crate::printf;
use crate::tree::{FunctionSignature, UNBOUNDED};
use crate::value::{Strictness, TemplateValue};
use std::cmp::Ordering;

/// `execute` evaluates `and` and `or`, since they short-circuit.
pub(crate) static BUILTINS: [FunctionSignature; 19] = [
    ("and", 1, UNBOUNDED),
    ("call", 1, UNBOUNDED),
    ("eq", 2, UNBOUNDED),
    ("ge", 2, 2),
    ("gt", 2, 2),
    ("html", 1, UNBOUNDED),
    ("index", 1, UNBOUNDED),
    ("js", 1, UNBOUNDED),
    ("le", 2, 2),
    ("len", 1, 1),
    ("lt", 2, 2),
    ("ne", 2, 2),
    ("not", 1, 1),
    ("or", 1, UNBOUNDED),
    ("print", 0, UNBOUNDED),
    ("printf", 1, UNBOUNDED),
    ("println", 0, UNBOUNDED),
    ("slice", 1, 3),
    ("urlquery", 1, UNBOUNDED),
];

/// Whether a predefined function takes the same time whatever the size of its first argument.
pub(crate) fn only_looks_up(name: &str) -> bool {
    matches!(name, "len" | "index")
}

pub(crate) fn call<'a>(
    name: &str,
    args: &[TemplateValue<'a>],
    strictness: Strictness,
) -> Result<TemplateValue<'a>, ValueError> {
    let printed = || print(args, strictness);
    match name {
        "eq" => {
            let is_equal =
                args[1..].iter().try_fold(false, |found, other| args[0].equals(other).map(|same| found | same));
            Ok(TemplateValue::Bool(is_equal?))
        }
        "ne" => Ok(TemplateValue::Bool(!args[0].equals(&args[1])?)),
        "lt" => compare(args, strictness, Ordering::is_lt),
        "le" => compare(args, strictness, Ordering::is_le),
        "gt" => compare(args, strictness, Ordering::is_gt),
        "ge" => compare(args, strictness, Ordering::is_ge),
        "not" => Ok(TemplateValue::Bool(!args[0].is_true())),
        "len" => length(&args[0]).map(|length| TemplateValue::Int(length as i64)),
        "index" => args[1..].iter().try_fold(args[0].clone(), |value, key| index(&value, key)),
        "slice" => slice(args),
        "print" => printed().map(TemplateValue::text),
        "println" => print_line(args, strictness).map(TemplateValue::text),
        "printf" => match &args[0] {
            TemplateValue::Text(format) => printf::format(format, &args[1..], strictness),
            other => printf::format(&bounded_text(other.display(strictness))?, &args[1..], strictness),
        }
        .map(TemplateValue::text),
        "html" => html_escape(&printed()?).map(TemplateValue::text),
        "js" => escape_chars(&printed()?, escape_js).map(TemplateValue::text),
        "urlquery" => Ok(TemplateValue::text(model::percent::encode_query(&printed()?))),
        // No value is a function, so `call` always fails.
        _ => Err(format!("non-function of type {}", args[0].type_name()).into()),
    }
}

fn compare(
    args: &[TemplateValue<'_>],
    strictness: Strictness,
    holds: fn(Ordering) -> bool,
) -> Result<TemplateValue<'static>, ValueError> {
    let order_of_nan = (strictness == Strictness::Lenient).then_some(Ordering::Greater);
    Ok(TemplateValue::Bool(args[0].compare(&args[1])?.or(order_of_nan).is_some_and(holds)))
}

fn length(value: &TemplateValue<'_>) -> Result<usize, ValueError> {
    match value {
        TemplateValue::Text(text) => Ok(text.len()),
        TemplateValue::Trusted(_, text) => Ok(text.len()),
        TemplateValue::List(list) => Ok(list.len()),
        TemplateValue::Labels(labels) => Ok(labels.len()),
        TemplateValue::Map(map) => Ok(map.entries().len()),
        other => Err(format!("len of type {}", other.type_name()).into()),
    }
}

fn index<'a>(value: &TemplateValue<'a>, key: &TemplateValue<'_>) -> Result<TemplateValue<'a>, ValueError> {
    let at = |length: usize| match key {
        TemplateValue::Int(at) => match usize::try_from(*at) {
            Ok(at) if at < length => Ok(at),
            _ => Err(format!("index out of range: {at}")),
        },
        other => Err(format!("cannot index slice/array with type {}", other.type_name())),
    };
    match (value, key) {
        (TemplateValue::Labels(_) | TemplateValue::Map(_), TemplateValue::Text(key)) => {
            Ok(value.field(key).unwrap_or(TemplateValue::Nil))
        }
        (TemplateValue::List(list), _) => Ok(list[at(list.len())?].clone()),
        (TemplateValue::Text(text), _) => Ok(TemplateValue::Int(text.as_bytes()[at(text.len())?].into())),
        (TemplateValue::Labels(_) | TemplateValue::Map(_), key) => {
            Err(format!("value has type {}; should be string", key.type_name()).into())
        }
        (TemplateValue::Nil, _) => Err("index of untyped nil".into()),
        (other, _) => Err(format!("can't index item of type {}", other.type_name()).into()),
    }
}

fn slice<'a>(args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
    let length = length(&args[0])?;
    let bound = |at: usize, default: usize| match args.get(at) {
        None => Ok(default),
        Some(TemplateValue::Int(value)) => match usize::try_from(*value) {
            Ok(bound) if bound <= length => Ok(bound),
            _ => Err(format!("index out of range: {value}")),
        },
        Some(other) => Err(format!("cannot index slice/array with type {}", other.type_name())),
    };
    let from = bound(1, 0)?;
    let to = bound(2, length)?;
    if from > to {
        return Err(format!("invalid slice index: {from} > {to}").into());
    }
    match &args[0] {
        TemplateValue::Text(text) => Ok(TemplateValue::text(String::from_utf8_lossy(&text.as_bytes()[from..to]))),
        TemplateValue::Trusted(content, text) => {
            Ok(TemplateValue::Trusted(*content, String::from_utf8_lossy(&text.as_bytes()[from..to]).into()))
        }
        TemplateValue::List(list) => Ok(TemplateValue::List(list[from..to].into())),
        other => Err(format!("can't slice item of type {}", other.type_name()).into()),
    }
}

/// Go's `Sprint`: adds blanks between operands when neither is a string.
fn print(args: &[TemplateValue<'_>], strictness: Strictness) -> Result<String, ValueError> {
    let mut out = BoundedText::default();
    let is_text = |value: &TemplateValue<'_>| value.as_text().is_some();
    for (n, arg) in args.iter().enumerate() {
        if n > 0 && !is_text(arg) && !is_text(&args[n - 1]) {
            out.add(' ')?;
        }
        out.add_value(arg, strictness)?;
    }
    Ok(out.into_string())
}

fn print_line(args: &[TemplateValue<'_>], strictness: Strictness) -> Result<String, ValueError> {
    let mut out = BoundedText::default();
    for (n, arg) in args.iter().enumerate() {
        out.add_str(if n > 0 { " " } else { "" })?;
        out.add_value(arg, strictness)?;
    }
    out.add('\n')?;
    Ok(out.into_string())
}

fn escape_chars(from: &str, escaped: fn(char) -> Option<String>) -> Result<String, ValueError> {
    let mut out = String::with_capacity(from.len());
    for c in from.chars() {
        match escaped(c) {
            Some(text) => out.push_str(&text),
            None => out.push(c),
        }
    }
    bounded_text(out)
}

/// Go's `template.HTMLEscapeString`. Fails if the result is too long.
pub fn html_escape(text: &str) -> Result<String, ValueError> {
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
