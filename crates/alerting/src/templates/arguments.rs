//! Conversions of the arguments of functions and methods.

use crate::templates::step_counter::BYTES_PER_STEP;
use go_template::{TemplateValue, bounded_text};

/// The weight of the layout of a time.
const MAX_LAYOUT_STEPS: usize = 1000;

/// Converts scalars to text. Go accepts strings only.
pub(crate) fn string(value: &TemplateValue<'_>) -> Result<String, String> {
    match value {
        TemplateValue::Nil
        | TemplateValue::Labels(_)
        | TemplateValue::Map(_)
        | TemplateValue::Record(_)
        | TemplateValue::List(_) => Err(wrong_type("string", value)),
        value => bounded_text(value),
    }
}

/// `type_name` is that of the expected list, for the error.
pub(crate) fn list<'v, 'a>(value: &'v TemplateValue<'a>, type_name: &str) -> Result<&'v [TemplateValue<'a>], String> {
    match value {
        TemplateValue::List(list) => Ok(list),
        other => Err(wrong_type(type_name, other)),
    }
}

pub(crate) fn wrong_type(expected: &str, value: &TemplateValue<'_>) -> String {
    format!("wrong type for value; expected {expected}; got {}", value.type_name())
}

/// Layouts of times are slow to read.
pub(crate) fn is_long_layout(layout: &TemplateValue<'_>) -> bool {
    layout.weight(BYTES_PER_STEP) > MAX_LAYOUT_STEPS
}
