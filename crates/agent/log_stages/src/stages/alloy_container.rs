//! The stages `cri` and `docker` by Alloy's rules.

use super::buffers::StageBuffers;
use super::container::OUTPUT_LABEL;
use super::json_text::{decode_string, visit_members};
use super::outcome::{LinePart, PartRole, StageOutcome};
use super::timestamp::parse_go_rfc3339;
use crate::entry::StageEntry;
use crate::field_map::FieldOrigin;

/// The time may be invalid, and the flag may be missing.
pub(super) fn unwrap_cri(entry: &mut StageEntry, is_last: bool) -> StageOutcome {
    let Some((time, rest)) = entry.line.split_once(' ') else { return StageOutcome::Continue };
    let Some((output @ ("stdout" | "stderr"), rest)) = rest.split_once(' ') else { return StageOutcome::Continue };
    match parse_go_rfc3339(time) {
        Some(time) => entry.time = time,
        None if time.contains(char::is_whitespace) => return StageOutcome::Continue,
        None => {}
    }

    let (flag, role) = if rest.starts_with('P') { ("P", PartRole::Partial) } else { ("F", PartRole::Final) };
    let content = rest.strip_prefix(flag).unwrap_or(rest);
    let content = content.strip_prefix(' ').unwrap_or(content);
    entry.label_changes.set_with_origin(OUTPUT_LABEL, output, FieldOrigin::Trusted);
    if !is_last {
        for (name, value) in [("time", time), (OUTPUT_LABEL, output), ("flags", flag), ("content", content)] {
            entry.extracted.set(name, value);
        }
    }

    entry.line.drain(..entry.line.len() - content.len());
    StageOutcome::Join(LinePart { role, prefix_bytes: 0 })
}

/// The line keeps its line break, and split lines stay apart.
pub(super) fn unwrap_docker(entry: &mut StageEntry, buffers: &mut StageBuffers) {
    let StageBuffers { input, output: decoded, .. } = buffers;
    input.clone_from(&entry.line);
    let Some([log, output, time]) = find_docker_members(input) else { return };
    let Some(message) = decode_string(log, decoded).filter(|message| !message.is_empty()) else { return };
    entry.set_line(message);
    entry.extracted.set("output", message);

    let output = decode_string(output, decoded).unwrap_or_default();
    let origin = if matches!(output, "stdout" | "stderr") { FieldOrigin::Trusted } else { FieldOrigin::Line };
    entry.label_changes.set_with_origin(OUTPUT_LABEL, output, origin);
    entry.extracted.set(OUTPUT_LABEL, output);

    let time = decode_string(time, decoded).unwrap_or_default();
    entry.time = parse_go_rfc3339(time).unwrap_or(entry.time);
    entry.extracted.set("timestamp", time);
}

/// Go ignores the case of names, skips `null`, and fails for other values that are no strings.
fn find_docker_members(line: &str) -> Option<[&str; 3]> {
    let mut members = [""; 3];
    let visited = visit_members(line, |name, range| {
        let index = ["log", "stream", "time"].iter().position(|wanted| wanted.eq_ignore_ascii_case(name));
        if let Some(index) = index
            && let Some(value) = line.get(range)
            && value != "null"
        {
            members[index] = value;
        }
    });
    let has_only_strings = members.iter().all(|value| value.is_empty() || value.starts_with('"'));
    if visited.is_ok() && has_only_strings { Some(members) } else { None }
}
