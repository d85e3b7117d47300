//! The stage `multiline`. It only tells first lines from others; the run joins them.

use super::keys::read_required;
use super::outcome::{LinePart, PartRole, StageOutcome};
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use model::GoRegex;
use std::time::Duration;

const DEFAULT_MAX_WAIT: Duration = Duration::from_secs(3);
const DEFAULT_MAX_LINES: usize = 128;

#[derive(Debug)]
pub(crate) struct MultilineStage {
    first_line: GoRegex,
    /// 0 for no limit.
    max_lines: usize,
    pub max_wait: Duration,
    pub trims_newlines: bool,
}

impl MultilineStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> Option<MultilineStage> {
        let max_lines = config.get("max_lines").parse().unwrap_or(DEFAULT_MAX_LINES);
        let max_wait = config.get("max_wait_time").duration().unwrap_or(DEFAULT_MAX_WAIT);
        let trims_newlines = config.get("trim_newlines").boolean().unwrap_or(dialect.is_alloy());
        let first_line = read_required(&config.get("firstline"), GoRegex::new)?;
        Some(MultilineStage { first_line, max_lines, max_wait, trims_newlines })
    }

    pub fn apply(&self, entry: &StageEntry) -> StageOutcome {
        let role = match self.first_line.is_match(&entry.line) {
            true => PartRole::BlockStart,
            false => PartRole::BlockContinuation { max_lines: self.max_lines },
        };
        StageOutcome::Join(LinePart { role, prefix_bytes: 0 })
    }
}
