//! The stage `json`.

use super::buffers::StageBuffers;
use super::go_json;
use super::jmespath::{JmespathStep, JsonOperand, parse_jmespath};
use super::json_text::{decode_string, find_item, find_member, find_members, visit_members};
use super::keys::{MAX_MATCHED_NAMES, read_optional_regex, read_source};
use super::outcome::StageOutcome;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use model::GoRegex;
use std::fmt::Write;
use std::ops::Range;

/// A float holds each integer with this many digits.
const MAX_EXACT_DIGITS: usize = 15;

#[derive(Debug)]
pub(crate) struct JsonStage {
    source: Option<String>,
    drops_malformed: bool,
    /// The name to extract, and the operands of its expression.
    expressions: Vec<(String, Vec<JsonOperand>)>,
    /// The first fields of all paths. One pass over the document finds them all.
    top_fields: Vec<String>,
    /// Selects further members by their names.
    regex: Option<GoRegex>,
    dialect: StageDialect,
}

impl JsonStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> JsonStage {
        let entries = config.get("expressions").entries();
        let regex = config.get("regex");
        if entries.is_empty() && regex.non_empty_text().is_none() {
            config.error("`expressions` is required");
        }
        let mut expressions = Vec::new();
        for (name, value) in &entries {
            if let Some(operands) = read_expression(name, value, dialect) {
                expressions.push(((*name).to_owned(), operands));
            }
        }

        let mut top_fields = Vec::new();
        for operand in expressions.iter().flat_map(|(_, operands)| operands) {
            if let JsonOperand::Path(steps) = operand
                && let Some(JmespathStep::Field(name)) = steps.first()
                && !top_fields.contains(name)
            {
                top_fields.push(name.clone());
            }
        }
        let drops_malformed = config.get("drop_malformed").boolean().unwrap_or(false);
        let regex = read_optional_regex(&regex);
        JsonStage { source: read_source(config), drops_malformed, expressions, top_fields, regex, dialect }
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) -> StageOutcome {
        let StageBuffers { input, output, json_members } = buffers;
        let Some(document) = entry.copy_input(self.source.as_deref(), input) else { return StageOutcome::Continue };
        json_members.clear();
        json_members.resize(self.top_fields.len(), None);
        if !self.find_top_fields(document, json_members) {
            return if self.drops_malformed { StageOutcome::Drop } else { StageOutcome::Continue };
        }

        for (name, operands) in &self.expressions {
            let mut value = None;
            for operand in operands {
                value = self.evaluate(operand, document, json_members);
                if value.is_some_and(is_true) {
                    break;
                }
            }
            self.extract(name, value, entry, output);
        }
        if let Some(regex) = &self.regex {
            self.extract_matching(regex, document, entry, output);
        }
        StageOutcome::Continue
    }

    /// Returns whether the document is valid.
    fn find_top_fields(&self, document: &str, found: &mut [Option<Range<usize>>]) -> bool {
        if !self.dialect.is_alloy() {
            return find_members(document, &self.top_fields, found).is_ok();
        }

        let mut has_invalid_number = false;
        let visited = visit_members(document, |name, range| {
            if matches!(document.as_bytes()[range.start], b'-' | b'0'..=b'9') {
                has_invalid_number |= document.get(range.clone()).is_some_and(go_json::is_invalid_number);
            }
            if let Some(index) = self.top_fields.iter().position(|field| field == name) {
                found[index] = Some(range);
            }
        });
        if visited.is_err() {
            return document.trim() == "null";
        }
        !has_invalid_number && go_json::has_valid_strings(document)
    }

    fn extract_matching(&self, regex: &GoRegex, document: &str, entry: &mut StageEntry, buffer: &mut String) {
        let mut matched = 0;
        // The document has been checked.
        let _ = visit_members(document, |name, range| {
            if matched < MAX_MATCHED_NAMES && regex.is_match(name) {
                matched += 1;
                self.extract(name, document.get(range), entry, buffer);
            }
        });
    }

    fn extract(&self, name: &str, value: Option<&str>, entry: &mut StageEntry, buffer: &mut String) {
        match value.and_then(|value| to_text(value, buffer, self.dialect)) {
            Some(text) => entry.extracted.set(name, text),
            None => entry.extracted.set_null(name),
        }
    }

    fn evaluate<'t>(
        &self,
        operand: &'t JsonOperand,
        document: &'t str,
        members: &[Option<Range<usize>>],
    ) -> Option<&'t str> {
        let (start, steps) = match operand {
            JsonOperand::Literal(json) => return Some(json),
            JsonOperand::Path(steps) => match steps.as_slice() {
                [JmespathStep::Field(name), steps @ ..] => {
                    let index = self.top_fields.iter().position(|field| field == name)?;
                    (document.get(members[index].clone()?)?, steps)
                }
                steps => (document.trim(), steps),
            },
        };
        steps.iter().try_fold(start, |value, step| match step {
            JmespathStep::Field(name) => find_member(value, name),
            JmespathStep::Index(index) => find_item(value, *index),
        })
    }
}

/// A name without an expression is its own.
fn read_expression(name: &str, value: &ConfigValue<'_>, dialect: StageDialect) -> Option<Vec<JsonOperand>> {
    if value.non_empty_text().is_some() {
        return value.convert(parse_jmespath);
    }
    if let Ok(operands) = parse_jmespath(name) {
        return Some(operands);
    }
    if dialect.is_alloy() {
        value.warn("the agent extracts the member of this name, while Alloy reads the name as JMESPath");
    }
    Some(vec![JsonOperand::Path(vec![JmespathStep::Field(name.into())])])
}

/// In JMESPath, empty strings, arrays and objects are false, and 0 is true.
fn is_true(value: &str) -> bool {
    match value.strip_prefix(['[', '{']) {
        Some(inner) => inner.trim_start().len() > 1,
        None => !matches!(value, "null" | "false" | "\"\""),
    }
}

/// Returns `None` for `null`. Floats get their shortest decimal form. For Alloy, integers are floats too.
fn to_text<'t>(value: &'t str, buffer: &'t mut String, dialect: StageDialect) -> Option<&'t str> {
    match value.as_bytes().first()? {
        b'"' => decode_string(value, buffer),
        b'n' => None,
        b'-' | b'0'..=b'9'
            if value.contains(['.', 'e', 'E']) || (dialect.is_alloy() && value.len() > MAX_EXACT_DIGITS) =>
        {
            buffer.clear();
            write!(buffer, "{}", value.parse::<f64>().ok()?).ok()?;
            Some(buffer)
        }
        b'[' | b'{' if dialect.is_alloy() => {
            buffer.clear();
            go_json::write_compact(buffer, value)?;
            Some(buffer)
        }
        _ => Some(value),
    }
}
