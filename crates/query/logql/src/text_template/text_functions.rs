//! Template functions for text.

use super::exec::MAX_OUTPUT;
use super::value::{FunctionValue, format_go_float};
use crate::quote::quote;
use model::{RegexBudget, RegexReplacement};

pub(super) fn call_text_function(name: &str, args: &[FunctionValue]) -> Result<FunctionValue, String> {
    let text = |at: usize| args.get(at).map(FunctionValue::to_text).unwrap_or_default();
    let set = |at: usize| -> Vec<char> { text(at).chars().collect() };
    let ok = |text: String| Ok(FunctionValue::Text(text));
    match name {
        "ToLower" | "lower" => ok(text(0).to_lowercase()),
        "ToUpper" | "upper" => ok(text(0).to_uppercase()),
        "title" => ok(title_case(&text(0))),
        "Replace" => ok(match args[3].to_int() {
            count if count < 0 => replace_text(&text(0), &text(1), &text(2), usize::MAX)?,
            count => replace_text(&text(0), &text(1), &text(2), usize::try_from(count).unwrap_or(0))?,
        }),
        "replace" => ok(replace_text(&text(2), &text(0), &text(1), usize::MAX)?),
        "Trim" => ok(text(0).trim_matches(&*set(1)).to_owned()),
        "trimAll" | "trimall" => ok(text(1).trim_matches(&*set(0)).to_owned()),
        "TrimLeft" => ok(text(0).trim_start_matches(&*set(1)).to_owned()),
        "TrimRight" => ok(text(0).trim_end_matches(&*set(1)).to_owned()),
        "TrimPrefix" => ok(text(0).strip_prefix(text(1).as_str()).map(str::to_owned).unwrap_or_else(|| text(0))),
        "trimPrefix" => ok(text(1).strip_prefix(text(0).as_str()).map(str::to_owned).unwrap_or_else(|| text(1))),
        "TrimSuffix" => ok(text(0).strip_suffix(text(1).as_str()).map(str::to_owned).unwrap_or_else(|| text(0))),
        "trimSuffix" => ok(text(1).strip_suffix(text(0).as_str()).map(str::to_owned).unwrap_or_else(|| text(1))),
        "TrimSpace" | "trim" => ok(text(0).trim().to_owned()),
        "trunc" => ok(trunc(args[0].to_int(), &text(1))),
        "substr" => ok(substr(args[0].to_int(), args[1].to_int(), &text(2))),
        "slice" => ok(substr(
            args.get(1).map_or(0, FunctionValue::to_int),
            args.get(2).map_or(-1, FunctionValue::to_int),
            &text(0),
        )),
        "contains" => Ok(FunctionValue::Bool(text(1).contains(&text(0)))),
        "hasPrefix" => Ok(FunctionValue::Bool(text(1).starts_with(&text(0)))),
        "hasSuffix" => Ok(FunctionValue::Bool(text(1).ends_with(&text(0)))),
        "indent" => ok(indent(args[0].to_int(), &text(1))?),
        "nindent" => ok(format!("\n{}", indent(args[0].to_int(), &text(1))?)),
        "repeat" => {
            let count = usize::try_from(args[0].to_int()).unwrap_or(0);
            let unit = text(1);
            if unit.len().saturating_mul(count) > MAX_OUTPUT {
                return Err(format!("error calling repeat: the text is longer than {MAX_OUTPUT} bytes"));
            }
            ok(unit.repeat(count))
        }
        "alignLeft" | "alignRight" => align(name, args[0].to_int(), &text(1)),
        "urlencode" | "urlquery" => ok(url_encode(&text(0))),
        "urldecode" => url_decode(&text(0))
            .map(FunctionValue::Text)
            .ok_or_else(|| format!("error calling urldecode: invalid URL escape in {}", quote(&text(0)))),
        "b64enc" => ok(encode_base64(text(0).as_bytes())),
        "b64dec" => ok(decode_base64(&text(0))
            .map_or_else(|| "illegal base64 data".to_owned(), |bytes| String::from_utf8_lossy(&bytes).into_owned())),
        "quote" => ok(args.iter().map(|a| quote(&a.to_text())).collect::<Vec<String>>().join(" ")),
        "squote" => ok(args.iter().map(|a| format!("'{}'", a.to_text())).collect::<Vec<String>>().join(" ")),
        "print" => ok(format_print(args)),
        "println" => ok(args.iter().map(FunctionValue::to_text).collect::<Vec<String>>().join(" ") + "\n"),
        "html" => ok(escape(
            &format_print(args),
            &[('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&#34;"), ('\'', "&#39;")],
        )),
        "js" => ok(escape(
            &format_print(args),
            &[
                ('\\', "\\\\"),
                ('\'', "\\'"),
                ('"', "\\\""),
                ('<', "\\u003C"),
                ('>', "\\u003E"),
                ('&', "\\u0026"),
                ('=', "\\u003D"),
            ],
        )),
        "printf" => ok(format_printf(&text(0), &args[1..])),
        _ => Err(format!("function {name:?} not defined")),
    }
}

/// Calls a function whose first argument is a regular expression. Returns `None` for other names.
pub(super) fn call_regex_function(
    name: &str,
    args: &[FunctionValue],
    regexes: &mut RegexBudget,
) -> Option<Result<FunctionValue, String>> {
    let text = |at: usize| args.get(at).map(FunctionValue::to_text).unwrap_or_default();
    let failure = |why: &dyn std::fmt::Display| format!("error calling {name}: {why}");
    let mut compile = || regexes.compile(&text(0)).map_err(|why| failure(&why));
    let mut replace = |replacement: RegexReplacement<'_>| {
        compile()?.replace_all(&text(1), replacement, MAX_OUTPUT).map(FunctionValue::Text).map_err(|why| failure(&why))
    };
    Some(match name {
        "regexReplaceAll" => replace(RegexReplacement::Template(&text(2))),
        "regexReplaceAllLiteral" => replace(RegexReplacement::Literal(&text(2))),
        "count" => compile().map(|regex| FunctionValue::Int(regex.count_matches(&text(1)) as i64)),
        _ => return None,
    })
}

fn replace_text(text: &str, from: &str, to: &str, count: usize) -> Result<String, String> {
    let times = if from.is_empty() { text.len() + 1 } else { text.len() / from.len() };
    if text.len() + times.min(count).saturating_mul(to.len()) > 4 * MAX_OUTPUT {
        return Err(format!("the text is longer than {MAX_OUTPUT} bytes"));
    }
    Ok(text.replacen(from, to, count))
}

/// Converts the first letter of each word to upper case.
fn title_case(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut starts = true;
    for c in text.chars() {
        if starts {
            out.extend(c.to_uppercase());
        } else {
            out.push(c);
        }
        starts = !(c.is_alphanumeric() || matches!(c, '_' | '\''));
    }
    out
}

/// Returns the first `count` characters, or the last ones for a negative count.
fn trunc(count: i64, text: &str) -> String {
    let length = text.chars().count();
    let wanted = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX).min(length);
    if count < 0 { text.chars().skip(length - wanted).collect() } else { text.chars().take(wanted).collect() }
}

fn substr(start: i64, end: i64, text: &str) -> String {
    let length = text.chars().count();
    let start = usize::try_from(start).unwrap_or(0).min(length);
    let end = usize::try_from(end).unwrap_or(length).min(length);
    text.chars().skip(start).take(end.saturating_sub(start)).collect()
}

fn indent(spaces: i64, text: &str) -> Result<String, String> {
    let spaces = usize::try_from(spaces).unwrap_or(0);
    let lines = text.matches('\n').count() + 1;
    if spaces.saturating_mul(lines) > MAX_OUTPUT {
        return Err(format!("the text is longer than {MAX_OUTPUT} bytes"));
    }
    let pad = " ".repeat(spaces);
    Ok(format!("{pad}{}", text.replace('\n', &format!("\n{pad}"))))
}

fn align(name: &str, width: i64, text: &str) -> Result<FunctionValue, String> {
    let width = usize::try_from(width).unwrap_or(0);
    if width > MAX_OUTPUT {
        return Err(format!("error calling {name}: the text is longer than {MAX_OUTPUT} bytes"));
    }
    let length = text.chars().count();
    Ok(FunctionValue::Text(match (length <= width, name) {
        (true, "alignLeft") => format!("{text}{}", " ".repeat(width - length)),
        (true, _) => format!("{}{text}", " ".repeat(width - length)),
        (false, "alignLeft") => text.chars().take(width).collect(),
        (false, _) => text.chars().skip(length - width).collect(),
    }))
}

fn url_encode(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for b in text.bytes() {
        match b {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => out.push(char::from(b)),
            b' ' => out.push('+'),
            b => out.push_str(&format!("%{b:02X}")),
        }
    }
    out
}

fn url_decode(text: &str) -> Option<String> {
    let mut out = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(b) = bytes.next() {
        out.push(match b {
            b'+' => b' ',
            b'%' => {
                let high = char::from(bytes.next()?).to_digit(16)?;
                let low = char::from(bytes.next()?).to_digit(16)?;
                u8::try_from(high * 16 + low).ok()?
            }
            b => b,
        });
    }
    Some(String::from_utf8_lossy(&out).into_owned())
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

fn encode_base64(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len() * 4 / 3 + 4);
    for chunk in bytes.chunks(3) {
        let word = chunk.iter().fold(0u32, |word, b| word << 8 | u32::from(*b)) << (8 * (3 - chunk.len()));
        for at in 0..4 {
            let index = (word >> (18 - 6 * at)) & 63;
            out.push(if at <= chunk.len() { char::from(ALPHABET[index as usize]) } else { '=' });
        }
    }
    out
}

fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=');
    let mut word = 0u32;
    let mut bits = 0;
    let mut out = Vec::new();
    for b in text.bytes().filter(|b| !matches!(b, b'\n' | b'\r')) {
        let index = ALPHABET.iter().position(|a| *a == b)?;
        word = (word << 6 | index as u32) & 0xffff;
        bits += 6;
        if bits >= 8 {
            bits -= 8;
            out.push((word >> bits) as u8);
        }
    }
    Some(out)
}

/// Go's `Sprint`: adds a space between two values if neither is a string.
fn format_print(args: &[FunctionValue]) -> String {
    let mut out = String::new();
    for (at, arg) in args.iter().enumerate() {
        if at > 0 && !matches!(arg, FunctionValue::Text(_)) && !matches!(args[at - 1], FunctionValue::Text(_)) {
            out.push(' ');
        }
        out.push_str(&arg.to_text());
    }
    out
}

fn escape(text: &str, by: &[(char, &str)]) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match by.iter().find(|(from, _)| *from == c) {
            Some((_, to)) => out.push_str(to),
            None => out.push(c),
        }
    }
    out
}

/// Go's `Sprintf` with the flags `-`, `0` and `+`, width and precision.
fn format_printf(format: &str, args: &[FunctionValue]) -> String {
    let mut out = String::new();
    let mut args = args.iter();
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        out.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        let spec = rest.find(|c: char| c.is_ascii_alphabetic() || c == '%').unwrap_or(rest.len());
        let (flags, tail) = rest.split_at(spec);
        let Some(verb) = tail.chars().next() else {
            out.push_str("%!(NOVERB)");
            rest = "";
            break;
        };
        rest = &tail[1..];
        if verb == '%' {
            out.push('%');
            continue;
        }
        let Some(arg) = args.next() else {
            out.push_str(&format!("%!{verb}(MISSING)"));
            continue;
        };
        let digits_from = flags.find(|c: char| !matches!(c, '-' | '+' | '0' | ' ' | '#')).unwrap_or(flags.len());
        let (marks, size) = flags.split_at(digits_from);
        let (width, precision) =
            size.split_once('.').map_or((size, None), |(w, p)| (w, Some(p.parse::<usize>().unwrap_or(0).min(100))));
        let width = width.parse::<usize>().unwrap_or(0).min(10_000);
        let text = format_verb(verb, arg, precision, marks.contains('+'));
        let missing = width.saturating_sub(text.chars().count());
        if marks.contains('-') {
            out.push_str(&text);
            out.push_str(&" ".repeat(missing));
        } else if marks.contains('0') && !matches!(verb, 's' | 'q' | 'v') {
            let sign = usize::from(text.starts_with(['-', '+']));
            out.push_str(&text[..sign]);
            out.push_str(&"0".repeat(missing));
            out.push_str(&text[sign..]);
        } else {
            out.push_str(&" ".repeat(missing));
            out.push_str(&text);
        }
        if out.len() > MAX_OUTPUT {
            return out;
        }
    }
    out.push_str(rest);
    let extra: Vec<String> = args
        .map(|a| format!("{}={}", if matches!(a, FunctionValue::Text(_)) { "string" } else { "value" }, a.to_text()))
        .collect();
    if !extra.is_empty() {
        out.push_str(&format!("%!(EXTRA {})", extra.join(", ")));
    }
    out
}

fn format_verb(verb: char, arg: &FunctionValue, precision: Option<usize>, plus: bool) -> String {
    let signed = |text: String| if plus && !text.starts_with('-') { format!("+{text}") } else { text };
    match (verb, arg) {
        ('v', FunctionValue::Float(value)) if precision.is_none() => format_go_float(*value),
        ('s' | 'v', arg) => match precision {
            Some(count) => arg.to_text().chars().take(count).collect(),
            None => arg.to_text(),
        },
        ('q', arg) => quote(&arg.to_text()),
        ('d', FunctionValue::Int(value)) => signed(value.to_string()),
        ('x', FunctionValue::Int(value)) => format!("{value:x}"),
        ('X', FunctionValue::Int(value)) => format!("{value:X}"),
        ('x', FunctionValue::Text(text)) => text.bytes().map(|b| format!("{b:02x}")).collect(),
        ('b', FunctionValue::Int(value)) => format!("{value:b}"),
        ('o', FunctionValue::Int(value)) => format!("{value:o}"),
        ('c', FunctionValue::Int(value)) => {
            u32::try_from(*value).ok().and_then(char::from_u32).unwrap_or('\u{fffd}').to_string()
        }
        ('f' | 'F', FunctionValue::Float(value)) => signed(format!("{value:.*}", precision.unwrap_or(6))),
        ('g', FunctionValue::Float(value)) => signed(format_go_float(*value)),
        ('e', FunctionValue::Float(value)) => {
            let text = format!("{value:.*e}", precision.unwrap_or(6));
            let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
            let exponent: i32 = exponent.parse().unwrap_or(0);
            signed(format!("{digits}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs()))
        }
        ('t', FunctionValue::Bool(value)) => value.to_string(),
        (verb, FunctionValue::Text(text)) => format!("%!{verb}(string={text})"),
        (verb, arg) => format!("%!{verb}({})", arg.to_text()),
    }
}
