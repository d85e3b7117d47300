//! Conversions of arguments. Labels are texts, so functions convert what they get instead of refusing it.

use go_template::{MAX_TEXT_BYTES, Strictness, TemplateValue};
use std::borrow::Cow;

/// Creating or reading this many bytes of text counts as a step.
pub(super) const BYTES_PER_STEP: usize = 256;

/// The result of a function that borrows nothing. The error has only the reason.
pub(super) type CallResult = Result<TemplateValue<'static>, String>;

/// Formats a value as Go prints it.
pub(super) fn to_text<'v>(value: &'v TemplateValue<'_>) -> Cow<'v, str> {
    match value {
        TemplateValue::Text(text) => Cow::Borrowed(text),
        _ => Cow::Owned(value.display(Strictness::Lenient).to_string()),
    }
}

/// Converts to a float. Values without a number become 0.
pub(super) fn to_float(value: &TemplateValue<'_>) -> f64 {
    match value {
        TemplateValue::Float(value) => *value,
        TemplateValue::Text(text) => crate::quantity::parse_float(text.trim()).unwrap_or(0.0),
        _ => value.to_int() as f64,
    }
}

pub(super) fn too_long() -> String {
    format!("the text is longer than {MAX_TEXT_BYTES} bytes")
}
