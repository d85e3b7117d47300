//! The stages `regex`, `pattern` and `output`.

use super::buffers::StageBuffers;
use super::keys::{read_required, read_source};
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use logql::CapturePattern;
use model::GoRegex;

#[derive(Debug)]
pub(crate) struct RegexStage {
    source: Option<String>,
    regex: GoRegex,
    groups: Vec<(usize, String)>,
    sets_labels: bool,
}

impl RegexStage {
    pub fn read(config: &ConfigValue<'_>) -> Option<RegexStage> {
        let source = read_source(config);
        let sets_labels = config.get("labels_from_groups").boolean().unwrap_or(false);
        let expression = config.get("expression");
        let regex = read_required(&expression, GoRegex::new)?;
        let groups: Vec<_> = regex.named_groups().map(|(number, name)| (number, name.to_owned())).collect();
        if groups.is_empty() {
            expression.warn("this extracts nothing; name a group, as in (?P<level>\\w+)");
        }
        Some(RegexStage { source, regex, groups, sets_labels })
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        let input = entry.copy_input(self.source.as_deref(), &mut buffers.input);
        let Some(captures) = input.and_then(|input| self.regex.captures(input)) else { return };
        for (number, name) in &self.groups {
            set_capture(entry, name, captures.group(*number), self.sets_labels);
        }
    }
}

#[derive(Debug)]
pub(crate) struct PatternStage {
    source: Option<String>,
    pattern: CapturePattern,
    sets_labels: bool,
}

impl PatternStage {
    pub fn read(config: &ConfigValue<'_>) -> Option<PatternStage> {
        let source = read_source(config);
        let sets_labels = config.get("labels_from_groups").boolean().unwrap_or(false);
        let pattern =
            read_required(&config.get("pattern"), |text| CapturePattern::parse(text).map_err(|error| error.text))?;
        Some(PatternStage { source, pattern, sets_labels })
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        if let Some(input) = entry.copy_input(self.source.as_deref(), &mut buffers.input)
            && !input.is_empty()
        {
            self.pattern.captures(input, |name, value| set_capture(entry, name, value, self.sets_labels));
        }
    }
}

fn set_capture(entry: &mut StageEntry, name: &str, value: &str, sets_label: bool) {
    entry.extracted.set(name, value);
    if sets_label {
        entry.label_changes.set(name, value);
    }
}

pub(super) fn set_output(source: &str, entry: &mut StageEntry, buffers: &mut StageBuffers) {
    if let Some(line) = entry.copy_input(Some(source), &mut buffers.input) {
        entry.set_line(line);
    }
}
