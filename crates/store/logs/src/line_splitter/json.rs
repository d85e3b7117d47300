//! Finds the template of a JSON object: scalars and arrays are slots, identified by their path.

use super::template::{BARE_ENDS, SlotKind, TemplateDraft};
use json_scanner::{JsonExpected, JsonResult, JsonScanner};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MAX_DEPTH: usize = 16;
const MAX_SLOTS: usize = 256;

/// Adds the slots of a line that is one JSON object to `draft`. Returns false if it is not, or has too many slots.
/// Checks the syntax only as far as finding the slots requires.
pub fn draft_template(line: &[u8], draft: &mut TemplateDraft) -> bool {
    let mut scanner = JsonScanner::new(line);
    scan_object(&mut scanner, line, 1, 0, draft).is_ok() && scanner.expect_end().is_ok()
}

fn scan_object(
    scanner: &mut JsonScanner<'_>,
    line: &[u8],
    path: u64,
    depth: usize,
    draft: &mut TemplateDraft,
) -> JsonResult<()> {
    if depth > MAX_DEPTH {
        return Err(scanner.error(JsonExpected::FewerLevels));
    }
    scanner.read_raw_object(|scanner, name| {
        if draft.len() >= MAX_SLOTS {
            return Err(scanner.error(JsonExpected::ObjectEnd));
        }
        let key = xxh3_64_with_seed(&line[name.range], path);
        match scanner.peek() {
            Some(b'{') => scan_object(scanner, line, key, depth + 1, draft)?,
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
