//! Finds the captures of `pattern` and `regexp` in all lines of a form at once.
//!
//! A capture that begins or ends within a value becomes a small form with a decoder, which then runs once for each
//! distinct value.

use super::forms::{FormDecoder, FormFields, SharedRegex, TextForm, WantedNames};
use crate::capture_pattern::CapturePattern;
use crate::capture_regex::{CaptureRegex, Decided, Undecided};
use crate::search_profile::SearchNeedle;
use std::sync::Arc;

pub(super) fn find_groups(form: &TextForm, regex: &Arc<CaptureRegex>, wanted: &WantedNames<'_>) -> Decided<FormFields> {
    let mut fields = Vec::new();
    let Err(undecided) = regex.find_groups(form, |name, range| {
        if (wanted.contains)(name) {
            fields.push((name.to_owned(), form.slice(range)));
        }
    }) else {
        return Ok(fields);
    };

    // Matches lie within runs of the bytes that they can have. If only one run can have a match, the rest is not read.
    let profile = regex.profile();
    let Some(alphabet) = profile.alphabet.filter(|_| !profile.needles.is_empty()) else { return Err(undecided) };
    let mut parts = form.split_outside(alphabet);
    parts.retain(|part| form.may_have_needle(profile, part));
    let part = match &parts[..] {
        [] => return Ok(Vec::new()),
        [part] if form.slots_in(part).len() == 1 && part.len() < form.text.len() => form.slice(part.clone()),
        _ => return Err(undecided),
    };
    let field = |name: &str| {
        let decoder = FormDecoder::Captured(SharedRegex(regex.clone()), name.to_owned());
        (name.to_owned(), TextForm { decoder, ..part.clone() })
    };
    Ok(regex.names().filter(|name| (wanted.contains)(name)).map(field).collect())
}

/// Where a capture begins or ends.
#[derive(Clone, Copy)]
struct CaptureBound {
    at: usize,
    /// Set if it is next to the first such byte within the value of a slot. `at` then includes the slot.
    delimiter: Option<u8>,
}

pub(super) fn find_captures(
    form: &TextForm,
    pattern: &CapturePattern,
    wanted: &WantedNames<'_>,
) -> Decided<FormFields> {
    let prefix = pattern.prefix();
    if !form.has_literal_at(prefix, 0) {
        let known = &form.text.as_bytes()[..form.slots[0].at];
        let differs = known.iter().zip(prefix.bytes()).any(|(own, expected)| *own != expected);
        return form.slots[0].require(differs).map(|()| Vec::new());
    }

    let captures: Vec<_> =
        pattern.delimited_captures().map(|(name, end)| (name.filter(|name| (wanted.contains)(name)), end)).collect();
    let needed = captures.iter().rposition(|(name, _)| name.is_some()).map_or(0, |last| last + 1);
    let mut fields = Vec::new();
    let mut start = CaptureBound { at: prefix.len(), delimiter: None };
    for (name, delimiter) in &captures[..needed] {
        let found = delimiter.map(|literal| form.find_delimiter(literal, start)).transpose()?.flatten();
        let end = found.map_or(CaptureBound { at: form.text.len(), delimiter: None }, |[end, _]| end);
        if let Some(name) = name {
            let decoder = match (start.delimiter, end.delimiter) {
                (None, None) => FormDecoder::Plain,
                (after, before) => FormDecoder::Cut { after, before },
            };
            fields.push(((*name).to_owned(), TextForm { decoder, ..form.slice(start.at..end.at) }));
        }
        let Some([_, next]) = found else { break };
        start = next;
    }
    Ok(fields)
}

impl TextForm {
    fn has_literal_at(&self, literal: &str, start: usize) -> bool {
        self.text.as_bytes()[start..].starts_with(literal.as_bytes())
            && self.slots_in(&(start..start + literal.len())).is_empty()
    }

    /// Returns the end of the capture before the first occurrence of a literal, and the start of the one after it.
    fn find_delimiter(&self, literal: &str, start: CaptureBound) -> Decided<Option<[CaptureBound; 2]>> {
        let needle = SearchNeedle::new(literal, false);
        let Some(next) = self.first_possible_end(&needle, start.at..self.text.len()) else { return Ok(None) };
        if let Some(end) =
            next.checked_sub(literal.len()).filter(|end| *end >= start.at && self.has_literal_at(literal, *end))
        {
            return Ok(Some([end, next].map(|at| CaptureBound { at, delimiter: None })));
        }

        let slot = self.slots_in(&(start.at..next)).last().ok_or(Undecided::ANYWAY)?;
        let is_cut_already = start.delimiter.is_some() && slot.at == start.at;
        match *literal.as_bytes() {
            [byte] if slot.shape.common_bytes.contains(byte) && !is_cut_already => {
                Ok(Some([slot.at + 1, slot.at].map(|at| CaptureBound { at, delimiter: Some(byte) })))
            }
            _ => Err(Undecided(Some(slot.at))),
        }
    }
}
