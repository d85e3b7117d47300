//! Finds the fields of all lines of a form at once.
//!
//! The parser runs over the text with its placeholders. The result holds for all lines if, by the shapes of the slots,
//! no value can change how the text is divided.

use super::form_captures::{find_captures, find_groups};
use super::form_json::{JsonForm, is_never_json};
use super::form_logfmt::find_pairs;
use super::forms::{FormDecoder, FormFields, TextForm, WantedNames};
use crate::capture_regex::{Decided, Undecided};
use crate::line_parsers::any_format::{LENIENT_LOGFMT, name_of_pair};
use crate::line_parsers::response_size::{SIZE_LABEL, SIZE_RULES};
use crate::line_parsers::{LineParser, logfmt};
use crate::row::ERROR_DETAILS;
use encoding::colors::ESCAPE;
use log_columns::ByteSet;

/// Returns the wanted fields, and the details of an error as a field.
pub(super) fn parse_form(parser: &LineParser, form: &TextForm, wanted: &WantedNames<'_>) -> Decided<FormFields> {
    let is_sorted = form.decoder == FormDecoder::SortedMembers;
    let reads_json = matches!(parser, LineParser::Json | LineParser::JsonPaths(..) | LineParser::Unpack);
    if !(form.is_plain() || is_sorted && (reads_json || matches!(parser, LineParser::AnyFormat))) {
        return Err(Undecided::ANYWAY);
    }
    if form.slots.is_empty() && !is_sorted {
        return Ok(parse_literal(parser, &form.text, wanted));
    }

    let fields = match parser {
        // All lines get the same error.
        _ if reads_json && is_never_json(form, parser) => parse_literal(parser, &form.text, wanted),
        // The object may be within an array or a string.
        _ if is_sorted && !form.text.starts_with('{') => return Err(Undecided::ANYWAY),
        LineParser::Json | LineParser::Unpack => JsonForm::new(form)?.find_fields(parser, wanted)?,
        LineParser::JsonPaths(names, paths) => JsonForm::new(form)?.find_paths(names, paths, wanted)?,
        LineParser::Logfmt(mode, extractions) => find_pairs(form, *mode, |key| {
            let mut names = Vec::new();
            logfmt::name_key(key, extractions, wanted.contains, |name| names.push(name.into_owned()));
            names
        })?,
        LineParser::AnyFormat => find_fields_in_any_format(form, wanted)?,
        LineParser::Pattern(pattern) => find_captures(form, pattern, wanted)?,
        LineParser::Regexp(regex) => find_groups(form, regex, wanted)?,
        LineParser::ResponseSize => find_response_size(form)?,
    };
    if has_ambiguous_name(&fields, is_sorted) {
        return Err(Undecided::ANYWAY);
    }
    Ok(fields)
}

/// The first field of a name counts. But a decoder may find no value in some lines, where a later field counts instead.
/// In a sorted form, any field may be the first.
fn has_ambiguous_name(fields: &FormFields, is_sorted: bool) -> bool {
    for (index, (name, form)) in fields.iter().enumerate() {
        let later_fields = &fields[index + 1..];
        if (is_sorted || !form.is_plain()) && later_fields.iter().any(|(later_name, _)| later_name == name) {
            return true;
        }
    }
    false
}

/// Does for a form what [`crate::line_parsers::any_format::parse_fields`] does.
fn find_fields_in_any_format(form: &TextForm, wanted: &WantedNames<'_>) -> Decided<FormFields> {
    if form.may_have(ByteSet::of(ESCAPE.as_bytes())) {
        return Err(Undecided::ANYWAY);
    }
    // The object must begin at the same brace in all lines.
    let json_start = form.text.find('{');
    for slot in form.slots_in(&(0..json_start.unwrap_or(form.text.len()))) {
        slot.require(!slot.may_have(b"{"))?;
    }

    let mut fields = Vec::new();
    let mut pairs_end = form.text.len();
    if let Some(start) = json_start {
        let object = form.slice(start..form.text.len());
        let members = JsonForm::new(&object).and_then(|json| json.find_all_members(wanted));
        let (members, len) = members.map_err(|Undecided(slot)| Undecided(slot.map(|at| start + at)))?;
        fields = members;

        // What stands before the brace decides whether the object can have pairs.
        for slot in form.slots_in(&(start.saturating_sub(1)..start)) {
            slot.require(!slot.shape.can_be_empty() && !slot.may_have(b" \t"))?;
        }
        if start == 0 || len == object.text.len() && form.text[..start].ends_with([' ', '\t']) {
            pairs_end = start;
        }
    }

    fields.extend(find_pairs(&form.slice(0..pairs_end), LENIENT_LOGFMT, |key| match name_of_pair(key) {
        Some(name) if (wanted.contains)(&name) => vec![name.into_owned()],
        _ => Vec::new(),
    })?);

    for (_, field) in fields.iter_mut().filter(|(_, field)| !field.is_plain()) {
        field.decoder = FormDecoder::WithoutColors(Box::new(std::mem::take(&mut field.decoder)));
    }
    Ok(fields)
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
            return Err(Undecided::ANYWAY);
        }
        return Ok(vec![(SIZE_LABEL.to_owned(), size)]);
    }
    Ok(Vec::new())
}

fn parse_literal(parser: &LineParser, text: &str, wanted: &WantedNames<'_>) -> FormFields {
    let mut fields = Vec::new();
    let parsed = parser.parse(text, wanted.contains, &mut |name, value| {
        fields.push((name.into_owned(), TextForm::literal(value.into_owned())));
    });
    if let Err(details) = parsed {
        fields.push((ERROR_DETAILS.to_owned(), TextForm::literal(details)));
    }
    fields
}
