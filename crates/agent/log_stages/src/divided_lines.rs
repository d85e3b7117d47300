//! Redacts the parts into which a container runtime has divided a long line. A secret can lie across two of them.

use crate::redactor::RedactionRun;
use std::collections::{BTreeMap, HashMap};
use wire::loki::parse_cri_line;

/// Takes the place of the output for parts that have no prefix.
const NO_OUTPUT: &str = "";

/// Finds the parts among the consecutive `lines` of a stream. Returns their new texts by the index of the line, each
/// with whether it has lost text.
///
/// `is_continued` tells by its index whether a line that has lost its prefix continues in the next one.
pub fn redact_divided_lines(
    run: &mut RedactionRun<'_>,
    lines: &[&str],
    is_continued: impl Fn(usize) -> bool,
) -> HashMap<usize, (String, bool)> {
    let mut redacted = HashMap::new();
    // For each output, the parts of its unfinished line: their indexes, and the lengths of their prefixes.
    let mut open: BTreeMap<&str, Vec<(usize, usize)>> = BTreeMap::new();
    for (index, line) in lines.iter().enumerate() {
        let (output, is_partial, prefix_len) = if is_continued(index) || open.contains_key(NO_OUTPUT) {
            (NO_OUTPUT, is_continued(index), 0)
        } else {
            let Some(part) = parse_cri_line(line) else { continue };
            (part.output, part.is_partial, line.len() - part.message.len())
        };
        if !is_partial && !open.contains_key(output) {
            continue;
        }
        open.entry(output).or_default().push((index, prefix_len));
        if !is_partial {
            redact_parts(run, lines, &open.remove(output).unwrap_or_default(), &mut redacted);
        }
    }
    for parts in open.values() {
        redact_parts(run, lines, parts, &mut redacted);
    }
    redacted
}

/// Joins the parts, and cuts the result at the same lengths. The rules see the prefix of the first part only.
fn redact_parts(
    run: &mut RedactionRun<'_>,
    lines: &[&str],
    parts: &[(usize, usize)],
    redacted: &mut HashMap<usize, (String, bool)>,
) {
    let split = |position: usize| {
        let (index, prefix_len) = parts[position];
        lines[index].split_at(if position == 0 { 0 } else { prefix_len })
    };
    let joined: String = (0..parts.len()).map(|position| split(position).1).collect();
    let changed = run.redact(None, &joined).map(str::to_owned);
    let has_lost_text = run.take_has_lost_text();

    let mut rest = changed.as_deref().unwrap_or(&joined);
    for (position, (index, _)) in parts.iter().enumerate() {
        let (prefix, message) = split(position);
        let len = if position + 1 == parts.len() { rest.len() } else { rest.floor_char_boundary(message.len()) };
        redacted.insert(*index, ([prefix, &rest[..len]].concat(), has_lost_text));
        rest = &rest[len..];
    }
}
