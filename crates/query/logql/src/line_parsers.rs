//! The stages that extract labels from a line.

pub(crate) mod any_format;
pub(crate) mod json;
pub(crate) mod logfmt;
pub(crate) mod response_size;

use crate::ast::LabelExtraction;
use crate::capture_pattern::CapturePattern;
use crate::capture_regex::CaptureRegex;
use crate::row::EXTRACTED_SUFFIX;
use std::borrow::Cow;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

/// The field that replaces the line. No label has this name.
pub(crate) const NEW_LINE: &str = "new line";

const JSON_ERROR: &str = "JSONParserErr";
const LOGFMT_ERROR: &str = "LogfmtParserErr";

#[derive(Debug)]
pub(crate) enum LineParser {
    Json,
    /// Label names, and the path of each.
    JsonPaths(Vec<String>, Vec<Vec<json::JsonPathStep>>),
    /// With the keys to extract, or none for all.
    Logfmt(logfmt::LogfmtMode, Vec<LabelExtraction>),
    Regexp(Arc<CaptureRegex>),
    Pattern(CapturePattern),
    /// Also gives the field [`NEW_LINE`].
    Unpack,
    /// The stage `extract_fields`.
    AnyFormat,
    /// A part of `classify`, and no stage of its own.
    ResponseSize,
}

impl LineParser {
    /// The `__error__` of the lines that it cannot parse, if there can be any.
    pub(crate) fn error_name(&self) -> Option<&'static str> {
        match self {
            LineParser::Json | LineParser::JsonPaths(..) | LineParser::Unpack => Some(JSON_ERROR),
            LineParser::Logfmt(mode, _) => mode.strict.then_some(LOGFMT_ERROR),
            LineParser::Regexp(_) | LineParser::Pattern(_) | LineParser::AnyFormat | LineParser::ResponseSize => None,
        }
    }

    pub(crate) fn changes_line(&self) -> bool {
        matches!(self, LineParser::Unpack)
    }

    /// Returns whether the parser's value replaces that of an earlier stage. As in Loki, this holds for the labels that
    /// `json` and `logfmt` have as parameters.
    pub(crate) fn replaces_label(&self, name: &str) -> bool {
        let is_named = |own: &String| matches!(name.strip_prefix(own.as_str()), Some("" | EXTRACTED_SUFFIX));
        match self {
            LineParser::JsonPaths(names, _) => names.iter().any(is_named),
            LineParser::Logfmt(_, keys) => keys.iter().any(|key| is_named(&key.name)),
            LineParser::Json
            | LineParser::Regexp(_)
            | LineParser::Pattern(_)
            | LineParser::Unpack
            | LineParser::AnyFormat
            | LineParser::ResponseSize => false,
        }
    }

    /// Calls `found` with each wanted label. The error is the line's `__error_details__`.
    pub(crate) fn parse<'n, 'l: 'n>(
        &'n self,
        line: &'l str,
        is_wanted: &dyn Fn(&str) -> bool,
        found: &mut dyn FnMut(Cow<'n, str>, Cow<'l, str>),
    ) -> Result<(), String> {
        self.parse_until(line, is_wanted, &Cell::new(false), found)
    }

    /// Like `parse`, but may ignore the rest of the line once `found` has set `is_done`.
    pub(crate) fn parse_until<'n, 'l: 'n>(
        &'n self,
        line: &'l str,
        is_wanted: &dyn Fn(&str) -> bool,
        is_done: &Cell<bool>,
        found: &mut dyn FnMut(Cow<'n, str>, Cow<'l, str>),
    ) -> Result<(), String> {
        let mut found_named = |name: &'n str, value| {
            if !is_done.get() && is_wanted(name) {
                found(name.into(), value);
            }
        };
        match self {
            // As in Loki, an empty line is an error only for a plain `json`.
            LineParser::JsonPaths(..) | LineParser::Unpack if line.is_empty() => {}
            LineParser::Json => {
                json::parse_wanted_fields(line, is_wanted, is_done, &mut |name, value| found(name, value))?;
            }
            LineParser::Unpack => {
                let Some((entry, labels)) = json::unpack(line)? else { return Ok(()) };
                labels.into_iter().filter(|(name, _)| is_wanted(name)).for_each(|(name, value)| found(name, value));
                found(NEW_LINE.into(), entry);
            }
            LineParser::JsonPaths(names, paths) => {
                let json::PathLookup { values, fault } = json::lookup_paths(line, paths).map_err(|_| String::new())?;
                names.iter().zip(values).for_each(|(name, value)| found_named(name, value));
                if let Some(details) = fault {
                    return Err(details);
                }
            }
            LineParser::Logfmt(mode, keys) => logfmt::parse_raw_pairs(line, *mode, is_done, |key, value| {
                logfmt::name_key(key, keys, is_wanted, |name| found(name, value.clone()));
            })?,
            LineParser::Regexp(regex) => regex.captures(line, |name, value| found_named(name, value.into())),
            LineParser::Pattern(pattern) => pattern.captures(line, |name, value| found_named(name, value.into())),
            LineParser::AnyFormat => {
                any_format::parse_fields(line, is_wanted, is_done, &mut |name, value| found(name, value));
            }
            LineParser::ResponseSize => {
                if let Some(size) = response_size::SIZE_RULES.find(line) {
                    found_named(response_size::SIZE_LABEL, size);
                }
            }
        }
        Ok(())
    }
}

/// Returns the position of `part`, if it is a slice of `text`.
pub(crate) fn span_in(part: &str, text: &str) -> Option<Range<usize>> {
    let start = part.as_ptr().addr().checked_sub(text.as_ptr().addr())?;
    Some(start..start + part.len()).filter(|span| span.end <= text.len())
}
