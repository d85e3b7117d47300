//! Finds the fields of all lines of a form at once.
//!
//! The parser runs over the text with its placeholders. The result holds for all lines if, by the shapes of the slots,
//! no value can change how the text is divided.

use super::form_captures::{find_captures, find_groups};
use super::forms::{FormDecoder, FormSlot, TextForm};
use crate::capture_regex::{Decided, Undecided};
use crate::line_parsers::json::{self, JsonPathStep};
use crate::line_parsers::logfmt::{self, LogfmtMode};
use crate::line_parsers::response_size::{SIZE_LABEL, SIZE_RULES};
use crate::line_parsers::{LineParser, span_in};
use crate::row::{ERROR_DETAILS, sanitize_label_name};
use log_columns::ByteSet;
use std::ops::Range;

const ANYWAY: Undecided = Undecided::ANYWAY;

pub(super) type FormFields = Vec<(String, TextForm)>;

pub(super) struct WantedNames<'w> {
    /// Includes all wanted names, if they can be listed.
    pub all: Option<&'w [String]>,
    pub contains: &'w dyn Fn(&str) -> bool,
}

/// Returns the wanted fields, and the details of an error as a field.
pub(super) fn parse_form(parser: &LineParser, form: &TextForm, wanted: &WantedNames<'_>) -> Decided<FormFields> {
    if !form.is_plain() {
        return Err(ANYWAY);
    }
    let fields = match parser {
        _ if form.slots.is_empty() => parse_literal(parser, &form.text, wanted),
        LineParser::Json | LineParser::JsonPaths(..) | LineParser::Unpack if is_never_json(form, parser) => {
            parse_literal(parser, &form.text, wanted)
        }
        LineParser::Json | LineParser::Unpack => JsonForm::new(form)?.fields(parser, wanted).ok_or(ANYWAY)?,
        LineParser::JsonPaths(names, paths) => JsonForm::new(form)?.values_at(names, paths, wanted).ok_or(ANYWAY)?,
        LineParser::Logfmt(mode, _) if !mode.strict && !mode.keep_empty && !may_have_pair(form) => Vec::new(),
        LineParser::Logfmt(mode, keys) => find_pairs(form, *mode, &mut |key| {
            let mut names = Vec::new();
            logfmt::name_key(key, keys, wanted.contains, |name| names.push(name.into_owned()));
            names
        })?,
        LineParser::Pattern(pattern) => find_captures(form, pattern, wanted)?,
        LineParser::Regexp(regex) => find_groups(form, regex, wanted)?,
        LineParser::ResponseSize => find_response_size(form)?,
    };
    // If the first value of a name can be absent, a later one may count.
    let is_repeated = |at: usize| fields[at + 1..].iter().any(|(name, _)| *name == fields[at].0);
    (0..fields.len()).all(|at| fields[at].1.is_plain() || !is_repeated(at)).then_some(fields).ok_or(ANYWAY)
}

/// Does for a form what [`crate::line_parsers::response_size::SizeRules::find`] does.
fn find_response_size(form: &TextForm) -> Decided<FormFields> {
    let wanted = WantedNames { all: Some(&SIZE_RULES.fields), contains: &|name| SIZE_RULES.rank(name).is_some() };
    for parser in &SIZE_RULES.parsers {
        let mut fields = parse_form(parser, form, &wanted)?;
        fields.retain(|(name, _)| name != ERROR_DETAILS);
        let Some((_, size)) = fields.into_iter().min_by_key(|(name, _)| SIZE_RULES.rank(name)) else { continue };

        // Only the value tells whether another kind of field exists.
        if !size.is_plain() {
            return Err(ANYWAY);
        }
        return Ok(vec![(SIZE_LABEL.to_owned(), size)]);
    }
    Ok(Vec::new())
}

fn parse_literal(parser: &LineParser, text: &str, wanted: &WantedNames<'_>) -> FormFields {
    let field = |name: &str, text: String| (name.to_owned(), TextForm { text, ..TextForm::default() });
    let mut fields = Vec::new();
    let result = parser.parse(text, wanted.contains, &mut |name, value| fields.push(field(&name, value.into_owned())));
    fields.extend(result.err().map(|details| field(ERROR_DETAILS, details)));
    fields
}

fn is_never_json(form: &TextForm, parser: &LineParser) -> bool {
    let starts =
        ByteSet::BLANKS.union(ByteSet::of(if let LineParser::JsonPaths(..) = parser { b"{[\"" } else { b"{" }));
    match form.slots_in(&(0..1)) {
        [slot] => !slot.shape.can_be_empty() && !slot.shape.bytes.intersects(starts),
        _ => !starts.contains(form.text.as_bytes()[0]),
    }
}

/// A form whose slots are within strings, or whole values, or all members of an object.
struct JsonForm<'f> {
    form: &'f TextForm,
    /// With a space for each slot of members.
    text: String,
    /// The name of each object whose members are a slot, and how many objects and arrays it is in.
    unknown_objects: Vec<(&'f str, usize)>,
}

impl<'f> JsonForm<'f> {
    fn new(form: &'f TextForm) -> Decided<JsonForm<'f>> {
        let bytes = form.text.as_bytes();
        let next_after = |at: usize| bytes[at + 1..].trim_ascii_start().first().copied();
        let mut json = JsonForm { form, text: form.text.clone(), unknown_objects: Vec::new() };
        let mut key = "";
        let mut depth = 0usize;
        let mut symbols = form.symbols(0..bytes.len());
        while let Some((at, byte, slot)) = symbols.next() {
            match (byte, slot) {
                (b'"', _) => {
                    let end = encoding::json_scanner::find_closing_quote(bytes, at + 1).ok_or(ANYWAY)?;
                    let is_key = next_after(end) == Some(b':');
                    form.slots_in(&(at..end))
                        .iter()
                        .try_for_each(|slot| slot.require(!is_key && stays_in_quotes(form, slot)))?;
                    key = &form.text[at + 1..end];
                    symbols.nth(end - at - 1);
                }
                (b'{' | b'[', _) => depth += 1,
                (b'}' | b']', _) => depth = depth.checked_sub(1).ok_or(ANYWAY)?,
                (_, Some(slot)) => match (bytes[..at].trim_ascii_end().last(), next_after(at)) {
                    (Some(b':'), Some(b',' | b'}')) if slot.shape.is_json_value => {}
                    (Some(b'{'), Some(b'}')) if slot.shape.fits_in_braces && !key.contains('\\') => {
                        json.text.replace_range(at..=at, " ");
                        json.unknown_objects.push((key, depth - 1));
                    }
                    _ => return Err(Undecided(Some(at))),
                },
                _ => {}
            }
        }
        Ok(json)
    }

    fn fields(&self, parser: &LineParser, wanted: &WantedNames<'_>) -> Option<FormFields> {
        for (key, depth) in &self.unknown_objects {
            (*depth > 0).then_some(())?;
            let part = sanitize_label_name(key);
            wanted.all?.iter().all(|name| !name.contains(part.trim_start_matches('_'))).then_some(())?;
        }
        let mut fields = Vec::new();
        let parsed = parser.parse(&self.text, wanted.contains, &mut |name, value| {
            fields.push(self.value_form(&value, FormDecoder::JsonValue).map(|form| (name.into_owned(), form)));
        });
        parsed.ok().and_then(|_| fields.into_iter().collect())
    }

    fn values_at(&self, names: &[String], paths: &[Vec<JsonPathStep>], wanted: &WantedNames<'_>) -> Option<FormFields> {
        // Parsers do not look into arrays, so only a whole valid document rules out a fault on the way to a value.
        serde_json::from_str::<serde::de::IgnoredAny>(&self.text).ok()?;
        let mut fields = Vec::new();
        for (name, path) in names.iter().zip(paths) {
            let form = self.value_at(path)?;
            let looks_into_array = matches!(&form.decoder, FormDecoder::JsonPath(rest) if !rest.is_empty());
            if (wanted.contains)(name) {
                fields.push((name.clone(), form));
            } else if looks_into_array {
                return None;
            }
        }
        Some(fields)
    }

    fn value_at(&self, path: &[JsonPathStep]) -> Option<TextForm> {
        const MAX_STEPS: usize = 16;
        if path.len() > MAX_STEPS || self.unknown_objects.iter().any(|(_, depth)| path.len() > *depth) {
            return None;
        }
        let prefixes: Vec<_> = (1..=path.len()).map(|len| path[..len].to_vec()).collect();
        let values = json::lookup_paths(&self.text, &prefixes).ok().filter(|found| found.fault.is_none())?.values;
        if path.iter().any(|step| matches!(step, JsonPathStep::Index(_))) {
            // Any value of a repeated name could have the element.
            let is_repeated = |step: &JsonPathStep| matches!(step, JsonPathStep::Key(key) if self.text.matches(&format!("\"{key}\"")).count() > 1);
            (!self.text.contains('\\') && !path.iter().any(is_repeated)).then_some(())?;
        }

        for (value, len) in values.iter().zip(1..) {
            let form = self.value_form(value, FormDecoder::JsonPath(path[len..].to_vec()))?;
            match (&form.decoder, path.get(len)) {
                (_, None) | (FormDecoder::JsonPath(_), Some(JsonPathStep::Index(_))) => return Some(form),
                (FormDecoder::JsonPath(_), _) => return None,
                _ => {}
            }
        }
        None
    }

    /// `unquoted` decodes a slot that may be null or an array.
    fn value_form(&self, value: &str, unquoted: FormDecoder) -> Option<TextForm> {
        if value.is_empty() {
            return Some(TextForm::default());
        }
        let span = span_in(value, &self.text)?;
        let is_string = self.text[..span.start].ends_with('"');
        let form = self.form.slice(span);
        let decoder = match form.only_slot() {
            _ if is_string && form.may_have(ByteSet::of(b"\\")) => FormDecoder::JsonString,
            Some(slot) if !is_string && slot.shape.bytes.intersects(ByteSet::of(b"[n")) => unquoted,
            _ => FormDecoder::Plain,
        };
        Some(TextForm { decoder, ..form })
    }
}

fn stays_in_quotes(form: &TextForm, slot: &FormSlot) -> bool {
    slot.shape.fits_in_quotes && !form.text[..slot.at].ends_with('\\')
}

/// Whether `=` can follow a word that begins the line or follows white space. In JSON it usually cannot.
fn may_have_pair(form: &TextForm) -> bool {
    let mut may_be_in_key = true;
    form.symbols(0..form.text.len()).any(|(_, byte, slot)| {
        let bytes = slot.map_or(ByteSet::of(&[byte]), |slot| slot.shape.bytes);
        may_be_in_key = may_be_in_key && byte != b'"' || bytes.intersects(ByteSet::BLANKS);
        may_be_in_key && bytes.contains(b'=')
    })
}

/// `names_of` returns the wanted labels of a key.
fn find_pairs(form: &TextForm, mode: LogfmtMode, names_of: &mut dyn FnMut(&str) -> Vec<String>) -> Decided<FormFields> {
    let mut fields = Vec::new();
    let mut start = 0;
    while let Some(blanks) = form.text.as_bytes()[start..].iter().position(|byte| *byte > b' ') {
        let token = logfmt::read_token(&form.text, start + blanks);
        let range = start + blanks..token.end;
        start = token.end;
        (token.fault.is_none() || !mode.strict).then_some(()).ok_or(ANYWAY)?;
        let Some(key) = certain_key(form, &range, mode)? else { continue };

        for name in names_of(key) {
            let whole = TextForm {
                decoder: FormDecoder::LogfmtPair { keeps_empty: mode.keep_empty },
                ..form.slice(range.clone())
            };
            let value =
                token.pair.as_ref().and_then(|(_, value)| span_in(value, &form.text)).map(|span| form.slice(span));
            let is_unchanged = |value: &TextForm| {
                value.only_slot().is_some_and(|slot| !slot.shape.can_be_empty())
                    && !value.may_have(ByteSet::of(b"\\=\x80"))
            };
            fields.push((name, value.filter(is_unchanged).unwrap_or(whole)));
        }
    }
    Ok(fields)
}

/// Returns the key of a token, if it can be a pair. Fails if its key or its end depends on a value.
fn certain_key<'f>(form: &'f TextForm, token: &Range<usize>, mode: LogfmtMode) -> Decided<Option<&'f str>> {
    let text = &form.text[token.clone()];
    let slots = form.slots_in(token);
    let lacks = |slot: &FormSlot, bytes: &[u8]| !slot.shape.bytes.intersects(ByteSet::of(bytes));
    let is_word = |slot: &FormSlot| lacks(slot, b"\"") && !slot.shape.bytes.intersects(ByteSet::BLANKS);

    let key = &text[..text.find(['=', '"']).unwrap_or(text.len())];
    let Some(value) = text[key.len()..].strip_prefix('=').filter(|_| !key.is_empty()) else {
        let is_skipped = !text.contains('=') && !mode.keep_empty && !mode.strict;
        slots.iter().try_for_each(|slot| slot.require(is_skipped && lacks(slot, b"=")))?;
        return Ok(slots.is_empty().then_some(key));
    };
    let value_start = token.end - value.len();
    let is_certain = |slot: &FormSlot| match value.strip_prefix('"') {
        _ if slot.at < value_start || key.contains(char::REPLACEMENT_CHARACTER) => false,
        Some(quoted) => {
            let end = encoding::json_scanner::find_closing_quote(quoted.as_bytes(), 0);
            let is_valid = !mode.strict || lacks(slot, b"\\") && !quoted.contains('\\');
            end.is_some_and(|end| slot.at <= value_start + end) && stays_in_quotes(form, slot) && is_valid
        }
        None => is_word(slot) && !value.contains('"') && (!mode.strict || lacks(slot, b"=")),
    };
    slots.iter().try_for_each(|slot| slot.require(is_certain(slot))).map(|()| Some(key))
}
