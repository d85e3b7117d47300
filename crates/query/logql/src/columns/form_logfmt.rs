//! Finds the pairs of a form whose lines are logfmt, such as `status=0 msg="user 0 left"`.

use super::forms::{FormDecoder, FormFields, FormSlot, TextForm};
use crate::capture_regex::{Decided, Undecided};
use crate::line_parsers::logfmt::{self, LogfmtMode, LogfmtToken};
use crate::line_parsers::span_in;
use encoding::json_scanner::find_closing_quote;
use log_columns::ByteSet;
use std::ops::Range;

/// The parser may change or reject a value with an escape, a further `=`, or a byte that is not ASCII.
const BYTES_TO_DECODE: &[u8] = b"\\=\x80";

/// Returns the wanted fields of `| logfmt`. `names_of` returns the wanted labels that a key gives.
pub(super) fn find_pairs(
    form: &TextForm,
    mode: LogfmtMode,
    names_of: impl Fn(&str) -> Vec<String>,
) -> Decided<FormFields> {
    let mut fields = Vec::new();
    if skips_words(mode) && !may_have_pair(form) {
        return Ok(fields);
    }

    let mut position = 0;
    while let Some(blanks) = form.text.as_bytes()[position..].iter().position(|byte| *byte > b' ') {
        let start = position + blanks;
        let token = logfmt::read_token(&form.text, start);
        position = token.end;
        if mode.strict && token.fault.is_some() {
            return Err(Undecided::ANYWAY);
        }

        let Some(key) = find_key(form, start..token.end, mode)? else { continue };
        for name in names_of(key) {
            fields.push((name, value_form(form, start, &token, mode)));
        }
    }
    Ok(fields)
}

/// Whether a token without `=` gives neither a field nor an error.
fn skips_words(mode: LogfmtMode) -> bool {
    !mode.strict && !mode.keep_empty
}

/// Whether `=` can follow a word that begins the line or follows white space. In JSON it usually cannot.
fn may_have_pair(form: &TextForm) -> bool {
    let mut may_be_in_key = true;
    for (_, byte, slot) in form.symbols(0..form.text.len()) {
        let possible_bytes = match slot {
            Some(slot) => slot.shape.bytes,
            None => ByteSet::of(&[byte]),
        };
        if possible_bytes.intersects(ByteSet::BLANKS) {
            may_be_in_key = true;
        } else if byte == b'"' {
            may_be_in_key = false;
        }
        if may_be_in_key && possible_bytes.contains(b'=') {
            return true;
        }
    }
    false
}

/// Returns the key of a token, if it can be a pair. Fails if its key or its end depends on the value of a slot.
fn find_key(form: &TextForm, token: Range<usize>, mode: LogfmtMode) -> Decided<Option<&str>> {
    let text = &form.text[token.clone()];
    let key_len = text.find(['=', '"']).unwrap_or(text.len());
    let (key, after_key) = text.split_at(key_len);
    let slots = form.slots_in(&token);
    if slots.is_empty() {
        return Ok(Some(key));
    }

    let is_pair = !key.is_empty() && after_key.starts_with('=');
    if !is_pair {
        // The token can be skipped, unless a value turns it into a pair.
        let is_skipped = skips_words(mode) && !text.contains('=');
        for slot in slots {
            slot.require(is_skipped && !slot.may_have(b"="))?;
        }
        return Ok(None);
    }

    let is_valid_key = !key.contains(char::REPLACEMENT_CHARACTER);
    let value = token.start + key_len + 1..token.end;
    for slot in slots {
        slot.require(is_valid_key && stays_in_value(form, slot, &value, mode))?;
    }
    Ok(Some(key))
}

/// Whether a slot is part of a value, and can neither end it early nor fail a strict parser.
fn stays_in_value(form: &TextForm, slot: &FormSlot, value: &Range<usize>, mode: LogfmtMode) -> bool {
    if slot.at < value.start {
        return false;
    }
    let text = &form.text[value.clone()];

    if text.starts_with('"') {
        let may_have_escape = slot.may_have(b"\\") || text.contains('\\');
        if mode.strict && may_have_escape {
            return false;
        }
        let Some(closing_quote) = find_closing_quote(text.as_bytes(), 1) else { return false };
        return slot.at < value.start + closing_quote && form.stays_in_quotes(slot);
    }

    if mode.strict && slot.may_have(b"=") {
        return false;
    }
    let may_have_quote = slot.may_have(b"\"") || text.contains('"');
    !may_have_quote && !slot.shape.bytes.intersects(ByteSet::BLANKS)
}

/// Returns just the slot if its stored values are the values of the field. Otherwise, the whole pair is decoded.
fn value_form(form: &TextForm, token_start: usize, token: &LogfmtToken<'_>, mode: LogfmtMode) -> TextForm {
    if let Some((_, value)) = &token.pair
        && let Some(span) = span_in(value, &form.text)
    {
        let value = form.slice(span);
        if value.only_slot().is_some_and(|slot| !slot.shape.can_be_empty() && !slot.may_have(BYTES_TO_DECODE)) {
            return value;
        }
    }

    let mut pair = form.slice(token_start..token.end);
    pair.decoder = FormDecoder::LogfmtPair { keeps_empty: mode.keep_empty };
    pair
}
