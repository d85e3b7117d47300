//! Template functions for text.

use super::arguments::{CallResult, to_text, too_long};
use encoding::base64::encode_base64;
use go_template::quote::quote;
use go_template::{MAX_TEXT_BYTES, TemplateValue};
use model::{RegexBudget, RegexReplacement, SearchCancellation};

pub(super) fn call_text_function(name: &str, args: &[TemplateValue<'_>]) -> CallResult {
    let text = |at: usize| args.get(at).map(to_text).unwrap_or_default();
    let set = |at: usize| -> Vec<char> { text(at).chars().collect() };
    let ok = |text: String| Ok(TemplateValue::text(text));
    match name {
        "ToLower" | "lower" => ok(lower_case(&text(0))),
        "ToUpper" | "upper" => ok(upper_case(&text(0))),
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
        "TrimPrefix" => ok(strip_prefix(&text(0), &text(1))),
        "trimPrefix" => ok(strip_prefix(&text(1), &text(0))),
        "TrimSuffix" => ok(strip_suffix(&text(0), &text(1))),
        "trimSuffix" => ok(strip_suffix(&text(1), &text(0))),
        "TrimSpace" | "trim" => ok(text(0).trim().to_owned()),
        "trunc" => ok(trunc(args[0].to_int(), &text(1))),
        "substr" => ok(substr(args[0].to_int(), args[1].to_int(), &text(2))),
        "slice" => ok(substr(
            args.get(1).map_or(0, TemplateValue::to_int),
            args.get(2).map_or(-1, TemplateValue::to_int),
            &text(0),
        )),
        "contains" => Ok(TemplateValue::Bool(text(1).contains(&*text(0)))),
        "hasPrefix" => Ok(TemplateValue::Bool(text(1).starts_with(&*text(0)))),
        "hasSuffix" => Ok(TemplateValue::Bool(text(1).ends_with(&*text(0)))),
        "indent" => ok(indent(args[0].to_int(), &text(1))?),
        "nindent" => ok(format!("\n{}", indent(args[0].to_int(), &text(1))?)),
        "repeat" => {
            let count = usize::try_from(args[0].to_int()).unwrap_or(0);
            let unit = text(1);
            if unit.len().saturating_mul(count) > MAX_TEXT_BYTES {
                return Err(too_long());
            }
            ok(unit.repeat(count))
        }
        "alignLeft" | "alignRight" => align(name, args[0].to_int(), &text(1)),
        "urlencode" => ok(model::percent::encode_query(&text(0))),
        "urldecode" => model::percent::decode_query(&text(0))
            .map(TemplateValue::text)
            .map_err(|_| format!("invalid URL escape in {}", quote(&text(0)))),
        "b64enc" => ok(encode_base64(text(0).as_bytes())),
        "b64dec" => ok(decode_base64(&text(0))
            .map_or_else(|| "illegal base64 data".to_owned(), |bytes| String::from_utf8_lossy(&bytes).into_owned())),
        "quote" => ok(args.iter().map(|a| quote(&to_text(a))).collect::<Vec<String>>().join(" ")),
        "squote" => ok(args.iter().map(|a| format!("'{}'", to_text(a))).collect::<Vec<String>>().join(" ")),
        _ => Err(format!("function {name:?} not defined")),
    }
}

/// Calls a function whose first argument is a regular expression. Returns `None` for other names.
pub(super) fn call_regex_function(
    name: &str,
    args: &[TemplateValue<'_>],
    regexes: &mut Option<RegexBudget>,
    cancellation: Option<&SearchCancellation>,
) -> Option<CallResult> {
    let text = |at: usize| args.get(at).map(to_text).unwrap_or_default();
    let new_budget = || RegexBudget::default().with_cancellation(cancellation.cloned());
    let mut compile = || regexes.get_or_insert_with(new_budget).compile(&text(0)).map_err(|why| why.to_string());
    let mut replace = |replacement: RegexReplacement<'_>| {
        compile()?
            .replace_all(&text(1), replacement, MAX_TEXT_BYTES)
            .map(TemplateValue::text)
            .map_err(|why| why.to_string())
    };
    Some(match name {
        "regexReplaceAll" => replace(RegexReplacement::Template(&text(2))),
        "regexReplaceAllLiteral" => replace(RegexReplacement::Literal(&text(2))),
        "count" => compile().map(|regex| TemplateValue::Int(regex.count_matches(&text(1)) as i64)),
        _ => return None,
    })
}

fn strip_prefix(text: &str, prefix: &str) -> String {
    text.strip_prefix(prefix).unwrap_or(text).to_owned()
}

fn strip_suffix(text: &str, suffix: &str) -> String {
    text.strip_suffix(suffix).unwrap_or(text).to_owned()
}

fn replace_text(text: &str, from: &str, to: &str, count: usize) -> Result<String, String> {
    let times = if from.is_empty() { text.len() + 1 } else { text.len() / from.len() };
    if text.len() + times.min(count).saturating_mul(to.len()) > 4 * MAX_TEXT_BYTES {
        return Err(too_long());
    }
    Ok(text.replacen(from, to, count))
}

/// As in Go, one character never becomes several, so `ß` stays.
fn upper_char(letter: char) -> char {
    let mut upper = letter.to_uppercase();
    if upper.len() == 1 { upper.next().unwrap_or(letter) } else { letter }
}

/// As in Go, `İ` becomes `i`, without a combining dot.
fn lower_char(letter: char) -> char {
    letter.to_lowercase().next().unwrap_or(letter)
}

fn upper_case(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_uppercase() } else { text.chars().map(upper_char).collect() }
}

fn lower_case(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { text.chars().map(lower_char).collect() }
}

/// Converts the first letter of each word to upper case. Words end where they do in Go's `strings.Title`.
fn title_case(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut starts = true;
    for c in text.chars() {
        out.push(if starts { upper_char(c) } else { c });
        starts = if c.is_ascii() { !c.is_ascii_alphanumeric() && c != '_' } else { c.is_whitespace() };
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
    if spaces.saturating_mul(lines) > MAX_TEXT_BYTES {
        return Err(too_long());
    }
    let pad = " ".repeat(spaces);
    Ok(format!("{pad}{}", text.replace('\n', &format!("\n{pad}"))))
}

fn align(name: &str, width: i64, text: &str) -> CallResult {
    let width = usize::try_from(width).unwrap_or(0);
    if width > MAX_TEXT_BYTES {
        return Err(too_long());
    }
    let length = text.chars().count();
    Ok(TemplateValue::text(match (length <= width, name) {
        (true, "alignLeft") => format!("{text}{}", " ".repeat(width - length)),
        (true, _) => format!("{}{text}", " ".repeat(width - length)),
        (false, "alignLeft") => text.chars().take(width).collect(),
        (false, _) => text.chars().skip(length - width).collect(),
    }))
}

fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace(['\n', '\r'], "");
    // A text that was cut off may end in a digit that completes no byte.
    let cut = text.strip_suffix(|c: char| text.len() % 4 == 1 && (c.is_ascii_alphanumeric() || "+/".contains(c)));
    encoding::base64::decode_base64(cut.unwrap_or(&text))
}
