//! Finds the template of a JSON object: scalars and arrays are slots, identified by their path.

use super::template::{BARE_ENDS, SlotKind, TemplateDraft};
use encoding::json_scanner::{JsonExpected, JsonResult, JsonScanner};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MAX_DEPTH: usize = 16;
const MAX_SLOTS: usize = 256;
/// How far into a line its object may begin, as behind a long URL. A later one is split as words, so its names become
/// slots too, and that template also takes the lines whose objects begin earlier.
const MAX_PREFIX_BYTES: usize = 2048;
/// Objects at this depth often have names that vary, such as the labels of Kubernetes.
const DEEP_OBJECT: usize = 2;

/// What becomes of deeply nested objects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NestedObjects {
    Split,
    /// All members of each are one slot.
    Whole,
}

/// Returns where the object begins with which a line seems to end.
pub fn find_object(line: &[u8]) -> Option<usize> {
    let text = line.trim_ascii_end().strip_suffix(b"}")?;
    memchr::memchr(b'{', &text[..text.len().min(MAX_PREFIX_BYTES)])
}

/// Adds the slots of the object from `start` to the end of a line. Returns false if it is none, or has too many slots.
/// Checks the syntax only as far as finding the slots requires.
pub fn draft_object(line: &[u8], start: usize, nested: NestedObjects, draft: &mut TemplateDraft) -> bool {
    draft.first_json_slot = Some(draft.len());
    let mut scanner = JsonScanner::new(line);
    scanner.seek(start);
    scan_object(&mut scanner, line, 1, 0, nested, draft).is_ok() && scanner.expect_end().is_ok()
}

fn scan_object(
    scanner: &mut JsonScanner<'_>,
    line: &[u8],
    path: u64,
    depth: usize,
    nested: NestedObjects,
    draft: &mut TemplateDraft,
) -> JsonResult<()> {
    if depth > MAX_DEPTH {
        return Err(scanner.error(JsonExpected::FewerLevels));
    }
    if depth == DEEP_OBJECT && nested == NestedObjects::Whole {
        let object = scanner.skip_nested()?;
        draft.add_slot(object.start + 1, object.end - 1, SlotKind::Members, path ^ 3);
        return Ok(());
    }
    scanner.read_raw_object(|scanner, name| {
        draft.has_deep_objects |= depth >= DEEP_OBJECT;
        if draft.len() >= MAX_SLOTS {
            return Err(scanner.error(JsonExpected::ObjectEnd));
        }
        let key = xxh3_64_with_seed(&line[name.range], path);
        match scanner.peek() {
            Some(b'{') => scan_object(scanner, line, key, depth + 1, nested, draft)?,
            Some(b'[') => {
                let array = scanner.skip_nested()?;
                draft.add_slot(array.start, array.end, SlotKind::Array, key ^ 2);
            }
            Some(b'"') => {
                let text = scanner.read_raw_string()?.range;
                draft.add_slot(text.start, text.end, SlotKind::Quoted, key);
            }
            _ => {
                let start = scanner.offset();
                let len = bare_len(&line[start..]).ok_or(scanner.error(JsonExpected::Value))?;
                draft.add_slot(start, start + len, SlotKind::Bare, key ^ 1);
                scanner.seek(start + len);
            }
        }
        Ok(())
    })
}

/// Returns the length of a value without quotes. It need not be valid JSON.
fn bare_len(rest: &[u8]) -> Option<usize> {
    let len = rest.iter().position(|byte| BARE_ENDS[usize::from(*byte)])?;
    let has_structure = rest[..len].iter().any(|byte| matches!(byte, b'"' | b'{' | b'[' | b':'));
    (len > 0 && !has_structure).then_some(len)
}
