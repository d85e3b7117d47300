//! Conversions of the arguments of functions and methods.

use crate::templates::step_counter::BYTES_PER_STEP;
use go_template::{TemplateValue, ValueError, bounded_text};

/// The weight of the layout of a time.
const MAX_LAYOUT_STEPS: usize = 1000;

/// Converts scalars to text. Go accepts strings only.
pub(crate) fn string(value: &TemplateValue<'_>) -> Result<String, ValueError> {
    match value {
        TemplateValue::Nil
        | TemplateValue::Labels(_)
        | TemplateValue::Map(_)
        | TemplateValue::Record(_)
        | TemplateValue::List(_) => Err(value.wrong_type("string")),
        value => bounded_text(value),
    }
}

/// `type_name` is that of the expected list, for the error.
pub(crate) fn list<'v, 'a>(
    value: &'v TemplateValue<'a>,
    type_name: &str,
) -> Result<&'v [TemplateValue<'a>], ValueError> {
    match value {
        TemplateValue::List(list) => Ok(list),
        other => Err(other.wrong_type(type_name)),
    }
}

/// Layouts of times are slow to read.
pub(crate) fn is_long_layout(layout: &TemplateValue<'_>) -> bool {
    layout.weight(BYTES_PER_STEP) > MAX_LAYOUT_STEPS
}
