//! The stages that extract labels from a line.

pub(crate) mod json;
pub(crate) mod logfmt;

use crate::ast::LabelExtraction;
use crate::capture_pattern::CapturePattern;
use model::GoRegex;
use std::borrow::Cow;
use std::ops::Range;

pub(crate) const JSON_ERROR: &str = "JSONParserErr";
const LOGFMT_ERROR: &str = "LogfmtParserErr";

#[derive(Debug)]
pub(crate) enum LineParser {
    Json,
    /// Label names, and the path of each.
    JsonPaths(Vec<String>, Vec<Vec<json::JsonPathStep>>),
    /// With the keys to extract, or none for all.
    Logfmt(logfmt::LogfmtMode, Vec<LabelExtraction>),
    Regexp(GoRegex),
    Pattern(CapturePattern),
}

impl LineParser {
    /// The `__error__` of the lines that it cannot parse, if there can be any.
    pub(crate) fn error_name(&self) -> Option<&'static str> {
        match self {
            LineParser::Json | LineParser::JsonPaths(..) => Some(JSON_ERROR),
            LineParser::Logfmt(mode, _) => mode.strict.then_some(LOGFMT_ERROR),
            LineParser::Regexp(_) | LineParser::Pattern(_) => None,
        }
    }

    /// Calls `found` with each wanted label. The error is the line's `__error_details__`.
    pub(crate) fn parse<'l>(
        &self,
        line: &'l str,
        is_wanted: &dyn Fn(&str) -> bool,
        found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>),
    ) -> Result<(), String> {
        let mut found_named = |name: &str, value| {
            if is_wanted(name) {
                found(Cow::Owned(name.to_owned()), value);
            }
        };
        match self {
            LineParser::Json | LineParser::JsonPaths(..) if line.is_empty() => {}
            LineParser::Json => {
                json::parse_fields(line, &mut |name, value| {
                    if is_wanted(&name) {
                        found(name, value);
                    }
                })?;
            }
            LineParser::JsonPaths(names, paths) => {
                let json::PathLookup { values, fault } = json::lookup_paths(line, paths).map_err(|_| String::new())?;
                names.iter().zip(values).for_each(|(name, value)| found_named(name, value));
                fault.map_or(Ok(()), |_| Err(String::new()))?;
            }
            LineParser::Logfmt(mode, keys) => logfmt::parse_raw_pairs(line, *mode, &mut |key, value| {
                logfmt::name_key(key, keys, is_wanted, |name| found(name, value.clone()));
            })?,
            LineParser::Regexp(regex) => {
                if let Some(captures) = regex.captures(line) {
                    regex.named_groups().for_each(|(number, name)| found_named(name, captures.group(number).into()));
                }
            }
            LineParser::Pattern(pattern) => pattern.captures(line, |name, value| found_named(name, value.into())),
        }
        Ok(())
    }
}

/// Returns the position of `part`, if it is a slice of `text`.
pub(crate) fn span_in(part: &str, text: &str) -> Option<Range<usize>> {
    let start = part.as_ptr().addr().checked_sub(text.as_ptr().addr())?;
    Some(start..start + part.len()).filter(|span| span.end <= text.len())
}
