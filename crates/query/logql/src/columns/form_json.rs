//! Finds the fields of a form whose lines are JSON.
//!
//! The placeholder `0` is valid inside a string and as a value. So the ordinary parser can read the text of a form such
//! as `{"status":0,"path":"/users/0"}`, and the position of a value in it tells which slots make up the field.

use super::forms::{FormDecoder, FormFields, FormSlot, TextForm, WantedNames};
use crate::capture_regex::{Decided, Undecided};
use crate::line_parsers::json::{self, JsonPathStep};
use crate::line_parsers::{LineParser, span_in};
use crate::row::sanitize_label_name;
use encoding::json_scanner::find_closing_quote;
use log_columns::ByteSet;
use std::cell::Cell;

/// Each prefix of a path is looked up, so the work grows with the square of its length.
const MAX_PATH_STEPS: usize = 16;

/// Whether `parser` rejects each line of the form at its first byte. The form must not be empty.
pub(super) fn is_never_json(form: &TextForm, parser: &LineParser) -> bool {
    let openers = match parser {
        LineParser::JsonPaths(..) => ByteSet::of(b"{[\""),
        _ => ByteSet::of(b"{"),
    };
    let valid_starts = openers.union(ByteSet::BLANKS);

    match form.slots_in(&(0..1)) {
        [slot] => !slot.shape.can_be_empty() && !slot.shape.bytes.intersects(valid_starts),
        _ => !valid_starts.contains(form.text.as_bytes()[0]),
    }
}

/// A form in which each slot is part of a string, a whole value, or all members of an object.
pub(super) struct JsonForm<'f> {
    form: &'f TextForm,
    /// The text of the form, in which the unknown objects are empty. Offsets are unchanged.
    text: String,
    unknown_objects: Vec<UnknownObject<'f>>,
}

/// An object whose members are one slot, so that its keys differ from line to line.
struct UnknownObject<'f> {
    key: &'f str,
    /// The number of objects and arrays around it.
    depth: usize,
}

impl<'f> JsonForm<'f> {
    /// Fails if the value of a slot could change the structure of the document.
    pub fn new(form: &'f TextForm) -> Decided<JsonForm<'f>> {
        let mut json = JsonForm { form, text: form.text.clone(), unknown_objects: Vec::new() };
        let mut last_string = "";
        let mut depth = 0usize;

        let mut symbols = form.symbols(0..form.text.len());
        while let Some((at, byte, slot)) = symbols.next() {
            if let Some(slot) = slot {
                json.add_unquoted_slot(slot, last_string, depth)?;
                continue;
            }
            match byte {
                b'"' => {
                    last_string = read_string(form, at)?;
                    // Skips the contents and the closing quote.
                    symbols.nth(last_string.len());
                }
                b'{' | b'[' => depth += 1,
                b'}' | b']' if depth == 0 => return Err(Undecided::ANYWAY),
                b'}' | b']' => depth -= 1,
                _ => {}
            }
        }
        Ok(json)
    }

    fn add_unquoted_slot(&mut self, slot: &FormSlot, key: &'f str, depth: usize) -> Decided<()> {
        let before = byte_before(&self.form.text, slot.at);
        let after = byte_after(&self.form.text, slot.at);

        let is_value = before == Some(b':') && matches!(after, Some(b',' | b'}'));
        if is_value {
            return slot.require(slot.shape.is_json_value);
        }

        let fills_object = before == Some(b'{') && after == Some(b'}');
        slot.require(fills_object && slot.shape.fits_in_braces && !key.contains('\\'))?;
        self.text.replace_range(slot.at..=slot.at, " ");
        self.unknown_objects.push(UnknownObject { key, depth: depth - 1 });
        Ok(())
    }

    /// Returns the wanted fields of `| json` or `| unpack`.
    pub fn find_fields(&self, parser: &LineParser, wanted: &WantedNames<'_>) -> Decided<FormFields> {
        if self.unknown_objects.iter().any(|object| object.may_hold(wanted)) {
            return Err(Undecided::ANYWAY);
        }

        let mut fields = Vec::new();
        let parsed = parser.parse(&self.text, wanted.contains, &mut |name, value| {
            let form = self.value_form(&value, FormDecoder::JsonValue);
            fields.push(form.map(|form| (name.into_owned(), form)));
        });
        if parsed.is_err() {
            return Err(Undecided::ANYWAY);
        }
        fields.into_iter().collect()
    }

    /// Returns the wanted fields of `| extract_fields`, and the offset after the object.
    pub fn find_all_members(&self, wanted: &WantedNames<'_>) -> Decided<(FormFields, usize)> {
        // Only a key of ASCII has the same name as with `| json`.
        if self.unknown_objects.iter().any(|object| !object.key.is_ascii() || object.may_hold(wanted)) {
            return Err(Undecided::ANYWAY);
        }

        let mut fields = Vec::new();
        let parsed = json::parse_all_members(&self.text, wanted.contains, &Cell::new(false), &mut |name, value| {
            let form = self.value_form(&value, FormDecoder::JsonPath(Vec::new()));
            fields.push(form.map(|form| (name.into_owned(), form)));
        });
        let end = parsed.map_err(|_| Undecided::ANYWAY)?;
        Ok((fields.into_iter().collect::<Decided<_>>()?, end))
    }

    /// Returns the wanted fields of `| json name="path"`.
    pub fn find_paths(
        &self,
        names: &[String],
        paths: &[Vec<JsonPathStep>],
        wanted: &WantedNames<'_>,
    ) -> Decided<FormFields> {
        // Parsers do not look into arrays, so only a whole valid document rules out a fault on the way to a value.
        if serde_json::from_str::<serde::de::IgnoredAny>(&self.text).is_err() {
            return Err(Undecided::ANYWAY);
        }

        let mut fields = Vec::new();
        for (name, path) in names.iter().zip(paths) {
            let form = self.find_path(path)?;
            let continues_in_slot = matches!(&form.decoder, FormDecoder::JsonPath(rest) if !rest.is_empty());
            if (wanted.contains)(name) {
                fields.push((name.clone(), form));
            } else if continues_in_slot {
                // The slot would never be decoded, so a fault in it would go unnoticed.
                return Err(Undecided::ANYWAY);
            }
        }
        Ok(fields)
    }

    fn find_path(&self, path: &[JsonPathStep]) -> Decided<TextForm> {
        let may_enter_unknown_object = self.unknown_objects.iter().any(|object| path.len() > object.depth);
        if path.len() > MAX_PATH_STEPS || may_enter_unknown_object {
            return Err(Undecided::ANYWAY);
        }
        // Any value of a repeated key could have the element.
        let has_index = path.iter().any(|step| matches!(step, JsonPathStep::Index(_)));
        if has_index && self.may_repeat_key_of(path) {
            return Err(Undecided::ANYWAY);
        }

        let prefixes: Vec<_> = (1..=path.len()).map(|len| path[..len].to_vec()).collect();
        let values = match json::lookup_paths(&self.text, &prefixes) {
            Ok(found) if found.fault.is_none() => found.values,
            _ => return Err(Undecided::ANYWAY),
        };

        // Follow the path to its end, or to a slot that may hold an array. The decoder takes the remaining steps.
        for (step, value) in values.iter().enumerate() {
            let rest = &path[step + 1..];
            let form = self.value_form(value, FormDecoder::JsonPath(rest.to_vec()))?;
            let may_be_array = matches!(form.decoder, FormDecoder::JsonPath(_));
            match rest.first() {
                None => return Ok(form),
                Some(JsonPathStep::Index(_)) if may_be_array => return Ok(form),
                Some(_) if may_be_array => break,
                Some(_) => {}
            }
        }
        Err(Undecided::ANYWAY)
    }

    fn may_repeat_key_of(&self, path: &[JsonPathStep]) -> bool {
        // With escapes, one key has several spellings.
        if self.text.contains('\\') {
            return true;
        }
        for step in path {
            if let JsonPathStep::Key(key) = step
                && self.text.matches(&format!("\"{key}\"")).count() > 1
            {
                return true;
            }
        }
        false
    }

    /// Returns the form of a value that a parser found in `self.text`. `unquoted` decodes a slot that may be null or an
    /// array.
    fn value_form(&self, value: &str, unquoted: FormDecoder) -> Decided<TextForm> {
        if value.is_empty() {
            return Ok(TextForm::default());
        }
        // A value that the parser had to unescape is a copy, and has no position.
        let span = span_in(value, &self.text).ok_or(Undecided::ANYWAY)?;
        let is_string = self.text[..span.start].ends_with('"');

        let mut form = self.form.slice(span);
        if is_string && form.may_have(ByteSet::of(b"\\")) {
            form.decoder = FormDecoder::JsonString;
        } else if !is_string && form.only_slot().is_some_and(|slot| slot.may_have(b"[n")) {
            form.decoder = unquoted;
        }
        Ok(form)
    }
}

impl UnknownObject<'_> {
    /// The label of a nested field contains the keys of all objects around it.
    fn may_hold(&self, wanted: &WantedNames<'_>) -> bool {
        if self.depth == 0 {
            return true;
        }
        let Some(names) = wanted.all else { return true };

        let key = sanitize_label_name(self.key);
        names.iter().any(|name| name.contains(key.trim_start_matches('_')))
    }
}

/// Returns the contents of a string. Fails if a slot is part of a key, or could end the string.
fn read_string(form: &TextForm, opening_quote: usize) -> Decided<&str> {
    let start = opening_quote + 1;
    let end = find_closing_quote(form.text.as_bytes(), start).ok_or(Undecided::ANYWAY)?;

    let is_key = byte_after(&form.text, end) == Some(b':');
    for slot in form.slots_in(&(start..end)) {
        slot.require(!is_key && form.stays_in_quotes(slot))?;
    }
    Ok(&form.text[start..end])
}

/// Skips white space.
fn byte_before(text: &str, at: usize) -> Option<u8> {
    text.as_bytes()[..at].trim_ascii_end().last().copied()
}

/// Skips white space.
fn byte_after(text: &str, at: usize) -> Option<u8> {
    text.as_bytes()[at + 1..].trim_ascii_start().first().copied()
}
