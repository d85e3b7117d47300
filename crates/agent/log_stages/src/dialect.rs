//! Whose rules the stages of a job follow.

use agent_core::config::{ConfigProvenance, ConfigValue};

/// They differ in edge cases, such as absent values and invalid input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StageDialect {
    /// Promtail's documentation. Where it is silent, a stage keeps as much of the line as it can.
    Agent,
    /// Like `Agent`, but `drop`, `match`, `logfmt` and the function `duration` behave as in Promtail 3.1 and Alloy.
    Promtail,
    /// The behavior of Alloy 1.18.
    Alloy,
}

impl StageDialect {
    pub fn read(value: &ConfigValue<'_>) -> StageDialect {
        let dialect = value.convert(|name| match name {
            "agent" => Ok(StageDialect::Agent),
            "promtail" => Ok(StageDialect::Promtail),
            "alloy" => Ok(StageDialect::Alloy),
            _ => Err(format!("expected agent, promtail or alloy, found {name:?}")),
        });
        dialect.unwrap_or(match value.origin() {
            ConfigProvenance::Other => StageDialect::Agent,
            ConfigProvenance::Promtail | ConfigProvenance::PrintedByPromtail => StageDialect::Promtail,
        })
    }

    pub fn is_promtail_or_alloy(self) -> bool {
        self != StageDialect::Agent
    }

    pub fn is_alloy(self) -> bool {
        self == StageDialect::Alloy
    }
}
