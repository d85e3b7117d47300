//! The `json` and `unpack` stages. They allocate only for keys and values that they return.

use super::any_format::push_field_name;
use crate::row::{MAX_ADDED_BYTES, is_label_name, sanitize_label_name, too_large_text};
use encoding::json_scanner::{JsonExpected, JsonResult, JsonScanner, JsonSyntaxError, RawString, decode_escape};
use std::borrow::Cow;
use std::cell::{Cell, RefCell};

pub(super) type FieldSink<'l, 's> = dyn FnMut(Cow<'l, str>, Cow<'l, str>) + 's;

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
    #[inline]
    fn from_string(line: &'l str, string: RawString) -> RawJsonValue<'l> {
        RawJsonValue::Text(&line[string.range], string.has_escapes)
    }

    /// Reads the next value of `line`. The contents of objects and arrays are not checked.
    fn read(scanner: &mut JsonScanner<'_>, line: &'l str) -> JsonResult<RawJsonValue<'l>> {
        Ok(match scanner.peek() {
            Some(b'"') => RawJsonValue::from_string(line, scanner.read_raw_string()?),
            Some(b'{') => RawJsonValue::Object(&line[scanner.skip_nested()?]),
            Some(b'[') => RawJsonValue::Array(&line[scanner.skip_nested()?]),
            _ => match &line[scanner.read_word()] {
                "null" => RawJsonValue::Null,
                word @ ("true" | "false") => RawJsonValue::Plain(word),
                word if !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit()) => RawJsonValue::Plain(word),
                word if word.parse::<f64>().is_ok() && !word.starts_with(char::is_alphabetic) => {
                    RawJsonValue::Plain(word)
                }
                _ => return Err(scanner.error(JsonExpected::Value)),
            },
        })
    }

    /// Like `read`, but fails for a number at the end of the line, because digits may be missing.
    fn read_complete(scanner: &mut JsonScanner<'_>, line: &'l str) -> JsonResult<RawJsonValue<'l>> {
        match RawJsonValue::read(scanner, line)? {
            RawJsonValue::Plain(_) | RawJsonValue::Null if scanner.offset() == line.len() => {
                Err(scanner.error(JsonExpected::Delimiter))
            }
            value => Ok(value),
        }
    }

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

/// Calls `found` with each wanted field of an object, until `is_done` is set. Fields of nested objects are named
/// `outer_inner`. Arrays and nulls are skipped. Returns the position after the object.
///
/// # Errors
/// Returns the message of the parser that Loki uses. Fields before the fault have been passed to `found`.
pub(crate) fn parse_wanted_fields<'l>(
    line: &'l str,
    is_wanted: &dyn Fn(&str) -> bool,
    is_done: &Cell<bool>,
    found: &mut FieldSink<'l, '_>,
) -> Result<usize, String> {
    ObjectFlattener::new(line, is_wanted, is_done, found).read_line()
}

/// Like [`parse_wanted_fields`], but names keep the letters of all scripts, an array is a field with its text, and null
/// is an empty one.
pub(crate) fn parse_all_members<'l>(
    line: &'l str,
    is_wanted: &dyn Fn(&str) -> bool,
    is_done: &Cell<bool>,
    found: &mut FieldSink<'l, '_>,
) -> Result<usize, String> {
    ObjectFlattener { follows_loki: false, ..ObjectFlattener::new(line, is_wanted, is_done, found) }.read_line()
}

/// Like [`parse_wanted_fields`]. `found` also gets the keys that lead to each field, outermost first.
pub(crate) fn parse_fields_with_keys<'l>(
    line: &'l str,
    mut found: impl FnMut(Cow<'l, str>, Cow<'l, str>, &[Cow<'l, str>]),
) -> Result<usize, String> {
    let keys = RefCell::new(Vec::new());
    let is_done = Cell::new(false);
    let mut add_keys = |name: Cow<'l, str>, value: Cow<'l, str>| found(name, value, &keys.borrow());
    let mut flattener = ObjectFlattener {
        line,
        is_wanted: &|_| true,
        is_done: &is_done,
        found: &mut add_keys,
        keys: Some(&keys),
        path: String::new(),
        copied_bytes: 0,
        follows_loki: true,
    };
    flattener.read_line()
}

/// Returns the text that Loki puts in `__error_details__` for an error.
fn loki_message(error: JsonSyntaxError) -> String {
    let message = match error.expected {
        JsonExpected::Colon => "Malformed JSON error",
        JsonExpected::ArrayEnd => "Value is array, but can't find closing ']' symbol",
        JsonExpected::ClosingQuote => "Value is string, but can't find closing '\"' symbol",
        JsonExpected::Delimiter => "Value looks like Number/Boolean/None, but can't find its end: ',' or '}' symbol",
        JsonExpected::Value => "Unknown value type",
        _ => "Value looks like object, but can't find closing '}' symbol",
    };
    message.to_owned()
}

struct ObjectFlattener<'l, 's> {
    line: &'l str,
    is_wanted: &'s dyn Fn(&str) -> bool,
    is_done: &'s Cell<bool>,
    found: &'s mut FieldSink<'l, 's>,
    /// The keys that lead to the current object or field, if the caller wants them.
    keys: Option<&'s RefCell<Vec<Cow<'l, str>>>>,
    /// The label name of the current object or field.
    path: String,
    /// Each field of an object repeats the object's name. Too many such bytes end the scan.
    copied_bytes: usize,
    /// Names have only ASCII, and arrays and nulls are skipped.
    follows_loki: bool,
}

impl<'l, 's> ObjectFlattener<'l, 's> {
    fn new(
        line: &'l str,
        is_wanted: &'s dyn Fn(&str) -> bool,
        is_done: &'s Cell<bool>,
        found: &'s mut FieldSink<'l, 's>,
    ) -> ObjectFlattener<'l, 's> {
        let path = String::new();
        ObjectFlattener { line, is_wanted, is_done, found, keys: None, path, copied_bytes: 0, follows_loki: true }
    }

    fn extend_path(&mut self, key: &str) {
        if self.follows_loki { push_key(&mut self.path, key) } else { push_field_name(&mut self.path, key) }
    }

    fn read_line(&mut self) -> Result<usize, String> {
        let mut scanner = JsonScanner::new(self.line.as_bytes());
        match self.read_object(&mut scanner, 0) {
            Ok(()) => Ok(scanner.offset()),
            Err(_) if self.is_done.get() => Ok(scanner.offset()),
            Err(_) if self.copied_bytes > MAX_ADDED_BYTES => Err(too_large_text()),
            Err(error) => Err(loki_message(error)),
        }
    }

    fn read_object(&mut self, scanner: &mut JsonScanner<'_>, depth: usize) -> JsonResult<()> {
        let prefix_len = self.path.len();
        read_members(scanner, |scanner, key| {
            let key = RawJsonValue::from_string(self.line, key).label();
            if let Some(keys) = self.keys {
                let mut keys = keys.borrow_mut();
                keys.truncate(depth);
                keys.push(key.clone());
            }
            self.path.truncate(prefix_len);
            if scanner.peek() == Some(b'{') && depth < MAX_DEPTH {
                self.extend_path(&key);
                return self.read_object(scanner, depth + 1);
            }
            let value = RawJsonValue::read_complete(scanner, self.line)?;
            let is_skipped = self.follows_loki && matches!(value, RawJsonValue::Array(_) | RawJsonValue::Null);
            if is_skipped || matches!(value, RawJsonValue::Object(_)) {
                return Ok(());
            }

            let name = match key {
                Cow::Borrowed(name) if prefix_len == 0 && is_label_name(name) => (self.is_wanted)(name).then_some(key),
                _ if prefix_len > 0 && self.copied_bytes > MAX_ADDED_BYTES => {
                    return Err(scanner.error(JsonExpected::Value));
                }
                _ => {
                    self.copied_bytes += prefix_len;
                    self.extend_path(&key);
                    (self.is_wanted)(&self.path).then(|| self.path.clone().into())
                }
            };
            // As in Loki, a field with an empty name is only allowed in a nested object.
            if let Some(name) = name.filter(|name| depth > 0 || !name.is_empty()) {
                (self.found)(name, value.label());
            }
            // Only an error ends the scan.
            if self.is_done.get() { Err(scanner.error(JsonExpected::Value)) } else { Ok(()) }
        })
    }
}

/// Like [`JsonScanner::read_raw_object`], but accepts a comma after the last member, as Loki does.
#[inline]
fn read_members<'b>(
    scanner: &mut JsonScanner<'b>,
    mut each: impl FnMut(&mut JsonScanner<'b>, RawString) -> JsonResult<()>,
) -> JsonResult<()> {
    scanner.read_raw_object(|scanner, key| {
        each(scanner, key)?;
        skip_last_comma(scanner);
        Ok(())
    })
}

#[inline]
fn skip_last_comma(scanner: &mut JsonScanner<'_>) {
    if scanner.peek() != Some(b',') {
        return;
    }
    let comma = scanner.offset();
    scanner.seek(comma + 1);
    if scanner.peek() != Some(b'}') {
        scanner.seek(comma);
    }
}

/// Appends a sanitized key to a label name. Keys of nested objects may start with a digit.
fn push_key(path: &mut String, key: &str) {
    const USUAL_NAME_BYTES: usize = 64;
    path.reserve(USUAL_NAME_BYTES.saturating_sub(path.len()));
    let is_name = is_label_name(key);
    let key = if is_name { key } else { key.trim() };
    if key.starts_with(|first: char| !path.is_empty() || first.is_ascii_digit()) {
        path.push('_');
    }
    if is_name {
        path.push_str(key);
    } else {
        path.extend(key.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }));
    }
}

/// The line and labels of a packed line; `None` if the object has no `_entry`.
pub(crate) type UnpackedLine<'l> = Option<(Cow<'l, str>, Vec<(Cow<'l, str>, Cow<'l, str>)>)>;

/// Parses a packed line: an object of strings, of which `_entry` is the original line.
pub(crate) fn unpack(line: &str) -> Result<UnpackedLine<'_>, String> {
    let mut scanner = JsonScanner::new(line.as_bytes());
    if scanner.peek() != Some(b'{') {
        return Err("expecting json object(6), but it is not".into());
    }
    let mut entry = None;
    let mut labels = Vec::new();
    read_members(&mut scanner, |scanner, key| {
        let value = RawJsonValue::read(scanner, line)?;
        if let RawJsonValue::Text(..) = value {
            match RawJsonValue::from_string(line, key).label() {
                key if key == "_entry" => entry = Some(value.label()),
                Cow::Borrowed(key) => labels.push((sanitize_label_name(key), value.label())),
                Cow::Owned(key) => labels.push((Cow::Owned(sanitize_label_name(&key).into_owned()), value.label())),
            }
        }
        Ok(())
    })
    .map_err(loki_message)?;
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
    let mut scanner = JsonScanner::new(line.as_bytes());
    if !matches!(scanner.peek(), Some(b'{' | b'[' | b'"')) {
        return Err(loki_message(scanner.error(JsonExpected::Object)));
    }
    let active: Vec<(usize, &[JsonPathStep])> = paths.iter().map(Vec::as_slice).enumerate().collect();
    // Ignore the error: values that were found before it are valid.
    let _ = descend_paths(&mut scanner, line, &active, &mut found, 0);
    let values = found.values.into_iter().map(|value| value.map_or(Cow::Borrowed(""), RawJsonValue::label));
    Ok(PathLookup { values: values.collect(), fault: found.fault })
}

/// Returns the value at a path within an array, which is empty if there is none. `None` if the array is malformed.
pub(crate) fn lookup_in_array<'l>(array: &'l str, path: &[JsonPathStep]) -> Option<Cow<'l, str>> {
    let mut found = PathValues { values: vec![None], fault: None };
    let mut scanner = JsonScanner::new(array.as_bytes());
    descend_paths(&mut scanner, array, &[(0, path)], &mut found, 0).ok()?;
    let is_valid = found.fault.is_none() && scanner.offset() == array.len();
    is_valid.then(|| found.values[0].map_or(Cow::Borrowed(""), RawJsonValue::label))
}

struct PathValues<'l> {
    values: Vec<Option<RawJsonValue<'l>>>,
    fault: Option<String>,
}

/// Reads the value at the current position once for all paths that lead into it.
fn descend_paths<'l>(
    scanner: &mut JsonScanner<'_>,
    line: &'l str,
    active: &[(usize, &[JsonPathStep])],
    found: &mut PathValues<'l>,
    depth: usize,
) -> JsonResult<()> {
    let whole = active.iter().any(|(_, steps)| steps.is_empty());
    let inner = active.iter().any(|(_, steps)| !steps.is_empty());
    if whole || !inner || depth >= MAX_DEPTH {
        let start = scanner.offset();
        match RawJsonValue::read_complete(scanner, line) {
            Ok(value) => {
                for (at, _) in active.iter().filter(|(_, steps)| steps.is_empty()) {
                    found.values[*at].get_or_insert(value);
                }
            }
            Err(error) if whole => drop(found.fault.get_or_insert_with(|| loki_message(error))),
            Err(error) => return Err(error),
        }
        if !inner || depth >= MAX_DEPTH {
            return Ok(());
        }
        scanner.seek(start);
    }
    let below = |matches: &dyn Fn(&JsonPathStep) -> bool| -> Vec<(usize, &[JsonPathStep])> {
        active
            .iter()
            .filter_map(|(at, steps)| {
                steps.split_first().filter(|(step, _)| matches(step)).map(|(_, rest)| (*at, rest))
            })
            .collect()
    };
    match scanner.peek() {
        Some(b'{') => read_members(scanner, |scanner, key| {
            let key = RawJsonValue::from_string(line, key).label();
            let wanted = below(&|step| matches!(step, JsonPathStep::Key(k) if *k == key));
            if wanted.is_empty() {
                RawJsonValue::read(scanner, line).map(drop)
            } else {
                descend_paths(scanner, line, &wanted, found, depth + 1)
            }
        }),
        Some(b'[') => {
            let mut index = 0;
            scanner.read_array(|scanner| {
                let wanted = below(&|step| *step == JsonPathStep::Index(index));
                index += 1;
                if wanted.is_empty() {
                    RawJsonValue::read(scanner, line).map(drop)
                } else {
                    descend_paths(scanner, line, &wanted, found, depth + 1)
                }
            })
        }
        _ => RawJsonValue::read(scanner, line).map(drop),
    }
}

/// Resolves the escapes of a JSON string, and `\'` as Loki does. Returns `None` if one of them is invalid.
pub(crate) fn unescape(text: &str) -> Option<Cow<'_, str>> {
    if memchr::memchr(b'\\', text.as_bytes()).is_none() {
        return Some(Cow::Borrowed(text));
    }
    if let Some(plain) = unescape_quotes(text.as_bytes()) {
        return Some(Cow::Owned(plain));
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(backslash) = rest.bytes().position(|byte| byte == b'\\') {
        let (plain, escape) = rest.split_at(backslash);
        let (decoded, len) =
            if escape.starts_with("\\'") { ('\'', 2) } else { decode_escape(escape.as_bytes()).ok()? };
        out.push_str(plain);
        out.push(decoded);
        rest = &escape[len..];
    }
    out.push_str(rest);
    Some(Cow::Owned(out))
}

/// Returns `None` if a text has other escapes. JSON within a string has one every few bytes, so this does not branch.
fn unescape_quotes(text: &[u8]) -> Option<String> {
    let pairs = text.iter().zip(&text[1..]);
    let has_others = pairs.fold(false, |found, (byte, next)| found | ((*byte == b'\\') & (*next != b'"')));
    if has_others || text.ends_with(b"\\") {
        return None;
    }
    let mut plain = vec![0; text.len()];
    let mut len = 0;
    for byte in text {
        plain[len] = *byte;
        len += usize::from(*byte != b'\\');
    }
    plain.truncate(len);
    String::from_utf8(plain).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, want: &str, error: bool) {
        let mut got = Vec::new();
        let result = parse_wanted_fields(line, &|_| true, &Cell::new(false), &mut |name, value| {
            got.push(format!("{name}={value}"))
        });
        assert_eq!((got.join(" ").as_str(), result.is_err()), (want, error), "{line}");
    }

    #[test]
    fn fields_of_objects() {
        check(r#"{"a":1,"b":{"c":"x","d":{"e":true}},"n":null,"l":[1,{"z":2}]}"#, "a=1 b_c=x b_d_e=true", false);
        check(r#"{"foo.bar":"10ms","1st":-1.5e3,"":"x"}"#, "foo_bar=10ms _1st=-1.5e3", false);
        check(r#"{" ":{"":"x"},"a":{"":"y"}}"#, "=x a=y", false);
        check(r#"{"a":"x\"\u00e9\ud83d\ude00\n"}"#, "a=x\"é😀\n", false);
        check(r#" { } trailing"#, "", false);
        check(r#"{"a":{"b":1, },"c":2,}"#, "a_b=1 c=2", false);
    }

    #[test]
    fn fields_before_a_fault_are_returned() {
        check(r#"{"a":1,"b":"#, "a=1", true);
        check(r#"{"a":"x"#, "", true);
        check(r#"{"a":nope}"#, "", true);
        check(r#"{"a":1 "b":2}"#, "a=1", true);
        check(r#"{"a":[1,2}"#, "", true);
        check("broken", "", true);
        check("{,}", "", true);
        check(r#"{"a":1,,}"#, "a=1", true);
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
