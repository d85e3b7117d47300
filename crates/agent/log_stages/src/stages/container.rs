//! The stages `cri` and `docker`, which unwrap what a container runtime has written.

use super::buffers::StageBuffers;
use super::json_text::{decode_string, find_members};
use super::outcome::{LinePart, PartRole, StageOutcome};
use super::timestamp::parse_rfc3339;
use crate::entry::StageEntry;
use crate::field_map::FieldOrigin;
use agent_core::config::ConfigValue;
use std::ops::Range;
use std::time::Duration;
use wire::loki::parse_cri_line;

/// The label with `stdout` or `stderr`.
pub(crate) const OUTPUT_LABEL: &str = "stream";
/// A process may end, or hang, in the middle of a line, and its file may stay for days.
pub(super) const PARTIAL_LINE_WAIT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct CriStage {
    keeps_prefix: bool,
}

impl CriStage {
    pub fn read(config: &ConfigValue<'_>) -> CriStage {
        for key in ["max_partial_lines", "max_partial_line_size", "max_partial_line_size_truncate"] {
            config.get(key).ignore("partial lines are joined up to 256 KiB, and the rest starts a new line");
        }
        CriStage { keeps_prefix: config.get("keep_prefix").boolean().unwrap_or(false) }
    }

    pub fn apply(&self, entry: &mut StageEntry, is_last: bool) -> StageOutcome {
        let Some(parsed) = parse_cri_line(&entry.line) else { return StageOutcome::Continue };
        entry.time = parsed.time;
        entry.label_changes.set_with_origin(OUTPUT_LABEL, parsed.output, FieldOrigin::Trusted);
        if !is_last {
            let time = &entry.line[..memchr::memchr(b' ', entry.line.as_bytes()).unwrap_or(0)];
            let fields = [("time", time), ("timestamp", time), (OUTPUT_LABEL, parsed.output), ("flags", "F")];
            fields.iter().for_each(|(name, value)| entry.extracted.set(name, value));
        }
        let role = if parsed.is_partial { PartRole::Partial } else { PartRole::Final };
        let mut prefix_bytes = entry.line.len() - parsed.message.len();
        if !self.keeps_prefix {
            entry.line.drain(..prefix_bytes);
            prefix_bytes = 0;
        } else if role == PartRole::Partial {
            // The joined line has the prefix of its first part, and is a full line.
            let prefix = format!("{} ", entry.line[..prefix_bytes].trim_end().replacen(" P", " F", 1));
            entry.line.replace_range(..prefix_bytes, &prefix);
            prefix_bytes = prefix.len();
        }
        StageOutcome::Join(LinePart { role, prefix_bytes })
    }
}

/// Docker's json-file driver marks a complete line by its line break, which is removed here.
pub(super) fn unwrap_docker(entry: &mut StageEntry, buffers: &mut StageBuffers) -> StageOutcome {
    let mut members = [None, None, None];
    let is_object = find_members(&entry.line, &["log", "stream", "time"], &mut members).is_ok();
    let raw = |member: Option<Range<usize>>| member.and_then(|range| entry.line.get(range));
    let [log, output, time] = members.map(raw);
    let message = log.filter(|_| is_object).and_then(|log| decode_string(log, &mut buffers.output));
    let Some(message) = message else { return StageOutcome::Continue };
    if let Some(output @ ("stdout" | "stderr")) = output.map(|output| output.trim_matches('"')) {
        entry.label_changes.set_with_origin(OUTPUT_LABEL, output, FieldOrigin::Trusted);
        entry.extracted.set(OUTPUT_LABEL, output);
    }
    if let Some(time) = time.map(|time| time.trim_matches('"')) {
        entry.time = parse_rfc3339(time).unwrap_or(entry.time);
        entry.extracted.set("timestamp", time);
    }
    let (role, message) = match message.strip_suffix('\n') {
        // A container with a terminal ends its lines with both characters.
        Some(message) => (PartRole::Final, message.strip_suffix('\r').unwrap_or(message)),
        None if output.is_some() && time.is_some() => (PartRole::Partial, message),
        // An application's own JSON can have a field `log` too.
        None => (PartRole::Final, message),
    };
    buffers.input.clear();
    buffers.input.push_str(message);
    entry.set_line(&buffers.input);
    StageOutcome::Join(LinePart { role, prefix_bytes: 0 })
}
