//! The stages `regex`, `logfmt`, `output` and `decolorize`.

use super::buffers::StageBuffers;
use super::keys::{read_required, read_source};
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use logql::{LogfmtMode, parse_logfmt};
use model::GoRegex;

const LOGFMT_MODE: LogfmtMode = LogfmtMode { strict: false, keep_empty: true };
/// Starts a control sequence of ECMA-48, such as a color.
const CONTROL_SEQUENCE_START: &str = "\x1b[";

#[derive(Debug)]
pub(crate) struct RegexStage {
    source: Option<String>,
    regex: GoRegex,
    groups: Vec<(usize, String)>,
}

impl RegexStage {
    pub fn read(config: &ConfigValue<'_>) -> Option<RegexStage> {
        let source = read_source(config);
        let expression = config.get("expression");
        let regex = read_required(&expression, GoRegex::new)?;
        let groups: Vec<_> = regex.named_groups().map(|(number, name)| (number, name.to_owned())).collect();
        if groups.is_empty() {
            expression.warn("this extracts nothing; name a group, as in (?P<level>\\w+)");
        }
        Some(RegexStage { source, regex, groups })
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        let input = entry.copy_input(self.source.as_deref(), &mut buffers.input);
        let Some(captures) = input.and_then(|input| self.regex.captures(input)) else { return };
        for (number, name) in &self.groups {
            entry.extracted.set(name, captures.group(*number));
        }
    }
}

#[derive(Debug)]
pub(crate) struct LogfmtStage {
    source: Option<String>,
    /// The name to extract, and its key as the parser returns it.
    mapping: Vec<(String, String)>,
}

impl LogfmtStage {
    pub fn read(config: &ConfigValue<'_>) -> LogfmtStage {
        let mut mapping = Vec::new();
        let entries = config.get("mapping").entries();
        if entries.is_empty() {
            config.error("`mapping` is required");
        }
        for (name, key) in entries {
            // The parser converts keys to label names, so the wanted key goes through it too.
            let key = key.non_empty_text().unwrap_or(name);
            let _ = parse_logfmt(key, LOGFMT_MODE, &mut |key, _| mapping.push((name.to_owned(), key.into_owned())));
        }
        LogfmtStage { source: read_source(config), mapping }
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        let Some(input) = entry.copy_input(self.source.as_deref(), &mut buffers.input) else { return };
        // Only the strict mode fails.
        let _ = parse_logfmt(input, LOGFMT_MODE, &mut |key, value| {
            for (name, _) in self.mapping.iter().filter(|(_, wanted)| *wanted == key) {
                entry.extracted.set(name, &value);
            }
        });
    }
}

pub(super) fn set_output(source: &str, entry: &mut StageEntry, buffers: &mut StageBuffers) {
    if let Some(line) = entry.copy_input(Some(source), &mut buffers.input) {
        entry.set_line(line);
    }
}

pub(super) fn decolorize(entry: &mut StageEntry, buffers: &mut StageBuffers) {
    if !entry.line.contains('\x1b') {
        return;
    }
    let plain = &mut buffers.output;
    plain.clear();
    let mut pieces = entry.line.split(CONTROL_SEQUENCE_START);
    plain.extend(pieces.next());
    for piece in pieces {
        let after_parameters = piece.trim_start_matches(|c| matches!(c, '0'..='?'));
        match after_parameters.strip_prefix(|c| matches!(c, '@'..='~')) {
            Some(text) => plain.push_str(text),
            None => plain.extend([CONTROL_SEQUENCE_START, piece]),
        }
    }
    entry.set_line(plain);
}
