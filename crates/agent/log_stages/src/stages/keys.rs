//! Reads keys that several stages have.

use agent_core::config::ConfigValue;
use model::GoRegex;
use std::fmt::Display;

/// The most values that the key `regex` of a stage takes from one line. Each is compared with those before it.
pub(super) const MAX_MATCHED_NAMES: usize = 1000;

/// An empty expression counts as absent.
pub(super) fn read_optional_regex(value: &ConfigValue<'_>) -> Option<GoRegex> {
    value.non_empty_text()?;
    value.convert(GoRegex::new)
}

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
