//! Reads keys that several stages have.

use agent_core::config::ConfigValue;
use std::fmt::Display;

/// Reads the optional key `source` of a parsing stage.
pub(super) fn read_source(config: &ConfigValue<'_>) -> Option<String> {
    config.get("source").non_empty_text().map(str::to_owned)
}

pub(super) fn read_required<'f, T, E: Display>(
    value: &ConfigValue<'f>,
    convert: impl FnOnce(&'f str) -> Result<T, E>,
) -> Option<T> {
    value.required_text()?;
    value.convert(convert)
}
