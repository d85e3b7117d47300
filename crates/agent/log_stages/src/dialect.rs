//! Whose rules the stages of a job follow.

use agent_core::config::ConfigValue;

/// The two differ in edge cases, such as absent values and invalid input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StageDialect {
    /// Promtail's documentation. Where it is silent, a stage keeps as much of the line as it can.
    Agent,
    /// The behavior of Alloy 1.18.
    Alloy,
}

impl StageDialect {
    pub fn read(value: &ConfigValue<'_>) -> StageDialect {
        let dialect = value.convert(|name| match name {
            "agent" => Ok(StageDialect::Agent),
            "alloy" => Ok(StageDialect::Alloy),
            _ => Err(format!("expected agent or alloy, found {name:?}")),
        });
        dialect.unwrap_or(StageDialect::Agent)
    }

    pub fn is_alloy(self) -> bool {
        self == StageDialect::Alloy
    }
}
