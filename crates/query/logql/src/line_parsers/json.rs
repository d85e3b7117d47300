//! The `json` and `unpack` stages: a JSON scanner that allocates only for keys and values that it returns.

use crate::row::sanitize_label_name;
use std::borrow::Cow;

type FieldSink<'l, 's> = dyn FnMut(Cow<'l, str>, Cow<'l, str>) + 's;

/// Objects that are nested deeper than this are skipped.
const MAX_DEPTH: usize = 64;

/// A value as written in the line.
#[derive(Debug, Clone, Copy, PartialEq)]
enum RawJsonValue<'l> {
    /// The text between the quotes, and whether it has escapes.
    Text(&'l str, bool),
    /// A number, `true` or `false`.
    Plain(&'l str),
    Null,
    Object(&'l str),
    Array(&'l str),
}

impl<'l> RawJsonValue<'l> {
    /// Returns the value as a label value.
    fn label(self) -> Cow<'l, str> {
        match self {
            RawJsonValue::Text(text, true) => unescape(text).unwrap_or(Cow::Borrowed(text)),
            RawJsonValue::Text(text, false)
            | RawJsonValue::Plain(text)
            | RawJsonValue::Object(text)
            | RawJsonValue::Array(text) => Cow::Borrowed(text),
            RawJsonValue::Null => Cow::Borrowed(""),
        }
    }
}

/// Calls `found` with each field of an object. Fields of nested objects are named `outer_inner`. Arrays and nulls are
/// skipped. Returns the position after the object.
///
/// # Errors
/// Returns the message of the parser that Loki uses. Fields before the fault have been passed to `found`.
pub(crate) fn parse_fields<'l>(line: &'l str, found: &mut FieldSink<'l, '_>) -> Result<usize, String> {
    let mut scan = JsonScanner { text: line, at: 0 };
    scan.skip_blanks();
    if scan.byte() != Some(b'{') {
        return Err("Value looks like object, but can't find closing '}' symbol".into());
    }
    flatten_object(&mut scan, &mut String::new(), 0, found)?;
    Ok(scan.at)
}

/// A value without quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnquotedValue {
    /// A number, `true` or `false`.
    Plain,
    Null,
    /// An object or array.
    Nested,
}

/// Returns the kind of an unquoted value; `None` if `text` is not exactly one such value.
pub(crate) fn classify_unquoted(text: &str) -> Option<UnquotedValue> {
    let mut scan = JsonScanner { text, at: 0 };
    let bare = match scan.value().ok()? {
        RawJsonValue::Text(..) => return None,
        RawJsonValue::Plain(_) => UnquotedValue::Plain,
        RawJsonValue::Null => UnquotedValue::Null,
        RawJsonValue::Object(_) | RawJsonValue::Array(_) => UnquotedValue::Nested,
    };
    (scan.at == text.len()).then_some(bare)
}

fn flatten_object<'l>(
    scan: &mut JsonScanner<'l>,
    prefix: &mut String,
    depth: usize,
    found: &mut FieldSink<'l, '_>,
) -> Result<(), String> {
    scan.object(&mut |scan, key| {
        let key_text = key.label();
        if scan.byte() == Some(b'{') && depth < MAX_DEPTH {
            let length = prefix.len();
            push_key(prefix, &key_text);
            let result = flatten_object(scan, prefix, depth + 1, found);
            prefix.truncate(length);
            return result;
        }
        let value = scan.complete_value()?;
        if matches!(value, RawJsonValue::Array(_) | RawJsonValue::Object(_) | RawJsonValue::Null) {
            return Ok(());
        }
        let name = match (prefix.is_empty(), key_text) {
            (true, Cow::Borrowed(key)) => sanitize_label_name(key),
            (true, Cow::Owned(key)) => Cow::Owned(sanitize_label_name(&key).into_owned()),
            (false, key) => {
                let mut name = prefix.clone();
                push_key(&mut name, &key);
                Cow::Owned(name)
            }
        };
        // As in Loki, a field with an empty name is only allowed in a nested object.
        if depth > 0 || !name.is_empty() {
            found(name, value.label());
        }
        Ok(())
    })
}

/// Appends a sanitized key to a label name. Keys of nested objects may start with a digit.
fn push_key(path: &mut String, key: &str) {
    let key = key.trim();
    if path.is_empty() {
        path.push_str(&sanitize_label_name(key));
    } else if !key.is_empty() {
        path.push('_');
        path.extend(key.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }));
    }
}

/// The line and labels of a packed line; `None` if the object has no `_entry`.
pub(crate) type UnpackedLine<'l> = Option<(Cow<'l, str>, Vec<(Cow<'l, str>, Cow<'l, str>)>)>;

/// Parses a packed line: an object of strings, of which `_entry` is the original line.
pub(crate) fn unpack(line: &str) -> Result<UnpackedLine<'_>, String> {
    let mut scan = JsonScanner { text: line, at: 0 };
    scan.skip_blanks();
    if scan.byte() != Some(b'{') {
        return Err("expecting json object(6), but it is not".into());
    }
    let mut entry = None;
    let mut labels = Vec::new();
    scan.object(&mut |scan, key| {
        let value = scan.value()?;
        if let RawJsonValue::Text(..) = value {
            match key.label() {
                key if key == "_entry" => entry = Some(value.label()),
                Cow::Borrowed(key) => labels.push((sanitize_label_name(key), value.label())),
                Cow::Owned(key) => labels.push((Cow::Owned(sanitize_label_name(&key).into_owned()), value.label())),
            }
        }
        Ok(())
    })?;
    Ok(entry.map(|entry| (entry, labels)))
}

/// An element of a path into a JSON document.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum JsonPathStep {
    Key(String),
    Index(usize),
}

/// Parses a path such as `a.b[0]["c d"]`.
pub(crate) fn parse_path(text: &str) -> Result<Vec<JsonPathStep>, String> {
    let fault = || format!("cannot parse expression [{text}]");
    let mut steps = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        if let Some(inner) = rest.strip_prefix('[') {
            if let Some(quoted) = inner.strip_prefix('"') {
                let end = quoted.find("\"]").ok_or_else(fault)?;
                steps.push(JsonPathStep::Key(quoted[..end].to_owned()));
                rest = &quoted[end + 2..];
            } else {
                let end = inner.find(']').ok_or_else(fault)?;
                steps.push(JsonPathStep::Index(inner[..end].trim().parse().map_err(|_| fault())?));
                rest = &inner[end + 1..];
            }
            continue;
        }
        let key = match (rest.strip_prefix('.'), steps.is_empty()) {
            (Some(key), false) => key,
            (None, true) => rest,
            _ => return Err(fault()),
        };
        let end = key.find(['.', '[']).unwrap_or(key.len());
        let (key, after) = key.split_at(end);
        let fits = |c: char| c == '_' || c == '-' || c.is_alphanumeric();
        if key.is_empty() || !key.chars().all(fits) {
            return Err(fault());
        }
        steps.push(JsonPathStep::Key(key.to_owned()));
        rest = after;
    }
    if steps.is_empty() { Err(fault()) } else { Ok(steps) }
}

/// The values at the requested paths.
pub(crate) struct PathLookup<'l> {
    /// One for each path, in the same order. Empty if the path does not exist.
    pub values: Vec<Cow<'l, str>>,
    /// Why the value at one of the paths could not be read.
    pub fault: Option<String>,
}

/// Returns the values at the paths. If the line is truncated or invalid after some point, values before that point are
/// still returned.
///
/// # Errors
/// Fails if the line does not start like a JSON document.
pub(crate) fn lookup_paths<'l>(line: &'l str, paths: &[Vec<JsonPathStep>]) -> Result<PathLookup<'l>, String> {
    let mut found = PathValues { values: vec![None; paths.len()], fault: None };
    let mut scan = JsonScanner { text: line, at: 0 };
    scan.skip_blanks();
    if !matches!(scan.byte(), Some(b'{' | b'[' | b'"')) {
        return Err("Value looks like object, but can't find closing '}' symbol".into());
    }
    let active: Vec<(usize, &[JsonPathStep])> = paths.iter().map(Vec::as_slice).enumerate().collect();
    // Ignore the error: values that were found before it are valid.
    let _ = descend_paths(&mut scan, &active, &mut found, 0);
    let values = found.values.into_iter().map(|value| value.map_or(Cow::Borrowed(""), RawJsonValue::label));
    Ok(PathLookup { values: values.collect(), fault: found.fault })
}

struct PathValues<'l> {
    values: Vec<Option<RawJsonValue<'l>>>,
    fault: Option<String>,
}

/// Reads the value at the current position once for all paths that lead into it.
fn descend_paths<'l>(
    scan: &mut JsonScanner<'l>,
    active: &[(usize, &[JsonPathStep])],
    found: &mut PathValues<'l>,
    depth: usize,
) -> Result<(), String> {
    let whole = active.iter().any(|(_, steps)| steps.is_empty());
    let inner = active.iter().any(|(_, steps)| !steps.is_empty());
    if whole || !inner || depth >= MAX_DEPTH {
        let start = scan.at;
        match scan.complete_value() {
            Ok(value) => {
                for (at, _) in active.iter().filter(|(_, steps)| steps.is_empty()) {
                    found.values[*at].get_or_insert(value);
                }
            }
            Err(why) if whole => drop(found.fault.get_or_insert(why)),
            Err(why) => return Err(why),
        }
        if !inner || depth >= MAX_DEPTH {
            return Ok(());
        }
        scan.at = start;
    }
    let below = |matches: &dyn Fn(&JsonPathStep) -> bool| -> Vec<(usize, &[JsonPathStep])> {
        active
            .iter()
            .filter_map(|(at, steps)| {
                steps.split_first().filter(|(step, _)| matches(step)).map(|(_, rest)| (*at, rest))
            })
            .collect()
    };
    match scan.byte() {
        Some(b'{') => scan.object(&mut |scan, key| {
            let key = key.label();
            let wanted = below(&|step| matches!(step, JsonPathStep::Key(k) if *k == key));
            if wanted.is_empty() { scan.value().map(drop) } else { descend_paths(scan, &wanted, found, depth + 1) }
        }),
        Some(b'[') => {
            let mut index = 0;
            scan.array(&mut |scan| {
                let wanted = below(&|step| *step == JsonPathStep::Index(index));
                index += 1;
                if wanted.is_empty() { scan.value().map(drop) } else { descend_paths(scan, &wanted, found, depth + 1) }
            })
        }
        _ => scan.value().map(drop),
    }
}

struct JsonScanner<'l> {
    text: &'l str,
    at: usize,
}

impl<'l> JsonScanner<'l> {
    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_blanks(&mut self) {
        while matches!(self.byte(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    fn fail<T>(&self, text: &str) -> Result<T, String> {
        Err(text.to_owned())
    }

    /// Reads an object. `field` is called at the start of each value and must step over it.
    fn object(
        &mut self,
        field: &mut dyn FnMut(&mut JsonScanner<'l>, RawJsonValue<'l>) -> Result<(), String>,
    ) -> Result<(), String> {
        const UNCLOSED: &str = "Value looks like object, but can't find closing '}' symbol";
        self.at += 1;
        self.skip_blanks();
        if self.byte() == Some(b'}') {
            self.at += 1;
            return Ok(());
        }
        loop {
            self.skip_blanks();
            if self.byte() != Some(b'"') {
                return self.fail(UNCLOSED);
            }
            let key = self.string()?;
            self.skip_blanks();
            if self.byte() != Some(b':') {
                return self.fail("Malformed JSON error");
            }
            self.at += 1;
            self.skip_blanks();
            field(self, key)?;
            self.skip_blanks();
            match self.byte() {
                Some(b',') => self.at += 1,
                Some(b'}') => {
                    self.at += 1;
                    return Ok(());
                }
                _ => return self.fail(UNCLOSED),
            }
        }
    }

    fn array(&mut self, item: &mut dyn FnMut(&mut JsonScanner<'l>) -> Result<(), String>) -> Result<(), String> {
        self.at += 1;
        self.skip_blanks();
        if self.byte() == Some(b']') {
            self.at += 1;
            return Ok(());
        }
        loop {
            self.skip_blanks();
            item(self)?;
            self.skip_blanks();
            match self.byte() {
                Some(b',') => self.at += 1,
                Some(b']') => {
                    self.at += 1;
                    return Ok(());
                }
                _ => return self.fail("Value is array, but can't find closing ']' symbol"),
            }
        }
    }

    fn string(&mut self) -> Result<RawJsonValue<'l>, String> {
        let start = self.at + 1;
        let bytes = self.text.as_bytes();
        let mut at = start;
        let mut escaped = false;
        loop {
            at += memchr::memchr2(b'"', b'\\', bytes.get(at..).unwrap_or_default())
                .ok_or("Value is string, but can't find closing '\"' symbol")?;
            if bytes[at] == b'"' {
                break;
            }
            escaped = true;
            at += 2;
        }
        self.at = at + 1;
        Ok(RawJsonValue::Text(&self.text[start..at], escaped))
    }

    /// Steps over a value. Fails for a number at the end of the text, because digits may be missing.
    fn complete_value(&mut self) -> Result<RawJsonValue<'l>, String> {
        match self.value()? {
            RawJsonValue::Plain(_) | RawJsonValue::Null if self.at == self.text.len() => {
                self.fail("Value looks like Number/Boolean/None, but can't find its end: ',' or '}' symbol")
            }
            value => Ok(value),
        }
    }

    /// Steps over a value and returns it.
    fn value(&mut self) -> Result<RawJsonValue<'l>, String> {
        let start = self.at;
        match self.byte() {
            Some(b'"') => self.string(),
            Some(open @ (b'{' | b'[')) => {
                self.skip_nested()?;
                let text = &self.text[start..self.at];
                Ok(if open == b'{' { RawJsonValue::Object(text) } else { RawJsonValue::Array(text) })
            }
            _ => {
                while self.byte().is_some_and(|b| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'-' | b'.')) {
                    self.at += 1;
                }
                let text = &self.text[start..self.at];
                match text {
                    "null" => Ok(RawJsonValue::Null),
                    "true" | "false" => Ok(RawJsonValue::Plain(text)),
                    _ if text.parse::<f64>().is_ok() && !text.starts_with(|c: char| c.is_alphabetic()) => {
                        Ok(RawJsonValue::Plain(text))
                    }
                    _ => self.fail("Unknown value type"),
                }
            }
        }
    }

    /// Steps over an object or array without checking its contents.
    fn skip_nested(&mut self) -> Result<(), String> {
        let object = self.byte() == Some(b'{');
        let mut depth = 0usize;
        loop {
            match self.byte() {
                Some(b'{' | b'[') => depth += 1,
                Some(b'}' | b']') => depth -= 1,
                Some(b'"') => {
                    self.string()?;
                    continue;
                }
                Some(_) => {}
                None if object => return self.fail("Value looks like object, but can't find closing '}' symbol"),
                None => return self.fail("Value is array, but can't find closing ']' symbol"),
            }
            self.at += 1;
            if depth == 0 {
                return Ok(());
            }
        }
    }
}

/// Resolves the escapes of a JSON string. Returns `None` if one of them is invalid.
pub(crate) fn unescape(text: &str) -> Option<Cow<'_, str>> {
    let Some(first) = memchr::memchr(b'\\', text.as_bytes()) else {
        return Some(Cow::Borrowed(text));
    };
    let mut out = String::with_capacity(text.len());
    out.push_str(&text[..first]);
    let mut chars = text[first..].chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }
        match chars.next()? {
            c @ ('"' | '\\' | '/' | '\'') => out.push(c),
            'b' => out.push('\x08'),
            'f' => out.push('\x0c'),
            'n' => out.push('\n'),
            'r' => out.push('\r'),
            't' => out.push('\t'),
            'u' => {
                let high = hex4(&mut chars)?;
                let mut ahead = chars.clone();
                let low = if (0xd800..0xdc00).contains(&high) && ahead.next() == Some('\\') && ahead.next() == Some('u')
                {
                    hex4(&mut ahead).filter(|low| (0xdc00..0xe000).contains(low))
                } else {
                    None
                };
                let code = low.map_or(high, |low| 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00));
                if low.is_some() {
                    chars = ahead;
                }
                out.push(char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            _ => return None,
        }
    }
    Some(Cow::Owned(out))
}

fn hex4(chars: &mut std::str::Chars<'_>) -> Option<u32> {
    let mut value = 0;
    for _ in 0..4 {
        value = value * 16 + chars.next()?.to_digit(16)?;
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, want: &str, error: bool) {
        let mut got = Vec::new();
        let result = parse_fields(line, &mut |name, value| got.push(format!("{name}={value}")));
        assert_eq!((got.join(" ").as_str(), result.is_err()), (want, error), "{line}");
    }

    #[test]
    fn fields_of_objects() {
        check(r#"{"a":1,"b":{"c":"x","d":{"e":true}},"n":null,"l":[1,{"z":2}]}"#, "a=1 b_c=x b_d_e=true", false);
        check(r#"{"foo.bar":"10ms","1st":-1.5e3,"":"x"}"#, "foo_bar=10ms _1st=-1.5e3", false);
        check(r#"{" ":{"":"x"},"a":{"":"y"}}"#, "=x a=y", false);
        check(r#"{"a":"x\"\u00e9\ud83d\ude00\n"}"#, "a=x\"é😀\n", false);
        check(r#" { } trailing"#, "", false);
    }

    #[test]
    fn fields_before_a_fault_are_returned() {
        check(r#"{"a":1,"b":"#, "a=1", true);
        check(r#"{"a":"x"#, "", true);
        check(r#"{"a":nope}"#, "", true);
        check(r#"{"a":1 "b":2}"#, "a=1", true);
        check(r#"{"a":[1,2}"#, "", true);
        check("broken", "", true);
        check(r#"{"a":"\"#, "", true);
        check(r#"{"a":1,"b":12"#, "a=1", true);
        check(r#"{"a":{"b":1,"c":tr"#, "a_b=1", true);
    }

    #[test]
    fn paths() {
        let document = r#"{"a":{"b":[10,{"c d":"x"}]},"e":null,"a2":"2","a":"again"}"#;
        for (text, want) in [
            ("a.b[0]", "10"),
            (r#"a.b[1]["c d"]"#, "x"),
            (r#"["a"].b[1]"#, r#"{"c d":"x"}"#),
            ("a.b[7]", ""),
            ("e", ""),
            ("a2", "2"),
            ("nope.x", ""),
        ] {
            let paths = [parse_path(text).expect(text), parse_path("a.b").expect("a.b")];
            let got = lookup_paths(document, &paths).expect(text);
            assert_eq!((got.values[0].as_ref(), got.values[1].as_ref()), (want, r#"[10,{"c d":"x"}]"#), "{text}");
            assert_eq!(got.fault, None, "{text}");
        }
        for text in ["", ".", "a.", "a..b", "a[", "a[x]", "a[\"x]", ".a", "a b"] {
            assert!(parse_path(text).is_err(), "{text}");
        }
    }

    #[test]
    fn paths_into_truncated_lines() {
        let check = |line: &str, want: &[&str], fault: bool| {
            let paths = ["a", "b.c", "d"].map(|text| parse_path(text).expect(text));
            let got = lookup_paths(line, &paths).expect(line);
            assert_eq!(
                (got.values, got.fault.is_some()),
                (want.iter().map(|v| Cow::Borrowed(*v)).collect(), fault),
                "{line}"
            );
        };
        check(r#"{"a":"x","b":{"c":2,"e":"and th"#, &["x", "2", ""], false);
        check(r#"{"a":"x","d":"and th"#, &["x", "", ""], true);
        check(r#"{"d":1,"a":12"#, &["", "", "1"], true);
        check(r#"{"d":1,"z":[1,2"#, &["", "", "1"], false);
        check(r#"{"a":1 and more"#, &["1", "", ""], false);
        check("[1]", &["", "", ""], false);
        assert!(lookup_paths("a=b", &[parse_path("a").expect("a path")]).is_err());
    }

    #[test]
    fn packed_lines() {
        let (line, labels) =
            unpack(r#"{"app":"x","_entry":"the line","n":1}"#).expect("an object").expect("a packed line");
        assert_eq!((line.as_ref(), labels.len()), ("the line", 1));
        assert_eq!(unpack(r#"{"app":"x"}"#), Ok(None));
        assert!(unpack("x").is_err());
    }
}
