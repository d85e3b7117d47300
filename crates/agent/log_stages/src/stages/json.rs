//! The stage `json`.

use super::buffers::StageBuffers;
use super::jmespath::{JmespathStep, JsonOperand, parse_jmespath};
use super::json_text::{decode_string, find_item, find_member, find_members};
use super::keys::read_source;
use super::outcome::StageOutcome;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use std::fmt::Write;
use std::ops::Range;

#[derive(Debug)]
pub(crate) struct JsonStage {
    source: Option<String>,
    drops_malformed: bool,
    /// The name to extract, and the operands of its expression.
    expressions: Vec<(String, Vec<JsonOperand>)>,
    /// The first fields of all paths. One pass over the document finds them all.
    top_fields: Vec<String>,
}

impl JsonStage {
    pub fn read(config: &ConfigValue<'_>) -> JsonStage {
        let entries = config.get("expressions").entries();
        if entries.is_empty() {
            config.error("`expressions` is required");
        }
        let read = |(name, value): &(&str, ConfigValue<'_>)| Some(((*name).to_owned(), read_expression(name, value)?));
        let expressions: Vec<_> = entries.iter().filter_map(read).collect();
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
        JsonStage { source: read_source(config), drops_malformed, expressions, top_fields }
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) -> StageOutcome {
        let StageBuffers { input, output, json_members } = buffers;
        let Some(document) = entry.copy_input(self.source.as_deref(), input) else { return StageOutcome::Continue };
        json_members.clear();
        json_members.resize(self.top_fields.len(), None);
        if find_members(document, &self.top_fields, json_members).is_err() {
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
            match value.and_then(|value| to_text(value, output)) {
                Some(text) => entry.extracted.set(name, text),
                None => entry.extracted.remove(name),
            }
        }
        StageOutcome::Continue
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
fn read_expression(name: &str, value: &ConfigValue<'_>) -> Option<Vec<JsonOperand>> {
    match value.non_empty_text() {
        Some(_) => value.convert(parse_jmespath),
        None => Some(
            parse_jmespath(name).unwrap_or_else(|_| vec![JsonOperand::Path(vec![JmespathStep::Field(name.into())])]),
        ),
    }
}

/// In JMESPath, empty strings, arrays and objects are false, and 0 is true.
fn is_true(value: &str) -> bool {
    match value.strip_prefix(['[', '{']) {
        Some(inner) => inner.trim_start().len() > 1,
        None => !matches!(value, "null" | "false" | "\"\""),
    }
}

/// Returns `None` for `null`. Integers keep all their digits, and other numbers get their shortest decimal form.
fn to_text<'t>(value: &'t str, buffer: &'t mut String) -> Option<&'t str> {
    match value.as_bytes().first()? {
        b'"' => decode_string(value, buffer),
        b'n' => None,
        b'-' | b'0'..=b'9' if value.contains(['.', 'e', 'E']) => {
            buffer.clear();
            write!(buffer, "{}", value.parse::<f64>().ok()?).ok()?;
            Some(buffer)
        }
        _ => Some(value),
    }
}
